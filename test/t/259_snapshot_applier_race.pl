# raft_pg.max_apply_delay ends a reader that holds up a repair, also if the applier was just about to
# begin a batch when the snapshot worker took over.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use Test::More;

my $cluster    = RaftDatabases->new(settings => { 'raft_pg.max_apply_delay' => '200ms' });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $stop       = RaftInjection->new($cluster, $follower);

$cluster->define('CREATE TABLE item (id int)');
my $applier = $cluster->value($follower,
	q{SELECT pid FROM pg_stat_activity WHERE application_name = 'raft_pg applier: app'});
my ($reader, $repair) = map { $cluster->client($follower) } 1, 2;

$reader->run('BEGIN', 'TABLE item');
$stop->set('applier_begins', "wait $applier");
$cluster->execute($leader, 'INSERT INTO item VALUES (1)');
$stop->wait_reached('applier_begins');
$stop->set('snapshot_taken', 'wait');
$repair->send_query("SELECT raft_repair('$leader')");
$stop->wait_reached('snapshot_taken');

# Let the applier go on until its next iteration.
$stop->set('applier_iteration', "wait $applier");
$stop->clear('applier_begins');
kill 'HUP', $applier;
$stop->wait_reached('applier_iteration');
$stop->clear($_) foreach 'applier_iteration', 'snapshot_taken';

$cluster->becomes($follower, 'TABLE item', 1, 'the repair does not wait for the reader');

done_testing();
