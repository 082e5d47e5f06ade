# Change data capture in both directions, through the rounds of 261_stress_torture, through repairs,
# and through the faults of links, processes and disks.  After each round, a subscriber and a consumer
# that stores its position have exactly the group's rows, and the group has exactly those of its
# publisher.  Another consumer reads only when no member could serve it after the next round.
# The group's subscription also commits in batches, and meets conflicts, which a client skips.
#
# The short form has a repair and a replacement, each after a partition.  "make torture TESTS=265"
# has ROUNDS of all kinds, from SEED on, or goes on for MINUTES.  It also swaps and copies databases.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftBatches;
use RaftFaults;
use RaftFeeds;
use RaftTorture;
use Test::More;

my $cluster = RaftTorture::create_cluster(
	proxy => 1,

	# A new leader's subscription is to be at work while that still builds indexes.
	settings => { RaftFeeds::settings(), wal_retrieve_retry_interval => '500ms' });
my $faults    = RaftFaults->new($cluster);
my $partition = { what => 'cut off', victim => 'the leader' };
my ($feeds, $batches);

# The members that have had no snapshot since the late consumer has last read.
my @serving = $cluster->names;

sub check_late_consumer
{
	@serving = $cluster->names;
	return is($feeds->check_late_consumer, '', 'a consumer that was away gets each change once');
}

sub run_round
{
	my ($number) = @_;
	my %round = RaftTorture::choose_round($number,
		  $ENV{RAFT_LONG} ? (@RaftTorture::operations, 'repair')
		: $number % 2     ? 'repair'
		:                   'replace');
	my @steps =
	  $ENV{RAFT_LONG}
	  ? RaftFaults::choose($cluster, 3)
	  : { faults => [ {%$partition} ], lasts => 1.5, pause => 0 };

	# A small log could give any member a snapshot.
	delete $round{settings}{max_log_size} if $round{operation} ne 'away';
	return 0 if !RaftTorture::spared(\%round, @serving) && !check_late_consumer();
	@serving = RaftTorture::spared(\%round, @serving);
	$feeds->start;
	$round{before} = sub {
		$feeds->tolerate_errors;
		$batches->start;
		$feeds->copy_again if $number % 2;
		$faults->strike("round $number", @steps);
	};
	return RaftTorture::endure(%round) && $batches->check && $feeds->check;
}

sub run_rounds
{
	RaftTorture::start(no_swaps => !$ENV{RAFT_LONG});
	$feeds   = RaftFeeds->new($cluster, qw(commands writes transfers));
	$batches = RaftBatches->new($feeds);
	push @RaftTorture::tables, @RaftFeeds::indexed;
	RaftTorture::each_round(\&run_round) or return;
	check_late_consumer();
	$batches->check_coverage;
	$feeds->check_the_check;
	return RaftTorture::check_the_checks();
}

$faults->disk->run(\&run_rounds);

done_testing();
