# While a session holds locks on the extension's tables or their rows, existing streams continue, a
# new stream is refused with the reason and accepted once the row is free, and a node can start.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my ($held, $free) = $cluster->others($leader);

sub holder
{
	my ($name, $what) = @_;
	my $client = $cluster->client($name);
	my $pid    = $client->query('SELECT pg_backend_pid()')->{rows}[0][0];
	$client->query($_) foreach 'SET raft_pg.local_writes = on', 'BEGIN';
	is($client->query($what)->{error}, undef, $what);
	return ($client, $pid);
}

sub about
{
	my ($view, $name, $column) = @_;
	return $cluster->value(
		$leader,
		$view eq 'peers'
		? "SELECT p.$column FROM raft.peers p JOIN raft.members m USING (node_id)
		WHERE m.node = '$name'"
		: "SELECT $column FROM pg_stat_raft_replication WHERE node = '$name'") // '';
}

sub noted
{
	my ($name, $index) = @_;
	return $cluster->wait_until("index $index to be noted of $name",
		sub { (about('peers', $name, 'acknowledged') || 0) >= $index });
}

# --- existing streams ---

sub connects
{
	return $cluster->value($held,
		"SELECT connects FROM pg_stat_raft_replication WHERE node = '$leader'");
}
my $connects = connects();
my ($client, $pid) = holder($leader,
	"DELETE FROM raft.peers WHERE node_id = (SELECT node_id FROM raft.members WHERE node = '$held')"
);
my $index;
foreach my $round (1 .. 2)
{
	$index = $cluster->propose($leader, "while the row is held, $round");
	ok($index && noted($free, $index), "another member's progress is noted, round $round");
}
$index = $cluster->propose($leader, 'read');
$cluster->eventually(
	'the stream of the member whose row is held is still read',
	sub { (about('replication', $held, 'match_index') || 0) >= $index });
cmp_ok(about('peers', $held, 'acknowledged'),
	'<', $index, 'the progress of a member is not recorded while its row is locked');
is(connects(), $connects, 'a locked row of raft.peers does not end the stream');
$client->query('ROLLBACK');
ok(noted($held, $index), 'the progress of a member is noted once its row is free');

# --- a new stream ---

($client, $pid) = holder($leader,
	"DELETE FROM raft.peers WHERE node_id = (SELECT node_id FROM raft.members WHERE node = '$held')"
);
$cluster->node($held)->restart;
$cluster->eventually(
	'a stream that cannot be noted is refused: by what and by whom',
	sub {
		about('replication', $held, 'incoming_error') =~
		  /^table "raft.peers" is locked \(Process $pid holds the row of this node\.\)/;
	});
$client->query('ROLLBACK');
$cluster->eventually(
	'a refused stream is taken once its row is free',
	sub { about('replication', $held, 'incoming') eq 't' });

($client) = holder($leader,
	"DELETE FROM raft.peers WHERE node_id = (SELECT node_id FROM raft.members WHERE node = '$held')"
);
$cluster->node($held)->restart;
$cluster->wait_for($leader,
	q{SELECT 1 FROM pg_locks WHERE locktype = 'transactionid' AND NOT granted});
$client->query('COMMIT');
$cluster->wait_until('the stream', sub { about('replication', $held, 'incoming') eq 't' });
ok( !$cluster->node($leader)->log_contains('tuple concurrently'),
	'a stream is not refused because its row has changed meanwhile');

# --- a start ---

($client) = holder($held, 'CREATE TABLE referring (index bigint REFERENCES raft.failures)');
my ($other) = holder($held, 'REINDEX TABLE raft.peers');
$cluster->node($held)->safe_psql('postgres', 'SELECT raft_stop()');
$cluster->node($held)->safe_psql('postgres', 'SELECT raft_start()');
ok( $cluster->wait_state($held, state => 'running'),
	'a node starts while others hold locks on its tables');
$_->query('ROLLBACK') foreach $client, $other;
ok($cluster->wait_same_state,
	'the members agree after a node has started beside locks on its tables');

done_testing();
