# Whatever ends the wait in raft_propose(), its SQLSTATE may only mean "not applied" if the command
# is not in any log; once the node worker may have taken the command, it must be 08007.  Tests every
# kind of interruption at every phase of a proposal.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => ['a'],
	settings => { 'raft_pg.election_timeout' => '100ms', 'raft_pg.heartbeat_interval' => '20ms' });
$cluster->start;
my $stop   = RaftInjection->new($cluster, 'a');
my $serial = 0;

# The command "refused" fails, and a trigger rejects rows in "trouble".
$cluster->value('a', $_)
  foreach q{ALTER TABLE commands ADD CHECK (command <> 'refused')},
  'CREATE TABLE trouble (index bigint)',
  q{CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql
	AS $$ BEGIN RAISE 'refused row'; END $$},
  'CREATE TRIGGER refuse AFTER INSERT ON trouble FOR EACH ROW EXECUTE FUNCTION refuse()';

# How often a command has been applied, once everything in the log has been applied.
sub count_of
{
	my ($command) = @_;

	$cluster->wait_state('a', role => 'leader');

	# When this command has been applied, so have all earlier ones.
	$cluster->on_leader(qq{SELECT raft_propose('after $command'::text)});
	return $cluster->value('a', "SELECT count(*) FROM commands WHERE command = '$command'");
}

sub backend_of
{
	my ($client) = @_;
	return $client->value('SELECT pg_backend_pid()');
}

# The other interruptions, such as timeouts, happen by themselves.
my %interrupt = (
	cancel    => sub { my ($pid) = @_; $cluster->value('a', "SELECT pg_cancel_backend($pid)"); },
	terminate => sub { my ($pid) = @_; $cluster->value('a', "SELECT pg_terminate_backend($pid)"); },
	stop      => sub { $cluster->value('a', 'SELECT raft_stop()'); },
	fails     => sub {
		$stop->set('awaiting', 'error ' . $_[0]);
		$cluster->value('a', "SELECT pg_reload_conf()");
	},);

