# A node made by a snapshot cannot be told from one that has replayed the log: all catalogs are
# compared by name.  The members' role is no superuser.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use RaftCluster;
use RaftDump;
use Test::More;

my $cluster = RaftCluster->new(
	database => 1,
	nodes    => [qw(a b)],
	spares   => ['c'],
	settings => { 'raft_pg.election_timeout' => '5s', 'raft_pg.repair_delay' => -1 });

sub sql       { my ($name, $sql) = @_; return $cluster->node($name)->safe_psql('postgres', $sql); }
sub as_member { return $_[0] =~ s/user=\S+/user=member/gr; }

sub write_extension
{
	my (%files) = @_;
	my $directory = $cluster->node('a')->config_data('--sharedir') . '/extension';

	foreach my $file (keys %files)
	{
		unlink "$directory/$file";
		append_to_file("$directory/$file", $files{$file});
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
	sql($name, 'CREATE EXTENSION raft_pg; CREATE ROLE alice;
		CREATE ROLE member LOGIN REPLICATION BYPASSRLS IN ROLE pg_read_all_data');
}
sql($_, 'SELECT ' . $cluster->start_call($_, as_member($cluster->members))) foreach qw(a b);
my $leader = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);

# --- extensions that are no longer what their scripts made ---

sql($leader, q{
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

# --- columns and inheritance ---

sql($leader, q{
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
sql($leader, 'ALTER TABLE child ALTER id DROP NOT NULL') if $cluster->node('a')->pg_version < 18;

# --- what depends on the history ---

sql($leader, q{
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

sql($leader, q{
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

sql($leader, q{
	CREATE FUNCTION squeeze(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT btrim($1)';
	CREATE FUNCTION norm(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT lower(squeeze($1))';
	CREATE FUNCTION half(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1 / 2; END';
	CREATE TABLE computed (id int, word text, normal text GENERATED ALWAYS AS (norm(word)) STORED,
		halved int GENERATED ALWAYS AS (half(id) + half(0)) STORED) PARTITION BY LIST (norm(word));
	CREATE TABLE computed_a PARTITION OF computed FOR VALUES IN ('a'); CREATE INDEX ON computed (half(id));
	INSERT INTO computed VALUES (4, ' A ');
	CREATE OR REPLACE FUNCTION half(int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
		IF $1 = 0 AND current_user <> 'pg_checkpoint' THEN RAISE LOG 'half runs as %', current_user; END IF;
		RETURN $1 / 2; END $$}
);

# Without a provider there is no statement for it.
$cluster->catch_up;
sql($_, q{SET raft_pg.local_writes = on;
	INSERT INTO pg_seclabel VALUES ('tuned'::regclass, 'pg_class'::regclass, 2, 'guard', 'secret')}
) foreach qw(a b);

my $catalogs = slurp_file("$FindBin::RealBin/lib/catalogs.sql");

sub same
{
	my ($name, $what) = @_;

	$cluster->catch_up;
	my %ours   = map { $_ => 1 } split /\n/, sql($leader, $catalogs);
	my %theirs = map { $_ => 1 } split /\n/, sql($name,   $catalogs);

	is( join("\n",
			(map { "- $_" } grep { !$theirs{$_} } sort keys %ours),
			(map { "+ $_" } grep { !$ours{$_} } sort keys %theirs)),
		'',
		"$what: the catalogs are equal");

	# pg_dump names a partition's disabled internal trigger, whose name contains its OID
	is(RaftDump::difference($cluster, $leader, $name) =~ s/^.*"RI_ConstraintTrigger.*\n?//gmr,
		'', "$what: so are the dumps");
	return;
}

same($follower, 'the log is replayed');

# --- a node joins, and another is repaired from it ---

write_extension('drawer--1.sql' => 'SELECT 1 / 0');
sql('c',
		"SELECT raft_start('c', join_to => '"
	  . $cluster->conninfo($leader)
	  . "', conninfo => '"
	  . as_member($cluster->conninfo('c'))
	  . "')");
$cluster->set_names(qw(a b c));
same('c', 'a node joins, although a script would now fail');
is( sql('c',
		'TABLE added; TABLE with_plpgsql; TABLE drawer_kept; TABLE drawer.item; SELECT drawer.answer()'
	),
	"1\n1\n5\n1|first|tiny\n42",
	'members of extensions have their rows and definitions');
is(sql('c', 'TABLE quotient; TABLE above'), "20\n5", 'materialized views have their stored rows');
is(sql('c', 'SELECT (old).debit FROM history'), 100, 'the fields of a row keep their meaning');
unlike(
	slurp_file($cluster->node('c')->logfile),
	qr/LOG:  half runs as/,
	'a volatile function of a superuser has not run as one');

is($cluster->client($follower)->query(q{SELECT raft_repair('c')})->{error}{M},
	undef, 'a node that has all of this is repaired');
same($follower, 'a copy of a copy');

# --- later DDL finds what it has found on the leader ---

sql($leader, q{
	ALTER EXTENSION drawer UPDATE TO '2'; DROP INDEX a_newer;
	CREATE TABLE target_new PARTITION OF target FOR VALUES IN (3);
	ALTER TABLE source DETACH PARTITION source_1; ALTER TABLE source_1 DROP CONSTRAINT own_name;
	DROP EXTENSION citext CASCADE}
);
same('c', 'after more DDL');

unlike(
	join('', map { slurp_file($cluster->node($_)->logfile) } qw(a b c)),
	qr/the snapshot lacks/,
	'nothing is reported as missing');

done_testing();
