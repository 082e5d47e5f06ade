# A node always catches up: one snapshot is enough, whatever is written and defined meanwhile, and
# however many tables there are.  With RAFT_LONG: 2 GB, 10,000 tables, the default lock table, and
# a large transaction instead of commands to fill the log.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $long    = $ENV{RAFT_LONG};
my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => ['c'],
	settings => {
		'fsync'                     => 'off',
		'max_locks_per_transaction' => $long ? 64  : 10,
		'max_connections'           => $long ? 100 : 20,
		'log_min_messages'          => 'warning',
		'raft_pg.max_groups'        => 1,
		'raft_pg.election_timeout'  => '3s' });
local $RaftCluster::patience = $long ? 1200 : $RaftCluster::patience;
my $leader = $cluster->start;
my $stop   = RaftInjection->new($cluster, 'c');
my $offset = 0;

sub sql { return $cluster->node($_[1] // $leader)->safe_psql('postgres', $_[0]); }

sub begin
{
	my $client = $cluster->client($_[0], timeout => $RaftCluster::patience);
	$client->send_query($_[1]);
	return $client;
}

# Since the last call.
sub snapshots
{
	my $log = PostgreSQL::Test::Utils::slurp_file($cluster->node('c')->logfile, $offset);
	$offset += length $log;
	return scalar(() = $log =~ /installed a snapshot/g);
}

sub all_equal
{
	$cluster->catch_up;
	is( sql(q{SELECT count(DISTINCT node) || ' nodes, ' || count(*) FILTER (WHERE equal IS NOT true)
			FROM raft_verify()}),
		'3 nodes, 0',
		"$_[0]: the nodes are equal");
	return;
}

# Each call of step() writes 50 kB.  It deletes by a range of the index, because a snapshot's source
# keeps all deleted rows, and a scan would read them again and again.
sql(q{CREATE TABLE item (id serial PRIMARY KEY, v text);
	CREATE TABLE large (id int PRIMARY KEY, v text);
	CREATE TABLE enough ();
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE sql
		AS 'INSERT INTO public.commands VALUES ($1, int4send(length($2)))';
	CREATE FUNCTION step(n int) RETURNS void LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO item (v) SELECT repeat(md5(n || '/' || i), 32) FROM generate_series(1, 50) i;
		DELETE FROM item WHERE id BETWEEN (SELECT lastval() - 1100) AND (SELECT lastval() - 1001);
		IF n % 10 = 0 THEN
			DROP TABLE IF EXISTS latest;
			CREATE TABLE latest AS SELECT n;
		END IF;
	END $$});
sql(qq{DO 'BEGIN FOR n IN 0 .. ${\ ($long ? 1999 : 0)} LOOP INSERT INTO large SELECT n * 1000 + i,
	repeat(md5(i::text), 32) FROM generate_series(1, 1000) i; COMMIT; END LOOP; END'});

# Writes more than a log has while no member lags.
sub outgrow_log
{
	my $steps = $long ? 4000 : 20;

	sql("DO 'BEGIN FOR n IN 1 .. $steps LOOP PERFORM step(n); COMMIT; END LOOP; END'");
	return sql(q{SELECT raft_propose(textsend(repeat('0123456789', 26000)));} x 270) if !$long;
	sql(q{CREATE TABLE bulk AS SELECT repeat('x', 1000) FROM generate_series(1, 70000)});
	return sql('DROP TABLE bulk');
}

sub start_writer
{
	sql('DELETE FROM enough');
	return begin(
		$leader, q{DO 'DECLARE n int := 0; BEGIN WHILE NOT EXISTS (TABLE enough) LOOP
			n := n + 1; PERFORM step(n); COMMIT; PERFORM pg_sleep(0.02); END LOOP; END'});
}

sub hold_snapshot
{
	my ($sql) = @_;

	$stop->set('snapshot_copied', 'wait');
	my $client = begin('c', $sql);
	$stop->wait_reached('snapshot_copied') or die 'no snapshot';
	return $client;
}

sub catches_up
{
	my ($what, $sql) = @_;
	my $client = hold_snapshot($sql);

	outgrow_log();
	my $writer = start_writer();
	$stop->clear('snapshot_copied');
	is($client->answer->{error}{M}, undef, "$what succeeds");
	my $last = $cluster->state($leader)->{commit_index};
	ok($cluster->wait_for('c', "SELECT applied_index >= $last FROM raft_state()"),
		"$what: the node catches up, while writes go on");
	sql('INSERT INTO enough DEFAULT VALUES');
	is($writer->answer->{error}{M}, undef, "$what: no write fails");
	$cluster->set_names(qw(a b c));
	all_equal($what);
	is(snapshots(), 1, "$what: one snapshot is enough");
	return;
}

# --- the log grows meanwhile ---

$cluster->start_spares('c');
catches_up('a join', $cluster->join_statement('c', $leader));
my ($follower) = grep { $_ ne $leader } qw(a b);
catches_up('a repair from a follower', "SELECT raft_repair('$follower')");

# --- DDL on the source, before the rows are read ---

sql(q{CREATE TABLE emptied AS SELECT i, (SELECT string_agg(md5(i || '/' || k), '')
		FROM generate_series(1, 300) k) AS toasted FROM generate_series(1, 20) i;
	CREATE TABLE dropped AS TABLE emptied; CREATE TABLE rewritten AS TABLE emptied;
	CREATE TABLE vacuumed AS TABLE emptied; CREATE TABLE seen (n bigint);
	DO $$BEGIN EXECUTE (SELECT string_agg(format('ALTER TABLE %s ADD PRIMARY KEY (i)', t), ';')
		FROM unnest('{emptied,dropped,rewritten,vacuumed}'::text[]) t); END$$});
my $file = sql(q{SELECT pg_relation_filepath('dropped')});
$stop->set('snapshot_begun', 'wait');
my $repair = begin('c', "SELECT raft_repair('$leader')");
$stop->wait_reached('snapshot_begun');

# the node could not apply the first statement if the rows were missing
my $client = $cluster->client($leader);
is($client->query($_)->{error}{M}, undef, "does not wait for a snapshot: $_")
  foreach 'UPDATE emptied SET i = -i; UPDATE dropped SET i = -i', 'TRUNCATE emptied',
  'DROP TABLE dropped', 'ALTER TABLE rewritten ALTER i TYPE bigint', 'VACUUM FULL vacuumed',
  'CREATE INDEX CONCURRENTLY ON vacuumed (i)',    'REINDEX TABLE CONCURRENTLY large',
  'VACUUM FULL pg_class, pg_index, raft.applied', 'ALTER TABLE seen RENAME TO dropped';
ok(-s $cluster->node($leader)->data_dir . "/$file", 'the file of a dropped table is kept');
$stop->clear('snapshot_begun');
is($repair->answer->{error}{M},
	undef, 'a snapshot succeeds although its source drops and rewrites tables meanwhile');
all_equal('after DDL');
ok( $cluster->wait_for(
		$leader,
		"SELECT NOT EXISTS (TABLE raft.deferred_unlinks) AND coalesce((pg_stat_file('$file', true)).size, 0) = 0"
	),
	'a file whose deletion was deferred is deleted after the snapshot');

# --- more tables than locks ---

my $tables = $long ? 10_000 : 120;
sql(qq{CREATE TABLE parted (id serial PRIMARY KEY, v text) PARTITION BY LIST (id);
	DO \$\$BEGIN FOR i IN 1 .. $tables LOOP
		EXECUTE format('CREATE TABLE t%s (id serial PRIMARY KEY, v text)', i);
		EXECUTE format('INSERT INTO t%s (v) VALUES (%L)', i, i);
		IF i % 4 = 0 THEN EXECUTE format('CREATE TABLE p%s PARTITION OF parted FOR VALUES IN (%1\$s)', i); END IF;
		IF i % 10 = 0 THEN COMMIT; END IF;
	END LOOP; END\$\$});
$cluster->catch_up;
$repair = hold_snapshot('SELECT raft_repair()');
cmp_ok(sql(q{SELECT count(*) FROM pg_locks}, $_), '<', 100, "node $_ holds no lock for each table")
  foreach $leader, 'c';
my $reader = $cluster->client('c');
is($reader->value('BEGIN; SELECT v FROM t1'),
	1, 'a table can be read while a snapshot with more tables than locks replaces it');
my $late = $cluster->client('c');
$late->query(q{SET log_lock_waits = on; SET deadlock_timeout = '10ms'});
$late->query('PREPARE second AS SELECT v FROM t2; EXECUTE second');
my $pid = $late->value('SELECT pg_backend_pid()');
$stop->set('snapshot_commit', 'wait');
$stop->clear('snapshot_copied');
ok( $cluster->wait_for('c', q{SELECT count(*) = 1 FROM pg_locks WHERE NOT granted}),
	'a snapshot with more tables than locks waits for a reader before its commit');
$reader->query('COMMIT');
$stop->wait_reached('snapshot_commit');
$late->send_query('EXECUTE second');
$cluster->eventually(
	'a later reader waits for the commit, although it has all in its caches',
	sub {
		PostgreSQL::Test::Utils::slurp_file($cluster->node('c')->logfile) =~
		  /process $pid still waiting/;
	});
$stop->clear('snapshot_commit');
is($late->answer->{error}{C},
	'40001', 'EXECUTE does not read the new table with the MVCC snapshot from before its wait');
is($late->value('EXECUTE second'), 2, 'a reader that has waited for a snapshot finds the new table');
is($repair->answer->{error}{M}, undef, 'a repair succeeds with more tables than locks');
all_equal('many tables');

done_testing();
