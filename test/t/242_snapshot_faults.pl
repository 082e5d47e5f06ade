# Whatever happens while a node gets a snapshot of another member's state, it has the old state or
# the new one, and can read the old one until then; and however often it is repaired under load,
# each command is applied once.  The long form has more rows, kills and repairs.
#
# Not the README's set-up, because it starts its servers on a disk that can fail, and repairs them
# many times by hand.

use strict;
use warnings;

use RaftCluster;
use RaftDisk;
use RaftExtra;
use RaftLoad;
use RaftInjection;
use Test::More;
use Time::HiRes qw(sleep);

# The rows must not fit into the buffers of a connection.
my $rows    = $ENV{RAFT_LONG} ? 10_000 : 1500;
my $cluster = RaftCluster->new(
	nodes          => [qw(a b)],
	reuse_sessions => 1,
	settings       => { 'raft_pg.max_apply_delay' => '500ms', 'raft_pg.snapshot_timeout' => '20s' }
);
my $disk = RaftDisk->new($cluster);
$disk->start_servers;
$cluster->create_state;
$cluster->start_groups;
my $leader = $cluster->wait_leader;
my ($other) = $cluster->others($leader);
$cluster->set_apply;
my $stop = RaftInjection->new($cluster, $other);

sub sql { my ($name, $sql, %options) = @_; return $cluster->value($name, $sql, %options); }

sub progress
{
	my ($name, $column) = @_;
	return sql($name, "SELECT $column FROM pg_stat_progress_raft_snapshot") // '';
}

sub start_repair
{
	my $client = $cluster->client($other) or return;
	$client->send_query('SELECT raft_repair()');
	return $client;
}

# The state before a repair, which has a row too many.
sub spoil
{
	$cluster->locally($other, q{INSERT INTO commands VALUES (0, 'by hand')});
	return $cluster->digest($other);
}

sub repaired
{
	my ($what) = @_;
	my $answer = start_repair()->answer;

	diag("$answer->{error}{C} $answer->{error}{M} $answer->{error}{D}") if $answer->{error};
	return ok(!$answer->{error} && !$answer->{lost} && $cluster->wait_same_state, $what);
}

$cluster->propose($leader, "$_ " . 'x' x 1000) foreach 1 .. 3;
$cluster->locally(
	$leader,
	qq{INSERT INTO commands SELECT -i, convert_to(repeat(md5(i::text), 30), 'UTF8')
	FROM generate_series(1, $rows) i});

# --- the source ---

$stop->set('snapshot_taken', 'wait');
my $client = start_repair();
$stop->wait_reached('snapshot_taken');
my $truncating = $cluster->client($leader);
$truncating->query('SET raft_pg.local_writes = on');
$truncating->send_query('TRUNCATE commands');
$cluster->wait_until(
	'TRUNCATE to wait, or to be through',
	sub {
		sql($leader,
			q{SELECT count(*) FROM pg_stat_activity WHERE query = 'TRUNCATE commands' AND (state = 'idle' OR wait_event_type = 'Lock')}
		);
	});
$stop->clear('snapshot_taken');
$client->answer;
is(sql($other, 'SELECT count(*) FROM commands'),
	$rows + 3, 'a snapshot has the rows that its source truncates meanwhile');
$truncating->answer;
$cluster->client($leader)->query('SELECT raft_repair()');
$cluster->make_leader($leader);
ok($cluster->wait_same_state,
	'the source of a snapshot can be repaired by the node that has received it');

# Its applier stands still, while the other one continues.
my $holder = $cluster->client($leader);
$cluster->node($leader)->safe_psql('postgres', q{ALTER SYSTEM SET raft_pg.max_apply_delay = -1});
$cluster->node($leader)->reload;
$holder->query('BEGIN');
$holder->query('LOCK TABLE commands IN SHARE MODE');
my $ahead = sql($leader, q{SELECT index FROM raft_propose_async('only applied on one node'::text)});
$cluster->wait_applied($ahead, $other);
$cluster->node($other)->safe_psql('postgres', q{ALTER SYSTEM SET raft_pg.snapshot_timeout = '4s'});
$cluster->node($other)->reload;
is($cluster->client($other)->query('SELECT raft_repair()')->{error}{C},
	'55000', 'a source that has applied less is not copied');
$holder->query('COMMIT');

foreach my $name ($leader, $other)
{
	$cluster->node($name)->safe_psql('postgres', 'ALTER SYSTEM RESET ALL');
	$cluster->node($name)->reload;
}
ok($cluster->wait_same_state, 'a source that had applied too little catches up');

end_unless_extra();

# --- readers ---

