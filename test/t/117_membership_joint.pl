# A joint configuration that cannot commit, because a node of the new majority is down: what other
# changes, the waiting session and raft_recover() do, and what the leader does if that node returns
# without entries that it has acknowledged.

use strict;
use warnings;

use RaftCluster;
use RaftFrame;
use RaftInjection;
use RaftPeer;
use RaftShorthand qw(run error error_of log_of);
use Test::More;

# A group of one needs no timeout to elect its leader, which then remains the leader.
my $cluster = RaftCluster->new(
	nodes    => ['a'],
	spares   => [qw(b c)],
	settings => { 'raft_pg.election_timeout' => '300s', 'raft_pg.wait_timeout' => '300s' });
$cluster->start;
$cluster->start_spares(qw(b c));
foreach my $name (qw(b c))
{
	run($name, $cluster->join_statement($name, 'a'));
	$cluster->set_names($cluster->names, $name);
	$cluster->wait_leader;
	$cluster->wait_until("$name to vote", sub { !defined $cluster->state('a')->{change} });
	$cluster->wait_same_state;
}

my $points  = RaftInjection->new($cluster, 'a');
my $remover = $cluster->client('a', timeout => 300);
my $pid     = $remover->value('SELECT pg_backend_pid()');
$points->set('enter_joint', 'wait');
$remover->send_query(q{SELECT raft_remove_node('c')});
$points->wait_reached('enter_joint');
$cluster->node('b')->stop('immediate');
my $configurations = q{SELECT max(index) FROM raft.log WHERE kind = 'configuration'};
my $requested      = $cluster->value('a', $configurations);
$points->clear('enter_joint');
$cluster->wait_until('the joint configuration',
	sub { $cluster->value('c', $configurations) > $requested });
$cluster->wait_for('a',
	"SELECT count(*) FROM pg_stat_raft_sessions WHERE pid = $pid AND waiting_for = 'members'");
my $joint = $cluster->value('a', $configurations);
$cluster->wait_until('its publication', sub { $cluster->state('a')->{last_index} >= $joint });

is_deeply(
	[ @{ error_of('a', q{SELECT raft_remove_node('b', '100 ms')}) }{qw(C D)} ],
	[ '55006', 'The group waits: node "c" leaves.' ],
	'a second change times out behind a joint configuration, and names the first');

# --- the test plays b, and rejects every append ---

my $peer  = RaftPeer->new;
my $group = $cluster->value('a', 'SELECT group_id FROM pg_stat_raft');
my %self  = (last => $joint, term => $cluster->state('a')->{term}, place => $peer->conninfo);
my $known =
  'FROM raft.peers JOIN (SELECT node, node_id FROM raft.members) m USING (node_id) WHERE m.node =';
@self{qw(id log boot incarnation)} = split /\|/,
  run('a', "SELECT node_id, log_id, boot_count, incarnation $known 'b'");
$self{recipient_log} = run('c', "SELECT log_id $known 'a'");
my $stream = $cluster->client('a');
RaftFrame::open_stream($stream, RaftFrame::call($group, 'b', 'a'), RaftFrame::introduction(%self))
  ->{hello}
  or die 'the stream was refused';
$peer->accept_stream;
$cluster->eventually(
	'the leader warns of a member that does not have entries which it has acknowledged',
	sub {
		my $append = $peer->receive_frame(1);
		$stream->send_raw(
			RaftFrame::copy_data(
				RaftFrame::frame(
					%$append,
					version   => RaftFrame::VERSION,
					type      => RaftFrame::REJECTED,
					group     => $group,
					from      => $self{id},
					to        => $append->{from},
					boot      => $self{boot},
					n_entries => 0,
					hint      => 1,
					hint_term => 1))) if $append;
		return log_of('a') =~
		  /WARNING:  Raft node "b" has lost durable log entries.*\n.*matches only up to 1\./;
	});

# --- the leader stops, and continues alone ---

$cluster->execute('a', 'SELECT raft_stop()');
is_deeply(
	[ @{ $remover->answer->{error} }{qw(C D)} ],
	[ '55000', 'The configuration change continues without this node.' ],
	'a session that waits for a change learns that its node was stopped');

# By the applied configuration, a and c would be a majority.
is(error('a', 'SELECT raft_recover(true)'),
	'',
	'raft_recover() counts majorities by the newest configuration, even if that is not applied');

done_testing();
