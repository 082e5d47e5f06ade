# A node's published state can be outdated.  If its node worker, or its whole server, is stopped,
# the others elect another leader.  From then on raft_is_leader() returns true only there, whatever
# the stopped node has published before.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;

my $leadership =
  q{SELECT concat_ws(' ', raft_is_leader(), has_quorum, coalesce(raft_leader(), 'none'),
	coalesce(leader, 'none'), (SELECT bool_or(is_leader) FROM raft.members)) FROM raft_state()};

# Waits until one of these nodes leads in a higher term, without querying the other nodes.
sub wait_successor
{
	my ($term, @names) = @_;
	return $cluster->wait_until(
		"a successor among @names",
		sub {
			foreach my $name (@names)
			{
				return $name
				  if (
					$cluster->value($name,
						"SELECT raft_is_leader() AND (SELECT term FROM raft_state()) > $term")
					// '') eq 't';
			}
			return 0;
		});
}

# --- only the leader's node worker is stopped ---

my $term   = $cluster->state($leader)->{term};
my $worker = $cluster->worker($leader, 'node');
my $client = $cluster->client($leader);
is($client->value($leadership), "t t $leader $leader t", 'the leader says that it leads');

kill 'STOP', $worker;
my $successor = wait_successor($term, $cluster->others($leader));
is( $client->value($leadership),
	'f f none none f',
	'a leader whose node worker is stopped does not claim to lead once another does');
$cluster->eventually(
	'the state of a node whose worker is stopped is "stale"',
	sub { $client->value('SELECT state FROM raft_state()') eq 'stale' });
is($client->value('SELECT state FROM pg_stat_raft'),
	'stale', 'pg_stat_raft shows a node whose worker is stopped as stale');
is($client->value('SELECT role FROM raft_state()'),
	'leader', 'a stale node shows the last role that was known');
is($cluster->value($successor, 'SELECT raft_is_leader()'),
	't', 'raft_is_leader() is true on the successor of a stale leader');
kill 'CONT', $worker;
ok($cluster->wait_leader, "all follow one leader once the old leader's worker continues");
is($client->value('SELECT state FROM raft_state()'),
	'running', 'the state is "running" again once the node worker continues');

# --- a follower's node worker is stopped ---

$leader = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);
$worker = $cluster->worker($follower, 'node');
$client = $cluster->client($follower);
kill 'STOP', $worker;
$cluster->eventually(
	'a follower whose worker stands still knows no leader after a while',
	sub {
		$client->value('SELECT raft_leader() IS NULL AND NOT has_quorum FROM raft_state()') eq 't';
	});
kill 'CONT', $worker;
ok($cluster->wait_leader, "all follow one leader once a follower's worker continues");

# --- the whole server is stopped, and its sessions continue first ---

$leader = $cluster->wait_leader;
$term   = $cluster->state($leader)->{term};
$worker = $cluster->worker($leader, 'node');
$client = $cluster->client($leader);
$client->value($leadership);
$cluster->pause($leader);
$successor = wait_successor($term, $cluster->others($leader));
ok($successor, 'a server stands still: another leads');
$client->send_query($leadership);
kill 'CONT', grep { $_ != $worker } @{ $cluster->{paused}{$leader} };
is( $client->answer->{rows}[0][0],
	'f f none none f',
	'a session that wakes up before the node worker does not call it the leader');
$cluster->resume($leader);
ok($cluster->wait_leader, 'all follow one leader');

done_testing();
