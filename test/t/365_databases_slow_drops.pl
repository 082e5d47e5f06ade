# A DROP DATABASE that takes long holds up no other database, and one that follows an interrupted
# CREATE DATABASE succeeds.  A stopped checkpointer stands in for a long checkpoint.
#
# The long form also waits for the time after which a leader would transfer the leadership.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use Test::More;

my $cluster      = RaftDatabases->new(database => 'postgres');
my $leader       = $cluster->start;
my @followers    = $cluster->others($leader);
my $stop         = RaftInjection->new($cluster, $leader);
my %checkpointer = map {
	$_ =>
	  $cluster->value($_, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'})
} $cluster->names;

END { kill 'CONT', values %checkpointer; }

sub dev { return $cluster->outcome($leader, $_[0], user => 'dev'); }

# Waits until a process of this server has a wait event that matches the pattern.
sub wait_event
{
	my ($name, $pattern) = @_;

	return $cluster->wait_for($name,
		"SELECT count(*) FROM pg_stat_activity WHERE wait_event ~ '$pattern'");
}

$cluster->execute($leader, 'CREATE ROLE dev LOGIN CREATEDB; CREATE ROLE guest');
dev('CREATE DATABASE archive');
$cluster->settle;
$cluster->execute($leader, q{ALTER ROLE guest IN DATABASE archive SET work_mem = '1MB'});

# --- all servers are slow, and then only the followers ---

my $dropping = $cluster->client($leader, user => 'dev', ordinary => 1);

$dropping->query('SET raft_pg.wait_timeout = 0');
kill 'STOP', values %checkpointer;
$dropping->send_query('DROP DATABASE archive');
wait_event($_, '^Checkpoint(Start|Done)') foreach @followers;
is(dev('CREATE DATABASE shop'), 'ok', 'a database is created while another is being dropped')
  or die;
wait_event($leader, '^Checkpoint(Start|Done)');
is($cluster->outcome($leader, 'DROP ROLE guest'),
	'ok', 'a role is dropped although it had a setting in a database that is being dropped');

if ($ENV{RAFT_LONG})
{
	kill 'CONT', $checkpointer{ $followers[0] };
	sleep 25;
	is($cluster->wait_leader, $leader,
		'a leader that is slow to drop a database does not transfer the leadership');
}
kill 'CONT', $checkpointer{$leader};
is(RaftDatabases::describe($dropping->answer),
	'ok', "DROP DATABASE does not wait for the followers' checkpoints");
is(dev('DROP DATABASE shop'), 'ok', 'a slow drop on the followers holds up no other drop');
kill 'CONT', values %checkpointer;
is($cluster->settle, '', 'slow followers drop their copies in the end');

# --- a follower learns late of a drop ---

dev('CREATE DATABASE brief');
$cluster->settle;
my %offset  = map { $_ => -s $cluster->node($_)->logfile } $leader, $followers[0];
my $behind  = $cluster->client($followers[0], dbname => 'brief');
my $applier = $cluster->value($followers[0],
	q{SELECT pid FROM pg_stat_activity WHERE application_name = 'raft_pg applier: postgres'});

kill 'STOP', $applier;
$dropping->send_query('DROP DATABASE brief WITH (FORCE)');
$cluster->wait_until(
	'a call into the dropped database',
	sub {
		$behind->value(
			qq{SELECT count(*) FROM pg_stat_raft_replication
			WHERE node = '$leader' AND last_error ~ 'does not exist'});
	});
kill 'CONT', $applier;
$dropping->answer;
$cluster->settle;
ok( !grep({ $cluster->node($_)->log_contains(qr/database \S+ does not exist/, $offset{$_}) }
		keys %offset),
	'no server logs an error if a member calls a database that has just been dropped');

# --- after an interrupted CREATE DATABASE ---

foreach my $option ('WITH (FORCE)', 'without FORCE')
{
	$stop->set('database_requested', 'error');
	$stop->set('database_drop_ends', 'wait');
	dev('CREATE DATABASE test');
	$stop->clear('database_requested');

	# The planted error has come just before the statement would wake the reconciler.
	$cluster->value($leader, q{SELECT raft.keeps_database(0)});
	$stop->wait_reached('database_drop_ends');
	$dropping->send_query('DROP DATABASE IF EXISTS test ' . $option =~ s/without.*//r);
	$cluster->wait_for($leader,
		q{SELECT count(*) FROM pg_stat_activity WHERE usename = 'dev' AND wait_event_type IN ('Lock', 'Extension')}
	);
	$stop->clear('database_drop_ends');
	is(RaftDatabases::describe($dropping->answer),
		'ok', "DROP DATABASE IF EXISTS $option succeeds after a failed CREATE DATABASE");
}

# --- the state of a copy that is about to be dropped ---

my $held = RaftInjection->new($cluster, $followers[0]);

dev('CREATE DATABASE doomed');
$cluster->settle;
$held->set('database_drop_ends', 'wait');
dev('DROP DATABASE doomed');
$held->wait_reached('database_drop_ends');
is( $cluster->value($followers[0], q{SELECT reason FROM raft.report(true) WHERE database = 'doomed'}, dbname => 'postgres'),
	'the database is being dropped',
	'a node that was stopped for a drop is not reported as one that should be started');
$held->clear('database_drop_ends');

# --- a copy leaves its group just before it would be dropped ---

my $late = RaftInjection->new($cluster, $followers[0]);

dev('CREATE DATABASE saved');
$cluster->settle;
$late->set('database_drop_begins', 'wait');
dev('DROP DATABASE saved');
$late->wait_reached('database_drop_begins');
$cluster->outcome($followers[0], "SELECT $_()", dbname => 'saved') foreach qw(raft_stop raft_leave);
$late->clear('database_drop_begins');
$cluster->becomes(
	[ $followers[0] ],
	q{SELECT count(*) FROM pg_locks JOIN pg_database ON oid = objid WHERE datname = 'saved'},
	0, 'the reconciler lets go of a copy that has left its group');
is($cluster->outcome($followers[0], 'SELECT', dbname => 'saved'),
	'ok', 'a copy that has left its group during a drop stays open');

done_testing();
