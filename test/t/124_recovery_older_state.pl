# A machine whose disk is set back to an earlier state cannot detect this by itself.  But the other
# members remember its start and what it has acknowledged, and refuse it if it has less.  They do
# not refuse a node that was only down, or restarted often.
#
# Needs a real file system: test/run does not put its servers into memory.

use strict;
use warnings;

use RaftCluster;
use RaftDirectory;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my ($set_back, $away) = $cluster->others($leader);
my $node    = $cluster->node($set_back);
my $node_id = $cluster->value($leader, "SELECT node_id FROM raft.members WHERE node = '$set_back'");

sub refused
{
	my ($reason, $what) = @_;

	$cluster->becomes($set_back, "SELECT state = 'failed' AND reason ~ '$reason' FROM raft_state()",
		't', "$what stops, and says why");
	ok((grep { $cluster->node($_)->log_contains(qr/$reason/) } $cluster->others($set_back)),
		"a member logs that it refuses $what");
	return;
}

sub newest_again
{
	my ($image) = @_;

	$node->stop;
	RaftDirectory::set_back($node, $image);
	$node->start;
	$leader = $cluster->wait_leader;
	ok($leader, 'with its newest state the node is taken back');
	ok($cluster->wait_same_state,
		"all nodes hold the same state after a node's newest state is back");
	return;
}

# Make the node a follower, because the test is about what a follower acknowledges.
sub follow
{
	while ($leader eq $set_back)
	{
		$node->restart;
		$leader = $cluster->wait_leader;
	}
	return;
}

# --- set back to a state before a start that the others know about ---

$cluster->propose($leader, "before $_") foreach 1 .. 3;
ok($cluster->wait_same_state, 'all three nodes have the same rows');
$node->stop;
my $old = RaftDirectory::copy($node->data_dir, $node->data_dir . '.old');
$node->start;
ok($leader = $cluster->wait_leader, 'the node starts once more');
$node->stop;
my $new = RaftDirectory::copy($node->data_dir, $node->data_dir . '.new');
RaftDirectory::set_back($node, $old);
$node->start;
refused('is in an older state than before', 'a machine that is set back to before its last start');
newest_again($new);

# --- an honest node ---

follow();
my ($other) = $cluster->others($leader, $set_back);
$cluster->node($other)->stop;
foreach (1 .. 4)
{
	$node->safe_psql('postgres', 'SELECT raft_stop()');
	$node->safe_psql('postgres', 'SELECT raft_start()');
	ok($leader = $cluster->wait_leader($cluster->others($other)),
		'a node starts while another one is away');
}
$cluster->start_again($other);
ok($cluster->wait_leader, 'a member that was away accepts a node that has started meanwhile');
my $boot = $cluster->value($set_back, 'SELECT boot_count FROM pg_stat_raft');
$cluster->eventually(
	"the members have recorded a node's last start",
	sub {
		!grep {
			($cluster->value($_, "SELECT boot_count FROM raft.peers WHERE node_id = $node_id") // 0)
			  != $boot
		} $cluster->others($set_back);
	});

# --- set back to a state after the same start ---

$leader = $cluster->wait_leader;
follow();
my %snapshot;
my ($newest) = $cluster->others($leader, $set_back);
my @older = $cluster->others($newest);
foreach my $name (@older)
{
	my $directory = $cluster->node($name)->data_dir;

	$cluster->pause($name);
	$snapshot{$name} = RaftDirectory::copy($directory, "$directory.snapshot");
	$cluster->resume($name);
	$cluster->catch_up;
}
$cluster->make_leader($leader);
ok($cluster->wait_same_state,                     'a snapshot of the running machine is made');
ok($cluster->propose($leader, "acknowledged $_"), "command $_ is acknowledged") foreach 1 .. 3;
$cluster->catch_up;
$cluster->becomes(
	[ $cluster->names ],
	'SELECT min(acknowledged) >= (SELECT max(index) FROM commands) FROM raft.peers',
	't', 'each member, not just the leader, remembers what the others have acknowledged');

sub restore
{
	my ($name) = @_;

	RaftDirectory::set_back($cluster->node($name), $snapshot{$name});
	unlink $cluster->node($name)->data_dir . '/postmaster.pid';    # it may name a zombie
	return $cluster->start_again($name);
}

$cluster->kill9($set_back);
restore($set_back);
refused('has lost a part of its log', 'a node that comes back with a shorter log');
ok($cluster->propose($leader, 'without it'), 'the two others continue');

# --- all volumes are restored, from snapshots of different ages; the newest is a follower's ---

$cluster->kill9($_) foreach $cluster->names;
$cluster->start_again($newest);
$cluster->becomes($newest, 'SELECT state FROM raft_state()', 'running', 'the newest node runs');
restore($_) foreach @older;
$cluster->becomes(
	\@older, q{SELECT state = 'failed' AND reason ~ 'raft_recover' FROM raft_state()},
	't',     'a majority that a newer member refuses stops, and says what to do');
$cluster->node($newest)->stop;
$cluster->node($_)->restart foreach @older;
is($cluster->value($_, 'SELECT state FROM raft_state()'),
	'stopped', 'a refused node stays stopped after a restart without the newer member')
  foreach @older;
$cluster->start_again($newest);
$cluster->node($newest)->safe_psql('postgres', 'SELECT raft_recover(accept_loss => true)');
$cluster->becomes(
	$newest, 'SELECT count(*) FROM commands WHERE raft_is_leader()',
	7,       'the newest node continues with all that was acknowledged');

done_testing();
