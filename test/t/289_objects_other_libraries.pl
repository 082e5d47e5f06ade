# Another library, preloaded before or after raft_pg, can write, fail and wait in its transaction
# callback, and finds room for its relcache callbacks.  Its worker acts only on the leader.  It
# hears of no subtransaction that the client has not begun.

use strict;
use warnings;

use File::Basename qw(dirname);
use File::Spec     ();
use RaftDatabases;
use RaftPreload;
use RaftShorthand qw(everywhere);
use Test::More;

my %libraries =
  (a => 'neighbor, raft_pg', b => 'raft_pg, neighbor', c => 'raft_pg, neighbor, pg_prewarm');
my $directory = File::Spec->rel2abs(dirname(RaftPreload::compile_module('neighbor')));
my $cluster   = RaftDatabases->new(
	database => 'postgres',
	settings => {
		'raft_pg.election_timeout' => '5s',
		max_prepared_transactions  => 2,
		dynamic_library_path       => "\$libdir:$directory" });
$cluster->node($_)->append_conf('postgresql.conf', "shared_preload_libraries = '$libraries{$_}'")
  foreach $cluster->names;
$cluster->start;
$cluster->define(
	qq{CREATE ROLE app LOGIN; CREATE TABLE decision (id int); CREATE TABLE item (id int);
	GRANT ALL ON decision, item TO app;
	CREATE FUNCTION subtransactions() RETURNS int LANGUAGE c AS 'neighbor';
	CREATE FUNCTION take_callbacks() RETURNS void LANGUAGE c AS '$directory/neighbor'});
is($cluster->value('a', q{SELECT count(*) FROM raft_check() WHERE problem = 'extension files'}),
	0, 'raft_check() finds a library by dynamic_library_path, or by its whole path');
my $is_missing = $cluster->error($cluster->wait_leader,
	q{CREATE FUNCTION pg_temp.subtransactions() RETURNS int LANGUAGE c AS '$libdir/neighbor'});
is( $cluster->value('a', q{SELECT raft.has_library('$libdir/neighbor', false)}),
	$is_missing ? 'f' : 't',
	'a library counts as installed only where PostgreSQL looks for it');

# Waits for a row of pg_stat_activity.  Each question has its own connection: PostgreSQL 15's
# postmaster can overlook until the next one that a worker is to be restarted.
sub has_process
{
	my ($name, $condition) = @_;
	my $query = "SELECT count(*) FROM pg_stat_activity WHERE $condition";

	return $cluster->wait_until($condition, sub { $cluster->value($name, $query, timeout => 20) });
}

foreach my $leader (qw(a b))
{
	my $order = $libraries{$leader};

	$cluster->on_leader("SELECT raft_transfer_leadership('$leader')");
	$cluster->catch_up;
	my ($app, $other) = map { $cluster->client($leader, user => 'app') } 1, 2;
	my $commit = sub { $app->errors("SET LOCAL neighbor.action = $_[0]; $_[1]") };

	$app->run('TRUNCATE item, decision');
	like($commit->('fail', 'INSERT INTO item VALUES (0)'),
		qr/^P0001/, "$order: an error in a pre-commit callback keeps its SQLSTATE");
	is(everywhere('SELECT count(*) FROM item'),
		0, "$order: no node commits after an error in a pre-commit callback");

	foreach my $write ('INSERT INTO item VALUES (1)', 'SELECT')
	{
		$commit->($_, $write) foreach qw(sql heap);
	}
	is(everywhere('SELECT array_agg(id ORDER BY id) FROM decision'),
		'{1,1,2,2}', "$order: the rows that a pre-commit callback writes reach all nodes");
	$commit->('drop', 'CREATE TEMP TABLE scratch () ON COMMIT DROP');
	is(everywhere('SELECT count(*) FROM decision'),
		5, "$order: a row that a hook writes during ON COMMIT DROP reaches all nodes");

	$other->run('SELECT pg_advisory_lock(1)');
	$app->send_query('SET LOCAL neighbor.action = wait; INSERT INTO item VALUES (2)');
	has_process($leader, q{wait_event = 'advisory'});
	is($other->errors('INSERT INTO item VALUES (3)', 'SELECT pg_advisory_unlock(1)'),
		'', "$order: a commit callback that waits does not hold up other commits");
	$app->answer;

	ok(has_process($leader, q{application_name = 'primary'}),
		"$order: a worker that could start on a standby works on the leader");
}

