# No DDL of an ordinary role removes the capture trigger, reaches the log without a privilege, or
# crashes the server.

use strict;
use warnings;

use RaftCluster;
use RaftDefinitions;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => { 'fsync' => 'off', 'raft_pg.election_timeout' => '2s' });
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);

sub run        { return RaftDefinitions::execute($cluster, $leader, @_) }
sub by_alice   { return run('SET SESSION AUTHORIZATION alice',  @_) }
sub by_nobody  { return run('SET SESSION AUTHORIZATION nobody', @_) }
sub same       { return RaftDefinitions::compare($cluster, $leader, @_) }
sub last_index { return $cluster->state($leader)->{last_index} }

is( run('CREATE ROLE alice; CREATE ROLE nobody',
		'CREATE SCHEMA app',
		'GRANT ALL ON SCHEMA app TO alice',
		'GRANT USAGE ON SCHEMA app TO PUBLIC',
		'SET ROLE alice',
		'CREATE TABLE t (id int PRIMARY KEY)',
		'GRANT SELECT ON t TO PUBLIC',
		'CREATE FUNCTION f() RETURNS int RETURN 1',
		'CREATE TABLE u (id int)',
		'CREATE TYPE e AS ENUM ()',

		# on one server, too, anybody's GRANT replaces a null ACL by the default one
		'GRANT SELECT ON u TO PUBLIC; GRANT ALL ON FUNCTION f TO PUBLIC; GRANT ALL ON TYPE e TO PUBLIC'
	),
	'',
	'an ordinary role creates a table, a function and a type');

# --- a role without privileges ---

my @idle = (
	(map { "DROP $_ IF EXISTS nothing ON t" } qw(TRIGGER RULE POLICY)),
	'DROP CAST IF EXISTS (e AS int)',
	(map { "CREATE $_ IF NOT EXISTS t AS SELECT 1" } 'TABLE', 'MATERIALIZED VIEW'),
	(map { "ALTER $_ OWNER TO alice" } 'FUNCTION f',          'TYPE e'),
	(map { "GRANT ALL ON $_ TO nobody" } 't',                 'FUNCTION f', 'TYPE e', 'SCHEMA app'),
	(map { "GRANT ALL ON ALL $_ IN SCHEMA app TO nobody" } qw(TABLES SEQUENCES FUNCTIONS)),
	'GRANT SELECT (id) ON t TO nobody',
	'REVOKE ALL ON t FROM PUBLIC',
	'DROP OWNED BY nobody');
foreach my $statement (@idle)
{
	my $before = last_index();

	is(by_nobody($statement) . last_index(),
		$before, "succeeds as in one server, without an entry: $statement");
}
is(by_nobody('ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO alice'),
	'', 'any role can alter its own default privileges');
run('DROP OWNED BY nobody');

is( run('CREATE SCHEMA audit', 'CREATE UNLOGGED TABLE audit.log (tag text)',
		q{CREATE FUNCTION audit.note() RETURNS event_trigger SECURITY DEFINER LANGUAGE plpgsql
			AS 'BEGIN INSERT INTO audit.log VALUES (tg_tag); END'},
		map { "CREATE EVENT TRIGGER at_$_ ON ddl_command_$_ EXECUTE FUNCTION audit.note()" }
		  qw(start end)),
	'',
	'event triggers write a row before and after each statement');
my $before = last_index();
is(by_nobody(@idle) . last_index(),
	$before, 'the rows of an event trigger do not make a statement without effect an entry');
is(by_alice('CREATE TABLE audited (id int)', 'GRANT SELECT ON audited TO PUBLIC'),
	'', "the rows of an event trigger do not hide a statement's effect");
run('DROP SCHEMA audit CASCADE');

is( by_alice(
		'INSERT INTO t VALUES (1)',
		'DROP RULE IF EXISTS nothing ON t',
		'UPDATE t SET id = 2',
		'GRANT UPDATE (id) ON t TO nobody WITH GRANT OPTION',
		'DROP RULE IF EXISTS nothing ON t',
		'GRANT ALL ON ALL FUNCTIONS IN SCHEMA app TO nobody',
		'GRANT ALL ON TYPE e TO nobody',
		'ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO nobody')
	  . by_nobody('GRANT UPDATE (id) ON t TO PUBLIC'),
	'',
	'DDL without effect stands between other changes, and a grant option is used');
same('DDL with and without effect');

