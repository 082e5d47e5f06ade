# A disk that hangs for a while: the leader keeps its leadership and continues to send heartbeats, a
# follower continues to respond, and nothing is acknowledged before it is on disk.  After
# raft_pg.disk_timeout another node takes over the leadership.
#
# Needs a real file system: test/run does not put its servers into memory.

use strict;
use warnings;

use RaftCluster;
use RaftDisk;
use RaftShorthand qw(configure);
use Test::More;

my $cluster = RaftCluster->new(
	settings => {
		'raft_pg.election_timeout'   => '1s',
		'raft_pg.heartbeat_interval' => '50ms',
		'raft_pg.disk_timeout'       => '10min' });
my $disk = RaftDisk->new($cluster);

my $leader = $disk->start;
my ($follower, $other) = $cluster->others($leader);
my $term   = $cluster->state($leader)->{term};
my $client = $cluster->client($leader);

# Number of messages that this node has received from its peers; each answers one of the leader's.
sub messages
{
	my ($name) = @_;
	return $cluster->value($name, 'SELECT messages_received FROM pg_stat_raft');
}

# Waits for as many messages as arrive in three election timeouts.
sub wait_heartbeats
{
	my ($name) = @_;
	my $begin = messages($name);
	return $cluster->wait_until("heartbeats at $name", sub { messages($name) >= $begin + 120 });
}

# --- the leader's disk ---

foreach my $round (1 .. 3)
{
	$disk->stop($leader);
	$client->send_query("SELECT raft_propose('slow disk $round'::text)");
	ok($disk->wait_stuck($leader), "round $round: the leader's disk stands still");
	ok(wait_heartbeats($leader),   'a leader whose disk hangs sends heartbeats and gets answers');
	is( $cluster->value(
			$leader,
			"SELECT count(*) FROM pg_stat_activity
			WHERE query LIKE '%slow disk%' AND pid <> pg_backend_pid() AND state = 'active'"
		),
		1,
		'a leader whose disk hangs acknowledges no command');
	is($cluster->state($leader)->{role},
		'leader', 'a leader keeps leading while its disk hangs briefly');
	$disk->go_on($leader);
	ok(!$client->answer->{error}, 'a command is applied when the slow disk has written it');
}
is($cluster->state($leader)->{term}, $term, "a leader's slow disk causes no new term");

# A command that is queued behind a stuck write has not been appended, and its timeout error says
# so.
$disk->stop($leader);
$client->send_query("SELECT raft_propose('first'::text)");
$disk->wait_stuck($leader);
my $queued = $cluster->client($leader);
is($queued->query("SELECT raft_propose('second'::text, '100 ms')")->{error}{C},
	'57P03', 'a command that is queued behind a hanging write times out as not appended');
$disk->go_on($leader);
ok(!$client->answer->{error}, 'the command of a hanging write is applied when the disk continues');

# --- a follower's disk ---

$disk->stop($follower);
my $index = $cluster->propose($leader, 'without this follower');
ok($index,                       "a follower's disk stands still: the others continue");
ok($disk->wait_stuck($follower), "a follower's disk is seen to be stuck");
ok(wait_heartbeats($leader),     'a follower that waits for its disk answers heartbeats');
cmp_ok($cluster->state($follower)->{applied_index},
	'<', $index, 'a follower applies nothing that is not on its disk');
is( $cluster->value(
		$leader,
		"SELECT match_index < $index FROM pg_stat_raft_replication WHERE node = '$follower'"),
	't',
	'a follower acknowledges nothing that is not on its disk');
$disk->go_on($follower);
ok($cluster->wait_same_state, 'a follower catches up when its disk continues');

# --- the process that waits for the disk ---

sub flusher_of { return $cluster->process_titled($_[0], 'raft_pg flusher'); }

my $flusher = flusher_of($leader);
ok($flusher, 'the flusher is a process of its own');
kill 'TERM', $flusher;
$cluster->eventually(
	'a terminated flusher is replaced',
	sub {
		my $pid = flusher_of($leader);
		$pid && $pid != $flusher;
	});
ok($cluster->on_leader(q{SELECT raft_propose('with the new one'::text)}),
	'the group continues after a flusher was terminated');
is($cluster->state($leader)->{term},
	$term, "neither a follower's slow disk nor a new flusher causes a new term");
ok($cluster->wait_same_state, 'all three nodes have the same rows');

# --- a disk that is stuck for good ---

configure($_, 'raft_pg.disk_timeout', '500ms') foreach $cluster->names;
$disk->stop($leader);
$client->send_query("SELECT raft_propose('on a stuck disk'::text)");
my $next = $cluster->wait_leader($follower, $other);
ok($next && $next ne $leader,
	'a disk that is stuck for longer than raft_pg.disk_timeout: another node leads');
ok($cluster->propose($next, 'with the new leader'),
	'the successor of a leader with a stuck disk takes commands');
isnt($cluster->state($leader)->{role},
	'leader', 'a leader whose disk hangs for too long steps down');
$disk->go_on($leader);
my $answer = $client->answer;
like($answer->{error}{C} // 'none',
	qr/^(?:none|08007|40001)$/, 'a proposer on a leader with a stuck disk gets no false answer');
ok($cluster->wait_same_state, 'a leader whose disk was stuck follows when it is back');
is( $cluster->value($next, q{SELECT count(*) FROM commands WHERE command = 'on a stuck disk'}) > 0
	? 'none'
	: '40001',
	$answer->{error}{C} // 'none',
	'the answer to that proposer agrees with what the group has applied'
) if ($answer->{error}{C} // '') ne '08007';

done_testing();
