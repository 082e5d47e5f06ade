-- The tests tolerate nine faults of PostgreSQL itself.  This script shows each without raft_pg.
-- Give it to psql on a throw-away server with wal_level = logical and max_prepared_transactions > 0.  Tried on 18.6.
-- The last four paragraphs crash the server, so each needs a psql of its own.

-- "tuple concurrently updated" (t/lib/RaftLogical.pm), from the second of two sessions.
CREATE SUBSCRIPTION twice CONNECTION '' PUBLICATION one WITH (connect = false, slot_name = NONE);
BEGIN; ALTER SUBSCRIPTION twice DISABLE;
\! psql -c 'ALTER SUBSCRIPTION twice SET PUBLICATION two WITH (refresh = false)' postgres & sleep 1
COMMIT;

-- On 19beta3, "could not extend file" from a query, if the disk is filled just before it (t/155_apply_full_disk.pl).
-- heap_page_prune_opt() creates the visibility map, whose size the last statement shows.
CREATE TABLE unread (n int); INSERT INTO unread SELECT generate_series(1, 1000);
SELECT count(*) FROM unread;
SELECT pg_relation_size('unread', 'vm');

-- "unexpected SPGiST tuple state: 3" (t/lib/RaftTorture.pm).  A transaction in another database is older than
-- the redirections, so VACUUM follows them.  But it does not keep VACUUM from removing them.
\connect template1
BEGIN; SELECT txid_current(); PREPARE TRANSACTION 'old';
\connect postgres
CREATE TABLE word (id int, word text);
CREATE INDEX ON word USING spgist (word) WITH (fillfactor = 100);
SELECT format('INSERT INTO word SELECT i, rpad(%s || md5(i::text), 1500) FROM generate_series(1, 300) i', n),
	'DELETE FROM word WHERE id % 3 = 0', 'VACUUM (INDEX_CLEANUP on) word' FROM generate_series(1, 25) n \gexec

-- 42804, but only in a new session (differential/Checks.pm)
CREATE TABLE pair (a int, b int);
CREATE FUNCTION one(anyelement) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
CREATE INDEX ON word ((id + one(ROW(1, 1)::pair)));
SELECT count(*) FROM word;
ALTER TABLE pair ALTER b TYPE text;
SELECT count(*) FROM word;
\connect template1
ROLLBACK PREPARED 'old';
\connect postgres
SELECT count(*) FROM word;

-- A table that is not subscribed gets row 2 from the old worker, but not row 3 (differential/Subscription.pm)
CREATE DATABASE subscriber;
CREATE TABLE item (id int); CREATE PUBLICATION item FOR TABLE item;
SELECT format('host=%s port=%s user=%s dbname=postgres', :'HOST', :PORT, user) AS publisher
	FROM pg_create_logical_replication_slot('item', 'pgoutput') \gset
INSERT INTO item VALUES (1);
\connect subscriber
CREATE TABLE item (id int);
CREATE SUBSCRIPTION item CONNECTION :'publisher' PUBLICATION item WITH (create_slot = off, copy_data = off);
SELECT pg_sleep(10); ALTER TABLE item RENAME TO former; CREATE TABLE item (id int);
\connect postgres
INSERT INTO item VALUES (2); SELECT pg_sleep(2), pg_terminate_backend(pid, 5000) FROM pg_stat_subscription;
INSERT INTO item VALUES (3); SELECT pg_sleep(10);
\connect subscriber
TABLE item;
\connect postgres

-- With assertions, a crash in ReorderBufferBuildTupleCidHash() (differential/Trial.pm)
SELECT FROM pg_create_logical_replication_slot('slot', 'test_decoding', temporary => true);
DO $$BEGIN FOR i IN 1..400 LOOP BEGIN
	EXECUTE format('ALTER TABLE pair ADD c%s int; CREATE TABLE t%1$s (a int)', i);
	IF i % 5 <> 0 THEN RAISE 'undone'; END IF;
EXCEPTION WHEN raise_exception THEN END; END LOOP; END$$;
SELECT count(*) FROM pg_logical_slot_get_changes('slot', NULL, NULL);

-- Since 18, with assertions, a crash in lookup_type_cache() (differential/Servers.pm)
CREATE FUNCTION catch(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
	AS 'BEGIN PERFORM 1 / 0; EXCEPTION WHEN division_by_zero THEN RETURN $1; END';
CREATE DOMAIN positive AS int CHECK (VALUE > catch(0));
SELECT 1::positive;

-- "File exists" in the recovery from a crash that loses an abort record (differential/Servers.pm).  The server ends.
SELECT pid AS writer FROM pg_stat_activity WHERE backend_type = 'walwriter' \gset
\set stop 'kill -STOP ' :writer
\set kill 'kill -KILL ' :writer
COPY (SELECT WHERE false) TO PROGRAM :'stop';
BEGIN; CREATE UNLOGGED TABLE undone (); SELECT pg_switch_wal(); ROLLBACK;
COPY (SELECT WHERE false) TO PROGRAM :'kill';

-- Since 16, with assertions, a crash in ProcKill() after the postmaster's death (run).  The apply worker exits a second
-- time while it waits for its parallel worker, and so skips LockReleaseAll().  The server ends.
ALTER SYSTEM SET debug_logical_replication_streaming = immediate; SELECT pg_reload_conf();
CREATE DATABASE slow; CREATE TABLE streamed (); CREATE PUBLICATION streamed FOR TABLE streamed;
SELECT format('host=%s port=%s user=%s dbname=postgres', :'HOST', :PORT, user) AS publisher
	FROM pg_create_logical_replication_slot('streamed', 'pgoutput') \gset
\connect slow
CREATE TABLE streamed (n text DEFAULT pg_sleep(60));
CREATE SUBSCRIPTION streamed CONNECTION :'publisher' PUBLICATION streamed
	WITH (create_slot = off, copy_data = off, streaming = parallel);
\connect postgres
SELECT pg_sleep(10); INSERT INTO streamed DEFAULT VALUES; SELECT pg_sleep(2);
SELECT format('kill -STOP %s; kill -KILL $(head -n 1 postmaster.pid); sleep 2; kill -KILL %1$s', pid) AS kill
	FROM pg_stat_activity WHERE backend_type = 'logical replication parallel worker' \gset
COPY (SELECT WHERE false) TO PROGRAM :'kill';
