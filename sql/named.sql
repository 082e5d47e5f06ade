-- which tables commands may write: those that raft_add_command_table() has named
CREATE EXTENSION raft_pg;
SELECT node FROM raft_start();
SELECT raft_barrier() > 0 AS ready;
CREATE ROLE regress_raft_owner;
CREATE FUNCTION run(bigint, bytea) RETURNS void LANGUAGE plpgsql
    AS $$ BEGIN EXECUTE convert_from($2, 'UTF8'); END $$;
SELECT raft_set_apply('run') > 0 AS set;
\set SHOW_CONTEXT never

CREATE TABLE kept (id int PRIMARY KEY, what text);
SELECT raft_propose('INSERT INTO kept VALUES (1)');
\echo :LAST_ERROR_SQLSTATE
SELECT count(*) FROM kept;
SELECT sqlstate, message FROM raft.failures;

SELECT raft_add_command_table('kept') AS named \gset
SELECT schema_name, table_name, added_at = :named AS added_at FROM raft.tables;
SELECT kind, convert_from(command, 'UTF8') AS command FROM raft.log WHERE index = :named;
SELECT raft_propose('INSERT INTO kept VALUES (1)') > 0 AS applied;
SELECT raft_add_command_table('public.kept') > :named AS again;
SELECT count(*), max(added_at) = :named AS added_at FROM raft.tables;

-- by whatever way, and nothing else that would have to be there
\set VERBOSITY terse
CREATE TABLE other (id int PRIMARY KEY);
INSERT INTO other VALUES (1), (2);
SELECT raft_propose('UPDATE other SET id = 2');
SELECT raft_propose('DELETE FROM other');
SELECT raft_propose('TRUNCATE kept, other');
SELECT raft_propose('WITH new AS (INSERT INTO other VALUES (3) RETURNING id) INSERT INTO kept SELECT id FROM new');
SELECT raft_propose('MERGE INTO other o USING kept k ON o.id = k.id WHEN MATCHED THEN DELETE');
SELECT raft_propose($$COPY other FROM PROGRAM 'echo 3'$$);
SELECT raft_propose('CREATE TABLE filled AS SELECT 1');
SELECT raft_propose('SELECT lo_create(0)');
CREATE VIEW seen AS SELECT * FROM other;
SELECT raft_propose('INSERT INTO seen VALUES (3)');
SELECT raft_propose('DELETE FROM raft.failures');
SELECT * FROM other;

-- but it may be read, and its rows locked
SELECT raft_propose('INSERT INTO kept SELECT id + 1 FROM other WHERE id = 1 FOR UPDATE') > 0 AS applied;
ALTER TABLE kept ADD CONSTRAINT refers FOREIGN KEY (id) REFERENCES other;
SELECT raft_propose('UPDATE kept SET what = 2') > 0 AS applied;

-- what comes of triggers and foreign keys is written, too
CREATE TABLE audit (what text);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN INSERT INTO public.audit VALUES (TG_OP); RETURN NEW; END $$;
CREATE TRIGGER note AFTER INSERT OR UPDATE ON kept EXECUTE FUNCTION note();
SELECT raft_propose('UPDATE kept SET what = 3');
SELECT raft_add_command_table('audit') > 0 AS named;
SELECT raft_propose('UPDATE kept SET what = 3') > 0 AS applied;
CREATE TABLE child (id int REFERENCES kept ON DELETE CASCADE);
INSERT INTO child VALUES (1);
SELECT raft_propose('DELETE FROM kept');

-- partitions belong to their table
CREATE TABLE parted (id int) PARTITION BY LIST (id);
CREATE TABLE part PARTITION OF parted FOR VALUES IN (1) PARTITION BY LIST (id);
CREATE TABLE part_1 PARTITION OF part FOR VALUES IN (1);
CREATE TABLE part_2 (id int);
SELECT raft_add_command_table('part_1');
SELECT raft_add_command_table('parted') > 0 AS named;
SELECT raft_propose('INSERT INTO parted VALUES (1)') > 0 AS applied;
SELECT raft_propose('INSERT INTO part_1 VALUES (1)') > 0 AS applied;
SELECT raft_propose('INSERT INTO part_2 VALUES (2)');
ALTER TABLE parted ATTACH PARTITION part_2 FOR VALUES IN (2);
SELECT raft_propose('INSERT INTO part_2 VALUES (2)') > 0 AS applied;

