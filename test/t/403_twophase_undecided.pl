# An undecided transaction does not stop the group: switchovers, a leader without room for it,
# repairs and commands.  raft_check() reports it, and a slot delivers it once.

use strict;
use warnings;

use RaftClock;
use RaftExtra;
use RaftShorthand qw(configure error everywhere log_of);
use RaftSlots;
use Test::More;

# With this timeout, a drain that holds the wrong statement never ends.
my $cluster =
  RaftSlots->new(settings => { max_prepared_transactions => 6, 'raft_pg.drain_timeout' => '1h' });
my $clock = RaftClock->new;
my $items = q{SELECT string_agg(id::text, ' ' ORDER BY id) FROM item};

$cluster->node('b')->append_conf('postgresql.conf', 'max_prepared_transactions = 0');
$clock->run(sub { $cluster->start });
$cluster->lead('a');
$cluster->set_apply;
$cluster->define('CREATE TABLE other (id int); CREATE TABLE altered (id int)');

# The rows above 1000 keep a search from simply taking the next tuple, and a hash index returns the newest first.
$cluster->define(
	'CREATE TABLE ranked AS SELECT i / 2 + i % 2 * 1000 AS place FROM generate_series(2, 401) i;
	CREATE INDEX ON ranked USING hash (place); CREATE TABLE reloaded (LIKE ranked INCLUDING INDEXES);
	INSERT INTO reloaded TABLE ranked');
$cluster->create_slot('changes');

sub prepare
{
	my ($name, $gid, $sql) = @_;
	return $cluster->execute($name, "BEGIN; $sql; PREPARE TRANSACTION '$gid'");
}

# A test: once this node takes writes, the statement waits for a lock.
sub waits
{
	my ($name, $sql, $test) = @_;

	$cluster->on_leader('INSERT INTO other VALUES (0)');
	return like(error($name, "SET lock_timeout = '20ms'; $sql"), qr/^55P03/, $test);
}

like(error(a => 'SET LOCAL ROLE pg_read_all_data; TABLE raft.in_doubt'),
	qr/^42501/, 'pg_read_all_data is not enough for the rows of prepared transactions');

# --- a switchover ---

my ($long, $manager, $idle) = map { $cluster->client('a', ordinary => 1) } 1 .. 3;
my $operator = $cluster->client('a', dbname => 'postgres');

$long->run('BEGIN; INSERT INTO item VALUES (3)');
$manager->run('BEGIN; INSERT INTO item VALUES (1)', q{PREPARE TRANSACTION 'drained'});
$operator->send_query(q{SELECT raft_transfer_leadership('b')});
$long->run('SELECT pg_sleep(0.5)', q{PREPARE TRANSACTION 'late'});
$cluster->execute(a => 'SELECT pg_sleep(1)');
is($manager->errors(q{COMMIT PREPARED 'drained'}),
	'', 'a drain waits for a slow decision, and lets it pass');
prepare(a => rows    => 'INSERT INTO item VALUES (2); SELECT pg_advisory_xact_lock(7)');
prepare(a => ddl     => 'ALTER TABLE altered ADD word text; CREATE TABLE created ()');
prepare(a => indexes => 'CREATE TABLE taken_over ()');
prepare(a => shift   => 'UPDATE ranked SET place = place + 1 WHERE place < 1000');
prepare(a => reload =>
	  'WITH old AS (DELETE FROM reloaded WHERE place = 100) INSERT INTO reloaded VALUES (100)');
configure($_, 'raft_pg.drain_timeout', '100ms') foreach $cluster->names;
is(RaftClient::code_of($operator->answer), '',
	'undecided transactions do not prevent a switchover');
is(join(' ', map { $_->query(q{COMMIT PREPARED 'late'})->{error}{C} } $long, $idle),
	'08006 08006', 'in any session, a late decision fails so that a transaction manager retries');
$_->close foreach $long, $manager, $idle, $operator;

# --- a table without a key ---

$cluster->lead('c');
waits(
	c => 'DELETE FROM ranked WHERE place = 100',
	'a new leader keeps an updated row locked, although a new version of another row equals it');
waits(
	c => 'DELETE FROM reloaded WHERE place = 100',
	'a new leader keeps a deleted row locked, although an inserted row equals it');
$cluster->execute(c => "ROLLBACK PREPARED '$_'") foreach qw(shift reload);

# --- a decision that waits for a lock ---

my ($locker, $decider, $writer) = map { $cluster->client('c') } 1 .. 3;

# Each gid names a table that the decision needs: "indexes" only because its transaction was taken over.
prepare(c => defined => 'CREATE TABLE awaited ()');
foreach (
	[ defined => 'a decision that waits for raft.defined holds up no other commit' ],
	[ indexes => 'a decision that waits for raft.indexes holds up no other commit' ])
{
	my ($table, $test) = @$_;

	$writer->run(q{SET raft_pg.wait_timeout = '20s'; BEGIN; INSERT INTO other VALUES (0)});
	$locker->run("BEGIN; ALTER TABLE raft.$table OWNER TO pg_database_owner");
	$decider->send_query("COMMIT PREPARED '$table'");
	$cluster->wait_for(c => 'SELECT count(*) FROM pg_locks WHERE NOT granted');
	is( $writer->errors('COMMIT')
		  . $locker->errors('ROLLBACK')
		  . RaftClient::code_of($decider->answer),
		'', $test);
}
$cluster->lead('b');

# --- a leader without room ---

is(error(b => 'INSERT INTO other VALUES (1)'), '', 'a leader without room writes other tables');
like(
	log_of('b'),
	qr/"rows": "max_prepared_transactions" \(0\)/,
	'a leader without room for a prepared transaction names the setting in its log');
is($cluster->value(b => $items), 1, 'a leader without room shows no prepared rows');
waits(b => 'INSERT INTO item VALUES (2)', 'a leader without room protects prepared rows');

end_unless_extra();

waits(b => $_, "on a leader without room, $_ waits")
  foreach q{COPY item FROM PROGRAM 'echo 2'}, 'TRUNCATE item',
  'TABLE altered', 'CREATE TABLE created ()';
ok($cluster->propose(b => 'command'), 'a leader without room applies commands');
waits(
	b => 'SELECT pg_advisory_lock(7)',
	'the advisory lock of a prepared transaction outlasts a command');
$cluster->execute(
	b => q{SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
	WHERE backend_type = 'raft_pg applier' AND datname = 'app'});
$cluster->lead('b');
waits(b => 'INSERT INTO item VALUES (2)', 'a new applier takes the locks that the last one kept');
like(
	$cluster->in_main(b => 'DROP DATABASE app WITH (FORCE)'),
	qr/^55006.*prepared transactions/,
	'a leader without room refuses DROP DATABASE');

my $check = q{SELECT string_agg(object, ' ' ORDER BY object) FROM raft_check()
	WHERE problem = 'prepared transaction' OR node = 'c' AND problem = 'setting'};

$clock->set(-3600);
$cluster->becomes(['c'], $check, 'max_prepared_transactions',
	'raft_check() reports the differing setting, but no young transaction');
$clock->set(60);
$cluster->becomes(
	['c'], $check,
	'ddl late max_prepared_transactions rows',
	'raft_check() reports each old transaction once');
is($cluster->changes(get => 'changes'), 1,  'a slot delivers no undecided transaction');
is(error(b => 'SELECT raft_repair()'),  '', 'a leader without room is repaired');
$cluster->lead('b');
waits(
	b => 'INSERT INTO item VALUES (2)',
	'a leader without room keeps the locks of a prepared transaction after a repair');
is(error(b => $_), '', "a leader without room executes $_")
  foreach q{COMMIT PREPARED 'ddl'}, q{ROLLBACK PREPARED 'late'}, q{COMMIT PREPARED 'rows'};
is( error(
		b =>
		  'SELECT pg_advisory_xact_lock(7); INSERT INTO item VALUES (4); ALTER TABLE altered DROP word'
	),
	'',
	'the decisions release the locks that the applier has kept');

# --- slots, repairs and commands, with holders ---

$cluster->lead('a');
prepare(a => "t$_", "INSERT INTO item VALUES ($_)") foreach 5 .. 7;
$cluster->execute(a => q{COMMIT PREPARED 't6'});
is($cluster->changes(peek => 'changes'), '2 4 6', 'a slot delivers transactions at their commits');
$cluster->halt('a');
$cluster->start_again('a');
$cluster->lead('c');
$cluster->execute(c => q{COMMIT PREPARED 't5'});
is($cluster->changes(get => 'changes'),
	'2 4 6 5', 'after a failover, a slot delivers each prepared transaction once');

is(error(a => 'SELECT raft_repair()'), '', 'a follower is repaired from a node with holders');
is(error(c => 'SELECT raft_repair()'), '', 'a leader with holders is repaired');
$cluster->lead('c');
waits(c => 'INSERT INTO item VALUES (7)', 'a repaired leader protects prepared rows');
prepare(c => locker => 'LOCK commands');
ok($cluster->propose(c => 'blocked'),
	'a prepared lock on a command table does not stop the applier');
waits(
	c => 'TABLE commands',
	'a prepared transaction has its lock on a command table again after a command');
$cluster->execute(c => "COMMIT PREPARED '$_'") foreach qw(locker t7);
is(everywhere($items) . $cluster->differences('c'),
	'1 2 4 5 6 7', 'all nodes have what was committed');

# --- other ends of a leadership ---

# An idle session does not reload its settings, so only to the launcher does the leadership seem to expire.
configure(c => 'raft_pg.election_timeout', '1min');
my $waiting = $cluster->client('c', ordinary => 1);
my $worker  = $cluster->value(
	c => q{SELECT pid FROM pg_stat_raft_processes
	WHERE backend_type = 'raft_pg node' AND datname = 'app'});

$waiting->run('BEGIN; INSERT INTO item VALUES (8)', q{PREPARE TRANSACTION 'stopped'});
kill 'STOP', $worker;
configure(c => 'raft_pg.election_timeout', '2s');
is($waiting->answer->{error}{C},
	'08006', 'a session that has not seen the leadership expire also ends with 08006');
kill 'CONT', $worker;

$cluster->lead('a');
$cluster->on_leader(q{COMMIT PREPARED 'stopped'});
$waiting = $cluster->client('a', ordinary => 1);
$cluster->execute(a => 'SELECT raft_stop()');
is($waiting->query(q{COMMIT PREPARED 'stopped'})->{error}{C},
	'08006', 'a node that stops ends sessions with 08006, even if it knows of nothing to decide');

done_testing();
