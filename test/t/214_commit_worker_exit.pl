# The node worker exits after it has written a transaction to the log, but before it has told the
# session.  The next worker finds the entry, so the session is not told of a failure.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

# Nothing else may write to the log.
my $cluster = RaftCluster->new(nodes => ['a'], settings => { 'autovacuum' => 'off' });
$cluster->start;
$cluster->define('CREATE TABLE item (id int)');
my $points = RaftInjection->new($cluster, 'a');
my $client = $cluster->client('a');
my $worker =
  $client->value(q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg node'});

$client->run('BEGIN', 'INSERT INTO item SELECT generate_series(1, 100)');
$cluster->wait_same_state;
$points->set('written', "fatal $worker");
is($client->errors('COMMIT'),
	'', 'COMMIT succeeds if the node worker exits just after writing its entry');
is($points->wait_reached('written'), $worker, 'the node worker has exited at the injection point');
$cluster->catch_up;
is($cluster->value('a', 'SELECT count(*) FROM item'), 100, 'the transaction is applied once');

done_testing();
