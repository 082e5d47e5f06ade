# What an applier or a snapshot needs for each table does not add up: it keeps no lock that it can do
# without, and does not begin a subtransaction for each index, whose end would visit all relations.

use strict;
use warnings;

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

# Returns how many transactions and subtransactions have made the follower's matching indexes valid.
sub builders
{
	my ($pattern) = @_;

	$cluster->catch_up;
	return $cluster->value(
		$follower, "SELECT count(DISTINCT xmin::text) FROM pg_index
		WHERE indisvalid AND indexrelid::regclass::text ~ '^event\\d+_$pattern'");
}

$app->value(
	'CREATE TABLE event (day int PRIMARY KEY, a int, b int, c int) PARTITION BY LIST (day);
	CREATE INDEX ON event (abs(a))');
$app->value("CREATE TABLE event$_ PARTITION OF event FOR VALUES IN ($_)") foreach @days;

# --- an applier ---

$app->value('CREATE INDEX ON event USING hash (b)');
is(builders('b_'), 1,
	'an applier builds an index on many partitions without a subtransaction for each');
$app->value('TRUNCATE event');
is(builders('abs'), 1,
	'TRUNCATE of many partitions needs no subtransaction for an index on an expression');

$stop->set('committing', 'wait');
$app->value('INSERT INTO event SELECT g, g, g, g FROM generate_series(1, 60) g');
is(locks_at($follower, 'committing', 'i'), 0, 'an applier keeps no lock on the indexes of a table');
$cluster->catch_up;

$stop->set('committed', 'wait');
$app->value('UPDATE event1 SET b = 0');
$stop->wait_reached('committed');
$app->value("UPDATE event$_ SET b = day") foreach @days;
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

# --- a snapshot ---

$cluster->catch_up;
$cluster->value($follower, 'SELECT raft_repair()');
is(builders(''), 1, 'a snapshot builds its indexes without a subtransaction for each');
is($cluster->value($leader, 'SELECT bool_and(equal) FROM raft_verify(indexes => true)'),
	't', 'the indexes that a snapshot has built together are intact');

# --- a former leader empties its unlogged tables ---

$app->value("CREATE UNLOGGED TABLE cache$_ AS SELECT 1 AS n") foreach 1 .. 3;
$cluster->catch_up;
RaftInjection->new($cluster, $leader)->set('committing', 'wait');
$cluster->client($leader)->send_query("SELECT raft_transfer_leadership('$follower')");
is(locks_at($leader, 'committing', 'r'), 0, 'an applier does not keep the unlogged tables locked');
$cluster->becomes([$leader], 'SELECT count(*) FROM cache3',
	0, 'a former leader empties its unlogged tables');

done_testing();
