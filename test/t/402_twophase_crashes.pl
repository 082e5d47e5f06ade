# A server crashes, or a process fails, at each step of PREPARE TRANSACTION, COMMIT PREPARED and
# ROLLBACK PREPARED, and of making a holder.  The transaction is then either listed, invisible and
# locked, or decided on all nodes, and that agrees with what its client was told.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use RaftShorthand qw(everywhere log_of);
use Test::More;

# With only one group, no other applier reaches the injection points.
my $cluster =
  RaftDatabases->new(database => 'postgres', settings => { max_prepared_transactions => 5 });
my $leader = $cluster->start;
my %points = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;
my $id     = 0;

# "entry" has no key, so that it would show a transaction that was applied twice.
$cluster->define(
	q{CREATE ROLE joe LOGIN; GRANT CREATE ON SCHEMA public TO joe; SET LOCAL ROLE joe;
	CREATE TABLE account (id int PRIMARY KEY, v int); CREATE TABLE entry (id int);
	INSERT INTO account SELECT generate_series(1, 200), 0;
	CREATE TABLE apart (id int PRIMARY KEY); CREATE TABLE untouched (id int)});

# Executes SQL on whichever node leads, until its SQLSTATE matches.  Returns the session and that code.
sub retry
{
	my ($sql, $wanted) = @_;
	my ($client, $code);

	$cluster->wait_until(
		$sql,
		sub {
			$client = $cluster->client($leader = $cluster->wait_leader, user => 'joe');
			$client && ($code = RaftClient::code_of($client->query($sql))) =~ /^(?:$wanted)$/;
		}) or BAIL_OUT("$sql: $code");
	return ($client, $code);
}

# Returns a session whose next step with a new transaction can be this statement.
sub begin_for
{
	my ($statement) = @_;

	$id++;
	my ($client) = retry(
		"BEGIN; UPDATE account SET v = v + 1 WHERE id = $id; INSERT INTO entry VALUES ($id);"
		  . ($id % 2                  ? "CREATE TABLE t$id ();"     : '')
		  . ($statement =~ /PREPARED/ ? "PREPARE TRANSACTION '$id'" : ''),
		'');
	$cluster->catch_up;
	return $client;
}

# Returns "prepared", "committed" or "absent" for a transaction, or else what is wrong.
sub state_of
{
	my ($gid) = @_;
	my %states = ('1 0 0 55P03' => 'prepared', '0 1 1 ' => 'committed', '0 0 0 ' => 'absent');

	retry('INSERT INTO untouched VALUES (0)', '');    # outlasts any entry whose outcome is unknown
	my (undef, $lock) =
	  retry("BEGIN; SELECT FROM account WHERE id = $gid FOR UPDATE NOWAIT; ROLLBACK", '|55P03');
	my $seen = everywhere(
		"SELECT concat_ws(' ', (SELECT count(*) FROM pg_prepared_xacts WHERE gid = '$gid'),
		(SELECT count(*) FROM entry WHERE id = $gid), v) FROM account WHERE id = $gid");
	return $states{"$seen $lock"} // "$seen $lock";
}

# A test: the transaction is in one of these states.  If it is prepared, it can be committed.
sub check
{
	my ($allowed, $name) = @_;
	my $state = state_of($id);

	if ($state eq 'prepared')
	{
		retry("COMMIT PREPARED '$id'", '|42704');
		$state .= ", then $_" foreach grep { $_ ne 'committed' } state_of($id);
	}
	return like($state, qr/^(?:$allowed)$/, $name);
}

# Sets an injection point, calls the function, and returns after the fault has happened there.
sub inject
{
	my ($name, $point, $fault, $provoke) = @_;
	my $offset = length log_of($name);

	$points{$name}->set($point, $fault eq 'crash' ? 'wait' : $fault);
	$provoke->();
	if ($fault eq 'crash')
	{
		$points{$name}->wait_reached($point);
		$cluster->crash($name);
	}
	else
	{
		$cluster->wait_until("$fault at $point",
			sub { substr(log_of($name), $offset) =~ /"$point"/ });
	}
	$points{$name}->clear($point);
	$cluster->start_again($name) if $fault eq 'crash';
	return;
}

# For each statement: the states before and after it, and the leader's steps at which an error can occur.
my @statements = (
	[   'PREPARE TRANSACTION',
		qw(absent prepared),
		qw(committing committed commit_is_next local_prepared_preparing) ],
	[ 'COMMIT PREPARED', qw(prepared committed), qw(commit_is_next local_prepared_committed) ],
	[   'ROLLBACK PREPARED',
		qw(prepared absent),
		qw(local_prepared_released committing committed commit_is_next) ]);

retry("BEGIN; INSERT INTO apart VALUES (0); PREPARE TRANSACTION '0'", '');
foreach (@statements)
{
	my ($statement, $before, $after, @steps) = @$_;
	my @cases = (
		(   map { [ 'leader', $_, 'crash' ] } qw(commit_pending taken),
			@steps, qw(visible order_finished)),
		(map { [ 'follower', $_, 'crash' ] } qw(committing committed)),
		(map { ([ 'leader', $_, 'error' ], [ 'leader', $_, 'fatal' ]) } 'commit_pending', @steps));

	foreach my $case (@cases)
	{
		my ($role, $point, $fault) = @$case;

		$id += $id % 2 if $point eq 'local_prepared_committed';    # so that the transaction has DDL
		my $client = begin_for($statement);
		my $name   = "$statement, $fault of the $role at $point";

		inject($role eq 'leader' ? $leader : ($cluster->others($leader))[0],
			$point, $fault, sub { $client->send_query("$statement '$id'") });
		my $answer = $client->answer;
		my $code   = RaftClient::code_of($answer);

		note "$name: $code";
		check(
			!$code                          ? $after  : !$answer->{lost}
			  || $point eq 'commit_pending' ? $before : "$before|$after",
			"$name: all nodes agree with what the client was told");
		like(everywhere('TABLE raft.defined'), qr/^\d+$/, "$name: all nodes know the last DDL")
		  if $point eq 'local_prepared_committed';
		like($code, qr/^08/, "$name: a transaction manager would retry")
		  if $answer->{error} && ($statement =~ /PREPARED/ || $point ne 'commit_pending');
	}
}

# A former leader rolls back its holders, and the next one makes its own.
foreach my $point (qw(local_prepared_released local_prepared_applied local_prepared_restored))
{
	foreach my $fault (qw(crash error fatal))
	{
		begin_for('COMMIT PREPARED');
		my ($next) = $cluster->others($leader);
		my $admin = $cluster->client($leader);

		inject($point eq 'local_prepared_released' ? $leader : $next,
			$point, $fault, sub { $admin->send_query("SELECT raft_transfer_leadership('$next')") });
		$admin->answer;
		check('prepared', "a transaction survives a change of leader with $fault at $point");
	}
}

begin_for('COMMIT PREPARED');
$cluster->crash($cluster->names);
$cluster->start_again($cluster->names);
check('prepared', 'a transaction survives the crash of all servers');
retry("COMMIT PREPARED '0'", '|42704');
is(everywhere('SELECT count(*) FROM apart'), 1, 'an undecided transaction survives all faults');
is(everywhere('SELECT count(*) FROM pg_prepared_xacts'), 0, 'no node has a holder left');
is($cluster->differences($leader), '', 'all nodes have the same rows and definitions');

done_testing();
