# Commits slow down if no follower can keep up, and only then.  test/unit/order has the arithmetic.

use strict;
use warnings;

use List::Util qw(max min);
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	settings => {
		max_connections             => 60,
		fsync                       => 'off',
		'raft_pg.election_timeout'  => '2s',
		'raft_pg.max_index_workers' => 2,
		'raft_pg.max_replay_lag'    => '500ms' });
my $leader = $cluster->start;
my ($slow, $other) = $cluster->others($leader);
my $client  = $cluster->client($leader);
my $watcher = $cluster->client($leader);
my @writers = map { $cluster->client($leader) } 1 .. 24;
my $waiting = q{FROM pg_stat_raft_sessions WHERE waiting_for = 'replay lag'};

# A row then takes this node's applier so many seconds.
sub slow_down
{
	my ($name, $seconds) = @_;

	$cluster->value($name, $_)
	  foreach "ALTER SYSTEM SET geqo_seed = $seconds", 'SELECT pg_reload_conf()';
	return;
}

# Returns a statement that commits so many rows into a table, one at a time.
sub commits
{
	my ($table, $n) = @_;

	return "DO 'BEGIN FOR i IN 1 .. $n LOOP INSERT INTO $table VALUES (i); COMMIT; END LOOP; END'";
}

sub items { return $cluster->value($_[0], 'SELECT count(*) FROM item'); }

# Lets each writer commit so many items, and returns when most of them are waiting.
sub begin_writing
{
	my ($n) = @_;

	$_->send_query(commits('item', $n)) foreach @writers;
	$cluster->wait_until('waiting commits',
		sub { $watcher->value("SELECT count(*) $waiting") > 12 });
	return;
}

# Waits for the writers, and returns their distinct SQLSTATEs.
sub outcomes
{
	my %seen = map { ($_->answer->{error}{C} // 'ok') => 1 } @writers;

	return join ' ', sort keys %seen;
}

$cluster->on_leader(
	q{CREATE FUNCTION slowly(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS $$BEGIN PERFORM pg_sleep(current_setting('geqo' || '_seed')::float8); RETURN $1; END$$;
	CREATE TABLE item (id int); CREATE INDEX ON item (slowly(id)); CREATE TABLE note (id int)});
$cluster->catch_up;

slow_down($slow, 0.2);
is($client->query(commits('item', 100))->{error}{M},
	undef, 'commits go on beside one slow follower');
cmp_ok(items($slow), '<', 90, 'the leader leaves one slow follower far behind');
slow_down($slow, 0);
$cluster->catch_up;

# --- both followers are slow, and have measured that ---

slow_down($_, 0.1) foreach $slow, $other;
$client->query(commits('item', 12));
$cluster->catch_up;
begin_writing(1_000_000);

# The leader paces itself by the faster follower, whose rows appear in batches.
my @lags;
foreach my $rows (map { 120 + 20 * $_ } 1 .. 7)
{
	$cluster->wait_until('more rows', sub { items($other) > $rows });
	my ($written, @applied) = map { items($_) } $leader, $slow, $other;
	note "$written rows, and on the followers @applied";
	push @lags, $written - max(@applied);
}
cmp_ok((sort { $a <=> $b } @lags)[3], '<', 15, 'many writers do not outrun the followers');

# The rows of both tables have the same size.  In one queue, each note would wait for 24 items.
my $before = items($leader);
$client->query(commits('note', 20));
cmp_ok(items($leader) - $before, '<', 60, 'cheap commits pass the costly ones that wait');

$watcher->query(q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query ^@ 'DO'});
like(outcomes(), qr/57014/, 'a commit that waits for the followers can be canceled');

# --- the followers stop while commits wait; at their speed, these would take minutes ---

# A follower's speed is that of its last second of work, which must not include the cheap notes.
$before = items($leader);
begin_writing(150);
$cluster->wait_until('more rows', sub { min(items($slow), items($other)) > $before + 30 });
my @appliers = map {
	$cluster->value($_, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'})
} $slow, $other;
kill 'STOP', @appliers;
is(eval { outcomes() } // $@, 'ok', 'followers that apply nothing do not stop commits');

# The other rows would take two index workers three minutes, and a busy machine can only add to that.
$cluster->becomes(
	[$leader], q{SELECT count(*) FROM raft_cluster WHERE takeover_time > '2 min'},
	2,         "takeover_time follows from a follower's backlog and speed");
slow_down($_, 0) foreach $slow, $other;
kill 'CONT', @appliers;
$cluster->catch_up;
is($cluster->differences($leader),
	'', 'all nodes have the same rows after commits were slowed down');

# --- a switchover beside a batch job, whose last transaction in each drain takes followers 0.7 s ---

slow_down($_, 0.1) foreach $slow, $other;
my $job   = $cluster->client($leader, ordinary => 1);
my $batch = 'INSERT INTO item SELECT generate_series(1, 7); SELECT pg_sleep(0.9)';
$job->query($batch);
$client->send_query("SELECT raft_transfer_leadership('$other')");
my $ending;
$ending //= $job->query($batch)->{error}{C} foreach 1 .. 60;
is($ending,                     '57P01', 'a batch job does not put a switchover off for ever');
is($client->answer->{error}{M}, undef,   'the switchover beside a batch job succeeds');

done_testing();
