# pg_stat_raft_sessions shows what each session is waiting for, on every version of PostgreSQL: a
# leader, a place in the log, a quorum or the applier.  Since 17 pg_stat_activity shows this as
# well. After a timeout the error message says what was missing.

use strict;
use warnings;

use RaftCluster;
use RaftShorthand qw(set);
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my @others  = $cluster->others($leader);

# Opens a session that runs a statement, without waiting for the answer.
sub waiter
{
	my ($name, $sql) = @_;
	my $client = $cluster->client($name);
	my $pid    = $client->value('SELECT pg_backend_pid()');

	$client->send_query($sql);
	return ($client, $pid);
}

sub wait_row
{
	my ($name, $pid, $condition, $event, $what) = @_;

	$cluster->becomes($name, "SELECT $condition FROM pg_stat_raft_sessions WHERE pid = $pid",
		't', $what);
	SKIP:
	{
		skip 'before PostgreSQL 17, extensions have one wait event for all', 1
		  if $cluster->node($name)->pg_version < 17;
		$cluster->becomes(
			$name, "SELECT wait_event_type || ' ' || wait_event FROM pg_stat_activity
							WHERE pid = $pid", "Extension $event", "$event in pg_stat_activity");
	}
	return;
}

# Use a long timeout, because processes are stopped for a while.
my $term = $cluster->state($leader)->{term};
set('election_timeout', '60s', $cluster->names);
my %worker = map { $_ => $cluster->worker($_, 'node') } $cluster->names;
is($cluster->value($leader, 'SELECT count(*) FROM pg_stat_raft_sessions'),
	0, 'pg_stat_raft_sessions is empty while nobody waits');

# --- the applier ---

my $holder = $cluster->client($leader);
$holder->query($_) foreach 'BEGIN', 'LOCK TABLE commands';
my ($client, $pid) = waiter($leader, "SELECT raft_propose('for the applier'::text)");
wait_row($leader, $pid,
	"waiting_for = 'applier' AND index IS NOT NULL AND term = $term AND since < now()",
	'RaftProposalApplier', 'a proposer waits for the applier');
my ($reader, $reader_pid) =
  waiter($leader, 'SELECT raft_wait((SELECT last_index FROM raft_state()))');
wait_row($leader, $reader_pid, "waiting_for = 'applier' AND index IS NOT NULL",
	'RaftApplied', 'a session that waits for an entry is shown as waiting for the applier');
$holder->query('COMMIT');
ok(!$client->answer->{error}, "a proposer's wait for the applier ends when its command is applied");
ok(!$reader->answer->{error}, "a reader's wait for the applier ends when the entry is applied");

# --- a quorum ---

kill 'STOP', $worker{$_} foreach @others;
($client, $pid) = waiter($leader, "SELECT raft_propose('for a quorum'::text)");
wait_row($leader, $pid, "waiting_for = 'quorum' AND index IS NOT NULL AND term = $term",
	'RaftProposalQuorum', 'a proposer waits for a quorum');
kill 'CONT', $worker{$_} foreach @others;
ok(!$client->answer->{error}, "a proposer's wait for a quorum ends when there is one");

# --- a place in the log ---

kill 'STOP', $worker{$leader};
($client, $pid) = waiter($leader, "SELECT raft_propose('for a place'::text)");
wait_row($leader, $pid, "waiting_for = 'append' AND index IS NULL",
	'RaftProposalPlace', 'a proposer waits for a place in the log');
my $error =
  $cluster->client($leader)->query(q{SELECT raft_propose('in vain'::text, '200 ms')})->{error};
is($error->{C}, '57P03', 'a proposal that times out before it is appended fails with 57P03');
like(
	$error->{M},
	qr/node worker of this server did not take the command/,
	"a proposer is told that this server's node worker has not taken its command");
like(
	$error->{D},
	qr/not appended.*PID $worker{$leader}/,
	'a proposer is told which process has not taken its command');
kill 'CONT', $worker{$leader};
ok(!$client->answer->{error}, 'a proposer that keeps waiting gets its place in the log');

# --- a leader ---

set('election_timeout', '400ms', $cluster->names);
$cluster->node($_)->stop foreach @others;
$cluster->eventually('the others are away: nobody leads',
	sub { $cluster->state($leader)->{role} ne 'leader' });
($client, $pid) = waiter($leader, "SELECT raft_propose('for a leader'::text, '1 h')");
wait_row($leader, $pid, "waiting_for = 'leader'", 'RaftLeader', 'a proposer waits for a leader');
$error =
  $cluster->client($leader)->query(q{SELECT raft_propose('in vain'::text, '200 ms')})->{error};
is($error->{C}, '57P03', 'a proposal that times out without a leader fails with 57P03');
like(
	$error->{M},
	qr/no leader took the command/,
	'a proposer is told that no leader has taken its command');
like($error->{D}, qr/Node "$_": \S+/, "a proposer without a leader is told why $_ is not there")
  foreach @others;
$cluster->value($leader, "SELECT pg_terminate_backend($pid)");
$cluster->becomes(
	$leader, 'SELECT count(*) FROM pg_stat_raft_sessions',
	'0',     'a session that is terminated waits no more');

done_testing();
