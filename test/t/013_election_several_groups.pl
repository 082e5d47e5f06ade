# All groups on the same servers come to have one leader, and then stay there: after a failover,
# after a switchover of either group, if a server cannot lead one of them, and with priorities.
#
# The long form adds a long drain, a witness, a database that is stopped everywhere, and failovers by
# a freeze, a partition and a restart, with and without priorities.
#
# Not the README's set-up, because it gives each database's group other members and priorities, by
# hand.

use strict;
use warnings;

use JSON::XS ();
use RaftCluster;
use RaftExtra;
use Test::More;

my $cluster = RaftCluster->new(
	proxy        => $ENV{RAFT_LONG},
	no_observers => 1,
	settings     => { 'fsync' => 'off', 'raft_pg.drain_timeout' => '20s' });
my $first = $cluster->start;

# The second group has other names for its nodes, in another order.
my %alias     = (a => 'z', b => 'y', c => 'x');
my @databases = qw(postgres billing);

sub ask
{
	my ($name, $database, $sql) = @_;
	return $cluster->value($name, $sql, $database eq 'postgres' ? () : (dbname => $database)) // '';
}

sub leads { return ask(@_, 'SELECT raft_is_leader()') eq 't'; }

# Waits until one of these servers leads all groups, and returns it.
sub common_leader
{
	my @names = @_ ? @_ : $cluster->names;

	return $cluster->wait_until(
		"one leader of all groups among @names",
		sub {
			(grep { leads($_, 'postgres') && leads($_, 'billing') } @names)[0];
		});
}

sub now
{
	return (grep { $_ } map { ask($_, 'postgres', 'SELECT now()') } $cluster->names)[0];
}

# Waits until one server leads all groups, forgets what has happened so far, and returns that server.
my ($settled, $since) = ('-infinity') x 2;

sub settle
{
	$settled = now();
	my $name = common_leader(@_);
	$since = now();
	return $name;
}

# A test: this pattern matches the transfers that the running servers have begun by themselves since
# the last call.  There may be others if a leader was not heard in time.  That counts until the next
# settle(), because the groups can take ten election timeouts to come together again.
sub moved
{
	my ($expected, $property) = @_;
	my (@found, $was_slow);
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	foreach my $name ($cluster->names)
	{
		foreach my $database (@databases)
		{
			my $reasons =
			  "SELECT string_agg(reason, '|') FROM pg_stat_raft_history WHERE event_time >";

			push @found, map { "$database: $_" } split /\|/,
			  ask($name, $database,
				"$reasons '$since' AND event = 'transfer' AND reason !~ 'called|stopping'");
			$was_slow ||= ask($name, $database,
				"$reasons '$settled' AND (reason ~ 'silent for \\d+ ms\$|no majority|lagging' OR event = 'transfer failed')"
			);
		}
	}
	$since = now();
	return pass("$property (not seen: $was_slow)") if $was_slow;
	return like(join('; ', sort @found), qr/^$expected$/, $property);
}

# A test: nothing moves for longer than the ten election timeouts after which a priority counts.
sub stays
{
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	sleep 5;
	return moved('', @_);
}

# Makes a switchover, and returns the roles of the former leader's nodes afterwards.
sub switch_over
{
	my ($from, $database, $to) = @_;
	my $name = $database eq 'billing' ? $alias{$to} : $to;

	$cluster->wait_until("$to to catch up", sub { ask($to, $_, 'SELECT raft_barrier()') })
	  foreach @databases;
	ask($from, $database, "SELECT raft_transfer_leadership('$name')");
	return join ' ', map { ask($from, $_, 'SELECT role FROM raft_state()') } @databases;
}

sub configure
{
	foreach my $name ($cluster->names)
	{
		$cluster->node($name)->append_conf('postgresql.conf', "raft_pg.$_") foreach @_;
		$cluster->node($name)->reload if $cluster->node($name)->{_pid};
	}
	return;
}