SKIP:
{
	skip 'PostgreSQL asserts that itself', 1
	  if $cluster->value('b', 'SHOW debug_assertions') eq 'on';
	like($cluster->outcome('b', 'SET LOCAL neighbor.action = late; SELECT'),
		qr/^25000/, 'a library cannot write a replicated table after the commit');
}

is( $cluster->client('b')->errors(
		'SELECT take_callbacks()',
		'CREATE TABLE list (id int PRIMARY KEY, items int[] UNIQUE)',
		q{INSERT INTO list VALUES (1, '{1}')},
		'SELECT pg_filenode_relation(0, 1)'),
	'',
	'another library can register five relcache callbacks');

# --- subtransactions ---

# Executes statements in a new session.  Returns their errors, or how many subtransactions began.
sub heard
{
	my ($name, @statements) = @_;
	my $session = $cluster->client($name);

	return $session->errors(@statements) || $session->value('SELECT subtransactions()');
}

$cluster->define(
	q{CREATE ROLE leaver; CREATE ROLE maiden; CREATE TABLE zip (id int PRIMARY KEY, name text);
	CREATE FUNCTION label(int) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END';
	SET LOCAL DateStyle = German; CREATE INDEX ON item (label(id));
	SELECT pg_replication_origin_create('copier')});
my @migration = (
	'BEGIN; ALTER TABLE zip ADD region int',
	q{INSERT INTO zip SELECT i, 'a' FROM generate_series(1, 10000) i},
	'ALTER TABLE zip ALTER region SET DEFAULT 1');

is(heard('b', 'BEGIN; SAVEPOINT own; COMMIT'), 1, "a library hears of a client's savepoint");
is(heard('b', 'DROP ROLE leaver', 'ALTER ROLE maiden RENAME TO married'),
	0, 'dropping or renaming a role begins no subtransaction');
is(heard('b', @migration, 'COMMIT'), 0, 'a streamed migration begins no subtransaction');
is(heard('b', q{SELECT pg_replication_origin_session_setup('copier')}),
	0, 'setting up a replication origin begins no subtransaction');
$cluster->catch_up;
is(heard('a', 'REINDEX TABLE CONCURRENTLY item'),
	0, 'REINDEX CONCURRENTLY on a follower begins no subtransaction');

my $migrator = $cluster->client('b');
$cluster->execute('b', q{BEGIN; DROP ROLE married; PREPARE TRANSACTION 'role'});
is( $migrator->errors(
		'SET lock_timeout = 1; BEGIN; ALTER TABLE zip DROP region',
		q{UPDATE zip SET name = 'b'},
		'RESET lock_timeout'),
	'',
	'streaming does not make a statement wait for a prepared DROP ROLE');
$cluster->execute('b', q{COMMIT PREPARED 'role'});
$migrator->run('COMMIT');
is(everywhere(q{SELECT count(*) FROM zip WHERE zip = (id, 'b')::zip}),
	10000, 'both migrations reach all nodes');

# --- the worker ---

ok(has_process('a', q{backend_type = 'neighbor' AND wait_event_type = 'Extension'}),
	'a worker that could start on a standby waits on a follower');
$cluster->node('c')->stop;
ok(-s $cluster->node('c')->data_dir . '/autoprewarm.blocks',
	"pg_prewarm's worker runs on a follower");
$cluster->node('c')->set_standby_mode;
$cluster->node('c')->start;
ok(has_process('c', q{application_name = 'standby'}), 'a worker does not wait on a real standby');

done_testing();
