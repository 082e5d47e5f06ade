# Whatever happens to one worker of one group, some server soon leads all groups and admits ordinary
# roles.  A leader finds a successor while indexes are built all the time, and lets a COMMIT go if it has
# lost its majority.

use strict;
use warnings;

use RaftDatabases;
use RaftStalls;
use Test::More;

my $cluster = RaftDatabases->new;
my $leader  = $cluster->start;
my $stalls  = RaftStalls->new($cluster);

# --- a worker that hangs ---

my $former = $leader;
$stalls->strike($former, 'postgres', 'raft_pg node', 'stall');
ok($leader = $stalls->await_writes,
	'ordinary roles write again while the main group hangs on the leader')
  or die;
$cluster->becomes(
	$leader,
	"SELECT count(*) FROM raft_check() WHERE node = '$former' AND detail ~ 'replicates the roles'",
	1,
	'raft_check() says that this server could admit no clients');
$stalls->end;
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT count(*) FROM raft_cluster WHERE state = 'running'},
	3, 'all members are running again when the stall ends');

$stalls->strike($leader, 'app', 'raft_pg node', 'stall');
ok($leader = $stalls->await_writes, 'the main group leaves a server on which another one hangs')
  or die;
$stalls->end;

$cluster->catch_up;
$cluster->settle;
$stalls->strike($cluster->leader, 'app', 'raft_pg flusher', 'stall');
ok($stalls->await_writes,
	'the main group leaves a server on which another one cannot flush its log')
  or die;
$stalls->end;

# A leader's applier has only the entries that no session commits.
$cluster->catch_up;
$cluster->settle;
$former = $cluster->leader;
$stalls->strike($former, 'app', 'raft_pg applier', 'stall');
$cluster->value($former, q{SELECT raft_propose_async('for the applier')});
ok($leader = $stalls->await_writes, 'all groups leave a server on which an applier hangs') or die;
$stalls->end;

# --- a COMMIT without a majority ---

$cluster->catch_up;
$cluster->settle;
$leader = $cluster->leader;
my $client = $cluster->client($leader, user => 'shopper', ordinary => 1);
$client->run('BEGIN', 'INSERT INTO purchase DEFAULT VALUES');
$cluster->pause($_) foreach $cluster->others($leader);
my $error = $client->query('COMMIT')->{error};
$cluster->resume($_) foreach $cluster->others($leader);
like(
	"$error->{C} $error->{D}",
	qr/^08007 This node has lost its majority/,
	'a leader without a majority does not keep a COMMIT waiting');

# --- a node that is stopped: ten election timeouts, or a drain, would now exceed our patience ---

$cluster->configure([ $cluster->names ], election_timeout => '10s', drain_timeout => '10min');
$cluster->becomes(
	[ $cluster->names ],
	'SHOW raft_pg.election_timeout',
	'10s', 'all servers get the longer election timeout');
$leader = $stalls->await_writes;
$cluster->catch_up;
$client = $cluster->client($leader, user => 'shopper', ordinary => 1, dbname => 'postgres');
$client->run('BEGIN', 'SELECT 1');
$stalls->strike($leader, 'app', 'raft_pg node', 'stop');
ok($leader = $stalls->await_writes,
	'the main group follows another one without a long probation or drain')
  or die;
$stalls->end;

# --- index builds ---

$cluster->define(
	q{CREATE FUNCTION slow(id int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
		PERFORM pg_sleep(0.003) FROM pg_stat_get_activity(pg_backend_pid()) WHERE backend_type ~ '^raft_pg';
		RETURN id; END$$;
	CREATE TABLE item AS SELECT generate_series(1, 300) id; CREATE INDEX ON item (slow(id));
	CREATE TABLE other AS SELECT generate_series(1, 10000) id});
$cluster->settle;
$leader = $cluster->leader;

# Begins a switchover, and returns its session once that waits.
sub begin_switchover
{
	my $operator = $cluster->client($leader);
	my $pid      = $operator->value('SELECT pg_backend_pid()');

	$operator->send_query('SELECT raft_transfer_leadership()');
	$cluster->wait_for($leader,
		"SELECT 1 FROM pg_stat_activity WHERE pid = $pid AND wait_event_type = 'Extension'");
	return $operator;
}

my $job = $cluster->client($leader, ordinary => 1);
$job->run('REINDEX TABLE item');
my $operator = begin_switchover();
my (%outcomes, $plain);
$cluster->wait_until(
	'the end of the job',
	sub {
		my $outcome = RaftClient::code_of($job->query('REINDEX TABLE item'));
		$plain //= $cluster->outcome($leader, 'CREATE INDEX ON other (id)') if $outcome eq '40001';
		$outcomes{$outcome} = 1;
		$outcome =~ /57P01|lost/;
	});
ok($outcomes{'57P01'} || $outcomes{lost}, 'a leader finds a successor under endless REINDEX')
  or die;
ok($outcomes{40001}, 'the job is told to retry what would keep the successor busy');
isnt($plain, 'ok',
	'a job on a small table is told to retry too, since its index may take long all the same');
is(RaftDatabases::describe($operator->answer),
	'ok', 'a switchover succeeds beside a job that keeps building indexes');

# The session of the build is not held back, and the switchover waits for a transaction without a snapshot.
$cluster->catch_up;
$cluster->settle;
$leader = $cluster->leader;
$cluster->becomes(
	[ $cluster->names ],
	'SELECT count(*) FROM raft.indexes WHERE is_unbuilt',
	0, 'all indexes are built');
$client = $cluster->client($leader, user => 'shopper', ordinary => 1);
$client->run('BEGIN', 'SELECT 1');
$operator = begin_switchover();
is($cluster->outcome($leader, 'CREATE INDEX CONCURRENTLY ON other (id)'),
	'ok', 'CREATE INDEX CONCURRENTLY does not wait for the session of a switchover');
$client->run('COMMIT');
is(RaftDatabases::describe($operator->answer),
	'ok', 'a switchover succeeds after CREATE INDEX CONCURRENTLY');

done_testing();
