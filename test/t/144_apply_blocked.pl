# A lock that blocks the applier: meanwhile the views show the locked object, the blocking processes
# and the time since when.  A process that blocks the applier for longer than
# raft_pg.max_apply_delay is canceled, and terminated if that does not help.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftShorthand qw(set);
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => ['a'],
	settings =>
	  { 'raft_pg.max_apply_delay' => -1, 'max_prepared_transactions' => 2, 'autovacuum' => 'off' });
$cluster->start;
my $node = $cluster->node('a');
$node->safe_psql(
	'postgres', q{
	CREATE TABLE counter (n integer);
	INSERT INTO counter VALUES (0);
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE sql AS $$
		INSERT INTO public.commands VALUES ($1, $2);
		UPDATE public.counter SET n = n + 1;
	$$});
$cluster->add_command_table('counter');

sub sql { return $cluster->value('a', @_) }

sub propose { return sql("SELECT index FROM raft_propose_async('$_[0]'::text)") }

# Opens a transaction that executes this statement; returns the session and its pid.  Only a local
# write can change a table of the commands.
sub holder
{
	my ($what) = @_;
	my $client = $cluster->client('a');
	my $pid    = $client->query('SELECT pg_backend_pid()')->{rows}[0][0];
	$client->query($_) foreach 'SET raft_pg.local_writes = on', 'BEGIN', $what;
	return ($client, $pid);
}

sub blocked
{
	my ($on, $by) = @_;
	return $cluster->wait_for(
		'a', qq{SELECT apply_blocked_on = '$on' AND apply_blocked_by = '{$by}'
		AND apply_blocked_since BETWEEN pg_postmaster_start_time() AND clock_timestamp() FROM pg_stat_raft}
	);
}

# --- the views during the wait ---

my ($client, $pid) = holder('LOCK TABLE commands');
my $index = propose('waits for a table');
ok(blocked('table public.commands', $pid),
	'pg_stat_raft says for which table the applier waits, behind whom and since when');
ok( $cluster->wait_state(
		'a',
		reason =>
		  qr/^the applier waits for a lock on table public\.commands, blocked by process $pid, since 20/
	),
	'raft_state() says which lock and process the applier waits for');
$client->query('COMMIT');
ok($cluster->wait_applied($index, 'a'),
	'with raft_pg.max_apply_delay = -1, the applier waits until the lock is released');
is(sql('SELECT apply_blocked_on IS NULL AND apply_blocked_by IS NULL FROM pg_stat_raft'),
	't', 'pg_stat_raft shows no blocker once the lock is released');
is($cluster->state('a')->{reason}, undef,
	'raft_state() shows no blocker once the lock is released');

($client, $pid) = holder('UPDATE counter SET n = n');
$index = propose('waits for a row');
ok(blocked('a row of table public.counter', $pid),
	'pg_stat_raft names the table of a row that the applier waits for');
$client->close;
ok($cluster->wait_applied($index, 'a'),
	'a command is applied once the row that it waits for is free');

# --- the blocking process is ended ---

my $log      = $node->logfile;
my $position = -s $log;
($client, $pid) = holder('LOCK TABLE commands');
$client->send_query('SELECT pg_sleep(600)');
$index = propose('waits for a query');
set('max_apply_delay', '200ms', 'a');
is($client->answer->{error}{C}, '40001', 'a superuser who is busy is canceled');
ok($cluster->wait_applied($index, 'a'), 'a command is applied after its blocker was canceled');
is($client->query('ROLLBACK; SELECT 1')->{error},
	undef, 'the session of a canceled blocker lives on');

($client, $pid) = holder('LOCK TABLE commands');
$index = propose('waits for an idle one');
ok($cluster->wait_applied($index, 'a'), 'a session that is idle in its transaction is got rid of');
like($client->query('SELECT 1')->{error}{C} // 'gone',
	qr/^(40001|gone)$/, 'a blocker that is idle in its transaction is terminated');

# A member's session gets an ordinary cancel, which has no effect on it while it is idle.
$client = $cluster->client('a', application_name => 'raft_pg: test');
$pid    = $client->value('BEGIN; LOCK TABLE commands; SELECT pg_backend_pid()');
ok( $cluster->wait_applied(propose('waits for a member'), 'a'),
	'a blocker that ignores a cancel is terminated');
my $said = slurp_file($log, $position);
like(
	$said,
	qr/LOG:  canceling process $pid, which blocks the Raft applier/,
	'the log says who was canceled');
like(
	$said,
	qr/LOG:  terminating process $pid, which blocks the Raft applier/,
	'the server log names a blocker that was terminated');
like(
	$said,
	qr/DETAIL:  The Raft applier .* has waited longer .* for a lock on relation \d+ of database \d+/,
	'the server log says why a blocker was terminated');

