# A transaction that begins to write while the leader is not ready waits before its first write, not
# until its COMMIT has failed.  The views show what transactions wait for, and count them.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

# so that nothing but our own rules ends a wait
my $cluster =
  RaftCluster->new(settings => { 'raft_pg.max_apply_delay' => -1, 'raft_pg.wait_timeout' => 0 });
my $leader = $cluster->start;
my %points = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;

$cluster->on_leader(
	q{
	CREATE ROLE app LOGIN;
	CREATE UNLOGGED TABLE own (id int);
	CREATE TABLE item (id int PRIMARY KEY, n int DEFAULT 0);
	CREATE TABLE old (id int PRIMARY KEY);
	GRANT ALL ON own, item, old TO app});
$cluster->catch_up;

sub code_of { my ($result) = @_; return $result->{error} ? $result->{error}{C} : 'none'; }

# Begins a statement, and waits until the views say what it waits for.
sub begin
{
	my ($name, $client, $statement, $what, $event) = @_;
	my $pid = $client->value('SELECT pg_backend_pid()');

	$client->send_query($statement);
	$cluster->eventually(
		"$statement waits: $what",
		sub {
			(   $cluster->value($name,
					"SELECT waiting_for FROM pg_stat_raft_sessions WHERE pid = $pid") // ''
			) eq $what;
		});
	SKIP:
	{
		skip 'before PostgreSQL 17, extensions have one wait event for all', 1
		  if $cluster->node($name)->pg_version < 17;
		$cluster->eventually(
			"a first write waits with the wait event $event",
			sub {
				(   $cluster->value($name,
						"SELECT wait_event FROM pg_stat_activity WHERE pid = $pid") // ''
				) eq $event;
			});
	}
	return $pid;
}

sub transfer
{
	my ($from, $to) = @_;
	return is($cluster->value($from, "SELECT leader FROM raft_transfer_leadership('$to')"),
		$to, "node $to leads");
}

