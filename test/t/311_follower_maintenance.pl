# Followers build indexes, and repeat REINDEX and VACUUM, beside their appliers.  The indexes have
# every row.  One that is corrupt or has a duplicate costs neither a repair nor a failover.
# Corrupts indexes.
use strict;
use warnings;

use RaftManual;    # before RaftDatabases, whose password file is to count
use RaftDatabases;
use RaftExtra;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		'wal_level'                => 'logical',
		'raft_pg.election_timeout' => '3s',
		'raft_pg.max_replay_lag'   => 0,           # a node with unbuilt indexes must get the lead
		'raft_pg.max_apply_delay'  => '1h',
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

sub await_gate
{
	return $cluster->wait_for(
		$follower, qq{SELECT true FROM pg_locks JOIN pg_stat_activity USING (pid)
		WHERE locktype = 'advisory' AND objid = $_[0] AND NOT granted
		  AND backend_type <> 'raft_pg applier'});
}

# Waits until the B-tree is valid on the follower, and returns what amcheck finds wrong with it.
sub faults_of
{
	my ($index) = @_;

	$cluster->wait_for($follower,
		"SELECT indisvalid FROM pg_index WHERE indexrelid = '$index'::regclass");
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
lead('CREATE TABLE earlier AS SELECT -1 AS n; CREATE INDEX ON earlier (gate(n))');
await_gate(-1);
lead(
	q{CREATE TABLE item WITH (fillfactor = 30) AS SELECT generate_series(1, 100) AS n;
	  CREATE INDEX item_n ON item (gate(n))});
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

# --- the worker is ended between two transactions of a job ---

my $points       = RaftInjection->new($cluster, $follower);
my $object_locks = q{SELECT count(*) FROM pg_locks
	WHERE classid = 'pg_class'::regclass AND mode = 'ExclusiveLock'};

sub await_exit
{
	return $cluster->wait_for($follower,
		"SELECT count(*) = 0 FROM pg_stat_activity WHERE backend_type = 'raft_pg $_[0]'");
}

$points->set('snapshots_excluded', 'wait');
close_gate(-1);
lead('CREATE INDEX ON earlier (gate(n))');
$points->wait_reached('snapshots_excluded');
open_gate(-1);
is($holder->value($object_locks), 1, 'a job keeps snapshots out between its transactions');
$holder->send_query('SELECT raft_stop()');
await_exit('node');
$points->clear('snapshots_excluded');
await_exit('maintenance');
$holder->answer;
is($holder->value($object_locks), 0, 'a worker that ends between two transactions leaves no lock');
$holder->value('SELECT raft_start()');
$cluster->catch_up;

end_unless_extra();

# --- REINDEX ---

sub file_of { return $cluster->value($_[1] // $follower, "SELECT pg_relation_filenode('$_[0]')") }

sub await_tasks
{
	$cluster->catch_up;
	$cluster->wait_for($_, 'SELECT NOT EXISTS (SELECT FROM raft.maintenance WHERE error IS NULL)')
	  foreach $cluster->names;
	return;
}

my $findings = q{SELECT coalesce(string_agg(concat_ws(' ', node, problem, object), ', '), '')
				 FROM raft_check() WHERE problem ~ 'index|collation'};

lead(
	q{DROP TABLE earlier, item;
	  CREATE TABLE stock (id int PRIMARY KEY, name varchar(20), n int) PARTITION BY LIST (id);
	  CREATE TABLE shelf PARTITION OF stock DEFAULT WITH (fillfactor = 50);
	  INSERT INTO stock SELECT i, 'n' || i, 0 FROM generate_series(1, 1000) i;
	  CREATE INDEX shelf_name ON shelf (name)});
foreach my $statement ('REINDEX TABLE stock', 'REINDEX INDEX CONCURRENTLY shelf_pkey',
	'VACUUM FULL shelf')
{
	my $file = file_of('shelf_pkey');

	lead($statement);
	await_tasks;
	isnt(file_of('shelf_pkey'), $file, "a follower rebuilds its index after $statement");
}

# The local writer stands for a transaction that commits without writing its page again.
my $writer = $cluster->client($follower);
$reader = $cluster->client($follower);
$reader->value('BEGIN ISOLATION LEVEL REPEATABLE READ; SET enable_seqscan = off; SELECT 1');
$points->set($_, 'wait') foreach qw(rebuild_filled rebuild_locking);
lead('DELETE FROM stock WHERE id = 1', 'REINDEX INDEX shelf_pkey');
$points->wait_reached('rebuild_filled');
lead('UPDATE stock SET id = -2 WHERE id = 2', 'UPDATE stock SET n = 1 WHERE id IN (-2, 3)');
like($holder->value('EXPLAIN (FORMAT json) SELECT n FROM stock WHERE id = -2'),
	qr/shelf_pkey/, 'queries use an index while it is being rebuilt');
is( $cluster->value($leader, "$findings AND node = '$follower'"),
	"$follower pending reindex public.shelf_pkey",
	'raft_check() shows a rebuild that is under way');
$writer->value('SET raft_pg.local_writes = on; BEGIN; UPDATE stock SET id = -500 WHERE id = 500');
$points->clear('rebuild_filled');
$cluster->wait_for($follower,
	q{SELECT true FROM pg_locks WHERE locktype = 'virtualxid' AND NOT granted});
lead('UPDATE stock SET id = -4 WHERE id = 4');
is($holder->value('SELECT count(*) FROM stock WHERE id = -4'),
	1, 'the applier continues while a rebuild waits for a long transaction');
$writer->value('COMMIT');
$points->wait_reached('rebuild_locking');
lead(
	'UPDATE stock SET id = -900 WHERE id = 900',
	'INSERT INTO stock SELECT generate_series(1001, 1500)');
$points->clear('rebuild_locking');
await_tasks;
is(faults_of('shelf_pkey'), '', 'a rebuilt index has the rows that were written at each step');
is($holder->value('SET LOCAL enable_seqscan = off; SELECT count(n) FROM stock WHERE id < 1001'),
	999, 'a rebuilt index has no row twice');
is($reader->value('SELECT count(*) FROM stock WHERE id = 1'),
	1, 'a transaction that is older than the rebuild finds its rows');
$writer->value('UPDATE stock SET id = 500 WHERE id = -500');
$_->close foreach $reader, $writer;

# From PostgreSQL 16 on, a HOT update may change the columns of a BRIN index.
lead(
	q{CREATE TABLE reading (id int PRIMARY KEY, n int); INSERT INTO reading VALUES (1, 1);
	  CREATE INDEX reading_n ON reading USING brin (n)});
$points->set('rebuild_filled', 'wait');
lead('REINDEX INDEX reading_n');
$points->wait_reached('rebuild_filled');
lead('UPDATE reading SET n = 2');
$points->clear('rebuild_filled');
await_tasks;
is($holder->value('SET LOCAL enable_seqscan = off; SELECT count(*) FROM reading WHERE n = 2'),
	1, 'a rebuilt BRIN index finds a row that was updated meanwhile');

$writer = $cluster->client($follower);
$writer->value('BEGIN; SET LOCAL raft_pg.local_writes = on; SELECT pg_current_xact_id()');
lead('REINDEX INDEX shelf_pkey');
$cluster->wait_for($follower,
	'SELECT NOT EXISTS (TABLE raft.maintenance) OR EXISTS (SELECT FROM pg_locks WHERE NOT granted)'
);
like($holder->value('EXPLAIN (FORMAT json) SELECT n FROM stock WHERE id = -2'),
	qr/shelf_pkey/,
	'a long writer of another table does not keep new queries from a reindexed index');
$writer->close;
await_tasks;

my $file = file_of('shelf_name');
$points->set('rebuild_filled', 'error');
lead('REINDEX INDEX shelf_name', 'ALTER TABLE stock ALTER name TYPE varchar(30)');
$cluster->becomes(
	[$leader], $findings,
	"$follower bad index public.shelf_name",
	'a rebuild that fails is reported, also if a new index has taken over the file');
$holder->value('CHECKPOINT');
$cluster->crash($follower);
$points->clear('rebuild_filled');
$cluster->start_again($follower);
$holder = $cluster->client($follower);
$cluster->becomes(
	[$follower], "SELECT pg_relation_filenode('shelf_name') <> $file",
	't',         'a crash does not lose a request to rebuild an index');

await_tasks;
$points->set('rebuild_locking', 'wait');
lead('REINDEX INDEX shelf_pkey');
$points->wait_reached('rebuild_locking');
$holder->send_query('SELECT raft_stop()');
$cluster->wait_for($follower, 'SELECT term IS NULL FROM raft_state()');
$points->clear('rebuild_locking');
$holder->answer;
$cluster->wait_for($follower,
	q{SELECT count(*) = 0 FROM pg_stat_activity WHERE backend_type ~ 'raft_pg maintenance'});
ok(!$holder->query('SELECT')->{lost}, 'stopping a node during a rebuild does not crash its server');
$holder->value('SELECT raft_start()');
$cluster->catch_up;
await_tasks;

foreach my $target ('INDEX stock_pkey', 'TABLE shelf', 'SCHEMA public', 'DATABASE postgres')
{
	my $statement = "REINDEX (CONCURRENTLY) $target";

	$file = file_of('shelf_pkey');
	is(errors_on($follower, $target =~ /^[SD]/ ? 'RESET ROLE' : (), $statement),
		'', "a follower accepts $statement");
	isnt(file_of('shelf_pkey'), $file, "$statement rebuilds a follower's index");
	like(errors_on($follower, 'SET ROLE pg_monitor', $statement),
		qr/^42501/, "$statement on a follower takes the usual privilege");
}
lead('CREATE UNLOGGED TABLE cache (id int PRIMARY KEY)');
is(errors_on($follower, 'RESET ROLE', "REINDEX TABLE CONCURRENTLY $_"),
	'', "a follower accepts REINDEX CONCURRENTLY for $_, which reindexdb --jobs names")
  foreach qw(cache information_schema.sql_features);

# --- VACUUM ---

# We catch up in between, since the snapshot of a query that waits for these rows would keep them from being frozen.
lead(q{CREATE TABLE job WITH (autovacuum_enabled = off) AS SELECT generate_series(1, 1000) AS id});
lead('VACUUM FREEZE job');
$cluster->becomes(
	[$follower],
	q{SELECT age(relfrozenxid) < (SELECT min(age(xmin)) FROM job) FROM pg_class WHERE relname = 'job'},
	't',
	'a follower repeats VACUUM FREEZE');
lead('DELETE FROM job', 'VACUUM');
$cluster->becomes(
	[ $follower, $other ],
	q{SELECT pg_relation_size('job')},
	0, 'followers repeat VACUUM for a table without autovacuum');

# --- a damaged index ---

$file = $cluster->node($follower)->data_dir . '/'
  . $holder->value(q{SELECT pg_relation_filepath('shelf_pkey')});
$cluster->node($follower)->stop;
open(my $damaged, '+<', $file) or die "$file: $!";
print $damaged 'x' x 8192;
close $damaged;
$cluster->node($follower)->start;
$holder = $cluster->client($follower);
lead('DELETE FROM stock WHERE id = 10');
is(faults_of('shelf_pkey'), '', 'a follower rebuilds an index in which it finds a damaged page');

# --- a new version of a collation ---

# Returns the nodes on which raft_check() names the duplicate's index and key.
my $reporters = q{SELECT string_agg(node, ' ') FROM raft_check()
				  WHERE object = 'public.account_pkey' AND detail ~ '\(name\)=\(a9\)'};
my $found = q{SET LOCAL enable_seqscan = off;
			  SELECT count((SELECT min(note) FROM account b WHERE b.name = a.name)) FROM account a};

SKIP:
{
	skip 'this server does not have ICU', 1
	  if errors_on($leader, q{CREATE COLLATION words (provider = icu, locale = 'en')});
	lead(
		q{CREATE TABLE account (name text COLLATE words PRIMARY KEY, note text) WITH (fillfactor = 50);
		  CREATE TABLE word (name text COLLATE words PRIMARY KEY);
		  INSERT INTO account SELECT 'a' || i, 'former' FROM generate_series(1, 200) i;
		  INSERT INTO word SELECT name FROM account;
		  CREATE TABLE payment (name text COLLATE words REFERENCES account ON DELETE CASCADE);
		  INSERT INTO payment VALUES ('a9')});

	# From the next start on, "a9" sorts before "a10".
	my $locale = $cluster->node($leader)->pg_version >= 17 ? 'colllocale' : 'colliculocale';
	$cluster->define("UPDATE pg_collation SET $locale = 'en-u-kn' WHERE collname = 'words'");
	foreach my $name ($follower, $other, $leader)
	{
		$cluster->locally($name,
			q{UPDATE pg_collation SET collversion = '0' WHERE collname = 'words'});
		$cluster->node($name)->restart;
	}
	$cluster->make_leader($leader);
	cmp_ok($cluster->value($other, $found),
		'<', 200, 'a changed collation makes an index miss rows');

	$file = file_of('word_pkey');
	lead(q{DELETE FROM word WHERE name || '' = 'a9'});
	await_tasks;
	isnt(file_of('word_pkey'), $file, 'a follower rebuilds an index that misses a row of the log');

	errors_on($follower, 'REINDEX TABLE CONCURRENTLY account');
	lead(q{INSERT INTO account VALUES ('a9', 'second')});
	is($cluster->value($leader, $reporters),
		$follower,
		'a follower with a sound index stores a duplicate, and raft_check() names its key');
	lead(q{UPDATE account SET note = 'first' WHERE name || note = 'a9former'});
	is($cluster->differences($leader), '',
		'all nodes update the same one of two rows with one key');
	is($cluster->value($_, 'SELECT repairs + apply_retries FROM pg_stat_raft'),
		0, "corrupt indexes do not stop the applier of $_")
	  foreach $follower, $other;

	await_tasks;
	is(errors_on($other, 'RESET ROLE', 'SELECT raft_repair()'), '',
		'a snapshot copies a duplicate');
	$cluster->becomes(
		[$leader], $reporters,
		"$follower $other",
		'a duplicate stays reported after a snapshot');

	my $former = $leader;
	$cluster->crash($former);
	$leader = $cluster->wait_leader($follower, $other);
	is(errors_on($leader, 'INSERT INTO job VALUES (1)', q{INSERT INTO account VALUES ('b', '')}),
		'', 'despite a duplicate, all tables are writable after a failover');
	like(errors_on($leader, q{INSERT INTO account VALUES ('b', '')}),
		qr/^23505/, 'an index with a duplicate rejects further ones');
	$cluster->start_again($former);
	$cluster->catch_up;
	is((RaftManual::perform($cluster, 'Delete a duplicate'))[-1],
		'', 'all nodes delete the same duplicate');
	is($cluster->value($leader, 'TABLE payment'),
		'a9', 'deleting a duplicate keeps the rows that refer to its key');

	RaftManual::perform($cluster, 'Upgrade the C library or ICU');
	$cluster->becomes([$leader], $findings, '',
		"the manual's steps fix indexes and versions on all nodes");
	is($cluster->value($_, $found =~ s/account/word/gr =~ s/note/name/r),
		199, "the index of $_ finds all rows again")
	  foreach $cluster->names;
}

done_testing();
