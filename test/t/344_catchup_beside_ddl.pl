# A snapshot and DDL on its source, which leads or follows: neither waits for the other, and the
# nodes are equal.
#
# The long form holds the snapshot at both points for both kinds of source.

use strict;
use warnings;

use RaftCluster;
use RaftDump;
use RaftInjection;
use Test::More;

# no timeout resolves a deadlock
my $cluster = RaftCluster->new(
	reuse_sessions => 1,
	settings       => {
		'raft_pg.election_timeout' => '3s',
		'raft_pg.snapshot_timeout' => 0,
		'raft_pg.max_apply_delay'  => -1,
		search_path                => 'app, public' });
my $leader = $cluster->start;
my ($target, $follower) = $cluster->others($leader);
my $stop = RaftInjection->new($cluster, $target);

sub sql
{
	my ($sql, $name) = @_;
	return $cluster->node($name // $leader)->safe_psql('postgres', $sql);
}

sub begin
{
	my ($name, $sql) = @_;
	my $client = $cluster->client($name);
	$client->send_query($sql);
	return $client;
}

sub outcome
{
	return join '', map { $_->{lost} ? 'no answer' : $_->{error}{M} // '' } map { $_->answer } @_;
}

sub repair_until
{
	my ($source, $point) = @_;

	$cluster->catch_up;
	$stop->set($point, 'wait');
	my $repair = begin($target, "SELECT raft_repair('$source')");
	$stop->wait_reached($point) or die "$point was not reached";
	return $repair;
}

# The source has executed this while the snapshot stands still.
sub passes
{
	my ($source, $what, @statements) = @_;
	my $client = $cluster->client($leader);

	is( join('', map { $client->send_query($_); outcome($client) } @statements, 'SELECT')
		  . outcome(begin($source, 'SELECT raft_barrier()')),
		'',
		"$what: DDL does not wait for the snapshot");
	return;
}

sub wait_blocked
{
	return $cluster->wait_for($leader, 'SELECT count(*) FROM pg_locks WHERE NOT granted');
}

sub all_succeed
{
	my ($what, @clients) = @_;

	is(outcome(@clients), '', "$what: all succeed");
	$cluster->catch_up or die 'a node cannot apply the log';
	is(RaftDump::difference($cluster, $leader, $target, 'app'), '', "$what: the nodes are equal");
	return;
}

sql(q{CREATE SCHEMA app;
	CREATE TYPE mood AS ENUM ('m0'); CREATE TYPE pair AS (a int);
	CREATE TABLE item (id serial PRIMARY KEY); CREATE TABLE typed (id int PRIMARY KEY, m mood, p pair);
	INSERT INTO typed VALUES (1, 'm0', ROW(1))});

my $n = 0;
foreach my $source ($leader, $follower)
{
	my @points = qw(snapshot_begun snapshot_taken);

	foreach my $point ($ENV{RAFT_LONG} ? @points : $points[$n])
	{
		my $what = ($source eq $leader ? 'leader' : 'follower') . ", $point";
		my $old  = $n++;

		sql(qq{CREATE FUNCTION f$n() RETURNS int RETURN 1; CREATE VIEW kept$n AS SELECT f$n(); CREATE VIEW gone AS TABLE item;
			CREATE TABLE dropped (id int PRIMARY KEY); CREATE TABLE emptied$n (id serial PRIMARY KEY); INSERT INTO emptied$n VALUES (1);
			CREATE INDEX extra ON item (id)});
		my $repair = repair_until($source, $point);
		passes(
			$source,
			$what,
			'DROP VIEW gone',
			"ALTER FUNCTION f$n RENAME TO g$n",
			"ALTER SEQUENCE emptied${n}_id_seq RENAME TO s$n",
			"CREATE TABLE new$n (id int PRIMARY KEY)",
			"ALTER TABLE item ADD c$n int",
			'DROP INDEX extra',
			'DROP TABLE dropped',
			"ALTER TYPE mood RENAME VALUE 'm$old' TO 'm$n'; ALTER TYPE pair ADD ATTRIBUTE a$n int",
			'CREATE TEMP TABLE t (); INSERT INTO item DEFAULT VALUES; DROP TABLE t');
		$stop->clear($point);
		all_succeed($what, $repair);
	}
}

# --- transactions that have executed DDL before the snapshot ---

my $open = $cluster->client($leader);
$open->query('BEGIN; CREATE FUNCTION early() RETURNS int RETURN 1');
my $repair = repair_until($leader, 'snapshot_begun');
$open->query('DROP VIEW kept1; ALTER TABLE item ADD late int');
$stop->clear('snapshot_begun');
wait_blocked();
$open->send_query('COMMIT');
all_succeed('the snapshot waits for a session that holds a lock', $repair, $open);

$open->query('BEGIN; TRUNCATE typed');
$repair = begin($target, "SELECT raft_repair('$leader')");
wait_blocked();
$open->send_query('TRUNCATE item; COMMIT');
all_succeed('tables are locked in the opposite order', $repair, $open);

sql(qq{INSERT INTO typed VALUES (1, 'm$n')});
$open->query(qq{BEGIN; ALTER TYPE mood RENAME VALUE 'm$n' TO 'last'});
$repair = repair_until($leader, 'snapshot_taken');
is($open->query('COMMIT')->{error},
	undef, 'DDL from before a snapshot commits while that is copied');
$stop->clear('snapshot_taken');
all_succeed('a label was renamed before, and is committed meanwhile', $repair);

sql('CREATE MATERIALIZED VIEW items AS TABLE item');
$repair = repair_until($leader, 'snapshot_taken');
passes($leader, 'a refresh', 'REFRESH MATERIALIZED VIEW items');
$stop->clear('snapshot_taken');
all_succeed('a materialized view is refreshed meanwhile', $repair);

# --- two nodes that get snapshots from each other ---

$repair = repair_until($follower, 'snapshot_taken');
like(
	outcome(begin($follower, "SELECT raft_repair('$target')")),
	qr/installing a snapshot itself/,
	'a node that is installing a snapshot refuses to be the source of another');
$stop->clear('snapshot_taken');
all_succeed('two nodes ask each other for snapshots', $repair);

# --- DDL without a pause ---

sql('CREATE TABLE public.enough ()');
my @loops = map {
	begin(
		$leader, qq{DO 'BEGIN WHILE NOT EXISTS (TABLE enough) LOOP
		CREATE VIEW $_ AS SELECT 1; COMMIT; DROP VIEW $_; ALTER TABLE item ALTER late DROP DEFAULT; PERFORM pg_sleep(0.03); COMMIT; END LOOP; END'}
	)
} qw(app.busy public.busy);
is(outcome(begin($target, "SELECT raft_repair('$_')")), '', 'steady DDL does not starve a snapshot')
  foreach $leader, $follower;
sql('INSERT INTO enough DEFAULT VALUES');
all_succeed('steady DDL', @loops);

# --- the first member is replaced ---

my $first = $cluster->node('a');
$first->safe_psql('postgres',  'SELECT raft_stop(); SELECT raft_leave()');
$first->safe_psql('template1', 'DROP DATABASE postgres WITH (FORCE); CREATE DATABASE postgres');
$leader = $cluster->wait_leader(qw(b c));
my $offset = -s $first->logfile;
sql("CREATE EXTENSION raft_pg; SELECT raft_join('a', '" . $cluster->conninfo($leader) . "')", 'a');
ok($cluster->wait_same_state, 'a server replaces the first member at its address');
unlike(PostgreSQL::Test::Utils::slurp_file($first->logfile, $offset),
	qr/offer_snapshot/, "a server at a former member's address does not ask itself for a snapshot");

done_testing();
