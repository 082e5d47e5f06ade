# Plain libpq finds the leader: every other node reports its sessions as read-only, from the first
# message on.  A session learns of a new leader with its next statement.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;

$cluster->define(
	q{
	CREATE ROLE app LOGIN;
	GRANT EXECUTE ON FUNCTION raft_propose(text, interval, uuid) TO app;
	GRANT ALL ON commands TO app;
	CREATE TABLE scratch (word text);
	GRANT ALL ON scratch TO app});
$cluster->node($_)->safe_psql('postgres', 'CREATE DATABASE other') foreach $cluster->names;

sub found
{
	my ($wanted, $user) = (@_, 'app');
	return $cluster->found_by_libpq([ $cluster->names ], "target_session_attrs=$wanted user=$user");
}

sub app { my ($name, %options) = @_; return $cluster->client($name, user => 'app', %options); }

sub default_of { my ($client) = @_; return $client->{parameters}{default_transaction_read_only}; }

# The SQLSTATE, or "" if there was no error.
sub code { return RaftClient::code_of($_[0]->query($_[1])); }

# --- connections ---

is(found('read-write'), $leader, 'psql finds the leader among three servers');
isnt(found('read-only'), $leader, 'psql finds a follower to read from');
is(found('read-write', scalar getpwuid $<),
	$leader, 'a superuser finds the leader among three servers');

my ($follower, $third) = $cluster->others($leader);
my $here  = app($leader);
my $there = app($follower);
my $admin = $cluster->client($follower);
is(default_of($here),  'off', 'the leader reports its sessions as writable');
is(default_of($there), 'on',  'a follower reports its sessions as read-only');
is(default_of(app($follower, dbname => 'other')),
	'off', "a database without a group is not read-only on a follower's server");
is(default_of(app($follower, options => '-c default_transaction_read_only=off')),
	'on', 'a follower reports a session as read-only although its options say otherwise');
$cluster->value($leader, 'ALTER ROLE app SET default_transaction_read_only = on');
is(default_of(app($leader)), 'on', 'a role can be read-only on the leader, too');
$cluster->value($leader, 'ALTER ROLE app RESET default_transaction_read_only');

# --- what sessions of a follower may do ---

is(code($there, q{INSERT INTO scratch VALUES ('x')}), '25006', 'an ordinary session cannot write');
is(code($there, 'SELECT count(*) FROM scratch'), '', 'an ordinary session can read on a follower');
unlike($there->query(q{SELECT raft_propose('from a follower'::text)})->{error}{M} // '',
	qr/read-only/, 'raft_propose() on a follower is not refused as read-only');
is(code($there, 'SET default_transaction_read_only = off'),
	'', 'a session on a follower may set default_transaction_read_only');
is(code($there, q{INSERT INTO scratch VALUES ('x')}),
	'25006', 'a session that overrides read-only mode writes no replicated table on a follower');
is(code($there, 'TRUNCATE commands'),
	'25006', 'a session that overrides read-only mode cannot truncate on a follower');
is(code($there, 'RESET default_transaction_read_only; SELECT 1'),
	'', 'a session on a follower can take its override of read-only mode back');
is(code($there, q{INSERT INTO scratch VALUES ('x')}),
	'25006', "a follower's session is read-only again after it takes its override back");
is($admin->value('SHOW transaction_read_only'),
	'on', 'drivers that ask by SHOW get the same answer as a superuser');
is(code($admin, q{INSERT INTO scratch VALUES ('x')}),
	'25006', 'a superuser cannot write on a follower');

# --- another leader ---

my $writer = app($leader);
is(code($writer, q{BEGIN; INSERT INTO scratch VALUES ('late')}),
	'', 'a session of the leader writes');
is($cluster->value($leader, "SELECT leader FROM raft_transfer_leadership('$follower')"),
	$follower, 'another node becomes leader');
is($cluster->wait_leader, $follower, 'all nodes know the new leader after a switchover');
is(code($writer, 'COMMIT'),
	'25006', 'a transaction that has written on a former leader cannot commit');
$cluster->catch_up;
is($cluster->value($leader, 'SELECT count(*) FROM scratch'),
	0, 'a transaction that a switchover has overtaken has no effect');

is(code($there, q{INSERT INTO scratch VALUES ('y')}),
	'', 'sessions of the new leader can write, without a new connection');
is(default_of($there), 'off', 'sessions of the new leader are told that they can write');
is(code($here, q{INSERT INTO scratch VALUES ('y')}),
	'25006', 'sessions of the former leader cannot write');
is(default_of($here), 'on', 'sessions of the former leader are told that they are read-only');
is(code($here, q{BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO scratch VALUES ('y')}),
	'25006', 'a session of the former leader cannot write at any isolation level');
is(found('read-write'), $follower, 'psql finds the new leader');

# --- a leader that dies ---

$cluster->kill9($follower);
my $next = $cluster->wait_leader($leader, $third);
$cluster->start_again($follower);
is(default_of(app($follower)),
	'on', 'a server that comes back reports its sessions as read-only at once');

# --- nodes that are stopped, and marks of others ---

my $worker = $cluster->worker($follower, 'node');
kill 'STOP', $worker;
$cluster->value($follower, 'SELECT raft_stop()');
is(code(app($follower), q{INSERT INTO scratch VALUES ('z')}),
	'25006', 'a node whose workers are still exiting refuses a write as read-only');
kill 'CONT', $worker;
$cluster->wait_until('its exit', sub { !RaftProcesses::alive($worker) });
is(default_of(app($follower)), 'on', 'the database of a stopped node remains read-only');
is(code(app($follower), q{INSERT INTO scratch VALUES ('z')}),
	'25006', 'a stopped node refuses a write as read-only');
$cluster->value($follower, 'SELECT raft_start()');
is($cluster->wait_leader, $next, 'a stopped node that is started again follows the leader');
$cluster->value(
	$follower, q{SET check_function_bodies = off; SELECT set_config('search_path', '', false);
	SECURITY LABEL FOR raft_pg ON DATABASE other IS 'autostart'});
is(default_of(app($follower, dbname => 'other')),
	'off', 'a database restored from the dump of another one is an ordinary one');

done_testing();
