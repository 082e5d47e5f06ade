# Clients on all nodes write, compare-and-set, append and read, with commands and with transactions,
# while servers are killed, single processes are stopped, links are cut in one or both directions,
# disks hang and the leadership moves.  What the clients see must be possible if every operation
# happened at once, between its call and its answer: nothing is lost or applied twice, and no read
# is stale.
#
# "make check" runs one round, with EXTRA=1 two, and "make torture MINUTES=30" as many as that time
# allows, with busier clients in a database of their own.  SEED is the number of the first round, and
# decides on the faults and the settings.

use strict;
use warnings;

use RaftDatabases;
use RaftExtra;
use RaftFaults;
use RaftHistory;
use Test::More;
use Time::HiRes qw(time);

my $seed    = $ENV{RAFT_SEED} || ($ENV{RAFT_LONG} ? int time : 1);
my $end     = time + 60 * ($ENV{RAFT_MINUTES} || 30);
my $pause   = $ENV{RAFT_LONG} ? 0.005 : 0.04;
my $cluster = RaftDatabases->new(proxy => 1, database => $ENV{RAFT_LONG} ? 'app' : 'postgres');
my $faults  = RaftFaults->new($cluster);
my @servers = $cluster->names;

# --- one round ---

sub run_round
{
	my ($number) = @_;
	my $leases   = $number % 2;
	my $what     = "round $number" . ($leases ? ', with leases' : '');

	srand $number;
	my @steps = RaftFaults::choose($cluster, $ENV{RAFT_LONG} ? 4 : 3);
	$cluster->deviate(RaftFaults::settings($number), $leases ? (lease_reads => 'on') : ());
	my $history = RaftHistory->start($cluster, clients => 5, round => $number, pause => $pause);
	$history->wait_progress(100);
	$faults->strike($what, @steps);
	my $leader = $cluster->wait_leader;
	ok($leader && $history->wait_progress(100), "$what: clients continue") or return 0;
	$history->finish;
	ok($history->audit(@servers), 'every node can be read after the faults') or return 0;
	return is($history->check("round-$number"), '', 'what the clients saw is linearizable')
	  && is($cluster->differences($cluster->wait_leader),
		'', 'all three nodes hold the same after the faults')
	  && $cluster->check_repairs;
}

# --- what the checker has to find ---

# A read on a follower that does not wait until that has applied everything.
sub read_stale
{
	my ($history, $leader, $follower) = @_;
	my $blocker = $cluster->client($follower);

	$blocker->value('SET raft_pg.local_writes = on; BEGIN; LOCK TABLE registers IN SHARE MODE');
	$history->observe({ kind => 'write', key => 0, value => 1 },
		sub { $history->propose($cluster->client($leader), $_[0]) });
	$history->observe({ kind => 'read', key => 0 },
		sub { $history->read_key($cluster->client($follower), $_[0]) });
	$blocker->value('ROLLBACK');
	return $history->check('stale-read');
}

# An append that is retried without a request id.
sub apply_twice
{
	my ($history, $leader) = @_;
	my $client = $cluster->client($leader);

	$history->observe({ kind => 'append', key => 6, value => 1 },
		sub { $history->propose($client, $_[0]); $history->propose($client, $_[0]) });
	$history->observe({ kind => 'list', key => 6 }, sub { $history->look($_[0], $leader) });
	return $history->check('applied-twice');
}

# A follower does not have a row that the leader deletes.  After its repair, all nodes hold the same again.
sub lose_row
{
	my ($follower) = @_;

	$cluster->define('INSERT INTO sql_registers VALUES (-1, 0)');
	$cluster->locally($follower, 'DELETE FROM sql_registers');
	$cluster->define('DELETE FROM sql_registers');
	return $cluster->repairs;
}

$faults->disk->start;
RaftHistory::create($cluster);

my $leader = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);
$cluster->locally($follower, 'INSERT INTO sql_registers VALUES (-1, 0)');
is( $cluster->differences($leader),
	"public.sql_registers $follower",
	'the checksums find a stray row');
$cluster->locally($follower, 'DELETE FROM sql_registers');
like(
	lose_row($follower),
	qr/^Raft node "$follower" is stuck/,
	'the check for repairs finds a follower that has did not have a row');
$leader = $cluster->wait_leader;
like(
	read_stale(
		RaftHistory->start($cluster, clients => 0, round => 0)->take_part, $leader,
		$cluster->others($leader)),
	qr/read \(0\) fits no order/,
	'the checker finds a stale read');
like(
	apply_twice(RaftHistory->start($cluster, clients => 0, round => 0)->take_part, $leader),
	qr/saw an element twice/,
	'the checker finds a command that was applied twice');

my $round = $seed;
while (run_round($round++))
{
	end_unless_extra();
	last if $ENV{RAFT_LONG} ? time > $end : $round == $seed + 2;
}

done_testing();
