# A node that has slept through changes of the members is led by nodes that it has never heard of.
# It listens to any caller that knows its log, and answers where the caller says that it can be
# reached.  Without this proof a caller is refused, whatever else it knows, and each wrong guess
# takes time.
#
# The test is the rest of the group: it also sends configurations, so that peers come, move and go.

use strict;
use warnings;

use RaftCluster;
use RaftFrame;
use RaftPeer;
use RaftInjection;
use Test::More;
use Time::HiRes qw(time);

my $cluster = RaftCluster->new(settings => { 'raft_pg.member_options' => 'user=courier' });
my $leader  = $cluster->start;
$cluster->define('CREATE ROLE courier LOGIN REPLICATION');
ok($cluster->wait_same_state, 'three nodes hold the same');
my ($asleep, $other) = $cluster->others($leader);
my %id =
  map { $_ => $cluster->value($leader, "SELECT node_id FROM raft.members WHERE node = '$_'") }
  $cluster->names;
my $group = $cluster->value($leader, 'SELECT group_id FROM pg_stat_raft');
my $proof = $cluster->value($leader, "SELECT log_id FROM raft.peers WHERE node_id = $id{$asleep}");
my $call  = RaftFrame::call($group, 'd', $asleep);

# From now on, only the test changes the term.
$cluster->value($asleep, q{ALTER SYSTEM SET raft_pg.election_timeout = '300s'});
$cluster->value($asleep, 'SELECT pg_reload_conf()');

# The rest of the group is gone for this one.
$cluster->node($_)->stop foreach $leader, $other;
my $before = $cluster->state($asleep);
my $term   = $before->{term} + 5;

# A node of the test's own, that no configuration here names.
my $peer = RaftPeer->new;
my %self = (
	id          => 77,
	log         => 4711,
	boot        => 1,
	incarnation => 1,
	last        => 100,
	term        => $term,
	place       => $peer->conninfo);

