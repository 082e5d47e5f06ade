# A member that has lost its data joins anew under its name, and takes its own place.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftLoad;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my ($lost, $other) = $cluster->others($leader);
my $load = RaftLoad->start($cluster, clients => 2);
my $list = q{SELECT string_agg(node || ' ' || node_id || coalesce(' ' || change, ''), ', '
	ORDER BY node, node_id) FROM raft.members};

ok($load->wait_progress(20), 'clients propose before a node loses its data');
$cluster->create_anew($lost);
ok($load->wait_progress(20), 'one node has lost its data; clients continue');
my ($id) = $cluster->value($leader, "SELECT node_id FROM raft.members WHERE node = '$lost'");
$cluster->node($lost)->safe_psql('postgres', $cluster->join_statement($lost, $other));
ok( $cluster->wait_until(
		'the new one to have the place of the old one',
		sub {
			($cluster->value($leader, $list) // '') eq join ', ', map {
				"$_ "
				  . (
					$_ eq $lost ? 4 : $cluster->value(
						$leader, "SELECT min(node_id) FROM raft.members WHERE node = '$_'"))
			} $cluster->names;
		}),
	'a node that has lost its data joins under its old name');
is($cluster->value($lost, 'SELECT node_id FROM raft.node'),
	4, "a node that rejoins gets another id than its former $id");
my $history = $load->stop;
ok($cluster->wait_same_state, 'a node that rejoins gets all that the others have');
RaftLoad::check($cluster, $history);

# It counts: the group continues without another one.
ok($cluster->kill9($other),               'another node is killed');
ok($cluster->wait_leader($leader, $lost), 'the two others have a leader');
ok($cluster->on_leader("SELECT raft_propose('with the new one'::text)", $leader, $lost),
	'a node that has rejoined counts for the majority');

done_testing();
