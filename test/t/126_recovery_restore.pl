# All servers are lost, and there is only a base backup of one of them.  It continues alone with the
# state that it has, and new servers join it, as the manual describes.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftDirectory;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my ($saved, $other) = $cluster->others($leader);
my $node = $cluster->node($saved);

ok($cluster->propose($leader, "before the backup $_"), 'a command before the backup')
  foreach 1 .. 3;
ok($cluster->wait_same_state, 'all three hold the same');
my $digest = $cluster->digest($saved);
$node->backup('nightly');
ok($cluster->propose($leader, 'after the backup'), 'a command after it');
$cluster->node($_)->stop('immediate') foreach $cluster->names;

RaftDirectory::replace($node, $node->backup_dir . '/nightly');
$node->start;
ok( $cluster->wait_until(
		'the refusal', sub { ($cluster->state($saved)->{state} // '') eq 'failed' }),
	'the restored clone does not act as the node');
is($node->safe_psql('postgres', 'SELECT kept FROM raft_recover(accept_loss => true)'),
	'log', 'a base backup keeps its log');
ok($cluster->wait_leader($saved), 'a restored base backup leads a group of its own');
is($cluster->digest($saved), $digest, 'a restored base backup has the state of the backup');
ok( $cluster->propose($saved, 'after the restore'),
	'the group of a restored base backup takes commands');

# a new server, where a lost one was
my $new = $cluster->node($other);
$new->start;
$cluster->create_anew($other);
$new->safe_psql('postgres', "SELECT raft_join('$other', '" . $cluster->conninfo($saved) . "')");
ok( $cluster->wait_until(
		'two voters',
		sub {
			(   $cluster->value($saved,
					"SELECT count(*) FROM raft.members WHERE kind = 'voter' AND change IS NULL")
				  // 0) == 2;
		}),
	'another server joins');
ok($cluster->wait_same_state($saved, $other),
	'a server that joins a restored backup gets the same state');

done_testing();
