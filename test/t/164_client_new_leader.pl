# A new leader whose applier is behind: clients that look for the leader do not find it until its
# tables have what earlier leaders committed, except for superusers, who may have to help.
#
# Not the README's set-up, because it holds an applier in a command, which back pressure and repairs
# would end.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my ($next, $third) = $cluster->others($leader);
my $superuser = getpwuid $<;

$cluster->define(
	q{
	CREATE ROLE app LOGIN;
	CREATE TABLE notes (note text);
	GRANT ALL ON commands, notes TO app;
	CREATE TABLE told (is_leader boolean, rows bigint);
	CREATE FUNCTION tell(boolean, bigint) RETURNS void LANGUAGE sql SET raft_pg.local_writes = on
		AS 'INSERT INTO public.told SELECT $1, count(*) FROM public.commands';
	ALTER DATABASE postgres SET raft_pg.on_leader_change = 'public.tell'});

sub found { return $cluster->found_by_libpq([ $cluster->names ], "user=$_[0]"); }

sub transfer
{
	my ($from, $to) = @_;
	return $cluster->value($from, "SELECT leader FROM raft_transfer_leadership('$to')") eq $to
	  && $cluster->wait_leader eq $to;
}

# Does this server drop a database?  All of its processes have to take part in that.
sub drops_database
{
	my ($name) = @_;

	$cluster->value($name, 'CREATE DATABASE other');
	return $cluster->client($name, timeout => 20)->query('DROP DATABASE other')->{committed};
}

sub error_of { my ($client, $sql) = @_; return $client->query($sql)->{error} // {}; }

# --- the next leader cannot apply what was committed ---

$cluster->catch_up;
my $session = $cluster->client($next, user => 'app');
my $writer =
  $cluster->client($next, user => 'app', options => '-c default_transaction_read_only=off');
$cluster->hold_appliers($next);
ok($cluster->propose($leader, 'committed'), 'a command is committed');
ok(transfer($leader, $next),                'a node that has not applied it becomes leader');

is($cluster->value($next, 'SELECT raft_is_leader()'),
	't', 'raft_is_leader() is true on a new leader that has yet to apply');

# Superusers do not wait, so three of their logins in a row overtake that of an application.
$cluster->eventually(
	'a login waits a moment for a new leader to catch up',
	sub {
		my $login = RaftClient->begin($cluster->node($next), user => 'app');

		$cluster->client($next) foreach 1 .. 3;
		my $waits = !$login->is_answered;
		return $login->finish && $waits;
	});
like(found('app'), qr/read-only/,
	'clients that look for the leader are not sent to one that has yet to apply');
is($session->value('SHOW transaction_read_only'),
	'on', 'the sessions of a leader that has yet to apply remain read-only');
is($session->{parameters}{default_transaction_read_only},
	'on', 'the sessions of a leader that has yet to apply are told that they are read-only');
is(found($superuser), $next, 'a superuser finds a leader that has yet to apply');
$writer->query(q{SET raft_pg.wait_timeout = '100ms'});
my $error = error_of($writer, q{INSERT INTO notes VALUES ('by hand')});
is($error->{C}, '40001', 'a write on a leader that has yet to apply is refused after a wait');
like(
	$error->{D},
	qr/still has to apply/,
	'a write on a leader that has yet to apply is told why it is refused');
like(
	$error->{H},
	qr/Retry the transaction/,
	'the refusal by a leader that has yet to apply advises a retry');
$cluster->becomes(
	$next, q{SELECT wait_event_type = 'Extension' FROM pg_stat_activity
					WHERE backend_type = 'raft_pg notifier'}, 't',
	'the notifier waits until a new leader has applied');
is($cluster->value($next, 'SELECT count(*) FROM told WHERE is_leader'),
	0, 'raft_pg.on_leader_change is not called before a new leader has applied');
ok(drops_database($next), 'DROP DATABASE need not wait for a new leader to apply');

ok(transfer($next, $third), 'a healthy node can take over');
$cluster->eventually('clients find the healthy node that has taken over',
	sub { found('app') eq $third });
ok(transfer($third, $next), 'a node that has yet to apply can become leader again');

# --- it catches up ---

# this statement has a snapshot, but does not know yet whether it may write
my $stop  = RaftInjection->new($cluster, $next);
my $early = $cluster->client($next, user => 'app');
$stop->set('comparing', 'wait ' . $early->value('SELECT pg_backend_pid()'));
$early->send_query('SELECT count(*) FROM commands');
ok($stop->wait_reached('comparing'),
	'a statement takes its snapshot before the new leader has applied');
my $waiting = $cluster->client($next, user => 'app');
$waiting->query('SET raft_pg.wait_timeout = 0');
$waiting->send_query(
	'WITH nothing AS (INSERT INTO notes SELECT WHERE false) SELECT count(*) FROM commands');
ok($cluster->wait_for($next, 'SELECT count(*) FROM pg_stat_raft_sessions'),
	'a write waits until the new leader has applied');

$cluster->release_appliers($next);
$cluster->eventually('when the leader has caught up, it is found', sub { found('app') eq $next });
$stop->clear('comparing');
is($early->answer->{rows}[0][0],
	1, 'a session that can write sees what was committed, even if it began before');
is($waiting->answer->{rows}[0][0],
	1, 'a write that has waited for a new leader sees what was committed');
is($session->value('SELECT count(*) FROM commands'),
	1, 'clients read on a new leader what they knew to be committed');
is(error_of($session, q{INSERT INTO notes VALUES ('by hand')})->{C},
	undef, 'clients may write once the new leader has applied');
ok( $cluster->wait_for($next, 'SELECT min(rows) FROM told WHERE is_leader'),
	'raft_pg.on_leader_change sees what earlier leaders have committed');

# --- what an earlier leadership has written ---

is(error_of($session, q{BEGIN; INSERT INTO notes VALUES ('late')})->{C},
	undef, 'a session writes a replicated table');
$cluster->secretly($leader, 'ALTER FUNCTION tell(boolean, bigint) RENAME TO told_later');
ok(transfer($next, $leader), 'another node leads');
ok($cluster->wait_logged($leader, qr/function public.tell\(boolean, bigint\) does not exist/),
	'a missing function of raft_pg.on_leader_change is logged');
ok(drops_database($leader), 'DROP DATABASE need not wait for a failing raft_pg.on_leader_change');
$cluster->secretly($leader, 'ALTER FUNCTION told_later(boolean, bigint) RENAME TO tell');
ok(transfer($leader, $next), 'a new leader can hand the leadership back');
$cluster->eventually('clients find a node that leads again', sub { found('app') eq $next });
$error = error_of($session, 'COMMIT');
is($error->{C}, '25006', 'a transaction that wrote under an earlier leadership cannot commit');
like(
	$error->{D},
	qr/another one may have done so meanwhile/,
	'the refusal of that COMMIT says that another node may have led');

# --- a leader that returns before its function has learned of the change ---

my $points = RaftInjection->new($cluster, $next);

$cluster->locally($next, 'DELETE FROM told');
$cluster->make_leader($_) foreach $leader, $next;
$cluster->wait_for($next, 'SELECT 1 FROM told WHERE is_leader');
$points->set('notifier_iteration', 'wait');
$cluster->make_leader($_) foreach $leader, $next;
$cluster->locally($next, 'DELETE FROM told');
$points->clear('notifier_iteration');
$cluster->becomes(
	$next, 'SELECT bool_or(is_leader) FROM told',
	't',   'a node that leads again calls the function again');

done_testing();
