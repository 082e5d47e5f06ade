# CREATE INDEX, DROP INDEX and DETACH PARTITION with CONCURRENTLY: they block no writer, and all
# nodes are alike wherever they end.  Statements that only give a table new files send no rows.

use strict;
use warnings;

use RaftCatalogs;
use RaftDatabases;
use RaftDump;
use RaftExtra;
use RaftInjection;
use RaftShorthand qw(everywhere);
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => { 'raft_pg.election_timeout' => '1s', 'allow_in_place_tablespaces' => 'on' });
my $leader = $cluster->start;
my $client;

sub find_leader
{
	$leader = $cluster->wait_leader(@_) or BAIL_OUT('no leader');
	$client = $cluster->client($leader);
	return;
}

sub code_of { return $_[0]{error} ? "$_[0]{error}{C} $_[0]{error}{M}" : '' }

# Each statement by itself; returns the errors.
sub run
{
	return join '', map { code_of($client->query($_)) } @_;
}

sub indexes
{
	return everywhere(
		qq{SELECT coalesce(string_agg(indexrelid::regclass ||
				CASE WHEN indisvalid THEN '' WHEN indislive THEN ' invalid' ELSE ' dead' END,
				', ' ORDER BY indexrelid::regclass::text), '')
		   FROM pg_index WHERE indrelid = '$_[0]'::regclass AND NOT indisprimary});
}

sub partitions
{
	return everywhere(
		q{SELECT coalesce(string_agg(inhrelid::regclass ||
				CASE WHEN inhdetachpending THEN ' pending' ELSE '' END,
				', ' ORDER BY inhrelid::regclass::text), '')
		  FROM pg_inherits WHERE inhparent = 'whole'::regclass});
}

