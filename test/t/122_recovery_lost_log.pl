# Administrator mistakes.  A member that has lost its log rejoins under its old name: the others
# refuse it, whatever a superuser deletes, so it cannot help to elect a leader that lacks what it
# had acknowledged.  Then its disk is set back in place, and the others' records of it are deleted:
# the member that still has the lost commands does not follow, and its group fails with a clear
# error, while its server keeps running.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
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
$cluster->node($leader)->stop('fast');

# Move the original directory away, and keep it.
$cluster->node($forgetful)->stop('fast');
my $own = RaftDirectory::replace($cluster->node($forgetful), $image);
$cluster->node($forgetful)->start;
$cluster->create_anew($forgetful);
$cluster->start_groups($forgetful);
$cluster->node($away)->start;

ok( $cluster->wait_state($forgetful, reason => qr/was formed with another log/),
	'the other member does not let one begin anew that has lost its log');
is( $cluster->value(
		$_, q{SELECT count(*) FROM pg_stat_raft WHERE leaderships > 0 OR leader IS NOT NULL}),
	0,
	"$_ knows no leader beside a member that has lost its log") foreach $away, $forgetful;

$cluster->locally($away, 'DELETE FROM raft.peers');
$cluster->node($forgetful)->restart;
ok( $cluster->wait_state($forgetful, reason => qr/was formed with another log/),
	'a member with a new log is refused even after raft.peers was emptied, because the configuration names the log'
);

$cluster->node($forgetful)->stop('fast');
RaftDirectory::put_back($cluster->node($forgetful), $own);
RaftDirectory::set_back($cluster->node($forgetful), $image);
$cluster->node($forgetful)->start;
ok($cluster->wait_leader($away, $forgetful),
	'two members that lack the commands elect a leader after a disk was set back');
ok( $cluster->on_leader("SELECT raft_propose('instead'::text)", $away, $forgetful),
	'the leader of the members that lack the commands takes new ones');

my $node = $cluster->node($leader);
my $log  = -s $node->logfile;
$node->start;
$cluster->locally($leader, 'DELETE FROM raft.peers');
my $postmaster = $node->{_pid};
ok($cluster->wait_state($leader, state => 'failed'),
	'a node that has committed entries which its new leader lacks stops with an error');
like(
	$cluster->state($leader)->{reason} // '',
	qr/Raft consistency check failed.*Assertion/,
	'a node that finds committed entries replaced reports a failed consistency check');
like(
	PostgreSQL::Test::Utils::slurp_file($node->logfile, $log),
	qr/HINT:  A member was probably set back.*the last leader first/,
	'the log of a failed consistency check has a hint where to look');
is( $node->safe_psql(
		'postgres', q{SELECT count(*) FROM commands WHERE command LIKE 'acknowledged%'}),
	3,
	'a node that has failed its consistency check still holds the commands');
unlike(PostgreSQL::Test::Utils::slurp_file($node->logfile, $log),
	qr/PANIC|reinitializing/, 'a failed consistency check does not crash the server');
is((split /\n/, PostgreSQL::Test::Utils::slurp_file($node->data_dir . '/postmaster.pid'))[0],
	$postmaster, 'a failed consistency check does not restart the postmaster');

done_testing();
