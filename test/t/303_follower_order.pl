# Other nodes get the net effect of a transaction, however it has mixed rows and DDL, and the rows
# of materialized views.  The client's encoding has no effect on that.

use strict;
use warnings;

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
sub run { return $session->errors(@_) }

sub catch_up
{
	$observer->value(q{SELECT raft_barrier('30s')})
	  or BAIL_OUT($cluster->value($follower, 'SELECT reason FROM raft_state()'));
	return;
}

# After the statements, the query has this value on both nodes.
sub holds
{
	my ($what, $statements, $query, $expected) = @_;
	my $errors = run(ref $statements ? @$statements : $statements);

	catch_up();
	is($errors . join('|', map { $_->value($query) // 'NULL' } $other, $observer),
		"$expected|$expected", "both nodes have the right result: $what");
	return;
}

sub rows { return "SELECT coalesce(string_agg(r::text, ' ' ORDER BY r::text), '') FROM $_[0] r" }

sub function
{
	my ($name, $type, $body) = @_;
	return "CREATE FUNCTION $name() RETURNS $type LANGUAGE plpgsql AS \$\$ BEGIN $body; END \$\$;";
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
holds(
	'a trigger inserts the key that its statement has truncated',
	'TRUNCATE phoenix',
	rows('phoenix'), '(1,2)');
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
	'an index expression updates the row that is being stored, with DDL that is undone',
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

# --- how old rows are identified, and what is left of rewrites ---

# Each case has a new table, a transaction, and the rows that are left.
my $keyless =
  'CREATE TABLE k (id int, n int); INSERT INTO k VALUES (1, 1), (1, 2), (NULL, 3), (NULL, 4)';
my $keyed =
  'CREATE TABLE k (id int PRIMARY KEY, n int); INSERT INTO k VALUES (1, 1), (2, 1), (3, 3)';
my $unique = "$keyless; DELETE FROM k WHERE n = 1; CREATE UNIQUE INDEX k_id ON k (id)";
foreach (
	[   'a key is created after its duplicates are deleted',                      $keyless,
		'DELETE FROM k WHERE n IN (2, 3, 4); ALTER TABLE k ADD PRIMARY KEY (id)', '(1,1)' ],
	[   'a key is created after its duplicates are updated',
		$keyless,
		'UPDATE k SET id = n WHERE n > 1; ALTER TABLE k ADD PRIMARY KEY (id); UPDATE k SET n = 0 WHERE id = 2',
		'(1,1) (2,0) (3,3) (4,4)' ],
	[   'a unique column becomes NOT NULL',
		$unique,
		'UPDATE k SET id = 7 WHERE n = 4; DELETE FROM k WHERE n = 3; ALTER TABLE k ALTER id SET NOT NULL',
		'(1,2) (7,4)' ],
	[   'a unique column becomes NOT NULL, and the replica identity', $unique,
		'DELETE FROM k WHERE n = 4; UPDATE k SET id = 7 WHERE n = 3;
		 ALTER TABLE k ALTER id SET NOT NULL, REPLICA IDENTITY USING INDEX k_id', '(1,2) (7,3)' ],
	[   'a key is dropped',
		$keyed,
		'UPDATE k SET n = 5 WHERE id = 2; ALTER TABLE k DROP CONSTRAINT k_pkey; UPDATE k SET id = 1 WHERE id = 3',
		'(1,1) (1,3) (2,5)' ],
	[   'the column of a key is dropped',
		$keyed,
		'DELETE FROM k WHERE id = 2; UPDATE k SET n = 4 WHERE id = 3; ALTER TABLE k DROP id',
		'(1) (4)' ],
	[   'a key moves to another column',
		$keyed,
		'DELETE FROM k WHERE id = 2; ALTER TABLE k DROP CONSTRAINT k_pkey, ADD PRIMARY KEY (n)',
		'(1,1) (3,3)' ],
	[   'a key moves to a new column with the name of the old one', $keyed,
		'DELETE FROM k WHERE id = 1; ALTER TABLE k DROP id, ADD id int; UPDATE k SET id = n + 1;
		 ALTER TABLE k ADD PRIMARY KEY (id)', '(1,2) (3,4)' ],
	[   'the index of a key is built again',
		$keyed, 'UPDATE k SET id = 9 WHERE id = 1; REINDEX TABLE k; DELETE FROM k WHERE id = 2',
		'(3,3) (9,1)' ],
	[   'a key gets another type without a rewrite',
		q{CREATE TABLE k (id varchar(3) PRIMARY KEY); INSERT INTO k VALUES ('a'), ('b')},
		q{DELETE FROM k WHERE id = 'a'; ALTER TABLE k ALTER id TYPE text; UPDATE k SET id = 'long'},
		'(long)' ],
	[   'rows without a key are changed before they get a column',
		$keyless,
		'DELETE FROM k WHERE n > 2; UPDATE k SET n = 5 WHERE n = 2; ALTER TABLE k ADD d int DEFAULT 7',
		'(1,1,7) (1,5,7)' ],
	[   'two columns swap their names', $keyed,
		'UPDATE k SET n = 0 WHERE id = 1; ALTER TABLE k RENAME id TO x; ALTER TABLE k RENAME n TO id;
		 ALTER TABLE k RENAME x TO n; DELETE FROM k WHERE id = 3', '(1,0) (2,1)' ],
	[   'two tables swap their names',
		"$keyed; CREATE TABLE k2 (LIKE k INCLUDING ALL); INSERT INTO k2 VALUES (8, 8)",
		'DELETE FROM k; UPDATE k2 SET n = 9; ALTER TABLE k RENAME TO k3; ALTER TABLE k2 RENAME TO k;
		 ALTER TABLE k3 RENAME TO k2; INSERT INTO k VALUES (1, 1)', '(1,1) (8,9)' ],
	[   'a table takes the name of one that was written and dropped',            $keyed,
		"UPDATE k SET n = 0; DROP TABLE k; $keyless; DELETE FROM k WHERE n > 1", '(1,1)' ],
	[   'a rewrite is undone', $keyed,
		'BEGIN; DELETE FROM k WHERE id = 1; SAVEPOINT s; ALTER TABLE k ALTER n TYPE text; DELETE FROM k;
		 ROLLBACK TO s; UPDATE k SET n = 4 WHERE id = 2; COMMIT', '(2,4) (3,3)' ],
	[   'the second of two rewrites is undone', $keyed,
		'BEGIN; ALTER TABLE k ALTER n TYPE bigint USING n * 2; SAVEPOINT s; TRUNCATE k;
		 ALTER TABLE k ALTER n TYPE text; ROLLBACK TO s; DELETE FROM k WHERE id = 2; COMMIT',
		'(1,2) (3,6)' ],
	[   'a rewrite leaves the definition as it was',
		$keyed,
		'ALTER TABLE k ALTER n TYPE int USING n + 1',
		'(1,2) (2,2) (3,4)' ],
	[   'CLUSTER comes between changes, and after a rewrite', $keyed,
		'DELETE FROM k WHERE id = 1; CLUSTER k USING k_pkey; ALTER TABLE k ALTER n TYPE int USING -n;
		 CLUSTER k; DELETE FROM k WHERE id = 2', '(3,-3)' ],
	[   'CLUSTER comes between changes, and is undone once', $keyed,
		'BEGIN; DELETE FROM k WHERE id = 1; SAVEPOINT s; CLUSTER k USING k_pkey; ROLLBACK TO s;
		 UPDATE k SET n = 5 WHERE id = 2; CLUSTER k USING k_pkey; DELETE FROM k WHERE id = 3; COMMIT',
		'(2,5)' ],
	[   'a dropped table comes back',
		$keyed,
		"BEGIN; DELETE FROM k WHERE id = 1; SAVEPOINT s; DROP TABLE k; $keyless; ROLLBACK TO s; COMMIT",
		'(2,1) (3,3)' ])
{
	my ($what, $table, $statements, $rows) = @$_;

	holds($what, [ "DROP TABLE IF EXISTS k, k2; $table", $statements ], rows('k'), $rows);
}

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
	"a materialized view is filled in the client's session",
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
is($reader->value(rows('copy')),
	'(1)', 'a reader on a follower keeps its rows through REFRESH CONCURRENTLY');
$reader->query('COMMIT');
like($reader->query('BEGIN READ WRITE; REFRESH MATERIALIZED VIEW CONCURRENTLY copy')->{error}{C},
	qr/^25006/, 'a follower refuses REFRESH CONCURRENTLY');
$reader->query('ROLLBACK');
holds(
	'REFRESH with and without CONCURRENTLY mixes with DDL and savepoints',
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

# --- names and constants in another encoding ---

holds(
	"the client's encoding has no effect",
	[   'CREATE SCHEMA U&"b\00fcro"; SET client_encoding = latin1',
		qq{SET search_path = "b\xfcro"; CREATE MATERIALIZED VIEW m AS SELECT '\xe4' AS a;
		   CREATE FUNCTION "\xe4"() RETURNS int SET search_path FROM CURRENT RETURN 1; RESET ALL} ],
	q{SELECT a = U&'\00e4' AND proconfig = ARRAY[U&'search_path="b\00fcro"']
		FROM U&"b\00fcro".m, pg_proc WHERE proname = a},
	't');

is(RaftDump::difference($cluster, $leader, $follower, 'public'), '', 'the dumps are equal');
is($cluster->differences($leader),
	'', 'raft_verify() finds no difference after rows were written in any order');
is($observer->value('SELECT count(*) FROM raft.installed WHERE index > 1'),
	0, 'no snapshot has covered up a difference');

done_testing();
