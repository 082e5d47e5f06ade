# A node publishes several kilobytes of status.  A reader that is stopped while copying does not
# block the writer, and a writer that is stopped or dies while publishing does not block readers.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my $stop    = RaftInjection->new($cluster, $leader);
my $term    = $cluster->state($leader)->{term};

# stop a reader
my $reader = $cluster->client($leader);
my $pid    = $reader->value('SELECT pg_backend_pid()');
my $index;

$stop->set('reading', "wait $pid");
$reader->send_query('SELECT commit_index, last_index FROM pg_stat_raft');
is($stop->wait_reached('reading'), $pid, 'a reader is stopped in the middle');
$index = $cluster->value($leader, "SELECT raft_propose('$_'::text)") foreach 1 .. 20;
is($cluster->state($leader)->{term},
	$term, 'a node keeps leading while a reader of its status is stopped');
$stop->clear('reading');
my $row = $reader->answer->{rows}[0];
cmp_ok($row->[0], '>=', $index,    'what was overwritten while it was read is read again');
cmp_ok($row->[1], '>=', $row->[0], 'the figures of one read of the status belong together');

# stop a writer
my $node = q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg node'};
$pid = $cluster->value($leader, $node);

$stop->set('publishing', "wait $pid");
is($stop->wait_reached('publishing'), $pid, 'a node worker is stopped in the middle');
$row = $reader->query('SELECT commit_index, last_index FROM pg_stat_raft')->{rows}[0];
cmp_ok($row->[0], '>=', $index, "readers of a node's status get its last complete version");
is($reader->value('SELECT count(*) FROM raft.members'),
	3, 'readers get the members while their writer is stopped');
$stop->clear('publishing');
$cluster->wait_leader;
ok($cluster->on_leader(q{SELECT raft_propose('behind the writer'::text)}), 'the group continues');

# Kill the node worker while it is publishing: the server reinitializes its shared memory.
$pid = $cluster->value($leader, $node);
$stop->set('publishing', "crash $pid");
$stop->wait_reached('publishing');
$stop->clear('publishing');
$cluster->wait_state($leader, state => 'running');
ok($cluster->wait_same_state, 'all nodes hold the same after a crash there');

done_testing();