# Makes another node the leader, whose applier stops at this point.  Before that, the statement is
# committed.
sub change_leader
{
	my ($statement, $point) = @_;
	my $former = $cluster->wait_leader;

	($leader) = $cluster->others($former);
	$cluster->catch_up;
	$points{$leader}->set($point // 'applier_iteration', 'wait');
	$cluster->node($former)->safe_psql('postgres', $statement);
	$points{$leader}->wait_reached($point // 'applier_iteration');
	return transfer($former, $leader);
}

# --- writes wait, and succeed ---

my %client =
  map { $_ => $cluster->client(($cluster->others($leader))[0], /^app/ ? (user => 'app') : ()) }
  qw(insert update copy truncate app app_block chosen wrote);
change_leader('INSERT INTO item VALUES (1), (7)');
ok(!$client{$_}->query('BEGIN')->{error}, "session $_ begins a transaction")
  foreach qw(app_block wrote);
$client{app_block}->query('SELECT count(*) FROM item');
$client{chosen}->query('BEGIN READ ONLY');
$client{wrote}->query('INSERT INTO own VALUES (1)');
is(code_of($client{wrote}->query('INSERT INTO item VALUES (9)')), '40001',
	'a transaction that has written another table before cannot commit any more, and fails at once'
);

my $late = $cluster->client($leader, options => '-c raft_pg.wait_timeout=100ms');
is(code_of($late->query('INSERT INTO item VALUES (9)')),
	'40001', 'the wait at the write fence ends after raft_pg.wait_timeout');
my $pid = begin(
	$leader,
	$late = $cluster->client($leader),
	'INSERT INTO item VALUES (8)',
	'write fence', 'RaftCommitFence');
$cluster->value($leader, "SELECT pg_cancel_backend($pid)");
is(code_of($late->answer), '57014', 'the wait at the write fence can be canceled');

my %statement = (
	insert    => 'INSERT INTO item VALUES (2)',
	app       => 'UPDATE item SET n = n + 1 WHERE id = 1',
	app_block => 'UPDATE item SET n = n + 10 WHERE id = 1',
	update    => 'UPDATE item SET n = 1 WHERE id = 7',
	copy      => q{COPY item (id) FROM PROGRAM 'echo 3'},
	truncate  => 'TRUNCATE old');
begin($leader, $client{$_}, $statement{$_}, 'write fence', 'RaftCommitFence')
  foreach sort keys %statement;
$points{$leader}->clear('applier_iteration');
is(code_of($client{$_}->answer),
	'none', "$statement{$_} is executed as soon as the leader is ready")
  foreach sort grep { $_ ne 'app' } keys %statement;
is(code_of($client{app_block}->query('COMMIT')),
	'none', 'a transaction that has read before its wait at the write fence commits');
is(code_of($client{app}->answer),
	'none', 'a write succeeds that has waited for the row of another one at the write fence');
is( $cluster->value($leader, q{SELECT string_agg(id || ':' || n, ' ' ORDER BY id) FROM item}),
	'1:11 2:0 3:0 7:1',
	'writes that have waited at the write fence find what was committed before, and take effect');
is(code_of($client{chosen}->query('INSERT INTO item VALUES (9)')),
	'25006', 'who has asked for a read-only transaction has one');

# --- a leader whose applier needs a lock of a session that waits for it ---

change_leader('TRUNCATE old');
my $client = $cluster->client($leader);
begin($leader, $client, 'INSERT INTO old VALUES (1)', 'write fence', 'RaftCommitFence');
$points{$leader}->clear('applier_iteration');
is(code_of($client->answer),
	'57014', 'a session that keeps the leader from becoming ready is canceled');
is(code_of($client->query('INSERT INTO old VALUES (1)')),
	'none', 'a session that was canceled for a new leader can retry its statement');

# --- transaction ids are not shown before they are beyond those of the former leader ---

change_leader('CREATE TABLE outbox AS SELECT txid_current() AS id');
my %ids = map { $_ => $cluster->client($leader) } qw(txid_current txid_current_snapshot);
begin($leader, $ids{$_}, "SELECT $_()", 'write fence', 'RaftCommitFence') foreach sort keys %ids;
$points{$leader}->clear('applier_iteration');
cmp_ok(
	$ids{txid_current}->answer->{rows}[0][0],
	'>',
	$cluster->value($leader, 'SELECT id FROM outbox'),
	"a new leader's first transaction id is beyond those of the former leader");

# The snapshot is refused only if this server's counter was behind that of the former leader.
my $shown = $ids{txid_current_snapshot}->answer;
like(
	$shown->{error} ? code_of($shown) : $cluster->value(
		$leader, "SELECT txid_visible_in_snapshot(id, '$shown->{rows}[0][0]') FROM outbox"),
	qr/^(?:40001|f)$/,
	'a snapshot from before a leadership does not claim to have the commits that it lacks');

# --- a snapshot that does not have the last entry of another leader, but not a later transaction of this node ---

change_leader('INSERT INTO old VALUES (2)', 'committing');
$cluster->node($leader)->safe_psql('template1', 'SELECT txid_current()');
$client->close;
$client = $cluster->client($leader);
$client->query('BEGIN ISOLATION LEVEL SERIALIZABLE');
is($client->value('SELECT count(*) FROM old WHERE id = 2'),
	0, 'a transaction reads before the leader is ready');
$points{$leader}->clear('committing');
$cluster->wait_for($leader, 'SELECT 1 FROM old WHERE id = 2');
$cluster->wait_until('the write fence',
	sub { !$cluster->client($leader)->query('UPDATE item SET n = n WHERE id = 1')->{error} });
is(code_of($client->query('INSERT INTO old VALUES (3)')),
	'40001', 'a SERIALIZABLE transaction that began before its leader was ready cannot write');

# --- another leader ---

change_leader('INSERT INTO item VALUES (4)');
my ($next) = $cluster->others($leader);
$client = $cluster->client($leader);
begin($leader, $client, 'INSERT INTO item VALUES (5)', 'write fence', 'RaftCommitFence');
transfer($leader, $next);
my $error = $client->answer->{error};
is($error->{C}, '25006', 'a waiting session is sent to another leader');
like($error->{D}, qr/"$next"/, 'a session at the write fence is told the name of the new leader');
is(code_of($client->query('DELETE FROM item')),
	'25006', 'a transaction that begins to write on another node is refused at once');
$points{$leader}->clear('applier_iteration');
$leader = $next;

# --- during COMMIT ---

sub counters
{
	return [
		split /\|/,
		$cluster->value(
			$leader,
			q{SELECT concat_ws('|', session_commits, session_commit_waits, session_orphans, session_commit_bytes) FROM pg_stat_raft}
		) ];
}

$cluster->wait_until('a write',
	sub { defined $cluster->value($leader, 'INSERT INTO item VALUES (10) RETURNING id') });
$cluster->catch_up;
my $last = $cluster->value($leader, 'SELECT last_index FROM raft_state()');
is( $cluster->value(
		$leader, q{DO 'BEGIN PERFORM raft_stat_reset(); END';
		SELECT min(connects) FROM pg_stat_raft_replication}),
	0,
	'raft_stat_reset() resets the counters of the links');
is_deeply(counters(), [ 0, 0, 0, 0 ], 'raft_stat_reset() resets the counters of commits');

my ($first, $second) = map { $cluster->client($leader) } 1 .. 2;
$points{$leader}->set('commit_is_next', 'wait ' . $first->value('SELECT pg_backend_pid()'));
$first->send_query('INSERT INTO item VALUES (11)');
$points{$leader}->wait_reached('commit_is_next');
begin($leader, $second, 'INSERT INTO item VALUES (12)', 'commit order', 'RaftCommitOrder');
$points{$leader}->clear('commit_is_next');
is(code_of($_->answer), 'none', 'a commit succeeds after the counters were reset')
  foreach $first, $second;
my $bytes = $cluster->value($leader,
	"SELECT sum(length(command)) FROM raft.log WHERE index > $last AND kind LIKE '%transaction'");
is_deeply(
	counters(),
	[ 2, 1, 0, $bytes ],
	'pg_stat_raft counts two commits, and one wait in the commit order');

$points{$leader}->set('commit_is_next', 'error');
is(RaftClient::ended_with($first->query('INSERT INTO item VALUES (13)')),
	'08007', 'a session that fails in the commit order ends with an unknown outcome');
$points{$leader}->clear('commit_is_next');
ok( $cluster->wait_for($leader, 'SELECT 1 FROM item WHERE id = 13'),
	'the applier completes the commit of a session that has failed');
is_deeply(counters(), [ 2, 1, 1, $bytes ], 'a commit that the applier completes is counted');

$cluster->pause($_) foreach $cluster->others($leader);
begin($leader, $second, 'INSERT INTO item VALUES (14)', 'quorum', 'RaftCommitQuorum');
$cluster->resume($_) foreach $cluster->others($leader);
like(code_of($second->answer),
	qr/^(?:none|40001|08007)$/,
	'when the majority is back, a waiting COMMIT succeeds, or gets 40001 or 08007');

# --- no leader ---

$leader = $cluster->wait_leader;
$cluster->pause($_) foreach $cluster->others($leader);
$cluster->wait_until('the end of the leadership',
	sub { $cluster->state($leader)->{role} ne 'leader' });
$client = $cluster->client($leader, options => '-c raft_pg.wait_timeout=100ms');
is(code_of($client->query('INSERT INTO item VALUES (20)')),
	'57P03', 'without a majority, a transaction cannot begin to write');
$first = $cluster->client($leader);
begin($leader, $first, 'INSERT INTO item VALUES (21)', 'write fence', 'RaftCommitFence');
$cluster->value($leader, 'SELECT raft_stop()');
is(code_of($first->answer), '25006', 'nobody waits for a group that is stopped');
$cluster->resume($_) foreach $cluster->others($leader);

done_testing();
