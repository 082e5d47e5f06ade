-- a replicated database: ordinary transactions are entries of the log
CREATE EXTENSION raft_pg;
CREATE TABLE account (id int PRIMARY KEY, balance numeric NOT NULL CHECK (balance >= 0));
INSERT INTO account VALUES (1, 10);
CREATE FUNCTION entries() RETURNS bigint LANGUAGE sql AS $$ SELECT count(*) FROM raft.log WHERE kind = 'transaction' $$;
CREATE FUNCTION captured() RETURNS SETOF regclass LANGUAGE sql AS $$
	SELECT tgrelid FROM pg_trigger WHERE tgfoid = 'raft.capture'::regproc AND tgisinternal AND tgenabled = 'A'
		GROUP BY 1 HAVING count(*) = 4 ORDER BY tgrelid::regclass::text $$;

-- raft_start() is part of a transaction, and takes all tables that are there
BEGIN;
SELECT node FROM raft_start();
ROLLBACK;
SELECT captured();
SELECT node FROM raft_start();
SELECT raft_barrier() > 0 AS leads;
SELECT captured();

-- what is local by nature makes no entry
CREATE UNLOGGED TABLE careless (id int PRIMARY KEY);
SELECT entries();
INSERT INTO careless VALUES (1);
CREATE TEMP TABLE short_lived (id serial PRIMARY KEY);
ALTER TABLE short_lived ADD more text;
\set VERBOSITY terse
CREATE VIEW short_view AS TABLE short_lived;
\set VERBOSITY default
INSERT INTO short_lived DEFAULT VALUES;
DROP TABLE short_lived CASCADE;
SELECT entries();

-- each transaction that changes something is one entry
BEGIN;
INSERT INTO account VALUES (2, 20);
UPDATE account SET balance = balance - 5;
SAVEPOINT s;
DELETE FROM account;
ROLLBACK TO s;
COMMIT;
SELECT * FROM account;
BEGIN;
DELETE FROM account;
ROLLBACK;
UPDATE account SET balance = 0 WHERE id = 3;
SELECT entries();
SELECT (SELECT applied_index FROM raft_state()) = (SELECT max(index) FROM raft.log) AS applied;

-- an error leaves nothing behind
INSERT INTO account VALUES (3, -1);
CREATE TABLE entry (account int REFERENCES account DEFERRABLE INITIALLY DEFERRED, amount numeric, id int PRIMARY KEY);
INSERT INTO entry VALUES (9, 1, 1);
BEGIN ISOLATION LEVEL SERIALIZABLE;
INSERT INTO entry VALUES (1, 1, 1);
COMMIT;
DO $$ BEGIN FOR i IN 2 .. 4 LOOP INSERT INTO entry VALUES (1, i, i); COMMIT; END LOOP; END $$;
SELECT entries();

-- one that is too large for an entry needs several
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM entry;
INSERT INTO entry SELECT 1, repeat('9', 1800)::numeric, n FROM generate_series(10, 1000) n;
COMMIT;
SELECT kind FROM raft.log WHERE kind IN ('chunk', 'transaction') ORDER BY index DESC LIMIT 4;
SELECT count(*) FROM entry;
BEGIN;
UPDATE account SET balance = 1;
DO 'BEGIN PERFORM pg_export_snapshot(); END';
PREPARE TRANSACTION 'p';
SELECT count(*) FROM account WHERE balance = 1;

-- a table is written either by transactions or by commands
CREATE FUNCTION run(bigint, bytea) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE convert_from($2, 'UTF8'); END $$;
SELECT raft_set_apply('run') > 0 AS set;
\set VERBOSITY terse
SELECT raft_propose('DELETE FROM entry');
\set VERBOSITY default
CREATE TABLE ancestor (id int);
CREATE TABLE commanded () INHERITS (ancestor);
INSERT INTO commanded VALUES (1);
SELECT raft_add_command_table('commanded') > 0 AS named;
SELECT raft_propose('UPDATE public.commanded SET id = 2') > 0 AS done;
DELETE FROM commanded;
TRUNCATE ancestor;
UPDATE ancestor SET id = 3;
ALTER TABLE commanded ADD note text;

-- commands define nothing, and their tables are not rewritten
\set VERBOSITY terse
SELECT raft_propose('ALTER TABLE public.commanded ADD more int');
\set VERBOSITY default
ALTER TABLE commanded ADD number float8 DEFAULT random();
SELECT raft_remove_command_table('commanded') > 0 AS removed;
UPDATE ancestor SET id = id + 1 RETURNING id;

-- each table that stores permanent rows has the capture triggers, whatever is done to it
ALTER TABLE account DISABLE TRIGGER ALL;
ALTER TABLE account ENABLE TRIGGER ALL;
CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY LIST (id);
CREATE TABLE part_1 PARTITION OF parted FOR VALUES IN (1);
CREATE TABLE part_2 PARTITION OF parted FOR VALUES IN (2);
ALTER TABLE parted DETACH PARTITION part_1;
CREATE SCHEMA app CREATE TABLE bag (x int) CREATE UNLOGGED TABLE heap (x int);
SELECT captured();
ALTER TABLE app.bag SET UNLOGGED;
ALTER TABLE app.heap SET LOGGED;
DROP TABLE parted, part_1, commanded, ancestor;
SELECT captured();
DROP SCHEMA app CASCADE;

-- without Raft, nothing can be written; after its start, a writer waits for the leader
SELECT raft_stop();
DO $$
BEGIN
    UPDATE account SET balance = 7;
    RAISE 'written';
-- until its workers have exited, the node is a follower
EXCEPTION WHEN object_not_in_prerequisite_state OR read_only_sql_transaction THEN
    RAISE NOTICE 'refused';
END $$;
SELECT raft_start() IS NOT NULL AS started;
UPDATE account SET balance = 7;
SELECT raft_stop();
SET raft_pg.local_writes = on;
UPDATE account SET balance = 8;
RESET raft_pg.local_writes;
SELECT * FROM account;
SELECT raft_leave();
INSERT INTO entry VALUES (1, 1, 5);
DROP TABLE entry, account, careless;
DROP FUNCTION entries(), run(bigint, bytea), captured();
