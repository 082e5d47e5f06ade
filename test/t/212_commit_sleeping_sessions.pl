# A session that waits in COMMIT sleeps on a semaphore at first, and on its latch later.  In both, a
# cancel, a termination, a barrier and the postmaster's death reach it.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new;
my $leader  = $cluster->start;
my %points  = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;

$cluster->define('CREATE ROLE joe LOGIN; CREATE TABLE item (what text); GRANT ALL ON item TO joe');

# Returns a session that waits in COMMIT until the test lets it go.  Its entry is committed.
sub sleeper
{
	my $client = $cluster->client($leader, user => 'joe');

	$client->{pid} = $client->value('SET raft_pg.wait_timeout = 0; SELECT pg_backend_pid()');
	$client->send_query("INSERT INTO item SELECT '$_[0]' FROM generate_series(1, 100)");
	$cluster->wait_for(
		$leader, "SELECT true FROM pg_stat_activity
				WHERE pid = $client->{pid} AND wait_event_type = 'Extension' AND backend_xid IS NOT NULL");
	return $client;
}

# Returns a session that has the turn to commit, and keeps it.  It notices nothing meanwhile.
sub hold_turn
{
	my $client = $cluster->client($leader, user => 'joe');
	my $pid    = $client->value('SELECT pg_backend_pid()');

	$points{$leader}->set('commit_is_next', "wait $pid");
	$client->send_query("INSERT INTO item VALUES ('first')");
	$points{$leader}->wait_reached('commit_is_next') or die;
	return $client;
}

foreach my $way (qw(semaphore latch))
{
	$points{$leader}->set('keep_semaphore', 'on') if $way eq 'semaphore';

	# ALTER DATABASE SET TABLESPACE and DROP DATABASE wait until all processes have absorbed a barrier.
	$cluster->outcome($leader, 'CREATE DATABASE own', options => '-c raft_pg.local_databases=on');
	$points{$_}->set('flushing', 'wait') foreach $cluster->others($leader);
	my $client = sleeper($way);
	is($cluster->outcome($leader, 'DROP DATABASE own'), 'ok',
		"$way: a barrier reaches the session");
	$points{$_}->clear('flushing') foreach $cluster->names;
	is(RaftDatabases::describe($client->answer),
		'ok', "$way: a session commits after it has absorbed a barrier");

	my $first    = hold_turn();
	my %sleepers = map { $_ => sleeper($way) } qw(cancel terminate);

	$cluster->value($leader, "SELECT pg_${_}_backend($sleepers{$_}{pid})") foreach keys %sleepers;
	is(RaftClient::ended_with($sleepers{$_}->answer),
		'08007', "$way: pg_${_}_backend() ends the wait")
	  foreach sort keys %sleepers;
	$points{$leader}->clear('commit_is_next');
	$first->answer;
	$cluster->settle;
	$leader = $cluster->leader;
	$points{$leader}->set('keep_semaphore', 'on') if $way eq 'semaphore';

	# A node worker that exits would wake the session, so it must not notice anything.
	hold_turn();
	$client = sleeper($way);
	$cluster->value($leader, 'SELECT pg_sleep(0.3)');
	$points{$leader}->set('iteration', 'wait');
	$points{$leader}->wait_reached('iteration');
	kill 'KILL', $cluster->node($leader)->{_pid};
	$cluster->eventually(
		"$way: the session ends with its postmaster",
		sub { !RaftProcesses::alive($client->{pid}) });
	$points{$_}->clear(qw(commit_is_next iteration keep_semaphore)) foreach $cluster->names;
	$cluster->kill9($leader);
	$cluster->start_again($leader);
	$cluster->settle;
	$leader = $cluster->leader;
}

done_testing();
