# A node made by a snapshot cannot be told from one that has applied the log, even with definitions
# that no series of statements could make again.  The members' role is no superuser.

use strict;
use warnings;

use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use RaftCatalogs;
use RaftCluster;
use RaftDump;
use RaftShorthand qw(run);
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => ['c'],
	settings => { 'raft_pg.election_timeout' => '5s', 'raft_pg.repair_delay' => -1 });

sub as_member { return $_[0] =~ s/user=\S+/user=member/gr; }

sub write_extension
{
	my (%files) = @_;

	foreach my $name (qw(a c))
	{
		my $directory = $cluster->node($name)->config_data('--sharedir') . '/extension';

		foreach my $file (keys %files)
		{
			unlink "$directory/$file";
			append_to_file("$directory/$file", $files{$file});
		}
	}
	return;
}

write_extension(
	'drawer.control' => "default_version = '1'\nrequires = 'citext'\n",
	'drawer--1.sql'  => q{
		CREATE SCHEMA drawer;
		CREATE TABLE drawer.item (id serial PRIMARY KEY, word citext, spare int);
		INSERT INTO drawer.item (word) VALUES ('first');
		SELECT pg_extension_config_dump('drawer.item', 'WHERE id > 1');
		GRANT SELECT ON drawer.item TO alice; GRANT UPDATE (word) ON drawer.item TO PUBLIC;
		CREATE TYPE drawer.size AS ENUM ('small');
		CREATE FUNCTION drawer.answer() RETURNS int RETURN 1;
		CREATE FUNCTION drawer.released() RETURNS int RETURN 2;
		CREATE FUNCTION drawer.removed() RETURNS int RETURN 3;
		CREATE FUNCTION pg_catalog.drawer_secret() RETURNS int RETURN 4;
		REVOKE ALL ON FUNCTION pg_catalog.drawer_secret FROM PUBLIC;
		SET LOCAL allow_system_table_mods = on; CREATE TABLE pg_catalog.drawer_kept AS SELECT 5 AS n;
		CREATE FUNCTION drawer.less(int, boolean) RETURNS boolean RETURN $1 < $2::int;
		CREATE FUNCTION drawer.compare(int, boolean) RETURNS int RETURN $1 - $2::int;
		CREATE OPERATOR drawer.< (function = drawer.less, leftarg = int, rightarg = boolean);
		ALTER OPERATOR FAMILY integer_ops USING btree
			ADD OPERATOR 1 drawer.< (int, boolean), FUNCTION 1 drawer.compare(int, boolean);
		COMMENT ON FUNCTION drawer.answer IS 'from the script';},
	'drawer--1--2.sql' => 'ALTER TABLE drawer.item ADD later int; DROP TABLE added;');

foreach my $name (qw(a b c))
{
	$cluster->node($name)->start;
	run($name, 'CREATE EXTENSION raft_pg; CREATE ROLE alice;
		CREATE ROLE member LOGIN REPLICATION BYPASSRLS IN ROLE pg_read_all_data');
}
run($_, 'SELECT ' . $cluster->start_call($_, as_member($cluster->members))) foreach qw(a b);
my $leader = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);

# Since 17 PostgreSQL defines an index with only pg_catalog in the search path.
my $indexes_have_path = $cluster->node('c')->pg_version < 17;

# --- extensions that are no longer what their scripts made ---

