# Index workers insert the entries of costly indexes on followers.  Whatever happens to one, no index
# does not have a row, and a bad index costs only itself.
# Corrupts indexes.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use RaftInjection;
use Test::More;

# Held workers must not slow down the leader, nor a busy machine depose it.
my $cluster = RaftDatabases->new(
	settings => {
		'raft_pg.election_timeout'  => '4s',
		'raft_pg.max_replay_lag'    => 0,
		'raft_pg.max_index_workers' => 3 });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $inject     = RaftInjection->new($cluster, $follower);
my $port       = $cluster->node($follower)->port;
my $workers    = q{FROM pg_stat_activity WHERE backend_type = 'raft_pg index worker'};
my $costly     = q{CREATE FUNCTION costly(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql
	AS 'BEGIN PERFORM pg_sleep(0.002); RETURN i; END'};

$cluster->in_database(postgres => sub { $cluster->define("CREATE ROLE joe LOGIN; $costly") });
$cluster->define(
	"GRANT ALL ON SCHEMA public TO joe; $costly;
	CREATE ACCESS METHOD unknown TYPE INDEX HANDLER gisthandler;
	CREATE OPERATOR CLASS box_ops DEFAULT FOR TYPE box USING unknown AS
		FUNCTION 1 gist_box_consistent, FUNCTION 2 gist_box_union, FUNCTION 5 gist_box_penalty,
		FUNCTION 6 gist_box_picksplit, FUNCTION 7 gist_box_same"
);

my $joe = $cluster->client($leader, user => 'joe');

sub on_follower { return $cluster->value($follower, @_); }

sub rows
{
	my ($table, $n) = @_;
	return "INSERT INTO $table SELECT FROM generate_series(1, @{[ $n // 100 ]})";
}

# Creates a table with an index on costly(), and one on a function with this body.
sub create_table
{
	my ($name, $body) = @_;

	$joe->run(
		qq{CREATE TABLE $name (i serial PRIMARY KEY, pad text); CREATE INDEX ON $name (costly(i));
		CREATE FUNCTION $name(i int) RETURNS text IMMUTABLE LANGUAGE plpgsql AS \$\$BEGIN $body; END\$\$;
		CREATE INDEX ${name}_function ON $name ($name(i))});
	return $cluster->wait_until('the indexes', sub { invalid() eq '' });
}

sub invalid
{
	$cluster->catch_up or BAIL_OUT('a node does not apply');
	return on_follower(
		q{SELECT coalesce(string_agg(indexrelid::regclass::text, ' '), '') FROM pg_index WHERE NOT indisvalid}
	);
}

# Counts rows on the follower by an index, once it has applied everything.
sub count_indexed
{
	my ($from) = @_;
	return invalid()
	  || on_follower(
		"SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SELECT count(pad IS NULL) FROM $from"
	  );
}

sub is_complete
{
	my ($table, $name) = @_;
	return is(count_indexed("$table WHERE costly(i) > 0"),
		$joe->value("SELECT count(*) FROM $table"), $name);
}

# Commits the SQL until a worker is held at this injection point, and returns that worker's PID.
sub hold_worker
{
	my ($point, $sql) = @_;

	$inject->set($point, 'wait');
	$cluster->wait_until('a worker',
		sub { $joe->run($sql); -s "$inject->{directory}/$point.reached" });
	return $inject->wait_reached($point);
}

# Makes sure that workers run, and will get the next rows.
sub warm_up
{
	hold_worker('index_worker_inserting', rows('item', 20));
	$inject->clear('index_worker_inserting');
	return $cluster->catch_up;
}

# --- when workers run ---

$joe->run(
	'CREATE TABLE own (i serial, pad text); CREATE UNIQUE INDEX ON own (costly(i)); CREATE INDEX ON own USING unknown (box(point(costly(i), 0)))',
	'CREATE INDEX ON own USING spgist (point(costly(i), 0))',
	rows('own'));
is_complete('own', 'the applier fills a costly unique index');
is(on_follower("SELECT count(*) $workers"),
	0, 'no worker starts for a unique index, an unknown access method, or one that needs an xid');

create_table('item', q{RETURN current_user || ' ' || current_setting('shop.tenant', true)});
$joe->run('SET shop.tenant = north');
my $pid = hold_worker('index_worker_inserting', rows('item'));
$cluster->becomes(
	[$follower],
	q{SELECT backend_type FROM pg_stat_activity WHERE query = 'waiting for index workers'},
	'raft_pg applier',
	'pg_stat_activity shows that the applier waits for its workers');
$cluster->becomes([$follower],
	qq{SELECT takeover_time > '0.5s' FROM raft_cluster WHERE node = '$follower'},
	't', 'takeover_time counts the wait for workers');
cmp_ok(
	on_follower('SELECT count(*) FROM item'),
	'<',
	$joe->value('SELECT count(*) FROM item'),
	'a row is invisible while it does not have an index entry');

# --- when they fail ---

kill 'TERM', $pid;
$inject->clear('index_worker_inserting');
is_complete('item', 'no index does not have the row of a terminated worker');
warm_up();
is( count_indexed(q{item WHERE item(i) = 'joe north'}),
	$joe->value('SELECT count(*) FROM item'),
	q{a worker runs as the table's owner, with the writer's settings});

# The applier gives up a held worker, and VACUUM frees the TIDs that this one has yet to index.
foreach my $point (qw(index_worker_fetching index_worker_inserting))
{
	$pid = hold_worker($point, rows('item', 20));
	$inject->set($point, "wait $pid");
	$cluster->wait_until(
		'the applier',
		sub {
			on_follower(
				q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query = 'waiting for index workers'}
			);
		});
	$cluster->catch_up;
	$cluster->execute($follower, 'VACUUM (INDEX_CLEANUP on, TRUNCATE off) item');
	$inject->clear($point);
	$joe->run(rows('item'));
	is_complete('item',
		"a worker that outlives the applier's rollback at $point leaves no wrong entry");
}

