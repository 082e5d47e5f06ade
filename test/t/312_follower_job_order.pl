# No job of a follower's maintenance worker, an index build or a task, holds up the others or VACUUM
# while it is blocked, and a unique index goes first.
use strict;
use warnings;

use RaftDatabases;
use RaftPreload;
use RaftShorthand qw(log_of);
use Test::More;

# With one database, a server has one maintenance worker.  Its builds may hang for as long as the script
# likes, and the leader must not wait for them.
my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		'autovacuum'                     => 'off',
		'deadlock_timeout'               => '100ms',
		'raft_pg.election_timeout'       => '3s',
		'raft_pg.max_replay_lag'         => 0,
		'raft_pg.index_function_timeout' => 0 });
my $leader = $cluster->start;
my ($follower, $other) = $cluster->others($leader);

# gate(i) waits while a session has advisory lock i.  It always fails in the applier, which
# therefore leaves its indexes to the maintenance worker.
$cluster->define(
	q{CREATE ROLE keeper; GRANT ALL ON SCHEMA public TO keeper; GRANT pg_read_all_stats TO keeper;
	SET LOCAL ROLE keeper;
	CREATE FUNCTION gate(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
		ASSERT (pg_stat_get_activity(pg_backend_pid())).backend_type <> 'raft_pg applier';
		PERFORM pg_advisory_lock_shared(i), pg_advisory_unlock_shared(i);
		RETURN i;
	END $$;
	CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item SELECT generate_series(1, 300);
	CREATE TABLE job (id int); CREATE TABLE slow AS SELECT 1 AS id;
	CREATE TABLE busy AS SELECT 2 AS id; CREATE TABLE account AS SELECT 3 AS id});

my $owner = $cluster->client($leader);
my ($holder, $reader) = map { $cluster->client($follower) } 1, 2;
my $worker = q{FROM pg_stat_activity WHERE backend_type = 'raft_pg maintenance'};

sub lead
{
	$owner->value($_) foreach 'SET ROLE keeper', @_;
	return $cluster->catch_up;
}

sub await_event
{
	my ($event) = @_;

	return $cluster->wait_for($follower, "SELECT 1 $worker AND wait_event ~ '$event'");
}

sub is_built
{
	my ($index, $name) = @_;

	return $cluster->becomes([$follower],
		"SELECT indisvalid FROM pg_index WHERE indexrelid = '$index'::regclass",
		't', $name);
}

# --- a long build, and a blocked one ---

$holder->value('SELECT pg_advisory_lock(1)');
lead('CREATE INDEX slow_id ON slow (gate(id))', 'CREATE INDEX busy_id ON busy (gate(id))');
await_event('advisory');
$reader->value('SET raft_pg.local_writes = on; BEGIN; LOCK busy IN SHARE UPDATE EXCLUSIVE MODE');
lead('CREATE UNIQUE INDEX account_key ON account (gate(id))');
is_built('account_key', 'a unique index does not wait for the long build of another index');

$holder->value('SELECT pg_advisory_unlock(1)');
is_built('slow_id', 'a build that has given way is taken up again');
await_event('relation');
$cluster->becomes([$follower], "SELECT takeover_time > '2 s' FROM raft.report()",
	't', 'takeover_time does not promise milliseconds while a small index cannot be built');
lead('ANALYZE item');
$cluster->becomes(
	[$follower], q{SELECT count(*) FROM pg_stats WHERE tablename = 'item'},
	1,           'a build that cannot lock its table does not hold up tasks');
$reader->value('COMMIT');

# --- a long build beside a series of unique indexes ---

is_built('busy_id', 'a blocked build ends when its table is free');
$holder->value('SELECT pg_advisory_lock(1)');
lead('CREATE INDEX slow_again ON slow (gate(id))');
foreach my $n (1 .. 3)
{
	await_event('advisory');
	lead("CREATE UNIQUE INDEX account_$n ON account (gate(id))");
	is_built("account_$n", "a long build gives way to unique index number $n");
}
await_event('advisory');
my $began = $cluster->value($follower, "SELECT query_start $worker");
lead('CREATE UNIQUE INDEX account_4 ON account (gate(id))');
$holder->value('SELECT pg_sleep(2)');
is($cluster->value($follower, "SELECT query_start $worker"),
	$began, 'unique indexes that keep arriving do not restart a long build for ever');
$holder->value('SELECT pg_advisory_unlock(1)');
is_built('account_4', 'a unique index that had to wait is built afterwards');

# --- a blocked REINDEX ---

# These sessions keep their locks, but have no snapshot that would hold VACUUM back.
my $file   = $cluster->value($follower, q{SELECT pg_relation_filenode('item_pkey')});
my $second = $cluster->client($other);
$_->value('BEGIN; SELECT FROM item') foreach $reader, $second;
lead('REINDEX TABLE item');
await_event('virtualxid');
lead('INSERT INTO job SELECT generate_series(1, 900)', 'DELETE FROM job', 'VACUUM job');
$cluster->becomes(
	[ $follower, $other ],
	q{SELECT pg_relation_size('job')},
	0, 'a REINDEX that cannot get its lock does not keep dead rows in other tables');
$_->value('COMMIT') foreach $reader, $second;

$cluster->becomes(
	[$follower], "SELECT pg_relation_filenode('item_pkey') <> $file",
	't',         'a blocked REINDEX ends when its table is free');

# --- REINDEX CONCURRENTLY in a follower's session, beside transactions that always overlap ---

my @readers = ($reader, $holder);
my $session = $cluster->client($follower);
my $awaited = q{SELECT count(*) FROM pg_locks WHERE locktype = 'virtualxid' AND NOT granted
				AND pg_backend_pid() = ANY (pg_blocking_pids(pid))};
$reader->value('BEGIN; SELECT FROM item');
$session->send_query('REINDEX TABLE CONCURRENTLY item');
$cluster->wait_until(
	'the end of REINDEX',
	sub {
		return $session->is_answered if !$readers[0]->value($awaited);
		@readers = reverse @readers;
		$readers[0]->value('BEGIN; SELECT FROM item');
		$readers[1]->value('COMMIT');
		return 0;
	});
$readers[0]->value('COMMIT');
is($session->answer->{error}{C},
	'55P03', 'REINDEX CONCURRENTLY on a follower gives up if it never gets its lock');

# --- the worker exits in the middle of a job ---

my $module = RaftPreload::compile_module('meddle');
$cluster->define("CREATE FUNCTION exit_slowly(int) RETURNS int IMMUTABLE LANGUAGE c AS '$module'");
$holder->value('SELECT pg_advisory_lock(1)');
lead('CREATE INDEX slow_last ON slow (gate(exit_slowly(id)))');
await_event('advisory');
$holder->query("SELECT pg_terminate_backend(pid, 60000) $worker; SELECT pg_advisory_unlock(1)");
is_built('slow_last', 'another worker finishes the job of one that was terminated');
unlike(
	log_of($follower),
	qr/terminated by signal/,
	"a job's timer does not crash an exiting worker");

done_testing();
