# A command that fails on every node, for a reason that counts as a transient error, blocks all
# appliers.  With raft_skip() the group decides that no node executes it.  Then all nodes proceed,
# even one that was down or killed meanwhile, and no other command is lost or applied twice.
#  raft_skip() refuses a command that a node has already executed.  If a node that could not be
# asked has executed the command, its applier stops with an error that says so.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use RaftShorthand qw(error_of);
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my @members = $cluster->names;
my ($other, $third) = $cluster->others($leader);
my $stop = { map { $_ => RaftInjection->new($cluster, $_) } @members };

# The command "local" fails on nodes where the table "trouble" has a row, and ends only when "busy"
# has none.
$cluster->define(
	q{
	CREATE TABLE trouble ();
	CREATE TABLE busy ();
	CREATE FUNCTION deeper(int) RETURNS int LANGUAGE plpgsql
		AS 'BEGIN RETURN public.deeper($1 + 1); END';
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO public.commands VALUES ($1, $2);
		IF $2 = 'deep' THEN
			PERFORM public.deeper(0);
		ELSIF $2 = 'large' THEN
			RAISE internal_error USING MESSAGE = 'invalid memory alloc request size 1073741824';
		ELSIF $2 = 'endless' THEN
			PERFORM pg_sleep(1e9);
		ELSIF $2 = 'local' AND EXISTS (SELECT FROM public.trouble) THEN
			RAISE out_of_memory;
		ELSIF $2 = 'local' THEN
			WHILE EXISTS (SELECT FROM public.busy) LOOP PERFORM pg_sleep(0.01); END LOOP;
		ELSIF $2 = 'fails' THEN
			RAISE EXCEPTION 'its own fault';
		END IF;
	END $$;
	CREATE ROLE app LOGIN;
	GRANT EXECUTE ON FUNCTION raft_skip(bigint, boolean, interval) TO app});

sub stuck_at
{
	my ($name) = @_;
	return $cluster->value($name, 'SELECT apply_error_index FROM pg_stat_raft') // 0;
}

sub wait_stuck
{
	my ($index, @names) = @_;
	return $cluster->eventually(
		"entry $index stops @names",
		sub {
			!grep { stuck_at($_) != $index } @names;
		});
}

sub async
{
	my ($command) = @_;
	return $cluster->value($leader, "SELECT index FROM raft_propose_async('$command'::text)");
}

