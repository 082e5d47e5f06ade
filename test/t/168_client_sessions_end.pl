# A node that stops leading closes the sessions that took it for the leader, as a restart would.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(
	no_observers => 1,
	proxy        => 1,
	settings     => {
		'raft_pg.election_timeout' => '1s',
		'raft_pg.drain_timeout'    => '100ms',    # some transactions never end
		'wal_level'                => 'logical' });
my $leader = $cluster->start;

$cluster->on_leader('CREATE ROLE app LOGIN; CREATE TABLE item (id int); GRANT ALL ON item TO app');
$cluster->catch_up;

# Opens a session with default settings, and executes the statements.
sub open_as
{
	my ($user, $name, @statements) = @_;
	my $client = $cluster->client($name, user => $user, ordinary => 1) or die $RaftClient::error;

	$client->value($_) foreach @statements;
	return $client;
}
sub app   { return open_as('app', @_); }
sub admin { return open_as(undef, @_); }

# Waits for the error with which the server closes an idle session; returns its SQLSTATE.
sub closed
{
	my ($client) = @_;
	return $client->answer->{error}{C} // 'open';
}

# Executes a statement; returns the SQLSTATE, or "" if there was no error.
sub code { return RaftClient::code_of($_[0]->query($_[1] // 'SELECT')) }

# Waits until these nodes (default: all) have a leader that can be written.
sub settle
{
	$leader = $cluster->wait_leader(@_);
	$cluster->value($leader, 'SELECT raft_barrier()');
	return;
}

sub transfer
{
	my ($to, $caller) = @_;
	my $answer =
	  ($caller // admin($leader))->query("SELECT leader FROM raft_transfer_leadership('$to')");

	settle();
	return $answer->{error}{C} // $answer->{rows}[0][0];
}

# --- a transfer ---

my $old = $leader;
my ($next, $third) = $cluster->others($leader);
my %ends = (
	'an idle session'       => app($old),
	'that of a superuser'   => admin($old),
	'a listener'            => app($old, 'LISTEN jobs'),
	'the holder of a lock'  => app($old, 'SELECT pg_advisory_lock(7)'),
	'an open transaction'   => app($old, 'BEGIN', 'INSERT INTO item VALUES (1)'),
	'a running query'       => app($old),
	'one that has opted in' => app($old, 'SET raft_pg.keep_session = on', 'RESET ALL'),
	'a logical WAL sender'  => $cluster->client($old, replication => 'database', ordinary => 1));
my %stays = (
	'a monitoring session'    => app($old, 'SET raft_pg.keep_session = on'),
	'one of another database' => $cluster->client($old, dbname => 'template1', ordinary => 1),
	'one of a follower'       => app($third));
my %promoted  = map { $_ => app($next) } qw(reads writes locks listens);
my $caller    = admin($old);
my $committer = app($old, 'BEGIN', 'INSERT INTO item VALUES (2)');
my $points    = RaftInjection->new($cluster, $old);
my $streams   = q{SELECT array_agg(pid ORDER BY pid) FROM pg_stat_activity
	WHERE backend_type = 'client backend' AND application_name LIKE 'raft\_pg%->%'};
my $streams_before = $cluster->value($old, $streams);

is(code($promoted{listens}, 'LISTEN jobs'), '25006', 'a follower refuses LISTEN');
is(code(admin($next),     'LISTEN jobs'), '25006', 'a follower refuses LISTEN to superusers, too');
is(code($promoted{reads}, 'LISTEN raft_leader'),
	'', 'a follower allows LISTEN for changes of the leader');

$ends{'a running query'}->send_query('SELECT pg_sleep(600)');
$points->set('commit_is_next', 'wait');

# In the extended protocol, the server checks for SIGTERM between Execute and Sync.
$committer->send_message(@$_)
  foreach [ P => "\0COMMIT\0\0\0" ], [ B => "\0" x 8 ], [ E => "\0" x 5 ], [ S => '' ];
$points->wait_reached('commit_is_next');
is(transfer($next, $caller), $next,   'the caller of a transfer gets its answer');
is(closed($ends{$_}),        '57P01', "the former leader closes $_") foreach sort keys %ends;
$points->clear('commit_is_next');
is_deeply($committer->answer, { rows => [], committed => 1 }, 'a COMMIT gets its whole answer');
is(closed($committer), '57P01', 'a session is closed after its COMMIT has got its answer');
is(code($stays{$_}),   '',      "$_ stays open") foreach sort keys %stays;
is(code($caller),      '',      'the session that has asked for a switchover stays open');
ok(defined $streams_before && $cluster->value($old, $streams) eq $streams_before,
	"the members' streams stay open through a switchover");

# --- sessions that were opened to a follower, which has led since ---

$promoted{reads}->value('SELECT count(*) FROM item');
$promoted{writes}->value('INSERT INTO item VALUES (3)');
$promoted{locks}->value('SELECT pg_advisory_lock(7)');
$promoted{listens}->value('LISTEN jobs');
$caller = admin($leader, 'SELECT pg_advisory_lock(8)');
is(transfer($third, $caller), $third, 'a caller with an advisory lock gets its answer');
is(closed($caller),       '57P01', 'a caller with an advisory lock is closed after its switchover');
is(closed($promoted{$_}), '57P01', "a session of a promoted follower is closed if it $_")
  foreach qw(writes locks listens);
is($promoted{reads}->query('SELECT')->{error},
	undef, 'a session of a promoted follower stays open if it only reads');

# --- the node leads again before the launcher has noticed anything ---

my $launcher = $cluster->worker($leader, 'launcher');
my ($busy, $idle) = map { app($leader) } 1 .. 2;
kill 'STOP', $launcher;
transfer($_) foreach $old, $third;
like(
	$busy->query('SELECT')->{error}{M},
	qr/no longer leads/,
	'a session of an earlier leadership executes no further statement');
kill 'CONT', $launcher;
is(closed($idle), '57P01', 'an idle session of an earlier leadership is closed');

# --- other ends of a leadership ---

$old  = $leader;
$idle = app($old);
$cluster->proxy->cut([$old], [ $cluster->others($old) ]);
is(closed($idle), '57P01', 'a leader that is cut off closes its sessions');
$cluster->proxy->heal_all;
settle();

foreach my $signal (qw(STOP TERM))
{
	my $pid = $cluster->worker($leader, 'node');

	$idle = app($leader);
	kill $signal, $pid;
	is(closed($idle), '57P01', "a leader whose node worker gets SIG$signal closes its sessions");
	kill 'CONT', $pid;
	settle();
}

$old = $leader;
($idle, $caller) = (app($old), admin($old));
is(code($caller, 'SELECT raft_stop()'), '', 'the caller of raft_stop() gets its answer');
is(closed($idle), '57P01',                  'raft_stop() on a leader closes the other sessions');

my $reader = app($old, 'SET raft_pg.linearizable_reads = on');
is(code($reader, 'SELECT FROM item'), '55000', 'a linearizable read fails on a stopped node');
like(
	$reader->query('SELECT raft_start()')->{error}{H},
	qr/SET raft_pg.linearizable_reads/,
	'the error of a linearizable read on a stopped node says how to call raft_start()');
is(code($caller, 'SELECT raft_start()'), '', 'the caller of raft_stop() can start the node again');
settle();
is(code($reader, 'SELECT FROM item'), '', 'a read succeeds after its node was started again');

$old = $leader;
($idle, $caller) = (app($old), admin($old));
is(code($caller, "SELECT raft_remove_node('$old')"), '', 'a leader removes itself');
is(closed($idle), '57P01', 'a leader that removes itself closes its sessions');
is(code($caller), '',      "a leader that removes itself keeps the caller's session");
$cluster->wait_until('it to stop', sub { $cluster->state($old)->{state} ne 'running' });
is(code(app($old, 'SET raft_pg.linearizable_reads = on'), 'SELECT FROM item'),
	'55000', 'a linearizable read fails on a removed node');

settle($cluster->others($old));
($idle, $caller) = (app($leader), admin($leader));
is(code($caller, 'SELECT raft_leave()'), '',      'a leader leaves');
is(closed($idle),                        '57P01', 'a leader that leaves closes its sessions');
is(code($caller),                        '', "a leader that leaves keeps the caller's session");

my ($last) = $cluster->others($old, $leader);
settle($last);
$caller = admin($last);
is(code($caller, 'DROP EXTENSION raft_pg CASCADE'), '', 'the last node drops the extension');
is(code($caller), '', 'the session that drops the extension of the last node stays open');

done_testing();
