# A write counts as durable only after WAL is flushed.  Killing the server would not reveal a
# violation, because the kernel keeps data that was written but not synced.  A hanging disk does.
#
# Needs a real file system: test/run does not put its servers into memory.
#
# Not the README's set-up, because a group of one has no other member whose disk could confirm a
# write.

use strict;
use warnings;

use RaftCluster;
use RaftDisk;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a']);
my $disk    = RaftDisk->new($cluster);
$disk->start;

my $before = $cluster->value('a', q{SELECT raft_propose('on disk'::text)});
my $client = $cluster->client('a');
$disk->stop('a');
$client->send_query("SELECT raft_propose('not on disk'::text, '1 s')");
$disk->wait_stuck('a');
my $answer = $client->answer;
my $state  = $cluster->state('a');
$disk->go_on('a');

cmp_ok($state->{last_index}, '>', $before, 'the entry is appended while the disk hangs');
is($state->{commit_index}, $before, 'a write that is not flushed is not committed');
is($answer->{error}{C},
	'08007', 'a proposer whose entry is not flushed is told that the outcome is unknown');
unlike(
	PostgreSQL::Test::Utils::slurp_file($cluster->node('a')->logfile),
	qr/would be reported as durable/,
	'the node worker does not try to report an unflushed write as durable');
ok($cluster->on_leader(q{SELECT raft_propose('the end'::text)}),
	'the group continues when the disk does');

done_testing();
