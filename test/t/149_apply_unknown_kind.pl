# An older library finds an entry of a kind that it does not know: its applier stops there with an
# error and skips nothing, while the node continues to vote and replicate.  Once the library knows
# the kind, the applier proceeds and reaches the same state as the others.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(settings => { 'raft_pg.election_timeout' => '1s' });
my $leader  = $cluster->start;
my ($old, $third) = $cluster->others($leader);

$cluster->wait_same_state;

# To simulate an older library, use one that does not know the kind of entry written by
# raft_set_apply().
my $stop = RaftInjection->new($cluster, $old);
$stop->set('set_apply_unknown', 'on');

ok($cluster->on_leader(q{SELECT raft_propose('before'::text)}), 'a command of a known kind');
ok( $cluster->on_leader(
		q{SELECT raft_set_apply('public.apply_command(bigint, bytea)'::regprocedure)}),
	'the group commits an entry of a kind that one server does not know');
my $at = $cluster->value($leader, q{SELECT max(index) FROM raft.log WHERE kind = 'set-apply'});
$cluster->on_leader(qq{SELECT raft_propose('behind $_'::text)}) foreach 1 .. 3;

my $message = "entry $at is of kind 4, which this version of raft_pg does not support";
$cluster->becomes(
	$old, 'SELECT apply_error_index FROM pg_stat_raft',
	$at,  'an applier stops at an entry of an unknown kind');
is($cluster->value($old, 'SELECT apply_error FROM pg_stat_raft'),
	$message, "pg_stat_raft says that the entry's kind is unknown");
ok( $cluster->node($old)
	  ->log_contains('HINT:  Update the raft_pg library on this server and restart it.'),
	'the server log advises updating the library for an unknown kind of entry');
is($cluster->value($old, 'SELECT applied_index FROM pg_stat_raft'),
	$at - 1, 'nothing after an entry of an unknown kind is applied');
is($cluster->value($old, q{SELECT count(*) FROM commands WHERE command = 'before'}),
	1, 'everything before an entry of an unknown kind is applied');
my $error = $cluster->client($old)->query("SELECT raft_skip($at)")->{error} // {};
ok($error->{C}, 'an entry of an unknown kind cannot be skipped');

# With two of three members left, nothing can be committed without this node.
$cluster->node($leader)->stop('immediate');
ok($cluster->wait_leader($old, $third), 'a node that cannot apply an entry votes');
my $behind;
$cluster->eventually(
	'a node that cannot apply an entry counts for the majority',
	sub {
		$behind = $cluster->value($cluster->wait_leader($old, $third),
			q{SELECT index FROM raft_propose_async('behind it'::text)});
	});
$cluster->eventually('a node that cannot apply an entry receives later ones',
	sub { ($cluster->value($old, 'SELECT commit_index FROM pg_stat_raft') // 0) >= $behind });
is($cluster->value($old, "SELECT kind FROM raft.log WHERE index = $behind"),
	'command', 'a node that cannot apply an entry shows its log');
is($cluster->value($old, 'SELECT applied_index FROM pg_stat_raft'),
	$at - 1, 'a node does not apply the entries that it receives after one of an unknown kind');

# Update the library, which requires a restart of the server.
$stop->clear('set_apply_unknown');
$cluster->node($old)->restart;
$cluster->start_again($leader);
ok($cluster->wait_same_state, "a node catches up once its library knows the entry's kind");
is($cluster->value($old, 'SELECT apply_error FROM pg_stat_raft'),
	undef, "the apply error is gone once the library knows the entry's kind");

done_testing();
