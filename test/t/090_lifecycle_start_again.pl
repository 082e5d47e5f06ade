# raft_stop() and raft_start() in quick succession: what is written after that waits for the new
# leadership, and does not fall to the old one.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a']);
my $leader  = $cluster->start;
my $client  = $cluster->client($leader);

$client->query($_)
  foreach 'CREATE TABLE item (id int PRIMARY KEY, n int)', 'INSERT INTO item VALUES (1, 0)';

# the old node worker has been told to end, but does not do so yet
my $worker =
  $client->value(q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg node'});
my $pid = $client->value('SELECT pg_backend_pid()');
kill 'STOP', $worker;
$client->query($_) foreach 'SELECT raft_stop()', 'SELECT raft_start()';
$client->send_query('UPDATE item SET n = 1');
$cluster->wait_until(
	'the update to wait',
	sub {
		(   $cluster->node($leader)->safe_psql('postgres',
				"SELECT wait_event_type FROM pg_stat_activity WHERE pid = $pid AND state = 'active'"
			) // '') =~ /^(?:Extension|IPC)$/;
	});
kill 'CONT', $worker;

is($client->answer->{error}{C}, undef, 'an update waits until the group has started again');
is($client->value('SELECT n FROM item'),
	1, 'an update that has waited for its group to start is committed');

done_testing();
