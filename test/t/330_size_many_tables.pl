# What an applier or a snapshot needs for each table does not add up: it keeps no lock that it can do
# without, and does not begin a subtransaction for each index, whose end would visit all relations.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftInjection;
use Test::More;

# The lock table is so small that a snapshot cannot keep our tables locked.
my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		max_locks_per_transaction  => 10,
		max_connections            => 30,
		'raft_pg.max_groups'       => 1,
		'raft_pg.election_timeout' => '5s' });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $stop       = RaftInjection->new($cluster, $follower);
my @days       = 1 .. 60;

$cluster->define('CREATE ROLE app LOGIN; GRANT ALL ON SCHEMA public TO app');
my $app = $cluster->client($leader, user => 'app');

# Waits until a process of a server is held, and returns how many users' relations of a kind it has locked.
sub locks_at
{
	my ($name, $point, $kind) = @_;
	my $held = RaftInjection->new($cluster, $name);
	my $pid  = $held->wait_reached($point);
	my $n    = $cluster->value(
		$name,
		"SELECT count(DISTINCT relation) FROM pg_locks LEFT JOIN pg_class c ON c.oid = relation
		WHERE pid = $pid AND relation >= 16384 AND relkind = '$kind' AND relnamespace = 'public'::regnamespace"
	);

	$held->clear($point);
	return $n;
}

# Executes SQL on a server, and returns how many subtransactions the follower begins until it has caught up.
sub subtransactions
{
	my ($name, $sql) = @_;
	my $node = $cluster->node($follower);

	$cluster->catch_up;
	$cluster->execute($follower, $_)
	  foreach 'ALTER SYSTEM SET log_min_messages = debug5', 'SELECT pg_reload_conf()';
	my $offset = -s $node->logfile;
	$name eq $leader ? $app->value($sql) : $cluster->value($name, $sql);
	$cluster->catch_up;
	$cluster->execute($follower, $_)
	  foreach 'ALTER SYSTEM RESET log_min_messages', 'SELECT pg_reload_conf()';
	return scalar(() = slurp_file($node->logfile, $offset) =~ /StartSubTransaction\(1\)/g);
}

