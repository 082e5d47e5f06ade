# The indexes that a follower builds beside its applier have every row.
use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	reuse_sessions => 1,
	settings       => {
		'wal_level'                      => 'logical',
		'raft_pg.election_timeout'       => '3s',
		'raft_pg.max_apply_delay'        => '1h',
		'raft_pg.index_function_timeout' => 0 });
my $leader = $cluster->start;
my ($follower, $other) = $cluster->others($leader);
my $holder = $cluster->client($follower);

# Executes each statement by itself, as the tables' owner; returns the errors.
sub errors_on
{
	my ($name, @statements) = @_;
	my $client = $cluster->client($name);

	return join '', map { $_->{error} ? "$_->{error}{C} $_->{error}{M}" : '' }
	  map { $client->query($_) } 'SET ROLE keeper', @statements;
}

# Executes each statement on the leader, and waits until all nodes have applied them.
sub lead
{
	my $errors = errors_on($leader, @_);

	die $errors if $errors;
	$cluster->catch_up or BAIL_OUT('a node does not apply');
	return;
}

# Makes gate() wait on the follower when it is called with this number.
sub close_gate { return $holder->value("SELECT pg_advisory_lock($_[0])") }
sub open_gate  { return $holder->value("SELECT pg_advisory_unlock($_[0])") }

sub await_value
{
	my ($name, $sql) = @_;
	return $cluster->wait_until($sql, sub { ($cluster->value($name, $sql) // '') eq 't' });
}

sub await_gate
{
	return await_value(
		$follower, qq{SELECT true FROM pg_locks JOIN pg_stat_activity USING (pid)
		WHERE locktype = 'advisory' AND objid = $_[0] AND NOT granted
		  AND backend_type <> 'raft_pg applier'});
}

# Waits until the B-tree is valid on the follower, and returns what amcheck finds wrong with it.
sub faults_of
{
	my ($index) = @_;

	await_value($follower, "SELECT indisvalid FROM pg_index WHERE indexrelid = '$index'::regclass");
	my $error = $holder->query("SELECT bt_index_check('$index', true)")->{error};
	return $error ? $error->{M} : '';
}

$cluster->define(
	q{CREATE EXTENSION amcheck; CREATE ROLE keeper LOGIN; GRANT ALL ON SCHEMA public TO keeper;
	  CREATE FUNCTION gate(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_advisory_lock_shared(i), pg_advisory_unlock_shared(i);
		RETURN i;
	  END $$});

# --- a new index ---

close_gate($_) foreach -1, 100;
lead(
	q{CREATE TABLE earlier AS SELECT -1 AS n; CREATE INDEX ON earlier (gate(n));
	  CREATE TABLE item WITH (fillfactor = 30) AS SELECT generate_series(1, 100) AS n;
	  CREATE INDEX item_n ON item (gate(n))});
await_gate(-1);
$holder->value('VACUUM item');
is($holder->value(q{SELECT relhasindex FROM pg_class WHERE relname = 'item'}),
	'f', "VACUUM clears relhasindex while a table's first index waits for the builder");

$cluster->make_leader($follower);
like(
	errors_on($follower, 'SET lock_timeout = 10', 'CREATE TABLE copy (LIKE item INCLUDING ALL)'),
	qr/^55P03 cannot copy table "item" until index "item_n" is built/,
	'CREATE TABLE LIKE waits for an unbuilt index that it would leave out');
$cluster->make_leader($leader);

my $reader = $cluster->client($follower);
$reader->value('BEGIN ISOLATION LEVEL REPEATABLE READ; SET enable_seqscan = off; SELECT 1');
lead('UPDATE item SET n = 201 WHERE n = 1');
open_gate(-1);
await_gate(100);
close_gate(300);
lead('UPDATE item SET n = 202 WHERE n = 2', 'INSERT INTO item VALUES (300)');
open_gate(100);
await_gate(300);
lead('UPDATE item SET n = 203 WHERE n = 3', 'INSERT INTO item VALUES (301)');
open_gate(300);
is(faults_of('item_n'), '', 'an index has the rows that were updated at each step of its build');
is($reader->value('SELECT count(*) FROM item WHERE gate(n) = 1'),
	1, 'a transaction that is older than the build finds its rows');
$reader->close;

done_testing();
