# Replicated transactions with a request id are committed once, however often they are retried.
# What raft_resolve_request() answers is true on every node, and stays true, although the
# transaction may still be on its way.  The long form crashes the leader at each step of a commit,
# not only at three, and has more applications, payments and faults.

use strict;
use warnings;

use POSIX ();
use PostgreSQL::Test::Utils;
use RaftClient;
use RaftDatabases;
use RaftExtra;
use RaftInjection;
use Test::More;
use Time::HiRes qw(sleep time);

my $cluster = RaftDatabases->new(database => 'postgres');
my $leader  = $cluster->start;
my @names   = $cluster->names;
my %points  = map { $_ => RaftInjection->new($cluster, $_) } @names;
my $serial  = 0;

$cluster->on_leader(
	'CREATE TABLE payment (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), what text)');
$cluster->catch_up;

sub new_request { return sprintf '%08x-0000-4000-8000-%012d', $$, ++$serial; }

sub payment
{
	my ($request, $what, $isolation) = @_;
	$isolation //= 'READ COMMITTED';
	return
	  "BEGIN ISOLATION LEVEL $isolation; SET LOCAL raft_pg.request_id = '$request'; INSERT INTO payment (what) VALUES ('$what'); COMMIT";
}

# What all nodes say, once each has answered.
sub everywhere
{
	my ($query) = @_;
	my %answers;

	foreach my $name (@names)
	{
		my $answer;
		$cluster->wait_until("an answer of $name",
			sub { defined($answer = $cluster->value($name, $query)) })
		  or return "$name does not answer";
		$answers{$answer} = 1;
	}
	return join ' or ', sort keys %answers;
}

sub status_everywhere { return everywhere("SELECT raft_resolve_request('$_[0]')"); }

# Each node has applied all that was committed before.
sub count_everywhere
{
	my ($what) = @_;
	$cluster->wait_until("$_ to have everything",
		sub { defined $cluster->value($_, 'SELECT raft_barrier()') })
	  foreach @names;
	return everywhere("SELECT count(*) FROM payment WHERE what = '$what'");
}

# Begins to commit in a session that stops at this point.
sub begin_commit
{
	my ($point, $sql) = @_;
	my $client = $cluster->client($leader);
	my $pid    = $client->value('SELECT pg_backend_pid()');

	$client->send_query($sql);
	$cluster->wait_until("process $pid to commit",
		sub { $points{$leader}->wait_reached($point) == $pid });
	return $client;
}

# --- ids that tell their age ---

# Returns a UUID of version 7 that was made this many hours ago.
sub aged_request
{
	my $made = sprintf '%012x', (time - $_[0] * 3600) * 1000;
	return sprintf '%s-%s-7000-8000-%012d', unpack('A8 A4', $made), ++$serial;
}

$cluster->on_leader(payment(new_request(), 'hash'));
is($cluster->outcome($leader, payment(aged_request(2), 'hash')),
	'ok', 'a hash that looks expired can be used where ids do not tell their age');

my $expired = aged_request(1.1);
$cluster->on_leader(payment(aged_request(0), 'aged'));
$cluster->catch_up;
like($cluster->outcome($_, "SELECT raft_resolve_request('$expired')"),
	qr/^22023.*has expired/, "an expired id is not called aborted on $_")
  foreach @names;
like($cluster->outcome($leader, $_), qr/^22023.*has expired/, "an expired id is refused: $_")
  foreach payment($expired, 'expired'), "SELECT raft_propose('', request_id => '$expired')";
is(status_everywhere(aged_request(0.9)), 'aborted', 'an unused id that is younger is aborted');
is($cluster->outcome($leader, payment(aged_request($_), 'hash')),
	'ok', "an id whose age of $_ hours is not credible can be used")
  foreach 200_000, -200_000;