# --- when a session blocks them ---

# The applier does not take this lock, and would give up its workers only after a long time.
create_table('locking',
	q{PERFORM pg_advisory_xact_lock_shared(1) WHERE current_setting('application' || '_name') ~ 'index worker'; RETURN ''}
);
my $blocker     = $cluster->client($follower);
my $blocker_pid = $blocker->value('SELECT pg_backend_pid() FROM pg_advisory_lock(1)');

hold_worker('index_worker_inserting', rows('locking', 20));
$inject->clear('index_worker_inserting');
$cluster->becomes(
	[$follower],      'SELECT apply_blocked_by FROM pg_stat_raft',
	"{$blocker_pid}", 'pg_stat_raft shows the session that blocks an index worker');
$cluster->node($follower)
  ->safe_psql('postgres', 'ALTER SYSTEM SET raft_pg.max_apply_delay = 0; SELECT pg_reload_conf()');
$cluster->catch_up;
ok( $cluster->node($follower)->log_contains("terminating process $blocker_pid, which blocks"),
	'a session that blocks an index worker is ended after raft_pg.max_apply_delay');
$cluster->node($follower)
  ->safe_psql('postgres', 'ALTER SYSTEM RESET raft_pg.max_apply_delay; SELECT pg_reload_conf()');

# --- what they cannot see ---

$joe->run('CREATE TABLE lookup (word text)');
create_table('reader',
	q{RETURN (SELECT max(word) FROM public.lookup); EXCEPTION WHEN OTHERS THEN RETURN 'caught'});
