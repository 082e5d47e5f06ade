# pg_xact_status(), pg_current_snapshot() and xmin tell the truth about the group's transactions:
# after a failover, on a follower, and beside a prepared transaction.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use RaftPreload;
use Test::More;

my $cluster = RaftDatabases->new(settings => { max_prepared_transactions => 2 });
my $leader  = $cluster->start;
my $mark    = 'SELECT pg_snapshot_xmin(pg_current_snapshot())';
my $insert  = 'INSERT INTO outbox DEFAULT VALUES RETURNING xact';

$cluster->define(
	q{CREATE ROLE shop LOGIN;
	CREATE TABLE outbox (xact xid8 DEFAULT pg_current_xact_id());
	CREATE TABLE orders (id int PRIMARY KEY, body text);
	GRANT ALL ON outbox, orders TO shop});

sub shop { return $cluster->client($_[0], user => 'shop') }

# Executes each statement in one session, and returns the last value.
sub as_shop
{
	my ($name, @statements) = @_;
	my $client = shop($name);
	my $value  = $client->run(@statements);

	$client->close;
	return $value;
}

# Returns a query for the different results of pg_xact_status() for these ids.
sub status_of
{
	my (@ids) = @_;

	return "SELECT string_agg(DISTINCT coalesce(pg_xact_status(id::text::xid8), 'unknown'), ', ')
		FROM unnest(ARRAY[@{[ join ',', @ids ]}]) id";
}

# Uses up xids on the leader's server, as a busy local database would.
sub use_xids
{
	my ($n) = @_;

	return $cluster->node($leader)
	  ->safe_psql(template1 =>
		  "DO \$\$ BEGIN FOR i IN 1..$n LOOP PERFORM txid_current(); COMMIT; END LOOP; END \$\$");
}

# Crashes the leader, waits for its successor's first commit, and returns the old leader.
sub fail_over
{
	my $old = $leader;

	$cluster->crash($old);
	$cluster->on_leader('DELETE FROM orders WHERE id = 0', $cluster->others($old));
	$leader = $cluster->wait_leader($cluster->others($old));
	return $old;
}

# --- pg_xact_status() ---

my $client      = shop($leader);
my @paid        = map { $client->value($insert) } 1 .. 100;
my $rolled_back = $client->run('BEGIN', $insert);

$client->run('ROLLBACK');
my %committed = (
	'that wrote nothing'       => $client->value('SELECT pg_current_xact_id()'),
	'known only by its xmin'   => $client->value('INSERT INTO orders VALUES (1) RETURNING xmin'),
	'that is a subtransaction' =>
	  $client->run('BEGIN', 'SAVEPOINT s', 'INSERT INTO orders VALUES (2) RETURNING xmin'));
$client->run('COMMIT');
use_xids(5000);
my $lost = $client->run('BEGIN', $insert);

$cluster->becomes([ $cluster->names ],
	status_of($lost), 'in progress', 'every node says that an open transaction is in progress');
my $crashed = fail_over();
is(as_shop($leader, status_of(@paid)), 'committed', 'a new leader confirms all earlier commits');
is(as_shop($leader, status_of($committed{$_})), 'committed', "a new leader confirms a commit $_")
  foreach sort keys %committed;
is(as_shop($leader, status_of($rolled_back, $lost)),
	'aborted', 'a new leader denies transactions that were rolled back or lost');
cmp_ok(as_shop($leader, $insert),
	'>', $lost, "a lost transaction's id does not come again, although no commit has followed it");
is($cluster->value($leader, status_of(@paid), dbname => 'postgres'),
	'unknown', 'a database in which nobody asks for ids denies none of another database');

$cluster->start_again($crashed);
as_shop($leader,
	'DO $$ BEGIN FOR i IN 1..2500 LOOP INSERT INTO outbox DEFAULT VALUES; COMMIT; END LOOP; END $$'
);
$cluster->becomes(
	[ $cluster->names ],
	'SELECT bool_and(pg_xact_status(xact) IS NOT DISTINCT FROM $$committed$$) FROM outbox',
	't', 'every node confirms the commits of both leaders');
$cluster->becomes(
	[ $cluster->names ],
	status_of($rolled_back, $lost),
	'aborted', 'every node denies what has not committed');
$leader = $cluster->lead($crashed);
is(as_shop($leader, status_of(@paid)), 'committed', 'a leader confirms those of its earlier term');

# --- the reader of an outbox on a follower ---

my ($follower, $spare) = $cluster->others($leader);
my $unread = "SELECT count(*) FROM outbox WHERE xact >= ($mark)";

$client = shop($leader);
my $older = $client->run('BEGIN', $insert);
as_shop($leader, ($insert) x 3);
$cluster->catch_up;
cmp_ok(as_shop($follower, $mark), '<=', $older, 'a follower does not pass an open transaction');
$client->run('ROLLBACK');
$cluster->becomes([ $follower, $spare ],
	$unread, 0, 'a follower passes a transaction that has ended without a commit');

