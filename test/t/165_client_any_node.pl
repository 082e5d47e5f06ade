# Clients can propose and read on any node.  A follower passes commands to the leader, and
# one that is retried elsewhere is applied once.  raft_barrier() and raft_pg.linearizable_reads
# make a follower's tables as recent as the leader's.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	reuse_sessions => 1,
	proxy          => 1,
	settings       => { 'raft_pg.max_apply_delay' => -1 });
my $leader = $cluster->start;
my ($follower, $other) = $cluster->others($leader);

sub count_of
{
	my ($name, $command) = @_;
	return $cluster->value($name, "SELECT count(*) FROM commands WHERE command = '$command'");
}

# --- proposals ---

my $index = $cluster->value($follower, q{SELECT raft_propose('from a follower'::text)});
ok($index, 'a follower takes a command');
is(count_of($follower, 'from a follower'),
	1, 'a follower has applied a command when it answers its proposer');
is( $cluster->value($leader,   "SELECT node_id FROM raft.log WHERE index = $index"),
	$cluster->value($follower, 'SELECT node_id FROM raft.node'),
	'raft.log names the follower that has taken a command');
my $error =
  $cluster->client($follower)->query(q{SELECT raft_alter_system('work_mem', '5MB')})->{error};
is($error->{C}, '25006', 'a follower refuses a call that it cannot pass on');
like($error->{D}, qr/"$leader"/,           'the error names the leader');
like($error->{H}, qr/host=\S+ .*port=\d+/, "a follower's refusal gives the leader's address");
unlike($error->{H}, qr/user=|sslmode=/,
	"a follower's refusal does not tell how the members log in");
ok($cluster->value($follower, q{SELECT raft_set_apply('apply_command')}),
	'other entries are passed on, too');

# --- the group ---

$leader = $cluster->wait_leader;
($follower, $other) = $cluster->others($leader);
is($cluster->value($follower, "SELECT leader FROM raft_transfer_leadership('$other')"),
	$other, 'the leadership is transferred from anywhere');
$cluster->value($follower, "SELECT raft_alter_node('$leader', kind => 'learner')");
is($cluster->value($follower, "SELECT kind FROM raft.members WHERE node = '$leader'"),
	'learner', 'the members are changed from anywhere');
is($cluster->client($follower)->query("SELECT raft_remove_node('nobody')")->{error}{C},
	'42704', "a follower returns the leader's error for a call that it has passed on");
$cluster->value($follower, "SELECT raft_alter_node('$leader', kind => 'voter')");
$cluster->define('CREATE ROLE watcher LOGIN IN ROLE pg_monitor');
is( $cluster->value(
		$_,
		'SELECT count(*) FROM raft_verify() WHERE equal AND table_name = $$public.commands$$',
		user => 'watcher'),
	3,
	"$_ compares the tables of all members") foreach $cluster->names;

# --- requests ---

$leader = $cluster->wait_leader;
($follower, $other) = $cluster->others($leader);
my $id = '11111111-0000-0000-0000-000000000001';
$index = $cluster->value($follower, "SELECT raft_propose('once'::text, request_id => '$id')");
ok($cluster->kill9($leader), 'the leader dies after a request');
is($cluster->value($other, "SELECT raft_propose('once'::text, request_id => '$id')"),
	$index, 'a retry elsewhere gets the first index');
is(count_of($other, 'once'), 1, 'a command that is retried on another node is applied once');
is($cluster->value($follower, "SELECT raft_resolve_request('$id')"),
	'committed', 'the node that took the first attempt knows its outcome');
$cluster->start_again($leader);
$leader = $cluster->wait_leader;
($follower, $other) = $cluster->others($leader);
ok($cluster->wait_same_state, 'all three nodes have the same rows');

# --- reads ---

my $blocker = $cluster->client($follower);
$blocker->query('BEGIN');
$blocker->query('LOCK TABLE commands IN SHARE MODE');
$cluster->value($leader, q{SELECT raft_propose('new'::text)});
is(count_of($follower, 'new'), 0, 'a follower is behind');
my $reader    = $cluster->client($follower);
my $automatic = $cluster->client($follower);
$automatic->query('SET raft_pg.linearizable_reads = on');
$reader->send_query('SELECT raft_barrier()');
$automatic->send_query(q{SELECT count(*) FROM commands WHERE command = 'new'});
$cluster->becomes($follower,
	q{SELECT count(*) FROM pg_stat_raft_sessions WHERE waiting_for = 'applier'},
	2, "linearizable reads wait for a follower's applier");
$blocker->query('ROLLBACK');
ok($reader->answer->{rows}, 'a linearizable read returns once what is committed is applied');
is($reader->query(q{SELECT count(*) FROM commands WHERE command = 'new'})->{rows}[0][0],
	1, 'the statement after raft_barrier() sees what was committed');
is($automatic->answer->{rows}[0][0],
	1, 'with raft_pg.linearizable_reads, a statement sees what was committed');

$cluster->proxy->cut([$leader], [ $follower, $other ]);
$error = $cluster->client($leader)->query(q{SELECT raft_barrier('1 s')})->{error};
is($error->{C}, '57P03', 'a leader that is cut off cannot know what is committed');
$cluster->proxy->heal([$leader], [ $follower, $other ]);

# --- a node removes itself ---

$leader = $cluster->wait_leader;
($follower, $other) = $cluster->others($leader);
is($cluster->client($follower)->query("SELECT raft_remove_node('$follower')")->{error},
	undef, 'a follower can have itself removed');
is($cluster->value($leader, 'SELECT count(*) FROM raft.members'),
	2, 'a follower that has removed itself is no member any more');

done_testing();
