-- Objects of many kinds, for tests of dumps and of raft_verify().  PostgreSQL prints several of the
-- expressions in another way after a dump and restore.
CREATE ROLE reader LOGIN PASSWORD 'secret';
CREATE ROLE watcher LOGIN IN ROLE pg_monitor;
CREATE SCHEMA app;
GRANT USAGE ON SCHEMA app TO reader;
ALTER DEFAULT PRIVILEGES FOR ROLE reader GRANT SELECT ON TABLES TO watcher;

CREATE TYPE app.mood AS ENUM ('sad', 'glad');
ALTER TYPE app.mood ADD VALUE 'calm' BEFORE 'glad';
CREATE TYPE app.pair AS (a int, b app.mood);
CREATE TYPE app.span AS RANGE (subtype = float8);
CREATE DOMAIN app.code AS varchar(5) DEFAULT 'a' CHECK (VALUE IN ('a', 'b'));
CREATE COLLATION app.plain (locale = 'C');
CREATE FUNCTION app.twice(n int = 1) RETURNS int IMMUTABLE RETURN 2 * n;
CREATE FUNCTION app.fits(n int) RETURNS boolean RETURN n BETWEEN 1 AND 2 AND n <> 3;
CREATE FUNCTION app.touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE FUNCTION app.notice() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
CREATE AGGREGATE app.total(int) (sfunc = int4pl, stype = int);
CREATE OPERATOR app.## (rightarg = int, function = abs);
CREATE CAST (app.mood AS int) WITH INOUT;
CREATE TEXT SEARCH CONFIGURATION app.words (copy = english);
CREATE EVENT TRIGGER notice ON sql_drop WHEN TAG IN ('DROP CAST') EXECUTE FUNCTION app.notice();

CREATE TABLE item (
    id serial PRIMARY KEY, gone int, word varchar(9) DEFAULT 'a', mood app.mood, kind regclass,
    CONSTRAINT known CHECK (word IN ('a', 'b', 'c')), CHECK (id BETWEEN 1 AND 999 AND id <> 13));
ALTER TABLE item DROP gone, ENABLE ROW LEVEL SECURITY;
CREATE INDEX item_word ON item (lower(word)) WHERE word IN ('a', 'b');
CREATE POLICY own ON item TO watcher, reader USING (word IN ('a', 'b'));
CREATE TRIGGER touch BEFORE UPDATE ON item FOR EACH ROW EXECUTE FUNCTION app.touch();
CREATE STATISTICS app.related ON id, word FROM item;
COMMENT ON COLUMN item.word IS 'one word';
GRANT SELECT ON item TO watcher, reader;
INSERT INTO item (word, mood, kind) VALUES ('a', 'calm', 'item');

CREATE TABLE app.parted (id int PRIMARY KEY, item int REFERENCES item) PARTITION BY LIST (id);
CREATE TABLE app.part_1 PARTITION OF app.parted FOR VALUES IN (1, 2);
CREATE TABLE app.note (id int GENERATED ALWAYS AS IDENTITY, parted int REFERENCES app.parted);
INSERT INTO app.parted VALUES (2, 1);
CREATE UNLOGGED TABLE scratch (id int);
CREATE VIEW app.both AS SELECT 'x' AS word, 1 AS n UNION SELECT 'y', 2 FROM item;
CREATE MATERIALIZED VIEW app.total AS SELECT count(*) FROM app.parted;
CREATE RULE quiet AS ON DELETE TO app.both DO INSTEAD NOTHING;
CREATE SEQUENCE free;
CREATE SEQUENCE down INCREMENT -1;
SELECT nextval('free'), nextval('down');

CREATE FOREIGN DATA WRAPPER nowhere;
CREATE SERVER far FOREIGN DATA WRAPPER nowhere OPTIONS (host 'far');
CREATE USER MAPPING FOR reader SERVER far OPTIONS (password 'secret');
CREATE FOREIGN TABLE app.remote (id int) SERVER far;
CREATE PUBLICATION news FOR TABLE item (id, word) WHERE (id > 0);
SELECT lo_from_bytea(4711, 'large'), lo_create(5711);
SELECT lo_put(5711, 10000, 'after a hole');
