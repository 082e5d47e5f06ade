# Ordinary SQL of many kinds, each in its own transaction or without any: afterwards all nodes have
# the same.  "make pg-suites" does that with PostgreSQL's own tests.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftDump;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my @others  = $cluster->others($leader);

my $has_xml = $cluster->node($leader)->psql('postgres', q{SELECT '<a/>'::xml}) ==
  0;    # a server may be built without libxml

sub works
{
	my ($what, $sql) = @_;
	$sql =~ s/\bxml\b/text/g if !$has_xml;
	my (undef, undef, $error) = $cluster->node($leader)->psql(
		'postgres',
		"SET search_path = app; SET client_min_messages = warning;\n$sql",
		on_error_stop => 1);

	is($error, '', $what);
	return;
}

works(
	'a schema', q{
	CREATE SCHEMA app;
});

works(
	'types', q{
	CREATE TYPE colour AS ENUM ('red', 'green');
	CREATE TYPE place AS (x float, y float, label text);
	CREATE TYPE span AS RANGE (subtype = float8, subtype_diff = float8mi);
	CREATE DOMAIN code AS varchar(5) COLLATE "C" CHECK (VALUE ~ '^[a-z]+$');
	CREATE TABLE typed (id int PRIMARY KEY, c colour, cs colour[], p place, ps place[], s span, ms span_multirange, d code, ds code[],
		n numeric(20, 5), big numeric, f4 real, f8 float8, m money, ch char(4), "quoted ""Name" name, b bytea, t timestamptz, i interval, tod timetz,
		j json, jb jsonb, x xml, bits bit(3), vb varbit, ip inet, net cidr, mac macaddr, u uuid, pt point, poly polygon, ts tsvector, tq tsquery,
		lsn pg_lsn, r int4range, path jsonpath, cl regclass, ty regtype, anybit "bit", arr int[][]);
	INSERT INTO typed VALUES (1, 'red', '{green,NULL}', '(1,2,"a, b")', ARRAY[ROW(0, -0.0, '')::place, NULL], '[1,2)', '{[1,2),[5,6)}', 'abc', '{x,y}',
		1234567.89, 'NaN', 'Infinity', 1e-300, 12.5, 'ab', 'n', '\x00ff', '2026-01-01 12:00+02', '1 mon -2 days 03:04:05.678', '12:34+05',
		'{"a" : 1, "a":2}', '{"k": [1, null, "\u20ac"]}', '<a>&#65;</a>', B'101', B'10', '10.0.0.1/8', '10.0.0.0/8', '08:00:2b:01:02:03',
		'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '(1.5,-2)', '((0,0),(1,1),(2,0))', to_tsvector('simple', 'a fat cat'), 'fat & (cat | dog:*)',
		'16/B374D848', '[1,10)', '$.a[*] ? (@ > 1)', 'typed', 'colour', B'1011', '[0:1][3:4]={{1,2},{3,4}}');
	INSERT INTO typed (id) VALUES (2);
	UPDATE typed SET cs = cs || 'red'::colour, p.label = repeat('long ', 3000), jb = jb || '{"z": 0}' WHERE id = 1;
	ALTER TYPE colour RENAME VALUE 'green' TO 'blue';
	ALTER TYPE place ADD ATTRIBUTE z int;
	UPDATE typed SET c = 'blue', ps[2] = ROW(1, 1, 'new', 7) WHERE id = 2;
});

works(
	'tables that a query fills', q{
	CREATE TABLE squares AS SELECT n, n * n AS square, now() AS at, random() AS r FROM generate_series(1, 100) n;
	CREATE TABLE named (a, b) WITH (fillfactor = 70, autovacuum_enabled = off) AS SELECT 'x'::varchar(7), 1.50::numeric(5, 2) UNION ALL SELECT 'y' COLLATE "C", 2;
	SELECT c, 'literal' AS word, B'1'::"bit" AS bits INTO chosen FROM typed;
	CREATE TABLE IF NOT EXISTS chosen AS SELECT 1;
	CREATE TABLE empty AS TABLE squares WITH NO DATA;
	PREPARE few (int) AS SELECT * FROM squares WHERE n < $1;
	CREATE TABLE prepared AS EXECUTE few (10);
	CREATE FUNCTION fill(size int) RETURNS bigint LANGUAGE plpgsql AS $$
		DECLARE n bigint;
		BEGIN
			CREATE TABLE filled AS SELECT i FROM generate_series(1, size) i;
			GET DIAGNOSTICS n = ROW_COUNT;
			RETURN n;
		END $$;
	SELECT fill(5);
	BEGIN;
	CREATE TABLE changed AS SELECT n AS id FROM squares;
	ALTER TABLE changed ADD PRIMARY KEY (id), ADD w text DEFAULT 'w';
	DELETE FROM changed WHERE id > 50;
	UPDATE changed SET w = 'v' WHERE id < 10;
	COMMIT;
});

