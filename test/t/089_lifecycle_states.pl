# Takes every transition between the states of a group: each row of the table in
# src/server/group/state.c, as it appears in the server log.

use strict;
use warnings;

use FindBin;
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(no_observers => 1, nodes => ['a']);
my $node    = $cluster->node('a');
my $seen    = 0;    # how much of the log has been read
my (%taken, %transition);

# Maps "from event" to the number of the transition.
my $rows = PostgreSQL::Test::Utils::slurp_file("$FindBin::RealBin/../../src/server/group/state.c");
my $transitions = 0;
$transition{"$1 $2"} = ++$transitions while $rows =~ /\tROW\((\w+), (\w+), \w+, "/g;
cmp_ok($transitions, '>', 10, "the table has $transitions transitions");

# Waits until the group of this database takes the transition; ignores earlier log messages.
sub take
{
	my ($from, $event, $oid) = @_;
	my $number = $transition{"$from $event"} // die "no transition from $from on $event";

	return $taken{$number} = $cluster->eventually(
		"a group in state $from takes its transition on $event",
		sub {
			my $log = PostgreSQL::Test::Utils::slurp_file($node->logfile, $seen);
			return 0 if $log !~ /group of database $oid: transition $number,/g;
			$seen += pos $log;
			return 1;
		});
}

$cluster->start_servers;
my $stop = RaftInjection->new($cluster, 'a');
$node->safe_psql('postgres', 'CREATE DATABASE one');
$node->safe_psql('one',      'CREATE EXTENSION raft_pg');
my $one = $node->safe_psql('postgres', q{SELECT oid FROM pg_database WHERE datname = 'one'});

sub start_one { $node->safe_psql('one', 'SELECT raft_start()'); return; }
sub stop_one  { $node->safe_psql('one', 'SELECT raft_stop()');  return; }

# Drops the extension in an open transaction; returns the connection.
sub drop_one
{
	my $client = $cluster->client('a', dbname => 'one');

	$client->query('BEGIN');
	my $result = $client->query('DROP EXTENSION raft_pg CASCADE');
	ok(!$result->{error}, 'the extension is being dropped') or diag($result->{error}{M});
	return $client;
}

sub roll_back
{
	my ($client) = @_;
	$client->query('ROLLBACK');
	$client->close;
	return;
}

# A DROP DATABASE that fails because of another session, which calls raft_start() meanwhile.
sub drop_in_vain
{
	my ($from)  = @_;
	my $starter = $cluster->client('a', dbname => 'one');
	my $dropper = $cluster->client('a');

	$starter->query('BEGIN');
	$starter->query('SELECT raft_start()');
	$dropper->send_query('DROP DATABASE one');
	take($from, 'STOP', $one);
	$starter->query('COMMIT');
	take('STOPPING', 'START', $one);
	like(
		$dropper->answer->{error}{M} // '',
		qr/is being accessed by other users/,
		'the drop of the database fails');
	$_->close foreach $starter, $dropper;
	return;
}

start_one();
take('FREE',     'START',      $one);
take('STARTING', 'NODE_READY', $one);

# --- stopped and started before the workers have exited ---

$stop->set('iteration', 'wait');
$node->reload;
$stop->wait_reached('iteration');
stop_one();
take('RUNNING', 'STOP', $one);
start_one();
take('STOPPING', 'START', $one);
stop_one();
take('RESTARTING', 'STOP', $one);
start_one();
$stop->clear('iteration');
take('RESTARTING', 'WORKERS_GONE', $one);
take('STARTING',   'NODE_READY',   $one);

# --- the node worker exits with an error that a restart may cure ---

$stop->set('iteration', 'error');
$node->reload;
$stop->wait_reached('iteration');
$stop->clear('iteration');
take('RUNNING', 'NODE_ENDED', $one);
start_one();    # at once
take('STARTING', 'NODE_READY', $one);

# --- drops that are rolled back ---

my $client = drop_one();
roll_back($client);
take('STOPPING', 'DROP_UNDONE', $one);
take('STARTING', 'NODE_READY',  $one);

drop_in_vain('RUNNING');
take('RESTARTING', 'DROP_UNDONE', $one);
take('STARTING',   'NODE_READY',  $one);

# --- damage ---

$stop->set('iteration', 'damage');
$node->reload;
take('RUNNING', 'GAVE_UP', $one);
$stop->clear('iteration');
$client = drop_one();
take('FAILED', 'STOP', $one);
roll_back($client);
take('STOPPING', 'DROP_OF_FAILED_UNDONE', $one);
is($cluster->value('a', 'SELECT state FROM raft_state()', dbname => 'one'),
	'failed', 'a failed group stays failed when its drop is rolled back');

drop_in_vain('FAILED');
take('RESTARTING', 'DROP_OF_FAILED_UNDONE', $one);
take('STARTING',   'NODE_READY',            $one);

$stop->set('iteration', 'damage');
$node->reload;
take('RUNNING', 'GAVE_UP', $one);
$stop->clear('iteration');
$stop->set('opening', 'damage');
start_one();
take('FAILED',   'START',   $one);
take('STARTING', 'GAVE_UP', $one);
$stop->clear('opening');

# --- stopped while starting ---

stop_one();
take('STOPPING', 'WORKERS_GONE', $one);
$stop->set('opening', 'wait');
start_one();
$stop->wait_reached('opening');
stop_one();
take('STARTING', 'STOP', $one);
$stop->clear('opening');
take('STOPPING', 'WORKERS_GONE', $one);

is( join(' ', sort { $a <=> $b } keys %taken),
	join(' ', 1 .. $transitions),
	'every transition was taken');

done_testing();