# Returns index, SQLSTATE and message of the failures from this index on, which must be the same on
# all of these nodes.
sub failures
{
	my ($from, @names) = @_;
	my %seen = map {
		(   $cluster->value(
				$_,
				qq{SELECT string_agg(concat_ws(' ', index, number, sqlstate, message), '; '
				ORDER BY index)
		FROM raft.failures WHERE index >= $from}) // '') => 1
	} @names;
	return join ' | ', keys %seen;
}

sub skips
{
	my %seen = map {
		(   $cluster->value(
				$_,
				q{SELECT string_agg(concat_ws(' ', index, decided_at, executed), '; '
				ORDER BY index)
		FROM raft.skips}) // '') => 1
	} @_;
	return join ' | ', keys %seen;
}

sub count_of
{
	my ($name, $command) = @_;
	return $cluster->value($name, "SELECT count(*) FROM commands WHERE command = '$command'") // -1;
}

# --- a command among others that no node can apply ---

$cluster->catch_up;
my $client = $cluster->client($leader);
$stop->{$_}->set('no_retry', 'on') foreach @members;
$client->send_query(q{SELECT raft_propose('deep'::text, '0')});
$cluster->eventually(
	'a command stops every applier',
	sub {
		my $at = stuck_at($leader);
		$at && !grep { stuck_at($_) != $at } @members;
	});
my $poison = stuck_at($leader);
my $after  = async('after it');
async('fails');
my $last = async('at last');

my $error = error_of($leader, "SELECT raft_skip($poison)", user => 'app');
is($error->{C}, '42501', 'only superusers can skip a command, whatever was granted');
$error = error_of($leader, "SELECT raft_skip($last + 1000)");
is( "$error->{C} $error->{M}",
	'55000 entry ' . ($last + 1000) . ' is not committed',
	'an entry that is not committed cannot be skipped');
$error = error_of($leader, 'SELECT raft_skip(' . ($poison - 1) . ')');
is( "$error->{C} $error->{M}",
	'55000 entry ' . ($poison - 1) . ' is applied already',
	'an entry that is applied cannot be skipped');
$error = error_of($leader, "SELECT raft_skip($after)");
is( "$error->{C} $error->{D}",
	"55000 It is stuck at entry $poison.",
	'an entry that has not been tried cannot be skipped');
$error = error_of($leader, "BEGIN; SELECT raft_skip($poison)");
is($error->{C}, '25001', 'raft_skip() is refused in a transaction block');

# the appliers do not retry by themselves here, so the decision must wake them
my $decided = $cluster->value($other, "SELECT raft_skip($poison)") // 0;
cmp_ok($decided, '>', $last, 'raft_skip() on a follower appends its decision to the log');
my $answer = $client->answer;
is($answer->{error}{C}, '57000', 'the proposer of the command is notified that it was skipped');
is( $answer->{error}{M},
	"the command was skipped by the decision of the group at index $decided",
	'the proposer of a skipped command is told which entry has decided that');
$stop->{$_}->clear('no_retry') foreach @members;
ok($cluster->wait_same_state, 'all appliers continue at once after a skip');
my ($fails) = $last - 1;
is( failures($poison, @members),
	"$poison 1 57000 the command was skipped by the decision of the group at index $decided; $fails 2 P0001 its own fault",
	'a skipped command has the same failure on all nodes, and another failed one keeps its own');
is(skips(@members), "$poison $decided f", 'every node knows which entry has skipped a command');
is(count_of($leader, 'deep'), 0, 'a skipped command has no effects');
is(count_of($leader, $_), 1, "\"$_\" is applied once") foreach 'after it', 'at last';
is( $cluster->value(
		$leader,
		"SELECT kind || ' ' || convert_from(command, 'UTF8') FROM raft.log WHERE index = $decided"),
	"skip $poison",
	'the log shows the decision');
is($cluster->value($leader, 'SELECT apply_error FROM pg_stat_raft'),
	undef, 'the apply error is gone after a skip');

# --- a command that never ends ---

# only cancel it while it executes the command, because a cancel between two attempts prolongs the
# delay
sub cancel_applier
{
	$cluster->value(
		$_, q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity
		WHERE backend_type = 'raft_pg applier' AND wait_event = 'PgSleep'}) foreach @_;
	return;
}

my $endless = async('endless');
$cluster->eventually(
	'a command never ends',
	sub {
		!grep {
			(   $cluster->value(
					$_,
					q{SELECT wait_event FROM pg_stat_activity
						WHERE backend_type = 'raft_pg applier'}
				) // '') ne 'PgSleep'
		} @members;
	});
cancel_applier($leader);
wait_stuck($endless, $leader);
$client = $cluster->client($leader);
$client->send_query("SELECT raft_skip($endless)");
$cluster->becomes(
	$leader, "SELECT count(*) FROM raft.log WHERE kind = 'skip'",
	2,       'the group decides to skip a command that never ends');
$cluster->eventually(
	'no applier begins a skipped command again after a cancel',
	sub {
		cancel_applier(@members);
		!grep { ($cluster->state($_)->{applied_index} // 0) <= $endless } @members;
	});
ok(!$client->answer->{error},
	'the caller of raft_skip() is notified when a running command was canceled');

# --- one member is down, another one is killed meanwhile ---

ok($cluster->kill9($third), 'a member goes away');
$poison = async('large');
async('after that');
wait_stuck($poison, $leader, $other);
ok($cluster->kill9($other), 'another one, stuck, is killed');
$cluster->start_again($other);
$leader = $cluster->wait_leader($leader, $other);
($other) = $cluster->others($leader, $third);
wait_stuck($poison, $leader, $other);

$error = error_of($leader, "SELECT raft_skip($poison)");
is($error->{C}, '55000', 'raft_skip() fails with 55000 while a member cannot be asked');
is( $error->{M},
	qq{node "$third" does not say whether it has applied entry $poison},
	'a command is not skipped while a member cannot be asked');
$decided = $cluster->value($leader, "SELECT raft_skip($poison, force => true)");
ok($decided, 'with force, a command is skipped although a member cannot be asked');
ok($cluster->wait_same_state($leader, $other), 'the running members continue after a forced skip');
ok($cluster->kill9($other),                    'one of them is killed again');
$cluster->start_again($third, $other);
ok($cluster->wait_same_state, 'all nodes hold the same state after a forced skip and a crash');
is( failures($poison, @members),
	"$poison 4 57000 the command was skipped by the decision of the group at index $decided",
	'all nodes record the same failure for a command that was skipped with force');
is(count_of($third, 'after that'), 1, 'the command after a skipped one is applied once');

# --- a command that only one member cannot apply ---

$leader = $cluster->wait_leader;
($other, $third) = $cluster->others($leader);
$cluster->locally($third, 'INSERT INTO trouble DEFAULT VALUES');
$cluster->locally($_, 'INSERT INTO busy DEFAULT VALUES') foreach $leader, $other;
$poison = async('local');
wait_stuck($poison, $third);
foreach my $force ('false', 'true')
{
	$error = error_of($third, "SELECT raft_skip($poison, force => $force)");
	is( "$error->{C} $error->{M}",
		qq{55000 the leader, node "$leader", is not stuck at entry $poison},
		"a command is not skipped while the others are executing it (force => $force)");
}
$cluster->locally($_, 'DELETE FROM busy; DELETE FROM trouble') foreach @members;
ok($cluster->wait_same_state,
	'a stuck member applies what the others have, once the cause is removed');

# --- a command that one member can apply ---

$cluster->locally($_, 'INSERT INTO trouble DEFAULT VALUES') foreach $leader, $other;
$poison = async('local');
wait_stuck($poison, $leader, $other);
ok($cluster->wait_applied($poison, $third), 'a member has applied what stops the others');
foreach my $force ('false', 'true')
{
	$error = error_of($leader, "SELECT raft_skip($poison, force => $force)");
	is( "$error->{C} $error->{M}",
		qq{55000 node "$third" has applied entry $poison already},
		"a command that a member has applied is not skipped (force => $force)");
}

# while it cannot be asked
$cluster->node($third)->stop;
$cluster->wait_leader($leader, $other);
$decided = $cluster->value($leader, "SELECT raft_skip($poison, force => true)");
ok($decided, 'with force, a command is skipped while a member that has applied it is down');
ok($cluster->wait_same_state($leader, $other), 'the others continue');
$cluster->node($third)->start;
wait_stuck($decided, $third);
like(
	$cluster->state($third)->{reason},
	qr/entry $decided skips entry $poison, which this node has executed/,
	'the member that has executed it stops at the decision, and says why');
$error = error_of($third, "SELECT raft_skip_undone($poison)", user => 'app');
is($error->{C}, '42501', 'only a superuser can confirm that a skipped command was undone');
$error = error_of($third, 'SELECT raft_skip_undone(' . ($poison + 1) . ')');
is($error->{C}, '55000', 'a node accepts a confirmation only for the entry that has stopped it');
$cluster->locally($third,
	"BEGIN; DELETE FROM commands WHERE index = $poison; SELECT raft_skip_undone($poison); COMMIT");
ok($cluster->wait_same_state,
	'all nodes hold the same state after the effects of a skipped command were taken back by hand');
is($cluster->value($third, "SELECT executed FROM raft.skips WHERE index = $poison"),
	't', 'raft.skips shows that a node has executed a skipped command');
is($cluster->value($leader, "SELECT executed FROM raft.skips WHERE index = $poison"),
	'f', 'raft.skips shows that the other nodes have not executed the command');

done_testing();