sub set_priority
{
	my ($name, $priority) = @_;

	$cluster->node($name)->append_conf('postgresql.conf', "raft_pg.priority = $priority");
	return $cluster->node($name)->reload;
}

sub all_catch_up
{
	foreach my $name ($cluster->names)
	{
		$cluster->wait_until("$name to catch up", sub { ask($name, $_, 'SELECT raft_barrier()') })
		  foreach @databases;
	}
	return;
}

# A test: of these servers, only the one that comes to lead all groups ever admits a writer.  Returns
# that server.
sub fails_over_once
{
	my ($fault, @names) = @_;
	my %admitted;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	my $winner = $cluster->wait_until(
		'a server that admits writers to all databases',
		sub {
			foreach my $name (@names)
			{
				my $n = grep { ask($name, $_, 'SHOW transaction_read_only') eq 'off' } @databases;

				$admitted{$name} = 1 if $n > 0;
				return $name         if $n == @databases;
			}
			return;
		});
	is(join(' ', sort keys %admitted), $winner, "after $fault, only one server admits writers");
	return $winner;
}

my $together = 'one server is to lead all groups';

# --- a second group, whose first leader is on another server ---

my ($initial) = $cluster->others($first);
my $members = JSON::XS->new->encode(
	{   map { $alias{$_} => $cluster->conninfo($_) =~ s/dbname=postgres/dbname=billing/r }
		  qw(a b c) });

foreach my $name ($cluster->names)
{
	$cluster->node($name)->safe_psql('template1', 'CREATE DATABASE billing');
	$cluster->node($name)->safe_psql('billing',
			'CREATE EXTENSION raft_pg;'
		  . ($name eq $initial ? 'CREATE TABLE invoice AS SELECT 1 AS id;' : '')
		  . "SELECT raft_start('$alias{$name}', '$members')");
}
my $leader = common_leader();
ok($leader, 'a new group comes to have the same leader as the first') or die;
moved("billing: $together", 'a new group moves to the leader of the first, which stays');

# --- switchovers ---

# The groups wait for each other only for a time that depends on this.  One that was left behind would also
# follow after half of it.
configure('election_timeout = 2min');
all_catch_up();
$leader = common_leader();
is(ask($leader, 'billing', 'SELECT max(priority) FROM pg_stat_raft_replication'),
	100, 'the view shows the configured priorities');

foreach my $database (@databases)
{
	my ($next) = $cluster->others($leader);

	is( switch_over($leader, $database, $next),
		'follower follower',
		'a switchover moves all groups before it returns');
	is($leader = common_leader(),
		$next, "a switchover in $database brings all groups to the same server");
}

end_unless_extra();

# Asks for a switchover, and returns the result with its warnings.
sub transfer
{
	my ($name, $arguments, %options) = @_;
	my $client = $cluster->client($name, %options);

	$client->{notices} = [];
	my $result = $client->query("SELECT leader FROM raft_transfer_leadership($arguments)");
	return { %$result, warnings => join '', @{ $client->{notices} } };
}

{
	my ($unready, $ready) = $cluster->others($leader);

	all_catch_up();
	ask($unready, 'billing', 'SELECT raft_stop()');
	$cluster->wait_until(
		'the end of the stream',
		sub {
			ask($leader, 'billing',
				q{SELECT 1 FROM pg_stat_raft_replication WHERE link <> 'streaming'});
		});
	$cluster->eventually(
		'a switchover waits for the successor in all databases, and names one that is not ready',
		sub {
			transfer($leader, "'$unready', '500 ms'")->{error}{D} =~
			  /not ready in database "billing"/;
		});
	ok(leads($leader, 'postgres'), 'a switchover that has timed out has moved no group');
	is(transfer($leader, '')->{rows}[0][0],
		$ready, 'a switchover without a name chooses a server that is ready in all databases');
	ask($unready, 'billing', 'SELECT raft_start()');
	$leader = common_leader();
}

