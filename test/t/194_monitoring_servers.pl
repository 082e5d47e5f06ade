# raft_cluster has one truthful row for each server, in whichever database it is read, and in "postgres" the checks
# cover all databases.  What that costs does not grow with their number.

use strict;
use warnings;

use RaftDatabases;
use RaftExtra;
use RaftInjection;
use RaftShorthand qw(configure log_of run);
use Test::More;

my $cluster = RaftDatabases->new(
	settings => {
		'raft_pg.election_timeout' => '5s',    # the leader must not change
		'raft_pg.max_replay_lag'   => '1s',    # a lag shows soon
		'raft_pg.max_apply_delay'  => -1 });    # a session can hold up an applier
my @all = $cluster->names;

# A test: the query comes to have this value on these servers, in each of these databases.
sub becomes_in
{
	my ($databases, $names, $query, $expected, $name) = @_;

	foreach my $database (@$databases)
	{
		local $cluster->{database} = $database;
		$cluster->becomes($names, $query, $expected, $database eq $databases->[0] ? $name : "$name, in $database");
	}
	return;
}

# --- before there is a group ---

$cluster->node('a')->start;
becomes_in(
	['postgres'], ['a'],
	q{SELECT string_agg(concat_ws(' ', node, kind, state, substring(reason FROM 'node "b"|refused')), ', '
		ORDER BY node) FROM raft_cluster},
	'a waiting node "b", b unreachable refused, c unreachable refused',
	'before the group has formed, raft_cluster shows the listed servers, and why they wait');
$cluster->node('a')->stop;

my $leader = $cluster->start;
my ($follower, $other) = $cluster->others($leader);

run($leader, $_, 'postgres')
  foreach 'CREATE DATABASE shop', 'CREATE ROLE monitor LOGIN IN ROLE pg_monitor',
  'REVOKE CONNECT ON DATABASE app FROM PUBLIC';
$cluster->settle;
$cluster->define(
	q{CREATE TABLE orders (id int PRIMARY KEY, item text); CREATE TABLE stock (id int);
	INSERT INTO orders SELECT g, repeat(md5(g::text), 30) FROM generate_series(1, 20000) g});

my @databases = qw(postgres app shop);
my $states = q{SELECT string_agg(concat_ws(' ', state, database), ', ' ORDER BY state) FROM raft_cluster};

becomes_in(\@databases, \@all, $states, 'running, running, running', 'each server has one row');
is( run($follower, 'SELECT count(*), count(DISTINCT (node, database)) FROM pg_stat_raft_cluster'),
	'9|9',
	'pg_stat_raft_cluster has a row for each server and database');

# --- one database is behind ---

my $reader = $cluster->client($follower);
$reader->run('BEGIN', 'SELECT FROM stock');
run($leader, 'TRUNCATE stock');
becomes_in(
	[qw(postgres shop)], \@all,
	qq{SELECT concat_ws(' ', state, database, replay_lag > '1 s', reason ~ 'lock on table public.stock')
		FROM raft_cluster WHERE node = '$follower'},
	'lagging app t t',
	'a server that is behind in another database is shown with that database, its lag and the reason');
is( $cluster->client($other, dbname => 'postgres', user => 'monitor')->value(
		qq{SELECT concat_ws(' ', state, database, reason,
			(SELECT string_agg(problem, ' ') FROM raft_check() WHERE database = 'app'))
			FROM raft_cluster WHERE node = '$follower'}),
	'lagging app not checked',
	'a role that cannot connect to that database sees its state, but none of its names');
is( $cluster->client($follower, dbname => 'postgres', user => 'monitor')
	  ->value('SELECT count(reason) FROM raft.report(true)'),
	0,
	'nor does that role get these names from the report that members ask for');
$reader->close;
$cluster->catch_up;

# --- a user's text in a reason is not taken for a cause ---

my $imitation = '"the last snapshot failed: "';
$cluster->define("CREATE TABLE $imitation ()");
$reader = $cluster->client($follower);
$reader->run('BEGIN', "TABLE $imitation");
run($leader, "DROP TABLE $imitation");
$cluster->wait_for($leader,
	"SELECT state = 'lagging' AND strpos(reason, '$imitation') > 0 FROM raft_cluster WHERE node = '$follower'"
);
is( run($leader,
		"SELECT string_agg(problem, ', ') FROM raft_check() WHERE strpos(detail, '$imitation') > 0"),
	'lag',
	'the name of a locked table does not make raft_check() report a failed snapshot');
$reader->close;
$cluster->catch_up;

# --- the cost ---

configure($follower, log_connections  => 'on');
configure($follower, log_min_messages => 'debug1');

# Returns how many members' sessions and call workers a query on the leader starts on the follower.
sub processes_for
{
	my $offset = length log_of($follower);

	run($leader, $_[0], 'postgres');
	my $log = substr(log_of($follower), $offset);
	return join ' ', map { scalar(() = $log =~ /$_/g) } 'connection authorized: user=raft',
	  'starting background worker process "raft_pg call';
}

$cluster->eventually('raft_cluster costs a server one session, whatever its databases',
	sub { processes_for('TABLE raft_cluster') eq '1 0' });
$cluster->eventually(
	'raft_check() starts no process in databases that are unchanged and have nothing to look at',
	sub { processes_for('SELECT raft_check()') eq '3 0' });
