-- replicated tables: ordinary transactions are entries of the log
CREATE EXTENSION raft_pg;
CREATE ROLE regress_raft_writer;
CREATE TABLE account (id int PRIMARY KEY, balance numeric NOT NULL CHECK (balance >= 0));
INSERT INTO account VALUES (1, 10);
SELECT raft_replicate_table('account');
SELECT node FROM raft_start();
SELECT raft_barrier() > 0 AS leads;

-- what is refused
CREATE TABLE keyless (id int);
SELECT raft_replicate_table('keyless');
CREATE TEMP TABLE short_lived (id int PRIMARY KEY);
SELECT raft_replicate_table('short_lived');
CREATE UNLOGGED TABLE careless (id int PRIMARY KEY);
SELECT raft_replicate_table('careless');
SELECT raft_replicate_table('pg_class');
SELECT raft_replicate_table(1);
SELECT raft_unreplicate_table('account');
GRANT EXECUTE ON FUNCTION raft_replicate_table TO regress_raft_writer;
SET ROLE regress_raft_writer;
SELECT raft_replicate_table('account');
RESET ROLE;
CREATE TABLE commanded (id int PRIMARY KEY);
SELECT raft_add_table('commanded') > 0 AS named;
SELECT raft_replicate_table('commanded');

-- the call is part of a transaction
BEGIN;
SELECT raft_replicate_table('account');
ROLLBACK;
SELECT table_name FROM raft.tables;
SELECT raft_replicate_table('account');
SELECT raft_replicate_table('account');
SELECT table_name FROM raft.tables ORDER BY 1;
SELECT raft_add_table('account');

-- each transaction that changes something is one entry
CREATE FUNCTION entries() RETURNS bigint LANGUAGE sql AS $$ SELECT count(*) FROM raft.log WHERE kind = 'transaction' $$;
SELECT entries();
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
SELECT raft_replicate_table('entry');
INSERT INTO entry VALUES (9, 1, 1);
BEGIN ISOLATION LEVEL SERIALIZABLE;
INSERT INTO entry VALUES (1, 1, 1);
COMMIT;
DO $$ BEGIN FOR i IN 2 .. 4 LOOP INSERT INTO entry VALUES (1, i, i); COMMIT; END LOOP; END $$;
SELECT entries();

-- one that is too large for an entry needs several
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT count(*) FROM entry;
INSERT INTO entry SELECT 1, repeat('9', 1000)::numeric, n FROM generate_series(10, 1000) n;
COMMIT;
SELECT kind FROM raft.log WHERE kind IN ('chunk', 'transaction') ORDER BY index DESC LIMIT 4;
SELECT count(*) FROM entry;
SELECT count(*) FROM raft.chunks;
BEGIN;
UPDATE account SET balance = 1;
PREPARE TRANSACTION 'p';
SELECT count(*) FROM account WHERE balance = 1;

-- commands cannot write it
CREATE FUNCTION run(bigint, bytea) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE convert_from($2, 'UTF8'); END $$;
SELECT raft_set_apply('run') > 0 AS set;
\set VERBOSITY terse
SELECT raft_propose('DELETE FROM entry');
\set VERBOSITY default

-- the triggers stay
SELECT tgname, tgenabled FROM pg_trigger WHERE tgrelid = 'account'::regclass AND NOT tgisinternal ORDER BY 1;
DROP TRIGGER raft_capture ON account;
ALTER TABLE account DISABLE TRIGGER ALL;
ALTER TRIGGER raft_capture ON account RENAME TO mine;
ALTER TRIGGER raft_capture ON account RENAME TO raft_capture2;
ALTER TABLE account ENABLE REPLICA TRIGGER raft_capture_truncate;
CREATE FUNCTION forget() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;
CREATE OR REPLACE TRIGGER raft_capture AFTER INSERT ON account FOR EACH ROW EXECUTE FUNCTION forget();
BEGIN;
DROP TABLE entry;
ROLLBACK;
CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY LIST (id);
CREATE TABLE part_1 PARTITION OF parted FOR VALUES IN (1);
SELECT raft_replicate_table('parted');
CREATE TABLE part_2 PARTITION OF parted FOR VALUES IN (2);
INSERT INTO part_2 VALUES (2);
TRUNCATE part_2;
CREATE TABLE referred (id int PRIMARY KEY);
INSERT INTO referred VALUES (2);
ALTER TABLE part_2 ADD FOREIGN KEY (id) REFERENCES referred;
SET raft_pg.replicate_ddl = off;
ALTER TABLE part_2 ADD FOREIGN KEY (id) REFERENCES referred;
RESET raft_pg.replicate_ddl;
TRUNCATE referred CASCADE;
SELECT * FROM parted;
TRUNCATE parted;
ALTER TABLE parted DETACH PARTITION part_1;
SELECT raft_unreplicate_table('parted');
DROP TABLE parted, part_1, referred;

-- a table that inherits is a table of its own
CREATE TABLE heir (PRIMARY KEY (id)) INHERITS (account);
SELECT raft_replicate_table('heir');
INSERT INTO heir VALUES (7, 7);
BEGIN;
TRUNCATE ONLY account CASCADE;
SELECT id FROM account;
ROLLBACK;
SELECT raft_unreplicate_table('heir');
DROP TABLE heir;

-- schemas
SELECT raft_replicate_schema('nowhere');
SELECT raft_replicate_schema('pg_catalog');
SELECT raft_replicate_schema('raft');
SELECT raft_unreplicate_schema('public');
CREATE SCHEMA app;
SELECT raft_replicate_schema('app');
SELECT raft_replicate_schema('app');
CREATE TABLE app.bag (x int);
CREATE UNLOGGED TABLE app.local (x int);
INSERT INTO app.bag VALUES (1), (1);
UPDATE app.bag SET x = 2;
ALTER TABLE app.bag REPLICA IDENTITY FULL, ADD id serial;
CREATE TABLE app.keyed (id int PRIMARY KEY REFERENCES account);
CREATE TABLE app.wrong (id int REFERENCES commanded);
SELECT schema_name, table_name, by_schema, key FROM raft_replicated_tables ORDER BY 1, 2;
SELECT raft_unreplicate_table('app.bag');
ALTER TABLE app.bag SET UNLOGGED;
CREATE ROLE regress_raft_other;
GRANT ALL ON SCHEMA app TO regress_raft_other;
DROP OWNED BY regress_raft_other;
ALTER TABLE app.bag OWNER TO regress_raft_other;
DROP OWNED BY regress_raft_other;
DROP SCHEMA app CASCADE;
SELECT schema_name, table_name FROM raft.tables WHERE schema_name = 'app';
DROP ROLE regress_raft_other;

-- without Raft, nothing can be written; after its start, a writer waits for the leader
SELECT raft_stop();
UPDATE account SET balance = 7;
SELECT raft_start() IS NOT NULL AS started;
UPDATE account SET balance = 7;
SELECT raft_unreplicate_table('account');
SELECT raft_stop();
UPDATE account SET balance = 8;
SELECT * FROM account;
DROP EXTENSION raft_pg;
\set VERBOSITY terse
DROP EXTENSION raft_pg CASCADE;
INSERT INTO entry VALUES (1, 1, 5);
DROP TABLE entry, account, keyless, careless, commanded;
DROP FUNCTION entries(), run(bigint, bytea), forget();
DROP ROLE regress_raft_writer;
