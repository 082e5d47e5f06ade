# Groups restart automatically after a restart of all servers, after a crash of a backend, and after
# a crash of a worker.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;

$cluster->propose($leader, "before $_") foreach 1 .. 10;
ok($cluster->wait_same_state, 'all three hold the same');
my $digest = $cluster->digest('a');

foreach my $mode (qw(fast immediate))
{
	$cluster->node($_)->stop($mode) foreach $cluster->names;
	$cluster->node($_)->start foreach $cluster->names;
	$leader = $cluster->wait_leader;
	ok($leader,
		"all servers were stopped ($mode) and started: the group is there, without a raft_start()");
	ok($cluster->wait_same_state, 'all three hold the same');
	is($cluster->digest('a'), $digest, 'a restart loses no command, and applies none twice');
}

# When a process crashes, PostgreSQL resets its shared memory and runs crash recovery.
my $node    = $cluster->node($leader);
my $backend = $cluster->client($leader);
my $pid     = $backend->value('SELECT pg_backend_pid()');
kill 'KILL', $pid;
ok( $cluster->wait_until(
		'the server to recover',
		sub { !RaftCluster::alive($pid) && $cluster->wait_leader }),
	'a backend of the leader was killed: the server recovers and the group is there again');
ok( $cluster->on_leader("SELECT raft_propose('after the backend'::text)"),
	'the group takes commands after a backend of the leader was killed');

foreach my $worker (qw(node applier))
{
	$leader = $cluster->wait_leader;
	$pid    = $cluster->value($leader,
		"SELECT pid FROM pg_stat_activity WHERE backend_type ILIKE 'raft%$worker%'");
	ok($pid, "the $worker worker shows in pg_stat_activity");
	kill 'TERM', $pid;
	ok( $cluster->wait_until(
			"another $worker worker",
			sub {
				my $other = $cluster->value($leader,
					"SELECT pid FROM pg_stat_activity WHERE backend_type ILIKE 'raft%$worker%'");
				return $other && $other != $pid;
			}),
		'a terminated worker is replaced');
	ok($cluster->on_leader("SELECT raft_propose('after the $worker'::text)"),
		'the group takes commands');
}
ok($cluster->wait_same_state, 'all three hold the same');

# A group that was stopped by raft_stop() remains stopped after a restart.
my ($stopped) = $cluster->others($cluster->wait_leader);
$cluster->node($stopped)->safe_psql('postgres', 'SELECT raft_stop()');
$cluster->node($stopped)->restart;
is( $cluster->value(
		$stopped, "SELECT count(*) FROM pg_stat_activity WHERE backend_type ILIKE 'raft%node%'"),
	0,
	'after raft_stop() and a restart the group does not run');
$cluster->start_groups($stopped);
ok($cluster->wait_leader,     'raft_start() with the same members lets it rejoin');
ok($cluster->wait_same_state, 'a node that rejoins gets what it has missed');

done_testing();
