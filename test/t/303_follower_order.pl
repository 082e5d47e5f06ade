# Other nodes get changes in their true order, the rows of materialized views, and statements with
# the meaning that they had on the leader.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftDump;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => { 'fsync' => 'off', 'raft_pg.election_timeout' => '2s' });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $session    = $cluster->client($leader);
my $other      = $cluster->client($leader);
my $observer   = $cluster->client($follower);

# Sends each string by itself.  Returns the errors.
sub run
{
	return join '', map { $_->{error} ? "$_->{error}{C} $_->{error}{M}\n" : '' }
	  map { $session->query($_) } @_;
}

sub catch_up
{
	$observer->value(q{SELECT raft_barrier('30s')})
	  or BAIL_OUT($cluster->value($follower, 'SELECT error FROM raft_state()'));
	return;
}

# After the statements, the query has this value on both nodes.
sub holds
{
	my ($what, $statements, $query, $expected) = @_;
	my $errors = run(ref $statements ? @$statements : $statements);

	catch_up();
	is($errors . join('|', map { $_->value($query) // 'NULL' } $other, $observer),
		"$expected|$expected", $what);
	return;
}

sub rows { return "SELECT coalesce(string_agg(r::text, ' ' ORDER BY r::text), '') FROM $_[0] r" }

sub function
{
	my ($name, $type, $body) = @_;
	return "CREATE FUNCTION $name() RETURNS $type LANGUAGE plpgsql AS \$\$ BEGIN $body; END \$\$;";
}

sub default_of
{
	return "SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = '$_[0]'::regclass";
}

run('CREATE ROLE alice; GRANT CREATE ON SCHEMA public TO alice; CREATE SEQUENCE tables',
	function(
		'ddl', 'int', q{EXECUTE format('CREATE TABLE side_%s ()', nextval('tables')); RETURN 0}));

# --- the order of changes ---

holds(
	"a trigger changes its statement's rows again, and executes DDL",
	'CREATE TABLE tenant (id int PRIMARY KEY, n int);'
	  . function(
		'again',
		'trigger',
		'IF pg_trigger_depth() = 1 THEN UPDATE tenant SET n = n * 2; PERFORM ddl(); END IF; RETURN NULL'
	  )
	  . 'CREATE TRIGGER a AFTER INSERT OR UPDATE ON tenant FOR EACH ROW EXECUTE FUNCTION again();
	    INSERT INTO tenant VALUES (1, 1), (2, 2); UPDATE tenant SET n = n + 1',
	rows('tenant'),
	'(1,20) (2,36)');
holds(
	'a trigger inserts the key that its statement has deleted',
	'CREATE TABLE phoenix (id int PRIMARY KEY, n int); INSERT INTO phoenix VALUES (1, 1), (2, 1);'
	  . function('rise', 'trigger',
		'INSERT INTO phoenix VALUES (1, 2) ON CONFLICT DO NOTHING; PERFORM ddl(); RETURN NULL')
	  . 'CREATE TRIGGER a AFTER DELETE OR TRUNCATE ON phoenix EXECUTE FUNCTION rise();
	    DELETE FROM phoenix',
	rows('phoenix'),
	'(1,2)');
holds('... or truncated', 'TRUNCATE phoenix', rows('phoenix'), '(1,2)');
holds(
	'a function changes the rows that its statement has written so far, also in a savepoint',
	'CREATE TABLE growing (n int);' . function(
		'grow', 'int',
		'UPDATE growing SET n = n + 1; PERFORM ddl();
		 BEGIN DELETE FROM growing; PERFORM ddl(); PERFORM 1 / 0; EXCEPTION WHEN OTHERS THEN END;
		 RETURN 0')
	  . 'INSERT INTO growing SELECT grow() FROM generate_series(1, 3)',
	rows('growing'),
	'(0) (1) (2)');
holds(
	'deferred constraints count only at COMMIT',
	[   'CREATE TABLE menu (id int, pos int UNIQUE INITIALLY DEFERRED,
			EXCLUDE (pos WITH =) INITIALLY DEFERRED); INSERT INTO menu VALUES (1, 1), (2, 2)',
		'UPDATE menu SET pos = 2; SELECT ddl(); UPDATE menu SET pos = 1 WHERE id = 2' ],
	rows('menu'),
	'(1,2) (2,1)');
holds(
	'an event trigger creates the schema of its statement, and another fills the table',
	function('before', 'event_trigger', 'CREATE SCHEMA IF NOT EXISTS late')
	  . function('after', 'event_trigger', 'INSERT INTO late.t VALUES (2)')
	  . q{CREATE EVENT TRIGGER a ON ddl_command_start WHEN TAG IN ('CREATE TABLE AS', 'CREATE TYPE')
			EXECUTE FUNCTION before();
		CREATE TYPE late.e AS ENUM (); DROP SCHEMA late CASCADE;
		CREATE EVENT TRIGGER z ON ddl_command_end WHEN TAG IN ('CREATE TABLE AS')
			EXECUTE FUNCTION after();
		CREATE TABLE late.t AS SELECT 1 AS n; DROP EVENT TRIGGER a, z},
	rows('late.t'),
	'(1) (2)');

holds(
	'an event trigger writes a table that has just become unlogged',
	function('touch', 'event_trigger', 'UPDATE growing SET n = n + 1')
	  . 'CREATE EVENT TRIGGER z ON ddl_command_end EXECUTE FUNCTION touch();
		 ALTER TABLE growing SET UNLOGGED; DROP EVENT TRIGGER z; ALTER TABLE growing SET LOGGED',
	rows('growing'),
	'(1) (2) (3)');
holds(
	"a trigger's condition deletes the row that is being stored, and executes DDL",
	function('early', 'bool', 'DELETE FROM growing; PERFORM ddl(); RETURN false')
	  . 'CREATE TRIGGER a AFTER INSERT ON growing FOR EACH ROW WHEN (early())
		 EXECUTE FUNCTION again(); INSERT INTO growing VALUES (9), (10)',
	rows('growing'),
	'');
holds(
	'an index expression updates it, with DDL that fails or is undone',
	[   'CREATE TABLE eager (n int PRIMARY KEY, seen int); INSERT INTO eager VALUES (0, 0)',
		function(
			'meddle', 'void',
			q{IF current_setting('my.meddle', true) IS DISTINCT FROM 'on' THEN RETURN; END IF;
			  SET my.meddle = off; UPDATE eager SET seen = seen + 1; PERFORM ddl();
			  BEGIN UPDATE eager SET seen = 9; PERFORM ddl(); CREATE TABLE eager ();
			  EXCEPTION WHEN duplicate_table THEN END; SET my.meddle = on})
		  . q{CREATE FUNCTION meddling(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
			  AS 'BEGIN PERFORM public.meddle(); RETURN 1; END'; CREATE INDEX ON eager (meddling(n))},
		'BEGIN; SET my.meddle = on; INSERT INTO eager VALUES (1, 0), (2, 0)',
		'SAVEPOINT s; INSERT INTO eager VALUES (3, 0); ROLLBACK TO s; RESET my.meddle; COMMIT' ],
	rows('eager'),
	'(0,2) (1,2) (2,1)');

# --- materialized views ---

run('CREATE TABLE source (n int); INSERT INTO source VALUES (1)',
	'CREATE MATERIALIZED VIEW copy AS TABLE source; CREATE UNIQUE INDEX ON copy (n)',
	'BEGIN; REFRESH MATERIALIZED VIEW copy');
$other->query('INSERT INTO source VALUES (1)');
holds('a view has the rows that the leader has found, whatever commits first',
	'COMMIT', rows('copy'), '(1)');
holds(
	'a query reads an unlogged table, takes from a sequence, and writes',
	[   'CREATE UNLOGGED TABLE staging AS SELECT 1; CREATE SEQUENCE s; CREATE TABLE calls (n int);'
		  . function('noisy', 'int',
			q{INSERT INTO public.calls VALUES (1); PERFORM lo_create(0); RETURN 1})
		  . q{CREATE MATERIALIZED VIEW noise AS SELECT noisy() / count(*), nextval('s') FROM staging},
		'REFRESH MATERIALIZED VIEW noise' ],
	'SELECT concat(r, (SELECT count(*) FROM calls), (SELECT count(*) FROM pg_largeobject_metadata))
		FROM noise r',
	'(1,2)22');
holds(
	"it runs in the client's session",
	'SET SESSION AUTHORIZATION alice; CREATE MATERIALIZED VIEW who AS SELECT session_user::text;
	 RESET SESSION AUTHORIZATION',
	rows('who'),
	'(alice)');
holds(
	'EXPLAIN ANALYZE creates a view, and EXPLAIN does not',
	'EXPLAIN CREATE MATERIALIZED VIEW explained AS SELECT 0;
	 EXPLAIN ANALYZE CREATE MATERIALIZED VIEW explained AS SELECT 1 / count(*) FROM staging',
	rows('explained'),
	'(1)');
holds(
	'a view is populated, even without rows, as on the leader',
	'CREATE MATERIALIZED VIEW p1 AS SELECT 1 WITH NO DATA;
	 CREATE MATERIALIZED VIEW p2 AS SELECT 1 WHERE false;
	 CREATE MATERIALIZED VIEW p3 AS SELECT 1; REFRESH MATERIALIZED VIEW p3 WITH NO DATA;
	 CREATE MATERIALIZED VIEW p4 AS SELECT 1 WITH NO DATA; REFRESH MATERIALIZED VIEW p4',
	rows(q{(SELECT matviewname, ispopulated FROM pg_matviews WHERE matviewname ~ '^p\d')}),
	'(p1,f) (p2,t) (p3,f) (p4,t)');

my $reader = $cluster->client($follower);
$reader->query('BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE copy');
holds(
	'REFRESH CONCURRENTLY does not wait for a reader on a follower',
	[   'DELETE FROM source; INSERT INTO source VALUES (2), (3), (NULL)',
		'REFRESH MATERIALIZED VIEW CONCURRENTLY copy' ],
	rows('copy'),
	'() (2) (3)');
is($reader->value(rows('copy')), '(1)', '... which keeps its rows');
$reader->query('COMMIT');
like($reader->query('BEGIN READ WRITE; REFRESH MATERIALIZED VIEW CONCURRENTLY copy')->{error}{C},
	qr/^25006/, 'a follower refuses it');
$reader->query('ROLLBACK');
holds(
	'both forms mix with DDL and savepoints',
	'BEGIN; DELETE FROM source WHERE n IS NULL; REFRESH MATERIALIZED VIEW copy;
	 UPDATE source SET n = 4 WHERE n = 2; REFRESH MATERIALIZED VIEW CONCURRENTLY copy; SELECT ddl();
	 UPDATE source SET n = 5 WHERE n = 4; REFRESH MATERIALIZED VIEW CONCURRENTLY copy;
	 SAVEPOINT s; DELETE FROM source; REFRESH MATERIALIZED VIEW CONCURRENTLY copy;
	 REFRESH MATERIALIZED VIEW copy WITH NO DATA; ROLLBACK TO s; CLUSTER copy USING copy_n_idx; COMMIT',
	rows('copy'),
	'(3) (5)');
holds(
	'an event trigger changes the rows that its statement has computed',
	function(
		'more', 'event_trigger',
		'IF EXISTS (SELECT FROM public.source WHERE n = 6) THEN UPDATE source SET n = 7 WHERE n = 6;
		 REFRESH MATERIALIZED VIEW CONCURRENTLY copy; PERFORM ddl(); END IF')
	  . 'CREATE EVENT TRIGGER z ON ddl_command_end EXECUTE FUNCTION more();
		 UPDATE source SET n = 6 WHERE n = 5; REFRESH MATERIALIZED VIEW copy; DROP EVENT TRIGGER z',
	rows('copy'),
	'(3) (7)');
$reader->query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
run('REFRESH MATERIALIZED VIEW copy');
catch_up();
is($reader->value(rows('copy')), '(3) (7)', 'an older MVCC snapshot does not find a view empty');
$reader->query('COMMIT');

# --- what a text means ---

my ($on, $off) = map { "SET standard_conforming_strings = $_;" } qw(on off);
if ($cluster->node($leader)->pg_version >= '19devel')
{
	$off = $on;    # nothing else is possible
	holds(
		'a statement can contain a backslash',
		q{CREATE TABLE s1 (a text DEFAULT 'C:\temp')},
		default_of('s1'), q{'C:\temp'::text});
}
else
{
	holds(
		'a string means what it did when it was parsed',
		[   "$off CREATE TABLE s1 (a text DEFAULT 'C:\\temp' CHECK (a <> U&'x'));
			 CREATE MATERIALIZED VIEW s2 AS SELECT 'C:\\temp' AS a",
			"$on CREATE TABLE s3 (a text DEFAULT 'it\\'s\\x41')" ],
		sprintf(q{SELECT concat((%s), pg_get_viewdef('s2'), (%s))}, map { default_of($_) } qw(s1 s3)),
		q{'C:\temp'::text SELECT 'C:\temp'::text AS a;'it''sA'::text});
	holds(
		'... also if PL/pgSQL has kept the statement',
		[   function('cached', 'void', q{ALTER TABLE s1 ALTER a SET DEFAULT 'a\x42'})
			  . 'SELECT cached(); ALTER TABLE s1 ALTER a DROP DEFAULT',
			"$off SET backslash_quote = off; SELECT cached(); RESET ALL" ],
		default_of('s1'),
		q{'a\x42'::text});
}

$session->send_message('P', "view\0CREATE MATERIALIZED VIEW dated AS SELECT date '1/2/2020'\0\0\0");
$session->send_message('P',
	"index\0CREATE INDEX CONCURRENTLY prepared ON s1 (a) WHERE a <> 'a\\x42'\0\0\0");
$session->send_message('S', '');
$session->answer;
run("$off SET datestyle = dmy");
foreach my $name (qw(view index))
{
	$session->send_message('B', "\0$name\0" . "\0" x 6);
	$session->send_message('E', "\0" x 5);
	$session->send_message('S', '');
	is($session->answer->{error}, undef, "a prepared $name is created under other settings");
}
holds(
	'... or the client has prepared it',
	'RESET ALL',
	q{SELECT concat(strpos(pg_get_indexdef('prepared'::regclass), 'a\x42') > 0,
		strpos(pg_get_viewdef('dated'), (TABLE dated)::text) > 0)},
	'tt');
holds(
	'abbreviations of time zones count, and so does what an event trigger sets',
	function('zone', 'event_trigger', q{SET timezone_abbreviations = 'Australia'})
	  . q{CREATE EVENT TRIGGER a ON ddl_command_start EXECUTE FUNCTION zone();
		CREATE TABLE zoned (at timetz DEFAULT '12:00 EST'); DROP EVENT TRIGGER a; RESET ALL},
	default_of('zoned'),
	q{'12:00:00+10'::time with time zone});
holds(
	"the client's encoding has no effect",
	[   'CREATE SCHEMA U&"b\00fcro"; SET client_encoding = latin1',
		qq{SET search_path = "b\xfcro"; CREATE MATERIALIZED VIEW m AS SELECT '\xe4' AS a;
		   CREATE FUNCTION "\xe4"() RETURNS int SET search_path FROM CURRENT RETURN 1; RESET ALL} ],
	q{SELECT a = U&'\00e4' AND proconfig = ARRAY[U&'search_path="b\00fcro"']
		FROM U&"b\00fcro".m, pg_proc WHERE proname = a},
	't');
holds(
	'a function has a setting of a library that the applier has not loaded',
	q{SET ROLE alice; CREATE FUNCTION warns(int[]) RETURNS int SET plpgsql.extra_warnings = 'all'
		RETURN 1; RESET ROLE},
	q{SELECT proconfig FROM pg_proc WHERE proname = 'warns'},
	'{plpgsql.extra_warnings=all}');

# --- other transactions ---

run(function('nothing', 'trigger', 'RETURN NULL')
	  . 'CREATE TABLE watched (n int); CREATE TRIGGER t AFTER INSERT ON watched EXECUTE FUNCTION nothing()',
	'BEGIN; ALTER TABLE watched DISABLE TRIGGER t');
$other->value('ALTER FUNCTION nothing RENAME TO little');
holds(
	'a function that a statement does not name is renamed before that commits', 'COMMIT',
	q{SELECT tgenabled FROM pg_trigger WHERE tgname = 't'},                     'D');

run('CREATE SCHEMA near; CREATE TABLE shadowed AS SELECT 1 AS n; SET search_path = near, public');
$other->value('BEGIN; CREATE TABLE near.shadowed AS SELECT 2 AS n');
$session->send_query('CREATE MATERIALIZED VIEW public.waiting AS TABLE shadowed');
$cluster->wait_until('the view to wait',
	sub { $other->value('SELECT count(*) FROM pg_locks WHERE NOT granted') });
$other->value('COMMIT');
$session->answer;
holds(
	'a view that has waited for a new table refers to the same one on all nodes',
	'RESET search_path',
	q{SELECT pg_get_viewdef('waiting') ~ 'near'}, 't');

is(RaftDump::difference($cluster, $leader, $follower, 'public'), '', 'the dumps are equal');
is($cluster->differences($leader),                               '', 'and so are the checksums');
is($observer->value('SELECT count(*) FROM raft.installed WHERE index > 1'),
	0, 'no snapshot has covered up a difference');

# --- a node that defines something else ---

run('CREATE SCHEMA first; CREATE TABLE drift (n int); CREATE DOMAIN d AS int',
	'CREATE FUNCTION f() RETURNS int IMMUTABLE RETURN 1');
catch_up();

sub by_hand
{
	return $observer->value("BEGIN READ WRITE; SET raft_pg.local_writes = on; $_[0]; COMMIT");
}

by_hand('CREATE INDEX ON drift (n) WHERE n > 0; ALTER TABLE drift ADD CHECK (n > 0)');
holds(
	'it does not matter what PostgreSQL calls an index or a constraint',
	'CREATE INDEX ON drift (n); ALTER TABLE drift ADD CHECK (n < 9); INSERT INTO drift VALUES (1)',
	rows('drift'),
	'(1)');
foreach (
	[ 'a column', 'DOMAIN first.d AS int', 'ALTER TABLE drift ADD m d' ],
	[   'a query or rule',
		'TABLE first.drift (n int)',
		'CREATE VIEW public.v AS SELECT n FROM drift' ],
	[   'a default',
		'FUNCTION first.f() RETURNS int RETURN 2',
		'ALTER TABLE drift ALTER n SET DEFAULT f()' ])
{
	my ($part, $stray, $statement) = @$_;

	by_hand("CREATE $stray");
	run("SET search_path = first, public; $statement; RESET search_path");
	ok( $cluster->wait_until(
			'the difference',
			sub {
				($observer->value('SELECT apply_error FROM pg_stat_raft') // '') =~
				  /is not defined as/;
			}),
		"a node stops at the entry if it makes $part in another way");
	by_hand('DROP ' . $stray =~ s/ (AS|RETURNS|\().*//r);
	catch_up();
}

run('CREATE FUNCTION as_alice() RETURNS name SET role = alice RETURN current_user');
catch_up();
by_hand('DROP FUNCTION as_alice');
$observer->value('SELECT raft_repair()');
is($cluster->value($follower, 'SELECT as_alice()'),
	'alice', 'a snapshot has a function that sets the role');

done_testing();