# An application keeps a transaction open in one database while it uses the other.
foreach my $order ([@databases], [ reverse @databases ])
{
	all_catch_up();
	my ($next) = $cluster->others($leader);
	my ($outer, $inner) = map { $cluster->client($leader, dbname => $_, ordinary => 1) } @$order;
	my $admin = $cluster->client($leader);

	$outer->query('BEGIN; CREATE TABLE drained ()');
	$admin->send_query("SELECT raft_transfer_leadership('$next')");
	$inner->query('SELECT pg_sleep(0.5)');
	is(eval { $inner->value('SELECT 1') },
		1, "a drain that waits for $order->[0] lets the same client use $order->[1]");
	is(eval { $outer->value('COMMIT; SELECT 1') },
		1, "the open transaction in $order->[0] commits before any group moves");
	$admin->answer;
	$leader = common_leader($next);
}

if ($ENV{RAFT_LONG})
{
	my ($next) = $cluster->others($leader);
	my $client = $cluster->client($leader, ordinary => 1);

	$client->query('BEGIN; CREATE TABLE never ()');
	switch_over($leader, 'billing', $next);
	ok($leader = common_leader($next), 'a switchover waits for a long drain of the main group');
}

# --- a failover in which different servers win the elections ---

# An interim leader waits for a number of heartbeat intervals.
my @patient = ('election_timeout = 4s',    'heartbeat_interval = 750ms');
my @hasty   = ('election_timeout = 400ms', 'heartbeat_interval = 80ms');

all_catch_up();
configure(@patient);
my $dead = $leader;
my ($one, $two) = $cluster->others($dead);
set_priority($two, 200);

# Each of the others misses an entry of one group, so it cannot win the election of that one.
my %lacks = ($one => 'billing', $two => 'postgres');
foreach my $name ($one, $two)
{
	ask($name, $lacks{$name}, 'SELECT raft_stop()');
	$cluster->node($dead)->safe_psql($lacks{$name}, 'CREATE TABLE missed ()');
}
$cluster->kill9($dead);
ask($_, $lacks{$_}, 'SELECT raft_start()') foreach $one, $two;
$leader = fails_over_once('elections that different servers must win', $one, $two) or die;
is($leader, $two, 'a failover goes straight to the survivor with the highest priority');
set_priority($two, 100);

# Two servers are left, so the main group now loses its majority.
{
	my ($other) = $cluster->others($dead, $leader);
	my $result;

	configure(@hasty);
	ask($other, 'postgres', 'SELECT raft_stop()');
	$cluster->wait_until('the main group to lose its leader', sub { !leads($leader, 'postgres') });
	$cluster->wait_until(
		'a switchover that no election disturbs',
		sub {
			ask($other, 'billing', "SELECT raft_transfer_leadership('$alias{$leader}')");
			$result = transfer($leader, "'$alias{$other}'", dbname => 'billing');
			return $result->{warnings};
		});
	like(
		$result->{warnings},
		qr/does not lead database "postgres"/,
		'a switchover warns of a group that has not followed');
	$cluster->eventually(
		'a new leader takes writes although the main group has no leader',
		sub {
			ask($other,  'billing', "SELECT raft_transfer_leadership('$alias{$leader}')");
			ask($leader, 'billing', 'UPDATE invoice SET id = 1 RETURNING id');
		});
	ask($other, 'postgres', 'SELECT raft_start()');
}
$cluster->start_again($dead);

# --- other ways to lose the leading server ---

my %faults = (
	'a smart shutdown' => [ sub { $cluster->node(@_)->stop('smart') }, 'start_again' ],
	'a fast shutdown'  => [ sub { $cluster->node(@_)->stop },          'start_again' ],
	'a kill'           => [ sub { $cluster->kill9(@_) },               'start_again' ],
	'a freeze'         => [ sub { $cluster->pause(@_) },               'resume' ],
	'a partition'      => [
		sub {
			$cluster->proxy->cut([ @_, @alias{@_} ],
				[ map { ($_, $alias{$_}) } $cluster->others(@_) ]);
		},
		sub { $cluster->proxy->heal_all } ]);

