# The applier: a slow or failing state machine on one node does not delay the others, no command is
# skipped, and an error that is the command's own fault is its result on every node.
#
# Not the README's set-up, because it tests the plain Raft interface: commands, in a group from
# raft_start().

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	settings => { 'raft_pg.election_timeout' => '1s', 'raft_pg.max_apply_delay' => -1 });
my $leader = $cluster->start;
my ($slow, $other) = $cluster->others($leader);
my $term        = $cluster->state($leader)->{term};
my $slow_client = $cluster->client($slow);

# --- blocked ---

$slow_client->query('BEGIN');
$slow_client->query('LOCK TABLE commands');
my $index;
$index = $cluster->propose($leader, "while blocked $_") foreach 1 .. 10;
ok($index, 'one node cannot apply: the leader continues');
ok( $cluster->wait_applied($index, $leader, $other),
	'the third node continues while one cannot apply');
$cluster->eventually('the blocked node takes part in the agreement',
	sub { ($cluster->state($slow)->{commit_index} // 0) >= $index });
cmp_ok($cluster->state($slow)->{applied_index},
	'<', $index, 'a blocked node does not claim to have applied a command');
$slow_client->query('COMMIT');
ok($cluster->wait_same_state, 'a blocked node catches up once it is free');

# --- errors of the machine: the command is retried, never skipped ---

sub apply_error
{
	my ($name) = @_;
	return $cluster->value($name, 'SELECT apply_error FROM pg_stat_raft') // '';
}

$cluster->break_apply($slow);
$index = $cluster->propose($leader, 'with a broken function');
$cluster->eventually(
	'a node with a broken function says so in its status',
	sub { apply_error($slow) =~ /apply_command/ });
cmp_ok($cluster->state($slow)->{applied_index},
	'<', $index, 'a node with a broken apply function waits at the command');
$cluster->fix_apply($slow);
ok($cluster->wait_same_state, 'a node applies the command once its apply function works again');
is(apply_error($slow), '', "a node's apply error disappears with its cause");

$cluster->define(
	q{
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO public.commands VALUES ($1, $2);
		IF $2 = 'wrong' THEN
			RAISE EXCEPTION USING ERRCODE = 'check_violation', MESSAGE = 'wrong command';
		END IF;
		IF $2 = 'verbose' THEN
			RAISE EXCEPTION '%', repeat(U&'\00e9', 200);
		END IF;
	END $$});

# --- errors of the command: they are its result on every node ---

my $client = $cluster->client($leader);
my $result = $client->query("SELECT raft_propose('wrong'::text)");
is($result->{error}{C},
	'23514', 'a command that fails by its own fault: the proposer gets the error');
is($result->{error}{M}, 'wrong command', 'the proposer of a failed command gets its message');
ok($cluster->propose($leader, 'right'), 'the next command is applied');
ok($cluster->wait_same_state,           'all three nodes have the same rows');
my $failures = q{SELECT string_agg(index || ' ' || term || ' ' || sqlstate || ' ' || message, ', ')
	FROM raft.failures};
my $expected = $cluster->value($leader, $failures);
like($expected, qr/^\d+ \d+ 23514 wrong command$/, 'the failure is recorded');
is($cluster->value($_, $failures), $expected, "$_ records a failed command as the leader does")
  foreach $slow, $other;

my $message = $client->query("SELECT raft_propose('verbose'::text)")->{error}{M};
ok(utf8::decode($message),
	'a message that is too long for its place is cut between two characters');
is($message, "\x{e9}" x 127, 'a long error message is cut as late as possible');

is($cluster->state($leader)->{term},
	$term, 'blocked appliers and failing commands cause no new term');

done_testing();
