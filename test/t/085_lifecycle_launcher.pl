# The launcher: the delay before a worker is restarted is not prolonged if the system time is set
# back, and a worker starts as soon as a slot is free for it.  A planned exit of the workers does not
# appear as FATAL in the server log.  It copes with a file that it cannot write, a database that has
# vanished, and a label without a node.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftClock;
use RaftCluster;
use Test::More;

my $clock   = RaftClock->new;
my $cluster = RaftCluster->new(
	nodes    => ['a'],
	settings => {
		'raft_pg.max_groups'              => 2,
		'max_worker_processes'            => 0,
		'max_parallel_workers'            => 100,
		'max_logical_replication_workers' => 0 });
my $node = $cluster->node('a');
$clock->run(sub { $cluster->start_servers });

foreach my $database (qw(first second))
{
	$node->safe_psql('postgres', "CREATE DATABASE $database");
	$node->safe_psql($database,  'CREATE EXTENSION raft_pg');
}

sub value_in
{
	my ($database, $sql) = @_;
	return $cluster->value('a', $sql, dbname => $database) // '';
}

sub leads
{
	my ($database, %options) = @_;
	return $cluster->wait_until("the group of $database",
		sub { value_in($database, 'SELECT role FROM raft_state()') eq 'leader' }, %options);
}

sub node_worker
{
	return value_in(
		'first', q{SELECT pid FROM pg_stat_activity
		WHERE application_name = 'raft_pg node: first'});
}

# Starts a parallel query that keeps a background worker slot.
my @queries;

sub take_slot
{
	my $count = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'parallel worker'};

	push @queries, $cluster->client('a');
	$queries[-1]->query(
		q{SELECT set_config(name, 'on', false) FROM pg_settings
		WHERE name IN ('force_parallel_mode', 'debug_parallel_query')});
	$queries[-1]->send_query('SELECT pg_sleep(600)');
	return $cluster->wait_until('the parallel query',
		sub { value_in('first', $count) == 67 + @queries });
}

# --- too few background workers ---

$cluster->borrow_index_slots('a');

# This leaves enough for the launcher, the disk watcher, one group with its spare slot, and another
# parallel query.
take_slot() foreach 1 .. 4;
$node->safe_psql('first', 'SELECT raft_start()');
ok(leads('first'), 'a group runs');
$node->safe_psql('second', 'SELECT raft_start()');
$cluster->eventually(
	'another group says that it finds no background worker slot',
	sub {
		value_in('second', 'SELECT reason FROM raft_state()') =~ /out of background worker slots/;
	});
$node->safe_psql('first', 'SELECT raft_stop()');
$cluster->wait_until('the places', sub { node_worker() eq '' });
ok(leads('second', timeout => 40), 'a group starts as soon as there are background worker slots');
is(value_in('second', 'SELECT reason FROM raft_state()'),
	'', 'a group that has got its worker slots no longer reports that they are missing');
$node->safe_psql('second', 'SELECT raft_stop()');
$node->safe_psql('first',  'SELECT raft_start()');
ok(leads('first'), 'the first group runs again');

# --- the notifier cannot take the applier's place ---

# A parallel query takes the slot that was left.  Then the node leads again before the longer delay
# of its applier is over.
$cluster->wait_until(
	'the notifier to have told everybody',
	sub {
		value_in(
			'first',
			q{SELECT count(*) FROM pg_stat_activity
			WHERE backend_type = 'raft_pg notifier'}) eq '0';
	});
