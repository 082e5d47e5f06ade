# Sockets that take only a part of what they are given, or nothing: no stream breaks, no command
# is lost or doubled.  And a peer that reads nothing for a while holds up nobody.
# "make check-long" continues for longer.

use strict;
use warnings;

use RaftCluster;
use RaftLoad;
use RaftPreload;
use Test::More;

my $rounds  = $ENV{RAFT_LONG} ? 30 : 2;
my $cluster = RaftCluster->new(settings => { 'raft_pg.election_timeout' => '2s' });
my $leader  = do { local $ENV{LD_PRELOAD} = RaftPreload::compile('socket'); $cluster->start };

# How often a node's streams were opened.
sub connects
{
	return $cluster->value($leader, 'SELECT sum(connects) FROM pg_stat_raft_replication');
}

# Commands of some hundred kilobytes, several at a time: more than a socket takes at once.
sub propose_large
{
	my @clients = map { $cluster->client($leader) } 1 .. 4;
	my $refused = 0;

	$_->send_query(q{SELECT raft_propose(convert_to(repeat('0123456789abcdef', 16384), 'UTF8'))})
	  foreach @clients;
	foreach my $client (@clients)
	{
		my $answer = $client->answer;
		$refused++ if $answer->{error} || $answer->{lost};
		$client->close;
	}
	return $refused;
}

my $load       = RaftLoad->start($cluster, clients => 3, names => [$leader], pause => 0.005);
my $connects   = connects();
my ($follower) = $cluster->others($leader);
my ($refused, $progress) = (0, 0);
foreach my $round (1 .. $rounds)
{
	$refused += propose_large();
	$progress++ if $load->wait_progress(50);
	$cluster->pause($follower);
	$refused += propose_large() foreach 1 .. 4;
	$progress++ if $load->wait_progress(50);
	$cluster->resume($follower);
	$progress++ if $cluster->wait_applied($cluster->state($leader)->{last_index}, $follower);
}
is($refused, 0, 'large commands are applied');
is( $progress,
	3 * $rounds,
	'small commands are applied while a peer reads nothing, and that peer then catches up');
is($cluster->wait_leader, $leader,   'short writes cause no change of leader');
is(connects(),            $connects, 'short writes break no stream');

my $history = $load->stop;
ok($cluster->wait_same_state, 'all three nodes have the same rows');
RaftLoad::check($cluster, $history);

done_testing();