foreach my $round (1 .. ($ENV{RAFT_LONG} ? 3 : 0))
{
	configure(@patient);
	foreach my $fault (sort keys %faults)
	{
		my ($strike, $mend) = @{ $faults{$fault} };

		my $best = ($cluster->others($dead = common_leader()))[ $round - 1 ];

		set_priority($best, 200) if $best;
		all_catch_up();
		$strike->($dead);
		$leader = fails_over_once($fault, $cluster->others($dead));
		is($leader, $best, "after $fault, the highest priority leads at once") if $best;
		set_priority($best, 100)                                               if $best;
		$cluster->$mend($dead);
	}
	$cluster->kill9($cluster->names);
	$cluster->start_again($_) foreach $cluster->names;
	fails_over_once('a restart of all', $cluster->names);
}
configure(@hasty);

# --- a server that cannot lead one of the groups, although it is preferred ---

all_catch_up();
my $preferred = settle();
set_priority($preferred, 1000);
$cluster->wait_until(
	'a local change',
	sub {
		ask($preferred, 'billing', 'SET raft_pg.local_writes = on; DELETE FROM invoice; SELECT 1');
	});
ask($preferred, 'billing', 'SELECT raft_stop()');
ok( $leader = common_leader($cluster->others($preferred)),
	'the groups leave a server on which one of them is stopped') or die;

# The main group goes to the other one's new leader, unless that has just answered late.
moved("(billing: $together; )?postgres: $together", 'the main group leaves by one transfer');

# Now the node runs, but cannot apply its log.
$cluster->wait_until('an update of the row that it does not have',
	sub { ask(common_leader(), 'billing', 'UPDATE invoice SET id = 2 RETURNING id') });
ask($preferred, 'billing', 'SELECT raft_start()');
stays('the groups do not return to a server that is stuck, despite its priority');

foreach my $round (1 .. ($ENV{RAFT_LONG} ? 4 : 0))
{
	configure(@patient);
	$cluster->kill9($dead = common_leader());
	fails_over_once('a kill that leaves a stuck server', $cluster->others($dead));
	$cluster->start_again($dead);
	configure(@hasty);
	settle();
	stays('the groups stay where the failover has taken them');
}

ask($preferred, 'billing', 'SELECT raft_repair()');
ok(common_leader($preferred),
	'the groups return to the preferred server once it can lead them all');
moved(
	qq{billing: $together; postgres: node "\\w" has a higher priority},
	'each group returns to the preferred server by one transfer');

if ($ENV{RAFT_LONG})
{
	my ($next) = $cluster->others($preferred);
	my $member = $cluster->conninfo($next) =~ s/dbname=postgres/dbname=billing/r;

	ask($_, 'billing', 'SELECT raft_stop()') foreach $cluster->others($preferred), $preferred;
	stays('a database that is stopped on all servers does not move the main group');
	ask($_, 'billing', 'SELECT raft_start()') foreach $cluster->names;
	settle($preferred);

	$cluster->node($preferred)->safe_psql('billing', 'SELECT raft_leave()');
	$cluster->node($preferred)
	  ->safe_psql('template1', 'DROP DATABASE billing (FORCE); CREATE DATABASE billing');
	$cluster->node($preferred)
	  ->safe_psql('billing',
		"CREATE EXTENSION raft_pg; SELECT raft_join('w', '$member', kind => 'witness')");
	ok(common_leader($cluster->others($preferred)), 'the groups leave a server with a witness');
	moved("(billing: $together; )?postgres: $together",
		'the main group leaves a server with a witness by one transfer');
	stays('the groups stay away from a server with a witness');
}

done_testing();