run($leader, q{
	CREATE EXTENSION drawer CASCADE;
	CREATE TABLE added (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY); INSERT INTO added DEFAULT VALUES;
	ALTER EXTENSION drawer ADD TABLE added;
	CREATE CAST (point AS int) WITH INOUT; ALTER EXTENSION drawer ADD CAST (point AS int);
	CREATE TABLE with_plpgsql AS SELECT 1 AS id; ALTER EXTENSION plpgsql ADD TABLE with_plpgsql;
	ALTER EXTENSION drawer DROP FUNCTION drawer.released;
	ALTER EXTENSION drawer DROP FUNCTION drawer.removed; DROP FUNCTION drawer.removed;
	CREATE OR REPLACE FUNCTION drawer.answer() RETURNS int RETURN 42; COMMENT ON FUNCTION drawer.answer IS NULL;
	ALTER TYPE drawer.size ADD VALUE 'tiny' BEFORE 'small';
	ALTER TABLE drawer.item DROP spare, ADD size drawer.size DEFAULT 'tiny', ENABLE ROW LEVEL SECURITY;
	CREATE INDEX by_word ON drawer.item (word); ALTER INDEX drawer.by_word DEPENDS ON EXTENSION citext;
	CREATE TRIGGER lazy BEFORE UPDATE ON drawer.item FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
	CREATE POLICY hers ON drawer.item TO alice USING (id > 0); REVOKE SELECT ON drawer.item FROM alice;

	CREATE FUNCTION pg_catalog.by_hand(int) RETURNS int IMMUTABLE RETURN $1 + 1;
	ALTER FUNCTION by_hand OWNER TO alice; COMMENT ON FUNCTION by_hand IS 'in pg_catalog';
	CREATE TEXT SEARCH CONFIGURATION pg_catalog.by_hand (COPY = english);
	CREATE VIEW uses_them AS SELECT by_hand(1), to_tsvector('by_hand', 'words');
	SELECT lo_from_bytea(4711, 'large'); COMMENT ON LARGE OBJECT 4711 IS 'described'}
);

# --- indexes whose names are in another order than their OIDs ---

run($leader, q{
	CREATE TABLE sorted (id int); CREATE UNIQUE INDEX sorted_z ON sorted (id);
	ALTER TABLE sorted ADD CONSTRAINT sorted_y PRIMARY KEY (id), CLUSTER ON sorted_z;
	CREATE INDEX sorted_x ON sorted (id) WHERE 'sorted_z'::regclass IS NOT NULL; INSERT INTO sorted VALUES (1)}
);

# --- indexes without rows to copy, whose constant calls need their creator's search path ---

run($leader, q{
	CREATE SCHEMA open; GRANT ALL ON SCHEMA open TO PUBLIC; SET search_path = open;
	CREATE FUNCTION callee() RETURNS int IMMUTABLE RETURN 1;
	CREATE FUNCTION caller() RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN callee(); END';
	CREATE UNLOGGED TABLE fleeting (id int); CREATE INDEX ON fleeting ((id + caller()));
	CREATE TABLE divided (id int) PARTITION BY LIST (id); CREATE INDEX ON divided ((id + caller()))}
) if $indexes_have_path;

# --- columns and inheritance ---

