# Followers apply a large transaction while it is still running on the leader.  Whatever becomes of
# the transaction, or of the process that does so, it takes effect once or not at all.  The
# long form compares the catalogs of the nodes after each case, not only after several.

use strict;
use warnings;

use RaftDatabases;
use RaftExtra;
use RaftInjection;
use RaftShorthand qw(configure log_of);
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		wal_level                  => 'replica',    # 325 has "logical"
		deadlock_timeout           => '200ms',
		'raft_pg.election_timeout' => '1s',
		'raft_pg.max_command_size' => '4kB' });
my $leader     = $cluster->start;
my $client     = $cluster->client($leader);
my ($follower) = $cluster->others($leader);
my $worker     = q{FROM pg_stat_activity WHERE backend_type = 'raft_pg parallel applier'};

sub run { return $client->run(@_) }

sub fill { return "INSERT INTO $_[0] SELECT i, i FROM generate_series(1, 5000) i" }

# Begins a transaction.  Returns the xid with which the follower applies it.
sub begin
{
	run('BEGIN', @_);
	return $cluster->wait_for($follower, "SELECT backend_xid $worker");
}

sub worker_ends
{
	return $cluster->wait_until('its end',
		sub { $cluster->value($follower, "SELECT count(*) $worker") eq '0' });
}

