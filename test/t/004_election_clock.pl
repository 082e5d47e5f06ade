# Setting the system time back by an hour neither prolongs timeouts nor disturbs the group.  No jump
# makes a request id expire early or late.

use strict;
use warnings;

use RaftClock;
use RaftCluster;
use RaftShorthand qw(configure);
use Test::More;

my $clock   = RaftClock->new;
my $cluster = RaftCluster->new;
$clock->run(sub { $cluster->start });
my $leader = $cluster->wait_leader;
my $index  = $cluster->propose($leader, 'before');
my $before = $cluster->value($leader, q{SELECT clock_timestamp()});

# --- nothing waits longer ---

# Sends a query, sets the clock back once it waits, and returns its answer.
sub answer_with_clock_set_back
{
	my ($name, $query) = @_;
	my $client = $cluster->client($name, application_name => 'waits');

	$client->send_query($query);
	$cluster->wait_for(
		$name, q{SELECT count(*) FROM pg_stat_activity
			WHERE application_name = 'waits' AND state = 'active' AND wait_event_type = 'Extension'});
	$clock->set(-3600);
	my $answer = $client->answer;
	$clock->set(0);
	$client->close;
	return $answer;
}

$clock->set(-3600);
ok( $cluster->value($leader, "SELECT clock_timestamp() < '$before'"),
	'the servers see the clock that the test has set back');
$clock->set(0);

is( answer_with_clock_set_back($leader, q{SELECT raft_wait(1000000000, NULL, '3s')})->{rows}[0][0],
	'f',
	'raft_wait() ends with its timeout although the clock is set back');

my ($follower, $other) = $cluster->others($leader);
$clock->set(-3600);
$index = $cluster->propose($leader, 'an hour earlier');
ok($cluster->wait_applied($index), 'a command proposed an hour earlier is applied everywhere');
$clock->set(0);

$cluster->node($_)->stop('immediate') foreach $other, $leader;

# While it is a follower, it may still hand a command to the dead leader, whose outcome is unknown.
ok( $cluster->wait_state($follower, role => qr/candidate/),
	'a node whose peers have stopped becomes a candidate');
is( answer_with_clock_set_back($follower, q{SELECT raft_propose('in vain'::text, '3s')})
	  ->{error}{C},
	'57P03',
	'raft_propose() ends with its timeout although the clock is set back');

$clock->run(sub { $cluster->start_again($leader, $other) });
ok($cluster->wait_leader,     'the group comes together again');
ok($cluster->wait_same_state, 'all nodes hold the same state after the clock was set back');

# --- request ids ---

sub id { return sprintf "'00000000-0000-0000-0000-%012d'", @_ }

sub opening
{
	return 'BEGIN; SET LOCAL raft_pg.request_id = ' . id(@_) . '; INSERT INTO paid DEFAULT VALUES';
}
sub code { my ($client, $sql) = @_; return $client->query($sql)->{error}{C} // 'none' }
sub pay  { return code($cluster->client($leader), opening(@_) . '; COMMIT') }

sub command
{
	return $cluster->client($leader)
	  ->value(q{SELECT raft_propose('once'::text, request_id => } . id(@_) . ')');
}

sub transfer
{
	my ($next) = $cluster->others($leader);

	$cluster->on_leader("SELECT raft_transfer_leadership('$next')");
	return $leader = $cluster->wait_leader;
}

configure($_, 'raft_pg.election_timeout', '2s') foreach $cluster->names;
$cluster->on_leader('CREATE TABLE paid (id serial PRIMARY KEY); CREATE ROLE app LOGIN');
$cluster->catch_up;
$leader = $cluster->wait_leader;
pay(1);
$index = command(2);
my $open = $cluster->client($leader);
$open->query(opening(3));
$clock->set(7200);
is(code($open, 'COMMIT'), 'none', 'a transaction has not taken too long because the clock jumps');

my $hours = 2;
foreach my $event (
	[ 'under the same leader' => sub { } ],
	[ 'under another leader'  => \&transfer ],
	[   'after a restart' => sub {
			$clock->run(sub { $cluster->node($_)->restart foreach $cluster->names });
			$leader = $cluster->wait_leader;
		}
	])
{
	$clock->set(3600 * ($hours += 2));
	$event->[1]->();
	pay(10 + $hours);
	is( join(
			' ',
			(   map { $cluster->value($_, 'SELECT raft_resolve_request(' . id(1) . ')') }
				  $cluster->names),
			pay(1),
			command(2)),
		"committed committed committed 55R03 $index",
		"ids outlast a jump ahead, $event->[0]");
}

configure($_, 'raft_pg.request_retention', '1s') foreach $cluster->names;
$index = command(4);
$open  = $cluster->client($leader);
$open->query(opening(5));
$clock->set(0);
$cluster->value($leader, q{SELECT raft_wait(1000000000, NULL, '1100ms')});
is(code($open, 'COMMIT'), '54000', 'a jump back gives a transaction no more time');
cmp_ok(command(4), '>', $index, 'request ids expire although the clock jumps back');
$cluster->catch_up;
my %kept = map { $cluster->value($_, 'SELECT array_agg(r ORDER BY r) FROM raft.requests r') => 1 }
  $cluster->names;
is(scalar keys %kept, 1, 'request ids expire at the same time on all nodes');

# --- sessions of a former leader ---

my $session = $cluster->client($leader, user => 'app', ordinary => 1);
$clock->set(-3600);
transfer();
$cluster->eventually('a former leader ends a session whose start seems to be in the future',
	sub { $session->query('SELECT 1')->{lost} });

done_testing();