run($leader, q{
	CREATE TABLE parent (id int NOT NULL, gone text, CHECK (id > 0)); CREATE TABLE child (debit int) INHERITS (parent);
	ALTER TABLE parent ADD credit int DEFAULT 7, DROP gone; ALTER TABLE child ALTER credit DROP DEFAULT;
	CREATE TABLE grandchild (id int) INHERITS (child);
	INSERT INTO child VALUES (1, 100, 0); ALTER TABLE parent ADD CHECK (credit > 0) NOT VALID;
	CREATE TABLE history (id int PRIMARY KEY, old child, grid int[][]); INSERT INTO history VALUES (1, ROW(1, 100, 0));
	CREATE TYPE pair AS (a int, b text, c int); CREATE TABLE typed OF pair; ALTER TYPE pair DROP ATTRIBUTE b CASCADE;
	CREATE TABLE "odd; ""name""
-- here" ("it's" int); COMMENT ON COLUMN "odd; ""name""
-- here"."it's" IS 'a \ comment'}
);
run($leader, 'ALTER TABLE child ALTER id DROP NOT NULL; INSERT INTO child (credit) VALUES (1)')
  if $cluster->node('a')->pg_version < 18;

# --- what depends on the history ---

run($leader, q{
	CREATE TABLE target (id int NOT NULL, code int) PARTITION BY LIST (id);
	CREATE TABLE target_z PARTITION OF target FOR VALUES IN (1); CREATE TABLE target_a PARTITION OF target FOR VALUES IN (2);
	CREATE UNIQUE INDEX z_older ON target (id); CREATE UNIQUE INDEX a_newer ON target (id);
	CREATE INDEX ON target (code); ALTER TABLE target RENAME code TO renamed;
	CREATE TABLE source (id int CONSTRAINT z_first REFERENCES target (id) ON DELETE CASCADE) PARTITION BY LIST (id);
	CREATE TABLE source_1 (id int CONSTRAINT own_name REFERENCES target (id) ON DELETE CASCADE);
	ALTER TABLE source ATTACH PARTITION source_1 FOR VALUES IN (1);
	CREATE TABLE plain (id int PRIMARY KEY, twin int UNIQUE DEFERRABLE);
	CREATE TABLE twice (id int CONSTRAINT z_cascades REFERENCES plain ON DELETE CASCADE);
	ALTER TABLE twice ADD CONSTRAINT a_refuses FOREIGN KEY (id) REFERENCES plain;
	CREATE TABLE unchecked (id int REFERENCES plain);
	ALTER TABLE unchecked DISABLE TRIGGER ALL; ALTER TABLE source_1 DISABLE TRIGGER ALL; INSERT INTO unchecked VALUES (404);
	CREATE TRIGGER lazy BEFORE UPDATE ON target FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
	ALTER TABLE target ENABLE REPLICA TRIGGER lazy; ALTER TABLE target_a ENABLE ALWAYS TRIGGER lazy;
	CREATE INDEX half_done ON ONLY target (renamed, id);

	CREATE TABLE tuned (id int NOT NULL, word text, EXCLUDE ((id + 1) WITH =)); CREATE INDEX ON tuned (word);
	CREATE UNIQUE INDEX identifies ON tuned (id); ALTER TABLE tuned REPLICA IDENTITY USING INDEX identifies; DROP INDEX identifies;
	ALTER TABLE tuned ALTER word SET STATISTICS 7, ALTER word SET STORAGE EXTERNAL; ALTER INDEX tuned_expr_excl ALTER 1 SET STATISTICS 9;
	COMMENT ON TYPE tuned IS 'a row type'; COMMENT ON CONSTRAINT own_name ON source_1 IS 'derived';
	CREATE TYPE span AS RANGE (subtype = int); CREATE VIEW spans AS SELECT span(1, 2), span_multirange();
	CREATE SCHEMA moved; ALTER TYPE span RENAME TO stretch; ALTER TYPE stretch SET SCHEMA moved;
	CREATE DOMAIN lower_one AS int DEFAULT 1; CREATE DOMAIN upper_one AS lower_one; ALTER DOMAIN upper_one DROP DEFAULT;
	CREATE TYPE nothing AS ENUM ();
	CREATE OPERATOR === (function = booleq, leftarg = boolean, rightarg = boolean, negator = !==); DROP OPERATOR === (boolean, boolean);
	CREATE FUNCTION moved.before(bigint) RETURNS boolean LANGUAGE sql AS 'SELECT true';
	CREATE TRANSFORM FOR bigint LANGUAGE sql (TO SQL WITH FUNCTION int8recv(internal));
	CREATE FUNCTION moved.after(bigint) RETURNS boolean LANGUAGE sql AS 'SELECT true';

	CREATE ROLE former SUPERUSER; SET ROLE former;
	CREATE FOREIGN DATA WRAPPER wrapper OPTIONS (z '1', a '2'); CREATE PUBLICATION everything FOR ALL TABLES WITH (publish = insert);
	CREATE FUNCTION quiet() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
	CREATE EVENT TRIGGER quiet ON table_rewrite EXECUTE FUNCTION quiet();
	RESET ROLE; ALTER ROLE former NOSUPERUSER}
);

# --- rows and constants that would no longer be accepted ---

run($leader, q{
	CREATE FUNCTION accepts(anyelement) RETURNS boolean IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN true; END';
	CREATE DOMAIN aged AS int NOT NULL DEFAULT 1 CHECK (accepts(VALUE)) CHECK (VALUE > 0);
	CREATE TABLE old (id aged PRIMARY KEY CHECK (accepts(id)), list aged[] DEFAULT '{1}') PARTITION BY LIST (id);
	CREATE TABLE old_1 PARTITION OF old FOR VALUES IN (1); INSERT INTO old DEFAULT VALUES;
	CREATE TABLE ring (id int PRIMARY KEY); INSERT INTO ring VALUES (0);
	CREATE FUNCTION of_ring(ring) RETURNS boolean IMMUTABLE RETURN accepts(1);
	ALTER TABLE ring ADD CONSTRAINT z_check CHECK (of_ring(ring));
	CREATE TABLE divisor AS SELECT 5 AS n; CREATE MATERIALIZED VIEW quotient AS SELECT 100 / n AS q FROM divisor;
	CREATE MATERIALIZED VIEW emptied AS TABLE divisor; CREATE MATERIALIZED VIEW above AS TABLE emptied;
	REFRESH MATERIALIZED VIEW emptied WITH NO DATA; UPDATE divisor SET n = 0;
	CREATE OR REPLACE FUNCTION accepts(anyelement) RETURNS boolean IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN false; END'}
);

# --- functions that need a search path, or are no longer immutable ---

run($leader, q{
	CREATE FUNCTION squeeze(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT btrim($1)';
	CREATE FUNCTION norm(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT lower(squeeze($1))';
	CREATE FUNCTION half(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1 / 2; END';
	CREATE TABLE computed (id int, word text, normal text GENERATED ALWAYS AS (norm(word)) STORED,
		halved int GENERATED ALWAYS AS (half(id) + half(0)) STORED) PARTITION BY LIST (norm(word));
	CREATE TABLE computed_a PARTITION OF computed FOR VALUES IN ('a');
	ALTER FUNCTION norm SET search_path = public; CREATE INDEX ON computed (half(id)); ALTER FUNCTION norm RESET ALL;
	INSERT INTO computed VALUES (4, ' A ');
	CREATE OR REPLACE FUNCTION half(int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
		IF $1 = 0 AND current_user <> 'pg_checkpoint' THEN RAISE LOG 'half runs as %', current_user; END IF;
		RETURN $1 / 2; END $$}
);

# --- calls with constants that need a search path or rows ---

run($leader, q{
	CREATE TABLE rates AS SELECT 'vat' AS name, 2 AS rate;
	CREATE FUNCTION rate(text) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS 'DECLARE r int; BEGIN SELECT rate INTO STRICT r FROM rates WHERE name = $1; RETURN r; END';
	CREATE TABLE priced (net int PRIMARY KEY CHECK (net > rate('vat')), gross numeric(5, 1) GENERATED ALWAYS AS (net * rate('vat')) STORED)
		PARTITION BY RANGE (net);
	CREATE TABLE priced_low PARTITION OF priced (CHECK (net < 9 * rate('vat'))) FOR VALUES FROM (0) TO (50);
	CREATE TABLE priced_other PARTITION OF priced DEFAULT; INSERT INTO priced VALUES (3), (60)}
);

# PostgreSQL would call this function to attach the indexes.
run($leader, q{
	CREATE FUNCTION unit(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS $$ BEGIN PERFORM set_config('app.asked', 'yes', false); RETURN length(squeeze('x')); END $$}
	  . ($indexes_have_path ? '' : ' SET search_path = public') . q{;
	CREATE TABLE layered (id int PRIMARY KEY) PARTITION BY RANGE (id);
	CREATE TABLE layered_a PARTITION OF layered FOR VALUES FROM (0) TO (9) PARTITION BY RANGE (id);
	CREATE TABLE layered_z PARTITION OF layered_a DEFAULT; CREATE TABLE layered_b PARTITION OF layered DEFAULT;
	CREATE INDEX ON layered ((id * unit(1))); CREATE TABLE of_layered (id serial REFERENCES layered)}
);

# --- loops of dependencies ---

run($leader, q{
	CREATE FUNCTION is_odd(int) RETURNS boolean IMMUTABLE RETURN true;
	CREATE FUNCTION is_even(int) RETURNS boolean IMMUTABLE RETURN CASE WHEN $1 = 0 THEN true ELSE is_odd($1 - 1) END;
	CREATE OR REPLACE FUNCTION is_odd(int) RETURNS boolean IMMUTABLE RETURN CASE WHEN $1 = 0 THEN false ELSE is_even($1 - 1) END;
	CREATE FUNCTION is_odd(text) RETURNS boolean RETURN $1 = 'odd'; ALTER FUNCTION is_odd(int) DEPENDS ON EXTENSION plpgsql;
	CREATE TABLE numbers AS SELECT generate_series(1, 3) AS n; CREATE INDEX by_parity ON numbers (is_even(n));
	CREATE FUNCTION "Own"(n int DEFAULT 1, OUT m int) LANGUAGE sql AS 'SELECT $1';
	CREATE OR REPLACE FUNCTION "Own"(n int DEFAULT "Own"(2), OUT m int) LANGUAGE sql AS 'SELECT $1'; CREATE VIEW own AS SELECT "Own"();

	CREATE TABLE nested (id int PRIMARY KEY, word varchar(9) COLLATE "C"); INSERT INTO nested VALUES (1, 'a');
	CREATE MATERIALIZED VIEW nest WITH (fillfactor = 70, toast.autovacuum_enabled = off) AS SELECT id, word FROM nested GROUP BY id;
	CREATE INDEX ON nest (id); ALTER TABLE nested ADD nests nest[] DEFAULT '{"(2,b)"}';

	CREATE TABLE selfish (id int); CREATE FUNCTION of_selfish(int, regclass = 'selfish') RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1 + 1';
	ALTER TABLE selfish ADD next int GENERATED ALWAYS AS (of_selfish(id)) STORED; INSERT INTO selfish VALUES (1);
	CREATE DOMAIN ticket AS int; CREATE FUNCTION next_ticket() RETURNS ticket RETURN 1; ALTER DOMAIN ticket SET DEFAULT next_ticket()}
);

# An index whose function reads another table.
run($leader, q{
	CREATE FUNCTION by_key(int) RETURNS int IMMUTABLE RETURN (SELECT length(word) FROM nested WHERE id = $1 GROUP BY id);
	CREATE FUNCTION plus(int, int = by_key(1)) RETURNS int STRICT IMMUTABLE LANGUAGE sql AS 'SELECT $1 + $2';
	CREATE TABLE keyed (id serial) PARTITION BY LIST (plus(id)); CREATE TABLE keyed_2 PARTITION OF keyed FOR VALUES IN (2);
	CREATE INDEX ON keyed_2 (plus(id)); INSERT INTO keyed VALUES (1);
	CREATE MATERIALIZED VIEW grouped AS SELECT word FROM nested GROUP BY id; CREATE TABLE of_grouped (id serial, one grouped)}
);

# --- definitions whose text cannot be read as it is printed ---

# With the parentheses that a dump prints, DEEPER is too deep for the parser.  A build
# for debugging has no stack for that.
my $deeper = run($leader, 'SHOW debug_assertions') eq 'on' ? 1100 : 5100;
run($leader, q{
	CREATE FUNCTION innermost(boolean) RETURNS boolean IMMUTABLE RETURN $1;
	CREATE TABLE denied (b boolean DEFAULT (DEEP(true)) CHECK (DEEP(b)), c boolean GENERATED ALWAYS AS (DEEP(b)) STORED,
		EXCLUDE ((DEEP(b)) WITH =) WHERE (DEEP(b)));
	CREATE INDEX ON denied ((DEEP(b))) WHERE DEEP(b); CREATE POLICY denial ON denied USING (DEEP(b)) WITH CHECK (DEEP(b));
	CREATE STATISTICS denials ON (DEEP(b)) FROM denied; CREATE DOMAIN denying AS boolean DEFAULT (DEEP(true)) CHECK (DEEP(VALUE));
	CREATE RULE denial AS ON DELETE TO denied DO (SELECT DEEP(old.b); NOTIFY denial);
	CREATE TRIGGER denial BEFORE UPDATE ON denied FOR EACH ROW WHEN (DEEP(new.b)) EXECUTE FUNCTION suppress_redundant_updates_trigger();
	CREATE FUNCTION deny(b boolean = DEEP(true)) RETURNS boolean RETURN DEEP(b);
	CREATE VIEW denial AS SELECT DEEPER((SELECT b)) FROM denied; CREATE MATERIALIZED VIEW kept_denial AS SELECT DEEP(true);
	CREATE TABLE by_denial (b boolean) PARTITION BY LIST ((DEEP(b))); INSERT INTO denied VALUES (true)}
	  =~ s/DEEP(ER)?/'NOT ' x ($1 ? $deeper : 510) . 'innermost'/ger);

# --- a key that would no longer be compressed ---

run($leader, q{
	CREATE TABLE long_key (k text); ALTER TABLE long_key ALTER k SET STORAGE EXTERNAL; INSERT INTO long_key VALUES (repeat('a', 9000));
	ALTER TABLE long_key ALTER k SET STORAGE EXTENDED; ALTER TABLE long_key ADD PRIMARY KEY (k);
	CREATE INDEX ON long_key (k) WHERE k <> ''; ALTER TABLE long_key ALTER k SET STORAGE EXTERNAL}
);

# --- expressions that a dump rewords, with each kind of OID ---

run($leader, q{
	CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE COLLATION plain_c FROM "C";
	CREATE OPERATOR CLASS other_ops FOR TYPE int USING btree AS OPERATOR 1 <, OPERATOR 3 =, FUNCTION 1 btint4cmp(int, int);
	CREATE TABLE worded (":relid" int PRIMARY KEY CHECK (":relid" BETWEEN 0 AND 9 AND ":relid" <> 5), word citext,
		kind varchar(9) CHECK (kind IN ('a', 'b')), moods mood[] DEFAULT '{glad}', place regclass DEFAULT 'numbers',
		two pair DEFAULT '(1,2)', page xml DEFAULT '<?xml version="1.0" encoding="UTF-8"?><a/>');
	CREATE UNIQUE INDEX ON worded (":relid" other_ops) WHERE kind IN ('a', 'b');
	CREATE VIEW worded_view AS WITH w AS (TABLE worded) SELECT ":relid", max(word) OVER (ORDER BY word), kind COLLATE plain_c,
		(word, word) < ('x', 'y') AND moods[1] > 'sad' AS "{CONST }", '{a}'::cstring[] IS NULL AS never FROM w UNION SELECT 1, 'y', 'z', true, true;
	CREATE TYPE growing AS (a int); CREATE VIEW grown AS SELECT ROW(1)::growing; ALTER TYPE growing ADD ATTRIBUTE b mood;
	INSERT INTO worded VALUES (3, 'Three');
	CREATE PROCEDURE note_word() BEGIN ATOMIC
		INSERT INTO worded VALUES (1) ON CONFLICT ON CONSTRAINT worded_pkey DO NOTHING;
		INSERT INTO worded VALUES (1) ON CONFLICT (":relid" other_ops) WHERE kind IN ('a', 'b') DO NOTHING; END}
);

# --- duplicates in deferrable keys ---

run($leader, q{
	CREATE TABLE doubled (id int PRIMARY KEY DEFERRABLE, other int, EXCLUDE (other WITH =) DEFERRABLE, place regclass UNIQUE DEFERRABLE);
	CREATE TABLE doubled_too (id int UNIQUE DEFERRABLE, EXCLUDE (id WITH =) DEFERRABLE); SET session_replication_role = replica;
	INSERT INTO doubled VALUES (1, 1, 'doubled'), (1, 1, 'doubled'); INSERT INTO doubled_too VALUES (1), (1)}
);

# --- PostgreSQL's own schemas and objects ---

run($leader, q{
	CREATE COLLATION pg_catalog.unused FROM "C"; ALTER COLLATION unused OWNER TO alice;
	CREATE TABLE information_schema.extra (id serial PRIMARY KEY); INSERT INTO information_schema.extra DEFAULT VALUES;
	GRANT SELECT ON information_schema.extra TO alice; REVOKE SELECT ON information_schema.routines FROM PUBLIC;
	SET allow_system_table_mods = on; CREATE SCHEMA pg_mine AUTHORIZATION alice; CREATE TABLE pg_mine.kept AS SELECT 6 AS n;
	CREATE TEXT SEARCH DICTIONARY as_it_is (TEMPLATE = simple);
	ALTER TEXT SEARCH CONFIGURATION german ALTER MAPPING FOR asciiword WITH as_it_is;
	ALTER FUNCTION pg_catalog.initcap OWNER TO alice; ALTER VIEW pg_stat_activity OWNER TO alice;
	ALTER TEXT SEARCH DICTIONARY english_stem (stopwords)}
);
run($leader, q{
	ALTER FUNCTION pg_catalog.lower(text) LEAKPROOF COST 3; COMMENT ON FUNCTION pg_catalog.upper(text) IS NULL;
	COMMENT ON TABLE pg_class IS 'ours'; COMMENT ON COLUMN information_schema.tables.table_name IS 'ours too'}
);

run($leader, q{
	DROP VIEW pg_stat_xact_all_tables CASCADE; DROP COLLATION IF EXISTS "en-x-icu"; DROP TEXT SEARCH CONFIGURATION danish;
	ALTER TEXT SEARCH CONFIGURATION dutch ALTER MAPPING REPLACE dutch_stem WITH simple; DROP TEXT SEARCH DICTIONARY dutch_stem;
	ALTER FUNCTION pg_sleep RENAME TO pg_nap; ALTER FUNCTION sind RENAME TO other; ALTER FUNCTION cosd RENAME TO sind;
	CREATE FUNCTION pg_catalog.cosd(float8) RETURNS float8 RETURN 7; ALTER COLLATION ucs_basic RENAME TO basic;
	ALTER VIEW information_schema.views RENAME TO sights; ALTER TEXT SEARCH CONFIGURATION french RENAME TO gallic;
	CREATE OR REPLACE VIEW pg_catalog.pg_cursors WITH (security_barrier) AS SELECT *, 1 AS added FROM pg_cursor()
		WHERE name::varchar IN ('a', 'b');
	CREATE VIEW uses_own AS SELECT added, sind(0), to_tsvector('gallic', table_name) FROM pg_cursors, information_schema.sights;
	CREATE FUNCTION is_shown(citext) RETURNS boolean IMMUTABLE RETURN $1 <> 'secret';
	CREATE OR REPLACE VIEW pg_catalog.pg_config AS SELECT * FROM pg_config() WHERE is_shown(nullif(name::citext, 'x'));
	CREATE OR REPLACE FUNCTION pg_catalog.bit_length(text) RETURNS int IMMUTABLE RETURN is_shown($1::citext)::int;
	CREATE TABLE by_bits AS SELECT 'a'::text AS word; CREATE INDEX ON by_bits (bit_length(word))}
);

# Without a provider there is no statement for it.
run($leader,
	q{INSERT INTO pg_seclabel VALUES ('tuned'::regclass, 'pg_class'::regclass, 2, 'guard', 'secret')}
);

my $invalid =
  'SELECT ARRAY(SELECT indexrelid::regclass::text FROM pg_index WHERE NOT indisvalid ORDER BY 1)';

sub same
{
	my ($name, $what) = @_;

	$cluster->catch_up;
	$cluster->wait_until('the indexes to be built',
		sub { $cluster->observe($name, $invalid) eq $cluster->observe($leader, $invalid) });
	is(RaftCatalogs::difference($cluster, $leader, $name), '', "$what: the catalogs are equal");
	is(RaftDump::difference($cluster, $leader, $name),     '', "$what: the dumps are equal");
	return;
}

same($follower, 'the log is applied');

# --- a node joins, and another is repaired from it ---

write_extension('drawer--1.sql' => 'SELECT 1 / 0');
run('c',
		"SELECT raft_join('c', '"
	  . $cluster->conninfo($leader)
	  . "', conninfo => '"
	  . as_member($cluster->conninfo('c'))
	  . "')");
$cluster->set_names(qw(a b c));
same('c', 'a node joins, although a script would now fail');
is( run('c',
		'TABLE added; TABLE with_plpgsql; TABLE drawer_kept; TABLE drawer.item; SELECT drawer.answer()'
	),
	"1\n1\n5\n1|first|tiny\n42",
	'members of extensions have their rows and definitions');
is(run('c', 'TABLE quotient; TABLE above'), "20\n5", 'materialized views have their stored rows');
is(run('c', 'SELECT (old).debit FROM history'), 100, 'the fields of a row keep their meaning');
is( run('c', q{TABLE information_schema.extra; TABLE pg_mine.kept;
		SELECT to_tsvector('german', 'Katzen'), to_tsvector('english', 'the')}),
	"1\n6\n'katzen':1|'the':1",
	"PostgreSQL's schemas and its text search are as the user has left them");
is(run('c', q{SET enable_seqscan = off; SELECT n FROM numbers WHERE is_even(n); TABLE own}),
	"2\n2", 'functions in a loop have their bodies and defaults');
is(run('c', 'SET enable_seqscan = off; SELECT id FROM keyed_2 WHERE plus(id) = 2'),
	1, 'after a snapshot, an index has the values of a function that reads another table');
is(run('c', 'TABLE worded_view ORDER BY 1'),
	"1|y|z|t|t\n3|Three||t|f", 'a view with each kind of OID runs after a snapshot');
is( run('c',
		q{SELECT obj_description('pg_class'::regclass), obj_description('upper(text)'::regprocedure),
		col_description('information_schema.tables'::regclass, 3), proleakproof, procost,
		has_table_privilege('alice', 'information_schema.routines', 'SELECT')
		FROM pg_proc WHERE oid = 'lower(text)'::regprocedure}),
	'ours||ours too|t|3|f',
	"PostgreSQL's objects have their comments, properties and privileges");
is(run('c', 'TABLE denial; SELECT deny()'), "t\nt", 'expressions of any depth are copied');
unlike(
	slurp_file($cluster->node('c')->logfile),
	qr/LOG:  half runs as/,
	'a volatile function of a superuser has not run as one');

my $error = $cluster->client($follower)->query(q{SELECT raft_repair('c')})->{error};
is($error->{M}, undef, 'a node with definitions that no dump could restore is repaired');
same($follower, 'a copy of a copy');

# --- PostgreSQL's objects are put back, and a view is too deep for max_stack_depth ---

$cluster->secretly(
	$follower, q{
	ALTER FUNCTION pg_catalog.btrim(text) OWNER TO alice;
	ALTER FUNCTION tand RENAME TO mine; ALTER VIEW pg_stat_ssl RENAME TO mine; ALTER VIEW pg_rules RENAME rulename TO mine;
	CREATE OR REPLACE VIEW pg_catalog.pg_locks AS SELECT *, 'sad'::mood AS mine FROM pg_lock_status();
	CREATE OR REPLACE FUNCTION pg_catalog.bit_length(mine bytea DEFAULT '') RETURNS int RETURN innermost(true)::int}
);
run($_, q{ALTER SYSTEM SET max_stack_depth = '500kB'; SELECT pg_reload_conf()}) foreach qw(a b);
run($leader, q{
	SET max_stack_depth = '500kB';
	DO $$BEGIN FOR n IN REVERSE 900 .. 1 BY 10 LOOP BEGIN
		EXECUTE 'CREATE VIEW deep AS SELECT ' || repeat('(SELECT ', n) || 1 || repeat(')', n); EXIT;
	EXCEPTION WHEN statement_too_complex THEN END; END LOOP; END$$}
);
is($cluster->client($follower)->query("SELECT raft_repair('$leader')")->{error}{M},
	undef, 'a view is copied although printing it takes more stack than defining it');
is(run($follower, q{SELECT proowner FROM pg_proc WHERE oid = 'btrim(text)'::regprocedure}),
	10, 'a function of PostgreSQL belongs to the first role again');
run($_, 'ALTER SYSTEM RESET max_stack_depth; SELECT pg_reload_conf()') foreach qw(a b);
same($follower, 'changes that only this node had are undone');

# --- later DDL finds what it has found on the leader ---

run($leader, q{
	ALTER EXTENSION drawer UPDATE TO '2'; DROP INDEX a_newer;
	CREATE TABLE target_new PARTITION OF target FOR VALUES IN (3);
	ALTER TABLE source DETACH PARTITION source_1; ALTER TABLE source_1 DROP CONSTRAINT own_name;
	CREATE OR REPLACE FUNCTION pg_catalog.bit_length(text) RETURNS int IMMUTABLE RETURN 1;
	DROP EXTENSION citext CASCADE; DROP FUNCTION unit CASCADE}
);
same('c', 'after more DDL');

# --- the copy leads ---

run($leader, q{SELECT raft_transfer_leadership('c')});
$cluster->wait_until('c to take writes',
	sub { $cluster->value('c', 'SHOW transaction_read_only') eq 'off' });
is( run('c', q{INSERT INTO priced VALUES (4) RETURNING gross, tableoid::regclass;
		INSERT INTO selfish VALUES (5) RETURNING next}),
	"8.0|priced_low\n6",
	'a leader that was made by a snapshot computes generated columns');
like($cluster->client('c')->query('INSERT INTO priced VALUES (20)')->{error}{C},
	qr/23514/, 'a table from a snapshot enforces its checks');
like($cluster->client('c')->query('INSERT INTO sorted VALUES (1)')->{error}{M},
	qr/sorted_z/, "a table from a snapshot checks its indexes in the source's order");
is( run('c', 'INSERT INTO worded VALUES (2) RETURNING moods, place, two, page::text'),
	'{glad}|numbers|(1,2)|<?xml version="1.0" encoding="UTF-8"?><a/>',
	'constants in defaults are as they were stored, after a snapshot');
same('c', 'after writes on the copy');

done_testing();
