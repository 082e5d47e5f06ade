# A stream that swallows all frames, while its connection stays open, is replaced, although the
# backend at its other end never lets go.  A stream that merely has nothing to carry is kept.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use PostgreSQL::Test::Utils;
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

sub wait_for_log
{
	my ($name, $line) = @_;

	return $cluster->wait_until("\"$line\" in the log of $name",
		sub { index(slurp_file($cluster->node($name)->logfile), $line) >= 0 });
}

$cluster->wait_until('the streams',
	sub { backends($other, $deaf) == 1 && backends($deaf, $other) == 1 });
my @idle = backends($deaf, $other);

# A stopped backend is like a proxy that has lost its other side.
@stopped = (backends($leader, $deaf), backends($other, $deaf));
kill 'STOP', @stopped;
$cluster->on_leader('CREATE TABLE missed ()');
ok( $cluster->wait_until(
		'the table', sub { $cluster->value($deaf, q{SELECT to_regclass('missed')}) }),
	"a follower whose stream from the leader has gone silent gets entries again");
ok(wait_for_log($leader, qq{"$deaf" ended: the peer does not answer keepalives}),
	'the log says why it was replaced');
ok( $cluster->wait_until('a new stream', sub { backends($other, $deaf) == 2 }),
	'a silent stream between followers is replaced before an election needs it');
is_deeply([ backends($deaf, $other) ], \@idle, 'an idle one is kept meanwhile');

kill 'CONT', @stopped;
ok( $cluster->wait_until(
		'the old backends to end',
		sub {
			!grep { RaftCluster::alive($_) } @stopped;
		}),
	'the stuck backends end when they continue');

# The other direction: the sender falls silent, and its connection stays open.
@stopped =
  $cluster->value($other, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg node'});
kill 'STOP', @stopped;
ok(wait_for_log($deaf, qq{stream of Raft node "$other" has gone silent}),
	'a backend does not wait forever for a silent sender');
kill 'CONT', @stopped;

ok($cluster->on_leader(q{SELECT raft_propose('afterwards'::text)}), 'the group takes commands');
ok($cluster->wait_same_state, 'all nodes hold the same state after silent streams');

done_testing();