# A statement that holds a lock needed by its own command blocks itself.
my $own    = $cluster->client('a', options => '-c raft_pg.local_writes=on');
my $answer = $own->query(
	q{WITH held AS (UPDATE counter SET n = n RETURNING n)
	SELECT raft_propose('waits for its proposer'::text) FROM held}
);
is($answer->{error}{C}, '08007', 'a statement that waits for itself is ended, too');
like(
	$answer->{error}{D} // '',
	qr/committed at index \d+/,
	'a proposer that blocks its own command is told that the command is committed');
ok($cluster->wait_same_state('a'), 'a command that its own proposer has blocked is applied');
is(sql(q{SELECT count(*) FROM commands WHERE command = 'waits for its proposer'}),
	1, 'a command that its own proposer has blocked is applied only once');
$own->close;

# --- a process that is ahead of the applier in the lock's queue ---

my ($reader, $reader_pid) = holder('SELECT count(*) FROM commands');
my $waiter = $cluster->client('a');
$waiter->query('BEGIN');
$waiter->send_query('LOCK TABLE commands');
$cluster->wait_until('the queue',
	sub { sql('SELECT count(*) FROM pg_locks WHERE NOT granted') == 1 });
$index = propose('waits in a queue');
ok($cluster->wait_applied($index, 'a'),
	"a session that is ahead of the applier in a lock's queue is canceled");
is($reader->query('SELECT 1')->{error},
	undef, 'a session that does not block the applier is not canceled');
$_->close foreach $reader, $waiter;

# --- a blocker that cannot be ended: a transaction that only this node has prepared ---

($client) = holder('SET LOCAL raft_pg.local_writes = on; LOCK TABLE commands');
$client->query(q{PREPARE TRANSACTION 'p'});
$index = propose('waits for a prepared transaction');
ok(blocked('table public.commands', 0), 'a prepared transaction has no process');
ok( $cluster->wait_state('a', reason => qr/blocked by a prepared transaction/),
	'raft_state() says that a prepared transaction blocks the applier');
$cluster->eventually('the server log names what blocks the applier',
	sub { slurp_file($log, $position) =~ /a prepared transaction blocks the Raft applier/ });
$client->query(q{COMMIT PREPARED 'p'});
ok($cluster->wait_applied($index, 'a'), 'the applier waits for a prepared transaction');
is(sql('SELECT apply_retries FROM pg_stat_raft'), 0, 'the applier has kept its place all the time');

# --- an anti-wraparound autovacuum, which PostgreSQL does not cancel for a lock ---

set('max_apply_delay', -1, 'a');
$node->safe_psql('postgres', $_)
  foreach q{CREATE TABLE slow (n integer) WITH (fillfactor = 10, autovacuum_freeze_max_age = 100000,
		autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1)},
  'INSERT INTO slow SELECT generate_series(1, 30000)',

  # use up enough transaction ids to make the table old
  q{SET synchronous_commit = off;
	DO $$ BEGIN FOR i IN 1 .. 100100 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$},
  'ALTER SYSTEM SET autovacuum = on', 'ALTER SYSTEM SET autovacuum_naptime = 1',
  'ALTER SYSTEM SET log_lock_waits = on',
  'SELECT pg_reload_conf()',
  q{CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE sql AS $$
		INSERT INTO public.commands VALUES ($1, $2);
		LOCK TABLE public.slow IN SHARE MODE;
	$$};

sub vacuums
{
	return sql(
		q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'autovacuum worker'
		AND query LIKE 'autovacuum: VACUUM%public.slow (to prevent wraparound)'});
}
ok( $pid = $cluster->wait_until('autovacuum', \&vacuums),
	'an autovacuum is busy, to prevent wraparound');
$position = -s $log;
$index    = propose('waits for an autovacuum');
ok(blocked('table public.slow', $pid), 'pg_stat_raft names an autovacuum that blocks the applier');
$cluster->eventually(
	"the applier's wait for autovacuum outlasts the deadlock check",
	sub { slurp_file($log, $position) =~ /still waiting for ShareLock/ });
is(vacuums(), $pid, 'the applier leaves autovacuum alone for a while');
set('max_apply_delay', '200ms', 'a');
ok($cluster->wait_applied($index, 'a'),
	'raft_pg.max_apply_delay cancels an autovacuum against wraparound');
like(
	slurp_file($log, $position),
	qr/LOG:  canceling process $pid, which blocks the Raft applier/,
	'the server log names what blocks the applier');
ok($cluster->wait_until('autovacuum again', \&vacuums),
	'PostgreSQL restarts an autovacuum that has given way to the applier');

done_testing();
