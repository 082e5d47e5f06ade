# A clone of a node's directory does not have what the node has acknowledged since.  However it was made,
# and whichever members are up when it is started, it is detected before it votes, so that nothing
# acknowledged is lost.
#
# Needs a real file system: test/run does not put its servers into memory.

use strict;
use warnings;

use RaftCluster;
use RaftDirectory;
use Test::More;

my $cluster =
  RaftCluster->new(reuse_sessions => 1, settings => { 'raft_pg.max_log_size' => '1MB' });
my $leader = $cluster->start;
my ($away, $copied) = $cluster->others($leader);
my $node = $cluster->node($copied);

$cluster->define(
	'CREATE ROLE operator; GRANT EXECUTE ON FUNCTION raft_confirm_identity() TO operator');

sub state_of
{
	my ($column) = @_;
	return $cluster->value($copied, "SELECT $column FROM raft_state()") // '';
}

sub recognised
{
	my ($what, $why) = @_;

	$why //= qr/The node has written its log to another file/;

	$cluster->eventually("$what does not start as the node", sub { state_of('state') eq 'failed' });
	like(
		state_of('reason'),
		qr/^this clone of the Raft log cannot act as its node: $why/,
		'a clone that does not start says why');
	return;
}

# The leader and the node acknowledge commands while the third member is down.  Then the node is
# started from the clone, the leader dies, and the third member returns.
sub lose_all_but
{
	my ($copy, $what, $in_place) = @_;

	$cluster->node($away)->stop;
	ok($cluster->propose($leader, "acknowledged beside $what $_"), 'a command is acknowledged')
	  foreach 1 .. 3;
	$node->stop;
	my $kept =
	  $in_place
	  ? RaftDirectory::copy($node->data_dir, $node->data_dir . '.newest')
	  : RaftDirectory::replace($node, $copy);
	RaftDirectory::set_back($node, $copy) if $in_place;
	$node->start;
	recognised($what,
		$in_place && qr/The data directory was restored from a base backup that was started at 2/);
	my $before = $cluster->digest($leader);
	ok($cluster->kill9($leader), 'the leader dies');
	$cluster->start_again($away);
	$cluster->eventually(
		'a clone accepts no stream of a member that does not have acknowledged commands',
		sub {
			(   $cluster->value($away,
					"SELECT last_error FROM pg_stat_raft_replication WHERE node = '$copied'") // ''
			) =~ /is not accepting streams/;
		});
	is($cluster->value($away, 'SELECT leaderships FROM pg_stat_raft'),
		0, 'a member that could only vote with a clone does not lead');

	$cluster->start_again($leader);
	$leader = $cluster->wait_leader($away, $leader);
	ok($leader, 'the two originals elect a leader');
	($away) = $cluster->others($leader, $copied);
	ok($cluster->wait_same_state($away, $leader), 'the two originals have the same state');
	is($cluster->digest($leader), $before, 'no acknowledged command is lost beside a clone');
	return $kept;
}

sub put_back
{
	my ($kept) = @_;

	$node->stop;
	RaftDirectory::put_back($node, $kept);
	$node->start;
	$leader = $cluster->wait_leader;
	ok($leader, 'the original directory is taken back');
	($away) = $cluster->others($leader, $copied);
	ok($cluster->wait_same_state,
		'all nodes hold the same state after the original directory is back');
	return;
}

# --- a base backup of the running server ---

$cluster->propose($leader, "before $_") foreach 1 .. 3;
ok($cluster->wait_same_state, 'all three nodes have the same rows');
$node->backup('running');
my $kept = lose_all_but($node->backup_dir . '/running', 'a base backup');
put_back($kept);
if ($leader eq $copied)
{
	$node->restart;
	$leader = $cluster->wait_leader;
	($away) = $cluster->others($leader, $copied);
}

# --- a base backup written over the existing files ---

