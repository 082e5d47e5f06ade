# Whatever ends a transaction that changes replicated tables, at each step of its commit: what was
# acknowledged is on every node, what has failed is on none, and 08007 means either, but alike
# everywhere, and ends the session.  The long form also kills the server at each step, not only at
# three.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use RaftShorthand qw(configure);
use Test::More;

my $has_small_queue = `pg_config --version` =~ /^PostgreSQL (?:1[789]|2)/;

# so that nobody but a commit flushes WAL
my $cluster = RaftCluster->new(
	reuse_sessions => 1,
	settings       =>
	  { wal_writer_delay => '10s', $has_small_queue ? (max_notify_queue_pages => 64) : () });
$cluster->start;
my %points = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;
my $serial = 0;

$cluster->on_leader('CREATE TABLE item (id int PRIMARY KEY)');
$cluster->catch_up;

# How many nodes have the row, once all of them have applied the same.
sub nodes_with
{
	my ($id) = @_;
	my $leader = $cluster->wait_leader or return 'no leader';

	# if this one is visible everywhere, then so are all before it
	$cluster->wait_until(
		'a later transaction',
		sub {
			defined $cluster->value($cluster->wait_leader,
				'INSERT INTO item VALUES (' . -++$serial . ') RETURNING id');
		});
	foreach my $name ($cluster->names)
	{
		$cluster->wait_for($name, "SELECT 1 FROM item WHERE id = -$serial")
		  or return "$name is behind";
	}
	return scalar grep { $cluster->value($_, "SELECT 1 FROM item WHERE id = $id") } $cluster->names;
}

