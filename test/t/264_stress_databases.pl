# Concurrent clients create and drop databases, while servers are killed or paused at random moments.
# After each round all servers have the same databases, every answer was true, and each database has
# the rows that it has acknowledged.
#
# The short form runs one round, "make torture ROUNDS=50" many.  SEED is the number of the first one.

use strict;
use warnings;

use List::Util qw(shuffle);
use RaftDatabases;
use Test::More;
use Time::HiRes qw(sleep);

my $rounds  = $ENV{RAFT_ROUNDS} || ($ENV{RAFT_LONG} ? 50   : 1);
my $seed    = $ENV{RAFT_SEED}   || ($ENV{RAFT_LONG} ? time : 1);
my $cluster = RaftDatabases->new(database => 'postgres');
my %rows;    # for each database that exists, the number of acknowledged rows

sub strike
{
	my @victims = (shuffle $cluster->names)[ 0 .. (rand() < 0.7 ? 0 : rand 3) ];
	my $pauses  = rand() < 0.3;

	sleep rand() * rand 2;
	note $pauses ? 'paused' : 'killed', ": @victims; the leader was ", $cluster->leader;
	$pauses ? $cluster->pause($_) : $cluster->halt($_) foreach @victims;
	sleep rand 4;    # up to two election timeouts
	$pauses ? $cluster->resume($_) : $cluster->start_again($_) foreach @victims;
	return;
}

$cluster->start;
$cluster->settle;
foreach my $round ($seed .. $seed + $rounds - 1)
{
	srand $round;
	my @databases = shuffle qw(one two three);
	my %clients =
	  map { $_ => $cluster->client($cluster->leader, ordinary => 1) } @databases[ 0, 1 ];

	$clients{$_}->send_query((exists $rows{$_} ? 'DROP' : 'CREATE') . " DATABASE $_")
	  foreach keys %clients;
	strike();
	my %answers = map { $_ => RaftDatabases::describe($clients{$_}->answer) } keys %clients;
	my %exists  = map { $_ => 1 } split ' ', $cluster->settle;

	foreach my $database (@databases)
	{
		my $answer      = $answers{$database} // 'no statement';
		my $has_changed = ($exists{$database} xor exists $rows{$database});

		ok( $answer =~ /^(lost|08007)/ || $has_changed == ($answer eq 'ok'),
			"round $round: database $database agrees with the client's answer ($answer)");
		delete $rows{$database} if !$exists{$database};
		next                    if !$exists{$database};
		is( $cluster->outcome(
				$cluster->leader,
				'CREATE TABLE IF NOT EXISTS item (); INSERT INTO item DEFAULT VALUES',
				dbname => $database),
			'ok',
			"round $round: database $database takes a write");
		$rows{$database}++;
		is_deeply(
			[ grep { ($cluster->rows($_, $database) // 0) < $rows{$database} } $cluster->names ],
			[], "round $round: all servers have the acknowledged rows of database $database");
	}
}

done_testing();
