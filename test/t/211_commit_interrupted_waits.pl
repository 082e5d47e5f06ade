# A session can wait in several places after its commit or prepare record.  Neither a cancel, nor a
# termination, nor the death of the postmaster makes it abort there.  No client is told that its
# transaction has failed, and none is promised what the wait was to ensure.

use strict;
use warnings;

use RaftDatabases;
use RaftExtra;
use RaftInjection;
use RaftShorthand qw(configure everywhere log_of);
use Test::More;

my $cluster = RaftDatabases->new(
	settings => {
		max_prepared_transactions => 5,

		# Followers relay sessions, so a change of roles waits for them.
		'raft_pg.relay_roles' => 'nobody',

		# No wait ends by itself, and the leader stays.
		'raft_pg.relay_timeout'    => '1h',
		'raft_pg.max_replay_lag'   => '1h',
		'raft_pg.election_timeout' => '3s' });
my $leader = $cluster->start;
my %points = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;

# Followers build the indexes of "large" after the commit, since it has more than 32 MB.
$cluster->define(
	q{CREATE ROLE joe LOGIN CREATEROLE; GRANT CREATE ON SCHEMA public TO joe; SET ROLE joe;
	CREATE TABLE item (what text);
	CREATE TABLE large (id int, filler text) WITH (fillfactor = 10);
	INSERT INTO large SELECT i, repeat('x', 500) FROM generate_series(1, 4200) i});

my %pid;

sub session
{
	my $client = $cluster->client($leader, user => 'joe', @_);

	$pid{$client} = $client->value('SET raft_pg.wait_timeout = 0; SELECT pg_backend_pid()');
	$client->{notices} = [];
	return $client;
}

sub insert { return "INSERT INTO item SELECT '$_[0]' FROM generate_series(1, 100)"; }

sub hold_followers
{
	$points{$_}->set('committing', 'wait') foreach $cluster->others($leader);
	return;
}

# Waits until the session sleeps, with a transaction whose xid is no longer its own.
sub await_sleep
{
	my ($client) = @_;

	$cluster->wait_for(
		$leader, "SELECT count(*) FROM pg_stat_activity
				WHERE pid = $pid{$client} AND state = 'active' AND backend_xid IS NULL
				AND (wait_event_type = 'Extension' OR wait_event = 'SyncRep')");
	return $client;
}

# Executes statements in a new session, and returns it while the last one waits after its commit.
sub start_wait
{
	my ($database, @statements) = @_;
	my $client = session(dbname => $database);

	$client->run('BEGIN', @statements[ 0 .. $#statements - 1 ]);
	$client->send_query($statements[-1]);
	return await_sleep($client);
}

# Returns a session that has committed rows and a new role, and not yet told the roles' group.
sub hold_change_of_roles
{
	my ($name, $setting) = @_;
	my $client = session();

	$points{$leader}->set('decided', "wait $pid{$client}");
	$client->run("SET synchronous_commit = $setting", 'BEGIN', insert($name), "CREATE ROLE $name");
	$client->send_query('COMMIT');
	$points{$leader}->wait_reached('decided');
	return $client;
}

# Brings a session into each of the waits, and returns them by name.
sub start_waits
{
	my ($round) = @_;
	my @remote = ('SET LOCAL synchronous_commit = remote_apply', insert($round));
	my %waits;

	# This session logs in now, since a login may wait for a change of roles.
	$waits{standby} = session();

	hold_followers();
	$waits{key}     = start_wait('app',      "CREATE UNIQUE INDEX $round ON large (id)", 'COMMIT');
	$waits{apply}   = start_wait('app',      @remote,                                    'COMMIT');
	$waits{prepare} = start_wait('app',      @remote, "PREPARE TRANSACTION '$round'");
	$waits{relay}   = start_wait('postgres', "CREATE ROLE ${round}_relayed", 'COMMIT');

	$waits{roles} = hold_change_of_roles($round, 'on');
	$points{$leader}->set('committing', 'wait');
	$points{$leader}->clear('decided');
	await_sleep($waits{roles});

	configure($leader, synchronous_standby_names => 'absent');
	$waits{standby}->run('BEGIN', insert($round));
	$waits{standby}->send_query('COMMIT');
	await_sleep($waits{standby});
	return \%waits;
}

# Returns what a client has learnt of its commit.
sub outcome
{
	my ($client) = @_;
	my $result = $client->answer;

	return $result->{error}{C} // 'no answer' if !$result->{committed};
	return (grep { /canceling/ } @{ $client->{notices} }) ? 'warned' : 'done';
}

sub outcomes
{
	my ($waits) = @_;
	return { map { $_ => outcome($waits->{$_}) } keys %$waits };
}

sub release
{
	$_->clear('committing') foreach values %points;
	$cluster->node($leader)->append_conf('postgresql.conf', "synchronous_standby_names = ''");
	return;
}

# A test: all nodes have what the sessions of start_waits() have written.
sub check_committed
{
	my ($round) = @_;

	$cluster->settle;
	$leader = $cluster->leader;
	$cluster->on_leader("COMMIT PREPARED '$round'");
	return $cluster->becomes(
		[ $cluster->names ],
		"SELECT concat_ws(' ', count(*), to_regclass('$round'), to_regrole('$round'),
			to_regrole('${round}_relayed')) FROM item WHERE what = '$round'",
		"400 $round $round ${round}_relayed",
		"$round: all transactions have committed");
}

my %limited = map { $_ => 'done' } qw(key relay roles);

# Here a majority has applied all that either group has committed, but that does not include the role.
my $client = hold_change_of_roles('early', 'remote_apply');

$cluster->client($leader, dbname => $_)
  ->run('SET synchronous_commit = remote_apply', 'CREATE TABLE later ()')
  foreach qw(app postgres);
$points{$leader}->set('flushing', 'wait');
hold_followers();
$cluster->value($leader, "SELECT pg_terminate_backend($pid{$client})");
$points{$leader}->clear('decided');
is(outcome($client), 'no answer', 'remote_apply is not acknowledged before the roles are applied');
$points{$leader}->clear('flushing');
release();
$cluster->becomes(
	[ $cluster->names ],
	"SELECT to_regrole('early')",
	'early', 'a role is committed although its session was terminated after the commit');

my $waits = start_waits('killed');

kill 'KILL', $cluster->node($leader)->{_pid};
my $outcomes = outcomes($waits);

release();
$cluster->kill9($leader);
is(join("\n", log_of($leader) =~ /PANIC.*|AbortTransaction while.*/g),
	'', 'no session tries to abort when its postmaster dies');

# A wait that promises nothing also ends when the node worker exits, which may notice the death first.
$outcomes->{$_} =~ s/^done$/no answer/ foreach keys %limited;
is_deeply(
	$outcomes,
	{ map { $_ => 'no answer' } keys %$waits },
	'clients get no answer to COMMIT when their postmaster dies');
$cluster->start_again($leader);
check_committed('killed');

end_unless_extra();

foreach my $case ([qw(cancel warned)], [ 'terminate', 'no answer' ])
{
	my ($action, $unlimited) = @$case;
	my $waits = start_waits($action);

	$cluster->value($leader, "SELECT pg_${action}_backend($pid{$_})") foreach values %$waits;
	is_deeply(
		outcomes($waits),
		{ %limited, map { $_ => $unlimited } qw(apply prepare standby) },
		"$action: no client hears of a failure, or of a success that was not ensured");
	release();
	configure($leader, synchronous_standby_names => '');
	check_committed($action);
}

done_testing();
