# Streams that are blocked by a lock give up before their peers connect again.  So however long the
# lock is held, the server has only a few backends per peer, and connections remain available for
# clients.

use strict;
use warnings;

use RaftCluster;
use Test::More;
use Time::HiRes qw(sleep);

use constant {
	ROUNDS => 7,    # connection attempts of each peer
					# one that is giving up, the next one, and another one for a slow machine
	MOST   => 3 };

my $cluster  = RaftCluster->new(settings => { 'raft_pg.connect_timeout' => '700ms' });
my $leader   = $cluster->start;
my ($locked) = $cluster->others($leader);
my @peers    = $cluster->others($locked);

my $locker = $cluster->client($locked);
$locker->query($_)
  foreach 'SET raft_pg.local_writes = on', 'BEGIN',
  'CREATE TABLE holds_a_lock (node_id integer REFERENCES raft.peers)';
my $watcher = $cluster->client($locked);
$watcher->query(
	q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity
	WHERE application_name LIKE 'raft_pg: % -> %'}
);

my (%attempts, %most);
my $enough = $cluster->wait_until(
	'attempts of each peer',
	sub {
		# After a reload they connect at once; otherwise the attempts would become rare.
		$cluster->node($_)->reload foreach @peers;
		foreach (1 .. 10)
		{
			my %now;
			my $rows = $watcher->query(
				q{SELECT application_name, pid, backend_start FROM pg_stat_activity
				WHERE application_name LIKE 'raft_pg: % -> %'})->{rows};
			foreach my $row (@$rows)
			{
				$now{ $row->[0] }++;
				$attempts{ $row->[0] }{"$row->[1] $row->[2]"} = 1;
			}
			foreach my $peer (keys %now)
			{
				$most{$peer} = $now{$peer} if $now{$peer} > ($most{$peer} // 0);
			}
			sleep 0.03;
		}
		return !grep { keys %{ $attempts{"raft_pg: $_ -> $locked"} // {} } < ROUNDS } @peers;
	});
ok($enough, 'while a lock is held, each peer tries ' . ROUNDS . ' times and more');
foreach my $peer (@peers)
{
	cmp_ok($most{"raft_pg: $peer -> $locked"} // 0,
		'<=', MOST, "never are there more than @{[MOST]} backends for $peer");
}
is( scalar(
		grep {
			(   $cluster->value($_,
					"SELECT link FROM pg_stat_raft_replication WHERE node = '$locked'") // ''
			) eq 'streaming'
		} @peers),
	0,
	'no peer has a stream to a node whose raft.peers is locked');

$locker->query('ROLLBACK');
ok($cluster->wait_leader, 'once the lock is gone all three follow one leader');
ok( $cluster->on_leader(q{SELECT raft_propose('after the lock'::text)}),
	'the group takes commands once the lock that blocked its streams is gone');
ok($cluster->wait_same_state, 'all nodes hold the same state after their streams were blocked');

done_testing();
