# Replicated transactions of several levels run on the leader, and snapshots are read on all nodes,
# while servers are killed, single processes are stopped, links are cut in one or both directions,
# disks hang or are full, and the leadership moves.  The transactions must be isolated from each
# other as at their level in PostgreSQL, every snapshot must show the first ones up to some point,
# and what a client was told about a COMMIT must be true on every node.  Transaction ids and
# sequences only advance.
#
# The short form runs one round, "make torture TESTS=263 MINUTES=30" as many as that time allows, with
# busier clients in a database of their own.  SEED is the number of the first round, and decides on
# the faults and the settings.

use strict;
use warnings;

use RaftCounters;
use RaftDatabases;
use RaftFaults;
use RaftIsolation;
use RaftTransactions;
use Test::More;
use Time::HiRes qw(time);

my $seed  = $ENV{RAFT_SEED} || ($ENV{RAFT_LONG} ? int time : 1);
my $end   = time + 60 * ($ENV{RAFT_MINUTES} || 30);
my $pause = $ENV{RAFT_LONG} ? 0.005 : 0.02;

# --- what the checker has to find ---

# Small histories, each with one anomaly; see RaftIsolation.pm for the format.
my @anomalies = (
	[ 'a transaction that was acknowledged and is lost', qr/^lost: 1 / => <<'END' ],
1 rc ok 10 20 s1 a:lx:11
present
END
	[ 'a transaction that has failed and is there', qr/^failed: 1 / => <<'END' ],
1 rc failed 10 20 s1 a:lx:11
final lx 11
present 1
END
	[ 'a part of a transaction', qr/^torn: ly is missing 12/ => <<'END' ],
1 rc unknown 10 20 s1 a:lx:11 a:ly:12
final lx 11
present 1
END
	[ 'a transaction that was applied twice', qr/^twice: lx / => <<'END' ],
1 rc ok 10 20 s1 a:lx:11
final lx 11,11
present 1
END
	[ 'a write in the middle of another transaction (G0)', qr/^G0: lx / => <<'END' ],
1 rc ok 10 20 s1 a:lx:11 a:lx:12
2 rc ok 10 20 s2 a:lx:21
final lx 11,21,12
present 1 2
END
	[ 'writes in different orders (G0)', qr/^G0: / => <<'END' ],
1 rc ok 10 20 s1 a:lx:11 a:ly:12
2 rc ok 10 20 s2 a:lx:21 a:ly:22
final lx 11,21
final ly 22,12
present 1 2
END
	[ 'an aborted read (G1a)', qr/^G1a: 2 / => <<'END' ],
1 rc failed 10 20 s1 a:lx:11
2 rc ok 10 20 s2 r:lx:11 a:ly:21
final ly 21
present 2
END
	[ 'an intermediate read (G1b)', qr/^G1b: 2 / => <<'END' ],
1 rc ok 10 20 s1 a:lx:11 a:lx:12
2 rc ok 10 20 s2 r:lx:11 a:ly:21
final lx 11,12
final ly 21
present 1 2
END
	[ 'transactions that have read from each other (G1c)', qr/^G1c: / => <<'END' ],
1 rc ok 10 20 s1 a:lx:11 r:ly:21
2 rc ok 10 20 s2 a:ly:21 r:lx:11
final lx 11
final ly 21
present 1 2
END
	[ 'a read that was not repeatable (G-single)', qr/^G-single: / => <<'END' ],
1 rr ok 10 20 s1 r:lx: r:lx:21 a:ly:11
2 rr ok 10 20 s2 a:lx:21
final lx 21
final ly 11
present 1 2
END
	[ 'a lost update of a list', qr/^G-single: / => <<'END' ],
1 rr ok 10 20 s1 r:lx: a:lx:11
2 rr ok 10 20 s2 r:lx: a:lx:21
final lx 11,21
present 1 2
END
	[ 'a lost update of a register', qr/^lost update: / => <<'END' ],
1 rc ok 10 20 s1 r:rx:0 w:rx:1
2 rc ok 10 20 s2 r:rx:0 w:rx:2
final rx 2
present 1 2
END
	[ 'a transaction that does not see its own writes', qr/^internal: 1 / => <<'END' ],
1 rc ok 10 20 s1 a:lx:11 r:lx:
final lx 11
present 1
END
	[ 'write skew at SERIALIZABLE (G2)', qr/^G2: / => <<'END' ],
1 ser ok 10 20 s1 r:lx: a:ly:11
2 ser ok 10 20 s2 r:ly: a:lx:21
final lx 21
final ly 11
present 1 2
END
	[ 'two snapshots of which neither is older (long fork)', qr/^long fork: / => <<'END' ],
1 rc ok 10 20 s1 a:lx:11
2 rc ok 10 20 s2 a:ly:21
3 snapshot ok 10 20 s3 r:lx:11 r:ly:
4 snapshot ok 10 20 s4 r:lx: r:ly:21
final lx 11
final ly 21
present 1 2
END
	[ 'a snapshot of half a transaction', qr/^G-single: / => <<'END' ],
1 rc ok 10 20 s1 a:lx:11 a:ly:12
2 snapshot ok 10 20 s2 r:lx:11 r:ly:
final lx 11
final ly 12
present 1
END
	[ 'a snapshot with money missing', qr/^order: 1 read 90 from money/ => <<'END' ],
1 snapshot ok 10 20 s2 r:money:90
final money 100
present
END
	[   'a transaction that comes after one that began when it was acknowledged',
		qr/^G0, stale: / => <<'END' ],
1 rc ok 10 20 s1 a:lx:11
2 rc ok 30 40 s2 a:lx:21
final lx 21,11
present 1 2
END
	[ 'a session that sees less than before', qr/^G-single, within a session: / => <<'END' ]);