take_slot();
my $applier = q{SELECT pid FROM pg_stat_activity WHERE application_name = 'raft_pg applier: first'};
foreach my $end (1 .. 2)
{
	$cluster->wait_until('the applier', sub { value_in('first', $applier) ne '' });
	kill 'TERM', value_in('first', $applier);
	$cluster->wait_until('its end', sub { value_in('first', $applier) eq '' });
}
kill 'TERM', node_worker();
ok( $cluster->wait_until(
		'a command',
		sub {
			value_in('first', q{SELECT raft_propose('after that'::text, timeout => '1 s') > 0}) eq
			  't';
		},
		timeout => 30),
	'the applier gets the last background worker slot, although others wait to be told of the leader'
);
value_in(
	'first',
	q{SELECT pg_terminate_backend(leader_pid) FROM pg_stat_activity
	WHERE backend_type = 'parallel worker'}
);
$node->safe_psql('first', 'SELECT raft_stop()');
$cluster->wait_until('the places', sub { node_worker() eq '' });
$node->safe_psql('first', 'SELECT raft_start()');
ok(leads('first'), "a group leads after raft_start() has ended its workers' delays");

# --- the system time is set back during a delay ---

foreach my $round (1 .. 2)
{
	my $pid = node_worker();
	kill 'TERM', $pid;
	$cluster->wait_until('its end', sub { node_worker() ne $pid });
	$clock->set(-3600 * $round);
	ok(leads('first'), 'a worker that has ended comes back, whatever the clock says');
}

# --- planned exits ---

# This apply function holds the applier in a command while it waits for a lock.
$node->safe_psql(
	'first', q{
	CREATE TABLE applied (command bytea);
	CREATE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE sql
		AS 'INSERT INTO public.applied VALUES ($2)';
	SELECT raft_add_command_table('applied');
	SELECT raft_set_apply('apply(bigint, bytea)')});
my $holder = $cluster->client('a', dbname => 'first');
$holder->query('BEGIN');
$holder->query('LOCK TABLE applied');
$node->safe_psql('first', q{SELECT raft_propose_async('held'::text)});
$cluster->eventually('a command waits for a lock',
	sub { value_in('first', q{SELECT count(*) FROM pg_locks WHERE NOT granted}) eq '1' });
$node->safe_psql('first', 'SELECT raft_stop()');
$cluster->eventually(
	'raft_stop() ends an applier that waits for a lock',
	sub {
		value_in(
			'first', q{SELECT count(*) FROM pg_stat_activity
	WHERE backend_type IN ('raft_pg node', 'raft_pg applier')}) eq '0';
	});
$holder->query('COMMIT');
$node->safe_psql('first', 'SELECT raft_start()');
ok(leads('first'), 'a stopped group leads when it is started again');
$cluster->eventually("a restarted launcher's group applies commands",
	sub { value_in('first', 'SELECT count(*) FROM applied') eq '1' });
$node->stop;
my $log = PostgreSQL::Test::Utils::slurp_file($node->logfile);
unlike($log, qr/FATAL: .*raft_pg/,   'no end of a worker was fatal');
unlike($log, qr/ERROR: .*canceling/, 'the cancel of an ending worker is not logged as an error');

# --- the file that records starts cannot be written ---

mkdir $node->data_dir . '/pg_stat_tmp/raft_pg_starts.new' or die "mkdir: $!";
$node->start;
ok(leads('first'), 'a group starts although the launcher cannot record that');
ok($node->wait_for_log(qr/LOG:  could not create file "pg_stat_tmp\/raft_pg_starts/),
	'the launcher logs the file that it cannot create');

# --- a group without a database, and a label without a node ---

# Two groups are the limit, so the launcher gets to the third label only when one has ended.
$node->safe_psql('second', 'SELECT raft_start()');
leads('second');
my $orphan = value_in('second',
	q{SELECT pid FROM pg_stat_activity WHERE application_name = 'raft_pg node: second'});
$cluster->locally(
	'a', q{INSERT INTO pg_shseclabel
		SELECT oid, tableoid, 'raft_pg', 'autostart' FROM pg_database WHERE datname = 'postgres';
	DELETE FROM pg_database WHERE datname = 'second'});
kill 'TERM', $orphan;
ok($node->wait_for_log(qr/database "postgres" is marked for a Raft group but has no node/),
	'a group whose database has vanished makes room for another');
$cluster->becomes('a', q{SELECT count(*) FROM pg_shseclabel WHERE label = 'autostart'},
	0, 'a database without a node loses its label');

done_testing();