# Returns the nodes whose rows are not the leader's; '' = none.
sub other_rows
{
	my $sums = join q{ || ' ' || },
	  map { "(SELECT count(*) || ':' || coalesce(sum(hashtext(t::text)), 0) FROM $_ t)" }
	  qw(item bag other);
	my $right = $cluster->value($leader, "SELECT $sums") // return 'no answer';

	return join ', ', map { "other rows on $_" }
	  grep { ($cluster->value($_, "SELECT $sums") // '') ne $right } $cluster->others($leader);
}

# Returns the leader's result, if all nodes are alike, and nothing remains of the streaming.
sub outcome
{
	my ($query) = @_;

	run('INSERT INTO other VALUES (0)');
	$cluster->catch_up;
	worker_ends() or return 'the worker remains';
	return 'chunks remain' if $cluster->value($follower, 'SELECT oldest_chunk FROM raft.applied');
	return ($ENV{RAFT_LONG} ? $cluster->differences($leader) : other_rows())
	  || $cluster->value($leader, $query);
}

sub xmins { return $cluster->value($follower, "SELECT DISTINCT xmin::text FROM $_[0]") }

run('CREATE TABLE item (id serial PRIMARY KEY, number int UNIQUE, flag bool)',
	'CREATE TABLE bag (id int, number int)',
	'CREATE TABLE other (id int)');
$cluster->catch_up;

# --- it commits ---

my $xid = begin(fill('item'));
is($cluster->client($leader)->query('INSERT INTO other VALUES (1)')->{error}{M},
	undef, 'others commit while a transaction is streamed');
$cluster->catch_up;
is( $cluster->value(
		$follower, 'SELECT (SELECT count(*) FROM other) || $$ $$ || count(*) FROM item'),
	'1 0',
	'a follower shows the rows of other commits, but none that are only streamed');
run('ANALYZE item', 'COMMIT');
is(outcome('SELECT count(*) FROM item'), 5000, 'a streamed transaction commits');
is(xmins('item'), $xid, 'a follower commits streamed rows in the transaction that it had begun');
ok($cluster->wait_for($follower, q{SELECT count(*) FROM pg_stats WHERE tablename = 'item'}),
	'a streamed transaction passes its ANALYZE on to the followers');

$xid = begin(
	'UPDATE item SET number = -number',
	'SAVEPOINT kept',
	'UPDATE item SET number = 5001 - id',
	'RELEASE kept',
	'DELETE FROM item WHERE id % 2 = 0',
	'UPDATE item SET flag = true');
run('COMMIT');
is(outcome('SELECT count(*) FROM item WHERE flag'),
	2500, 'a streamed transaction can change rows several times');
is(xmins('item'), $xid, 'repeated changes of rows are all streamed');

$xid = begin('TRUNCATE item RESTART IDENTITY', fill('item'));
run('COMMIT');
is(outcome('SELECT count(*) FROM item'), 5000, 'a streamed transaction can empty and fill a table');
is(xmins('item'),                        $xid, 'the rows that follow a TRUNCATE are streamed');

run(q{CREATE FUNCTION reuse(int) RETURNS bool LANGUAGE sql
		AS 'INSERT INTO item VALUES (-$1, $1) RETURNING false'},
	q{CREATE TRIGGER a AFTER UPDATE ON item FOR EACH ROW WHEN (reuse(OLD.number))
		EXECUTE FUNCTION suppress_redundant_updates_trigger()},
	'INSERT INTO item VALUES (0, 0); UPDATE item SET number = number + 10000 WHERE id > 0',
	'DROP TRIGGER a ON item');
is(outcome('SELECT count(*) FROM item'),
	10001, 'a unique value is taken again before the trigger has noted that it is free');
unlike(
	log_of($follower),
	qr/contains a duplicate/,
	'no follower takes a unique value that is freed and reused for a duplicate');

# --- what was streamed is void ---

run('TRUNCATE item');
begin(fill('item'));
run('ROLLBACK');
is(outcome('SELECT count(*) FROM item'), 0, 'nothing remains after ROLLBACK');

begin('SAVEPOINT undone', fill('item'));
run('ROLLBACK TO undone');
ok( $cluster->wait_until('the release',
		sub { $cluster->value($follower, 'SELECT oldest_chunk FROM raft.applied') eq '0' })
	  && worker_ends(),
	'after ROLLBACK TO, the follower gives up the rows at once');
$cluster->client($leader)->query('INSERT INTO item VALUES (1, 1)');
run(fill('bag'), 'COMMIT');
is(outcome('SELECT count(*) FROM item'),
	1, 'other sessions can take the keys of streamed rows that were rolled back');

begin('DELETE FROM item', fill('item'));
run('ALTER TABLE item RENAME flag TO mark', 'UPDATE item SET mark = true WHERE id < 10', 'COMMIT');
is(outcome('SELECT count(mark) FROM item'), 9, 'DDL can follow streamed rows');

begin('TRUNCATE bag', fill('bag'));
run('TRUNCATE bag', 'INSERT INTO bag VALUES (1, 1)', 'COMMIT');
is(outcome('SELECT count(*) FROM bag'), 1, 'a table can be emptied after its rows were streamed');

my $id   = '00000000-0000-0000-0000-000000000001';
my $stop = RaftInjection->new($cluster, $leader);
begin("SET LOCAL raft_pg.request_id = '$id'", fill('bag'));
$stop->set('commit_pending', 'wait ' . $client->value('SELECT pg_backend_pid()'));
$client->send_query('COMMIT');
$stop->wait_reached('commit_pending');
$cluster->value($leader, "SELECT raft_resolve_request('$id')");
$stop->clear('commit_pending');
ok($client->answer->{error},
	'a streamed transaction fails if its request is resolved at the last moment');
is(outcome('SELECT count(*) FROM bag'), 1,  'a streamed transaction that has failed has no effect');
is($cluster->differences($leader),      '', 'the catalogs are equal after streamed transactions');

# --- migrations ---

# Returns whether the follower has committed the transaction with this xid, and is like the leader.
sub is_kept
{
	my ($begun, $name) = @_;
	my $status = "SET LOCAL raft_pg.local_writes = on; SELECT pg_xact_status('$begun')";

	return is(outcome('SELECT 1') . ' ' . $cluster->value($follower, $status), '1 committed',
		$name);
}

# Waits until the parallel applier has a lock that fulfills this condition on pg_locks.
sub worker_locks
{
	my $query = "SELECT count(*) FROM pg_locks WHERE pid = (SELECT pid $worker) AND $_[0]";

	return $cluster->wait_for($follower, $query);
}

run('CREATE ROLE deployer; CREATE ROLE clerk; GRANT ALL ON SCHEMA public TO deployer',
	'ALTER TABLE item OWNER TO deployer; GRANT ALL ON other TO deployer; SET ROLE deployer',
	'DELETE FROM item WHERE id > 1500; CREATE TABLE obsolete (id int)');
outcome('SELECT');
$xid = begin(
	'CREATE TABLE region (id serial PRIMARY KEY, name text); INSERT INTO region VALUES (1), (2)',
	'SAVEPOINT kept',
	q{ALTER TABLE item ADD region int REFERENCES region, ADD note text NOT NULL DEFAULT 'none'},
	'ALTER TABLE item ALTER note DROP DEFAULT; CREATE INDEX passing ON item (note)',
	'UPDATE item SET region = 1 + id % 2');
my $reader = $cluster->client($follower);
is($reader->value('SELECT item FROM item WHERE id = 1'),
	'(1,1,t)', 'readers on a follower see the old table while a migration is streamed');
run('RELEASE kept; SAVEPOINT undone; ALTER TABLE item DROP note; ROLLBACK TO undone',
	'ALTER TABLE item ALTER region SET NOT NULL, DROP mark; DROP INDEX passing',
	'CREATE UNIQUE INDEX by_note ON item (note, id)',
	'DO $$BEGIN FOR i IN 1..500 LOOP UPDATE item SET note = i WHERE id = i; END LOOP; END$$',
	'CREATE INDEX ON item (region); ALTER TABLE item ALTER note DROP NOT NULL',
	'ALTER TABLE item ALTER region SET DEFAULT 1; INSERT INTO other VALUES (2)',
	'COMMIT');
is_kept($xid, 'a migration with DDL, rows and savepoints is applied while it runs');
is($cluster->differences($leader), '', 'a streamed migration leaves equal catalogs');

my $fill = 'UPDATE item SET region = 3 - region';

run('RESET ROLE');
run('CREATE TEMP TABLE t (); CREATE FUNCTION lasting(int, int) RETURNS bool RETURN true',
	'CREATE TABLE owned (owner regrole)');
foreach my $case (
	[ 'a table of a temporary type',  'CREATE TABLE passing (id t)', 'DROP TABLE passing' ],
	[ 'a column of a temporary type', 'ALTER TABLE bag ADD t t',     'ALTER TABLE bag DROP t' ],
	[   'a function that becomes temporary',
		'CREATE FUNCTION pg_temp.one() RETURNS int RETURN 1;
		CREATE OR REPLACE FUNCTION lasting(int, int) RETURNS bool RETURN pg_temp.one() = 1',
		'CREATE OR REPLACE FUNCTION lasting(int, int) RETURNS bool RETURN true' ],
	[   'a temporary commutator',
		'CREATE OPERATOR <<<> (FUNCTION = lasting, LEFTARG = int, RIGHTARG = int,
			COMMUTATOR = OPERATOR(pg_temp.<>>>))',
		'DROP OPERATOR <<<> (int, int)' ],
	[ 'a table in schema raft',  'CREATE TABLE raft.passing ()', 'DROP TABLE raft.passing' ],
	[ 'a conversion of regrole', map { "ALTER TABLE owned ALTER owner TYPE $_" } qw(oid regrole) ],
	[   'a partition key of regrole',
		'CREATE TABLE passing (owner regrole) PARTITION BY HASH (owner)',
		'DROP TABLE passing' ])
{
	my ($what, $do, $undo) = @$case;

	note $what;
	is($client->errors("BEGIN; $do", $fill, $undo, 'COMMIT') . outcome('SELECT 1'),
		1, 'a migration may pass through a state that could not be replicated');
}
is( $client->errors('BEGIN; ALTER TABLE bag ADD t t', $fill) . $client->query('COMMIT')->{error}{C},
	'0A000',
	'only its commit refuses a migration that cannot be replicated');

begin('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; GRANT SELECT ON item TO clerk', $fill);
is( $cluster->client($leader)->query('ALTER ROLE clerk RENAME TO teller; CREATE ROLE clerk')
	  ->{error},
	undef, 'a role can be renamed while a migration that names it is streamed');
$cluster->value($follower, "SELECT pg_terminate_backend(pid) $worker");
run('COMMIT');
outcome('SELECT');
is($cluster->value($follower, q{SELECT has_table_privilege('teller', 'item', 'SELECT')}),
	't', 'the privilege goes to the renamed role, not to the one that has taken its name');

$xid = begin(q{COMMENT ON TABLE item IS 'outdated'}, $fill);
$cluster->execute($leader, 'CREATE TYPE meanwhile AS ENUM ()');
run('COMMIT');
is(outcome('SELECT 1'), 1, 'a migration arrives although another session has committed DDL');
isnt(xmins('item'), $xid, 'what a migration has streamed is void after the DDL of another session');

# --- an index is built meanwhile ---

my $is_valid = q{SELECT indisvalid FROM pg_index WHERE indexrelid = 'fickle_key'::regclass};

sub let_fail { return configure($follower, geqo_seed => $_[0]); }

let_fail(1);
run('TRUNCATE bag',
	'INSERT INTO bag VALUES (0, 0)',
	q{CREATE FUNCTION fickle(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS $$BEGIN RETURN $1 / (1 - current_setting('geqo' || '_seed')::int); END$$},
	'CREATE UNIQUE INDEX fickle_key ON bag (fickle(id))');
$cluster->catch_up;
is($cluster->value($follower, $is_valid), 'f', 'a follower has not built a unique index');

# Another attempt to build the index cancels the parallel applier, which then may never be seen.
my $node   = $cluster->node($follower);
my $offset = -s $node->logfile;
run('BEGIN', fill('bag'));
$cluster->wait_until(
	'the parallel applier',
	sub {
		$cluster->value($follower, "SELECT backend_xid $worker")
		  || $node->log_contains(qr/will be applied only after its commit/, $offset);
	});
let_fail(0);
$cluster->wait_for($follower, $is_valid);
run('COMMIT');
outcome('SELECT');
is( $cluster->client($follower)
	  ->value('SET enable_seqscan = off; SELECT count(*) FROM bag WHERE fickle(id) >= 0'),
	5001, 'an index that is built during a streamed transaction gets its rows');

end_unless_extra();

# --- migrations beside readers, and without a net effect ---

run('DROP INDEX fickle_key', 'SET ROLE deployer');
$reader->query('BEGIN; TABLE obsolete');
$xid = begin('DROP TABLE obsolete', $fill);
run('COMMIT');
ok( worker_locks(q{NOT granted AND waitstart < now() - interval '400 ms'}),
	'the commit of a migration waits for the readers of a table that it has dropped early');
$cluster->value($follower, $_)
  foreach 'ALTER SYSTEM SET raft_pg.max_apply_delay = 100', 'SELECT pg_reload_conf()';
is_kept($xid, 'a reader that blocks a streamed migration is canceled, and the work is kept');
$cluster->value($follower, $_)
  foreach 'ALTER SYSTEM RESET raft_pg.max_apply_delay', 'SELECT pg_reload_conf()';

$reader = $cluster->client($follower);
$reader->query('SET deadlock_timeout = 100000; BEGIN; TABLE region');
$xid = begin('ALTER TABLE item ADD a int; ALTER TABLE region ADD a int', $fill);
run('COMMIT');
worker_locks('NOT granted');
$reader->query('SET deadlock_timeout = 500; SELECT FROM item LIMIT 1');
$reader->query('ROLLBACK');
is_kept($xid, 'a deadlock with a reader at the commit does not lose the work of a migration');

$xid = begin('ALTER TABLE item DROP a', $fill);
worker_locks(q{relation = 'item'::regclass AND mode = 'RowExclusiveLock'});
$reader->value('BEGIN READ WRITE; CREATE TEMP VIEW late AS SELECT a FROM item; COMMIT');
run('COMMIT');
is_kept($xid, 'a temporary view on a follower does not stop a migration');
is($cluster->value($follower, q{SELECT count(*) FROM pg_class WHERE relname = 'late'}),
	0, 'a temporary view is dropped if it was created after its column was dropped early');

begin('ALTER TABLE item ADD b int; SAVEPOINT undone; ALTER TABLE item ADD c int', $fill);
run('ROLLBACK TO undone');
worker_ends();
$xid = begin('UPDATE item SET b = id');
run('COMMIT');
is_kept($xid, 'streaming begins again after ROLLBACK TO has undone streamed DDL and rows');
run('RESET ROLE');

run('CREATE TRIGGER idle BEFORE UPDATE ON item FOR EACH ROW
	EXECUTE FUNCTION suppress_redundant_updates_trigger()');
outcome('SELECT');
foreach my $case (
	[ 'renames a column and back', map { "ALTER TABLE item RENAME $_" } 'b TO c', 'c TO b' ],
	[   'disables and enables triggers',
		map { "ALTER TABLE item $_ TRIGGER ALL" } qw(DISABLE ENABLE) ],
	[   'creates and drops a function, an index and a table',
		'CREATE FUNCTION aid(int) RETURNS int IMMUTABLE RETURN $1; CREATE INDEX ON item (b);
		CREATE TABLE aid (id serial PRIMARY KEY, note text); INSERT INTO aid VALUES (DEFAULT)',
		'DROP FUNCTION aid; DROP INDEX item_b_idx; DROP TABLE aid' ],
	[   'goes on after it has undone its DDL',
		'ALTER TABLE item DISABLE TRIGGER idle',
		"ALTER TABLE item ENABLE TRIGGER idle; $fill" ])
{
	$xid = begin($case->[1], $fill);
	run($case->[2], 'COMMIT');
	is_kept($xid, "a backfill is sent once if its transaction $case->[0]");
}
is($cluster->differences($leader), '', 'streamed DDL without a net effect leaves equal catalogs');
is( $cluster->value($follower, 'SELECT d FROM raft.defined d'),
	$cluster->value($leader,   'SELECT d FROM raft.defined d') // 'no answer',
	'streamed DDL without a net effect counts as DDL on the leader, as on followers');
run('DROP TRIGGER idle ON item');

begin('ALTER TABLE item ADD c int', $fill);
run('ALTER TABLE item ALTER b TYPE bigint', 'COMMIT');
is(outcome('SELECT 1'), 1, 'a migration arrives if it ends with a rewrite');

begin('ALTER TABLE item ADD d int DEFAULT 4; CREATE INDEX ON item (d)', $fill);
run('ALTER TABLE item DROP b', $fill);
$cluster->value($follower, "SELECT pg_terminate_backend(pid) $worker");
run('COMMIT');
outcome('SELECT');
is($cluster->differences($leader), '', 'the applier can apply a streamed migration by itself');

# --- the follower gives up ---

$stop = RaftInjection->new($cluster, $follower);
foreach my $case (
	[   'is terminated',
		sub { $cluster->value($follower, "SELECT pg_terminate_backend(pid) $worker") } ],
	[ 'yields its locks', sub { $cluster->value($follower, 'VACUUM FULL bag') } ],
	[ 'fails at the end', sub { $stop->set('parallel_committing', 'error') } ],
	[ 'meets a snapshot', sub { $cluster->value($follower, 'SELECT raft_repair()') } ],
	[ 'is in a crash',    sub { $cluster->crash($follower); $cluster->start_again($follower) } ])
{
	my ($what, $action) = @$case;

	run('TRUNCATE bag');
	begin(fill('bag'));
	$action->();
	run('COMMIT');
	is(outcome('SELECT count(*) FROM bag'),
		5000, "streamed rows arrive once if the parallel applier $what");
	$stop->clear('parallel_committing');
}

# --- the leader fails ---

run('TRUNCATE item');
is($cluster->value($_, 'SELECT repairs FROM pg_stat_raft'), 0, "$_ has needed no repair")
  foreach $cluster->names;
begin('ALTER TABLE item ADD lost int', fill('item'));
my $former = $leader;
$cluster->crash($former);
ok(worker_ends(), "a new leader ends the parallel applier of its predecessor's transaction");
$cluster->start_again($former);
$client = $cluster->client($leader = $cluster->wait_leader);
is(outcome('SELECT count(*) FROM item'),
	0, 'nothing remains of a streamed transaction whose leader has failed');
is($cluster->differences($leader),
	'', 'nothing remains in the catalogs of a streamed transaction whose leader has failed');

done_testing();