sub introduce
{
	my (%change) = @_;
	my $client   = $cluster->client($asleep, user => $change{user} // 'courier', timeout => 30);
	my $answer   = RaftFrame::open_stream(
		$client,
		$change{call} // $call,
		RaftFrame::introduction(%self, %change));
	return ($answer, $client);
}

# --- a role that may open streams, and knows nothing ---

my $log_of_leader =
  $cluster->value($asleep, "SELECT log_id FROM raft.peers WHERE node_id = $id{$leader}");
foreach my $case (
	[ 'a stranger'             => {} ],
	[ 'a stranger who guesses' => { recipient_log => $proof + 1 } ],
	[   "the leader's name and number" =>
		  { id => $id{$leader}, call => RaftFrame::call($group, $leader, $asleep) } ],
	[   "the leader's log" => {
			id   => $id{$leader},
			log  => $log_of_leader,
			call => RaftFrame::call($group, $leader, $asleep) } ],
	[ 'the log of another member for proof' => { recipient_log => $log_of_leader } ])
{
	my ($what, $change) = @$case;
	my ($answer) = introduce(%$change);

	is($answer->{C}, '42501', "$what is refused");
	like(
		$answer->{M},
		qr/has not proved that it is a member of this Raft group/,
		'a caller without proof of its membership is told so');
	is(join(' ', map { $_ // '' } @$answer{qw(M D H)}) =~ /\Q$proof\E/ ? 1 : 0,
		0, 'the refusal of a caller does not reveal the proof of membership');
}
my $begin = time;
introduce(recipient_log => $proof ^ 1) foreach 1 .. 3;
cmp_ok(time - $begin, '>=', 3 * 0.9, "each wrong guess of a log's id costs the caller a second");
is($cluster->state($asleep)->{term},
	$before->{term}, 'callers without proof of membership do not change the term');
is($cluster->value($asleep, "SELECT count(*) FROM raft.peers WHERE node_id = $self{id}"),
	0, 'callers without proof of membership are not recorded');
is($peer->calls, 0, 'callers without proof of membership are not called back');
is( $cluster->value(
		$asleep, "SELECT string_agg(incoming_error, ' ') FROM pg_stat_raft_replication"),
	undef,
	'no member is blamed for the streams of strangers');

# --- who has the proof ---

my $round = 1;
my ($answer, $stream) = introduce(recipient_log => $proof);
ok($answer->{hello}, "an unknown caller that knows the id of this node's log is accepted");

# An append of the guest: behind which entry, what is committed, and a record.
sub append
{
	my ($previous, $previous_term, $commit, @records) = @_;

	return $stream->send_raw(
		RaftFrame::copy_data(
			RaftFrame::frame(
				group         => $group,
				from          => 77,
				to            => $id{$asleep},
				boot          => 1,
				term          => $term,
				type          => RaftFrame::APPEND,
				round         => $round++,
				previous      => $previous,
				previous_term => $previous_term,
				commit        => $commit,
				n_entries     => scalar @records,
				records       => "@records")));
}
my @last = @$before{qw(last_index term)};
ok(append(@last, $last[0]),
	"an unknown member that knows this node's log can send a heartbeat of a later term");
my $introduction = $peer->accept_stream;
is($introduction->{recipient},
	'd', 'an unknown member is dialled at the address that it gives, by its name');
is($introduction->{recipient_log}, 4711,   "the call to an unknown member names that member's log");
is($introduction->{log},           $proof, "the call to an unknown member proves the caller's log");
$cluster->eventually(
	'a node takes the later term of an unknown member',
	sub { $cluster->state($asleep)->{term} == $term });

my $reply;
$cluster->eventually(
	'the heartbeats of an unknown member are answered',
	sub {
		append(@last, $last[0]);
		$reply = $peer->receive_frame(1);
		return $reply && $reply->{type} == RaftFrame::ACCEPTED;
	});
is_deeply(
	[ @$reply{qw(from to term)} ],
	[ $id{$asleep}, 77, $term ],
	'the answer to a heartbeat has the right sender, recipient and term');

# It has an entry to give as well.
my $next   = $last[0] + 1;
my $record = RaftFrame::record(
	index => $next,
	term  => $term,
	data  => 'from a leader that this node does not know');
append(@last, $next, $record);
ok($cluster->wait_applied($next, $asleep), 'an entry of an unknown leader is applied');

# --- a member that has moved ---

my ($boot, $incarnation) =
  map { $cluster->value($asleep, "SELECT $_ FROM raft.peers WHERE node_id = $id{$leader}") }
  qw(boot_count incarnation);
my $home = RaftPeer->new;
my ($taken, $moved) = introduce(
	recipient_log => $proof,
	id            => $id{$leader},
	log           => $log_of_leader,
	boot          => $boot,
	incarnation   => $incarnation,
	last          => 1000000,
	place         => $home->conninfo,
	call          => RaftFrame::call($group, $leader, $asleep));
ok($taken->{hello}, 'a member comes back from another place than the configuration has');
$introduction = $home->accept_stream;
is($introduction->{recipient}, $leader, 'a member that has moved is dialled at its new address');
is($introduction->{recipient_log},
	$log_of_leader, "the call to a member that has moved names that member's log");

# --- its configurations ---

my $index = $next;

# Sends a configuration as the next entry, after all that precede it are committed.
sub configure
{
	my (@members) = @_;
	my $entry = RaftFrame::record(
		index => $index + 1,
		term  => $term,
		kind  => 2,
		data  => RaftFrame::configuration(@members));

	append($index, $term, $index + 1, $entry);
	return $cluster->wait_applied(++$index, $asleep);
}

sub members
{
	return $cluster->value(
		$asleep,
		q{SELECT string_agg(node || ' ' || coalesce(link, '-'), ', ' ORDER BY node)
		FROM pg_stat_raft_replication}
	);
}

my $learner     = RaftPeer->new;
my %self_member = (
	id    => $id{$asleep},
	name  => $asleep,
	log   => $proof,
	place => $cluster->value($asleep, "SELECT conninfo FROM raft.members WHERE node = '$asleep'"));
my %guest_member = (id => 77, name => 'd', log => 4711, place => $peer->conninfo);
ok( configure(
		\%self_member,
		\%guest_member,
		{   id    => RaftFrame::HIGHEST_ID,
			name  => 'e',
			log   => 815,
			flags => 4,
			place => $learner->conninfo }),
	'an unknown leader can send a configuration without the former members');
$introduction = $learner->accept_stream;
is($introduction->{recipient}, 'e', 'the new node is dialled');
is($introduction->{recipient_log},
	815, "the call to a node of a new configuration names that node's log");
$cluster->eventually('a node has streams to exactly the members of its newest configuration',
	sub { members() eq 'd streaming, e streaming' });
ok($peer->is_open && !$peer->calls, 'the stream to the guest is still the same');

my $elsewhere = RaftPeer->new;
ok( configure(\%self_member, { %guest_member, place => $elsewhere->conninfo }),
	'a configuration is applied that removes one member and moves another');
is($elsewhere->accept_stream->{recipient},
	'd', 'a member is dialled at the address that the next configuration gives it');
ok(!$peer->is_open, "the stream to a member's old address is closed");
$cluster->eventually('the stream to the one that was removed ends', sub { !$learner->is_open });

# The fake peer answers no keepalives, so its own stream may have ended by now, too.
like(members(), qr/^d \w+$/, 'a removed member disappears from pg_stat_raft_replication');

# --- a configuration that is undone removes nobody ---

my %learner = (id => 88, name => 'f', log => 816, flags => 4, place => $learner->conninfo);
ok(configure(\%self_member, { %guest_member, place => $elsewhere->conninfo }, \%learner),
	'a configuration with a further learner is applied');
my $stop = RaftInjection->new($cluster, $asleep);
$stop->set('judging_removal', 'wait');
append(
	$index, $term, $index,
	RaftFrame::record(
		index => $index + 1,
		term  => $term,
		kind  => 2,
		data  =>
		  RaftFrame::configuration(\%self_member, { %guest_member, place => $elsewhere->conninfo }))
);
$cluster->eventually('an uncommitted configuration without that learner takes effect',
	sub { members() !~ /f/ });
my $caller = $cluster->client($asleep, user => 'courier', timeout => 30);
$caller->send_query('CALL raft.stream(' . RaftFrame::call($group, 'f', $asleep) . ')');
is(($caller->receive)[0], 'W', 'a learner whose removal is not committed can call');
$caller->send_raw(
	RaftFrame::copy_data(
		RaftFrame::introduction(
			%learner,
			boot          => 1,
			incarnation   => 1,
			last          => 100,
			term          => $term,
			recipient_log => $proof)));
ok($stop->wait_reached('judging_removal'),
	'a caller that the newest configuration does not have is checked for its removal');
my $undone = $term++;
append($index, $undone, $index + 1,
	RaftFrame::record(index => $index + 1, term => $term, data => 'in its place'));
ok($cluster->wait_applied($index + 1, $asleep), 'a later leader replaces the uncommitted removal');
$stop->clear('judging_removal');
is(($caller->receive)[0], 'd',
	'a learner whose removal was undone is not told that it was removed');

ok(!$cluster->node($asleep)->log_contains('was terminated by signal|PANIC'), 'no process crashed');

done_testing();