works(
	'constraints', q{
	CREATE EXTENSION IF NOT EXISTS plpgsql;
	CREATE TABLE room (id int PRIMARY KEY, name text UNIQUE DEFERRABLE INITIALLY DEFERRED);
	CREATE TABLE booking (room int REFERENCES room ON UPDATE CASCADE ON DELETE SET NULL, during int4range, EXCLUDE USING gist (during WITH &&), CHECK (NOT isempty(during)));
	ALTER TABLE booking REPLICA IDENTITY FULL;
	INSERT INTO room VALUES (1, 'a'), (2, 'b');
	INSERT INTO booking VALUES (1, '[1,5)'), (2, '[5,9)'), (NULL, '[20,)');
	UPDATE room SET name = CASE name WHEN 'a' THEN 'b' ELSE 'a' END;
	UPDATE room SET id = id + 10;
	DELETE FROM room WHERE id = 11;
	ALTER TABLE booking ADD CONSTRAINT later CHECK (room > 0) NOT VALID;
	ALTER TABLE booking VALIDATE CONSTRAINT later;
});

works(
	'partitions of partitions', q{
	CREATE TABLE event (id bigint GENERATED ALWAYS AS IDENTITY, kind text, day date, n int DEFAULT 1, PRIMARY KEY (kind, day, id)) PARTITION BY LIST (kind);
	CREATE TABLE event_a PARTITION OF event FOR VALUES IN ('a') PARTITION BY RANGE (day);
	CREATE TABLE event_a1 PARTITION OF event_a FOR VALUES FROM (MINVALUE) TO ('2026-01-01');
	CREATE TABLE event_a2 (extra int, n int DEFAULT 5, day date NOT NULL, id bigint NOT NULL, kind text NOT NULL);
	ALTER TABLE event_a2 DROP COLUMN extra;
	ALTER TABLE event_a ATTACH PARTITION event_a2 FOR VALUES FROM ('2026-01-01') TO (MAXVALUE);
	CREATE TABLE event_rest PARTITION OF event DEFAULT;
	CREATE INDEX ON event (n);
	INSERT INTO event (kind, day) SELECT chr(97 + i % 3), date '2025-12-20' + i FROM generate_series(1, 30) i;
	UPDATE event SET day = day + 20 WHERE kind = 'a';
	UPDATE event SET kind = 'a' WHERE kind = 'c' AND day < '2026-01-01';
	DELETE FROM event WHERE id % 5 = 0;
	CREATE TABLE event_h (LIKE event INCLUDING ALL) PARTITION BY HASH (id);
	TRUNCATE event_rest, squares;
});

works(
	'inheritance', q{
	CREATE TABLE city (name text, people int, PRIMARY KEY (name));
	CREATE TABLE capital (country text) INHERITS (city);
	ALTER TABLE capital REPLICA IDENTITY FULL;
	INSERT INTO city VALUES ('Ulm', 1), ('Bonn', 2);
	INSERT INTO capital VALUES ('Bern', 3, 'CH'), ('Bern', 3, 'CH');
	UPDATE city SET people = people * 10;
	ALTER TABLE city ADD COLUMN river text DEFAULT 'none';
	DELETE FROM ONLY city WHERE name = 'Ulm';
	ALTER TABLE capital NO INHERIT city;
	UPDATE capital SET river = 'Aare' WHERE ctid = (SELECT min(ctid) FROM capital);
});

works(
	'triggers and rules', q{
	CREATE TABLE account (id int PRIMARY KEY, balance int, doubled int GENERATED ALWAYS AS (balance * 2) STORED);
	CREATE TABLE history (n serial, what text, old int, new int);
	CREATE FUNCTION log_change() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO app.history (what, old, new) VALUES (TG_OP, OLD.balance, NEW.balance); RETURN NULL; END $$;
	CREATE FUNCTION log_all() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO app.history (what, new) SELECT 'all', sum(balance) FROM new_rows; RETURN NULL; END $$;
	CREATE TRIGGER a AFTER INSERT OR UPDATE OR DELETE ON account FOR EACH ROW EXECUTE FUNCTION log_change();
	CREATE TRIGGER b AFTER UPDATE ON account REFERENCING NEW TABLE AS new_rows FOR EACH STATEMENT EXECUTE FUNCTION log_all();
	CREATE CONSTRAINT TRIGGER c AFTER INSERT ON account DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION log_change();
	CREATE VIEW rich AS SELECT id, balance FROM account WHERE balance > 100 WITH CHECK OPTION;
	CREATE TABLE remarks (what text);
	CREATE RULE remark AS ON INSERT TO history WHERE NEW.what = 'twice' DO ALSO INSERT INTO app.remarks VALUES (NEW.what), ('once more');
	INSERT INTO account VALUES (1, 500), (2, 600);
	UPDATE rich SET balance = balance + 1;
	INSERT INTO history (what) VALUES ('twice');
	DELETE FROM account WHERE id = 1;
});

