# A session that commits updates no row of raft.applied.  The log has its xid instead, and whatever
# happens before the applier has brought the row up to date, each transaction takes effect once.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(
	database       => 'postgres',
	reuse_sessions => 0,
	settings       => { autovacuum => 'off' });
my $leader = $cluster->start;
my %points = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;
my $row    = q{SELECT concat_ws(' ', applied_index, ctid) FROM raft.applied};
my $stored = 'SELECT applied_index = (SELECT last_index FROM raft_state()) FROM raft.applied';
my $round  = 0;

$cluster->set_apply;

# without a key, so that nothing else keeps a row from coming twice
$cluster->on_leader('CREATE TABLE item (round int); CREATE SEQUENCE counter');

# Begins a round on a leader whose applier does not store the commits of sessions.
sub begin_round
{
	$cluster->catch_up;
	$leader = $cluster->wait_leader;
	$cluster->wait_for($leader, $stored);
	$points{$leader}->set('store_late', 'on');
	$round++;
	return;
}

sub insert
{
	my ($n) = @_;
	return $cluster->node($leader)->safe_psql('postgres', "INSERT INTO item VALUES ($round);" x $n);
}

sub all_have
{
	my ($n, $what) = @_;

	$points{$leader}->clear('store_late');
	$cluster->catch_up or return fail($what);
	return $cluster->becomes(
		[ $cluster->names ],
		"SELECT count(*) FROM item WHERE round = $round",
		$n, $what);
}

# --- without faults ---

begin_round();
my $before = $cluster->value($leader, $row);
insert(20);
is($cluster->value($leader, $row), $before, 'commits of sessions do not update raft.applied');
cmp_ok(
	$cluster->value($leader, 'SELECT raft.compact()'),
	'<=',
	(split ' ', $before)[0] + 1,
	'the log keeps the entries that raft.applied does not cover yet');
$points{$leader}->clear('store_late');
insert(1);
$cluster->becomes([$leader], $stored, 't',
	'the applier updates raft.applied after commits of sessions');
insert(1);
$cluster->becomes([$leader], $stored, 't',
	'the applier stores its applied index after a single commit');

$points{$leader}->set('committed', 'error');
insert(1);
$cluster->becomes(
	[$leader], 'SELECT apply_retries > 4 FROM pg_stat_raft',
	't',       'the applier retries a failed update of raft.applied');
is($cluster->value($leader, 'SELECT state FROM pg_stat_raft'),
	'running', 'a failed update of raft.applied does not make the node stuck');
$points{$leader}->clear('committed');

# --- restarts ---

$cluster->on_leader('SELECT raft_set_apply(NULL)');
begin_round();
insert(2);
$cluster->value($leader, q{SELECT raft_propose('an entry without effects'::text)});
insert(3);
$cluster->value($leader, 'CHECKPOINT');    # flushes the commits
$cluster->crash($leader);
$cluster->start_again($leader);
all_have(5, 'after a crash, what has committed is not applied again');
is($cluster->value($leader, 'SELECT apply_retries FROM pg_stat_raft'),
	0, 'after a crash, the applier does not even try what has committed');

begin_round();
insert(5);
$cluster->value($leader,
	q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type ~ 'raft_pg applier'}
);
$cluster->on_leader(q{SELECT raft_propose('for the next applier'::text)});
all_have(5, "a restarted applier does not apply a session's commits again");

# Before the second nextval() of a session, PostgreSQL writes no WAL.
begin_round();
my $client = $cluster->client($leader);
$client->value(q{SELECT nextval('counter')});
$points{$leader}->set('commit_is_next', 'wait');
$client->send_query(q{SELECT nextval('counter')});
my $pid = $points{$leader}->wait_reached('commit_is_next');
my $xid = $cluster->value($leader, "SELECT backend_xid FROM pg_stat_activity WHERE pid = $pid");
$points{$leader}->kill_server('commit_is_next');
$points{$leader}->clear('commit_is_next');
$cluster->start_again($leader);
is($cluster->value($leader, "SET LOCAL raft_pg.local_writes = on; SELECT txid_status($xid)"),
	'aborted', 'the xid in an entry is not used again, even if its transaction wrote nothing');
all_have(0, 'the group goes on after a crash in a commit that wrote no WAL');

# --- a session that the commit order no longer knows ---

begin_round();
$client = $cluster->client($leader);
$points{$leader}->set('commit_is_next', 'wait');
$client->send_query("INSERT INTO item VALUES ($round)");
$points{$leader}->wait_reached('commit_is_next');
$cluster->node($leader)->safe_psql('postgres', $_)
  foreach 'SELECT raft_stop()', 'SELECT raft_start()';
$cluster->becomes(
	[$leader], q{SELECT count(*) FROM pg_locks WHERE locktype = 'transactionid' AND NOT granted},
	1,         'after a restart of the group, the applier waits for a session that is committing');
$points{$leader}->clear('commit_is_next');
$client->answer;
all_have(1,
	'the applier does not apply the entry of a session that was committing during a restart');

end_unless_extra();

# --- PostgreSQL has forgotten the xid ---

begin_round();
my $installed = $cluster->value($leader, 'SELECT applied_index FROM raft.applied');
insert(5);
$cluster->node($leader)->stop;
command_ok(
	[ 'pg_resetwal', '--epoch=2', $cluster->node($leader)->data_dir ],
	"pg_resetwal makes a leader's xids too old to look up");
$cluster->node($leader)->append_conf('postgresql.conf', 'raft_pg.repair_delay = 0');
my $from = -s $cluster->node($leader)->logfile;
$cluster->node($leader)->start;
ok( $cluster->node($leader)
	  ->wait_for_log(qr/could not determine whether entry \d+ has taken/, $from),
	'a node does not guess whether an entry with a forgotten xid has taken effect');
$cluster->becomes(
	[$leader], "SELECT index > $installed FROM raft.installed",
	't',       'a snapshot repairs a node that cannot tell its applied index');
all_have(5, 'the repair of a node that has forgotten its xids leaves no row too many');
like(
	$cluster->repairs,
	qr/\A.*\n.*could not determine whether.*\z/,
	'only the forgotten xids have caused a repair');

done_testing();
