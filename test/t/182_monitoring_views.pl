# The views tell the truth: a refused member shows who refuses it and why, and so does the refusing
# one; an error disappears with its cause; a new leader does not show its peers as missing the whole
# log; and before the log is full, the views show which member keeps entries from being dropped.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDirectory;
use Test::More;

my $cluster =
  RaftCluster->new(
	settings => { 'raft_pg.max_log_size' => '4MB', 'raft_pg.max_apply_delay' => -1 });
my $leader = $cluster->start;

sub peer
{
	my ($name, $peer, $column) = @_;
	return $cluster->value($name,
		"SELECT $column FROM pg_stat_raft_replication WHERE node = '$peer'") // '';
}

sub wait_peer
{
	my ($name, $peer, $condition, $what) = @_;
	return $cluster->eventually($what, sub { peer($name, $peer, $condition) eq 't' });
}

# --- a member is away, and the leader is new ---

my ($away, $other) = $cluster->others($leader);
$cluster->propose($leader, "before $_") foreach 1 .. 20;
ok($cluster->wait_same_state, 'all three nodes have the same rows');
wait_peer(
	$leader, $away,
	'flush_lag_entries = 0 AND flush_lag = interval $$0$$ AND last_error IS NULL',
	'a member that has everything lags by nothing');
$cluster->node($away)->stop;
ok($cluster->propose($leader, 'while it is away'), 'a member is away');
wait_peer(
	$leader, $away,
	'flush_lag_entries = 1 AND flush_lag > interval $$0$$ AND last_error IS NOT NULL',
	'the leader shows the flush lag and the error of a member that is away');

my $term = $cluster->state($leader)->{term};
$cluster->node($leader)->stop;
$cluster->node($leader)->start;
$leader = $cluster->wait_leader($cluster->others($away));
($other) = $cluster->others($away, $leader);
cmp_ok($cluster->state($leader)->{term}, '>', $term, 'another leadership begins');
wait_peer($leader, $other, 'flush_lag_entries = 0', 'the other member has everything');
is(peer($leader, $away, 'flush_lag_entries IS NULL AND match_index IS NULL'),
	't', 'a new leader shows no lag for a member that it has never heard from');

# --- the log fills up ---

my $from   = -s $cluster->node($leader)->logfile;
my $client = $cluster->client($leader);
my $large  = "SELECT raft_propose_async(convert_to(repeat('0123456789', 10000), 'UTF8'))";
my $held =
  'SELECT log_held_by FROM pg_stat_raft WHERE log_held_since IS NOT NULL AND log_held_from';

# Returns the answer with which this ends.
sub propose_until
{
	my ($end) = @_;
	my $result;

	foreach (1 .. 100)
	{
		$result = $client->query($large);
		last if $result->{error} || $end->();
	}
	return $result;
}

is(propose_until(sub { $cluster->value($leader, "$held IS NULL") })->{error},
	undef, 'half of the log is used');
is($cluster->value($leader, "$held IS NULL"),
	$away, 'pg_stat_raft names the absent member that holds the log, without an index');
$cluster->node($away)->start;
ok($cluster->wait_same_state, 'a member that has held the log back catches up after its restart');
wait_peer(
	$leader, $away,
	'last_error IS NULL AND flush_lag_entries IS NOT NULL',
	"a member's error disappears from the view when it is back");

$cluster->node($away)->stop;
is(propose_until(sub { $cluster->value($leader, "$held > 1") })->{error},
	undef, 'commands succeed while an absent member holds the log back');
is($cluster->value($leader, "$held > 1"), $away,
	'the leader knows which member holds its log back');

# Only an applier can fill the log: what is kept for the absent member is dropped on the way.
$cluster->wait_for($leader, 'SELECT durable_applied_index = last_index FROM pg_stat_raft');
my $blocker = $cluster->client($leader);
$blocker->query('BEGIN');
$blocker->query('LOCK TABLE commands');
my $result;

# The follower's log, too, is full for a moment if its applier is slow.
$cluster->wait_until(
	"the leader's own log to be full",
	sub {
		$result = propose_until(sub { 0 });
		return ($result->{error}{M} // '') !~ /logs of the other members/;
	});
is($result->{error}{C}, '53400', 'the log is full');
like(
	$result->{error}{D},
	qr/Node "$leader" itself has not applied the entries from index [1-9]\d+ on, and nothing since \d{4}-/,
	'the error says who holds the log, from where, and since when');
my @warnings = slurp_file($cluster->node($leader)->logfile, $from) =~ /WARNING: +(.*Raft log.*)/g;
is(scalar @warnings, 3, 'the server log has three warnings about room')
  or diag(join "\n", @warnings);
like(
	$warnings[0] // '',
	qr/dropping entries .* which a member does not have/,
	'the first warning about room says that entries are dropped which a member does not have');
like(
	$warnings[1] // '',
	qr/Raft log is 7\d% full/,
	'the server log warns when the Raft log is 75 percent full');
like(
	$warnings[2] // '',
	qr/Raft log is 9\d% full/,
	'the server log warns when the Raft log is 90 percent full');
is($cluster->value($leader, "$held > 1"),
	$leader, 'pg_stat_raft names the leader itself as holding a full log');
$blocker->query('ROLLBACK');
$cluster->eventually('there is room again', sub { !$client->query($large)->{error} });
$cluster->eventually(
	'the server log says when the Raft log has room again',
	sub {
		$client->query($large);
		slurp_file($cluster->node($leader)->logfile, $from) =~ /LOG: +Raft log has room again/;
	});
$cluster->node($away)->start;
ok($cluster->wait_same_state, 'a member whose entries were dropped catches up after its restart');

# --- a member that is refused ---

$leader = $cluster->wait_leader;
($away, $other) = $cluster->others($leader);
RaftDirectory::change_encoding($cluster, $away);
ok( $cluster->wait_state(
		$away, reason => qr/node "\w" refuses this node: .+; node "\w" refuses this node: .+/),
	'a member that is refused says by whom and why');
like(
	$cluster->state($away)->{reason},
	qr/"$_" refuses/,
	"a member that is refused names $_ as refusing it") foreach $leader, $other;
$cluster->eventually('a member that all refuse has no quorum',
	sub { !$cluster->state($away)->{has_quorum} });
wait_peer(
	$away, $leader,
	'refused_since IS NOT NULL AND last_error IS NOT NULL',
	'a member that is refused shows since when');
wait_peer(
	$leader, $away,
	'incoming_error IS NOT NULL AND incoming_error_time IS NOT NULL AND NOT incoming',
	'the members that refuse another one show that, too');
is(peer($leader, $other, 'incoming_error IS NULL AND refused_since IS NULL'),
	't', 'a refusal is shown only for the member that it concerns');

done_testing();