sub new_table
{
	my ($name) = @_;

	return run(
		"CREATE TABLE $name (id int PRIMARY KEY, a int, b varchar);
		 INSERT INTO $name SELECT i, i, 'x' FROM generate_series(1, 100) i");
}

# Opens a transaction on the leader, for which a statement will wait.
sub blocker
{
	my $blocker = $cluster->client($leader);

	$blocker->value("BEGIN ISOLATION LEVEL REPEATABLE READ; $_[0]");
	return $blocker;
}

# Sends a statement, and returns its session and pid when it waits for another transaction.
sub begin_waiting
{
	my $session = $cluster->client($leader);
	my $pid     = $session->value('SELECT pg_backend_pid()');

	$session->send_query($_[0]);
	$cluster->wait_for(
		$leader, "SELECT count(*) FROM pg_locks
				 WHERE pid = $pid AND locktype = 'virtualxid' AND NOT granted") or BAIL_OUT('it does not wait');
	return ($session, $pid);
}

sub cancel
{
	my ($session, $pid) = @_;

	run("SELECT pg_cancel_backend($pid)");
	return code_of($session->answer);
}

sub hand_over
{
	my ($next) = $cluster->others($leader);

	$cluster->on_leader("SELECT raft_transfer_leadership('$next')");
	return find_leader;
}

find_leader;
run('CREATE ROLE owner', 'GRANT ALL ON SCHEMA public TO owner');

# --- without faults ---

new_table('t');
my $blocker = blocker('SELECT 1');
my ($session, $pid) =
  begin_waiting("CREATE UNIQUE INDEX CONCURRENTLY ON t (a) WHERE b IN ('x', 'y')");
is(run("INSERT INTO t VALUES (101, 101, 'x')"), '', 'writers continue while an index is built');
is( indexes('t'),
	't_a_idx invalid',
	'all nodes know an index as invalid during its concurrent build');
$blocker->close;
is(code_of($session->answer), '', 'CREATE INDEX CONCURRENTLY ends when its blocker does');
is(indexes('t'), 't_a_idx',       'an index is valid on all nodes after its concurrent build');
is( everywhere(
		"SET LOCAL enable_seqscan = off; SELECT count(*) FROM t WHERE a > 0 AND b IN ('x', 'y')"),
	101,
	'an index has the rows that were written during its concurrent build');

$blocker = blocker('TABLE t');
($session, $pid) = begin_waiting('DROP INDEX CONCURRENTLY t_a_idx');
is(run("INSERT INTO t VALUES (102, 102, 'x')"), '', 'writers continue while an index is dropped');
$blocker->close;
is(code_of($session->answer), '', 'DROP INDEX CONCURRENTLY ends when its blocker does');
is(indexes('t'),              '', 'DROP INDEX CONCURRENTLY drops the index on all nodes');

is( run('SET ROLE owner',
		'CREATE TABLE "Own" (a int)',
		'CREATE INDEX CONCURRENTLY "It" ON "Own" (a)',
		'CREATE INDEX CONCURRENTLY IF NOT EXISTS "It" ON "Own" (a)',
		'DROP INDEX CONCURRENTLY IF EXISTS none',
		'CREATE TEMP TABLE scratch (a int)',
		'CREATE INDEX CONCURRENTLY scratch_a ON scratch (a)',
		'DROP INDEX CONCURRENTLY scratch_a'),
	'',
	'CONCURRENTLY works for an ordinary role, without an effect, and on a temporary table');
like(run('CREATE INDEX CONCURRENTLY ON t (a)'),
	qr/^42501/, "only a table's owner can index it concurrently");
run('RESET ROLE');
is(indexes('"Own"'), '"It"', 'CREATE INDEX CONCURRENTLY IF NOT EXISTS creates one index');

my ($follower) = $cluster->others($leader);
my $other = $cluster->client($follower);
isnt(code_of($other->query('CREATE INDEX CONCURRENTLY ON t (a)')),
	'', 'a follower refuses CREATE INDEX CONCURRENTLY');

is( run(q{CREATE TABLE top (id int PRIMARY KEY) PARTITION BY HASH (id);
		  CREATE TABLE whole PARTITION OF top FOR VALUES WITH (MODULUS 1, REMAINDER 0)
			PARTITION BY RANGE (id);
		  CREATE TABLE p1 PARTITION OF whole FOR VALUES FROM (0) TO (10);
		  CREATE TABLE p2 PARTITION OF whole FOR VALUES FROM (10) TO (20) PARTITION BY LIST (id);
		  CREATE TABLE p21 PARTITION OF p2 DEFAULT;
		  CREATE TABLE p3 PARTITION OF whole FOR VALUES FROM (20) TO (30);
		  INSERT INTO whole VALUES (1), (11), (21)}),
	'',
	'nested partitions are created');
$blocker = blocker('TABLE whole');
($session, $pid) = begin_waiting('ALTER TABLE whole DETACH PARTITION p1 CONCURRENTLY');
is(run('INSERT INTO whole VALUES (22)'), '', 'writers continue while a partition is detached');
$blocker->close;
is(code_of($session->answer), '', 'DETACH CONCURRENTLY ends when its blocker does');
run('INSERT INTO p1 VALUES (2)');
is(partitions, 'p2, p3', 'DETACH CONCURRENTLY detaches the partition on all nodes');
is(everywhere('SELECT count(*) FROM p1'), 2, 'a detached partition is still replicated');

unlike(
	everywhere(
		q{SELECT pg_get_constraintdef(oid) FROM pg_constraint
		  WHERE conrelid = 'p1'::regclass AND contype = 'c'}),
	qr/ <> /,
	'a detached partition has the same constraint on all nodes');

end_unless_extra();

# --- errors ---

run('UPDATE t SET a = 1 WHERE id = 2');
like(run('CREATE UNIQUE INDEX CONCURRENTLY ON t (a)'),
	qr/^23505/, 'a concurrent build fails at a duplicate');
like(run('CREATE INDEX CONCURRENTLY t_div ON t ((1 / (a - 3)))'),
	qr/^22012/, 'a concurrent build fails at an error of its expression');
is( run('CREATE INDEX ON t (a)',
		"COMMENT ON INDEX t_a_idx IS 'kept'",
		'ALTER TABLE t ADD c timestamptz DEFAULT now()'),
	'',
	'DDL works on a table with invalid indexes');
is( indexes('t'),
	't_a_idx invalid, t_a_idx1, t_div invalid',
	'failed concurrent builds leave the same indexes on all nodes');

$cluster->catch_up;
my $reader = $cluster->client($follower);
$reader->value('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
run('DELETE FROM t WHERE id IN (2, 3)');
$cluster->catch_up;
like(code_of($other->query('REINDEX INDEX t_a_idx')),
	qr/^(25006|55000|57P03)/, 'a follower cannot make an invalid index valid');
is(run('REINDEX INDEX t_a_idx', 'REINDEX INDEX CONCURRENTLY t_div'),
	'', 'the leader reindexes invalid indexes');
is(indexes('t'), 't_a_idx, t_a_idx1, t_div', 'REINDEX makes an invalid index valid on all nodes');
is($reader->value('SET enable_seqscan = off; SELECT count(*) FROM t WHERE a = 1'),
	2, 'an old transaction on a follower finds deleted rows after REINDEX');
$reader->close;
is(run('ALTER TABLE t ADD UNIQUE USING INDEX t_a_idx'),
	'', 'a constraint can use an index that REINDEX has made valid');

new_table('e');
foreach my $statement ('TRUNCATE e', 'VACUUM FULL e')
{
	run('INSERT INTO e VALUES (0, 0)',
		'CREATE INDEX CONCURRENTLY e_div ON e ((1 / a))',
		'DELETE FROM e', $statement);
	is( indexes('e'),
		$cluster->value($leader,
			"SELECT indisvalid FROM pg_index WHERE indexrelid = 'e_div'::regclass") eq 't'
		? 'e_div'
		: 'e_div invalid',
		"$statement leaves an invalid index alike");
	run('DROP INDEX e_div');
}

# --- new files with the same rows ---

$cluster->node($_)->safe_psql('postgres', q{CREATE TABLESPACE elsewhere LOCATION ''})
  foreach $cluster->names;
is( run('CREATE EXTENSION amcheck',
		q{CREATE TABLE large (id int PRIMARY KEY, hash text, toasted text);
		  ALTER TABLE large ALTER toasted SET STORAGE EXTERNAL;
		  INSERT INTO large SELECT i, md5(i::text), repeat('x', (i = 1)::int * 9000)
		  FROM generate_series(1, 5000) i},
		'CREATE INDEX large_hash ON large (hash)'),
	'',
	'a table of 200 kB is created');

# Has the index of this name all rows on the follower?
sub is_complete
{
	return $cluster->value(
		$follower,
		qq{SELECT count(bt_index_check(indexrelid, true)) FROM pg_index
		   WHERE indexrelid = '$_[0]'::regclass AND indisvalid});
}

foreach my $statement (
	'VACUUM FULL large',
	'CLUSTER large USING large_hash',
	'REINDEX TABLE large',
	'REINDEX TABLE CONCURRENTLY large',
	'ALTER TABLE large SET TABLESPACE elsewhere',
	'ALTER INDEX large_hash SET TABLESPACE elsewhere',
	'REINDEX (TABLESPACE elsewhere) INDEX large_pkey',
	'REINDEX (TABLESPACE pg_default) TABLE CONCURRENTLY large')
{
	my $before = everywhere('SELECT applied_index FROM raft_state()');

	$reader = $cluster->client($follower);
	$reader->value('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
	is(run($statement), '', "the leader executes $statement");
	cmp_ok(
		everywhere("SELECT coalesce(sum(length(command)), 0) FROM raft.log WHERE index > $before"),
		'<', 30000, "$statement sends no rows");
	is($reader->value(q{SELECT count(*) || ' ' || sum(length(toasted)) FROM large}),
		'5000 9000', "a follower's older transaction finds all rows after $statement");
	$reader->close;
	is(is_complete('large_pkey') . is_complete('large_hash'),
		11, "a follower's indexes have all rows after $statement");
}
is(RaftCatalogs::difference($cluster), '', 'all nodes have the same catalogs');

# It waits for a transaction's snapshot before it swaps the indexes, and for its lock afterwards.
my $id = 5000;
foreach my $wait ('REPEATABLE READ; SELECT 1', 'READ COMMITTED; LOCK large IN ACCESS SHARE MODE')
{
	$blocker = $cluster->client($leader);
	$blocker->value("BEGIN ISOLATION LEVEL $wait");
	($session) = begin_waiting('REINDEX INDEX CONCURRENTLY large_hash');
	run('INSERT INTO large VALUES (' . ++$id . q{, 'during')});
	like(
		indexes('large'),
		qr/^large_hash, large_hash_cc(new|old) invalid$/,
		'all nodes know the second index of a waiting REINDEX CONCURRENTLY');
	is(is_complete('large_hash'), 1, "a follower's index stays valid during REINDEX CONCURRENTLY");
	$blocker->close;
	is(code_of($session->answer) . indexes('large'),
		'large_hash', 'REINDEX CONCURRENTLY leaves one valid index on all nodes');
}
is(is_complete('large_hash'),
	1, "a follower's index has the rows that were written during REINDEX CONCURRENTLY");

# --- an index whose function was replaced ---

run('CREATE FUNCTION shifted(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN i; END$$',
	'CREATE INDEX large_shifted ON large (shifted(id))');
my $shift = 0;
foreach my $statement (
	'REINDEX INDEX large_shifted',
	'REINDEX TABLE CONCURRENTLY large',
	'VACUUM FULL large')
{
	$shift++;
	is( run("CREATE OR REPLACE FUNCTION shifted(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql
			 AS 'BEGIN RETURN i + $shift; END'", $statement),
		'',
		"$statement after the function of an index was replaced");
	$cluster->catch_up;
	$cluster->becomes(
		[ $cluster->names ],
		q{SELECT indisvalid FROM pg_index WHERE indexrelid = 'large_shifted'::regclass},
		't', "an index with a replaced function is valid after $statement");
	is( everywhere('SET LOCAL enable_seqscan = off; SELECT id FROM large WHERE shifted(id) = 10'),
		10 - $shift,
		"every node indexes by the replaced function after $statement");
}
run('CREATE TEXT SEARCH CONFIGURATION words (COPY = simple)',
	q{CREATE TABLE story AS SELECT 'cats' AS line},
	q{CREATE INDEX ON story USING gin (to_tsvector('public.words', line))},
	'ALTER TEXT SEARCH CONFIGURATION words ALTER MAPPING FOR asciiword WITH english_stem',
	'REINDEX TABLE story');
is( everywhere(
		q{SET LOCAL enable_seqscan = off;
		  SELECT count(*) FROM story WHERE to_tsvector('words', line) @@ 'cat'}),
	1,
	'a rebuilt index uses a text search configuration as it was altered');
is(code_of($other->query('REINDEX INDEX large_shifted')),
	'', 'a follower can rebuild its own valid index');
is(RaftCatalogs::difference($cluster), '', "a follower's own REINDEX leaves the catalogs equal");

# --- a cancel, a failover and a crash halfway ---

new_table('u');
$blocker = blocker('SELECT 1');
like(cancel(begin_waiting('CREATE UNIQUE INDEX CONCURRENTLY u_a ON u (a)')),
	qr/^57014/, 'a concurrent build can be canceled when its index is ready');
$blocker->close;
hand_over;
is(run('INSERT INTO u VALUES (101, 1)'),
	'', 'the next leader accepts a duplicate in an index whose build was canceled');
is(everywhere('SELECT count(*) FROM u'),
	101, 'the former leader applies a duplicate in an index whose build it has canceled');
is(indexes('u'), 'u_a invalid', 'an index whose build was canceled is invalid on all nodes');
run('DELETE FROM u WHERE id = 101', 'REINDEX TABLE u');
is(indexes('u'), 'u_a', "the next leader's REINDEX makes a canceled index valid on all nodes");

$blocker = blocker('SELECT 1');
($session, $pid) = begin_waiting('CREATE UNIQUE INDEX CONCURRENTLY u_id ON u (id)');
hand_over;
$blocker->close;
isnt(code_of($session->answer), '', 'a deposed leader does not complete an index');
is(indexes('u'), 'u_a, u_id invalid', 'the index of a deposed leader stays invalid on all nodes');
is(run('DROP INDEX CONCURRENTLY u_id'), '', 'the index of a deposed leader can be dropped');

$blocker = blocker('TABLE u');
like(cancel(begin_waiting('DROP INDEX CONCURRENTLY u_a')),
	qr/^57014/, 'DROP INDEX CONCURRENTLY can be canceled');
$blocker->close;
is(indexes('u'), 'u_a invalid',
	'a canceled DROP INDEX CONCURRENTLY leaves the index invalid on all nodes');
run('DROP INDEX u_a');

my $old = $leader;
$blocker = blocker('SELECT 1');
begin_waiting('CREATE UNIQUE INDEX CONCURRENTLY u_a ON u (a)');
$cluster->crash($old);
find_leader($cluster->others($old));
is( run('INSERT INTO u VALUES (101, 1)',
		'CREATE UNIQUE INDEX CONCURRENTLY IF NOT EXISTS u_a ON u (a)'),
	'',
	'after a crash during the build, the next leader has the name');
$cluster->start_again($old);
is(indexes('u'), 'u_a invalid', 'an index is invalid on all nodes after a crash during its build');
run('DELETE FROM u WHERE id = 101', 'DROP INDEX u_a');

# The session fails when its last entry is committed already.
my $stop = RaftInjection->new($cluster, $leader);
$blocker = blocker('SELECT 1');
($session, $pid) = begin_waiting('CREATE UNIQUE INDEX CONCURRENTLY u_a ON u (a)');
$stop->set('commit_is_next', "error $pid");
$blocker->close;
is(RaftClient::ended_with($session->answer),
	'08007', 'the outcome is unknown if a concurrent build fails in its last commit');
$stop->clear('commit_is_next');
is(indexes('u'), 'u_a',
	'the appliers complete an index whose session has failed in its last commit');

# The leader's own applier leaves an index unbuilt, while DDL that needs it waits for a lock.
run(q{CREATE FUNCTION picky(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
		ASSERT (SELECT backend_type FROM pg_stat_get_activity(pg_backend_pid())) = 'client backend';
		RETURN i;
	  END $$;
	  CREATE TABLE tree (a int) PARTITION BY LIST (a); CREATE TABLE leaf PARTITION OF tree DEFAULT;
	  CREATE INDEX leaf_picky ON leaf (picky(a))});
$blocker = blocker('LOCK ONLY tree IN ROW EXCLUSIVE MODE');
$client->send_query('CREATE INDEX ON tree (picky(a))');
$cluster->becomes(
	[$leader], 'SELECT count(*) FROM pg_locks WHERE NOT granted',
	1,         'CREATE INDEX on a partitioned table waits for a lock');
$session = $cluster->client($leader);
$stop->set('commit_is_next', 'error ' . $session->value('SELECT pg_backend_pid()'));
$session->query('INSERT INTO leaf VALUES (1)');
$stop->clear('commit_is_next');
is( indexes('leaf'),
	'leaf_picky invalid',
	"the leader's applier leaves an index unbuilt if its function fails");
$blocker->close;
like(
	code_of($client->answer),
	qr/^(55000|40P01) cannot index table "leaf"/,
	"CREATE INDEX on a parent fails if a partition's index has become unbuilt");
run('DROP TABLE tree');

# --- a partition whose detachment is canceled ---

$blocker = blocker('TABLE whole');
like(cancel(begin_waiting('ALTER TABLE whole DETACH PARTITION p2 CONCURRENTLY')),
	qr/^57014/, 'DETACH CONCURRENTLY can be canceled');
$blocker->close;
is(partitions, 'p2 pending, p3', 'a canceled DETACH is pending on all nodes');
is(everywhere('SELECT count(*) FROM whole'),
	2, 'all nodes hide the rows of a partition whose DETACH is pending');

run('INSERT INTO u VALUES (102, 200, $$x$$)', 'CREATE UNIQUE INDEX CONCURRENTLY ON u (b)');
$cluster->catch_up;
($follower) = $cluster->others($leader);
is(code_of($cluster->client($follower)->query('SELECT raft_repair()')),
	'', 'a follower installs a snapshot after a canceled DETACH');
is(partitions, 'p2 pending, p3', 'a snapshot keeps the DETACH of a partition pending');
run('CREATE INDEX ON u (b)');
is(indexes('u'), 'u_a, u_b_idx invalid, u_b_idx1', 'a snapshot keeps an index invalid');

hand_over;
($follower) = $cluster->others($leader);
$blocker = $cluster->client($follower);
$blocker->value('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
is( run('BEGIN; INSERT INTO p2 VALUES (12); ALTER TABLE whole DETACH PARTITION p2 FINALIZE; COMMIT'
	),
	'',
	'the next leader finalizes the partition');
is(partitions,                  'p3', 'DETACH FINALIZE detaches the partition on all nodes');
is($blocker->value('SELECT 1'), 1,    'DETACH FINALIZE ends no old transaction on a follower');
$blocker->close;
like(
	everywhere(
		q{SELECT coalesce(string_agg(conrelid::regclass || ' ' || conname,
				', ' ORDER BY conrelid::regclass::text), '')
				  FROM pg_constraint WHERE contype = 'c' AND conrelid > 0}),
	qr/^[\w, ]*$/,
	'all nodes have the same constraints after DETACH FINALIZE');

# --- an owner without privileges on the schema ---

run('CREATE SCHEMA closed; CREATE TABLE closed.t (n int PRIMARY KEY) PARTITION BY LIST (n);'
	  . 'CREATE TABLE closed.t1 PARTITION OF closed.t FOR VALUES IN (1);'
	  . 'ALTER TABLE closed.t OWNER TO owner; ALTER TABLE closed.t1 OWNER TO owner',
	'CLUSTER closed.t USING t_pkey');
is(everywhere(q{SELECT indisclustered FROM pg_index WHERE indrelid = 'closed.t1'::regclass}),
	't', 'CLUSTER marks an index although its owner cannot use the schema');

$cluster->catch_up;
is(RaftDump::difference($cluster, $leader, $_, 'public', 'closed'), '', "$_ has the same dump")
  foreach $cluster->others($leader);

done_testing();
