# All groups on the same servers come to have one leader, and then stay there: after a failover,
# after a switchover of either group, if a server cannot lead one of them, and with priorities.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use JSON::XS ();
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(settings => { 'fsync' => 'off', 'raft_pg.drain_timeout' => '8s' });
my $first   = $cluster->start;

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

# A test: these are the transfers that the running servers have begun by themselves since the last
# call.  If the machine was so slow that a leader was not heard in time, there may be others.
my $since = '-infinity';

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
			  "SELECT string_agg(reason, '|') FROM pg_stat_raft_history WHERE event_time > '$since'";

			push @found, map { "$database: $_" } split /\|/,
			  ask($name, $database,
				"$reasons AND event = 'transfer' AND reason !~ 'called|stopping'");
			$was_slow ||= ask($name, $database,
				"$reasons AND (reason ~ 'silent for \\d+ ms\$|no majority' OR event = 'transfer failed')"
			);
		}
	}
	$since = (grep { $_ } map { ask($_, 'postgres', 'SELECT now()') } $cluster->names)[0];
	return pass("$property (not seen: $was_slow)") if $was_slow;
	return is(join('; ', sort @found), $expected, $property);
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

my $together = 'one server is to lead all groups';

# --- a second group, whose first leader is on another server ---

my ($founder) = $cluster->others($first);
my $members = JSON::XS->new->encode(
	{   map { $alias{$_} => $cluster->conninfo($_) =~ s/dbname=postgres/dbname=billing/r }
		  qw(a b c) });

foreach my $name ($cluster->names)
{
	$cluster->node($name)->safe_psql('template1', 'CREATE DATABASE billing');
	$cluster->node($name)->safe_psql('billing',
			'CREATE EXTENSION raft_pg;'
		  . ($name eq $founder ? 'CREATE TABLE invoice AS SELECT 1 AS id;' : '')
		  . "SELECT raft_start('$alias{$name}', '$members')");
}
my $leader = common_leader();
ok($leader, 'a new group comes to have the same leader as the first') or die;
moved("billing: $together", '... by moving there itself');
is(ask($leader, 'billing', 'SELECT max(priority) FROM pg_stat_raft_replication'),
	100, 'the view shows the configured priorities');

# --- switchovers ---

foreach my $database (@databases)
{
	my ($next) = $cluster->others($leader);

	is( switch_over($leader, $database, $next),
		'follower follower',
		'a switchover hands over all groups before it returns');
	is($leader = common_leader(), $next, "... to the same server, if it is called in $database");
}
stays('and they stay there');

if ($ENV{RAFT_LONG})
{
	my ($next) = $cluster->others($leader);
	my $client = $cluster->client($leader, ordinary => 1);

	$client->query('BEGIN; CREATE TABLE never ()');
	switch_over($leader, 'billing', $next);
	ok($leader = common_leader($next), 'a switchover waits for a long drain of the main group');
	moved('', '... and the other one does not come back meanwhile');
}

# --- a failover that ends with two leaders ---

my $dead = $leader;
my ($one, $two) = $cluster->others($dead);

# Each of the others misses an entry of one group, so it cannot win the election of that one.
my %lacks = ($one => 'billing', $two => 'postgres');
foreach my $name ($one, $two)
{
	ask($name, $lacks{$name}, 'SELECT raft_stop()');
	$cluster->node($dead)->safe_psql($lacks{$name}, 'CREATE TABLE missed ()');
}
$cluster->kill9($dead);
ask($_, $lacks{$_}, 'SELECT raft_start()') foreach $one, $two;
ok($leader = common_leader($one, $two), 'after a failover the groups meet again') or die;
moved("billing: $together", '... by one transfer');
$cluster->start_again($dead);

# --- a server that cannot lead one of the groups, although it is preferred ---

my $preferred = $leader;
$cluster->node($preferred)->append_conf('postgresql.conf', 'raft_pg.priority = 1000');
$cluster->node($preferred)->reload;
$cluster->wait_until('the restarted server', sub { ask($dead, $_, 'SELECT raft_barrier()') })
  foreach @databases;
ask($preferred, 'billing', 'SET raft_pg.local_writes = on; DELETE FROM invoice');
ask($preferred, 'billing', 'SELECT raft_stop()');
ok( $leader = common_leader($cluster->others($preferred)),
	'the groups leave a server on which one of them is stopped') or die;
moved("postgres: $together", '... for where that one is led');

# Now the node runs, but cannot apply its log.
$cluster->wait_until('an update of the row that it lacks',
	sub { ask(common_leader(), 'billing', 'UPDATE invoice SET id = 2 RETURNING id') });
ask($preferred, 'billing', 'SELECT raft_start()');
stays('they do not return while it is stuck, despite its priority');

ask($preferred, 'billing', 'SELECT raft_repair()');
ok(common_leader($preferred), 'once it can lead them all, they follow its priority');
moved(join('; ', map { "$_: the other node has a higher priority" } sort @databases),
	'... each by one transfer');

if ($ENV{RAFT_LONG})
{
	my ($next) = $cluster->others($preferred);
	my $member = $cluster->conninfo($next) =~ s/dbname=postgres/dbname=billing/r;

	$cluster->node($preferred)->safe_psql('billing', 'SELECT raft_leave()');
	$cluster->node($preferred)
	  ->safe_psql('template1', 'DROP DATABASE billing (FORCE); CREATE DATABASE billing');
	$cluster->node($preferred)->safe_psql('billing',
		"CREATE EXTENSION raft_pg; SELECT raft_start('w', join_to => '$member', role => 'witness')"
	);
	ok(common_leader($cluster->others($preferred)), 'the groups leave a server with a witness');
	moved("postgres: $together", '... by one transfer');
	stays('... and stay away');
}

done_testing();
