# A planned change of leader lets open transactions finish, and closes sessions between transactions.
#
# Not the README's set-up, because it follows the manual's other way, "Form a group of three".

use strict;
use warnings;

use IPC::Run;
use RaftCluster;
use RaftManual;
use RaftShorthand qw(configure);
use Test::More;
use Time::HiRes qw(sleep);

# With this timeout, a transfer that waits for the wrong session never ends.
my $cluster = RaftCluster->new(
	no_observers => 1,
	proxy        => 1,
	settings     => {
		'raft_pg.election_timeout' => '1s',
		'raft_pg.connect_timeout'  => '1min',
		'raft_pg.drain_timeout'    => '1h' });
my $leader = RaftManual::start($cluster);
$cluster->define(
	q{CREATE TABLE note (name text); CREATE TABLE spare (); GRANT ALL ON note, spare TO app;
	CREATE PROCEDURE twice() LANGUAGE plpgsql AS $$ BEGIN
		INSERT INTO note VALUES ('first'); PERFORM pg_advisory_xact_lock(1); COMMIT;
		INSERT INTO note VALUES ('second'); END $$});

# Opens an application's session, and executes the statements.
sub app
{
	my ($name, @statements) = @_;
	my $client = $cluster->client($name, user => 'app', ordinary => 1) or die $RaftClient::error;

	$client->value($_) foreach @statements;
	return $client;
}

# The SQLSTATE of an answer; "" if there was no error.
sub code { return RaftClient::code_of(@_) }

sub notes
{
	return $cluster->value($leader, "SELECT count(*) FROM note WHERE name ~ '$_[0]'");
}

# Sends a superuser's statement, without waiting for the answer.
sub ask
{
	my ($name, $sql) = @_;
	my $client = $cluster->client($name, ordinary => 1) or die $RaftClient::error;

	$client->{pid} = $client->value('SELECT pg_backend_pid()');
	$client->send_query($sql);
	return $client;
}

sub settle
{
	$leader = $cluster->wait_leader(@_);
	$cluster->value($leader, 'SELECT raft_barrier()');
	return;
}