$node->backup('in_place');
$kept = lose_all_but($node->backup_dir . '/in_place', 'a base backup restored in place', 1);
$node->stop;
RaftDirectory::set_back($node, $kept);
$node->start;
$leader = $cluster->wait_leader;
ok($leader,                   'the newest state is taken back');
ok($cluster->wait_same_state, 'all nodes hold the same state after the newest copy is back');

# --- moved on purpose, and confirmed by a superuser ---

my $refused = $cluster->client($copied)->query('SELECT raft_confirm_identity()');
is($refused->{error}{C}, '55000', 'the identity of a running node cannot be confirmed');
$node->stop;
my $moved = RaftDirectory::copy($node->data_dir, $node->data_dir . '.moved');
$kept = RaftDirectory::replace($node, $moved);
$node->start;
recognised('a directory that was moved to another disk');
my $hint = $cluster->client($copied)->query(q{SELECT raft_propose('x'::text)});
like(
	$hint->{error}{H} // '',
	qr/call raft_confirm_identity\(\), then raft_start\(\)/,
	'the error on a clone names raft_confirm_identity()');

$refused = $cluster->client($copied)->query('SET ROLE operator; SELECT raft_confirm_identity()');
is($refused->{error}{C},
	'42501', 'only a superuser can confirm the identity of a clone, whatever was granted');
$node->safe_psql('postgres', 'BEGIN; SELECT raft_confirm_identity(); ROLLBACK');
$node->safe_psql('postgres', 'SELECT raft_start()');
recognised('what was vouched for and rolled back');
$node->safe_psql('postgres', 'SELECT raft_confirm_identity()');
$node->safe_psql('postgres', 'SELECT raft_start()');
ok($cluster->wait_leader, 'a clone acts as the node once its identity is confirmed');
ok( $cluster->on_leader(q{SELECT raft_propose('after the move'::text)}),
	'a moved node takes part once its identity is confirmed');
ok($cluster->wait_same_state, 'all three nodes have the same rows');
is( $cluster->value(
		$copied, 'SELECT count(*) FROM raft.confirmations WHERE confirmed_by = current_user'),
	1,
	'raft.confirmations records who has confirmed the clone');

# The confirmation was for this clone only: another clone of the same state is refused again.
$node->stop;
my $second = RaftDirectory::replace($node, $moved);
$node->start;
recognised('a second clone');

# If it is confirmed nevertheless, the other members refuse it, because they have seen a newer
# state.
$node->safe_psql('postgres', 'SELECT raft_confirm_identity()');
$node->safe_psql('postgres', 'SELECT raft_start()');
$cluster->becomes(
	$copied, q{SELECT reason ~ 'is in an older state than before' FROM raft_state()},
	't',     'an old copy is refused even if its identity was confirmed');
is(state_of('state'), 'failed', 'the refused copy has stopped');
put_back($second);

# --- a server that was restored from a base backup and confirmed has that backup's label ---

my $label = $node->data_dir . '/backup_label.old';
$node->stop;
PostgreSQL::Test::Utils::append_to_file($label, "LABEL: as a restore leaves it\n");
$node->start;
recognised(
	'a directory with the label of a base backup',
	qr/The data directory was restored from a base backup\./);
$node->safe_psql('postgres', 'SELECT raft_confirm_identity()');
$node->safe_psql('postgres', 'SELECT raft_start()');
ok($cluster->wait_leader, 'a clone acts as the node once its identity is confirmed');

foreach my $tidied (0, 1)
{
	$node->stop;
	unlink $label if $tidied;
	$node->start;
	ok( $cluster->wait_until('the node to run', sub { state_of('state') eq 'running' }),
		$tidied
		? 'a confirmed restore starts after its backup label is removed'
		: 'a confirmed restore starts again without another confirmation');
}
$node->stop;
PostgreSQL::Test::Utils::append_to_file($label, "LABEL: of another restore\n");
$node->start;
recognised('another restore after that', qr/The data directory was restored from a base backup\./);

done_testing();