$cluster->define('INSERT INTO stock VALUES (1)');
like(processes_for('SELECT raft_check()'), qr/ 0$/, 'a change of rows does not make raft_check() look again');
$cluster->define('CREATE UNLOGGED TABLE cache AS SELECT 1');
is(run($leader, q{SELECT database, object FROM raft_check() WHERE problem = 'unlogged rows'}, 'postgres'),
	'app|public.cache', 'raft_check() looks again at a database whose schema has changed');

end_unless_extra();

$cluster->define('DROP TABLE cache');

# --- one database has no leader ---

run($_, 'SELECT raft_stop()', 'shop') foreach $follower, $other;
becomes_in(['app'], \@all, $states, 'no leader shop, stopped shop, stopped shop',
	'no server is shown as running while one database has no leader');
run($_, 'SELECT raft_start()', 'shop') foreach $follower, $other;
$leader = $cluster->settle && $cluster->leader;
($follower, $other) = $cluster->others($leader);

# --- raft_verify() ---

my $differences = q{SELECT concat_ws(' ', database, object, node, error) FROM raft_verify() WHERE equal IS NOT true};

$cluster->locally($follower, q{UPDATE orders SET item = 'pears' WHERE id = 1});
run($leader, 'ALTER DATABASE shop ALLOW_CONNECTIONS false', 'postgres');
is(run($other, $differences, 'postgres'),
	"app rows of public.orders $follower",
	'raft_verify() in postgres finds a row that differs in another database');
is(run($other, 'SELECT count(DISTINCT database) FROM raft_verify() WHERE equal', 'postgres'),
	3, 'raft_verify() in postgres also compares a database that allows no connections');
like(
	$cluster->client($other, dbname => 'postgres', user => 'monitor')->value($differences),
	qr/^app the caller needs/,
	'raft_verify() says so if the caller may not compare a database');
run($leader, 'ALTER DATABASE shop ALLOW_CONNECTIONS true', 'postgres');

# --- a copy ---

my $stop   = RaftInjection->new($cluster, $follower);
my $repair = $cluster->client($follower);

$stop->set('snapshot_copied', 'wait');
$repair->send_query('SELECT raft_repair()');
$stop->wait_reached('snapshot_copied');
becomes_in(
	[qw(postgres shop)], \@all,
	qq{SELECT concat_ws(' ', state, database, percent_copied BETWEEN 50 AND 100, time_left IS NOT NULL)
		FROM raft_cluster WHERE node = '$follower'},
	'copying app t t',
	'every server shows how much a copying server has, and the time left');
is(run($follower, 'SELECT database, direction FROM pg_stat_progress_raft_snapshot', 'postgres'),
	'app|receiving', 'pg_stat_progress_raft_snapshot in postgres shows the snapshot of another database');
$stop->clear('snapshot_copied');
$repair->answer;

# Locks on both sources make the copy of app as slow as that of a large database.
my @lockers = map { $cluster->client($_) } $leader, $other;
$_->run('BEGIN READ WRITE', 'LOCK stock') foreach @lockers;
$cluster->empty($follower);
$cluster->node($follower)->start;
becomes_in(
	[qw(postgres shop)], \@all,
	qq{SELECT concat_ws(' ', count(*), min(state), min(database), min(percent_copied) BETWEEN 20 AND 60)
		FROM raft_cluster WHERE node = '$follower'},
	'1 copying app t',
	'an emptied server is copying, and its share is that of the bytes, not of the databases');
becomes_in(
	['postgres'], \@all,
	q{SELECT string_agg(concat_ws(' ', problem, node, left(remedy, 4)), ', ') FROM raft_check()},
	"copying $follower Wait",
	'during a healthy copy, raft_check() only says to wait');
is(run($follower, q{SELECT count(error) FROM raft_verify('2s') WHERE database = 'app'}, 'postgres'),
	1, 'raft_verify() says so if its server does not have a database yet');
$_->close foreach @lockers;
becomes_in(['postgres'], \@all, 'SELECT count(*) FROM raft_check()', 0, 'after the copy there is no finding');

# --- encodings ---

# The names are in UTF-8, and LATIN1 does not have the second one's letter.
my ($latin, $cyrillic) = ("caf\xc3\xa9", "\xd0\xb4");

run($leader, qq{CREATE DATABASE "$_" ENCODING LATIN1 LOCALE 'C' TEMPLATE template0}, 'postgres')
  foreach $latin, $cyrillic;
run($leader, 'CREATE UNLOGGED TABLE recent AS SELECT 1', $latin);
becomes_in([$latin], [$leader], $states, 'running, running, running',
	'raft_cluster does not depend on the encoding of the database');
is( run($leader, q{SELECT count(*) FROM raft_check() JOIN pg_database ON datname = database
		WHERE object = 'public.recent'}, 'postgres'),
	1,
	'raft_check() has the findings of a database with another encoding');

# --- a node that is stopped ---

run($leader, "SELECT raft_remove_node('$other')", 'postgres');
run($follower, 'SELECT raft_barrier()', 'postgres');
run($follower, 'SELECT raft_stop()',    'postgres');
is(run($follower, "SELECT count(*) FROM raft_cluster WHERE node = '$other'", 'postgres'),
	0, 'a stopped node shows the members that it has last heard of, not those with which it began');
is(run($follower, "SELECT count(*) FROM raft.members WHERE node = '$other'", 'postgres'),
	0, 'raft.members on a stopped node agrees with raft_cluster');

done_testing();
