# Members come and go while clients propose: a fourth joins, becomes a learner and a voter again, and
# a follower is removed.
#
# Not the README's set-up, because it changes members by SQL, not by raft_pg.members.

use strict;
use warnings;

use RaftCluster;
use RaftLoad;
use RaftShorthand qw(error_of);
use Test::More;

my $cluster = RaftCluster->new(nodes => [qw(a b c)], spares => [qw(d)]);
my $leader  = $cluster->start;
my ($follower, $third) = $cluster->others($leader);

sub voters
{
	my ($name) = @_;
	return $cluster->value($name,
		"SELECT string_agg(node, ' ' ORDER BY node) FROM raft.members WHERE kind = 'voter'") // '';
}

# --- what cannot be ---

is(error_of($leader, "SELECT raft_remove_node('nobody')")->{C},
	'42704', 'raft_remove_node() refuses a name that no member has');
is(error_of($leader, "BEGIN; SELECT raft_remove_node('$third')")->{C},
	'25001', 'raft_remove_node() is refused in a transaction block');
my $error =
  error_of($leader, "SELECT raft_alter_node('$third', '" . $cluster->conninfo($follower) . "')");
like(
	$error->{M},
	qr/does not lead to node "$third"/,
	'an address that leads to another node is refused');
like(
	$error->{D},
	qr/is node "$follower"/,
	'the refusal of an address names the node that it leads to');
is($cluster->state($leader)->{change}, undef, 'a refused change leaves the members as they were');

# --- a fourth ---

my $load = RaftLoad->start($cluster, clients => 2, names => [qw(a b c d)]);
ok($load->wait_progress(20), 'clients propose before the members change');
$cluster->start_spares('d');
$cluster->define('CREATE ROLE courier LOGIN REPLICATION');
(my $join_to = $cluster->conninfo($follower)) =~ s/user=\S+/user=courier/;
$error = error_of('d', "SELECT raft_join('d', '$join_to')");
is($error->{C}, '42501', 'adding a member needs a privilege');
like(
	$error->{H},
	qr/GRANT EXECUTE ON FUNCTION raft.admit/,
	'the refusal of a join names the privilege that it needs');
$cluster->define('GRANT EXECUTE ON FUNCTION raft.admit TO courier');
$error = error_of('d', "SELECT raft_join('$third', '$join_to')");
is($error->{C}, '42710', 'a server cannot join under the name of a running member');
$error = error_of('d',
	"SELECT raft_join('d', '$join_to', conninfo => '" . $cluster->conninfo($third) . "')");
like(
	$error->{M},
	qr/leads to another database/,
	'a server cannot join with an address that leads to another database');
is(voters($leader), 'a b c', 'a refused change leaves the members as they were');
$cluster->node('d')->safe_psql('postgres', "SELECT raft_join('d', '$join_to')");
$cluster->eventually('a new server joins by one call, at a follower',
	sub { voters($leader) eq 'a b c d' });
$cluster->set_names(qw(a b c d));
$cluster->eventually(
	'no change is pending after a server has joined',
	sub {
		!grep { defined $cluster->state($_)->{change} } $cluster->names;
	});
ok($load->wait_progress(20), 'clients continue after a server has joined');
is($cluster->value('d', 'SELECT log_id FROM raft.node'),
	undef, 'a node that has joined forgets the id that was given to its log');

# --- a change that has to wait ---

is(error_of($leader, "SELECT raft_alter_node('d', kind => 'learner')")->{M},
	undef, 'a voter becomes a learner');
is(voters($leader), 'a b c', 'a learner is not among the voters');
$cluster->node('d')->stop;
ok($load->wait_progress(20), 'clients continue while a learner is away');
$cluster->becomes(
	$leader, q{SELECT flush_lag > 2 * current_setting('raft_pg.election_timeout')::interval
				FROM pg_stat_raft_replication WHERE node = 'd'}, 't', 'the leader sees that a learner lags');
$error = error_of($leader, "SELECT raft_alter_node('d', kind => 'voter', timeout => '1s')");
is($error->{C}, '57014', 'the promotion of a learner that has not caught up ends at its timeout');
like(
	$error->{D},
	qr/node "d" joins and is missing \d+ entries/,
	'the error of that promotion says how many entries the learner does not have');
like(
	$cluster->state($leader)->{change},
	qr/node "d" joins/,
	'raft_state() shows a pending promotion');
$cluster->node('d')->start;
$cluster->eventually('a promotion completes although its caller has timed out',
	sub { voters($leader) eq 'a b c d' });

# --- one leaves ---

is(error_of($leader, "SELECT raft_remove_node('$third')")->{M}, undef, 'a follower is removed');
is( voters($leader),
	join(' ', grep { $_ ne $third } qw(a b c d)),
	'a removed follower is no member any more');
ok($cluster->wait_state($third, state => 'removed'),
	'a removed node stops by itself, and says why');
$error = error_of($third, 'SELECT raft_start()');
is($error->{C}, '55000', 'a removed node cannot be started again');
like($error->{H}, qr/Join again/, 'the error on a removed node says how it can join again');
is( error_of($third, "SELECT raft_propose('x'::text)")->{M},
	qq(node "$third" was removed from its Raft group),
	'the clients of a removed node are told that it was removed');
$cluster->node($third)->restart;
is($cluster->state($third)->{state},
	'removed', 'a removed node stays removed after a restart of its server');
my ($code, $out, $stderr) = $cluster->node($third)->psql('postgres', 'SELECT raft_leave()');
is($stderr, '', 'a removed node can leave without a warning');
$cluster->set_names(grep { $_ ne $third } qw(a b c d));
ok($load->wait_progress(20), 'clients continue after a follower was removed');

# --- all the commands ---

my $history = $load->stop;
ok($cluster->wait_same_state, 'the members hold the same');
RaftLoad::check($cluster, $history);

done_testing();