# Proposes a command, holds it at a stage, interrupts the session, and returns the answer, which
# arrives while the command is still held (held => 1) or afterwards.
sub interrupted
{
	my ($stage, $how, %options) = @_;
	my $command = "$stage $how " . ++$serial;
	my $client  = $cluster->client('a');
	my $pid     = backend_of($client);
	my $timeout = $how eq 'timeout' ? ", '1s'" : $options{patient} ? ", '0'" : '';

	$client->value('SET statement_timeout = 1000') if $how eq 'statement_timeout';
	$stop->set($stage, $options{action} // 'wait') if !$options{unstopped};
	$client->send_query("SELECT raft_propose('$command'::text$timeout)");
	$stop->wait_reached($stage) if !$options{unstopped};
	($interrupt{$how} // sub { })->($pid);
	my $answer;
	if ($options{held})
	{
		$answer = $client->answer;
		$stop->clear($stage, 'awaiting');
	}
	else
	{
		$stop->clear($stage);
		$answer = $client->answer;
		$stop->clear('awaiting');
	}
	$client->close;
	if ($how eq 'stop')
	{
		$cluster->wait_until(
			'the end of the group',
			sub {
				(   $cluster->value(
						'a',
						'SELECT count(*) FROM pg_stat_activity WHERE backend_type LIKE $$raft_pg %$$
						AND backend_type NOT LIKE $$%launcher$$'
					) // 1) == 0;
			});
		$cluster->start_groups('a');
	}
	$answer->{command} = $command;
	return $answer;
}

# Checks the SQLSTATE ("none" for success), and how often the command has been applied (a pattern).
sub outcome_is
{
	my ($answer, $sqlstate, $count, $name) = @_;

	like($answer->{error}{C} // 'none', qr/^(?:$sqlstate)$/, "$name gives SQLSTATE $sqlstate")
	  or diag(explain($answer));
	like(count_of($answer->{command}),
		qr/^$count$/, "after $name, the command is applied $count times");
	return;
}

# --- in the queue: the command is withdrawn, and the error is definite ---

outcome_is(interrupted('take', 'cancel', held => 1), '57014', 0, 'a cancel of a queued command');
outcome_is(interrupted('take', 'statement_timeout', held => 1),
	'57014', 0, 'statement_timeout of a queued command');
outcome_is(interrupted('take', 'timeout', held => 1), '57P03', 0, 'timeout of a queued command');
outcome_is(interrupted('take', 'fails',   held => 1),
	'XX000', 0, 'an ERROR in the wait for a queued command');
outcome_is(interrupted('take', 'terminate', held => 1),
	'57P01', 0, 'termination with a queued command');

# --- with the node worker, or in the log ---

foreach my $stage (qw(taken placed))
{
	outcome_is(interrupted($stage, 'cancel', held => 1), '08007', 1,
		"a cancel of a $stage command");
	outcome_is(interrupted($stage, 'statement_timeout', held => 1),
		'08007', 1, "statement_timeout of a $stage command");
	outcome_is(interrupted($stage, 'timeout', held => 1), '08007', 1,
		"timeout of a $stage command");
	outcome_is(interrupted($stage, 'fails', held => 1),
		'08007', 1, "an ERROR in the wait for a $stage command");
	outcome_is(interrupted($stage, 'terminate', held => 1),
		'08007', 1, "termination with a $stage command");
	outcome_is(interrupted($stage, 'stop'), '08007', '[01]', "raft_stop() with a $stage command");
	outcome_is(interrupted($stage, 'none', action => 'error'),
		'08007', '[01]', "an ERROR of the node worker with a $stage command");
	outcome_is(interrupted($stage, 'none', action => 'fatal'),
		'08007', '[01]', "the end of the node worker with a $stage command");
}

# --- applied, but the proposer has not been notified yet ---

outcome_is(interrupted('applied', 'cancel', held => 1),
	'08007', 1, 'a cancel of an applied command');
outcome_is(interrupted('applied', 'stop'), '08007|none', 1, 'raft_stop() with an applied command');

# --- answered, but the statement has not ended yet ---

my $answer = interrupted('answered', 'cancel');
outcome_is($answer, '08007', 1, 'a cancel of a command with its answer');
like($answer->{error}{D},
	qr/index \d+/, "the error of a canceled proposal gives the command's index");

# --- applied, but the applier fails before it notifies the proposer ---

foreach my $stage (qw(committed applied))
{
	$answer = interrupted($stage, 'none', action => 'error', patient => 1);
	outcome_is($answer, '08007', 1, "an ERROR of the applier with a $stage command");
	like(
		$answer->{error}{D} // '',
		qr/^It was applied at index \d+/,
		'the proposer of an interrupted command hears that it is applied');
}

# --- committed, but the applier cannot proceed ---

$cluster->break_apply('a');
$answer = interrupted('none', 'timeout', unstopped => 1);
$cluster->fix_apply('a');
outcome_is($answer, '08007', 1, 'a command that the applier cannot apply for now');
like(
	$answer->{error}{D} // '',
	qr/^It is committed at index \d+ .* cannot continue: .*apply_command/,
	"the error of a command that cannot be applied yet gives the applier's error");
unlike(
	join(' ', values %{ $answer->{error} }),
	qr/will be applied/,
	'an error with an unknown outcome does not promise that the command will be applied');

my $slow = $cluster->client('a');
$cluster->break_apply('a');
$stop->set('left', 'wait');
$slow->send_query(q{SELECT raft_propose('slow'::text, '0')});
$cluster->becomes(
	'a',
	q{SELECT count(*) FROM raft.log, raft_state() WHERE command = 'slow' AND index <= commit_index},
	1,
	'a command is committed although the applier cannot apply it');
$cluster->value('a', 'SELECT raft_stop()');
$stop->wait_reached('left');
$stop->clear('left');
like(
	$slow->answer->{error}{M},
	qr/is committed/,
	'a session reports its command as committed even after the group has stopped');
$cluster->fix_apply('a');
$cluster->start_groups('a');
is(count_of('slow'), 1, 'a committed command is applied after the next start of the group');

# --- a statement that fails after it has proposed a command ---

# Runs a statement, in which %s stands for each of its commands, and checks the SQLSTATE.
sub fails_behind
{
	my ($name, $statement, $sqlstate, %options) = @_;
	my @commands = map { "behind $_ " . ++$serial } 1 .. $statement =~ s/%s/%s/g;
	my $client   = $cluster->client('a');
	my $pid      = backend_of($client);

	$client->send_query(sprintf $statement, @commands);
	($options{meanwhile} // sub { })->($pid);
	my $result = $client->answer;
	$client->close;
	outcome_is({ %$result, command => $_ }, '08007', 1, "$name ($_)") foreach @commands;
	like(
		$result->{error}{D} // '',
		qr/index \d+.*$sqlstate/s,
		"$name: the detail has the index and the error");
	return;
}

fails_behind(
	'NULL in a later row',
	q{SELECT raft_propose(c) FROM (VALUES ('%s'::text), ('%s'), (NULL)) v(c)},
	'22004: command must not be null');
fails_behind('a later row that is too large',
	q{SELECT raft_propose(c) FROM (VALUES ('%s'::text), (repeat('y', 2000000))) v(c)}, 54000);
fails_behind('a division by zero',
	q{SELECT raft_propose('%s'::text), 1 / (random() * 0)::int}, 22012);
fails_behind(
	'an error in a DO block',
	q{DO $$ BEGIN PERFORM raft_propose('%s'::text); RAISE 'no'; END $$},
	'P0001: no');
fails_behind('an error behind raft_propose_async()',
	q{SELECT raft_propose_async('%s'::text), 1 / (random() * 0)::int}, 22012);
fails_behind(
	'a trigger',
	q{INSERT INTO trouble SELECT raft_propose('%s'::text)},
	'P0001: refused row');
fails_behind(
	'the error of a second command',
	q{SELECT raft_propose('%s'::text), raft_propose('refused'::text)},
	'23514: .*committed at index');

$stop->set('answered', 'wait');
fails_behind(
	'a second command that nobody takes',
	q{SELECT raft_propose('%s'::text), raft_propose('never'::text, '1s')},
	'57P03: .*was not appended',
	meanwhile => sub {
		my ($pid) = @_;
		$stop->wait_reached('answered');
		$stop->set('take', 'wait');
		$stop->clear('answered');

		# Hold the second command in the queue until its timeout expires.
		$cluster->wait_until(
			'57P03',
			sub {
				!$cluster->value('a',
					"SELECT count(*) FROM pg_stat_activity WHERE pid = $pid AND state = 'active'");
			});
		$stop->clear('take');
	});
is(count_of('never'), 0, 'a command that was refused is in no log');

fails_behind(
	'termination',
	q{SELECT raft_propose('%s'::text), pg_sleep(600)},
	'',
	meanwhile => sub {
		my ($pid) = @_;
		$cluster->wait_for('a',
			"SELECT wait_event = 'PgSleep' FROM pg_stat_activity WHERE pid = $pid");
		$cluster->value('a', "SELECT pg_terminate_backend($pid)");
	});

# --- results that are reported unchanged ---

foreach my $statement (q{SELECT raft_propose('refused'::text)},
	q{DO $$ BEGIN PERFORM raft_propose('refused'::text); END $$})
{
	my $client = $cluster->client('a');
	is($client->query($statement)->{error}{C}, '23514', "the command's own error: $statement");
	is($client->query('SELECT 1 / (random() * 0)::int')->{error}{C},
		'22012', "a command's error does not affect the next statement");
	$client->close;
}

done_testing();
