-- raft_verify(): checksums of the replicated tables at one index
CREATE EXTENSION raft_pg;
SELECT raft_verify();
SELECT node FROM raft_start('solo');
SELECT raft_barrier() > 0 AS ready;
SELECT bool_and(equal) AS equal, count(table_name) AS tables FROM raft_verify();

CREATE TABLE plain (id int, "What" text, gone int);
CREATE TABLE "Parted" (id int, at timestamptz) PARTITION BY LIST (id);
CREATE TABLE part_1 PARTITION OF "Parted" FOR VALUES IN (1);
CREATE TABLE part_2 PARTITION OF "Parted" FOR VALUES IN (2);
CREATE TABLE heir () INHERITS (plain);
CREATE TABLE nothing ();
INSERT INTO plain VALUES (1, 'one'), (2, NULL), (3, 'three');
INSERT INTO heir VALUES (4, 'of another table');
INSERT INTO "Parted" VALUES (1, '2000-01-01 UTC'), (2, '2000-01-02 UTC');
INSERT INTO nothing DEFAULT VALUES;
SELECT table_name, node, equal, row_count, error FROM raft_verify() WHERE table_name IS NOT NULL;
SELECT kind, count(*) FROM raft.log WHERE kind = 'verify' GROUP BY kind;
SELECT DISTINCT index = (SELECT max(index) FROM raft.log) AS here FROM raft_verify();

-- neither the order of rows counts, nor dropped columns, nor how values are shown
CREATE FUNCTION sum_of(text) RETURNS bigint LANGUAGE sql AS 'SELECT checksum FROM raft_verify() WHERE table_name = $1';
SELECT sum_of('public.plain') AS plain, sum_of('public.part_1') AS parted \gset
CREATE TABLE other AS SELECT * FROM ONLY plain ORDER BY id DESC;
DROP TABLE plain CASCADE;
CREATE TABLE plain (dropped int, id int, "What" text, gone int);
ALTER TABLE plain DROP dropped;
INSERT INTO plain TABLE other;
SET timezone = 'Asia/Tokyo';
SET datestyle = 'German';
SELECT sum_of('public.plain') = :plain AS plain, sum_of('public.part_1') = :parted AS parted;

-- but every value
UPDATE plain SET "What" = '' WHERE "What" IS NULL;
SELECT sum_of('public.plain') = :plain AS plain;
UPDATE plain SET "What" = NULL WHERE "What" = '';
SELECT sum_of('public.plain') = :plain AS plain;
INSERT INTO plain TABLE other;
SELECT sum_of('public.plain') = :plain AS plain;

DROP TABLE nothing;
SELECT table_name, equal, row_count, error FROM raft_verify() WHERE equal IS NOT true;

-- errors
BEGIN;
SELECT raft_verify();
ROLLBACK;
SELECT raft_verify('-1 s');
SELECT raft.own_checksums(0, 1, 0);
SELECT raft.expect_checksums(gen_random_uuid(), 'solo', 1);
SELECT raft.expect_checksums(group_id, 'other', 1) FROM raft.node;
SELECT raft.expect_checksums(group_id, 'solo', 1) FROM raft.node;
\set VERBOSITY terse
SELECT raft.own_checksums(0, 1, 0);

-- privileges: like other functions that read whole tables
CREATE ROLE regress_raft_nobody;
CREATE ROLE regress_raft_scanner IN ROLE pg_stat_scan_tables;
SET ROLE regress_raft_nobody;
SELECT raft_verify();
SELECT raft.own_checksums(0, 1, 0);
SELECT raft.checksums(1, 0);
SET ROLE regress_raft_scanner;
SELECT table_name, equal, row_count FROM raft_verify() WHERE table_name IS NOT NULL;
RESET ROLE;

DROP EXTENSION raft_pg;
DROP FUNCTION sum_of;
DROP TABLE plain, "Parted", other;
DROP ROLE regress_raft_nobody, regress_raft_scanner;