my $spoiled = spoil();
my $old     = $cluster->client($other);
$old->query('BEGIN ISOLATION LEVEL REPEATABLE READ');
$old->query('SELECT 1');
$stop->set('snapshot_commit', 'error');
$stop->set('snapshot_copied', 'wait');
$client = start_repair();
ok($stop->wait_reached('snapshot_copied'), 'a snapshot copies all rows before its commit');
is($cluster->digest($other), $spoiled,
	"a node's old rows can be read while it installs a snapshot");
is( progress(
		$other,
		q{concat_ws(' ', direction, node, phase, tables_done = nullif(tables_total, 0), bytes_done < bytes_total, elapsed > '0')}
	),
	"receiving $leader copying rows t t t",
	'the progress of a snapshot is not complete before its indexes are built'
) || diag(progress($other, 'pg_stat_progress_raft_snapshot::text'));
is( progress($leader, q{concat_ws(' ', direction, node)}),
	"sending $other",
	'the progress view of the source names the node that gets the snapshot');
$stop->clear('snapshot_copied');
my $error = $client->answer->{error} // {};
is( $error->{M},
	'injection point "snapshot_commit"',
	'raft_repair() reports an error just before the commit of its snapshot');
is($cluster->digest($other),
	$spoiled, 'a snapshot that fails just before its commit leaves the old state');
is( progress($other, 'last_error'),
	'injection point "snapshot_commit"',
	'the error of a failed snapshot is shown');
ok($cluster->propose($leader, 'continues'), 'commands go on after a failed snapshot');
$stop->clear('snapshot_commit');
repaired('a repair succeeds after a failed one');
is(progress($other, 'last_error'),
	'', 'the error of a failed snapshot disappears after the next one');
is($old->query('SELECT FROM commands')->{error}{C},
	'40001', 'a transaction that is older than a snapshot is refused its rows');
$old->close;

my $reader = $cluster->client($other);
$reader->query('BEGIN');
$reader->query('SELECT FROM commands');
spoil();
repaired('a session that keeps reading is ended after raft_pg.max_apply_delay');
ok($reader->query('SELECT 1')->{lost}, 'a reader that blocks a snapshot is ended');

$reader = $cluster->client($other);
$reader->query('SET raft_pg.local_writes = on; SET deadlock_timeout = 3600000');
$reader->query('BEGIN READ WRITE; SELECT FROM commands');
$stop->set('snapshot_copied', 'wait');
$client = start_repair();
$stop->wait_reached('snapshot_copied');
$reader->send_query('DELETE FROM commands');
$cluster->wait_until(
	'the reader to wait',
	sub {
		sql($other,
			q{SELECT count(*) FROM pg_locks WHERE NOT granted AND mode = 'RowExclusiveLock'});
	});
$stop->clear('snapshot_copied');
is($client->answer->{error}, undef, 'a reader that waits to write does not make the snapshot fail');
$reader->close;

# --- the process, and the server, are killed ---

foreach my $point ($ENV{RAFT_LONG} ? qw(snapshot_rows snapshot_copied) : (),
	qw(snapshot_commit snapshot_committed))
{
	$spoiled = spoil();
	$stop->set($point, 'crash');
	start_repair();
	$stop->wait_reached($point);
	$stop->clear($point);
	$cluster->wait_until('the server to come back', sub { defined $cluster->digest($other) });
	is( $cluster->digest($other) eq $spoiled ? 'the old state' : 'the new state',
		$point eq 'snapshot_committed'       ? 'the new state' : 'the old state',
		"a node that is killed at $point has one whole state");
	$cluster->wait_leader;
	repaired('a node is repaired after it was killed in a snapshot');
}

# --- the source ends ---

$leader = $cluster->wait_leader;
if ($leader eq $other)
{
	# the source is to be the node that has not been spoiled
	$leader = ($cluster->others($other))[0];
}
$spoiled = spoil();
$stop->set('snapshot_rows', 'wait');
$client = start_repair();
$stop->wait_reached('snapshot_rows');
$cluster->kill9($leader);
$stop->clear('snapshot_rows');
$error = $client->answer->{error} // {};
is($error->{C}, '08006', 'a repair fails if its source is killed');
is($cluster->digest($other),
	$spoiled, 'a node keeps its old state if the source of its snapshot is killed');
$cluster->start_again($leader);
$cluster->wait_leader;

$cluster->node($other)->safe_psql('postgres', q{ALTER SYSTEM SET raft_pg.snapshot_timeout = '5s'});
$cluster->node($other)->reload;
$stop->set('snapshot_rows', 'wait');
$client = start_repair();
$stop->wait_reached('snapshot_rows');
$cluster->pause($leader);
$stop->clear('snapshot_rows');
$error = $client->answer->{error} // {};
like(
	$error->{M} // '',
	qr/^node "$leader" has sent nothing for 5000 ms/,
	'the source stands still: it is not waited for without end');
