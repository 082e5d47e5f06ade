# A node that joins begins with a snapshot of another member's state.  Until it is led, it knows the
# group from that snapshot only, and listens only to callers that prove their membership.

use strict;
use warnings;

use RaftCluster;
use RaftFrame;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => ['d'],
	settings => { 'raft_pg.member_options' => 'user=courier' });
my $leader = $cluster->start;
my $group  = $cluster->value('a', 'SELECT group_id FROM pg_stat_raft');
$cluster->start_spares('d');
$cluster->node('d')->safe_psql('postgres', 'CREATE ROLE courier LOGIN REPLICATION');

my $stop = RaftInjection->new($cluster, 'd');
$stop->set('opening', 'wait');
$cluster->node('d')->safe_psql('postgres', $cluster->join_statement('d', $leader));
ok($stop->wait_reached('opening'), 'a node joins');
my $proof = $cluster->value('d', 'SELECT log_id FROM raft.node');
$cluster->node($_)->stop('immediate') foreach qw(a b);
$stop->clear('opening');
ok($cluster->wait_state('d', state => 'running'),
	'a joining node runs before anybody has sent it anything');

sub call_as
{
	my ($name, $id, %proof) = @_;
	my $client = $cluster->client('d', user => 'courier', timeout => 30);
	my $answer = RaftFrame::open_stream(
		$client,
		RaftFrame::call($group, $name, 'd'),
		RaftFrame::introduction(
			id          => $id,
			log         => 4711,
			boot        => 1,
			incarnation => 1,
			last        => 10,
			term        => 10,
			%proof));

	$client->close;
	return $answer;
}

like(
	call_as('a', 1)->{M},
	qr/has not proved that it is a member/,
	'a caller that knows only the name of a member is refused');
like(
	call_as('a', 1, recipient_log => $proof)->{M},
	qr/different log/,
	'a joining node refuses a caller that does not have the log of the member that it names');
ok(call_as('x', 9, recipient_log => $proof)->{hello},
	'a caller that knows the log of this node may have joined later');

# Longer than any election timeout.
sleep 2;
is($cluster->state('d')->{state}, 'running', 'a joining node keeps waiting for its leader');

done_testing();
