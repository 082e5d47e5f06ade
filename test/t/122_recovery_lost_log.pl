# Administrator mistakes.  A member's disk is set back in place, and the others' records of it are
# deleted, so that it helps to elect a leader that does not have what it had acknowledged.  The member that still
# has those commands does not follow.  Its group fails with a clear error, while its server keeps running.

use strict;
use warnings;

use RaftCluster;
use RaftDirectory;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my ($away, $forgetful) = $cluster->others($leader);

my $image = PostgreSQL::Test::Utils::tempdir() . '/image';
$cluster->node($forgetful)->stop('fast');
RaftDirectory::copy($cluster->node($forgetful)->data_dir, $image);
$cluster->node($forgetful)->start;
$leader = $cluster->wait_leader;
while ($leader eq $forgetful)
{
	$cluster->node($forgetful)->restart;
	$leader = $cluster->wait_leader;
}
($away) = $cluster->others($leader, $forgetful);
$cluster->node($away)->stop('fast');
ok($cluster->propose($leader, "acknowledged $_"), "command $_ is acknowledged by two of three")
  foreach 1 .. 3;
$cluster->node($forgetful)->stop('fast');
$cluster->node($leader)->safe_psql('postgres', 'SELECT raft_stop()');
$cluster->locally($leader, 'DELETE FROM raft.peers');
$cluster->node($leader)->stop('fast');

$cluster->node($away)->start;
$cluster->locally($away, 'DELETE FROM raft.peers');
RaftDirectory::set_back($cluster->node($forgetful), $image);
$cluster->node($forgetful)->start;
ok($cluster->wait_leader($away, $forgetful),
	'two members that do not have the commands elect a leader after a disk was set back');
ok( $cluster->on_leader("SELECT raft_propose('instead'::text)", $away, $forgetful),
	'the leader of the members that do not have the commands takes new ones');

my $node = $cluster->node($leader);
my $log  = -s $node->logfile;
$node->start;
$node->safe_psql('postgres', 'SELECT raft_start()');
my $postmaster = $node->{_pid};
ok($cluster->wait_state($leader, state => 'failed'),
	'a node that has committed entries which its new leader does not have stops with an error');
like(
	$cluster->state($leader)->{reason} // '',
	qr/continued from an older state.*has replaced entry \d+/,
	'a node that finds committed entries replaced says so');
unlike(PostgreSQL::Test::Utils::slurp_file($node->logfile, $log),
	qr/Assertion/, 'replaced entries fail no assertion');
is( $node->safe_psql(
		'postgres', q{SELECT count(*) FROM commands WHERE command LIKE 'acknowledged%'}),
	3,
	'a node whose entries were replaced still holds the commands');
unlike(PostgreSQL::Test::Utils::slurp_file($node->logfile, $log),
	qr/PANIC|reinitializing/, 'a replaced entry does not crash the server');
is((split /\n/, PostgreSQL::Test::Utils::slurp_file($node->data_dir . '/postmaster.pid'))[0],
	$postmaster, 'a replaced entry does not restart the postmaster');

done_testing();