$cluster->resume($leader);
$cluster->node($other)->safe_psql('postgres', 'ALTER SYSTEM RESET raft_pg.snapshot_timeout');
$cluster->node($other)->reload;
$cluster->wait_leader;

# --- the source reads many pages without a row ---

$cluster->define(
	q{CREATE TABLE history (id int, note char(900)) WITH (fillfactor = 10);
	INSERT INTO history SELECT generate_series(1, 250), ''});
$cluster->define('DELETE FROM history WHERE id < 250');
$cluster->execute($other, $_)
  foreach q{ALTER SYSTEM SET raft_pg.snapshot_timeout = '5s'}, 'SELECT pg_reload_conf()';
$cluster->catch_up;

# We let the source take one step in a second and a half, for longer than the timeout.
my $source = RaftInjection->new($cluster, $leader);
my @gaps   = qw(odd_gap even_gap);

$source->set($gaps[0], 'wait');
$client = start_repair();
foreach (1 .. 5)
{
	$source->wait_reached($gaps[0]);
	sql($other, 'SELECT pg_sleep(1.5)');
	$source->set($gaps[1], 'wait');
	$source->clear($gaps[0]);
	@gaps = reverse @gaps;
}
$source->clear(@gaps);
is($client->answer->{error}{M}, undef, 'a snapshot outlasts a long stretch of dead rows');
$cluster->execute($other, $_)
  foreach 'ALTER SYSTEM RESET raft_pg.snapshot_timeout', 'SELECT pg_reload_conf()';
$cluster->define('DROP TABLE history');

$cluster->define(
	q{SELECT lo_from_bytea(7, string_agg(sha256(int4send(g)), '')) FROM generate_series(1, 30000) g;
	  SELECT lo_from_bytea(8, 'kept')});
$cluster->define('SELECT lo_unlink(7)');
$cluster->catch_up;
$source->set('odd_gap', 'wait');
$client = start_repair();
ok($source->wait_reached('odd_gap'), 'the pages of large objects are read in the same way');
$source->clear('odd_gap');
is($client->answer->{error}{M} // sql($other, q{SELECT encode(lo_get(8), 'escape')}),
	'kept', 'they arrive');
$cluster->define('SELECT lo_unlink(8)');
$spoiled = spoil();

# --- nobody wants it any more ---

sub snapshot_workers
{
	return sql($other,
		q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'raft_pg snapshot'});
}

foreach my $end (
	[ 'a cancel'      => 'SELECT pg_cancel_backend(%d)' ],
	[ 'a termination' => 'SELECT pg_terminate_backend(%d)' ],
	[ 'raft_stop()'   => 'SELECT raft_stop()' ])
{
	my ($what, $statement) = @$end;

	$stop->set('snapshot_rows', 'wait');
	$client = start_repair();
	$stop->wait_reached('snapshot_rows');
	my $pid = sql($other, q{SELECT pid FROM pg_stat_activity WHERE query = 'SELECT raft_repair()'});
	sql($other, sprintf $statement, $pid);
	$client->answer;
	$stop->clear('snapshot_rows');
	$cluster->eventually("$what ends the snapshot worker, too", sub { snapshot_workers() eq '0' });
	is($cluster->digest($other), $spoiled, "a node keeps its old state if $what ends its repair");
	$cluster->start_groups($other);
	$cluster->wait_leader;
}

# --- no space is left ---

$disk->fill($other);
$error = start_repair()->answer->{error} // {};
is($error->{C}, '53100', 'a repair fails on a full disk');
$disk->go_on($other);
is($cluster->digest($other),
	$spoiled, 'a node keeps its old state if its disk fills up during a snapshot');
repaired('with more space, the snapshot is installed');

# --- under load ---

my $load = RaftLoad->start($cluster, clients => $ENV{RAFT_LONG} ? 4 : 2);
$load->wait_progress(20);
foreach my $round (1 .. ($ENV{RAFT_LONG} ? 10 : 4))
{
	is($cluster->error(($leader, $other)[ $round % 2 ], 'SELECT raft_repair()'),
		'', 'a node is repaired while clients propose commands');
	$load->wait_progress($ENV{RAFT_LONG} ? 20 : 5);
}
my $history = $load->stop;
ok($cluster->wait_same_state, 'both nodes hold the same after repairs under load');
RaftLoad::check($cluster, $history);

done_testing();
