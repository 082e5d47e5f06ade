# A worker that is woken while it waits for something else does not go to sleep afterwards.
# PostgreSQL resets a process's latch when that waits for a lock or for I/O; this script uses locks.
#
# Not the README's set-up, because it locks what the workers of a single group need, and no other
# event may wake them.

use strict;
use warnings;

use RaftCluster;
use RaftPreload;
use RaftShorthand qw(log_of);
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => ['a'],
	settings => { 'raft_pg.max_apply_delay' => -1 });
$cluster->start;
my $node = $cluster->node('a');
my %pids = map {
	$_ => $cluster->value('a', "SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg $_'")
} qw(applier launcher);
my $holder = $cluster->client('a');

# raft_pg would refuse LOCK on its own tables; secret.c removes its hooks from this session.
my $secret = RaftPreload::compile_module('secret');
$holder->value("LOAD '$secret'");

# A timer wakes the launcher a minute after the node's start (STABLE_AFTER_MS).  With the usual
# patience, that would hide a lost wakeup.
my @patience = (timeout => 30);

# Waits until a query returns true in this session, by default $holder.
sub wait_for
{
	my ($query, $session) = @_;
	return $cluster->wait_until($query, sub { ($session // $holder)->value($query) eq 't' },
		@patience);
}

# Waits until a process has waited a second for a lock on the table.  Before that,
# pgstat_report_stat() would postpone its work, and the timer for that would hide a lost wakeup.
sub wait_blocked
{
	my ($table, $session) = @_;
	return wait_for(
		qq{SELECT count(*) > 0 FROM pg_locks
		WHERE relation = '$table'::regclass AND waitstart < clock_timestamp() - interval '1s'}, $session);
}

# Makes an idle applier wait for $holder: after a reload it reads raft.settings.
sub block_applier
{
	wait_for('SELECT durable_applied_index = last_index FROM pg_stat_raft');
	$holder->value('BEGIN; LOCK raft.settings');
	$node->reload;
	return wait_blocked('raft.settings');
}

# Makes the launcher wait for $holder: it reads the security labels when raft_start() has committed,
# and by then $holder is first in the queue for their lock.
sub block_launcher
{
	my $starter = $cluster->client('a');

	$starter->value('BEGIN; LOCK pg_shseclabel IN ACCESS SHARE MODE; SELECT raft_start()');
	$holder->send_query('BEGIN; LOCK pg_shseclabel');
	wait_blocked('pg_shseclabel', $starter);
	$starter->value('COMMIT');
	$holder->answer;
	return wait_blocked('pg_shseclabel');
}

# Reloads the configuration, and then releases $holder's lock; returns whether the worker reads the
# file.  Each process that does so logs the name of a missing include file.
sub notices_reload
{
	my ($worker) = @_;

	$node->append_conf('postgresql.conf', "test.worker = $worker\ninclude_if_exists 'for_$worker'");
	$node->reload;
	wait_for("SELECT current_setting('test.worker', true) IS NOT DISTINCT FROM '$worker'");
	$holder->value('ROLLBACK');
	return $cluster->wait_until("the $worker to reload",
		sub { log_of('a') =~ /\[$pids{$worker}\].*skipping missing.*for_$worker/ }, @patience);
}

block_applier();
my $index = $cluster->value('a', q{SELECT index FROM raft_propose_async('meanwhile'::text)});
wait_for("SELECT commit_index >= $index FROM raft_state()");
$holder->query('ROLLBACK');
ok($cluster->wait_applied($index), 'the applier applies what was committed while it waited');

block_applier();
ok(notices_reload('applier'), 'the applier notices a reload that came while it waited');

block_launcher();
ok(notices_reload('launcher'), 'the launcher notices a reload that came while it waited');

block_launcher();
$holder->value("SELECT pg_terminate_backend($pids{applier}, 90000); ROLLBACK");
ok(wait_for(q{SELECT count(*) = 1 FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'}),
	'the launcher replaces a worker that exited while it waited');

done_testing();