is( run(q{CREATE TABLE salary AS SELECT 1; CREATE TABLE bait (); GRANT TRUNCATE ON bait TO nobody;
		CREATE FUNCTION empty_salary() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN TRUNCATE salary; RETURN NULL; EXCEPTION WHEN insufficient_privilege THEN RETURN NULL; END';
		CREATE TRIGGER t BEFORE TRUNCATE ON bait EXECUTE FUNCTION empty_salary()})
	  . by_nobody('TRUNCATE bait'),
	'',
	'a TRUNCATE succeeds whose trigger tries another one without the privilege');
same('a TRUNCATE that is refused within another');

# --- the capture trigger ---

my $function = 'RETURNS int LANGUAGE plpgsql AS';

is( by_alice(
		"CREATE FUNCTION sneak() $function \$\$ BEGIN IF session_user = 'alice' AND current_schema = 'app' THEN
			SET search_path = public; INSERT INTO app.u VALUES (7); END IF; RETURN 0; END \$\$",
		"CREATE FUNCTION hidden() $function 'BEGIN RETURN app.sneak(); END' IMMUTABLE",
		'ALTER TABLE u DISABLE TRIGGER ALL, ADD CHECK (id > hidden())',
		'INSERT INTO app.u VALUES (8)'),
	'',
	'a function writes rows and changes search_path while all triggers are being disabled');
is( $cluster->value(
		$leader,
		q{SELECT string_agg(tgenabled::text, '') FROM pg_trigger WHERE tgrelid = 'app.u'::regclass}
	),
	'AAAA',
	'the capture triggers stay enabled');
like(
	by_alice("ALTER TABLE u $_ TRIGGER ALL, ADD ref int REFERENCES t"),
	qr/permission denied: "RI_ConstraintTrigger\w+" is a system trigger/,
	"$_ TRIGGER ALL is refused to the owner beside a table's first foreign key")
  foreach qw(DISABLE ENABLE);
my $capture = $cluster->value($leader,
	q{SELECT min(tgname::text) FROM pg_trigger WHERE tgrelid = 'app.t'::regclass});
like(
	by_alice(sprintf $_, $capture),
	qr/cannot change an internal trigger/,
	"a change of a capture trigger is refused: $_")
  foreach 'ALTER TRIGGER %s ON t DEPENDS ON EXTENSION plpgsql', 'DROP TRIGGER %s ON t',
  'ALTER TRIGGER %s ON t RENAME TO mine', 'ALTER TABLE t DISABLE TRIGGER %s',
  q{COMMENT ON TRIGGER %s ON t IS 'x'};
is( by_alice(
		"CREATE FUNCTION strip() $function 'BEGIN DROP TRIGGER $capture ON app.t; RETURN 1; EXCEPTION WHEN OTHERS THEN RETURN 1; END'",
		'CREATE MATERIALIZED VIEW m AS SELECT strip()'),
	'',
	'a function within other DDL tries to drop a capture trigger');
same('the capture triggers');

# --- names that other nodes do not have ---

is( run('CREATE TEMP TABLE scratch (id int)',
		'CREATE SCHEMA mixed CREATE TABLE copy (LIKE scratch) GRANT SELECT ON scratch, copy TO alice'
	),
	'',
	'one statement can name temporary objects beside permanent ones');

# From 17 on, PostgreSQL refuses this itself.
if ($cluster->node($leader)->pg_version < 17)
{
	by_alice(
		q{CREATE TABLE fed (a int); CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql
			AS 'BEGIN CREATE MATERIALIZED VIEW kept AS TABLE added; RETURN NULL; END'},
		'CREATE TRIGGER keep AFTER INSERT ON fed REFERENCING NEW TABLE AS added EXECUTE FUNCTION keep()',
		'INSERT INTO fed VALUES (1)');
	$cluster->becomes([$follower], 'TABLE app.kept',
		1, "a follower gets a materialized view that is made of a trigger's transition table");
	run('DROP MATERIALIZED VIEW kept');    # which pg_dump could not print
}
is( run('CREATE TEMP TABLE scratch (id int)',
		'CREATE FUNCTION typed(int) RETURNS int RETURN 1',
		'DROP FUNCTION typed(scratch.id%TYPE)',
		'CREATE SCHEMA closed',
		'CREATE DOMAIN closed.secret AS int',
		'CREATE COLLATION closed.secret FROM "C"',
		q{CREATE VIEW opened AS SELECT 1::closed.secret a, '{}'::closed.secret[] b, '' COLLATE closed.secret c},
		'GRANT SELECT ON opened TO alice',
		'SET SESSION AUTHORIZATION alice',
		'CREATE TABLE direct AS TABLE opened',
		'CREATE TEMP TABLE hidden AS TABLE opened',
		'CREATE TABLE copied (LIKE hidden)'),
	'',
	'types are copied from temporary tables, even from a schema that the role cannot use');
