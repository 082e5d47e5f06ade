# The log grows while a member is away, so that the member needs no snapshot, and gives the room back
# afterwards.  It stops growing at raft_pg.max_log_size, and before the disk is full.
# The long form lets it grow further.
#
# Not the README's set-up, because it measures a small log that only its own commands fill.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftExtra;
use RaftInjection;
use RaftShorthand qw(log_of configure);
use Test::More;

my $cluster = RaftCluster->new(settings =>
	  { 'fsync' => 'off', 'raft_pg.election_timeout' => '2s', 'log_min_messages' => 'warning' });
my $leader = $cluster->start;
my ($away, $other) = $cluster->others($leader);
my $megabytes = q{SELECT pg_relation_size('raft.log') / 1024 / 1024};
my $stop      = RaftInjection->new($cluster, $other);

# Storing checksums is much faster than compressing the commands.
$cluster->define(
	q{CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE sql
		AS 'INSERT INTO public.commands VALUES ($1, sha256($2))'});

sub snapshots { return scalar(() = log_of($away) =~ /installed a snapshot/g); }

# Proposes so many megabytes, and returns the error, if any.
sub write_log
{
	my $client = $cluster->client($leader, timeout => $RaftCluster::patience);

	foreach (1 .. 4 * $_[0])
	{
		my $result = $client->query(q{SELECT raft_propose(textsend(repeat('0123456789', 26000)))});
		return $result->{error}{M} // 'connection lost' if $result->{error} || $result->{lost};
	}
	return '';
}

sub restart_other
{
	$cluster->start_again($other);
	$cluster->set_names($leader, $other);
	$cluster->make_leader($leader);
	$cluster->set_names(qw(a b c));
	return;
}

# --- a member is away ---

my $snapshots = snapshots();
$cluster->node($away)->stop;
is(write_log(40), '', 'commands go on without a member');

foreach my $step (
	[ log_extending => 'its log is being extended' ],
	[ log_mapped    => 'its log begins to use the new blocks' ])
{
	my $writer = $cluster->client($leader, timeout => $RaftCluster::patience);

	$stop->set($step->[0], 'wait');
	$writer->send_query(
		q{SELECT count(raft_propose_async(textsend(repeat('0123456789', 26000))))
		FROM generate_series(1, 40)});
	ok($stop->kill_server($step->[0]), "a server dies while $step->[1]");
	$stop->clear($step->[0]);
	restart_other();
	$writer->answer;
}

my $more = $ENV{RAFT_LONG} ? 100 : 60;
is(write_log($more), '', 'commands go on beyond the usual size of the log');
cmp_ok($cluster->value($_, $megabytes), '>', 40 + $more, "the log of $_ has grown")
  foreach $leader, $other;
is($cluster->value($leader, 'SELECT log_held_by FROM pg_stat_raft'),
	$away, 'pg_stat_raft names the member for which the log has grown');

$cluster->node($other)->stop;
restart_other();
SKIP:
{
	my $pid = $cluster->worker($other, 'node');
	skip 'the kernel does not count the reads of a process', 1 if !-r "/proc/$pid/io";
	my ($read) = slurp_file("/proc/$pid/io") =~ /rchar: (\d+)/;
	cmp_ok($read / 1024 / 1024, '<', 90, 'a start does not read all of a long log');
}

# --- it returns ---

$stop->set('log_truncating', 'wait');
$cluster->start_again($away);
ok($stop->kill_server('log_truncating'), 'a server dies before its log is truncated');
$stop->set('log_truncated', 'wait');
$stop->clear('log_truncating');
$cluster->start_again($other);
ok($stop->kill_server('log_truncated'), 'a server is killed just after its log was truncated');
$stop->clear('log_truncated');
$cluster->start_again($other);

ok($cluster->wait_same_state, 'the member is back, and all have the same state');
is(snapshots(), $snapshots, 'a member that was away while the log grew needs no snapshot');
$cluster->becomes([ $cluster->names ],
	$megabytes, 64, 'the logs give the room back, without writes');

end_unless_extra();

# --- the limits ---

$cluster->make_leader($leader);
configure($_, 'max_wal_size', '2147483647MB') foreach $leader, $other;
$cluster->node($away)->stop;
is(write_log(70), '', 'commands go on although the disk has no room for a longer log');
is($cluster->value($_, $megabytes), 64, "the log of $_ has not grown") foreach $leader, $other;
like(
	log_of($leader),
	qr/WARNING: +the Raft log cannot grow: its disk has \d+ MB free/,
	'the server log says that the disk has no room for a longer Raft log');
like(
	log_of($leader),
	qr/WARNING: +dropping entries .* which a member does not have/,
	'the server log warns when entries are dropped that a member does not have');

configure($_, 'max_wal_size',         '1GB') foreach $leader, $other;
configure($_, 'raft_pg.max_log_size', '8MB') foreach $leader, $other;
is(write_log(10), '', 'commands go on with a lower raft_pg.max_log_size');
$cluster->becomes([ $leader, $other ],
	$megabytes, 8, 'the logs shrink to a lower raft_pg.max_log_size');

$stop->set('log_extending', 'wait');
configure($_, 'raft_pg.max_log_size', '12MB') foreach $leader, $other;
$stop->wait_reached('log_extending');
configure($_, 'raft_pg.max_log_size', '8MB') foreach $leader, $other;
$cluster->wait_for($other, 'SELECT 1 FROM pg_stat_raft WHERE log_capacity <= 8 << 20');
$stop->clear('log_extending');
$cluster->on_leader(q{SELECT raft_propose('flushed after the extension')}, $leader, $other);
$cluster->becomes($other, $megabytes, 8, 'a log gives back an extension that has come too late');

$cluster->start_again($away);
ok($cluster->wait_same_state, 'the member is back again');
is(snapshots(), $snapshots + 1, 'a member that does not have dropped entries gets a snapshot');

done_testing();
