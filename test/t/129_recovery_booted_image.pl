# A disk image that is booted beside its running original does not displace it, whereas a node that
# restarts after a power cut is accepted, although its old streams are still open.  The long form
# also waits until the image gives up.
#
# Needs a real file system: test/run does not put its servers into memory.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDirectory;
use RaftPreload;
use Test::More;

my $cluster = RaftCluster->new(
	proxy    => $ENV{RAFT_LONG},
	hosts    => { map { $_ => 'localhost' } qw(a b c) },
	spares   => ['image'],
	settings => { 'fsync' => 'off', 'raft_pg.election_timeout' => '1s' });
my $leader = $cluster->start;
my ($original, $third) = $cluster->others($leader);
my $image      = $cluster->node('image');
my $successors = 'SELECT count(*) FROM pg_stat_raft_replication WHERE can_take_over';
my @stopped;

END { kill 'CONT', @stopped }

# Returns a query for the number of peers to which a node has a stream in this condition.
sub streams { return "SELECT count(*) FROM pg_stat_raft_replication WHERE $_[0]"; }

# --- a power cut; stopped backends do not notice that their streams have ended ---

$cluster->becomes([$leader], $successors, 2, 'both followers can take over');
@stopped = map {
	$cluster->value(
		$_, qq{SELECT pid FROM pg_stat_activity
		WHERE application_name = 'raft_pg: $original -> $_' AND state = 'idle'})
} $leader, $third;
kill 'STOP', @stopped;
$cluster->crash($original);
$cluster->start_again($original);
$cluster->becomes([$original], streams(q{link = 'streaming'}),
	2, 'a node that restarts is accepted although its old streams are still open');
kill 'CONT', @stopped;

# --- an image; unlike a real one, this copy has other inodes, and must be told to ignore that ---

$cluster->pause($original);
RaftDirectory::replace($image, $cluster->node($original)->data_dir);
$cluster->resume($original);
$cluster->becomes([ $cluster->wait_leader ],
	$successors, 2, 'the original continues after the copy');
unlink $image->data_dir . '/postmaster.pid';
$image->append_conf('postgresql.conf', 'port = ' . $image->port);
if ($ENV{RAFT_LONG})
{
	# For the image, each member has a second address, on which nobody listens.
	$ENV{RAFT_TEST_NAMES} = PostgreSQL::Test::Utils::tempdir() . '/names';
	append_to_file($ENV{RAFT_TEST_NAMES}, "localhost 0 127.0.0.1 127.0.0.2\n");
	$ENV{LD_PRELOAD} = RaftPreload::compile('names');
}
$image->start;
delete $ENV{LD_PRELOAD};
$cluster->becomes(['image'], 'SELECT state FROM raft_state()',
	'failed', 'a plain copy does not run');
$image->safe_psql('postgres', 'SELECT raft_confirm_identity(); SELECT raft_start()');
ok($image->wait_for_log(qr/stream to Raft node "$_": .*is already running|has seen a newer state/),
	'a member refuses an image of a node that is running')
  foreach $leader, $third;
$cluster->becomes(
	['image'],
	q{SELECT state = 'failed' AND reason ~ 'another server is running|newer state' FROM raft_state()},
	't',
	'an image stops trying, and says why, even if only some attempts reach a member'
) if $ENV{RAFT_LONG};
$image->stop('immediate');

$cluster->crash($leader);
ok($cluster->wait_leader($original, $third), 'the original takes part in the next failover');

done_testing();