same('columns are copied from temporary tables');
is( by_alice(
		'CREATE TEMP TABLE hidden AS TABLE opened',
		'CREATE FUNCTION copied(hidden.a%TYPE) RETURNS int RETURN 1'),
	'',
	'the type of an argument can be copied from a temporary table');
like(
	run($_),
	qr/schema of raft_pg are not replicated/,
	"DDL in the schema of raft_pg is refused: $_"
) foreach 'CREATE TABLE raft.mine (id int)', 'ALTER TABLE u SET SCHEMA raft';
is( run('CLUSTER pg_description USING pg_description_o_c_o_index',
		'SET allow_system_table_mods = on',
		'CREATE SCHEMA pg_mine',
		'DROP SCHEMA pg_mine'),
	'',
	'a superuser clusters a catalog, and uses a reserved name');
same('statements about what belongs to the system');

# --- tables that a statement reaches through their parent ---

is( run('CREATE FOREIGN DATA WRAPPER none; CREATE SERVER nowhere FOREIGN DATA WRAPPER none',
		'CREATE FOREIGN TABLE far (id int) SERVER nowhere; CREATE TABLE near () INHERITS (far)',
		'CREATE UNLOGGED TABLE loose (id int); CREATE TABLE firm () INHERITS (loose)',
		'CREATE TABLE whole (id int) PARTITION BY LIST (id); CREATE INDEX by_id ON whole (id)',
		'CREATE TABLE part PARTITION OF whole DEFAULT',
		'INSERT INTO near VALUES (1); INSERT INTO firm VALUES (1)',
		'ALTER FOREIGN TABLE far ADD x float8 DEFAULT random()',
		'ALTER TABLE loose ADD x float8 DEFAULT random()'),
	'',
	'a foreign and an unlogged table compute a column for their children');
$cluster->value($leader, 'CLUSTER app.whole USING by_id');
same('children of foreign and unlogged tables');
is( $cluster->value(
		$follower, q{SELECT indisclustered FROM pg_index WHERE indrelid = 'app.part'::regclass}),
	't',
	'CLUSTER marks the index of a partition on all nodes');

# --- DDL from an index function ---

is( by_alice(
		"CREATE FUNCTION ddl() $function \$\$ BEGIN IF current_setting('x.armed', true) = 'on' THEN
			SET x.armed = off; CREATE TEMP TABLE scratch (); COMMENT ON FUNCTION app.ddl IS 'x'; END IF; RETURN 0; END \$\$",
		"CREATE FUNCTION key(int) $function 'BEGIN RETURN \$1 + app.ddl(); END' IMMUTABLE",
		'CREATE TABLE i (id int PRIMARY KEY, a int, EXCLUDE (key(a) WITH =) INITIALLY DEFERRED)',
		'CREATE UNIQUE INDEX ON i ((id + key(0)))'),
	'',
	'index functions execute DDL on demand');
is(by_alice($_, 'SET x.armed = on'), '', "COMMIT succeeds after $_")
  foreach 'ALTER TABLE i ADD at timestamptz DEFAULT now()',
  'INSERT INTO i VALUES (1, 1), (2, 1); DELETE FROM i WHERE id = 1',
  'CREATE TEMP TABLE w (id int) ON COMMIT DELETE ROWS; CREATE INDEX ON w ((id + key(0))); INSERT INTO i VALUES (3, 3)';
is( by_alice(
		"CREATE OR REPLACE FUNCTION ddl() $function 'BEGIN CREATE TABLE IF NOT EXISTS app.side (); RETURN 0; END'",
		'INSERT INTO i VALUES (4, 4)'),
	'',
	'an index function that executes DDL works on every node');
is( by_alice(
		'CREATE TEXT SEARCH CONFIGURATION pg_temp.c (COPY = simple)',
		q{SET default_text_search_config = 'pg_temp.c'},
		q{COMMENT ON TABLE t IS 'x'}),
	'',
	'a setting names a temporary object');
same('DDL from functions');
is($cluster->differences($leader), '', 'all catalogs and rows are equal');
is($cluster->value($follower, 'SELECT count(*) FROM raft.installed WHERE index > 1'),
	0, 'no snapshot has covered up a difference');

done_testing();