works(
	'ON CONFLICT, MERGE, CTEs that write, and RETURNING', q{
	CREATE TABLE stock (item text PRIMARY KEY, n int);
	INSERT INTO stock VALUES ('a', 1), ('b', 2), ('c', 3);
	INSERT INTO stock VALUES ('a', 10), ('d', 4) ON CONFLICT (item) DO UPDATE SET n = stock.n + EXCLUDED.n;
	INSERT INTO stock VALUES ('a', 10) ON CONFLICT DO NOTHING;
	MERGE INTO stock s USING (VALUES ('b', 0), ('c', 5), ('e', 6)) v (item, n) ON s.item = v.item
		WHEN MATCHED AND v.n = 0 THEN DELETE WHEN MATCHED THEN UPDATE SET n = v.n WHEN NOT MATCHED THEN INSERT VALUES (v.item, v.n);
	WITH gone AS (DELETE FROM stock WHERE n > 5 RETURNING *), more AS (INSERT INTO stock SELECT item || item, n FROM gone RETURNING *)
		UPDATE stock SET n = (SELECT sum(n) FROM more) WHERE item = 'c';
});

works(
	'savepoints, cursors and prepared statements', q{
	BEGIN;
	SAVEPOINT a;
	INSERT INTO stock VALUES ('lost', 1);
	SAVEPOINT b;
	UPDATE stock SET n = n + 1;
	ROLLBACK TO a;
	DECLARE each CURSOR FOR SELECT * FROM stock ORDER BY item FOR UPDATE;
	MOVE 1 IN each;
	FETCH 1 FROM each;
	UPDATE stock SET n = -1 WHERE CURRENT OF each;
	RELEASE a;
	COMMIT;
	PREPARE add (text, int) AS INSERT INTO stock VALUES ($1, $2);
	EXECUTE add ('p', 1);
	EXECUTE add ('q', 2);
});

works(
	'procedures that commit, and temporary tables', q{
	CREATE PROCEDURE steps() LANGUAGE plpgsql AS $$
		BEGIN
			FOR i IN 1 .. 4 LOOP
				INSERT INTO app.stock VALUES ('step ' || i, i);
				IF i % 2 = 0 THEN COMMIT; ELSE ROLLBACK; END IF;
			END LOOP;
			BEGIN
				INSERT INTO app.stock VALUES ('step 2', 0);
			EXCEPTION WHEN unique_violation THEN
				UPDATE app.stock SET n = 100 WHERE item = 'step 2';
			END;
		END $$;
	CALL steps();
	CREATE TEMP TABLE draft (item text, n int) ON COMMIT DELETE ROWS;
	BEGIN;
	INSERT INTO draft VALUES ('draft', 1);
	INSERT INTO stock SELECT * FROM draft;
	COMMIT;
	CREATE UNLOGGED TABLE scratch (a int);
});

works(
	'COPY', q{
	COPY stock FROM PROGRAM 'printf "copied\\t7\\n\\\\\\\\N x\\t8\\n"';
	COPY stock (item) FROM PROGRAM 'echo \"with, comma\"' WITH (FORMAT csv);
});

works(
	'indexes and maintenance', q{
	CREATE INDEX words ON typed USING gin (ts);
	CREATE INDEX partial ON stock (n) INCLUDE (item) WHERE n > 0;
	CREATE STATISTICS both_columns ON n, item FROM stock;
	REINDEX TABLE stock;
	REINDEX INDEX CONCURRENTLY partial;
	BEGIN;
	UPDATE stock SET n = n + 1 WHERE item < 'c';
	CLUSTER stock USING stock_pkey;
	UPDATE stock SET n = n + 1 WHERE item < 'd';
	COMMIT;
	VACUUM (FULL, ANALYZE) typed;
	ALTER TABLE typed SET TABLESPACE pg_default, ALTER b SET STORAGE EXTERNAL, ALTER n SET STATISTICS 5;
	UPDATE stock SET n = n + 1;
});

works(
	'materialized views, policies and aggregates', q{
	CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM stock;
	INSERT INTO stock VALUES ('last', 1000);
	REFRESH MATERIALIZED VIEW total;
	ALTER TABLE stock ENABLE ROW LEVEL SECURITY;
	CREATE POLICY mine ON stock USING (n > 0);
	CREATE AGGREGATE product (int) (SFUNC = int4mul, STYPE = int, INITCOND = 1);
	CREATE OPERATOR === (LEFTARG = int, RIGHTARG = int, FUNCTION = int4eq);
	CREATE VIEW product AS SELECT product(n) AS n FROM generate_series(1, 5) n;
});

my $index = $cluster->value($leader, 'SELECT applied_index FROM raft_state()');
ok($cluster->wait_applied($index), 'all nodes have applied everything');
is(RaftDump::difference($cluster, $leader, $_, 'app'), '', "the same definitions and rows on $_")
  foreach @others;
is($cluster->differences($leader), '', 'raft_verify() finds no difference after all statements');

done_testing();