my ($current, $ahead) = map { aged_request($_) } 0, -10;
$cluster->on_leader(payment($_, 'aged')) foreach $current, $ahead;
is( $cluster->value(
		$leader,
		"SELECT round((a.kept_until - c.kept_until) / 3600e6) FROM raft.requests a, raft.requests c
		WHERE a.request_id = '$ahead' AND c.request_id = '$current'"),
	10,
	'the id of a client whose clock is ahead is kept until it looks expired');

# --- two sessions ---

my $request = new_request();
$points{$leader}->set('commit_pending', 'wait');
my @clients =
  map { begin_commit('commit_pending', payment($request, 'twice', $_)) } 'READ COMMITTED',
  'SERIALIZABLE';
$points{$leader}->clear('commit_pending');
my @results = map { $_->answer } @clients;
is( join(' ', sort map { $_->{error} ? $_->{error}{C} : 'committed' } @results),
	'55R03 committed',
	'two sessions with the same request id: one commits, and the other learns of it');
is(count_everywhere('twice'), 1, 'each node has the effects of a repeated request id once');

# The session that is refused uses its sequence after the other's entry is in the log, so that no
# entry with an effect has the position of that sequence.
$request = new_request();
$cluster->on_leader('CREATE SEQUENCE one; CREATE SEQUENCE two');
my $advance = "BEGIN; SET LOCAL raft_pg.request_id = '$request'; SELECT nextval('%s'); COMMIT";
$points{$leader}->set('commit_is_next', 'wait');
@clients = (begin_commit('commit_is_next', sprintf $advance, 'one'), $cluster->client($leader));
my $index = $cluster->state($leader)->{last_index};
$clients[1]->send_query(sprintf $advance, 'two');
$cluster->wait_until('the second entry', sub { $cluster->state($leader)->{last_index} > $index });
$points{$leader}->clear('commit_is_next');
$_->answer foreach @clients;
is($cluster->differences($leader),
	'', 'raft_verify() does not expect the sequences of the refused one');

# --- asked while the transaction is on its way ---

$request = new_request();
$points{$leader}->set('commit_pending', 'wait');
my $client = begin_commit('commit_pending', payment($request, 'late'));
is( $cluster->value((grep { $_ ne $leader } @names)[0], "SELECT raft_resolve_request('$request')"),
	'aborted',
	'a transaction that is not in the log yet is reported as aborted');
$points{$leader}->clear('commit_pending');
is(($client->answer->{error} // {})->{C},
	'55R04', 'a transaction that was reported as aborted cannot commit');
is(count_everywhere('late'),
	0, 'a transaction that was reported as aborted has no effect on any node');
is(status_everywhere($request), 'aborted', 'all nodes know that a resolved request is aborted');

# The node steps down before it gets the entry, and knows no other leader.
$points{$leader}->set('commit_pending', 'wait');
$client = begin_commit('commit_pending', payment(new_request(), 'deposed'));
$cluster->pause($_) foreach $cluster->others($leader);
$cluster->wait_until('the leader to step down',
	sub { ($cluster->state($leader)->{role} // 'leader') ne 'leader' });
$points{$leader}->clear('commit_pending');
is( join(' ', @{ $client->answer->{error} // {} }{qw(C D)}),
	'25006 No leader is known here.',
	'a COMMIT on a node that has just stepped down does not invent a leader');
$cluster->resume($_) foreach $cluster->others($leader);

end_unless_extra();

# --- a session or server that ends at each step of a commit ---

my @steps   = qw(commit_pending taken written placed flushed ready commit_is_next visible);
my %crashes = map { $_ => 1 } $ENV{RAFT_LONG} ? @steps : qw(commit_pending flushed commit_is_next);
foreach my $point (@steps)
{
	foreach my $how ('terminate', $crashes{$point} ? 'crash' : ())
	{
		$leader  = $cluster->wait_leader;
		$request = new_request();
		$client  = $cluster->client($leader);
		my $pid = $client->value('SELECT pg_backend_pid()');

		$points{$leader}->set($point, 'wait');
		$client->send_query(payment($request, "$point $how"));
		$points{$leader}->wait_reached($point);
		if ($how eq 'terminate')
		{
			$cluster->value($leader, "SELECT pg_terminate_backend($pid)");
		}
		else
		{
			$cluster->crash($leader);
		}

		my $status;
		my ($other) = grep { $_ ne $leader } @names;
		$points{$leader}->clear($point) if $how eq 'terminate';
		$cluster->wait_until(
			'an answer',
			sub {
				$status = $cluster->value($other, "SELECT raft_resolve_request('$request', '5 s')");
			});
		$points{$leader}->clear($point);
		$cluster->start_again($leader) if $how eq 'crash';
		$client->close;
		is( status_everywhere($request) . ' ' . count_everywhere("$point $how"),
			$status eq 'committed' ? 'committed 1' : 'aborted 0',
			"after a $how at \"$point\", all nodes agree that the request is $status");
	}
}

# --- applications that do as the manual says ---

my $directory = PostgreSQL::Test::Utils::tempdir();

# Returns a result of the first node that gives one.
sub ask_any
{
	my ($sql) = @_;

	for (my $turn = 0;; $turn++)
	{
		my $connection =
		  RaftClient->connect($cluster->node($names[ $turn % @names ]), timeout => 15);
		my $result = $connection && $connection->query($sql);

		$connection->close           if $connection;
		return $result->{rows}[0][0] if $result && !$result->{error} && !$result->{lost};
		sleep 0.15;
	}
}

# Returns the errors that it has got before the payment was made.
sub pay
{
	my ($what, $isolation, $connection) = @_;
	my @errors;

	for (my $turn = 0;; $turn++)
	{
		my $request = new_request();

		$$connection //=
		  RaftClient->connect($cluster->node($names[ $turn % @names ]), timeout => 15);
		my $result =
		  $$connection ? $$connection->query(payment($request, $what, $isolation)) : { lost => 1 };
		return @errors if !$result->{error} && !$result->{lost};

		push @errors, $result->{error} ? $result->{error}{C} : 'lost';
		$$connection->close if $$connection;
		$$connection = undef;
		return @errors if ask_any("SELECT raft_resolve_request('$request', '5 s')") eq 'committed';
	}
}

# Several applications, until the file "stop" exists; each writes what it has paid.
sub start_paying
{
	my ($name, $pause, @isolation) = @_;
	my @pids;

	foreach my $number (0 .. $#isolation)
	{
		my $pid = fork // die "fork: $!";
		if ($pid == 0)
		{
			my $done = eval {
				open my $paid, '>', "$directory/$name$number" or die "$!";
				$paid->autoflush(1);
				my $connection;
				for (my $n = 1; !-e "$directory/stop $name"; $n++)
				{
					my @errors = pay("$name$number-$n", $isolation[$number], \$connection);
					print $paid "$name$number-$n @errors\n";
					sleep $pause;
				}
				1;
			};
			print STDERR $@ if !$done;
			POSIX::_exit($done ? 0 : 1);
		}
		push @pids, $pid;
	}
	return @pids;
}

sub paid
{
	my ($name) = @_;
	return map { split /\n/, PostgreSQL::Test::Utils::slurp_file($_) } glob "$directory/$name*";
}

sub wait_paid
{
	my ($name, $more) = @_;
	my $goal = paid($name) + $more;
	return $cluster->wait_until("$more more payments", sub { paid($name) >= $goal });
}

sub finish_paying
{
	my ($name, @pids) = @_;
	my @failed;

	PostgreSQL::Test::Utils::append_to_file("$directory/stop $name", '');
	foreach my $pid (@pids)
	{
		waitpid $pid, 0;
		push @failed, $? if $? != 0;
	}
	is("@failed", '', "applications \"$name\" end by themselves");
	return paid($name);
}

# Nothing but a conflict may end a transaction of a healthy group.
$leader = $cluster->wait_leader;
$cluster->node($_)
  ->safe_psql('postgres',
	q{ALTER SYSTEM SET raft_pg.request_retention = '2s'; SELECT pg_reload_conf()})
  foreach @names;
my @applications = start_paying('calm', $ENV{RAFT_LONG} ? 0 : 0.02, ('SERIALIZABLE') x 4);
wait_paid('calm', $ENV{RAFT_LONG} ? 500 : 200);
$cluster->becomes(
	$leader,
	q{SELECT (SELECT count(*) FROM raft.requests) < (SELECT count(*) FROM payment WHERE what LIKE 'calm%')},
	't',
	'sessions delete old ids');
my %errors = map { $_ => 1 } map { (split ' ', $_)[ 1 .. 9 ] } finish_paying('calm', @applications);
delete @errors{ '', '40001', '25006' };
is(join(' ', sort grep { defined } keys %errors), '', 'without faults, no outcome is unknown');
$cluster->node($_)
  ->safe_psql('postgres', q{ALTER SYSTEM RESET raft_pg.request_retention; SELECT pg_reload_conf()})
  foreach @names;

@applications = start_paying(
	'faults',
	$ENV{RAFT_LONG} ? 0 : 0.005,
	('READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE') x ($ENV{RAFT_LONG} ? 2 : 1));
my $sessions =
  q{FROM pg_stat_activity WHERE query LIKE '%payment%' AND state = 'active' AND pid <> pg_backend_pid()};
my @faults = (
	sub { $cluster->kill9($leader); $cluster->start_again($leader) },
	sub {
		$cluster->value($leader, "SELECT count(pg_terminate_backend(pid)) $sessions")
		  foreach 1 .. 10;
	},
	sub {
		$cluster->value($leader, "SELECT count(pg_cancel_backend(pid)) $sessions") foreach 1 .. 10;
	},
	sub { $cluster->pause($leader); sleep 1; $cluster->resume($leader) },
	sub { $cluster->value($leader, 'SELECT raft_transfer_leadership()') });
foreach my $round (0 .. ($ENV{RAFT_ROUNDS} || @faults * ($ENV{RAFT_LONG} ? 4 : 1)) - 1)
{
	ok(wait_paid('faults', 50), "round $round: applications pay");
	$leader = $cluster->wait_leader or last;
	$faults[ $round % @faults ]->();
}
wait_paid('faults', 50);
my @paid = finish_paying('faults', @applications);
my %counts;
$counts{$_}++ foreach map { (split ' ', $_)[ 1 .. 9 ] } @paid;
note(join ', ', map { "$_: $counts{$_}" } sort grep { defined } keys %counts);

$cluster->wait_until("$_ to have everything",
	sub { defined $cluster->value($_, 'SELECT raft_barrier()') })
  foreach @names;
is( everywhere(
		q{SELECT count(*) || ' ' || count(DISTINCT what) FROM payment WHERE what LIKE 'faults%'}),
	@paid . ' ' . @paid,
	'each payment was made exactly once, on every node');

done_testing();