# Returns a session that a drain holds before a long transaction.  It repeats that until a
# drain has waited for it.  Its progress is watched by a session that no drain concerns.
sub held
{
	my $long    = shift // 'BEGIN; SELECT pg_sleep(0.5); ROLLBACK';
	my $watcher = $cluster->client($leader);
	my $client  = app($leader);
	my $pid     = $client->value('SELECT pg_backend_pid()');

	# where wait events of extensions have no names, pg_sleep() still has its own
	my $is_held = "SELECT wait_event_type = 'Extension' FROM pg_stat_activity WHERE pid = $pid";

	$client->value($long);    # by now the caller's open transactions are long, too
	$client->send_query($long);
	return undef if !$cluster->wait_until(
		'a session to be held',
		sub {
			return ($watcher->value($is_held) // '') eq 't' if !$client->is_answered;
			die 'the session was closed'                    if $client->answer->{lost};
			$client->send_query($long);
			return 0;
		});
	return $client;
}

# --- open transactions finish ---

my $old = $leader;
my ($next, $third) = $cluster->others($leader);
my $insert = q{INSERT INTO note VALUES ('open')};
my %open   = (
	'has written'    => app($old, 'BEGIN', $insert),
	'has only read'  => app($old, 'BEGIN', 'SELECT FROM note'),
	'has just begun' => app($old, 'BEGIN'));
my $failed = app($old, 'BEGIN');
my $idle   = app($old, 'SELECT');
my $gone   = app($old, 'BEGIN');
my $locker = $cluster->client($old);
my $called = app($old);

$failed->query('SELECT 1 / 0');
$locker->value('BEGIN; SELECT pg_advisory_xact_lock(1)');
$called->send_query('CALL twice()');
$cluster->wait_for($old, 'SELECT count(*) FROM pg_locks WHERE NOT granted');

my $caller = ask($third, 'SELECT leader FROM raft_transfer_leadership()');
my $held   = eval { held() };
ok($held, 'a transfer waits for open transactions') or BAIL_OUT($@);
is(code(app($old)->query(q{INSERT INTO note VALUES ('short')})),
	'', 'others write while a long transaction is open');
is(code($open{$_}->query("$insert; COMMIT")), '', "a transaction that $_ writes and commits")
  foreach sort keys %open;
is(code($failed->query('ROLLBACK')),
	'', 'a client can roll back its failed transaction during a drain');
$gone->close;
$locker->value('COMMIT; BEGIN');
is(code($called->answer), '', 'a procedure is not interrupted between its transactions');

my $answer = $caller->answer;
settle();
is($answer->{rows}[0][0],
	$leader, 'a follower can ask for a switchover, and need not name the successor');
isnt($leader, $old, 'a switchover succeeds although a monitoring session is in a transaction');
$answer = $held->answer;
is(code($answer), '57P01', 'a held session is closed');
ok(!$answer->{committed}, 'a held session is closed before its transaction has begun');
is(code($idle->answer),              '57P01', 'an idle session is closed by a switchover');
is(notes('open|short|first|second'), 7,       'the new leader has all that was committed');
like(
	RaftManual::as_member($cluster, $leader, "SELECT raft.transfer_for_member(NULL, NULL, $_, NULL)"),
	qr/^42501 .*not a member/,
	"the members' role cannot transfer with the proof $_") foreach q{'guess'}, 'NULL';

# --- a transfer that does not happen costs no session ---

$old = $leader;
($next, $third) = $cluster->others($leader);
my $open = app($old, 'BEGIN', $insert);
foreach my $where ([ $old, 'the leader' ], [ $third, 'a follower' ])
{
	$caller = ask($where->[0], "SELECT raft_transfer_leadership('$next', '1h')");
	$held   = held();
	$cluster->value($where->[0], "SELECT pg_cancel_backend($caller->{pid})");
	is(code($caller->answer), '57014', "a transfer is canceled on $where->[1]");
	is(code($held->answer),   '',      'a held session continues when the transfer is canceled');
}
like(
	ask($old, "SELECT raft_transfer_leadership('$next', '1s')")->answer->{error}{D},
	qr/open transactions/,
	'after its timeout, a transfer says what it has waited for');

$caller = ask($old, "SELECT raft_transfer_leadership('$next')");

# The held statement has locked its table while it was parsed.
$held = held('SELECT pg_sleep(0.5), count(*) FROM spare');
is(code($open->query(q{SET LOCAL lock_timeout = '10s'; TRUNCATE spare})),
	'', 'a held session does not keep its locks from an open transaction');
$held->close;

$held = held();
$cluster->proxy->cut([$next], [ $old, $third ]);
is(code($held->answer), '', 'the drain ends if the successor is lost');
is(code($open->query('COMMIT')),
	'', 'an open transaction outlasts drains that end without a transfer');

$cluster->proxy->heal_all;
is(code($caller->answer), '', 'a transfer succeeds when its successor is back');
settle();

# The successor stops when the drain is almost over, so that it is asked to campaign in vain.
$old = $leader;
($next) = $cluster->others($leader);
my $worker = $cluster->worker($next, 'node');
$open   = app($old, 'BEGIN');
$caller = ask($old, "SELECT raft_transfer_leadership('$next')");
$held   = held();
kill 'STOP', $worker;
$open->value('COMMIT');
is(code($held->answer), '', 'a held session continues if the successor does not take over');
kill 'CONT', $worker;
$caller->answer;
$cluster->catch_up;
settle();

# The successor cannot apply what commits during the drain.
$old = $leader;
($next) = $cluster->others($leader);
configure($old, 'raft_pg.max_replay_lag', '1s');
$cluster->catch_up;
$locker = $cluster->client($next);
$locker->value('BEGIN; LOCK TABLE spare');
$open   = app($old, 'BEGIN', 'INSERT INTO spare DEFAULT VALUES');
$caller = ask($old, "SELECT raft_transfer_leadership('$next')");
$held   = held();
$open->value('COMMIT');
is(code($held->answer), '', 'clients continue until the successor has applied what was drained');
$locker->close;
is(code($caller->answer), '', 'the successor takes over once it has applied what was drained');
configure($old, 'raft_pg.max_replay_lag', '0');
settle();

# --- the successor must have its indexes ---

# On each node, advisory lock 2 holds a build up, and lock 3 makes it fail.
$cluster->define(
	q{CREATE TABLE keyed AS SELECT 1 AS id;
	CREATE FUNCTION gated(id int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_advisory_xact_lock_shared(2);
		RETURN id / pg_try_advisory_xact_lock_shared(3)::int; END $$});
configure($_, 'raft_pg.max_replay_lag', '1s') foreach $cluster->names;
$old = $leader;
($next, $third) = $cluster->others($leader);

my $ready = q{SELECT string_agg(node, ' ') FROM pg_stat_raft_replication WHERE can_take_over};

$locker = $cluster->client($next);
$locker->value('SELECT pg_advisory_lock(2)');
$caller = ask($old, q{SET raft_pg.wait_timeout = '500ms'});
$caller->answer;
$cluster->value($old, 'CREATE UNIQUE INDEX ON keyed (gated(id))');
$caller->send_query("SELECT raft_transfer_leadership('$next')");
$cluster->becomes($leader, $ready, $third, 'a member that builds an index cannot take over');
$cluster->becomes(
	$leader, q{SELECT string_agg(node, ' ') FROM raft_cluster WHERE takeover_time > '1 s'},
	$next,   'raft_cluster shows that a member needs time for its index');
is(code(app($old)->query($insert)), '', 'clients write while a transfer waits for an index');
ok(!$caller->is_answered, 'a transfer waits for an index for longer than raft_pg.wait_timeout');
is( $locker->value('SELECT phase FROM pg_stat_progress_create_index'),
	'building index: scanning table',
	"a follower shows the phase of an index's build");
$locker->close;
$caller->answer;
settle();
is($leader, $next, 'the successor takes over when it has built its index');
$cluster->becomes(
	$leader, q{SELECT count(*) FROM raft_cluster WHERE takeover_time = '0'},
	3,       'members that have everything need no time to take over');

# The lock stops the applier in the middle of the transaction.
($next, $third) = $cluster->others($leader);
$cluster->define('CREATE TABLE rewritten (id int PRIMARY KEY, n int); CREATE TABLE locked ()');
$locker = $cluster->client($next);
$locker->value('BEGIN; SET LOCAL raft_pg.local_writes = on; LOCK locked');
$cluster->value($leader,
	'ALTER TABLE rewritten ALTER n TYPE bigint; INSERT INTO locked DEFAULT VALUES');
$cluster->becomes($next, q{SELECT raft.build_time() > '0'},
	't', 'the indexes of a table count while the applier rewrites it');
$locker->close;

my @lockers = map { $cluster->client($_) } $next, $third;
$lockers[0]->value('SELECT pg_advisory_lock(3)');
$cluster->define('CREATE INDEX failing ON keyed (gated(id))');
$cluster->becomes(
	$leader, 'SELECT node FROM raft_cluster WHERE takeover_time IS NULL',
	$next,   'a member that cannot build an index has no takeover time');
$cluster->becomes($leader, $ready, $third,
	'a member that alone cannot build an index cannot take over');
$lockers[1]->value('SELECT pg_advisory_lock(3)');
$cluster->define('CREATE INDEX failing_twice ON keyed (gated(id))');
is(code(ask($leader, "SELECT raft_transfer_leadership('$next')")->answer),
	'', 'an index that no follower can build does not forbid a transfer');
$_->close foreach @lockers;
configure($_, 'raft_pg.max_replay_lag', '0') foreach $cluster->names;
settle();

# --- races ---

# The call's time is up while the successor is being asked to campaign.
$old = $leader;
($next) = $cluster->others($leader);
$worker = $cluster->worker($next, 'node');
$caller = ask($old, 'SELECT');
$caller->answer;
kill 'STOP', $worker;
$caller->send_query("SELECT raft_transfer_leadership('$next', '100ms')");
sleep 0.3;
kill 'CONT', $worker;
$answer = $caller->answer;
$cluster->catch_up;
settle();
is(code($answer), $leader eq $old ? '57014' : '', 'a call does not fail if its transfer happens');

# A call on a follower reaches the leader only when that has transferred the leadership to this follower.
$old = $leader;
($next, $third) = $cluster->others($leader);
my $earlier = $cluster->client($old);
my $watcher = $cluster->client($next);
kill 'STOP', $cluster->node($old)->{_pid};
$caller = ask($next, "SELECT leader FROM raft_transfer_leadership('$third')");
$cluster->wait_until(
	'the call',
	sub {
		$watcher->value(
			"SELECT 1 FROM pg_stat_activity WHERE pid = $caller->{pid} AND wait_event_type = 'Extension'"
		);
	});
$earlier->query("SELECT raft_transfer_leadership('$next')");
kill 'CONT', $cluster->node($old)->{_pid};
is($caller->answer->{rows}[0][0], $third, 'a drain does not wait for the call that has caused it');
settle();

# --- the timeout ---

$old = $leader;
configure($old, 'raft_pg.drain_timeout', '1s');
$open = app($old, 'BEGIN', q{INSERT INTO note VALUES ('late')});
is(code(ask($old, 'SELECT raft_transfer_leadership()')->answer),
	'', 'a transfer does not wait for longer than raft_pg.drain_timeout');
settle();
is(code($open->answer), '57P01', 'a transaction that outlasts raft_pg.drain_timeout is ended');
is(notes('late'),       0,       'a transaction that outlasts the drain has no effect');
configure($old, 'raft_pg.drain_timeout', '1h');

# --- under load ---

$old = $leader;
my $script = $cluster->node($old)->basedir . '/script.sql';
PostgreSQL::Test::Utils::append_to_file($script,
	"BEGIN;\nSELECT 1;\n\\sleep 5 ms\nINSERT INTO note VALUES ('load');\nCOMMIT;\n");
my ($out, $err) = ('', '');
my $pgbench = IPC::Run::start(
	[   qw(pgbench -n -c 8 -T 600 -M prepared -U app -f), $script,
		$cluster->node($old)->connstr('postgres') ],
	'>',
	\$out,
	'2>',
	\$err);
$cluster->wait_until('load', sub { notes('load') > 100 });
ask($old, 'SELECT raft_transfer_leadership()')->answer;
$pgbench->finish;
settle();
is( join(' ', $err =~ /aborted in command (\d+)/g),
	'0 0 0 0 0 0 0 0',
	'each client of pgbench is closed before a BEGIN') or diag $err;
like(
	$out,
	qr/actually processed: ${\ notes('load')}$/m,
	'each client of pgbench was told of each of its commits');

# --- other planned changes of leader ---

# Begins a change of leader, and checks that it waits for a transaction.
sub drains
{
	my ($what, $begin) = @_;
	my $open   = app($old = $leader, 'BEGIN', $insert);
	my $caller = $begin->();

	note $what;
	ok(eval { held() },       'the change of leader drains');
	ok(!$caller->is_answered, "$what waits for the drain") if ref $caller;
	is(code($open->query("$insert; COMMIT")), '', "an open transaction commits during $what");
	is(code($caller->answer),                 '', "$what succeeds after the drain") if ref $caller;
	$cluster->wait_until('another leader',
		sub { ($cluster->state($old)->{role} // '') ne 'leader' });
	settle($cluster->others($old));
	return;
}

($next) = $cluster->others($leader);
drains('a transfer by priority', sub { configure($next, 'raft_pg.priority', 200) });
is($leader, $next, 'the preferred node leads after a drain');
configure($next, 'raft_pg.priority', 100);

drains('the removal of the leader', sub { ask($old, "SELECT raft_remove_node('$old')") });
$cluster->set_names($cluster->others($old));

# A server that is shutting down admits no session, so all are opened before.
$old     = $leader;
$open    = app($old, 'BEGIN', $insert);
$watcher = $cluster->client($old);
kill 'TERM', $cluster->node($old)->{_pid};
$cluster->wait_until('the request of the shutdown',
	sub { code($watcher->query("SELECT raft_transfer_leadership(NULL, '1ms')")) eq '55006' });
$open->value('SELECT pg_sleep(1)');
is(code($open->query("$insert; COMMIT")), '', 'a smart shutdown drains');
$watcher->close;
$cluster->node($old)->stop('fast', fail_ok => 1);

done_testing();
