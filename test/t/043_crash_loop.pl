# A group that crashes the server repeatedly is restarted after growing delays, so that the server
# and its other databases stay up for longer each time; raft_start() starts it at once.  After a
# client's crash, or when a server was killed from outside, its groups are started without a delay.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a']);
my $node    = $cluster->node('a');
$cluster->start_servers;
$cluster->create_state;
$node->safe_psql('postgres', 'SELECT raft_start()');

sub worker { return $cluster->worker('a', 'node')  // 0; }
sub error  { return $cluster->state('a')->{reason} // ''; }

# Kills the node worker soon after its start, as a bug might, or else a client's backend.  Waits until
# the server accepts connections again.
sub crash
{
	my ($of_client) = @_;
	my $pid         = $cluster->wait_until('the node worker', \&worker) or return 0;
	my $backend     = $cluster->client('a');
	my $victim      = $cluster->client('a');

	kill 'KILL', $of_client ? $victim->value('SELECT pg_backend_pid()') : $pid;

	# a crash terminates every backend
	$cluster->wait_until('the crash', sub { $backend->query('SELECT 1')->{lost} });
	return $cluster->wait_for('a', 'SELECT 1');
}

foreach my $round (1 .. 2)
{
	ok(crash(), "the server recovers from crash $round");
	ok( $cluster->wait_state('a', role => 'leader'),
		'a group starts at once after its first two crashes');
}

my @pauses;
foreach my $round (3 .. 4)
{
	ok(crash(), "the server recovers from further crash $round");
	$cluster->eventually(
		'raft_state() reports a pause from the third crash in a row on',
		sub {
			error() =~ /the server has crashed $round times.*delay of (\d+) s/ && push @pauses, $1;
		});
	is(worker(), 0, 'no worker runs in the pause of a crash loop');
	is($cluster->state('a')->{state},
		'starting', 'the state of a group in the pause of a crash loop is "starting"');
}
cmp_ok($pauses[1], '>', $pauses[0], 'the pauses of a crash loop grow');
like(
	PostgreSQL::Test::Utils::slurp_file($node->logfile),
	qr/WARNING: .*delaying the start of the Raft group of database "postgres" by $pauses[1] s/,
	'the server log reports the pause of a crash loop');

# --- raft_start() resets the delay ---

ok(crash(), 'crash 5, after the pause has passed');
$cluster->wait_until('the pause', sub { error() =~ /crashed 5 times/ });
is(worker(), 0, 'no worker runs in the pause after the fifth crash');
$node->safe_psql('postgres', 'SELECT raft_start()');
ok( $cluster->wait_until(
		'the group',
		sub { ($cluster->state('a')->{role} // '') eq 'leader' },
		timeout => 15),
	'raft_start() ends the pause of a crash loop');
is(error(), '', 'raft_state() no longer reports a crash loop that raft_start() has ended');
ok(crash(), 'the server recovers from a crash after raft_start()');
ok( $cluster->wait_state('a', role => 'leader'),
	'the first crash after raft_start() causes no pause');

# --- not the group's fault ---

my $from = -s $node->logfile;
crash('of a client') foreach 1 .. 4;
$cluster->wait_until('the worker', \&worker);
unlike(
	PostgreSQL::Test::Utils::slurp_file($node->logfile, $from),
	qr/delaying the start/,
	"crashes of clients' backends cause no pause");

foreach my $round (1 .. 4)
{
	$cluster->kill9('a');
	$cluster->start_again('a');
	$cluster->wait_until('the worker', \&worker);
}
ok($cluster->wait_state('a', role => 'leader'),
	'a server that was killed from outside starts its group');
unlike(error(), qr/crashed/, 'a server that was killed from outside starts without a pause');
ok($cluster->propose('a', 'after all of that'), 'the group takes commands');

done_testing();
