# doc/examples/citus.sql announces leaders, never splits a transaction that it recovers, and ends the
# shard moves of a former leader.  Tables and functions stand in for those of Citus, and the script
# does what its sessions would.

use strict;
use warnings;

use File::Basename qw(dirname);
use FindBin;
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftPreload;
use Test::More;

# as doc/concepts/citus.md says; the members must still reach followers
$ENV{PGTARGETSESSIONATTRS} = 'read-write';

my %options = (
	database => 'postgres',
	settings => {
		shared_preload_libraries  => 'citus, raft_pg',
		dynamic_library_path      => dirname(RaftPreload::compile_module('citus')) . ':$libdir',
		max_prepared_transactions => 10,
		wal_level                 => 'logical',
		'citus.node_conninfo'     => '',
		search_path               => 'public, raft_citus' });
my $coordinator = RaftDatabases->new(%options);
my $worker      = RaftDatabases->new(%options, nodes => ['d']);
my @groups      = ($coordinator, $worker);

foreach my $group (@groups)
{
	$group->node($_)->append_conf('pg_hba.conf', 'host all ' . getpwuid($<) . ' 127.0.0.1/32 trust')
	  foreach $group->names;
}
$_->start foreach @groups;

$worker->node('d')->append_conf('postgresql.conf', "citus.recover_2pc_interval = 1\nwork_mem = 5MB");
$worker->node('d')->reload;
$worker->wait_for(d => q{SELECT current_setting('work_mem') = '5MB'});
is($worker->value(d => "SHOW citus.$_"), -1, "citus.$_ is off, whatever the configuration says")
  foreach qw(recover_2pc_interval defer_shard_delete_interval);

# Returns a group's row of raft_citus.groups.
sub row_of
{
	my ($id) = @_;
	my @nodes = map { $groups[$id]->node($_) } $groups[$id]->names;

	return sprintf "($id, '%s', '%s')", join(',', map { $_->host } @nodes),
	  join(',', map { $_->port } @nodes);
}

# SQL cannot take the advisory locks of Citus's class, so those of pg_advisory_lock() stand in.
my $example =
  slurp_file("$FindBin::RealBin/../../doc/examples/citus.sql") =~ s/objsubid = 10/objsubid = 1/r;

foreach my $id (0, 1)
{
	$groups[$id]->on_leader($example);
	$groups[$id]->define(
		qq{CREATE TABLE item (name text);
		SET LOCAL search_path = raft_citus;
		INSERT INTO groups VALUES ${\ row_of(0)}, ${\ row_of(1)};
		CREATE TABLE pg_dist_local_group AS SELECT $id AS groupid;
		CREATE TABLE pg_dist_transaction (groupid int, gid text);
		CREATE TABLE pg_dist_cleanup (operation_id bigint, object_name text, node_group_id int);
		CREATE TABLE pg_dist_node AS SELECT groupid, groupid + 1 AS nodeid, 'primary' AS noderole,
			'nowhere' AS nodename, 1 AS nodeport FROM groups;
		CREATE FUNCTION citus_update_node(int, text, int, force bool, lock_cooldown int) RETURNS void
			LANGUAGE sql AS 'UPDATE pg_dist_node SET nodename = \$2, nodeport = \$3 WHERE nodeid = \$1';
		CREATE FUNCTION get_all_active_transactions()
			RETURNS TABLE (process_id int, transaction_number text)
			LANGUAGE sql AS \$\$SELECT pid, substring(application_name FROM '^[0-9]+\$') FROM pg_stat_activity\$\$;
		CREATE PROCEDURE citus_cleanup_orphaned_resources()
			LANGUAGE sql AS 'DELETE FROM pg_dist_cleanup WHERE pg_try_advisory_xact_lock(operation_id)'});
}

my $leader  = $coordinator->wait_leader;
my $recover = 'SELECT raft_citus.recover(0, 1)';
my $number  = 0;