# Executes the action in the session that is at this point of its commit, and returns its answer.
sub committed_with
{
	my ($point, $how, $rest) = @_;
	my $leader = $cluster->wait_leader;
	my $client = $cluster->client($leader);
	my $pid    = $client->value('SELECT pg_backend_pid()');
	my $id     = ++$serial;

	# Logging the duration makes PostgreSQL check for interrupts after the commit.
	$client->value('SET log_min_duration_statement = 0') if $how eq 'cancel';
	$points{$leader}->set($point, $how =~ /^(?:error|fatal|memory)/ ? $how : 'wait');
	$client->send_query("INSERT INTO item VALUES ($id)" . ($rest // ''));
	if ($how eq 'kill')
	{
		$points{$leader}->wait_reached($point);
		$cluster->crash($leader);
		$points{$leader}->clear($point);
		$cluster->start_again($leader);
		$cluster->start_groups($leader);
	}
	elsif ($how eq 'cancel' || $how eq 'terminate')
	{
		$points{$leader}->wait_reached($point);
		$cluster->value($leader, "SELECT pg_${how}_backend($pid)");
		$points{$leader}->clear($point);
	}
	my $result = $client->answer;
	$points{$leader}->clear($point);
	$client->close;
	return { %$result, id => $id };
}

# --- other tables ---

my $leader = $cluster->wait_leader;
$cluster->node($leader)->safe_psql('postgres', 'CREATE TABLE own (id int)');
$cluster->node($leader)->safe_psql(
	'postgres', 'BEGIN; INSERT INTO item VALUES (0);
	SET LOCAL raft_pg.local_writes = on; INSERT INTO own VALUES (1); COMMIT');
$cluster->crash($leader);
$cluster->start_again($leader);
$cluster->start_groups($leader);
is($cluster->value($leader, 'SELECT count(*) FROM own'),
	1, 'what only one node stores is durable there when the transaction has committed');

# --- what PostgreSQL would only notice after a majority has agreed ---

$leader = $cluster->wait_leader;

SKIP:
{
	skip 'before PostgreSQL 17, the NOTIFY queue has 8 GB', 2 if !$has_small_queue;
	my ($listener, $notifier) = map { $cluster->client($leader) } 1 .. 2;

	$listener->query($_) foreach 'LISTEN news', 'BEGIN', 'SELECT 1';
	$notifier->query(qq{SELECT pg_notify('news', '$_' || repeat('x', 7900))}) foreach 1 .. 70;
	$notifier->query($_) foreach 'BEGIN', q{NOTIFY news, 'item'}, 'INSERT INTO item VALUES (1001)';
	is($notifier->query('COMMIT')->{error}{C}, '54000',
		'if the NOTIFY queue is full, a transaction with notifications fails before it is in the log'
	);
	is($notifier->query('INSERT INTO item VALUES (1001)')->{error}{C},
		undef, 'a full NOTIFY queue does not fail transactions without notifications');
	$_->close foreach $listener, $notifier;
}

# The request id is stored after the proposal, and only that write completes the cycle.
my ($writer, $reader) = map { $cluster->client($leader) } 1 .. 2;
$writer->run(
	'BEGIN ISOLATION LEVEL SERIALIZABLE',
	q{SELECT set_config('raft_pg.request_id', gen_random_uuid()::text, true)},
	'TABLE item', 'INSERT INTO item VALUES (1002)');
$reader->run(
	'BEGIN ISOLATION LEVEL SERIALIZABLE',
	'TABLE raft.requests',
	'INSERT INTO item VALUES (1003)',
	'COMMIT');
my $answer = $writer->query('COMMIT');
like(
	RaftClient::ended_with($answer) . " $answer->{error}{M}",
	qr/^08007 could not serialize/,
	"an error of PostgreSQL's own after the proposal ends the session");
is(nodes_with(1002), 3, 'the group commits the transaction of a session that has ended so');
is( $reader->errors('SELECT 1 / 0', 'SELECT 1 / 0'),
	"22012 division by zero\n22012 division by zero",
	'an error after a successful commit leaves the session open');

# --- each step ---

my @points = qw(commit_pending taken written placed flushed ready commit_is_next visible);

# A server is killed before the entry is in a log, before it is committed, and afterwards.
my %kills = map { $_ => 1 } $ENV{RAFT_LONG} ? @points : qw(taken flushed commit_is_next);
foreach my $point (@points)
{
	foreach my $how (
		qw(cancel terminate),
		$kills{$point}                                  ? 'kill'                            : (),
		$point =~ /^(?:commit_pending|commit_is_next)$/ ? qw(error fatal memory:1 memory:3) : ())
	{
		my $result = committed_with($point, $how);

		# an allocation that fails after the command's tag belongs to the next message
		delete $result->{error} if $result->{committed} && $how ne 'cancel';
		my $state   = $result->{error} ? $result->{error}{C} : $result->{lost} ? 'lost' : 'none';
		my $found   = nodes_with($result->{id});
		my $allowed = $state eq 'none' ? '3' : $state =~ /^(?:08007|lost)$/ ? '[03]' : '0';

		like($found, qr/^$allowed$/,
			"$how at \"$point\": the nodes have the row as the client was told ($state)");
		is(RaftClient::ended_with($result),
			'08007', "\"$point\", $how: an unknown outcome ends the session")
		  if $state eq '08007';
	}
}
is(committed_with('commit_is_next', 'cancel', '; COMMIT; SELECT pg_sleep(1)')->{error}{C},
	'57014', 'a cancel that is too late for a commit ends the next statement of the same query');

# --- a commit of raft_pg's own worker ---

$cluster->on_leader(
	q{CREATE TABLE calls (pid int);
	CREATE FUNCTION note(leads boolean, term bigint) RETURNS void LANGUAGE plpgsql
		AS 'BEGIN IF leads THEN INSERT INTO public.calls VALUES (pg_backend_pid()); END IF; END'});
my ($next) = $cluster->others($cluster->wait_leader);
configure($next, 'raft_pg.on_leader_change', 'public.note');
$points{$next}->set('commit_is_next', 'error');
$cluster->make_leader($next);
$points{$next}->wait_reached('commit_is_next');
$points{$next}->clear('commit_is_next');
$cluster->becomes([$next], 'SELECT count(DISTINCT pid) > 1 FROM calls',
	't', 'after an unknown outcome, a new process calls raft_pg.on_leader_change again');

done_testing();
