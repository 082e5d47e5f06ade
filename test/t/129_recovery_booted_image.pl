# A disk image that is booted beside its running original does not displace it, whereas a node that
# restarts after a power cut is accepted, although its old streams are still open.  The long form
# also waits until the image gives up.
#
# Needs a real file system: test/run does not put its servers into memory.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDirectory;
use Test::More;

my $cluster = RaftCluster->new(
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
$cluster->becomes([ $cluster->wait_leader ], $successors, 2, 'the original continues after the copy');
unlink $image->data_dir . '/postmaster.pid';
$image->append_conf('postgresql.conf', 'port = ' . $image->port);
$image->start;
$cluster->becomes(['image'], 'SELECT state FROM raft_state()', 'failed', 'a plain copy does not run');
$image->safe_psql('postgres', 'SELECT raft_reset_identity(); SELECT raft_start()');
$cluster->becomes(['image'], streams(q{last_error ~ 'is already running|lost a part'}),
	2, 'the members refuse an image of a node that is running');
$cluster->becomes(
	['image'], q{SELECT state = 'failed' AND error ~ 'another server is running' FROM raft_state()},
	't', 'an image stops trying, and says why') if $ENV{RAFT_LONG};
$image->stop('immediate');

$cluster->crash($leader);
ok($cluster->wait_leader($original, $third), 'the original takes part in the next failover');

done_testing();
