# raft_recover() keeps exactly what is visible after recovery to a target, and otherwise the whole
# log.
#
# Not the README's set-up, because it recovers a single group from raft_start(); 364 recovers a
# whole server.

use strict;
use warnings;

use RaftCluster;
use RaftManual;
use RaftShorthand qw(run error);
use Test::More;

my $cluster = RaftCluster->new(settings => { 'raft_pg.max_log_size' => '4MB' });
$cluster->node($_)->enable_archiving foreach $cluster->names;
my $leader = RaftManual::start($cluster);
my ($follower, $third) = $cluster->others($leader);

sub words { run($_[0], 'SELECT raft_barrier()'); return RaftManual::words($cluster, @_); }

my %early;    # sessions that have begun while recovery paused at its target

# Recovers a new server from the backup and the archive of a node.
sub restore
{
	my ($name, $from, $target) = @_;
	my $node = $cluster->{nodes}{$name} = PostgreSQL::Test::Cluster->new($name);

	# If nothing was written since the last switch, the position is the start of the next file.
	my $wal = run($from, 'SELECT pg_walfile_name(pg_switch_wal() - 1)');

	$cluster->node($from)
	  ->poll_query_until('postgres', "SELECT last_archived_wal >= '$wal' FROM pg_stat_archiver")
	  or die;
	$node->init_from_backup($cluster->node($from), 'nightly', has_restoring => 1, standby => 0);
	$node->append_conf('postgresql.auto.conf', "archive_mode = off\n$target");
	$node->start;
	if ($target)
	{
		$node->poll_query_until('postgres', q{SELECT pg_get_wal_replay_pause_state() = 'paused'})
		  or die;
		$early{$name} = $cluster->client($name);
		$early{$name}->query('SELECT pg_wal_replay_resume()');
	}
	$node->poll_query_until('postgres',
		q{SELECT count(*) = 0 FROM pg_stat_activity WHERE backend_type = 'startup'})
	  or die;
	return $node;
}

$cluster->node($_)->backup('nightly') foreach $leader, $follower;
$cluster->on_leader(q{INSERT INTO item (word) VALUES ('archived')});
$cluster->catch_up;
run($leader, "SELECT raft_transfer_leadership('$leader')") if $cluster->wait_leader ne $leader;

# The follower's log knows that the DELETE is committed, but a lock keeps its applier from it.
run($follower, 'ALTER SYSTEM SET raft_pg.max_apply_delay = -1; SELECT pg_reload_conf()');
my $holder = $cluster->client($follower);
$holder->query($_) foreach 'BEGIN', 'LOCK item IN SHARE MODE';
my $xid = run($leader, 'BEGIN; DELETE FROM item; SELECT pg_current_xact_id(); COMMIT');
run($leader, q{ALTER TABLE item ADD n int; INSERT INTO item (word) VALUES ('later')});
my $last = $cluster->state($leader)->{last_index};
$cluster->wait_until('the entries', sub { $cluster->state($follower)->{commit_index} >= $last });
run($follower, q{SELECT pg_create_restore_point('before')});

my $p = restore('p', $leader,   "recovery_target_xid = $xid\nrecovery_target_inclusive = off");
my $q = restore('q', $follower, 'recovery_target_name = before');
my $r = restore('r', $follower, '');
is(RaftManual::words($cluster, $_), 'x y z archived', "$_ is recovered with the rows")
  foreach qw(p q r);
is($early{p}->query('SHOW transaction_read_only')->{rows}[0][0],
	'on', 'a session that outlasts the recovery does not take it for the leader');
like(
	error('p', 'SELECT raft_recover(true)'),
	qr/^55000 a majority/,
	'a backup does not become a second leader beside its group');
like(
	error('p', 'SELECT raft_confirm_identity()'),
	qr/^55000 .*recovered to a target/,
	'a backup that was recovered to a target cannot continue as its node');
$cluster->node($_)->stop('immediate') foreach $leader, $third;

# --- a leader's backup, beside a survivor that is further ahead ---

like(
	$cluster->client('p')->query('SELECT raft_recover()')->{error}{D},
	qr/keeps exactly what is visible/,
	'without accept_loss, raft_recover() says what it would keep');
run('p', 'BEGIN; SELECT raft_recover(true); ROLLBACK');
ok($cluster->wait_state('p', state => 'failed'), 'a call that is rolled back starts nothing');
like(
	run('p',
		(RaftManual::blocks($cluster, 'p', 'Restore'))[0]
		  . q{INSERT INTO item (word) VALUES ('new')}),
	qr/^visible\|\d+\|[1-9]\d*$/,
	'one call discards the end of the log, and the next statement can write');
is(words('p'), 'x y z archived new', 'the DELETE is not executed');
is($early{p}->query('UPDATE item SET word = word')->{error},
	undef, 'a session that began during the recovery can write after raft_recover()');
$p->stop('immediate');
$p->start;
is(words('p'), 'x y z archived new', 'a crash after raft_recover() discards nothing more');

# --- a follower's backup, restarted without the settings of its recovery ---

run('q', 'ALTER SYSTEM RESET recovery_target_name');
$q->restart;
like(RaftManual::follow($cluster, 'q', 'Restore'),
	qr/^visible\|/, 'the target is still known after a restart');
$q->stop('immediate');
$q->start;
is(words('q'), 'x y z archived', 'entries that are known to be committed are discarded, too');
$q->stop;

# --- a lost majority ---

like(RaftManual::follow($cluster, $follower, 'When a majority is lost'),
	qr/^log\|\d+\|0$/, 'a survivor keeps its log');
$holder->close;
is(words($follower), 'later', 'a survivor applies the transactions that were acknowledged');
is(error($follower, 'INSERT INTO item (n) VALUES (1)'),
	'', 'a survivor applies the DDL that was acknowledged');

like(
	error('r', 'SELECT raft_recover(accept_loss => true)'),
	qr/^55000 .*group that has replaced this one/,
	'a backup is not recovered beside a survivor that leads');
$cluster->node($follower)->stop;
like(RaftManual::follow($cluster, 'r', 'Restore'),
	qr/^log\|\d+\|0$/, 'a recovery without a target keeps the log');
is(words('r'), 'later', 'a recovery without a target loses nothing that was archived');
$r->stop;
$cluster->node($follower)->start;

# --- the group grows again, although the backup runs at another address ---

RaftManual::follow($cluster, 'p', 'Allow new servers to join');
RaftManual::follow($cluster, $follower, 'Join in place of the present data', 'p');
$cluster->{nodes}{$leader} = $p;
ok(RaftManual::wait_voters($cluster, $leader, $follower), 'a former member joins the restored one');
is( words($follower),
	'x y z archived new',
	'a former member that joins a restored backup gets the rows back');
like(
	error('p', 'DROP EXTENSION raft_pg CASCADE'),
	qr/^55000 cannot drop/,
	'a group of one that has grown is protected');

# Without its majority p steps down at some moment, which would end a session of psql.
my $session = $cluster->client('p');
$cluster->node($follower)->stop('immediate');
$session->value('SELECT raft_stop()');
is($session->value('SELECT kept FROM raft_recover(true)'),
	'log', 'a stopped node recovers, and an earlier target no longer counts');
is(words('p'), 'x y z archived new', 'a stopped node keeps all its rows through raft_recover()');

done_testing();