warm_up();
$joe->run(q{INSERT INTO lookup VALUES ('new'); } . rows('reader'));
is(count_indexed(q{reader WHERE reader(i) = 'new'}),
	100, q{a function that reads a table sees the applier's rows, even if it catches errors});

create_table('changed', q{RETURN 'old'});
warm_up();
$joe->run(
	q{CREATE OR REPLACE FUNCTION changed(i int) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN 'new'; END$$; }
	  . rows('changed'));
is(count_indexed(q{changed WHERE changed(i) = 'new'}),
	100, 'rows are indexed by the function that their transaction has replaced');

$joe->run(
	'CREATE TABLE keyless (i serial, pad text); CREATE INDEX ON keyless (i); CREATE INDEX ON keyless (costly(i))'
);
hold_worker('index_worker_inserting', rows('item', 20));
$joe->run(rows('keyless', 5), 'UPDATE keyless SET i = i + 1000') foreach 1 .. 4;
$inject->clear('index_worker_inserting');
is_complete('keyless', 'the applier finds rows by an index that workers have filled');

$cluster->define(
	'CREATE TABLE staging (i int); CREATE INDEX ON staging (i); GRANT ALL ON staging TO joe');
hold_worker('index_worker_inserting', rows('item', 20));
$joe->run(rows('item', 2), rows('staging', 1), 'TRUNCATE staging');
$inject->clear('index_worker_inserting');
$cluster->catch_up;
my $staging = on_follower(q{SELECT 'staging'::regclass::oid});
ok(!$cluster->node($follower)->log_contains(qr/table $staging without index workers/),
	'a TRUNCATE after an INSERT does not lock the workers out');

end_unless_extra();

# --- other appliers ---

$inject->set('index_worker_inserting', 'wait');
$joe->run('BEGIN');
$cluster->wait_until(
	'a worker',
	sub {
		$joe->run(
			q{INSERT INTO changed (pad) SELECT (SELECT string_agg(md5(g || ' ' || h), '') FROM generate_series(1, 300) h) FROM generate_series(1, 100) g}
		);
		-s "$inject->{directory}/index_worker_inserting.reached";
	});
$cluster->becomes(
	[$follower],
	q{SELECT backend_type FROM pg_stat_activity WHERE query = 'waiting for index workers'},
	'raft_pg parallel applier',
	'the parallel applier uses workers before the transaction commits');
$inject->clear('index_worker_inserting');
$joe->run('COMMIT');
is_complete('changed', 'a large transaction has all its index entries');

my $main = $cluster->client($leader, dbname => 'postgres');
$main->run('CREATE TABLE item (i serial); CREATE INDEX ON item (costly(i))');
$cluster->eventually('one busy database gets all workers that the limit allows',
	sub { $joe->run(rows('item')); on_follower("SELECT count(*) $workers") == 3 });
$cluster->eventually(
	'two busy databases share the limit of the server',
	sub {
		$_->run(rows('item', 30)) foreach $joe, $main;
		on_follower("SELECT count(DISTINCT application_name) = 2 AND count(*) <= 3 $workers") eq
		  't';
	});
is(on_follower('SELECT apply_retries FROM pg_stat_raft'),
	0, 'no failure of a worker has counted as one of the applier');

# --- wal_level = logical ---

foreach my $name ($cluster->names)
{
	$cluster->node($name)->append_conf('postgresql.conf', 'wal_level = logical');
	$cluster->node($name)->restart;
}
$cluster->in_database(postgres => sub { $cluster->make_leader($leader) });
$cluster->settle;
$joe = $cluster->client($leader, user => 'joe');
$joe->run('SET shop.tenant = north');

# Returns in how many transactions the follower applies a backlog of 20 one-row transactions.
sub count_transactions
{
	my ($pad) = @_;

	hold_worker('index_worker_inserting', rows('item', 20));
	$joe->run("INSERT INTO item (pad) VALUES ('$pad')") foreach 1 .. 20;
	$inject->clear('index_worker_inserting');
	$cluster->catch_up;
	return on_follower("SELECT count(DISTINCT xmin::text) FROM item WHERE pad = '$pad'");
}

cmp_ok(count_transactions('batched'),
	'<', 20, 'without a logical slot, a follower applies transactions in batches');
on_follower(q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')});
is(count_transactions('single'),
	20, 'with a logical slot, a follower applies each transaction by itself');
on_follower(q{SELECT pg_drop_replication_slot('cdc')});

# --- a bad index, and the end of the database ---

create_table('bad', "RETURN 1 / (i <> 50 OR current_setting('po' || 'rt') <> '$port')::int");
warm_up();
$joe->run(rows('bad'));
is(invalid(), 'bad_function', 'an index that fails in a worker costs only itself');
like(
	slurp_file($cluster->node($follower)->logfile),
	qr/table "bad" without index workers.*\n.*division by zero/,
	q{the server log has the worker's error});

warm_up();
$joe->close;
$cluster->in_database(
	postgres => sub {
		$cluster->execute($leader, 'DROP DATABASE app WITH (FORCE)');
		$cluster->becomes(
			[$follower], q{SELECT count(*) FROM pg_database WHERE datname = 'app'},
			0,           'a database with index workers can be dropped');
		is(on_follower("SELECT count(*) $workers"), 0, 'no worker outlives its database');
	});

done_testing();
