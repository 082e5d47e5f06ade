# The capacity of the log is limited, and entries that are not applied cannot be dropped.  When the
# log is full, proposals are refused with a clear error and the leader keeps leading.  They succeed
# again once entries are applied.
#
# Not the README's set-up, because it tests the plain Raft interface: commands, in a group from
# raft_start().

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(
	spares   => ['d'],
	settings => {
		'raft_pg.max_log_size'     => '4MB',
		'raft_pg.max_apply_delay'  => -1,
		'raft_pg.election_timeout' => '2s' });
my $leader = $cluster->start;
my $term   = $cluster->state($leader)->{term};
my $large  = "SELECT raft_propose(convert_to(repeat('0123456789', 20000), 'UTF8'))";

# While all members are up, compaction keeps up with many times the capacity.
my $client = $cluster->client($leader);
my $result;

# A command is refused while a slow machine has yet to flush what its applier has done.
@RaftCluster::planted = '53400';
my $propose = sub { RaftClient::code_of($client->query($large)) };
is(scalar(grep { $cluster->retry('a large command', $propose) } 1 .. 60),
	60, 'three times the capacity of the log goes through while all members are there');
ok($cluster->wait_same_state, 'all three nodes have the same rows');

# Commands are appended and committed, but cannot be applied: entries stay until they are.
my $blocker = $cluster->client($leader);
$blocker->query('BEGIN');
$blocker->query('LOCK TABLE commands IN ACCESS EXCLUSIVE MODE');
my $accepted = 0;
while ($accepted < 100)
{
	$result =
	  $client->query("SELECT raft_propose_async(convert_to(repeat('0123456789', 20000), 'UTF8'))");
	last if $result->{error} || $result->{lost};
	$accepted++;
}
is($result->{error}{C},
	'53400', "after $accepted commands the log is full, and the next is refused")
  or diag(explain($result));
like($result->{error}{M}, qr/log/, 'the error for a full log names the log');
ok($result->{error}{H}, 'the error for a full log has a hint');
is($cluster->wait_leader,            $leader, 'the leader keeps leading: heartbeats need no room');
is($cluster->state($leader)->{term}, $term,   'a full log causes no new term');

$blocker->query('ROLLBACK');
ok($cluster->retry('a large command', $propose),
	'proposals are accepted again once the entries of a full log can be applied');
ok($cluster->wait_same_state, 'all three nodes have the same rows');

# A member that is away gets three quarters of the log.  One that is joining gets more, because it
# would have to take its snapshot again.
$cluster->start_spares('d');
$cluster->wait_for($leader, 'SELECT raft.compact() > last_index FROM raft_state()');
my $joining = RaftInjection->new($cluster, 'd');
$joining->set('opening', 'wait');
$cluster->node('d')->safe_psql('postgres', $cluster->join_statement('d', $leader));
$joining->wait_reached('opening');
my $joined = $cluster->state($leader)->{last_index};
$client->query($large) foreach 1 .. 17;    # 82 percent
cmp_ok(
	$cluster->value($leader, 'SELECT first_index FROM pg_stat_raft'),
	'<=',
	$joined + 1,
	'the log keeps more than three quarters for a member that is joining');
$joining->clear('opening');

done_testing();
