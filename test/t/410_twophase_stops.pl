# Prepared transactions stop nothing that they would not stop on one server: neither the build of a
# new leader's indexes, nor its other writers, nor the snapshot that a majority needs.

use strict;
use warnings;

use File::Basename qw(dirname);
use RaftDatabases;
use RaftExtra;
use RaftIndexes;
use RaftPreload;
use RaftShorthand qw(error everywhere log_of);
use Test::More;

# The leader must change only when the script says so, and must not wait for the followers' indexes.
# The small log stands for a long absence.
my $cluster = RaftDatabases->new(
	settings => {
		max_prepared_transactions        => 10,
		'raft_pg.election_timeout'       => '3s',
		'raft_pg.max_replay_lag'         => 0,
		'raft_pg.index_function_timeout' => 0,
		'raft_pg.drain_timeout'          => '100ms',
		'raft_pg.max_log_size'           => '4MB',
		dynamic_library_path => dirname(RaftPreload::compile_module('uncaptured')) . ':$libdir' });
my $leader = $cluster->start;

sub session { return $cluster->client($leader, user => 'joe'); }

sub prepare
{
	my ($gid, $sql) = @_;
	return $cluster->execute($leader, "BEGIN; $sql; PREPARE TRANSACTION '$gid'");
}

sub commit
{
	return join '', map { error($leader, "COMMIT PREPARED '$_'") } @_;
}

sub await { return $cluster->wait_for($leader, @_); }

sub await_valid
{
	return await("SELECT 1 FROM pg_index WHERE indexrelid = '$_[0]'::regclass AND indisvalid");
}

# Returns the SQLSTATE of a statement that may wait a moment for locks, or "".
sub briefly { return substr session()->errors("SET LOCAL lock_timeout = '200ms'; $_[0]"), 0, 5; }

# Waits until one of these nodes takes writes.
sub follow
{
	$cluster->settle(@_);
	$leader = $cluster->leader;
	return await('INSERT INTO other VALUES (0) RETURNING 1');
}

sub lead { $cluster->lead(@_); return follow(); }

