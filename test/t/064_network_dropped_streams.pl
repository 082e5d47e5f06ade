# When the peer disconnects, at whatever point, the stream ends without sending anything: nothing
# must be written to a closed socket, even if the session has requested all messages.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftFrame;
use Socket;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => { 'listen_addresses' => '127.0.0.1', 'log_line_prefix' => '%m [%p] %e %a: ' });
$cluster->start;
my $node = $cluster->node('a');

# Stop the other member, so that the test can impersonate it.
my $group = $cluster->value('a', 'SELECT group_id FROM pg_stat_raft');
my %id =
  map { $_ => $cluster->value('a', "SELECT node_id FROM raft.members WHERE node = '$_'") } qw(a b);
my $boot  = $cluster->value('b', 'SELECT boot_count FROM pg_stat_raft');
my $term  = $cluster->state('b')->{term};
my $proof = $cluster->value('b', "SELECT log_id FROM raft.peers WHERE node_id = $id{a}");
$cluster->node('b')->stop;
my ($log, $incarnation) =
  map { $cluster->value('a', "SELECT $_ FROM raft.peers WHERE node_id = $id{b}") }
  qw(log_id incarnation);
my $call         = RaftFrame::call($group, 'b', 'a');
my $introduction = RaftFrame::introduction(
	id            => $id{b},
	log           => $log,
	recipient_log => $proof,
	boot          => $boot,
	incarnation   => $incarnation,
	last          => 1000000,
	term          => 1000000);
my $frame = RaftFrame::frame(
	group => $group,
	from  => $id{b},
	to    => $id{a},
	boot  => $boot,
	term  => $term,
	type  => RaftFrame::PREVOTE);
my $message = 'd' . pack('N', 4 + length $frame) . $frame;

# Opens a TCP connection that requests messages of all levels.
sub connected
{
	return $cluster->client(
		'a',
		tcp              => 1,
		application_name => 'raft_pg: test',
		timeout          => 60,
		options          => '-c client_min_messages=debug5');
}

sub streaming
{
	my $client = connected() or return;
	return RaftFrame::open_stream($client, $call, $introduction)->{hello} ? $client : undef;
}

# The call was taken, and the introduction is awaited.
sub called
{
	my $client = connected() or return;
	$client->send_query("CALL raft.stream($call)");
	my ($type) = $client->receive;
	return ($type // '') eq 'W' ? $client : undef;
}

# Closes the connection with a TCP reset, which also discards data that the server has not read yet.
sub reset_connection
{
	my ($client) = @_;
	setsockopt($client->{socket}, SOL_SOCKET, SO_LINGER, pack('ii', 1, 0)) or die "setsockopt: $!";
	$client->close;
	return;
}

sub part_of_a_frame { return substr($message, 0, 1 + $_[0] * 17 % (length($message) - 1)) }

my %points = (
	'as soon as it has asked' => sub {
		my $client = connected() or return 0;
		$client->send_query("CALL raft.stream($call)");
		return $client;
	},
	'before its introduction' => sub { return called(); },
	'within its introduction' => sub {
		my $client = called() or return 0;
		$client->send_raw(substr(RaftFrame::copy_data($introduction), 0, 1 + $_[0] * 9));
		return $client;
	},
	'before its first frame' => sub { return streaming(); },
	'within a frame'         => sub {
		my $client = streaming() or return 0;
		$client->send_raw(part_of_a_frame($_[0]));
		return $client;
	},
	'behind a frame' =>
	  sub { my $client = streaming() or return 0; $client->send_raw($message); return $client; },
	'in good order' =>
	  sub { my $client = streaming() or return 0; $client->send_message('X', ''); return $client; }
);
my %ways = ('is closed' => sub { $_[0]->close }, 'is reset' => \&reset_connection);

my $from = -s $node->logfile;
foreach my $point (sort keys %points)
{
	foreach my $way (sort keys %ways)
	{
		my $dropped = 0;
		foreach my $round (1 .. 8)
		{
			my $client = $points{$point}->($round) or next;
			$ways{$way}->($client);
			$dropped++;
		}
		is($dropped, 8, "a connection $way $point, again and again");
	}
}

# A newer stream replaces one that is stopped and cannot notice that its client has disconnected.
sub streams
{
	return $cluster->value(
		'a',
		q{SELECT string_agg(pid::text, ' ') FROM pg_stat_activity
		WHERE application_name = 'raft_pg: test'}
	) // '';
}
$cluster->eventually('the backends of dropped streams exit', sub { streams() eq '' });
foreach my $way (sort keys %ways)
{
	my $client = streaming();
	my $pid    = streams();
	kill 'STOP', $pid;
	$ways{$way}->($client);
	my $newer = connected();
	$newer->send_query("CALL raft.stream($call)");
	$newer->receive;
	$newer->send_raw(RaftFrame::copy_data($introduction));
	$cluster->becomes(
		'a', qq{SELECT count(*) FROM pg_stat_activity
						WHERE application_name = 'raft_pg: test'
				AND pid <> $pid AND wait_event_type = 'Extension'}, 1,
		'another stream asks for the place of one that stands still');
	kill 'CONT', $pid;
	is(($newer->receive)[0],
		'd', "a new stream takes the place of a silent one when the connection of that $way");
	$newer->close;
}

$cluster->becomes(
	'a', q{SELECT count(*) FROM pg_stat_activity
					WHERE application_name = 'raft_pg: test'}, 0, 'the backends of replaced streams exit');

my @said = split /\n/, slurp_file($node->logfile, $from);
cmp_ok(
	scalar(grep { /the stream of Raft node "b"|could not receive data from Raft node "b"/ } @said),
	'>=', 32, 'the server log reports streams that have broken');
foreach my $wrong (qr/Bad file descriptor/, qr/ XX\d\d\d /, qr/PANIC|was terminated by signal/)
{
	my @wrong = grep { /$wrong/ } @said;
	is(scalar @wrong, 0, "the server log has nothing like $wrong about dropped streams")
	  or diag(join "\n", @wrong[ 0 .. ($#wrong > 5 ? 5 : $#wrong) ]);
}

# Before a session can know that its client has disconnected, it may still send something: the
# response to the call, the error for a replaced stream, and here also log messages.  Its own socket
# is still open then.
cmp_ok(scalar(grep { /was replaced by a newer one/ } @said),
	'>=', 2, 'a stream that was replaced is told so');
my @written = grep { /could not send data to client/ } @said;
is(scalar(grep { !/ 08\d\d\d .*(?:Broken pipe|reset by peer)/ } @written),
	0, 'nothing is written to a socket that the server itself has closed')
  or diag(join "\n", @written);

$cluster->start_again('b');
ok($cluster->wait_leader, 'the member returns');
ok( $cluster->on_leader(q{SELECT raft_propose('after all that'::text)}),
	'the group takes commands after its streams were dropped');

done_testing();
