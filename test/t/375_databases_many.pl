# Many databases need only raft_pg.max_groups.  What each of them costs does not grow with their
# number, they elect their leaders on one server, and a server starts or joins them a few at a time.

use strict;
use warnings;

use List::Util qw(max sum);
use PostgreSQL::Test::Utils;
use RaftDatabases;
use Test::More;

my @databases = ('app', map { "tenant$_" } 2 .. 32);

# With debug1, each database logs its own elections, which this script counts.
my $cluster = RaftDatabases->new(
	fast_logins    => 1,
	reuse_sessions => 0,
	settings       => { 'raft_pg.max_groups' => 256, fsync => 'off', log_min_messages => 'debug1' });
my $leader = $cluster->start;
my ($one, $two) = $cluster->others($leader);

sub in_main { return $cluster->value(@_, dbname => 'postgres') // 0; }

# Returns how often this pattern occurs in the logs of all servers.
sub logged
{
	my ($pattern) = @_;
	return sum map { scalar(() = slurp_file($cluster->node($_)->logfile) =~ /$pattern/g) }
	  $cluster->names;
}

# The postmaster has touched all shared memory that is resident before it is used.
my ($postmaster) = slurp_file($cluster->node($leader)->data_dir . '/postmaster.pid') =~ /^(\d+)/;
my ($kilobytes)  = slurp_file("/proc/$postmaster/status") =~ /^RssShmem:\s*(\d+)/m;

# Most of it is the lock tables for the groups' processes, which are twice as large in version 19.
my $megabytes = $cluster->node($leader)->pg_version >= 19 ? 1.5 : 1;
cmp_ok($kilobytes / 256, '<', 1024 * $megabytes, 'each of 256 possible groups takes little');

$cluster->value($leader, "CREATE DATABASE $_") foreach @databases[ 1 .. $#databases ];
is(scalar(split ' ', $cluster->settle), 32, 'all servers have all databases');
$leader = $cluster->leader;
($one, $two) = $cluster->others($leader);

# --- statements and logins ---

my $lookups = q{SELECT pg_stat_get_xact_numscans('pg_shseclabel_object_index'::regclass)};
my $client  = $cluster->client($leader, dbname => 'postgres');
$client->run('BEGIN');
my $before = $client->value($lookups);
$client->run('CREATE ROLE clerk');
cmp_ok($client->value($lookups) - $before,
	'<', 32, 'CREATE ROLE does not read the label of each database');
$client->run('COMMIT');

# A session reports the reads of its login only after a second.
cmp_ok($cluster->client($one, dbname => 'postgres')->value($lookups),
	'<', 32, 'nor does the login of a superuser on a follower');

# --- idle ---

my $received = 'SELECT messages_received FROM pg_stat_raft';
ok( $cluster->wait_until(
		'fewer heartbeats',
		sub {
			my ($main, $idle) = (in_main($one, $received), $cluster->value($one, $received));

			$cluster->wait_until('20 heartbeats', sub { in_main($one, $received) >= $main + 20 });
			return $cluster->value($one, $received) - $idle <
			  0.6 * (in_main($one, $received) - $main);
		}),
	'an idle database among many sends fewer heartbeats than the main one');

# The followers then see their connections break, long after the last heartbeat.
my $elections = logged('became leader');
in_main(
	$leader, q{SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
	WHERE query ~ '^Raft stream' AND datname ~ '^tenant[2-5]$'});
$cluster->wait_until(
	'new streams',
	sub {
		in_main($leader, q{SELECT count(*) FROM pg_stat_activity WHERE query ~ '^Raft stream'}) ==
		  66;
	});
cmp_ok(logged('became leader') - $elections,
	'<', 2, 'idle databases keep their leader if its incoming streams break');

# --- a failover ---

$cluster->settle;
my $transfers = logged('transfers the leadership to');
$cluster->halt($leader);
$cluster->settle($one, $two);
cmp_ok(logged('transfers the leadership to') - $transfers,
	'<', 8, 'the databases elect their leaders on the server that leads the main one');

# --- a server that returns ---

$cluster->empty($leader);
$cluster->node($leader)->start;
my $most = 0;
$cluster->wait_until(
	"all databases on $leader",
	sub {
		my ($labels, $empty) = split ' ', in_main(
			$leader, q{SELECT count(*) || ' ' || count(*) FILTER (WHERE label ~ 'empty')
			FROM pg_shseclabel WHERE provider = 'raft_pg'});

		$most = max($most, $empty // 0);
		return $labels == 33 && $empty == 0;
	});
cmp_ok($most, '<=', 8, 'an emptied server copies a few databases at a time');
is(scalar(split ' ', $cluster->settle), 32, 'an emptied server gets all databases');

done_testing();