1 rc ok 10 20 s1 a:lx:11
2 snapshot ok 30 40 s2 r:lx:11
3 snapshot ok 50 60 s2 r:lx:
final lx 11
present 1
END

foreach my $anomaly (@anomalies)
{
	my ($what, $expected, $history) = @$anomaly;
	like(join("\n", RaftIsolation->new(split /\n/, $history)->violations),
		qr/$expected[^\n]*$/, "the checker finds $what");
}

# Write skew at REPEATABLE READ, changes between the statements at READ COMMITTED, an old snapshot
# of a follower, a COMMIT of unknown outcome that has taken effect, and one that has not.
is( join("\n",
		RaftIsolation->new(split /\n/,
			<<'END')->violations), '', 'the checker finds nothing in a history that is as promised');
1 rr ok 10 20 s1 r:lx: a:ly:11
2 rr ok 10 20 s2 r:ly: a:lx:21 r:lx:21
3 rc ok 10 40 s3 r:lx: r:lx:21 a:lx:31 a:lx:32
4 snapshot ok 50 60 s4 r:lx:21 r:ly:11 r:rx:0 r:money:100
5 rc unknown 50 60 s5 r:rx:0 w:rx:5 r:rx:5
6 ser unknown 70 80 s6 r:rx:5 w:rx:6
7 ser ok 70 80 s1 r:rx:5 w:rx:7 a:lx:71
8 ser failed 70 80 s2 r:rx:5 w:rx:8
final lx 21,31,32,71
final ly 11
final rx 7
final money 100
present 1 2 3 5 7
END

RaftCounters::check_the_check();

# --- real transactions ---

# The transactions often deadlock, and would spend most of their time waiting for that to be noticed.
my $cluster = RaftDatabases->new(
	proxy    => 1,
	database => $ENV{RAFT_LONG} ? 'app' : 'postgres',
	settings => { deadlock_timeout => '20ms' });
my $faults = RaftFaults->new($cluster);

sub run_round
{
	my ($number) = @_;
	my $what = "round $number";

	$cluster->deviate(RaftFaults::settings($number));

	# first a leader that nobody hears: whatever it commits now would be lost
	srand $number;
	my @steps = (
		{ faults => [ { what => 'cut off', victim => 'the leader' } ], lasts => 1.5, pause => 0 },
		RaftFaults::choose($cluster, 3));
	my $history  = RaftTransactions->start($cluster, round => $number - $seed + 1, pause => $pause);
	my $counters = RaftCounters->start($cluster);
	$history->wait_progress(100);
	$counters->wait_progress(1);
	$faults->strike($what, @steps);
	ok($cluster->wait_leader && $history->wait_progress(100), "$what: transactions commit")
	  or return 0;
	$history->finish;
	return
		 is($counters->check, '', 'transaction ids and sequences have only advanced')
	  && is($history->audit,                  '', 'all nodes contain the same')
	  && is($history->check("round-$number"), '', 'the transactions were isolated')
	  && $cluster->check_repairs;
}

$faults->disk->start;
RaftTransactions::create($cluster);
RaftCounters::create($cluster);

my $round = $seed;
while (run_round($round++))
{
	last if !$ENV{RAFT_LONG} || time > $end;
}
is($cluster->differences($cluster->wait_leader), '', 'the tables are the same');

done_testing();
