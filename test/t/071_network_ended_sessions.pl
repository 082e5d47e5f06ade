# A node's first Raft snapshot ends all sessions in its database, including those of other members.
# At whatever moment that happens, the caller logs only that it waits.  Node b is a fake.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftPeer;
use Test::More;

sub message { return pack 'a N a*', $_[0], 4 + length $_[1], $_[1]; }

my $ready   = message('Z', 'I');
my $refusal = message('E', "SERROR\0VERROR\0C57P03\0Mstarting\0\0");
my $end     = message('E', "SFATAL\0VFATAL\0C57P01\0Mterminating connection\0\0");

# What b sends at the end of the login, and in answer to the query.
my %moments = (
	'during the login' => [$end],
	'after the login'  => [ $ready . $end ],
	'during the query' => [ $ready, $end ],
	'after a refusal'  => [ $ready, $refusal . $ready . $end ]);

# The fake may be slow to answer on a busy machine.
my $cluster = RaftCluster->new(
	nodes    => ['a'],
	settings => { 'raft_pg.connect_timeout' => '60s', log_min_messages => 'warning' });
my $node = $cluster->node('a');
my $peer = RaftPeer->new;

# Lets the waiting caller in and answers it.  Returns when it calls again, and thus has logged.
sub answer
{
	my ($login, $result) = @_;

	syswrite $peer->{socket}, $login;
	syswrite $peer->{socket}, $result if $result && $peer->read_message;
	$peer->{socket}->close;
	return $peer->accept_login;
}

sub check_moments
{
	my ($caller) = @_;

	foreach my $moment (sort keys %moments)
	{
		my $offset = -s $node->logfile;

		answer(@{ $moments{$moment} });
		unlike(
			slurp_file($node->logfile, $offset),
			qr/FATAL|terminat|could not|cannot be/,
			"$caller whose session is ended $moment logs nothing alarming");
	}
	return;
}

$cluster->start_servers;
$cluster->create_state;
my $members = sprintf '{"a": "%s", "b": "%s"}', $cluster->conninfo('a'), $peer->conninfo;
my $client  = $cluster->client('a');

$client->run('SELECT ' . $cluster->start_call('a', $members));
$peer->accept_login;
check_moments('a query to a member');

# Once b has said that it is empty, a bootstraps the group.
$peer->answer_initial_member(
	'b',
	$client->value('SELECT group_id FROM raft.node'),
	$node->pg_version->major);
$peer->accept_login;
check_moments('a stream');
ok($node->log_contains('waiting for Raft node "b", which is not ready'),
	'the caller logs that it waits');

done_testing();