# Writes a row in both groups, and prepares on the worker.  Returns the coordinator's session, which
# has yet to commit.
sub prepare
{
	my ($name, $session) = @_;

	$session //= $coordinator->client($leader);
	my $gid   = join '_', 'citus_0', $session->value('SELECT pg_backend_pid()'), ++$number, 0;
	my $write = "BEGIN; INSERT INTO item VALUES ('$name')";

	$session->value(
		"$write; SET LOCAL application_name = $number;
		INSERT INTO raft_citus.pg_dist_transaction VALUES (1, '$gid')");
	$worker->execute('d', "$write; PREPARE TRANSACTION '$gid'");
	return $session;
}

my $items = q{SELECT concat(string_agg(name, ' ' ORDER BY name), ', ',
	(SELECT count(*) FROM pg_prepared_xacts), ' prepared') FROM item};

# --- recovery ---

my $session = prepare('committed');
$session->value('COMMIT');
prepare('aborted', $session)->value('ROLLBACK');
prepare('running', $session);
$coordinator->execute($leader, $recover);
is( $worker->value('d', $items),
	'committed, 1 prepared',
	'recovery decides the ended transactions of a session, and leaves its running one alone');
is($coordinator->value($leader, 'SELECT count(*) FROM raft_citus.pg_dist_transaction'),
	0, 'recovery forgets a decision that it has carried out');

my ($follower) = $coordinator->others($leader);
like(
	$coordinator->outcome($follower, $recover),
	qr/^25006: this node does not lead/,
	'a follower refuses to recover');
like(
	$worker->outcome('d', $recover),
	qr/this is not group 0/,
	'a group refuses to recover the transactions of another');

my $impatient = "SET raft_pg.wait_timeout = '100ms'";
$coordinator->pause($_) foreach $coordinator->others($leader);
note RaftDatabases::describe($session->query("$impatient; COMMIT"));
note $coordinator->outcome($leader, "$impatient; $recover");
is( $worker->value('d', $items),
	'committed, 1 prepared',
	'recovery does not roll back while the outcome on the coordinator is unknown');
$coordinator->resume($_) foreach $coordinator->others($leader);
$coordinator->on_leader($recover);
$leader = $coordinator->wait_leader;
is( $worker->value('d', $items),
	$coordinator->value($leader, $items),
	"recovery gives the worker the coordinator's outcome once that is known");

# --- a failover ---

$_->define('DELETE FROM item') foreach @groups;
$coordinator->define(
	q{INSERT INTO raft_citus.pg_dist_cleanup VALUES (1);
	ALTER DATABASE postgres SET raft_pg.on_leader_change = 'raft_citus.maintain'});
prepare('decided')->value('COMMIT');
$session = prepare('undecided');

my $former  = $leader;
my $sleeper = $coordinator->client($former);

# The frozen server goes first, so that each connection to its group must give up on it.
$coordinator->set_names($former, $coordinator->others($former));
$_->define(
	'DELETE FROM raft_citus.groups WHERE groupid = 0;
	INSERT INTO raft_citus.groups VALUES ' . row_of(0)) foreach @groups;
$sleeper->value($impatient);
$coordinator->pause($former);
$leader = $coordinator->wait_leader($coordinator->others($former));

my $address = q{SELECT nodename || ':' || nodeport FROM raft_citus.pg_dist_node WHERE groupid = };
$coordinator->becomes(
	[$leader], "$address 0",
	'127.0.0.1:' . $coordinator->node($leader)->port,
	'a new leader announces itself');
$worker->becomes(
	['d'], $items,
	'decided, 0 prepared',
	'a new leader recovers the transactions of its predecessor');
$coordinator->becomes(
	[$leader], 'SELECT count(*) FROM raft_citus.pg_dist_cleanup',
	0,         'a new leader cleans up after shard moves');

# The former leader stays cut off, and so does not learn of its successor's transaction.
prepare('later')->value('COMMIT');
$coordinator->pause($_) foreach $coordinator->others($former);
$sleeper->send_query($recover);
$coordinator->resume($former);
note RaftDatabases::describe($sleeper->answer);
is( $worker->value('d', $items),
	'decided, 1 prepared',
	'a former leader that wakes from a freeze does not roll back for its successor');
$coordinator->resume($_) foreach $coordinator->others($former);

$leader = $coordinator->wait_leader;
($follower) = $coordinator->others($leader);
$coordinator->wait_until('a late call',
	sub { $coordinator->outcome($follower, 'SELECT raft_citus.maintain(true, 1)') eq 'ok' });
$leader = $coordinator->wait_leader;
is( $coordinator->value($leader, "$address 0"),
	'127.0.0.1:' . $coordinator->node($leader)->port,
	'a late call on a node that does not lead announces the real leader');

$worker->on_leader('SELECT raft_citus.maintain()');
is( $coordinator->value($leader, "$address 1"),
	'127.0.0.1:' . $worker->node('d')->port,
	'the leader of a worker announces itself to the coordinator');

# --- shard moves ---

my $slots = q{SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots};

# Begins a move whose source is this node.  Returns its session.
sub begin_move
{
	my ($operation, $id, $source) = @_;
	my $mover = $coordinator->client($leader);
	my $slot  = "citus_shard_move_slot_$operation";

	$mover->run("SELECT pg_advisory_lock($operation)",
		"INSERT INTO raft_citus.pg_dist_cleanup VALUES ($operation, '$slot', $id)");
	$groups[$id]
	  ->execute($source, "SELECT pg_create_logical_replication_slot('$slot', 'pgoutput')");
	return $mover;
}

my $mover = begin_move(2**32 + 2, 1, 'd');
my $other = begin_move(3,         0, $leader);
$worker->execute('d', "SELECT pg_create_logical_replication_slot('$_', 'pgoutput')")
  foreach qw(citus_shard_split_slot_1 audit);
$worker->on_leader('SELECT raft_citus.maintain()');
is($mover->value('SELECT 1'), 1, 'a move goes on while its source keeps its address');
is( $worker->value('d', $slots),
	'audit citus_shard_move_slot_4294967298',
	'a leader drops only those slots of moves that Citus has forgotten');

$coordinator->define('UPDATE raft_citus.pg_dist_node SET nodeport = 1 WHERE groupid = 1');
$worker->on_leader('SELECT raft_citus.maintain()');
$coordinator->becomes(
	[$leader], q{SELECT array_agg(objid) FROM pg_locks WHERE locktype = 'advisory'},
	'{3}',     "a new address of a group ends that group's moves, and no others");

like(
	$coordinator->outcome($leader, 'SELECT raft_citus.maintain(false)'),
	qr/^55006: the slot of a shard move awaits/,
	'a node that has ceased to lead wants another call while Citus still knows its slot');
$former = $leader;
$coordinator->crash($former);
$coordinator->wait_leader($coordinator->others($former));
$coordinator->start_again($former);
$coordinator->becomes([$former], 'SELECT count(*) FROM pg_replication_slots',
	0, 'a former leader drops the slot of a move when it returns');

done_testing();