# gate() waits while a session of its server has the advisory lock.  With a page for each row, the
# tables are so large that followers build their indexes in the background.
$cluster->define(
	q{CREATE ROLE doomed; CREATE ROLE joe LOGIN; GRANT CREATE ON SCHEMA public TO joe;
	CREATE FUNCTION uncaptured_write(regclass, tid, int, text) RETURNS void AS 'uncaptured' LANGUAGE c;
	SET LOCAL ROLE joe;
	CREATE FUNCTION gate(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
		WHILE i = 1 AND NOT pg_try_advisory_xact_lock_shared(1) LOOP PERFORM pg_sleep(0.05); END LOOP;
		RETURN i; END$$;
	CREATE TABLE other (id int); CREATE TABLE filler (b text); ALTER TABLE filler ALTER b SET STORAGE EXTERNAL}
);
session()->run(
	map {
		"CREATE TABLE $_->[0] (id int NOT NULL, note text) WITH (fillfactor = 10);
		INSERT INTO $_->[0] SELECT i, repeat('f', 400) FROM generate_series(1, $_->[1]) i"
	} [ slow => 200 ],
	[ item    => 200 ],
	[ account => 4200 ],
	[ loaded  => 4200 ],
	[ keyless => 4200 ]);

# --- a new leader whose indexes are unbuilt ---

my %gates = map { $_ => $cluster->client($_) } $cluster->others($leader);

$_->run('SELECT pg_advisory_lock(1)') foreach values %gates;
session()->run('CREATE UNIQUE INDEX ON slow (gate(id))');
$cluster->becomes(
	[ keys %gates ], q{SELECT relid::regclass FROM pg_stat_progress_create_index
	JOIN pg_stat_activity USING (pid) WHERE backend_type ~ 'maintenance'}, 'slow',
	'the followers are building an index');
session()->run(
	'ALTER TABLE account ADD PRIMARY KEY (id)',
	'ALTER TABLE loaded ADD PRIMARY KEY (id)',
	'CREATE INDEX ON keyless (id)');
prepare(signup   => 'INSERT INTO account VALUES (0)');
prepare(late     => 'INSERT INTO slow VALUES (0)');
prepare(advisory => 'INSERT INTO account VALUES (-7); SELECT pg_advisory_xact_lock(7)');
prepare("pay$_"  => "UPDATE account SET note = 'paid' WHERE id = $_") foreach 1, 2;
prepare(keyless  => 'DELETE FROM keyless WHERE id = 1');
$cluster->client($leader)->run(
	q{BEGIN; INSERT INTO account VALUES (-8); SET LOCAL ROLE doomed; SELECT lo_create(0);
	PREPARE TRANSACTION 'role'});

my $former = $leader;

$cluster->crash($former);
ok(follow($cluster->others($former)),
	'prepared updates and an unbuilt key do not stop a new leader');
is(briefly('INSERT INTO keyless VALUES (0)'),
	'', 'a prepared transaction keeps no lock for the build of an index');

my ($writer, $locker, $rival) = map { session() } 1 .. 3;
my $at_fallback_locks = q{SELECT count(*) FROM pg_locks WHERE locktype = 'object' AND NOT granted};
my $waiting   = q{SELECT count(*) FROM pg_stat_raft_sessions WHERE waiting_for = 'index'};

$writer->send_query('INSERT INTO account VALUES (-1)');
$rival->send_query('SELECT pg_advisory_lock(7)');
$locker->run('BEGIN; LOCK account IN ROW EXCLUSIVE MODE');
await($waiting);
is(commit('pay1') . $cluster->value($leader, $waiting),
	1, 'a decision waits neither for the key nor for its writers, and does not end them');
$_->close foreach values %gates;
await(
	qq{SELECT 1 FROM pg_stat_activity WHERE @{[ $locker->value('SELECT pg_backend_pid()') ]} = ANY (pg_blocking_pids(pid))
	UNION SELECT 1 FROM pg_index WHERE indexrelid = 'account_pkey'::regclass AND indisvalid});
$locker->send_query('INSERT INTO account VALUES (-2); COMMIT');
await_valid($_) foreach qw(account_pkey slow_gate_idx);
$cluster->wait_until('the writers',
	sub { $writer->is_answered || $cluster->value($leader, $at_fallback_locks) == 2 });
ok(!$rival->is_answered,
	'no session gets the advisory lock of a prepared transaction when a key is built');

my $dropper = $cluster->client($leader);

$dropper->send_query('BEGIN; DROP ROLE doomed');
await(q{SELECT 1 FROM pg_locks WHERE classid = 'pg_authid'::regclass AND NOT granted});
commit('advisory');
await('INSERT INTO other VALUES (0) RETURNING 1') foreach 1, 2;
ok(!$dropper->is_answered,
	'no session gets the lock of a prepared transaction on a role when a key is built');
$cluster->client($leader)->run(q{COMMIT PREPARED 'role'});
$dropper->close;
is(RaftClient::code_of($locker->answer),
	'', 'a writer waits for a builder that has waited for it, without a deadlock');
is(RaftClient::code_of($writer->answer),
	'', 'a table takes writes once its key is built, before the decisions');
is(briefly('INSERT INTO slow VALUES (0)') . briefly('INSERT INTO account VALUES (0)'),
	'55P0355P03', 'a new key has the row of a prepared transaction');
is(commit(qw(signup late pay2 keyless)),
	'', 'a new leader commits the transactions that were prepared before its keys were built');
is(briefly('INSERT INTO account VALUES (0)'), '23505', 'the key refuses the committed row again');
$cluster->start_again($former);
$cluster->settle;
await_valid('keyless_id_idx');
is(RaftIndexes::damage($cluster), '', 'every index has every row');

# --- a function in C, which passes no hook before it writes ---

%gates = map { $_ => $cluster->client($_) } $cluster->others($leader);
$_->run('SELECT pg_advisory_lock(1)') foreach values %gates;
session()->run('CREATE UNIQUE INDEX ON slow (gate(id), note)');
$cluster->catch_up;
session()
  ->run('CREATE UNIQUE INDEX loaded_again ON loaded (id); CREATE INDEX wanted ON keyless (id)');
$former = $leader;
$cluster->crash($former);
follow($cluster->others($former));

my $loader    = session();
my $pid       = $loader->value('SELECT pg_backend_pid()');
my $migration = session();

$migration->run('BEGIN; INSERT INTO keyless VALUES (0)');
$loader->run(q{BEGIN; SELECT uncaptured_write('loaded', NULL, 0, '')});
$_->close foreach values %gates;
await(
	qq{SELECT 1 FROM pg_stat_activity WHERE $pid = ANY (pg_blocking_pids(pid))
	UNION SELECT 1 FROM pg_index WHERE indexrelid = 'loaded_again'::regclass AND indisvalid});
like($loader->errors('COMMIT'),
	qr/^40001/, 'no key is finished without the row that a function in C has written');
like(
	$migration->errors(
		q{SET LOCAL statement_timeout = '60s'; ALTER TABLE keyless CLUSTER ON wanted}, 'ROLLBACK'),
	qr/^40P01/,
	'DDL that needs an index, whose build waits for its rows, is a deadlock');
$cluster->start_again($former);
$cluster->settle;

# --- a holder that leaves a key unbuilt ---

session()->run(
	q{CREATE FUNCTION slowly(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1 FROM pg_sleep(0.2)';
	CREATE TABLE reloaded (id int); CREATE UNIQUE INDEX ON reloaded (slowly(id))});
prepare(reload => 'TRUNCATE reloaded; INSERT INTO reloaded SELECT generate_series(1, 5)');
lead(($cluster->others($leader))[0]);
await(
	q{SELECT 1 WHERE NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type ~ 'maintenance')});
commit('reload');
like(error($leader, q{SET lock_timeout = '60s'; INSERT INTO reloaded VALUES (1)}),
	qr/^23505/, 'the keys of a table that a prepared transaction has reloaded get built');
$cluster->becomes([$leader], 'SELECT count(*) FROM raft.deferred_unlinks',
	0, 'the old files of a table that a prepared transaction has reloaded are removed');

# --- a PREPARE TRANSACTION that has not returned yet ---

# Stops the followers' appliers, and returns them after a session that waits for them in its PREPARE, and its PID.
sub prepare_slowly
{
	$cluster->catch_up;
	my @appliers = map { $cluster->process_titled($_, 'applier: app') } $cluster->others($leader);
	my $session  = session();
	my $pid = $session->run('SET synchronous_commit = remote_apply', 'SELECT pg_backend_pid()');

	kill 'STOP', @appliers;
	$session->send_query(q{BEGIN; INSERT INTO other VALUES (1); PREPARE TRANSACTION 'slow'});
	await(q{SELECT count(*) FROM pg_locks WHERE pid IS NULL});
	await("SELECT wait_event_type = 'Extension' FROM pg_stat_get_activity($pid)");
	return ($session, $pid, @appliers);
}

# Returns true if a process of this server waits for that session, and false if it fails instead.
sub waits_for_prepare
{
	my ($name) = @_;
	my $waiters = q{SELECT count(*) FROM pg_locks WHERE locktype = 'object' AND NOT granted};

	$cluster->wait_until('a wait',
		sub { log_of($name) =~ /is busy/ || $cluster->value($name, $waiters) });
	return log_of($name) !~ /is busy/;
}

# Returns true if a decision waits for such a session, others commit meanwhile, and then both succeed.
sub decide_early
{
	my ($verb) = @_;
	my ($preparer, undef, @appliers) = prepare_slowly();
	my $decider = session();

	$decider->send_query("$verb PREPARED 'slow'");
	my $goes_on = waits_for_prepare($leader) && !briefly('INSERT INTO other VALUES (2)');

	kill 'CONT', @appliers;
	return $goes_on && !grep { RaftClient::code_of($_->answer) } $preparer, $decider;
}

ok(decide_early('ROLLBACK'),
	'ROLLBACK PREPARED waits for a PREPARE that has not returned, while others commit');
ok(decide_early('COMMIT'),
	'COMMIT PREPARED waits for a PREPARE that has not returned, while others commit');

my ($preparer, $preparer_pid, @appliers) = prepare_slowly();

kill 'STOP', $preparer_pid;
kill 'CONT', @appliers;
$cluster->catch_up;
$cluster->value($leader, 'SELECT raft_transfer_leadership()', dbname => 'postgres');
my $has_waited = waits_for_prepare($leader);

kill 'CONT', $preparer_pid;
ok($has_waited, "a former leader's applier waits for a PREPARE that has not returned");
follow();
is(commit('slow'), '', 'the next leader commits a transaction whose PREPARE has not returned');

# --- the only source of a snapshot ---

# Lets a follower return that needs a snapshot, while the other is down.  Before that, prepares a
# statement, and lets another one wait for it.  Returns true if the follower gets the snapshot.
sub gets_snapshot
{
	my ($prepared, $waiting, $restarts) = @_;
	my ($away, $lost) = $cluster->others($leader);
	my $rows = q{INSERT INTO filler SELECT repeat('x', 100000) FROM generate_series(1, 5)};

	$cluster->catch_up;
	$cluster->crash($away);
	session()->run(($rows, 'TRUNCATE filler') x 20);
	prepare(migration => $prepared);

	my $index  = $cluster->state($leader)->{commit_index};
	my $waiter = session();

	$waiter->send_query($waiting);
	await(q{SELECT 1 FROM pg_locks WHERE relation = 'item'::regclass AND NOT granted});
	$cluster->crash($lost, $restarts ? $leader : ());
	$cluster->start_again($_) foreach $away, $restarts ? $leader : ();

	# The crash may have brought back the row of an earlier transaction.
	$cluster->wait_for($away,
		"SELECT 1 FROM raft.in_doubt, raft_state() WHERE applied_index >= $index")
	  or return 0;
	follow($leader, $away);
	is(briefly($waiting), '55P03', 'after a snapshot, a prepared transaction has its locks again');
	is(commit('migration'), '',
		'two nodes commit a prepared transaction after one of them has got a snapshot');
	$cluster->start_again($lost);
	return follow();
}

ok( gets_snapshot('ALTER TABLE item ADD color text', 'BEGIN; TABLE item'),
	'prepared DDL does not block the snapshot that a majority needs');
unlike(
	log_of($leader),
	qr/longer than "raft_pg.max_apply_delay"/,
	"a reader that got a prepared transaction's lock during a snapshot does not hold up the writers"
);

end_unless_extra();

ok( gets_snapshot('ALTER TABLE item ADD size text', 'TABLE item', 'restarts'),
	'prepared DDL does not block a snapshot after a restart of the leader');
ok( gets_snapshot('INSERT INTO item VALUES (0)', 'TRUNCATE item'),
	'DDL that waits for a prepared row does not block a snapshot');

# --- a holder whose locks would be wider than the client's ---

# Only this node has the index ready for insertions, when its build is canceled.
my ($gate, $indexer) = map { session() } 1, 2;

$pid = $indexer->value('SELECT pg_backend_pid()');
$gate->run('SELECT pg_advisory_lock(1)');
$indexer->send_query('CREATE INDEX CONCURRENTLY canceled ON item (gate(id))');
await("SELECT 1 FROM pg_stat_activity WHERE pid = $pid AND wait_event = 'PgSleep'");
prepare("item$_" => "INSERT INTO item VALUES (-$_)") foreach 1, 2;
$gate->close;
await(
	q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity, pg_index
	WHERE query ~ '^CREATE INDEX' AND indexrelid = 'canceled'::regclass AND indisready});
$indexer->answer;
$former = $leader;
lead($_) foreach ($cluster->others($former))[0], $former;
is(briefly('INSERT INTO item SELECT max(id) + 1 FROM item'),
	'',
	'an index that a canceled build has left does not widen the locks of prepared transactions');
commit(qw(item1 item2));

# The applier locks the table for this, and the client has not.
prepare(disable =>
	  q{UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'keyless_id_idx'::regclass});
prepare(insert => 'INSERT INTO keyless VALUES (-1)');
ok(lead(($cluster->others($leader))[0]),
	'a new leader takes writes although two prepared transactions block each other');
like(
	log_of($leader),
	qr/could not restore the row locks .*: another prepared transaction has a conflicting lock/,
	'the warning about two prepared transactions that block each other gives that reason');
is(error($leader, q{ROLLBACK PREPARED 'disable'}) . commit('insert'),
	'', 'a new leader decides two prepared transactions that block each other');

is(everywhere('SELECT count(*) - count(color || size) FROM item'), 204, 'all nodes have the DDL');
is($cluster->differences($leader), '', 'all nodes have the same rows');

done_testing();
