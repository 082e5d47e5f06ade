# Replicated transactions that wait for a majority, in the commit order, or for each other: each
# wait ends.

use strict;
use warnings;

use RaftCluster;
use RaftLoad;
use Test::More;

# so that nothing but our own rules ends a wait
my $cluster = RaftCluster->new(settings => { 'raft_pg.max_apply_delay' => -1 });
my $leader  = $cluster->start;
my $serial  = 0;

$cluster->on_leader(
	q{
	CREATE TABLE item (id int PRIMARY KEY, code int, n int DEFAULT 0);
	CREATE UNIQUE INDEX ON item (code) WHERE code > 0;
	CREATE TABLE part (id int PRIMARY KEY, item int REFERENCES item);
	CREATE TABLE deferred (id int PRIMARY KEY, code int UNIQUE DEFERRABLE INITIALLY DEFERRED);
	CREATE TABLE done (command text PRIMARY KEY)});
$cluster->catch_up;
$cluster->node($leader)->safe_psql('postgres', 'INSERT INTO item VALUES (1, 1), (2, 2), (3, 3)');

sub others
{
	return grep { $_ ne $leader } $cluster->names;
}

sub waits
{
	my ($client_pid) = @_;
	return $cluster->wait_until(
		"process $client_pid to wait",
		sub {
			(   $cluster->value($leader,
					"SELECT wait_event_type FROM pg_stat_activity WHERE pid = $client_pid AND state = 'active'"
				) // '') =~ /^(?:Extension|IPC)$/;
		});
}

# Begins to commit a transaction that has to wait.
sub begin_commit
{
	my ($statement) = @_;
	my $client      = $cluster->client($leader);
	my $pid         = $client->value('SELECT pg_backend_pid()');

	$client->send_query($statement);
	waits($pid);
	return ($client, $pid);
}

# The same for several, while the followers are frozen.  From then on the leadership lasts only for an
# election timeout, so all but the COMMIT comes before.
sub begin_commits_without_majority
{
	my (@statements) = @_;
	my @clients      = map { $cluster->client($leader) } @statements;
	my @pids         = map { $_->value('SELECT pg_backend_pid()') } @clients;

	$clients[$_]->run('BEGIN', $statements[$_]) foreach 0 .. $#clients;
	$cluster->pause($_)                         foreach others();
	$_->send_query('COMMIT')                    foreach @clients;
	waits($_)                                   foreach @pids;
	return map { ($clients[$_], $pids[$_]) } 0 .. $#clients;
}

# --- the group is stopped ---

my ($client) = begin_commits_without_majority('UPDATE item SET n = 1 WHERE id = 1');
$cluster->value($leader, 'SELECT raft_stop()');
is(RaftClient::ended_with($client->answer),
	'08007',
	'if Raft is stopped, a session that waits for a majority is told that the outcome is unknown');
$cluster->resume($_) foreach others();
$cluster->start_groups($leader);
$leader = $cluster->wait_leader;
$cluster->eventually(
	'the rows of a transaction with an unknown outcome can be changed',
	sub {
		defined $cluster->value($leader, 'UPDATE item SET n = n + 1 WHERE id = 1 RETURNING n');
	});

# --- a transaction that was given up, and one that waits behind it ---

$leader = $cluster->wait_leader;
my ($first, $pid, $second) =
  begin_commits_without_majority('UPDATE item SET code = 20 WHERE id = 2',
	'INSERT INTO part VALUES (1, 2)');    # locks the same row, which is allowed
$cluster->value($leader, "SELECT pg_terminate_backend($pid)");
is(RaftClient::ended_with($first->answer),
	'08007', 'a session that is terminated while it waits for a majority has an unknown outcome');
$cluster->wait_until('the end of the leadership',
	sub { $cluster->state($leader)->{role} ne 'leader' });
is($cluster->client($leader)->query('UPDATE item SET n = 1 WHERE id = 3')->{error}{C},
	'57P03', 'nobody is told to retry a transaction on a node that has lost its majority');
$cluster->resume($_) foreach others();
my $result = $second->answer;
like(
	$result->{error} ? $result->{error}{C} : 'committed',
	qr/^(?:08007|40001|committed)$/,
	'a commit behind one that was given up does not wait for ever');
$leader = $cluster->wait_leader;
$cluster->eventually(
	'writes continue after a commit has given up its wait',
	sub {
		defined $cluster->value($leader, 'UPDATE item SET n = n + 1 WHERE id = 2 RETURNING n');
	});
$cluster->wait_same_state;

# --- a transaction that was given up, and cannot be executed yet, while others have only their COMMIT left ---

$leader = $cluster->wait_leader;
my ($idle, $busy) = map { $cluster->client($leader) } 1 .. 2;
my $applier = $cluster->value($leader,
	q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'});
my $idle_pid = $idle->value('SELECT pg_backend_pid()');
$idle->value($_) foreach 'BEGIN', 'UPDATE item SET n = 7 WHERE id = 1';
$busy->value($_) foreach 'BEGIN', 'UPDATE item SET n = 7 WHERE id = 2';
kill 'STOP', $applier;
$cluster->value($leader, q{SELECT raft_propose_async('before the orphan')});
($first, $pid) = begin_commit('UPDATE item SET n = 8 WHERE id = 3');
my ($unique, $unique_pid) = begin_commit('INSERT INTO deferred VALUES (1, 5)');
my $checks     = $cluster->client($leader);
my $checks_pid = $checks->value('SELECT pg_backend_pid()');
$checks->value($_) foreach 'BEGIN', 'INSERT INTO deferred VALUES (2, 5)';
$checks->send_query('COMMIT');
$cluster->wait_for($leader, "SELECT cardinality(pg_blocking_pids($checks_pid))");
$cluster->value($leader, "SELECT pg_cancel_backend($unique_pid)");
is(RaftClient::ended_with($unique->answer),
	'08007', 'a transaction is canceled while another one checks at COMMIT whether it is unique');
is($checks->answer->{error}{C},
	'40001', 'a check of uniqueness at COMMIT does not rely on a canceled transaction');
$cluster->value($leader, "SELECT pg_cancel_backend($pid)");
is(RaftClient::ended_with($first->answer),
	'08007', 'a transaction is canceled while it waits in the commit order');
$idle->send_query('COMMIT');
waits($idle_pid);
is($busy->query('UPDATE item SET n = 9 WHERE id = 3')->{error}{C},
	'40001', 'nobody can build on the rows that a canceled commit will change');
kill 'CONT', $applier;
is($idle->answer->{error}{M}, undef, 'other sessions commit after a canceled one');
is( $cluster->value(
		$leader, q{SELECT string_agg(n::text, ' ' ORDER BY id) FROM item WHERE id IN (1, 3)}),
	'7 8',
	'a canceled commit and the one behind it both take effect');

# --- a session that the applier waits for, and that waits for one that commits after the applier ---

$leader = $cluster->wait_leader;
my ($committer, $holder) = map { $cluster->client($leader) } 1 .. 2;
my $holder_pid = $holder->value('SELECT pg_backend_pid()');
$committer->value($_) foreach 'BEGIN', 'UPDATE item SET n = 5 WHERE id = 3';
$holder->value($_)    foreach 'BEGIN', 'LOCK TABLE commands';
$holder->send_query('UPDATE item SET n = 6 WHERE id = 3');
$cluster->wait_for($leader, "SELECT cardinality(pg_blocking_pids($holder_pid))");
$cluster->value($leader, q{SELECT raft_propose_async('before the commit')});
$committer->send_query('COMMIT');
is($holder->answer->{error}{C}, '40001',
	'a session gives up if the applier waits for it, and it waits for a commit that waits for the applier'
);
is($committer->answer->{error}{C},
	undef, 'a commit succeeds after the session that held up the applier has given up');
is($cluster->value($leader, 'SELECT n FROM item WHERE id = 3'),
	5, 'the changes of an interrupted commit that has succeeded are there');

# --- the applier ends again and again ---

$leader = $cluster->wait_leader;
my $load = RaftLoad->start(
	$cluster,
	clients   => 4,
	names     => [$leader],
	pause     => 0,
	statement => q{INSERT INTO done VALUES ('%s')});
foreach (1 .. 8)
{
	$load->wait_progress(20) or last;
	$cluster->value($leader,
		q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'}
	);
}
ok($load->wait_progress(20), 'sessions commit without the applier');
my $history = $load->stop;
my %failed =
  map { ("$_->{verdict} $_->{detail}" => 1) } grep { $_->{verdict} ne 'ok' } values %$history;
is(join(', ', sort keys %failed), '', 'no commit fails because the applier ends');

done_testing();
