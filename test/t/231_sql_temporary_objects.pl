# Temporary objects, and all that ends with them, stay on their node.  Nothing replicated can depend
# on them.  Where they are in the way of the leader's DDL their session is ended, and no other.

use strict;
use warnings;

use RaftCatalogs;
use RaftCluster;
use RaftPreload;
use Test::More;

my $meddle  = RaftPreload::compile_module('meddle');
my $cluster = RaftCluster->new(
	nodes          => [qw(a b)],
	reuse_sessions => 1,
	settings       => { fsync => 'off', autovacuum => 'off', 'raft_pg.election_timeout' => '2s' });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $version    = $cluster->node($leader)->pg_version;

# Executes a transaction in a new session of the leader.  Returns the error, if any.
sub run { return $cluster->client($leader)->errors(join ';', @_) }

sub catch_up
{
	$cluster->catch_up or BAIL_OUT($cluster->value($follower, 'SELECT reason FROM raft_state()'));
	return;
}

sub same
{
	my ($what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	catch_up();
	return is(RaftCatalogs::difference($cluster), '', $what);
}

sub entries { return $cluster->value($leader, q{SELECT max(index) FROM raft.log}) }
sub lives   { my $result = $_[0]->query('SELECT'); return !$result->{lost} && !$result->{error} }

# Returns a new session of this node, which has executed the statements.
sub session_with
{
	my ($name, $sql) = @_;
	my $session = $cluster->client($name);

	catch_up();
	$session->value("BEGIN READ WRITE; $sql; COMMIT");
	return $session;
}

sub fail_over
{
	$cluster->value($leader, "SELECT raft_transfer_leadership('$follower')");
	($leader, $follower) = ($follower, $leader);
	$cluster->on_leader('INSERT INTO item DEFAULT VALUES');
	return;
}

is( run('CREATE ROLE reader; CREATE TABLE item (id int, n int)',
		q{CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'},
		'CREATE FOREIGN DATA WRAPPER none; CREATE SERVER nowhere FOREIGN DATA WRAPPER none',
		"CREATE FUNCTION set_next_oid(oid) RETURNS void LANGUAGE c AS '$meddle'"),
	'',
	'the permanent objects of this script are created');

# --- they stay on their node ---

# Rows in as many catalogs as possible.  From id_of() on, the objects are in a permanent schema.
my $temporary = q{
	CREATE TEMP TABLE scrap (id serial PRIMARY KEY, note text DEFAULT 'x' CHECK (note <> ''));
	CREATE TEMP TABLE heir (up int REFERENCES scrap) INHERITS (item);
	CREATE TEMP TABLE whole (n int) PARTITION BY LIST (n); CREATE INDEX ON whole (n);
	CREATE TEMP TABLE part PARTITION OF whole DEFAULT;
	CREATE TRIGGER nothing AFTER INSERT ON scrap EXECUTE FUNCTION nothing();
	CREATE POLICY mine ON scrap TO reader USING (id > 0); GRANT SELECT, UPDATE (id) ON scrap TO reader;
	COMMENT ON COLUMN scrap.id IS 'local'; CREATE STATISTICS guess ON id, note FROM scrap;
	CREATE TYPE pg_temp.mood AS ENUM ('sad'); CREATE TYPE pg_temp.pair AS (a int);
	CREATE AGGREGATE pg_temp.total(int) (sfunc = int4pl, stype = int);
	CREATE COLLATION pg_temp.plain FROM "C"; CREATE FOREIGN TABLE pg_temp.far () SERVER nowhere;
	CREATE TEXT SEARCH CONFIGURATION pg_temp.words (COPY = english);
	CREATE OPERATOR CLASS pg_temp.ops FOR TYPE int USING hash AS OPERATOR 1 =, FUNCTION 1 hashint4(int);
	CREATE FUNCTION id_of(scrap) RETURNS int RETURN $1.id;
	CREATE FUNCTION scraps() RETURNS bigint RETURN (SELECT count(*) FROM scrap);
	CREATE OR REPLACE FUNCTION scraps() RETURNS bigint RETURN (SELECT 1 + count(*) FROM scrap);
	CREATE DOMAIN pile AS scrap[] CHECK (VALUE IS NOT NULL); CREATE TYPE span AS RANGE (subtype = scrap);
	CREATE OPERATOR @@@ (rightarg = scrap, function = id_of);
	CREATE CAST (scrap AS int) WITH FUNCTION id_of;
	CREATE VIEW counted AS SELECT scraps(); CREATE VIEW last AS TABLE counted;
	CREATE VIEW spare AS TABLE counted; DROP VIEW spare;
	CREATE RULE nothing AS ON INSERT TO last DO INSTEAD NOTHING;
	ALTER VIEW last ALTER scraps SET DEFAULT 1; ALTER VIEW counted RENAME scraps TO n;
	ALTER DOMAIN pile ADD CONSTRAINT small CHECK (cardinality(VALUE) < 9);
	COMMENT ON CONSTRAINT small ON DOMAIN pile IS 'local'; COMMENT ON FUNCTION id_of IS 'local';
	ALTER FUNCTION id_of OWNER TO reader; GRANT SELECT ON counted TO reader};
my $bound   = q{SELECT count(*) FROM pg_proc WHERE proname IN ('id_of', 'scraps')};
my $logged  = entries();
my $session = session_with($leader, $temporary);

is(entries(), $logged, 'temporary objects of all kinds make no entry');
is( run('REVOKE ALL ON FUNCTION scraps FROM PUBLIC', 'CREATE VIEW further AS TABLE last')
	  . entries(),
	$logged,
	'statements on what depends on temporary objects make no entry');
is($cluster->value($follower, "SELECT raft_repair('$leader') IS NOT NULL"),
	't', 'a snapshot is possible while the source has temporary objects');
is($cluster->value($follower, $bound), 0,
	'a snapshot leaves out what depends on temporary objects');
is($cluster->differences($leader), '',
	'raft_verify() leaves out what depends on temporary objects');
$logged = entries();
$session->value('DISCARD TEMP');
is(entries(), $logged, 'objects that depend on temporary ones are dropped without an entry');

$session->value("CREATE TABLE before (); $temporary; ALTER TABLE item ADD note text");
same('a transaction that also defines something permanent sends only that');
$session->value('DROP TABLE before, scrap CASCADE');
same('a statement that drops temporary and permanent objects sends only the latter');
$session->value("DISCARD TEMP; ALTER TABLE item DROP note; $temporary");
$logged = entries();
$session->close;
$cluster->eventually('objects that depend on temporary ones go with their session',
	sub { $cluster->value($leader, $bound) == 0 });
is(entries(), $logged, 'the end of a session with such objects makes no entry');

# --- nothing replicated depends on them ---

my $one = 'CREATE TEMP TABLE draft (id serial); CREATE FUNCTION pg_temp.one() RETURNS int RETURN 1';
my @needs = (
	'ALTER TABLE item ADD d draft',
	'CREATE TABLE needs (id int DEFAULT pg_temp.one())',
	'CREATE TABLE needs (LIKE draft INCLUDING DEFAULTS)',
	'ALTER TABLE item ADD CHECK (pg_temp.one() = 1) NOT VALID',
	'CREATE MATERIALIZED VIEW needs AS SELECT pg_temp.one()',
	'CREATE FUNCTION bound() RETURNS int RETURN pg_temp.one(); ALTER TABLE item ALTER id SET DEFAULT bound()',
	'CREATE STATISTICS pg_temp.needs ON id, n FROM item',
	'CREATE POLICY needs ON item USING (id = pg_temp.one())',
	'CREATE OR REPLACE FUNCTION lasting() RETURNS int RETURN pg_temp.one()',
	'CREATE TYPE pg_temp.shape AS (n int); CREATE TABLE shaped OF pg_temp.shape',
	'CREATE FUNCTION pg_temp.same(int) RETURNS int IMMUTABLE RETURN $1; '
	  . 'CREATE TABLE parted (id serial) PARTITION BY LIST (pg_temp.same(id))',
	'CREATE TEXT SEARCH DICTIONARY pg_temp.brief (template = simple); '
	  . 'ALTER TEXT SEARCH CONFIGURATION lasting ALTER MAPPING FOR word WITH pg_temp.brief',
	'CREATE OPERATOR pg_temp.<<< (leftarg = int, rightarg = int, function = int4lt, '
	  . 'commutator = OPERATOR(public.>>>))',
	'CREATE FUNCTION pg_temp.hash(int) RETURNS int RETURN 1; '
	  . 'CREATE OPERATOR CLASS needs FOR TYPE int USING hash AS FUNCTION 1 pg_temp.hash(int)');

# PostgreSQL 19 refuses that itself
push @needs, 'CREATE OR REPLACE VIEW lasting AS SELECT pg_temp.one() a' if $version < '19devel';
run('CREATE FUNCTION lasting() RETURNS int RETURN 1; CREATE VIEW lasting AS SELECT 1 a',
	'CREATE TEXT SEARCH CONFIGURATION lasting (COPY = english)');
like(
	run($one, $_),
	qr/^0A000 .*(temporary|cannot depend)/,
	"a permanent object that would depend on a temporary one is refused: $_") foreach @needs;
is(run($one, $needs[0], 'ALTER TABLE item DROP d'),
	'', 'a dependency on a temporary object is allowed if it is gone by the COMMIT');

$session = session_with(
	$leader, "$one; CREATE FUNCTION bound() RETURNS int RETURN pg_temp.one();
	CREATE DOMAIN bound AS int DEFAULT bound(); CREATE VIEW seen AS SELECT bound()");
is($session->query($_)->{error}{C},
	'0A000', "what only this node has does not become permanent: $_")
  foreach 'CREATE OR REPLACE FUNCTION bound() RETURNS int RETURN 1',
  'ALTER DOMAIN bound DROP DEFAULT', 'CREATE OR REPLACE VIEW seen AS SELECT 1 AS bound';
$session->value('DISCARD TEMP');
same('refused dependencies on temporary objects leave equal catalogs');

# --- they yield to the leader's DDL ---

# Sessions are ended although PostgreSQL reports no conflict, so the catalogs must be searched.
my $dangling = q{SELECT coalesce(string_agg(d::text, ' '), '') FROM pg_depend d
	WHERE pg_describe_object(refclassid, refobjid, 0) IS NULL OR pg_describe_object(classid, objid, 0) IS NULL};
my $bystander = session_with($follower, 'CREATE TEMP TABLE kept AS SELECT 1');
my $definer   = $cluster->client($leader);
foreach (
	[ 'TABLE x (n int)',   'TEMP VIEW v AS TABLE x',       'DROP TABLE x' ],
	[ 'TABLE x (n int)',   'TEMP VIEW v AS TABLE x',       'ALTER TABLE x ALTER n TYPE text' ],
	[ 'TABLE x (n int)',   'TEMP VIEW v AS TABLE x',       'ALTER TABLE x DROP n' ],
	[ 'TABLE x (n int)',   'TEMP TABLE t () INHERITS (x)', 'ALTER TABLE x ADD m int' ],
	[ 'TABLE x (n int)',   'TEMP TABLE t (r x[])',         'ALTER TABLE x ALTER n TYPE text' ],
	[ 'TYPE x AS (n int)', 'TEMP TABLE t (r x)', 'ALTER TYPE x ALTER ATTRIBUTE n TYPE text' ],
	[ 'TYPE x AS ENUM ()', 'TEMP TABLE t (e x)', 'DROP TYPE x' ],
	[   'TYPE x AS (n int); CREATE DOMAIN y AS x; CREATE TYPE z AS (y y)',
		'TEMP TABLE t (r z)',
		'ALTER TYPE x ALTER ATTRIBUTE n TYPE text' ],
	[ 'DOMAIN x AS int; ALTER DOMAIN x SET DEFAULT 1::x', 'TEMP TABLE t (d x)', 'DROP DOMAIN x' ],
	[ 'FUNCTION x() RETURNS int RETURN 1', 'TEMP TABLE t (n int DEFAULT x())',  'DROP FUNCTION x' ],
	[ 'SCHEMA x', 'TEMP TABLE t (); CREATE FUNCTION x.f(t) RETURNS int RETURN 1', 'DROP SCHEMA x' ],
	[   'SCHEMA x',
		'TEMP TABLE t (); CREATE FUNCTION x.f() RETURNS bigint RETURN (SELECT count(*) FROM t)',
		'CREATE FUNCTION x.f() RETURNS int RETURN 1' ])
{
	my ($permanent, $local, $change) = @$_;
	my ($kind) = split / /, $permanent;

	$definer->value("CREATE $permanent");
	$session = session_with($follower, "CREATE $local");
	is(eval { $definer->value($change); '' } // $@, '', "the leader executes $change");
	catch_up();
	ok(!lives($session), "the leader's DDL ends a follower's session with $local");
	$definer->value("DROP $kind IF EXISTS x CASCADE");
}
$definer->close;
catch_up();
is($cluster->value($follower, $dangling), '', 'no dependency is left dangling');

$session = session_with($follower, 'CREATE TEMP VIEW v AS SELECT id FROM item');
run(q{CREATE INDEX ON item (id); COMMENT ON TABLE item IS 'x'; GRANT SELECT ON item TO reader;
	ALTER TABLE item ADD CHECK (id > 0); TRUNCATE item});
catch_up();
ok(lives($session), "DDL that changes no column spares a follower's temporary view of the table");

run('CREATE ROLE brief');
$session = session_with($follower, 'SET LOCAL ROLE brief; CREATE TEMP TABLE t ()');
run('DROP ROLE brief');
same("a role that owns a follower's temporary table is dropped without stopping it");

# Each OID of the session's objects is taken by another kind of object.
foreach my $create ('TABLE o (id serial PRIMARY KEY, t text)', 'TYPE o AS (a int)', 'SCHEMA o')
{
	my ($kind) = split / /, $create;

	$session = session_with($follower, 'CREATE TEMP TABLE t (id serial PRIMARY KEY, t text)');
	my $oid = $session->value(
		$kind eq 'SCHEMA' ? 'SELECT pg_my_temp_schema()' : q{SELECT 't_id_seq'::regclass::oid});
	is(run("SELECT set_next_oid($oid); CREATE $create"), '', "$create gets a follower's OID");
	same("an object that gets the OID of a follower's temporary one is on both nodes");
	ok(!lives($session),
		"a session is ended if the leader gives its temporary object's OID to another");
	is(lives(session_with($follower, 'CREATE TEMP TABLE t ()')),
		1, 'a new session on that follower can create a temporary table');
	run("DROP $kind o");
}
is($bystander->value('TABLE kept'), 1, 'other sessions have kept their temporary tables');

$session = session_with($follower, 'CREATE TEMP TABLE t ()');
run(map { "CREATE TABLE many_$_ (t text)" } 1 .. 20);
catch_up();
ok(lives($session),
	"the OIDs of the leader and of a follower's temporary objects do not meet by themselves");

# --- a former leader ---

$bystander = session_with($leader, 'CREATE TEMP TABLE kept AS SELECT 1');
$session   = session_with($leader, 'CREATE TEMP VIEW v AS TABLE many_1');
my $owner = session_with($leader, $temporary);
fail_over();
run(map { "CREATE TABLE more_$_ (t text)" } 1 .. 20);
catch_up();
ok(lives($session), "a new leader avoids the OIDs of the former one's temporary objects");
run('DROP TABLE many_1');
same('a new leader drops a table on which a temporary object of the former one depends');
ok(!lives($session), 'a session is ended whose temporary object has an OID that the leader uses');
ok(!lives($owner),   'a session with objects in a permanent schema yields to any DDL');
is($cluster->value($follower, $bound),
	0, 'the objects of a session that has yielded to DDL are gone');
is($bystander->value('TABLE kept'),
	1, "the former leader's sessions stay if their temporary tables are in nobody's way");

# A crash leaves temporary objects without a session.
$session = session_with($follower, 'CREATE TEMP TABLE t (); CREATE TEMP VIEW v AS TABLE many_2');
my $oid = $session->value(q{SELECT 't'::regclass::oid});
$session->value('CHECKPOINT');
$cluster->crash($follower);
$cluster->start_again($follower);
$cluster->on_leader("SELECT set_next_oid($oid); CREATE TABLE o (); DROP TABLE many_2");
same("temporary objects that a crash has left yield to the leader's DDL");

is($cluster->value($_, $dangling), '', "no dependency dangles on $_") foreach $cluster->names;
is($cluster->value($follower, 'SELECT apply_retries FROM pg_stat_raft'),
	0, 'the applier has met no error');

done_testing();