$app->value(
	'CREATE TABLE event (day int PRIMARY KEY, a int, b int, c int) PARTITION BY LIST (day);
	CREATE INDEX ON event (abs(a))');
$app->value("CREATE TABLE event$_ PARTITION OF event FOR VALUES IN ($_)") foreach @days;

# --- an applier ---

cmp_ok(subtransactions($leader, 'CREATE INDEX ON event USING hash (b)'),
	'<', 20, 'an applier builds an index on many partitions without a subtransaction for each');
cmp_ok(subtransactions($leader, 'TRUNCATE event'),
	'<', 20, 'TRUNCATE of many partitions needs no subtransaction for an index on an expression');

$stop->set('committing', 'wait');
$app->value('INSERT INTO event SELECT g, g, g, g FROM generate_series(1, 60) g');
is(locks_at($follower, 'committing', 'i'), 0, 'an applier keeps no lock on the indexes of a table');
$cluster->catch_up;

$stop->set('committed', 'wait');
$app->value('UPDATE event1 SET b = 0');
$stop->wait_reached('committed');
$app->value("UPDATE event$_ SET b = -day") foreach @days;
$stop->set('committing', 'wait');
$stop->clear('committed');
cmp_ok(locks_at($follower, 'committing', 'r'),
	'<', 30, 'an applier does not collect the locks of many transactions');

$app->value(
	q{CREATE FUNCTION picky(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
		ASSERT i <> 3 OR (SELECT backend_type = 'client backend' FROM pg_stat_get_activity(pg_backend_pid()));
		RETURN i;
	END $$;
	CREATE INDEX picky ON event (picky(c))});
my $invalid =
  q{SELECT string_agg(indexrelid::regclass::text, ' ') FROM pg_index WHERE NOT indisvalid};
$cluster->catch_up;
$cluster->becomes([$follower], $invalid, 'event3_picky_idx',
	'an index that fails among many is the only one that stays unbuilt');
is( $cluster->value(
		$follower,
		'SET enable_seqscan = off; SELECT count(*) FROM event WHERE day <> 3 AND picky(c) > 0'),
	59,
	'the indexes that were filled before and after a failure have their rows');
$app->value('DROP INDEX picky');

# An empty B-tree gets no subtransaction at all.
$app->value('CREATE TABLE blank (n int)');
$cluster->catch_up;
$stop->set('index_filling', 'error');
$app->value('CREATE INDEX ON blank (n)');
my $errors = sub { join "\n", slurp_file($cluster->node($follower)->logfile) =~ /ERROR: .*/g };
$cluster->wait_until('the error', sub { $errors->() =~ /index_filling|assertion/ });
$stop->clear('index_filling');
$cluster->catch_up;
unlike($errors->(), qr/assertion/, 'an applier can try again after an error in an empty index');

# --- the maintenance worker ---

# Waits until the follower's worker has done its tasks and exited, and returns the scans of pg_class.
sub scans_after_maintenance
{
	$cluster->catch_up;
	$cluster->becomes(
		[$follower], q{SELECT NOT EXISTS (TABLE raft.maintenance) AND
		NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'raft_pg maintenance')},
		't', 'the maintenance worker does its tasks');
	return $cluster->value($follower, q{SELECT pg_stat_get_numscans('pg_class'::regclass)});
}

my $scans = scans_after_maintenance();
$app->value('VACUUM event');
cmp_ok(scans_after_maintenance() - $scans,
	'<', 30, 'a follower repeats VACUUM of many tables without reading pg_class for each');
is( $cluster->value(
		$follower,
		q{SELECT count(*) FROM pg_class WHERE relname ~ '^event\d+$' AND relallvisible > 0}),
	60,
	'it has vacuumed all of them');

my $holder = $cluster->client($follower);
my $vacuumed =
  q{SELECT count(*) FROM pg_stat_user_tables WHERE relname ~ '^event\d+$' AND vacuum_count > 1};
$holder->run('SET raft_pg.local_writes = on', 'BEGIN READ WRITE', 'LOCK event30 IN SHARE MODE');
$app->value('VACUUM event');
$cluster->wait_for(
	$follower, q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity
	WHERE backend_type = 'raft_pg maintenance' AND wait_event = 'relation'});
$holder->run('COMMIT');
$cluster->becomes([$follower], $vacuumed, 60, 'no table is left out if that statement is canceled');

# --- a snapshot ---

cmp_ok(subtransactions($follower, 'SELECT raft_repair()'),
	'<', 20, 'a snapshot builds its indexes without a subtransaction for each');

# The worker has locked pg_class by then, so we look from another database.
my $repair = $cluster->client($follower);
$stop->set('snapshot_commit', 'wait');
$repair->send_query('SELECT raft_repair()');
my $worker = $stop->wait_reached('snapshot_commit');
cmp_ok(
	$cluster->value(
		$follower,
		"SELECT count(*) FROM pg_locks WHERE pid = $worker AND relation >= 16384",
		dbname => 'template1'),
	'<', 60,
	'a snapshot of many tables does not keep their indexes locked');
$stop->clear('snapshot_commit');
$repair->answer;
is($cluster->value($leader, 'SELECT bool_and(equal) FROM raft_verify(indexes => true)'),
	't', 'the indexes that a snapshot has built together are intact');

# --- a former leader empties its unlogged tables ---

$app->value("CREATE UNLOGGED TABLE cache$_ AS SELECT 1 AS n") foreach 1 .. 3;
$cluster->catch_up;
RaftInjection->new($cluster, $leader)->set('committing', 'wait');
$cluster->client($leader)->send_query("SELECT raft_transfer_leadership('$follower')");
is(locks_at($leader, 'committing', 'r'), 0, 'an applier does not keep the unlogged tables locked');
$cluster->becomes([$leader], 'SET LOCAL raft_pg.local_writes = on; SELECT count(*) FROM cache3',
	0, 'a former leader empties its unlogged tables');

done_testing();
