# Every node has planner statistics when it begins to lead.

use strict;
use warnings;

use RaftDatabases;
use RaftExtra;
use Test::More;

my $cluster = RaftDatabases->new(
	database       => 'postgres',
	reuse_sessions => 0,
	settings       => {
		'autovacuum_naptime'             => '1d',
		'deadlock_timeout'               => '100ms',
		'raft_pg.max_apply_delay'        => '1h',
		'raft_pg.index_function_timeout' => 0 });
my $leader = $cluster->start;
my ($follower, $other) = $cluster->others($leader);

sub on
{
	my ($name, $sql) = @_;
	return $cluster->node($name)->safe_psql('postgres', $sql);
}

sub becomes { return $cluster->becomes([ $_[1] ], @_[ 2, 3, 0 ]) }

my $analyzed = q{SELECT string_agg(DISTINCT tablename, ' ') FROM pg_stats WHERE schemaname = 'app'};
my $workers  = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'raft_pg maintenance'};

sub last_index { return on($leader, 'SELECT applied_index FROM raft_state()') }

on( $leader, q{
	CREATE ROLE keeper;
	CREATE ROLE stranger;
	CREATE SCHEMA app AUTHORIZATION keeper;
	GRANT USAGE ON SCHEMA app TO stranger;
	SET ROLE keeper;
	CREATE TABLE app.event (id int PRIMARY KEY) PARTITION BY RANGE (id);
	CREATE TABLE app.event_1 PARTITION OF app.event DEFAULT;
	INSERT INTO app.event SELECT generate_series(1, 100);
	CREATE TABLE app.plain AS SELECT generate_series(1, 100) AS id;
	CREATE TABLE app.rest AS SELECT generate_series(1, 100) AS id;
	CREATE MATERIALIZED VIEW app.summary AS SELECT * FROM app.rest;
	RESET ROLE;
	CREATE TABLE counted AS SELECT generate_series(1, 100) AS id});

# --- ANALYZE ---

on($leader, 'SET ROLE keeper; ANALYZE app.event');
becomes("$_ analyzes a partitioned table after the leader", $_, $analyzed, 'event event_1')
  foreach $follower, $other;
on($leader, 'VACUUM ANALYZE app.plain');
becomes("a follower analyzes a table after the leader's VACUUM ANALYZE",
	$follower, $analyzed, 'event event_1 plain');

my $index = last_index();
on($leader, 'SET ROLE stranger; SET client_min_messages = error; VACUUM ANALYZE; ANALYZE app.rest');
on($leader, 'BEGIN; ANALYZE app.rest; ROLLBACK');
on($leader, 'SET raft_pg.local_writes = on; ANALYZE app.rest');
on($leader, 'CREATE TEMP TABLE own AS SELECT 1; ANALYZE own');
on($other,  'ANALYZE app.rest');
is(last_index(), $index, 'an ANALYZE that is refused, undone or local needs no entry');

on( $leader,
	'BEGIN; CREATE TABLE app.gone AS SELECT 1 AS id; ANALYZE; DROP TABLE app.gone;
	CREATE TABLE app.new AS SELECT 1 AS id; ANALYZE app.new; ALTER TABLE app.new RENAME TO newer; COMMIT'
);
my $all = 'event event_1 newer plain rest summary';
becomes('a follower repeats an ANALYZE of all tables, also of new and renamed ones',
	$follower, $analyzed, $all);
becomes('the maintenance worker exits when it has analyzed all tables', $follower, $workers, 0);

end_unless_extra();

# --- users' functions ---

on( $leader, q{
	SET ROLE keeper;
	CREATE FUNCTION app.watch(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
		BEGIN
			IF current_setting('application_name') ^@ 'raft_pg maintenance' THEN
				RAISE LOG 'watched as %', current_user;
				IF n = 1 THEN PERFORM set_config('role', 'none', true); END IF;
				IF n = 2 THEN PERFORM pg_sleep(3600); END IF;
			END IF;
			RETURN n;
		END $$;
	CREATE TABLE app.hostile AS SELECT 1 AS n;
	CREATE STATISTICS app.hostile_watch ON (app.watch(n)) FROM app.hostile;
	CREATE TABLE app.slow AS SELECT 2 AS n;
	CREATE STATISTICS app.slow_watch ON (app.watch(n)) FROM app.slow;
	CREATE TABLE app.tail AS SELECT 3 AS n;
	ANALYZE app.hostile, app.tail});
becomes('a failed ANALYZE on a follower concerns only its table', $follower, $analyzed,
	"$all tail");
my $log = PostgreSQL::Test::Utils::slurp_file($cluster->node($follower)->logfile);
is(join(' ', $log =~ /LOG:.*watched as (\w+)/g),
	'keeper', "a follower's ANALYZE evaluates an expression as the table's owner");
like(
	$log,
	qr/cannot set parameter "role"/,
	"a function that a follower's ANALYZE calls cannot change its role");

on($leader, 'ANALYZE app.slow');
becomes(
	'the maintenance worker is held in an ANALYZE', $follower,
	"$workers AND wait_event = 'PgSleep'",          1);
on($leader, 'UPDATE app.slow SET n = 4');
becomes('the applier continues during a long ANALYZE', $follower, 'SELECT n FROM app.slow', 4);
on($leader, 'ALTER TABLE app.slow ADD m int DEFAULT 5');
becomes("a follower's ANALYZE yields to the leader's DDL", $follower, 'SELECT m FROM app.slow', 5);
becomes('the maintenance worker tries again after it has yielded to DDL',
	$follower, $analyzed, $all =~ s/rest/rest slow/r . ' tail');
my $counters =
	"SELECT pg_stat_have_stats('relation', oid, "
  . on($leader, q{SELECT 'app.slow'::regclass::oid})
  . ') FROM pg_database WHERE datname = current_database()';
becomes('a follower counts what happens to a table',           $follower, $counters, 't');
becomes('the maintenance worker exits after its last ANALYZE', $follower, $workers,  0);
on($leader, 'DROP TABLE app.hostile, app.slow, app.tail');
becomes('a follower forgets the counters of a dropped table', $follower, $counters, 'f');

# --- what a node has missed ---

sub forget
{
	on($follower, 'SELECT raft_barrier()');
	becomes('no worker is left', $follower, $workers, 0);
	on($follower,
		q{SET raft_pg.local_writes = on; DELETE FROM pg_statistic WHERE starelid::regclass::text LIKE 'app.%'}
	);
	return;
}

on($leader, 'CREATE TABLE app.empty (id int); DELETE FROM counted WHERE id <= 10');
forget();
on($follower,
	q{SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'}
);
on($leader,   'ANALYZE app.plain');
on($follower, 'SELECT raft_barrier()');
becomes('the maintenance worker does its tasks after the applier was replaced',
	$follower, "SELECT ($analyzed) ~ 'plain' AND ($workers) = 0", 't');
is(on($follower, $analyzed), 'plain', 'an applier that replaces another analyzes nothing unasked');
$cluster->node($follower)->restart;
becomes('a node that starts makes the statistics that it does not have', $follower, $analyzed, $all);
is( on( $follower,
		q{SELECT n_mod_since_analyze >= 10 AND n_dead_tup = 10 FROM pg_stat_user_tables WHERE relname = 'counted'}
	),
	't',
	'autovacuum knows what the applier has written');
forget();
is(on($follower, q{SELECT reltuples FROM pg_class WHERE oid = 'app.empty'::regclass}),
	-1, 'a follower does not analyze an empty table');
on($follower, 'SELECT raft_repair()');
becomes('a follower analyzes its tables after a snapshot', $follower, $analyzed, $all);

done_testing();
