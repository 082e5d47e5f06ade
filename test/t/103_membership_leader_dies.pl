# The leader is killed in the middle of a configuration change: the next leader completes it.

use strict;
use warnings;

use RaftCluster;
use RaftLoad;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(nodes => [qw(a b c)], spares => [qw(d)]);
my $leader  = $cluster->start;
$cluster->start_spares('d');
my %points = map { $_ => RaftInjection->new($cluster, $_) } qw(a b c d);
my $load   = RaftLoad->start($cluster, clients => 2, names => [qw(a b c d)]);

# Begins a change, and kills the leader at this injection point; the others must have these members
# then.
sub dies_at
{
	my ($point, $sql, @members) = @_;
	my $dead   = $leader = $cluster->wait_leader;
	my $wanted = join ' ', sort @members;
	my @living = grep { $_ ne $dead } @members;

	ok($load->wait_progress(10), 'clients propose before the leader dies in a change of members');
	$points{$dead}->set($point, 'wait');
	my $client = $cluster->client($sql =~ /raft_join\('(\w+)'/ ? $1 : $dead);
	$client->send_query($sql);
	ok($points{$dead}->kill_server($point), "the leader is killed at \"$point\" of $sql");
	$points{$dead}->clear($point);
	ok($cluster->wait_leader(@living), 'the remaining nodes elect a new leader');
	$cluster->eventually(
		'the new leader completes the change',
		sub {
			!grep {
				(   $cluster->value($_,
						"SELECT string_agg(node, ' ' ORDER BY node) FROM raft.members") // ''
				  ) ne $wanted
				  || defined $cluster->state($_)->{change}
			} @living;
		});
	ok($load->wait_progress(10),
		'clients continue after a new leader has completed a change of members');
	$cluster->start_again($dead);
	$cluster->set_names(@members);
	return $dead;
}

dies_at('enter_joint', $cluster->join_statement('d', $leader), qw(a b c d));
ok($cluster->wait_leader, 'four members follow one leader after an interrupted join');
my ($goes) = grep { $_ ne $cluster->wait_leader } qw(a b c);
dies_at('leave_joint', "SELECT raft_remove_node('$goes')", grep { $_ ne $goes } qw(a b c d));
ok( $cluster->wait_state($goes, state => 'removed'),
	'a node stops whose removal a new leader has completed');
$leader = $cluster->wait_leader;
dies_at(
	'leave_joint',
	"SELECT raft_remove_node('$leader')",
	grep { $_ ne $goes && $_ ne $leader } qw(a b c d));
ok($cluster->wait_state($leader, state => 'removed'),
	'a leader that dies while it is removed learns it when it is back');

my $history = $load->stop;
ok($cluster->wait_same_state, 'the members hold the same');
RaftLoad::check($cluster, $history);

done_testing();
