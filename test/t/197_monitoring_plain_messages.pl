# In an administrator's daily work, errors and the server log say which server is meant, and contain no
# secret.  DROP DATABASE waits for its database's leader, as other writes do.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use RaftShorthand qw(run error error_of log_of);
use Test::More;

# With log_statement, the server log has all that the members send to each other.
my $cluster = RaftDatabases->new(settings => { log_statement => 'all' });
my $leader  = $cluster->start;
my ($follower, $other) = $cluster->others($leader);

# --- functions that only the leader can execute ---

foreach my $call ("raft_remove_node('$other')", "raft_alter_node('$other', kind => 'learner')")
{
	my $error = error_of($follower, "SELECT $call", dbname => 'postgres');

	is( "$error->{C} " . ($error->{D} // ''),
		qq{25006 The leader is node "$leader".},
		"$call on a follower names the leader");
}

# --- the proof of membership ---

like(
	error($follower, "SELECT raft_transfer_leadership('nobody')"),
	qr/has no node "nobody"/,
	'a switchover through a follower fails on the leader');
like(log_of($leader), qr/STATEMENT: .*transfer_for_member/, 'the leader logs the failed statement');
unlike(log_of($leader), qr/'[0-9a-f]{64}'/, 'the server log has no proof of membership');

# --- DROP DATABASE ---

# The main group has its leader, but this database has none yet, as just after a failover.
run($leader, 'CREATE DATABASE shop');
$cluster->settle;
run($_, 'SELECT raft_stop()', 'shop') foreach $follower, $other;
$cluster->wait_until(
	'shop to lose its leader',
	sub {
		($cluster->value($leader, 'SELECT role FROM raft_state()', dbname => 'shop') // '') =~
		  /follower|candidate/;
	});

my $client = $cluster->client($leader, dbname => 'postgres');

$client->send_query('DROP DATABASE shop');
$cluster->wait_for($leader,
	q{SELECT count(*) FROM pg_stat_activity WHERE query ^@ 'DROP DATABASE' AND (state = 'idle' OR wait_event_type = 'Extension')}
);

# While that node starts, its server must not seem fit to lead all groups.
my $stop    = RaftInjection->new($cluster, $follower);
my $starter = $cluster->client($follower, dbname => 'shop');

$stop->set('opened', 'wait');
$starter->send_query('SELECT raft_start()');
$stop->wait_reached('opened');
run($leader, 'SELECT pg_sleep(2)');
$stop->clear('opened');
$starter->answer;
$starter->close;
is(RaftDatabases::describe($client->answer),
	'ok', 'DROP DATABASE waits until its database has a leader');
$cluster->settle;

# --- a node is removed ---

$leader = $cluster->leader;
($follower, $other) = $cluster->others($leader);

my $from = -s $cluster->node($leader)->logfile;

run($leader, "SELECT raft_remove_node('$other')", 'postgres');
$cluster->wait_logged($leader, qr/stream to Raft node "$other" ended/, $from);
like(
	log_of($leader),
	qr/Raft node "$other" was removed from the group/,
	'the leader logs that a node was removed');
unlike(
	log_of($leader),
	qr/group of this database has stopped/,
	'the leader does not log that its own group has stopped');

# --- two members are down ---

$cluster->halt($leader, $follower);
$cluster->empty($other);
$cluster->start_again($other);
ok( $cluster->in_database(
		postgres =>
		  sub { $cluster->waits($other, qr/(?:Node "[$leader$follower]": connection.*){2}/) }),
	'a server that waits for two members says for each why it cannot be reached');

done_testing();
