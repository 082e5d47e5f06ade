-- Commands with a request id: executed once, however often they are proposed.
CREATE EXTENSION raft_pg;
CREATE TABLE orders (id bigint PRIMARY KEY, what text CHECK (what <> 'forbidden'));
CREATE FUNCTION apply_order(index bigint, command bytea) RETURNS void LANGUAGE sql
    AS $$ INSERT INTO orders VALUES (index, convert_from(command, 'UTF8')) $$;
SELECT node FROM raft_start();
SELECT raft_barrier() > 0 AS ready;
SELECT raft_add_command_table('orders') > 0 AS named;
SELECT raft_set_apply('apply_order') > 0 AS set;

-- a retry returns the index of the first attempt
SELECT raft_propose('apples', request_id => '00000000-0000-0000-0000-000000000001') AS first \gset
SELECT raft_propose('apples', request_id => '00000000-0000-0000-0000-000000000001') - :first AS distance;
SELECT raft_propose('pears', '5 s', '00000000-0000-0000-0000-000000000001') - :first AS distance;
SELECT raft_propose('apples', request_id => '00000000-0000-0000-0000-000000000002') > :first AS another;
SELECT raft_propose('apples') > :first AS no_request;
SELECT what, count(*) FROM orders GROUP BY what;

-- and its error
SELECT raft_propose('forbidden', request_id => '00000000-0000-0000-0000-000000000003');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_propose('allowed', request_id => '00000000-0000-0000-0000-000000000003');
\echo :LAST_ERROR_SQLSTATE
SELECT count(*) FROM raft.failures;

-- several attempts in one batch
SELECT count(*) FROM (SELECT raft_propose_async('plums', '00000000-0000-0000-0000-000000000004') FROM generate_series(1, 50)) p;
SELECT count(*) FROM (SELECT raft_propose_async(CASE WHEN i % 5 = 0 THEN 'forbidden' ELSE 'cherries ' || i END,
    ('00000000-0000-0000-0001-' || lpad((i % 10)::text, 12, '0'))::uuid) FROM generate_series(1, 50) i) p;
SELECT raft_propose('the last') > 0 AS applied;
SELECT what, count(*) FROM orders WHERE what LIKE 'plums' OR what LIKE 'cherries%' GROUP BY what ORDER BY what;

-- what is known of a request
SELECT index = :first AS first, sqlstate, message FROM raft.requests WHERE request_id = '00000000-0000-0000-0000-000000000001';
SELECT sqlstate, message FROM raft.requests WHERE request_id = '00000000-0000-0000-0000-000000000003';
SELECT raft_resolve_request('00000000-0000-0000-0000-000000000001') AS succeeded,
       raft_resolve_request('00000000-0000-0000-0000-000000000003') AS failed;

-- in the log
SELECT kind, convert_from(command, 'UTF8') AS command FROM raft.log WHERE index = :first;

-- results are kept for a limited time, by the clock in the log
ALTER SYSTEM SET raft_pg.request_retention = '1s';
SELECT pg_reload_conf();
\c -
SHOW raft_pg.request_retention;
SELECT raft_propose('quinces', request_id => '00000000-0000-0000-0000-000000000005') > 0 AS first;
SELECT pg_sleep(1.1);
SELECT raft_propose('the clock goes on') > 0 AS applied;
SELECT raft_propose('quinces', request_id => '00000000-0000-0000-0000-000000000005') > 0 AS again;
SELECT count(*) FROM orders WHERE what = 'quinces';
ALTER SYSTEM RESET raft_pg.request_retention;
SELECT pg_reload_conf();

-- limits
SELECT raft_propose(repeat('x', 262144), request_id => '00000000-0000-0000-0000-000000000006');
INSERT INTO raft.requests VALUES ('00000000-0000-0000-0000-000000000007', 1, NULL, NULL, 0);

-- reads that see everything that was committed before
SELECT raft_barrier() >= :first AS read;
SELECT raft_barrier('-1 s');
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT raft_barrier();
ROLLBACK;
BEGIN;
SELECT raft_barrier('1 s') >= :first AS read;
COMMIT;
SET raft_pg.linearizable_reads = on;
SELECT count(*) > 0 AS read FROM orders;
PREPARE orders_of AS SELECT count(*) FROM orders WHERE what = $1;
EXECUTE orders_of('plums');
SELECT raft_remove_command_table('orders') > 0 AS removed;
INSERT INTO orders VALUES (0, 'by hand') RETURNING what;
COPY (SELECT count(*) FROM orders) TO STDOUT;
COPY (SELECT what FROM orders WHERE id = 0) TO STDOUT;
EXPLAIN (COSTS OFF) SELECT 1;
BEGIN;
DECLARE all_orders CURSOR FOR SELECT what FROM orders WHERE id = 0;
FETCH all_orders;
COMMIT;
CREATE TEMP TABLE old_orders AS SELECT * FROM orders;
-- queries of functions keep the snapshots of their callers
CREATE FUNCTION pg_temp.counted() RETURNS bigint STABLE LANGUAGE plpgsql AS $$
DECLARE result bigint;
BEGIN
    BEGIN
        SELECT count(*) INTO result FROM orders;
        result := 1 / 0;
    EXCEPTION WHEN division_by_zero THEN
        result := -result;
    END;
    RETURN result;
END $$;
DO $$ DECLARE x bigint; BEGIN x := pg_temp.counted(); x := pg_temp.counted(); x := pg_temp.counted(); END $$;
SELECT pg_temp.counted() < 0 AS negative;
CREATE PROCEDURE pg_temp.twice() LANGUAGE plpgsql AS $$ BEGIN PERFORM count(*) FROM orders; COMMIT; PERFORM count(*) FROM orders; END $$;
CALL pg_temp.twice();
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT count(*) FROM orders;
ROLLBACK;
RESET raft_pg.linearizable_reads;

DROP EXTENSION raft_pg;
DROP FUNCTION apply_order(bigint, bytea);
DROP TABLE orders;
