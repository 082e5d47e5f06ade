# A stream that swallows all frames, while its connection stays open, is replaced, although the
# backend at its other end never lets go.  A stream that merely has nothing to carry is kept.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	settings => {
		'fsync'                    => 'off',
		'raft_pg.connect_timeout'  => '1s',
		'raft_pg.election_timeout' => '2s' });
my $leader = $cluster->start;
my ($deaf, $other) = $cluster->others($leader);
my @stopped;

END { kill 'CONT', @stopped }

# The backends that serve streams from one node to another.
sub backends
{
	my ($from, $to) = @_;

	return split ' ', $cluster->value(
		$to, qq{SELECT string_agg(pid::text, ' ') FROM pg_stat_activity
		WHERE application_name = 'raft_pg: $from -> $to' AND state = 'idle'}) // '';
}

$cluster->wait_until('the streams',
	sub { backends($other, $deaf) == 1 && backends($deaf, $other) == 1 });
my @idle = backends($deaf, $other);

# A stopped backend is like a proxy that has lost its other side.
@stopped = (backends($leader, $deaf), backends($other, $deaf));
kill 'STOP', @stopped;
$cluster->on_leader('CREATE TABLE missed ()');
ok($cluster->wait_for($deaf, q{SELECT to_regclass('missed')}),
	"a follower whose stream from the leader has gone silent gets entries again");
ok($cluster->wait_logged($leader, qr/"$deaf" ended: the peer does not answer keepalives/),
	'the server log says why a silent stream was replaced');
$cluster->eventually('a silent stream between followers is replaced before an election needs it',
	sub { backends($other, $deaf) == 2 });
is_deeply([ backends($deaf, $other) ], \@idle, 'a stream that is merely idle is kept');

kill 'CONT', @stopped;
$cluster->eventually(
	'the stuck backends end when they continue',
	sub {
		!grep { RaftProcesses::alive($_) } @stopped;
	});

# The other direction: the sender falls silent, and its connection stays open.
@stopped = $cluster->worker($other, 'node');
kill 'STOP', @stopped;
ok($cluster->wait_logged($deaf, qr/stream of Raft node "$other" has gone silent/),
	'a backend does not wait forever for a silent sender');
kill 'CONT', @stopped;

ok($cluster->on_leader(q{SELECT raft_propose('afterwards'::text)}), 'the group takes commands');
ok($cluster->wait_same_state, 'all nodes hold the same state after silent streams');

done_testing();
