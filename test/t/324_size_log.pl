# The log is the only place that stores the chunks of a large transaction.  It keeps them through
# crashes, compaction and snapshots, but not at the price of stopping other writers.
#
# Not the README's set-up, because a server and a clone must join at a chosen moment, by
# raft_join().

use strict;
use warnings;

use RaftCluster;
use RaftExtra;
use RaftInjection;
use RaftShorthand qw(run set);
use Test::More;

my $cluster = RaftCluster->new(
	spares         => ['d'],
	reuse_sessions => 1,
	settings       => {
		wal_level                  => 'replica',    # the sizes are those of net effects
		'raft_pg.election_timeout' => '2s',
		'raft_pg.max_command_size' => '16kB',
		'raft_pg.max_log_size'     => '4MB' });
my $leader = $cluster->start;
my ($one, $two) = $cluster->others($leader);
my $client = $cluster->client($leader);
my $writer = $cluster->client($leader);
my $oldest = 'SELECT oldest_chunk FROM raft.applied';
my $id     = 0;

sub error { return $client->query($_[0])->{error}{C} // 'none' }

# A statement that writes so many kB.
sub insert
{
	return "INSERT INTO item SELECT $id, repeat('x', 1000) FROM generate_series(1, $_[0])";
}

# Others commit so many kB, in small transactions.  Returns how many of these have failed.
sub write_others
{
	my $insert = q{INSERT INTO other SELECT repeat('x', 1000) FROM generate_series(1, 15)};
	return scalar grep { $writer->query($insert)->{error} } 1 .. ($_[0] + 14) / 15;
}

# Others write as much as the log can hold, but leave no rows that a snapshot would have to copy.
sub overrun_log
{
	write_others(4000);
	$writer->value('TRUNCATE other');
	return;
}

# Begins a transaction that streams 300 kB, and returns the index of its first chunk.
sub begin
{
	$id++;
	$cluster->wait_until('no open chunks', sub { $cluster->value($leader, $oldest) eq '0' });
	$client->value($_) foreach 'BEGIN', insert(300);
	return $cluster->wait_for($leader, $oldest);
}

# Drops all that this node's log may drop.  Returns true if it then begins at this index.
sub compacts_to
{
	my ($name, $first) = @_;

	return $cluster->wait_until(
		"the log of $name to begin at $first",
		sub {
			$cluster->value($name, 'SELECT raft.compact()');
			$cluster->value($name, 'SELECT first_index FROM pg_stat_raft') == $first;
		});
}

# A test: all members have so many rows of the last transaction, and no open chunks.
sub arrives
{
	my ($rows, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return $cluster->becomes(
		[ $cluster->names ],
		"SELECT count(*) || ' ' || ($oldest) FROM item WHERE id = $id",
		"$rows 0", $name);
}

sub join_call { return "SELECT raft_join('$_[0]', '${\ $cluster->conninfo($leader)}')" }

$cluster->define('CREATE TABLE item (id int, text text); CREATE TABLE other (text text)');

# --- compaction and crashes ---

my $first = begin();
write_others(50);
ok(compacts_to($leader, $first), 'the log is dropped only up to the first chunk');
$cluster->crash($one);
$cluster->start_again($one);
run($two,
	q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'}
);
write_others(50);
$cluster->catch_up;
ok(compacts_to($one, $first), 'the log keeps the first open chunk after a crash');
ok(compacts_to($two, $first), 'the log keeps the first open chunk under another applier');
is(error('COMMIT'), 'none',
	'a transaction commits although followers have restarted since its first chunk');
arrives(300, 'a transaction with open chunks arrives on all nodes');
ok(compacts_to($leader, $cluster->state($leader)->{last_index} + 1),
	'the log can drop a chunk once it is released');

# --- too large, or too slow ---

$id++;
my $error = $client->query(insert(3000))->{error};
like(
	"$error->{C} $error->{M} $error->{H}",
	qr/^54000 transaction is too large.*"raft_pg.max_log_size"/,
	'a transaction that exceeds half of the log is refused');
arrives(0, 'a transaction that was refused for its size has no effect');
is(error('BEGIN; ' . insert(3000)),
	'54000', 'a statement that exceeds half of the log fails before any COMMIT');
error('ROLLBACK');

begin();
is(write_others(5000), 0,
	'an idle transaction does not keep others from writing more than the log');
is(error(insert(300) . '; COMMIT'),
	'none', 'an idle transaction whose chunks were released can go on, and commit');
arrives(600, 'a transaction whose chunks were released arrives with all its rows');

begin();
write_others(1400);
is(error(q{SELECT lo_from_bytea(0, convert_to(repeat('x', 700000), 'UTF8')); COMMIT}),
	'none',
	'a transaction whose chunks could not be kept until the end of its COMMIT sends them again');
arrives(300, 'chunks that are sent again arrive once');

my $points = RaftInjection->new($cluster, $leader);
begin();
$points->set('chunks_sent', 'wait');
$client->send_query('COMMIT');
$points->wait_reached('chunks_sent');
write_others(2500);
$points->clear('chunks_sent');
is($client->answer->{error}{C},
	'53400', 'COMMIT fails with 53400 if the log has given up its chunks');
arrives(0, 'no node applies chunks that were released');

# --- rewrites ---

# The rewrite would fail at its first row, so any other error has come before it.
$cluster->define(
	q{CREATE TABLE wide (id int, text text) PARTITION BY HASH (text);
	CREATE TABLE half_0 PARTITION OF wide FOR VALUES WITH (MODULUS 2, REMAINDER 0);
	CREATE TABLE half_1 PARTITION OF wide FOR VALUES WITH (MODULUS 2, REMAINDER 1);
	CREATE TABLE slim (id int, text text)});
foreach my $table (('wide', 'slim') x 6)
{
	$writer->value(
		"INSERT INTO $table SELECT 0, g || repeat('x', 1000) FROM generate_series(1, 500) g");
}
$error = $client->query('ALTER TABLE wide ALTER id TYPE bigint USING 1 / id')->{error};
is($error->{C}, '54000',
	'a rewrite of partitions that together exceed half of the log is refused at once');
my ($needed) = ($error->{H} // '') =~ /"raft_pg.max_log_size" to at least (\d+MB)/;
foreach my $change (
	'ALTER text TYPE int USING length(text)',
	'DROP text, ALTER id TYPE bigint',
	'ALTER text TYPE varchar(20) USING left(public.slim.text, 20)',
	'ALTER id TYPE text USING md5(text), DROP text',
	'ALTER text TYPE jsonb USING NULL')
{
	is(error("BEGIN; ALTER TABLE slim $change"), 'none', "a large table can shrink by $change");
	error('ROLLBACK');
}
is(error('VACUUM FULL slim'), 'none', 'VACUUM FULL, which sends no rows, is not refused');
is(error(q{DELETE FROM slim WHERE text !~ '^1x'; ALTER TABLE slim ALTER id TYPE bigint}),
	'none', 'dead rows do not count for a rewrite');
$cluster->define(
	q{CREATE TABLE narrow AS SELECT 0 AS id, md5(g::text) FROM generate_series(1, 5000) g});
foreach my $change (
	'ADD long text GENERATED ALWAYS AS (repeat(md5, 20)) STORED',
	'ADD long text DEFAULT repeat(md5(random()::text), 20)',
	'ALTER id TYPE text USING repeat(md5, 20)')
{
	like($client->query("BEGIN; ALTER TABLE narrow $change")->{error}{M},
		qr/^rewrite of table/, "a small table is refused at once if it grows by $change");
	error('ROLLBACK');
}
is( $client->run(
		'BEGIN',
		'CREATE SEQUENCE serial',
		q{ALTER TABLE narrow ADD n text DEFAULT nextval('serial')},
		'SELECT max(n::int) FROM narrow'),
	5000,
	'the estimate has no side effects');
error('ROLLBACK');
set('max_log_size', $needed // '4MB', $cluster->names);
is(error('ALTER TABLE wide ALTER id TYPE bigint'),
	'none', 'the setting that the refusal names allows the rewrite');
$cluster->define('DROP TABLE wide, slim, narrow');
set('max_log_size', '4MB', $cluster->names);

end_unless_extra();

# --- members whose logs are smaller than the leader's ---

set('max_log_size', '1MB', $one, $two);
set('wait_timeout', '4s', $leader);
$cluster->becomes(
	[ $one, $two ],
	q{SELECT raft.compact() * 0 + pg_relation_size('raft.log')},
	1 << 20, 'two members get smaller logs');
$id++;
is(error(insert(1500)), '54000', 'a transaction that no majority can store is refused');
is(write_others(2000),  0, 'a transaction that no majority can store does not stop the group');

set('wait_timeout', '30s', $leader);
set('max_log_size', '4MB', $two);
set('repair_delay', '1s',  $one);
is(error(insert(1500)),
	'none', 'a single member with too small a log does not prevent a large transaction');
arrives(1500, 'a member with too small a log gets a large transaction by a snapshot');
set('repair_delay', -1,    $one);
set('max_log_size', '4MB', $one);

# --- snapshots and clones in the middle of a transaction ---

$cluster->kill9($one);
overrun_log();
$first = begin();
write_others(50);
$cluster->start_again($one);
$cluster->node($two)->backup('backup');
$cluster->start_spares('d');
run('d', join_call('d'));

my $clone = $cluster->{nodes}{e} = PostgreSQL::Test::Cluster->new('e');
$clone->init_from_backup($cluster->node($two), 'backup');
$clone->set_standby_mode;
$clone->start;
$clone->promote;
run('e', join_call('e'));
$cluster->set_names($cluster->names, qw(d e));
$cluster->becomes(
	[ $one, qw(d e) ],
	'SELECT first_index FROM pg_stat_raft',
	$first, 'the logs of a returning member, a new one and a clone begin with the open chunks');
$cluster->catch_up;
is(error('COMMIT'), 'none',
	'returning and new members do not disturb a transaction with open chunks');
arrives(300, 'returning and new members apply a transaction that had open chunks');
is($cluster->differences($leader), '', 'all nodes are alike');

# --- the tables of a node are ahead of its log when the others are lost ---

$cluster->kill9($one);
overrun_log();
begin();
write_others(100);    # not as many rows as that node has
$points = RaftInjection->new($cluster, $one);
$points->set('snapshot_commit', 'wait');
$cluster->start_again($one);
$points->wait_reached('snapshot_commit');
my $rows = run($leader, 'SELECT count(*) FROM other');
$cluster->crash($cluster->others($one));
$points->clear('snapshot_commit');
$cluster->becomes([$one], 'SELECT count(*) FROM other', $rows, 'a node installs a snapshot');
$cluster->node($one)->restart;
$cluster->becomes(
	[$one], q{SELECT state = 'running' AND NOT EXISTS (TABLE raft.log) FROM raft_state()},
	't',    'a node starts although its log has yet to reach its snapshot');
run($one, 'SELECT raft_recover(true)');
$cluster->set_names($one);
$cluster->on_leader('INSERT INTO other VALUES (NULL)');
is(run($one, 'SELECT count(*) FROM other'),
	$rows + 1, 'a node whose log has yet to reach its snapshot can continue alone');
arrives(0, 'a node that continues alone does not have the open transaction');

done_testing();
