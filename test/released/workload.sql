-- The statements whose entries are in the stored logs.  Never change them: see README.md.

-- No entry may name the bootstrap superuser, which is called after whoever runs the tests.
CREATE ROLE admin SUPERUSER;
SET SESSION AUTHORIZATION admin;

CREATE ROLE shop LOGIN REPLICATION CONNECTION LIMIT 7;
CREATE ROLE clerk IN ROLE shop;
ALTER ROLE clerk SET work_mem = '7MB';
GRANT ALL ON SCHEMA public TO shop;
SELECT raft_alter_system('temp_buffers', '7MB');
SET ROLE shop;
SELECT pg_create_logical_replication_slot('feed', 'pgoutput') WHERE current_setting('wal_level') = 'logical';

-- definitions, and values of each form
CREATE TYPE state AS ENUM ('open', 'paid');
CREATE TYPE item AS (name text, price numeric);
CREATE TABLE orders (id serial PRIMARY KEY, state state DEFAULT 'open', items item[], due daterange,
                     days int4multirange, note text, clerk regrole, rights aclitem);
CREATE FUNCTION initial(text) RETURNS text IMMUTABLE LANGUAGE sql RETURN left($1, 1);
CREATE INDEX ON orders (initial(note));
CREATE TABLE keyless (n int, note text);
INSERT INTO orders (items, due, days, note, clerk, rights)
    SELECT ARRAY[('pear', n)::item, NULL], '[2000-01-01,2000-02-01)', '{[1,3),[5,8)}',
           repeat(n::text, n * n), 'clerk', 'clerk=r/shop'
    FROM generate_series(1, 60) n;
INSERT INTO keyless SELECT n % 7, 'new' FROM generate_series(1, 30) n;
UPDATE orders SET state = 'paid' WHERE id % 3 = 0;
UPDATE keyless SET n = n + 1 WHERE n < 3;
DELETE FROM orders WHERE id % 10 = 0;
DELETE FROM keyless WHERE n = 6;
ALTER TABLE keyless ADD flag boolean DEFAULT true;
ALTER TABLE keyless ALTER n TYPE bigint;
CREATE MATERIALIZED VIEW totals AS SELECT state, count(*) FROM orders GROUP BY 1;
SELECT lo_from_bytea(200000, 'a large object');
SELECT pg_logical_emit_message(true, 'shop', 'within a transaction');
SELECT pg_logical_emit_message(false, 'shop', 'at once');
ANALYZE orders;

-- changes of privileges and roles, of which only the difference is sent
GRANT SELECT, UPDATE (note) ON orders TO clerk, admin, PUBLIC;
REVOKE SELECT ON orders FROM admin;
RESET ROLE;
CREATE ROLE auditor IN ROLE shop, clerk;
REVOKE shop, clerk FROM auditor;
GRANT SET ON PARAMETER log_statement TO clerk, auditor;
REVOKE SET ON PARAMETER log_statement FROM clerk;
ALTER ROLE auditor RENAME TO inspector;
COMMENT ON ROLE inspector IS 'renamed';

-- a transaction with a replication origin
SELECT pg_replication_origin_create('branch');
SELECT pg_replication_origin_session_setup('branch');
BEGIN;
SELECT pg_replication_origin_xact_setup('0/4711', '2000-01-01');
INSERT INTO keyless VALUES (99, 'from the branch');
COMMIT;
SELECT pg_replication_origin_session_reset();
SET ROLE shop;

-- an update of a unique column, without the row's large value
CREATE TABLE documents (id int PRIMARY KEY, name text UNIQUE, body text);
INSERT INTO documents SELECT 1, 'draft', string_agg(md5(n::text), '') FROM generate_series(1, 300) n;
UPDATE documents SET name = 'final';
REINDEX TABLE documents;

-- a transaction with DDL that takes several entries
CREATE TABLE emptied (n int);
INSERT INTO emptied VALUES (1);
BEGIN;
CREATE TABLE bulk (n int PRIMARY KEY, filler text);
INSERT INTO bulk SELECT n, repeat('x', 1500) FROM generate_series(1, 1500) n;
TRUNCATE emptied;
COMMIT;

-- one with so many events that it needs padding
INSERT INTO keyless SELECT 0, 'many' FROM generate_series(1, 33000);

-- a request id, and prepared transactions
BEGIN;
SET LOCAL raft_pg.request_id = '00000000-0000-0000-0000-000000000001';
INSERT INTO keyless VALUES (100, 'once');
COMMIT;
BEGIN; INSERT INTO keyless VALUES (101, 'committed'); PREPARE TRANSACTION 'committed';
BEGIN; INSERT INTO keyless VALUES (102, 'rolled back'); PREPARE TRANSACTION 'rolled back';
COMMIT PREPARED 'committed';
ROLLBACK PREPARED 'rolled back';

-- commands
RESET ROLE;
CREATE TABLE commands (command bytea);
CREATE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE sql
    BEGIN ATOMIC INSERT INTO commands VALUES ($2); END;
SELECT raft_add_command_table('commands');
SELECT raft_set_apply('public.apply');
SELECT raft_propose('plain');
SELECT raft_propose('once', request_id => '00000000-0000-0000-0000-000000000002');
SELECT raft_resolve_request('00000000-0000-0000-0000-000000000003');
SELECT raft_remove_command_table('commands');
SELECT FROM raft_verify();
BEGIN; UPDATE orders SET note = 'in doubt' WHERE id = 1; PREPARE TRANSACTION 'in doubt';
