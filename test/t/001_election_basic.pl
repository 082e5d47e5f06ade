# Elections among three servers: there is one leader, a new one if it dies, and none without
# a majority.
#
# Not the README's set-up, because it tests the plain Raft interface: commands, in a group from
# raft_start().

use strict;
use warnings;

use RaftCluster;
use Test::More;

# Use a long timeout, so that a slow machine does not look like a lost leader.
my $cluster =
  RaftCluster->new(reuse_sessions => 1, settings => { 'raft_pg.election_timeout' => '1s' });
my $leader = $cluster->start;
ok($leader, 'three servers elect a leader');

my $term = $cluster->state($leader)->{term};
cmp_ok($term, '>=', 1, 'the first leader has a term of at least 1');
foreach my $name ($cluster->names)
{
	is($cluster->value($name, 'SELECT raft_leader()'), $leader, "$name knows the leader");
	is( $cluster->value($name, 'SELECT raft_is_leader()'),
		$name eq $leader ? 't' : 'f',
		"$name knows whether it leads");
}

# Pre-vote (§9.6 of the dissertation): a node that was away does not disrupt the leader.
my ($away) = $cluster->others($leader);
ok($cluster->kill9($away), 'a follower dies');
$cluster->start_again($away);
is($cluster->wait_leader,          $leader, 'a follower that returns finds the same leader');
is($cluster->state($away)->{term}, $term,   'a follower that returns causes no new term');

# If only the connection to the leader breaks, its followers keep following it.  Long heartbeat
# intervals give a slow machine the time to send one before two are missing.
my %slow = ('heartbeat_interval' => '500ms', 'election_timeout' => '5s');
foreach my $name ($cluster->names)
{
	$cluster->value($name, "ALTER SYSTEM SET raft_pg.$_ = '$slow{$_}'") foreach sort keys %slow;
	$cluster->value($name, 'SELECT pg_reload_conf()');

	# A reload is asynchronous.  The barrier returns after the node worker has had another turn.
	$cluster->wait_for($name,
		"SELECT current_setting('raft_pg.heartbeat_interval') = '$slow{heartbeat_interval}'");
	$cluster->value($name, 'SELECT raft_barrier()');
}

# Waits until both followers have a stream to the leader other than these; returns the process ids.
# A backend that was told to end is still listed for a moment.
sub new_streams
{
	my ($ended) = @_;

	return $cluster->wait_for(
		$leader, "SELECT array_agg(pid) FROM pg_stat_activity
				WHERE query LIKE 'Raft stream of %' AND pid <> ALL ('$ended') HAVING count(*) = 2");
}

my $streams = new_streams('{}');
for my $round (1 .. 5)
{
	$cluster->value($leader, "SELECT pg_terminate_backend(unnest('$streams'::int[]))");
	$streams = new_streams($streams) or last;
}
ok($streams, 'the streams to the leader are ended five times, and come back');
is($cluster->state($leader)->{term}, $term, 'ending the streams to the leader does not depose it');
foreach my $name ($cluster->names)
{
	$cluster->value($name, "ALTER SYSTEM RESET raft_pg.$_") foreach sort keys %slow;
	$cluster->value($name, 'SELECT pg_reload_conf()');
}

ok($cluster->kill9($leader), 'the leader dies');
my @left = $cluster->others($leader);
my $next = $cluster->wait_leader(@left);
ok($next, 'the followers of a dead leader elect a successor');
cmp_ok($cluster->state($next)->{term}, '>', $term, 'a successor has a higher term');
$cluster->start_again($leader);
ok($cluster->wait_leader, 'the old leader returns and all agree on one');
is($cluster->state($leader)->{role}, 'follower', 'an old leader that returns is a follower');

# Check quorum: an isolated leader must step down.
$leader = $cluster->wait_leader;
ok($cluster->kill9($cluster->others($leader)), 'both followers die');
$cluster->eventually('a leader without a majority steps down',
	sub { ($cluster->state($leader)->{role} // 'leader') ne 'leader' });
ok(!$cluster->state($leader)->{has_quorum},
	'a leader without a majority says that it has no quorum');

$cluster->start_again(($cluster->others($leader))[0]);
ok($cluster->wait_leader($leader, ($cluster->others($leader))[0]),
	'two of three nodes elect a leader');
$cluster->start_again(($cluster->others($leader))[1]);
ok($cluster->wait_leader,     'the third node joins the two that have elected a leader');
ok($cluster->wait_same_state, 'all hold the same in the end');

done_testing();
