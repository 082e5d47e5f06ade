# A server is killed, with all of its processes, at each step that a command takes from the
# proposal to the answer: on the leader and on a follower.  What was acknowledged is there once,
# what was refused is nowhere, everything else is there once or not at all.
#
# The short form tries some of the steps, "make check-long" all of them on both servers, and on both
# at once.
#
# Needs a real file system: test/run does not put its servers into memory.

use strict;
use warnings;

use RaftCluster;
use RaftLoad;
use RaftInjection;
use Test::More;

# In the order of a command's life.  A follower has the part that is about its log and its applier.
my @in_log = (
	qw(writing written placed flushing flushed durable reported ready),
	qw(applier_iteration committing committed applied));
my @all = (qw(queued take taken), @in_log, qw(telling awaiting left answered));
my @walk =
  $ENV{RAFT_LONG}
  ? (
	(map { [ $_, 'leader' ] } @all),
	(map { [ $_, 'follower' ] } @in_log),
	(map { [ $_, 'leader', 'follower' ] } @all))
  : (
	[ 'written',    'leader' ],
	[ 'placed',     'follower' ],
	[ 'ready',      'leader' ],
	[ 'committing', 'follower' ],
	[ 'committed',  'leader' ]);

my $cluster = RaftCluster->new;
$cluster->start;
my %points = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;

# Slow enough that hours of it would not fill a disk.
my $load = RaftLoad->start($cluster, clients => $ENV{RAFT_LONG} ? 4 : 2);
$load->wait_progress(10);

foreach my $step (@walk)
{
	my ($point, @roles) = @$step;
	my $leader  = $cluster->wait_leader;
	my %server  = (leader => $leader, follower => ($cluster->others($leader))[0]);
	my @victims = @server{@roles};

	# the first one is held there; the other one dies wherever it is
	$points{ $victims[0] }->set($point, 'wait');
	my $session = $cluster->client($victims[0]);    # the others may all be on another server
	$session->send_query(q{SELECT raft_propose('one more'::text)});
	my $reached = $points{ $victims[0] }->wait_reached($point);
	$cluster->crash(@victims);
	$points{ $victims[0] }->clear($point);
	$cluster->start_again(@victims);
	ok( $reached && $cluster->wait_leader && $load->wait_progress(10),
		"commands continue after a crash of the @roles at \"$point\"");
}

my $history = $load->stop;
ok($cluster->wait_same_state, 'all three nodes have the same rows');
RaftLoad::check($cluster, $history);

done_testing();
