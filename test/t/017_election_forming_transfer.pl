# The first leader cannot record the members' logs during a leadership transfer.  It does so when the
# transfer has failed.  Node b is a fake that agrees to everything, but never campaigns.

use strict;
use warnings;

use RaftCluster;
use RaftFrame;
use RaftInjection;
use RaftPeer;
use Test::More;

# The fake may be slow to answer on a busy machine.
my $cluster = RaftCluster->new(
	nodes    => ['a'],
	settings => { 'raft_pg.connect_timeout' => '60s', 'raft_pg.election_timeout' => '4s' });
my $node = $cluster->node('a');
my $disk = RaftInjection->new($cluster, 'a');
my $peer = RaftPeer->new;

$cluster->start_servers;
$cluster->create_state;
my ($client, $stream) = map { $cluster->client('a') } 1, 2;
my $members = sprintf '{"a": "%s", "b": "%s"}', $cluster->conninfo('a'), $peer->conninfo;

$client->run('SELECT ' . $cluster->start_call('a', $members));
my $group = $client->value('SELECT group_id FROM raft.node');
$peer->accept_login;
$peer->answer_initial_member('b', $group, $node->pg_version->major);
my $log    = $peer->accept_stream->{log};
my $answer = RaftFrame::open_stream(
	$stream,
	RaftFrame::call($group, 'b', 'a'),
	RaftFrame::introduction(
		id            => 2,
		log           => 4711,
		recipient_log => $log,
		boot          => 1,
		incarnation   => 1));
$answer->{hello} or die $answer->{M};

# Grants a vote, or acknowledges all entries so far.  The type of a vote follows that of its request.
my $last = 0;

sub agree
{
	my ($frame) = @_;
	my $is_vote = grep { $frame->{type} == $_ } RaftFrame::PREVOTE, RaftFrame::VOTE;

	$last = $frame->{previous} + $frame->{n_entries} if $frame->{type} == RaftFrame::APPEND;

	# The first entry of the term is not committed while a cannot flush it.
	$disk->set('flushing', 'wait') if $frame->{type} == RaftFrame::VOTE;
	my %body =
	  $is_vote
	  ? (type => $frame->{type} + 1, body => [1])
	  : (
		type     => RaftFrame::ACCEPTED,
		match    => $last,
		received => $last,
		applied  => $last,
		room     => 1e6,
		priority => 1);
	return $stream->send_raw(
		RaftFrame::copy_data(
			RaftFrame::frame(
				group => $group,
				from  => 2,
				to    => 1,
				boot  => 1,
				%$frame{qw(term round)}, %body)));
}

sub agree_until_logged
{
	my ($text) = @_;

	return $cluster->wait_until(
		$text,
		sub {
			while (my $frame = $peer->receive_frame(0)) { agree($frame) }
			$node->log_contains($text);
		});
}

agree_until_logged('became leader') or die;
$client->send_query(q{SELECT raft_transfer_leadership('b')});
agree_until_logged('transfers the leadership to') or die;
ok(!$node->log_contains('group is formed'), 'a transfer can begin before the group is formed');
$disk->clear('flushing');
ok(agree_until_logged('group is formed'), 'a group is formed after a failed leadership transfer');

done_testing();