-- a table that inherits from another one is written together with it
CREATE TABLE heir () INHERITS (kept);
INSERT INTO heir VALUES (1, 'its own');
SELECT raft_propose('UPDATE kept SET what = 4');
SELECT * FROM heir;
SELECT raft_add_command_table('heir') > 0 AS named;
SELECT raft_propose('UPDATE kept SET what = 4') > 0 AS applied;
CREATE TABLE late (id int NOT NULL, what text);
ALTER TABLE late INHERIT kept;
SELECT raft_propose('UPDATE kept SET what = 5');
SELECT raft_remove_command_table('heir') > 0 AS removed;
DROP TABLE late, heir;
SELECT raft_propose('UPDATE kept SET what = 5') > 0 AS applied;

-- a command executes no DDL, not even for a table that is named
SELECT raft_propose('ALTER TABLE audit ADD n int');
SELECT raft_propose('ALTER TABLE audit RENAME what TO word');
SELECT raft_propose('ALTER TABLE other ADD n int');
SELECT raft_propose('ALTER TABLE audit RENAME TO elsewhere');
SELECT raft_propose('ALTER VIEW seen ALTER id SET DEFAULT 1');
SELECT raft_propose('CREATE TABLE filled (id int)');
SELECT raft_propose('CREATE FUNCTION f() RETURNS int LANGUAGE sql AS ''SELECT 1''');
SELECT raft_propose('DROP TABLE audit');
SELECT raft_propose('GRANT SELECT ON audit TO PUBLIC');

-- the name counts, whichever table has it
CREATE TABLE "New" (a int);
SELECT raft_propose('INSERT INTO "New" VALUES (1)');
SELECT raft_add_command_table('"New"') > 0 AS named;
SELECT raft_propose('INSERT INTO "New" VALUES (1)') > 0 AS applied;
DROP TABLE "New";
-- but commands write no table whose rows the nodes do not share
CREATE UNLOGGED TABLE "New" (a int);
SELECT raft_propose('INSERT INTO "New" VALUES (1)') > 0 AS applied;
CREATE UNLOGGED TABLE part_3 PARTITION OF parted FOR VALUES IN (3);
SELECT raft_propose('INSERT INTO parted VALUES (3)') > 0 AS applied;
DROP TABLE "New", part_3;
SELECT raft_remove_command_table('New');
SELECT raft_remove_command_table('public."New"') > 0 AS removed;
SELECT raft_remove_command_table('kept') > 0 AS removed;
SELECT raft_propose('INSERT INTO kept VALUES (7)');
SELECT schema_name, table_name FROM raft.tables ORDER BY 1, 2;

-- what can be named
CREATE UNLOGGED TABLE unlogged ();
CREATE TEMP TABLE temporary ();
SELECT raft_add_command_table('missing');
SELECT raft_add_command_table(NULL);
SELECT raft_add_command_table(1);
SELECT raft_add_command_table('seen');
SELECT raft_add_command_table('unlogged');
CREATE TABLE half (id int) PARTITION BY LIST (id);
CREATE UNLOGGED TABLE half_1 PARTITION OF half FOR VALUES IN (1);
SELECT raft_add_command_table('half');
SELECT raft_add_command_table('temporary');
SELECT raft_add_command_table('pg_class');
SELECT raft_add_command_table('raft.applied');
GRANT EXECUTE ON FUNCTION raft_add_command_table, raft_remove_command_table TO regress_raft_owner;
SET ROLE regress_raft_owner;
SELECT raft_add_command_table('other');
SELECT raft_remove_command_table('parted');
RESET ROLE;
BEGIN;
SELECT raft_add_command_table('other');
ROLLBACK;


DROP EXTENSION raft_pg;
DROP TABLE kept, child, other, audit, parted, half, unlogged, temporary CASCADE;
DROP FUNCTION run, note;
DROP ROLE regress_raft_owner;
