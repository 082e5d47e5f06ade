# The slot of a group in shared memory is taken over by another database's group while a session is
# waiting.  The session must not propose to that group, or mistake its applied index for its own.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a'], settings => { 'raft_pg.max_groups' => 1 });
my $node    = $cluster->node('a');
my $nobody  = 'host=' . $node->host . ' port=1';

$cluster->start_servers;
$node->safe_psql('postgres', 'CREATE DATABASE first');
$node->safe_psql('postgres', 'CREATE DATABASE second');
$node->safe_psql($_,         'CREATE EXTENSION raft_pg') foreach qw(first second);

# This group never has a leader, so its proposers wait.
$node->safe_psql(
	'first',
	qq{SELECT raft_start('a', '{"a": "$nobody dbname=a", "b": "$nobody dbname=b",
	"c": "$nobody dbname=c"}')}
);

my %statement = (
	proposer => q{SELECT raft_propose('for the first'::text, '5 min')},
	waiter   => q{SELECT raft_wait(2, NULL, '5 min')});
my %client = map { $_ => $cluster->client('a', dbname => 'first') } keys %statement;
my @pids   = map { $_->value('SELECT pg_backend_pid()') } values %client;

$client{$_}->send_query($statement{$_}) foreach keys %statement;
$cluster->becomes(
	'a', "SELECT count(*) FROM pg_stat_activity
					WHERE datname = 'first' AND wait_event_type = 'Extension'"
	  . ' AND pid IN ('
	  . join(', ', @pids)
	  . ')', 2, 'one session waits for a leader, another for an entry');
kill 'STOP', @pids;

$node->safe_psql('first', 'SELECT raft_stop()');
$cluster->eventually('a group of another database gets the place',
	sub { defined $cluster->value('a', 'SELECT raft_start()', dbname => 'second') });
$cluster->eventually(
	'a group runs in the slot that another group has had',
	sub {
		($cluster->value('a', 'SELECT applied_index FROM raft_state()', dbname => 'second') // 0)
		  >= 2;
	});
kill 'CONT', @pids;

foreach my $who (sort keys %client)
{
	my $error = $client{$who}->answer->{error} // {};
	is($error->{C}, '55000', "the $who is told that its group was stopped");
	like(
		$error->{M} // '',
		qr/was stopped in this database/,
		'the error says that the group was stopped in this database');
}
is( $cluster->value(
		'a',
		q{SELECT count(*) FROM raft.log WHERE kind = 'command'},
		dbname => 'second'),
	0,
	'nothing got into the log of the other database');

done_testing();
