# kill -9 of the leader, of a follower, and of all three servers under load.  Afterwards every
# server has each acknowledged command once, at the index that the client was told.
#
# Not the README's set-up, because it tests the plain Raft interface: commands, in a group from
# raft_start().

use strict;
use warnings;

use RaftCluster;
use RaftLoad;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my $load    = RaftLoad->start($cluster, clients => 4);

ok($load->wait_progress(100), 'commands are acknowledged');

foreach my $round (1 .. ($ENV{RAFT_LONG} ? 4 : 1))
{
	$leader = $cluster->wait_leader;
	ok($cluster->kill9($leader), "round $round: the leader dies, and its processes with it");
	ok($load->wait_progress(50), 'two nodes acknowledge commands while the third is dead');
	$cluster->start_again($leader);
	ok($cluster->wait_leader, 'a killed node rejoins the group');

	my ($follower) = $cluster->others($cluster->wait_leader);
	ok($cluster->kill9($follower), "round $round: a follower dies");
	ok($load->wait_progress(50),   'two nodes acknowledge commands while the third is dead');
	$cluster->start_again($follower);
	ok($load->wait_progress(50), 'clients continue after a killed node has returned');

	ok($cluster->kill9($cluster->names), "round $round: all three die");
	$cluster->start_again($cluster->names);
	ok($load->wait_progress(50),
		'clients continue after all three servers were killed and restarted');
}

my $history = $load->stop;
ok($cluster->wait_same_state, 'all three nodes have the same rows');
RaftLoad::check($cluster, $history);
RaftLoad::check_the_check($cluster, 'a', $history);

done_testing();
