# All members are needed to form a group: until the configuration records their logs, there is no
# leader while one of them is down, and a member may be created again.  After that two of three are
# enough, and a member that has lost its log is refused, even by one that it has never connected to.

use strict;
use warnings;

use RaftCluster;
use RaftFrame;
use Test::More;

my $cluster = RaftCluster->new(
	proxy          => 1,
	reuse_sessions => 1,
	settings       => { 'raft_pg.max_log_size' => '1MB' });

sub never_led
{
	my ($when, @names) = @_;
	is($cluster->value($_, 'SELECT coalesce(leaderships, 0) FROM pg_stat_raft'),
		0, "$_ never led, $when")
	  foreach @names;
	return;
}

# Checks what a and b, and a client of a, are told while they wait for c.
sub wait_for_third
{
	my ($why) = @_;

	ok( $cluster->wait_state($_, reason => qr/^the group is being formed: node "c" $why/),
		"two of three have met: $_ says that the group is being formed, and who is awaited"
	) foreach qw(a b);
	my $refused = $cluster->client('a')->query(q{SELECT raft_propose('too early'::text, '1s')});
	is($refused->{error}{C}, '57P03', 'a group that is not formed yet takes no command');
	like(
		$refused->{error}{D},
		qr/was not appended\.  .*[Tt]he group is being formed: node "c" /,
		'the error of a group that is not formed yet names the missing node');
	like(
		$refused->{error}{H},
		qr/All members have to be running and reachable once/,
		'the error of a group that is not formed yet says what to do');
	never_led('without the third', qw(a b));
	return;
}

sub one_member_is_down
{
	# Connections from c to b are refused, so b does not learn which log c has.
	$cluster->proxy->command('reset', 'c', 'b');
	$cluster->start_servers;
	$cluster->create_state;
	$cluster->start_groups(qw(a b));

	# The others run once c has said that it is empty.  It does not, since it cannot ask them.
	wait_for_third('has not been started');
	$cluster->proxy->command('reset', 'c', 'a');
	$cluster->start_groups('c');
	return wait_for_third('refuses this node');
}

# An older group with the same id may still have our addresses in its configuration.
sub older_group_calls
{
	my $group  = $cluster->value('a', 'SELECT group_id FROM raft.node');
	my $id     = $cluster->value('a', q{SELECT node_id FROM raft.members WHERE node = 'c'});
	my $answer = RaftFrame::open_stream(
		$cluster->client('a'),
		RaftFrame::call($group, 'c', 'a'),
		RaftFrame::introduction(
			id            => $id,
			log           => 4711,
			recipient_log => 4712,
			boot          => 1,
			incarnation   => 1));

	like(
		$answer->{M},
		qr/has not proved that it is a member/,
		'a group that is being formed refuses a namesake of an initial member that expects another log');
	return;
}

sub one_member_is_created_again
{
	my $met = $cluster->wait_for('a', 'SELECT log_id FROM raft.peers');

	is($cluster->value('a', 'SELECT count(*) FROM raft.peers'),
		1, 'an initial member records the log of another one that it has met');
	$cluster->create_again('b');
	$cluster->start_groups('b');
	$cluster->eventually(
		'an initial member accepts the new log of one that was created again before the group was formed',
		sub { ($cluster->value('a', 'SELECT log_id FROM raft.peers') // $met) ne $met });
	return;
}

sub group_is_formed
{
	$cluster->proxy->command('heal', 'c', 'a');
	$cluster->start_groups('c');
	my $leader = $cluster->wait_leader;
	ok($leader, 'a leader is elected once all three initial members have met');
	isnt($leader, 'b', 'the first leader is a node that can hear all others');
	$cluster->set_apply;
	ok($cluster->wait_same_state, 'a newly formed group takes commands');

	# A node that c has refused while it started says so until it has connected again.
	# The leader may also warn that its followers, whose link is cut, could not replace it.
	my $warning = qr/no other member could take over: [^;]*no majority without the leader\./;
	ok( $cluster->wait_state('a', reason => qr/^($warning)?$/),
		'a has no trouble, except with the link that is cut');
	ok($cluster->wait_state('b', reason => qr/^$/), 'b has no trouble');
	ok( $cluster->wait_state('c', reason => qr/^(node "b" [^;]*)?$/),
		'c reports no trouble, except with the link that is cut');
	is( $cluster->value(
			'b',
			"SELECT count(*) FROM raft.peers p JOIN raft.members m USING (node_id) WHERE m.node = 'c'"
		),
		0,
		'an initial member has no record of one that has never connected to it');
	is( $cluster->value(
			'a', q{SELECT string_agg(kind, ' ' ORDER BY index) FROM raft.log
			WHERE kind NOT IN ('no-op', 'transaction')}),
		'configuration configuration add-table set-apply',
		'the logs were named once, before the first command');

	$cluster->node('c')->stop;
	ok($cluster->wait_leader(qw(a b)),
		'two of three nodes elect a leader once the group is formed');
	ok( $cluster->on_leader(q{SELECT raft_propose('acknowledged'::text)}, qw(a b)),
		'two of three nodes take commands once the group is formed');
	$cluster->node('a')->stop;
	return;
}

sub one_member_loses_its_log
{
	$cluster->node('c')->start;
	$cluster->create_again('c');
	$cluster->proxy->heal_all;
	$cluster->start_groups('c');
	ok($cluster->wait_state('c', reason => qr/group was formed with another log of node "c"/),
		'a member that never met c keeps it from creating another log');
	is($cluster->value('b', 'SELECT count(*) FROM raft.peers'),
		1, 'a member does not record the new log of a node that has lost its first one');
	never_led('with an empty log', 'c');

	$cluster->node('a')->start;
	ok($cluster->wait_leader(qw(a b)), 'the two that have their logs elect a leader');
	ok($cluster->wait_same_state(qw(a b)),
		'the two nodes that have their logs hold the same state');
	is($cluster->value('b', q{SELECT count(*) FROM commands WHERE command = 'acknowledged'}),
		1, 'the two remaining nodes have what was acknowledged');
	return;
}

one_member_is_down();
older_group_calls();
one_member_is_created_again();
group_is_formed();
one_member_loses_its_log();

done_testing();
