# What happens to a whole server is logged once, and not for each of its databases.  What concerns one
# database is logged too, with its name.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftShorthand qw(run);
use Test::More;

# The prefix tells our lines from those of PostgreSQL's own processes, and of this script's sessions.
my $cluster   = RaftDatabases->new(settings => { log_line_prefix => '%m [%p] %b %u: ' });
my @databases = ('app', map { "tenant$_" } 2 .. 10);
my %from;

$cluster->start;
run($cluster->leader, "CREATE DATABASE $_") foreach @databases[ 1 .. $#databases ];

# Waits until the group is whole, and has had the time to log what it has held back.
sub calm_down
{
	$cluster->settle;
	sleep 4;
	return;
}

sub mark
{
	%from = map { $_ => -s $cluster->node($_)->logfile } $cluster->names;
	return;
}

# Returns the lines that raft_pg has logged on all servers since mark().
sub lines
{
	return grep {
		!/\] (?:postmaster|startup|checkpointer|(?:client backend|not initialized) (?!raft:))/
	  }
	  map { split /\n/, slurp_file($cluster->node($_)->logfile, $from{$_}) } $cluster->names;
}

# Two tests: the function causes few lines, of which one matches the pattern.
sub logs_once
{
	my ($event, $pattern, $cause) = @_;

	mark();
	$cause->();
	calm_down();

	my @lines = lines();

	note("$event: " . @lines . " lines\n" . join "\n", @lines);
	cmp_ok(scalar @lines, '<=', 30, "$event logs at most 30 lines with ten databases");
	like(join("\n", @lines), $pattern, "$event is logged");
	return;
}

calm_down();

# --- the whole server ---

my ($follower) = $cluster->others($cluster->leader);

logs_once(
	"a follower's restart",
	qr/stream to Raft node "$follower" is open$/m,
	sub { $cluster->node($follower)->restart });

my @clients = map { $cluster->client($cluster->leader, dbname => $_, ordinary => 1) } @databases;

logs_once(
	'a switchover',
	qr/transfers the leadership to node "\w": role "\S+" called/,
	sub { run($cluster->leader, 'SELECT raft_transfer_leadership()') });

my $killed = $cluster->leader;

logs_once(
	'the kill and return of the leader',
	qr/WARNING: +no other member could take over/,
	sub {
		$cluster->crash($killed);
		$cluster->settle($cluster->others($killed));
		$cluster->wait_until(
			'a warning',
			sub {
				grep { /could take over/ } lines();
			});
		$cluster->start_again($killed);
	});

my ($alone, @away) = $cluster->names;

mark();
$cluster->node($_)->stop foreach @away;
$cluster->wait_for($alone, q{SELECT state = 'unavailable' FROM pg_stat_raft_cluster WHERE node = 'a' AND database = 'app'});
sleep 9;    # for what the databases have held back
is(run($alone, q{SELECT state FROM raft_cluster WHERE node = 'a'}, 'postgres'),
	'no leader', 'a server without a majority shows that, and not its consequence in each database');
is(run($alone, q{SELECT count(*) FROM raft_check() WHERE problem = 'unavailable'}, 'postgres'),
	0, 'raft_check() does not report that consequence either');
unlike(join("\n", lines()), qr/cannot serve clients/, 'nor does each database log it');
$cluster->start_again(@away);
calm_down();

# --- one database ---

# Its trouble begins together with that of the whole server, but does not end with it.
($follower) = $cluster->others($cluster->leader);
mark();
run($follower, 'SELECT raft_stop()', 'tenant7');
$cluster->node($follower)->restart;
$cluster->eventually(
	'a database that does not return with its server is logged, with its name',
	sub {
		grep { /stream to Raft node "$follower".* \(database "tenant7"\)$/ } lines();
	});
unlike(join("\n", lines()), qr/database "(?!tenant7)/,
	'no other database is named in that trouble');

run($follower, 'SELECT raft_start()', 'tenant7');
$cluster->eventually(
	'the end of the trouble in one database is logged, with its name',
	sub {
		grep { /stream to Raft node "$follower" is open \(database "tenant7"\)$/ } lines();
	});

mark();
run($follower, 'SELECT raft_repair()', 'tenant3');
$cluster->eventually(
	'the message of any other worker names its database',
	sub {
		grep { /installed a snapshot .* \(database "tenant3"\)$/ } lines();
	});
unlike(join("\n", lines()),
	qr/CONTEXT|[0-9a-f]{32}/, 'messages have no context line with the id of the group');

done_testing();
