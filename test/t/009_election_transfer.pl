# Leadership is transferred by raft_transfer_leadership(), and before the leader's server stops.  Both
# happen while no election can begin by itself: all timeouts are longer than this script waits.
#
# The long form has more load.

use strict;
use warnings;

use RaftCluster;
use RaftLoad;
use RaftShorthand qw(configure error_of);
use Test::More;

my $cluster = RaftCluster->new(no_observers => 1, settings => { 'raft_pg.max_replay_lag' => '1s' });
my $leader  = $cluster->start;

my ($next, $third) = $cluster->others($leader);

# --- what is refused ---

is(error_of($leader, "SELECT raft_transfer_leadership('nobody')")->{C},
	'42704', 'leadership cannot be transferred to a name that is no member');
$cluster->node($third)->stop('fast');
like(
	join(' ', @{ error_of($leader, "SELECT raft_transfer_leadership('$third', '2s')") }{qw(C D)}),
	qr/^57014 .*Node "$third" does not answer/,
	'a transfer to a node that stays down ends at its timeout');
is($cluster->state($leader)->{role}, 'leader',
	'a leader keeps leading when its transfer times out');
$cluster->node($third)->start;
like($cluster->value($leader, "SELECT leader FROM raft_transfer_leadership('$third')") // 'nobody',
	qr/^$third$/, 'a transfer succeeds once its successor has started');
is($cluster->wait_leader, $third,
	'a node that returns in time gets the leadership that was to be transferred');

# --- without timeouts ---

# in this order: each heartbeat gives the others a new election timeout
my $progress = $ENV{RAFT_LONG} ? 50 : 8;
my $load     = RaftLoad->start($cluster, clients => $ENV{RAFT_LONG} ? 4 : 2);
configure($_, 'raft_pg.election_timeout', '10min') foreach $cluster->names;
ok($load->wait_progress($progress), 'clients propose before the transfers');
configure($_, 'raft_pg.heartbeat_interval', '1min') foreach $cluster->names;

$leader = $third;
foreach my $successor ($cluster->others($leader))
{
	my $client = $cluster->client($leader);
	my $row =
	  $client->query("SELECT leader, term FROM raft_transfer_leadership('$successor')")->{rows}[0];
	$client->close;
	is($row->[0], $successor, "$leader transfers the leadership to $successor");
	is($cluster->state($successor)->{term},
		$row->[1], 'the successor leads in the term that raft_transfer_leadership() has returned');
	ok($load->wait_progress($progress), 'clients continue after a transfer to a named node');
	$leader = $successor;
}
$next = $cluster->value($leader, 'SELECT leader FROM raft_transfer_leadership()');
ok($next && $next ne $leader,       'without a name, some other node leads');
ok($load->wait_progress($progress), 'clients continue after a transfer without a name');

$leader = $next;
$cluster->node($leader)->stop('fast');
ok($load->wait_progress($progress), 'the server of the leader is stopped, and clients continue');
$next = $cluster->wait_leader($cluster->others($leader));
ok($next, 'a leader transfers the leadership when its server stops, without an election timeout');

$cluster->node($leader)->start;
configure($_, 'raft_pg.heartbeat_interval', '80ms')  foreach $cluster->names;
configure($_, 'raft_pg.election_timeout',   '400ms') foreach $cluster->names;

# --- a smart shutdown ---

$leader = $cluster->wait_leader;
my $operator = $cluster->client($leader);
kill 'TERM', $cluster->node($leader)->{_pid};
$cluster->wait_until('a successor', sub { $operator->value('SELECT raft_is_leader()') eq 'f' });

# Clients that propose on this server can go on, and it would wait for them.
$operator->run(
	q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name ^@ 'load '});
$operator->close;
$cluster->node($leader)->stop('smart', fail_ok => 1);
ok( !-e $cluster->node($leader)->data_dir . '/postmaster.pid' && $load->wait_progress($progress),
	'a smart shutdown does not wait for the other members, and clients continue');
$cluster->node($leader)->start;

my $history = $load->stop;
ok($cluster->wait_same_state, 'all three nodes have the same rows');
RaftLoad::check($cluster, $history);

# --- the worker ends, and nobody is there ---

$leader = $cluster->wait_leader;
$cluster->pause($_) foreach $cluster->others($leader);
is($cluster->value($leader, 'SELECT raft_stop()'),
	't', 'a leader stops also if nobody can take over');
$cluster->resume($_) foreach $cluster->others($leader);

done_testing();
