-- ordinary transactions with a request id: committed once, however often they are repeated
CREATE EXTENSION raft_pg;
CREATE TABLE payment (id int PRIMARY KEY, amount int);
CREATE UNLOGGED TABLE own (id int);
SELECT node FROM raft_start();
SELECT raft_barrier() > 0 AS leads;
CREATE FUNCTION request(n int) RETURNS uuid LANGUAGE sql AS $$ SELECT ('00000000-0000-0000-0000-' || lpad(n::text, 12, '0'))::uuid $$;
CREATE FUNCTION request_of_this(n int) RETURNS text LANGUAGE sql AS $$ SELECT set_config('raft_pg.request_id', request(n)::text, true) $$;

-- a retry has no effect, and neither has a retry as a command
BEGIN;
SET LOCAL raft_pg.request_id = '00000000-0000-0000-0000-000000000001';
INSERT INTO payment VALUES (1, 10);
COMMIT;
SHOW raft_pg.request_id;
BEGIN;
SET LOCAL raft_pg.request_id = '{00000000000000000000000000000001}';
INSERT INTO own VALUES (1);
INSERT INTO payment VALUES (2, 10);
COMMIT;
\echo :LAST_ERROR_SQLSTATE
SELECT * FROM payment;
SELECT * FROM own;
SELECT raft_resolve_request(request(1));
SELECT index = (SELECT max(index) FROM raft.log WHERE kind = 'transaction') AS its_entry FROM raft.requests WHERE request_id = request(1);
SELECT raft_propose('a command', request_id => request(1)) = (SELECT index FROM raft.requests WHERE request_id = request(1)) AS first;

-- each isolation level sees ids that were used after its snapshot was taken
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT count(*) FROM payment;
SELECT raft_resolve_request(request(2));
ROLLBACK;
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT request_of_this(2) IS NOT NULL AS set;
INSERT INTO payment VALUES (2, 20);
COMMIT;
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT request_of_this(2) IS NOT NULL AS set;
INSERT INTO payment VALUES (3, 20);
COMMIT;
\echo :LAST_ERROR_SQLSTATE

-- resolving a request aborts it for good, unless it is committed
SELECT raft_resolve_request(request(3));
SELECT raft_resolve_request(request(3), '10 s');
BEGIN;
SELECT request_of_this(3) IS NOT NULL AS set;
INSERT INTO payment VALUES (3, 30);
COMMIT;
\echo :LAST_ERROR_SQLSTATE
SELECT raft_resolve_request(request(3));
SELECT sqlstate, message FROM raft.requests WHERE request_id = request(3);
SELECT raft_propose('a command', request_id => request(3));
SELECT count(*) FROM raft.log WHERE kind = 'abort';
SELECT raft_resolve_request(NULL) IS NULL AS unknown;

-- it is committed even without an effect on replicated tables
BEGIN;
SELECT request_of_this(4) IS NOT NULL AS set;
INSERT INTO payment VALUES (4, 40);
DELETE FROM payment WHERE id = 4;
COMMIT;
SELECT raft_resolve_request(request(4));
BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY;
SELECT request_of_this(41) IS NOT NULL AS set;
COMMIT;
BEGIN;
SELECT request_of_this(42) IS NOT NULL AS set;
SAVEPOINT before;
INSERT INTO payment VALUES (4, 40);
ROLLBACK TO before;
COMMIT;
DO 'BEGIN PERFORM request_of_this(43); DELETE FROM payment WHERE false; END';
SELECT raft_resolve_request(request(n)) FROM generate_series(41, 43) n;
DO 'BEGIN PERFORM request_of_this(43); DELETE FROM payment WHERE false; END';
BEGIN;
SELECT request_of_this(44) IS NOT NULL AS set;
PREPARE TRANSACTION 'later';

-- an id is for one transaction
SET raft_pg.request_id = 'mine';
SET raft_pg.request_id = '00000000-0000-0000-0000-000000000005';
INSERT INTO payment VALUES (5, 50);
SELECT count(*) FROM raft.requests WHERE request_id = request(5);
BEGIN;
SET raft_pg.request_id = '00000000-0000-0000-0000-000000000006';
INSERT INTO payment VALUES (6, 60);
COMMIT;
INSERT INTO payment VALUES (7, 70);
RESET raft_pg.request_id;
SELECT * FROM payment;

-- it is kept for a limited time, and a transaction that uses it may not take longer
ALTER SYSTEM SET raft_pg.request_retention = '1s';
SELECT pg_reload_conf();
\c -
SHOW raft_pg.request_retention;
BEGIN;
SELECT request_of_this(8) IS NOT NULL AS set;
INSERT INTO payment VALUES (8, 80);
COMMIT;
BEGIN;
SELECT request_of_this(9) IS NOT NULL AS set;
INSERT INTO payment VALUES (9, 90);
SELECT pg_sleep(1.1);
COMMIT;
BEGIN;
SELECT request_of_this(10) IS NOT NULL AS set;
INSERT INTO payment VALUES (10, 100);
COMMIT;
SELECT request_id FROM raft.requests ORDER BY 1;
SELECT id FROM payment;
ALTER SYSTEM RESET raft_pg.request_retention;
SELECT pg_reload_conf();

SELECT raft_leave();
DROP TABLE payment, own;
DROP FUNCTION request(int), request_of_this(int);
