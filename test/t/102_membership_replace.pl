# All members are replaced under load, in one step.  A member that was away meanwhile is led by nodes
# that it has never heard of.
#
# The long form has more load.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use RaftLoad;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b c)],
	spares   => [qw(d e f)],
	settings => { 'raft_pg.max_log_size' => '32MB' });
$cluster->start;
$cluster->start_spares(qw(d e f));
my $progress = $ENV{RAFT_LONG} ? 20 : 3;
my $load     = RaftLoad->start(
	$cluster,
	names => [qw(a b c d e f)],
	$ENV{RAFT_LONG} ? (clients => 2) : (clients => 1, pause => 0.1));
ok($load->wait_progress($progress), 'clients propose before the members are replaced');

# Waits until these nodes agree that the group has these voters, and no change is in progress.
sub have_voters
{
	my ($names, @voters) = @_;
	my $wanted = join ' ', sort @voters;
	my $query  = q{SELECT string_agg(concat(node, change), ' ' ORDER BY node) FROM raft.members};

	$cluster->set_names(@$names);
	return $cluster->wait_until(
		"the members @voters",
		sub {
			!grep { ($cluster->value($_, $query) // '') ne $wanted } @$names;
		}) && $cluster->wait_leader;
}

# Lets an empty server join.  A change of leader can make an attempt fail.
sub join_group
{
	my ($name) = @_;
	return $cluster->retry("$name to be admitted",
		sub { $cluster->attempt($name, $cluster->join_statement($name, ($cluster->names)[0])) });
}

# Begins to replace all running members by new ones, in one joint configuration.  For that, the new
# ones must not catch up before the removal of the old ones is in the log.
sub replace_by
{
	my (@new) = @_;
	my @points = map { RaftInjection->new($cluster, $_) } @new;

	$_->set('snapshot_requested', 'wait') foreach @points;
	join_group($_) foreach @new;
	foreach my $old ($cluster->names)
	{
		$cluster->wait_until(
			"$old to be leaving",
			sub {
				my $leader = $cluster->wait_leader;
				$cluster->value($leader, "SELECT raft_remove_node('$old', '50ms')");
				$cluster->value($leader, "SELECT change FROM raft.members WHERE node = '$old'");
			});
	}
	$_->clear('snapshot_requested') foreach @points;
	return;
}

# --- in one step ---

replace_by(qw(d e f));
ok(have_voters([qw(d e f)], qw(d e f)), 'three nodes are replaced by three others, in one step');
ok($cluster->wait_state($_, state => 'removed'), "$_ has stopped") foreach qw(a b c);
ok($load->wait_progress($progress),              'clients continue after members were replaced');

# --- one is away while the others are replaced ---

$cluster->create_again($_) foreach qw(a b);
$cluster->node('d')->stop;
ok($load->wait_progress($progress), 'one node is away; clients continue');
$cluster->set_names(qw(e f));
replace_by(qw(a b));
ok(have_voters([qw(a b)], qw(a b d)), 'two members are replaced while the third is away');
ok($cluster->wait_state($_, state => 'removed'), "$_ has stopped") foreach qw(e f);
$cluster->node($_)->stop foreach qw(e f);
ok($load->wait_progress($progress), 'clients continue after further members were replaced');
$cluster->node('d')->start;
$cluster->set_names(qw(a b d));
ok($cluster->wait_leader, 'the one that was away hears a leader that it has never heard of');
my $leader = $cluster->wait_leader;
my ($other) = grep { $_ ne $leader && $_ ne 'd' } $cluster->names;
ok( $cluster->wait_applied($cluster->state($leader)->{last_index}, 'd'),
	'a node that was away catches up with a leader that it has never heard of');
$cluster->node($other)->stop;
ok($load->wait_progress($progress),
	'clients continue when the majority needs the node that was away');
$cluster->node($other)->start;

my $history = $load->stop;
ok($cluster->wait_same_state, 'the members hold the same');
RaftLoad::check($cluster, $history);

done_testing();