# --- a loader that goes by xmin ---

# Tests that a loader, which has last run on the leader, finds the new rows on this server.
sub loads
{
	my ($name, $first, $n, $write, $property) = @_;

	use_xids(2000);
	my $since = as_shop($leader, $mark);
	as_shop(
		$leader,
		"INSERT INTO orders SELECT i, repeat(md5(i::text), 30)
			FROM generate_series($first, $first + $n - 1) i");
	$write->();
	return $cluster->becomes([$name],
		"SELECT count(*) FROM orders WHERE id >= $first AND xmin::text::bigint >= $since",
		$n, $property);
}

loads($follower, 10,  5,      sub { }, "a follower's xmin hides no new row");
loads($follower, 100, 20_000, sub { }, "a follower's xmin hides no row of a streamed transaction");
$cluster->empty($spare);
loads(
	$spare, 100_000, 5,
	sub {
		$cluster->start_again($spare);
		$cluster->in_database($_, sub { $cluster->wait_members($cluster->names) })
		  foreach qw(postgres app);
		$cluster->settle;
	},
	"a new server's xmin hides no row");
is(as_shop($spare, status_of(@paid, $lost)), 'unknown', 'a new server denies no earlier commit');
$cluster->becomes([$spare], $unread, 0, 'a new server shows all events to a reader');

my $points = RaftInjection->new($cluster, $follower);
my $repair = $cluster->client($follower);

$points->set('snapshot_locked', 'wait');
$repair->send_query('SELECT raft_repair()');
$points->wait_reached('snapshot_locked');
use_xids(25_000);
loads(
	$follower,
	200_000, 5,
	sub {
		$points->clear('snapshot_locked');
		$repair->answer;
	},
	"a snapshot's xmin hides no row, however busy the leader is while it begins");

# --- prepared transactions ---

my %prepared;
foreach my $gid (qw(kept undone))
{
	$client = shop($leader);
	$prepared{$gid} = $client->run('BEGIN', $insert);
	$client->run("PREPARE TRANSACTION '$gid'");
}
$cluster->start_again(fail_over());
as_shop($leader, $insert);
$cluster->catch_up;
foreach my $name ($cluster->names)
{
	is(as_shop($name, $mark), $prepared{kept}, 'no node passes a prepared transaction');
	is(as_shop($name, status_of(values %prepared)),
		'in progress', 'a prepared transaction is in progress after a failover');
}
as_shop($leader, q{COMMIT PREPARED 'kept'}, q{ROLLBACK PREPARED 'undone'});
is(as_shop($leader, status_of($prepared{kept})),
	'committed', 'a leader confirms COMMIT PREPARED at once');
$cluster->becomes(
	[ $cluster->names ],
	status_of($prepared{kept}),
	'committed', 'every node confirms COMMIT PREPARED');
$cluster->becomes(
	[ $cluster->names ],
	status_of($prepared{undone}),
	'aborted', 'ROLLBACK PREPARED makes a transaction aborted');
$cluster->becomes([ $cluster->names ], $unread, 0, 'readers pass decided transactions');

# --- ids of another database ---

$cluster->value($leader, 'SELECT pg_current_xact_id()', dbname => 'postgres');
$client = shop($leader);
my $elsewhere = $client->value($insert);
$lost = $client->run('BEGIN', $insert);
$cluster->start_again(fail_over());
$cluster->in_database('postgres', sub { $cluster->lead($leader) });
$cluster->value($leader, 'SELECT pg_current_xact_id()', dbname => 'postgres');
is($cluster->value($leader, status_of($elsewhere), dbname => 'postgres'),
	'unknown', 'a database in which ids are asked for denies no commit of another');
is(as_shop($leader, status_of($lost)), 'aborted', 'an id that no database has committed is denied');

# --- a group that has run for long ---

my $counter = RaftPreload::compile_module('counter');

($follower, $spare) = $cluster->others($leader);
$cluster->node($leader)->safe_psql(
	template1 => "SET raft_pg.local_writes = on;
	CREATE FUNCTION pg_temp.skip_xids(int) RETURNS void LANGUAGE c AS '$counter';
	SELECT pg_temp.skip_xids(20000000); SELECT pg_current_xact_id(); CHECKPOINT");
$cluster->empty($spare);
loads(
	$spare, 300_000, 5,
	sub {
		$cluster->start_again($spare);
		$cluster->in_database($_, sub { $cluster->wait_members($cluster->names) })
		  foreach qw(postgres app);
	},
	"a new server's xmin hides no row in a group that has used 20 million ids");
loads(
	$follower, 400_000, 5,
	sub { $cluster->execute($follower, 'SELECT raft_repair()') },
	'a repair lets a follower serve loaders again that is 20 million ids behind');

done_testing();
