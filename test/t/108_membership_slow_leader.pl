# A configuration change returns although the followers commit it before the leader's own flush.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b c)],
	spares   => [qw(d)],
	settings => { 'raft_pg.election_timeout' => '3s' });
my $leader = $cluster->start;
$cluster->start_spares('d');
$cluster->execute('d', $cluster->join_statement('d', $leader, 'learner'));
my $points = RaftInjection->new($cluster, $leader);
my $client = $cluster->client($leader, timeout => $RaftCluster::patience);

$points->set('leave_joint', 'wait');
$client->send_query(q{SELECT raft_alter_node('d', kind => 'voter', timeout => '1h')});
$points->wait_reached('leave_joint');
my $last = $cluster->state($leader)->{last_index};
$points->set('flushing', 'wait');
$points->clear('leave_joint');
$cluster->eventually(
	'the last configuration is committed while the leader flushes',
	sub { $cluster->state($leader)->{commit_index} > $last });
$points->clear('flushing');

my $result = $client->answer;
ok(!$result->{error} && !$result->{lost}, 'a change returns once the leader has flushed it');

done_testing();
