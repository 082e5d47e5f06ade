# /cluster, /history, /metrics and the status page's document show the group on any server, and cover all
# databases.  They are refreshed only while somebody asks, and give nothing away.

use strict;
use warnings;

use FindBin;
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftHttp;
use RaftShorthand qw(configure log_of run);
use Test::More;

my $cluster = RaftDatabases->new(
	encoding => 'LATIN1',    # so that a database's name can have any bytes
	settings => {
		'raft_pg.election_timeout' => '5s',    # the leader must not change
		'raft_pg.max_apply_delay'  => -1 });    # a session can hold up an applier
my $http = RaftHttp->new($cluster);

# Returns these fields of all members, as a server's /cluster has them.
sub members
{
	my ($name, @fields) = @_;
	my $members = ($http->json($name, '/cluster') // return '')->{members};

	return join ', ', sort map { join ' ', grep { defined } @$_{@fields} } @$members;
}

# Returns the bodies of all paths that describe the group.
sub everything
{
	return join '', map { $http->request($_[0], $_)->{content} } qw(/ /cluster /history /metrics /ui/status.json);
}

$cluster->node('a')->start;
$http->becomes(
	sub { members('a', qw(name state)) },
	'a waiting, b unreachable, c unreachable',
	'before the group has formed, /cluster shows the listed servers');
$cluster->node('a')->stop;

my $leader = $cluster->start;
my ($follower, $other) = $cluster->others($leader);

$cluster->define('CREATE TABLE hidden_table (id int); CREATE ROLE hidden_role SUPERUSER LOGIN');

# --- nobody asks ---

configure($other, log_min_messages => 'debug1');
my $call_worker = qr/starting background worker process "raft_pg call: raft_c/;

$http->passes($other) foreach 1 .. 20;
unlike(log_of($other), $call_worker, 'health checks start no process');
$http->json($other, '/cluster');
is(scalar(() = log_of($other) =~ /$call_worker/g), 1, 'a request for /cluster starts one');
configure($other, log_min_messages => 'warning');

# --- /cluster and /history ---

$http->becomes(
	sub { members($follower, qw(role state kind host replay_lag_seconds)) },
	'leader running voter 127.0.0.1 0, ' . join(', ', ('replica streaming voter 127.0.0.1 0') x 2),
	"/cluster has Patroni's fields and words");
is( members($follower, qw(name port)),
	join(', ', map { "$_ " . $cluster->node($_)->port } $cluster->names),
	"/cluster has each server's port");

$cluster->client($leader, dbname => 'postgres', user => 'hidden_role')
  ->run("SELECT raft_transfer_leadership('$other')");
($leader, $other) = ($other, $leader);
$cluster->settle;
$http->becomes(
	sub { join ' ', @{ $http->json($follower, '/history')->[-1] }{qw(node reason)} },
	"$leader an administrator called raft_transfer_leadership()",
	'/history has the last leader, and the reason');
is( join(' ', map { $_->{term} } @{ $http->json($follower, '/history') }),
	run($follower, q{SELECT string_agg(term::text, ' ') FROM raft_history}, 'postgres'),
	'/history has the rows of raft_history');

# --- /metrics ---

is( $http->samples($leader, '^raft_pg_(primary|writable)'),
	qq(raft_pg_primary{node="$leader"} 1 raft_pg_writable{node="$leader",database="app"} 1 )
	  . qq(raft_pg_writable{node="$leader",database="postgres"} 1),
	'/metrics covers all databases, by a label');
is($http->samples($follower, 'successors|other_voters'), '', 'only the leader counts its successors');

# Returns the commits in "app" that each server has counted.
sub commits
{
	return map { $http->samples($_, 'commits_total.*"app"') =~ /(\d+)$/ } $cluster->names;
}

my @before = commits();
run($leader, 'INSERT INTO hidden_table VALUES (1);' x 200);
$http->becomes(
	sub { my @now = commits(); join ' ', map { $now[$_] - $before[$_] } 0 .. 2 },
	'200 200 200', 'each server counts each commit once');

# --- trouble ---

my $reader = $cluster->client($follower);
$cluster->define('CREATE UNLOGGED TABLE hidden_one AS SELECT 1; CREATE UNLOGGED TABLE hidden_two AS SELECT 1');
$reader->run('BEGIN', 'SELECT FROM hidden_table');
run($leader, 'TRUNCATE hidden_table');
$http->becomes(sub { members($other, qw(name state database)) },
	qr/$follower lagging app/, '/cluster names the database in which a server lags');
$http->becomes(sub { $http->samples($follower, 'replay_lag.*"app"') },
	qr/bytes\S+ [1-9]\d* \S+entries\S+ 1 \S+seconds\S+ [1-9]/, '/metrics has that lag');
$http->becomes(
	sub { $http->samples($other, 'check_findings') },
	qq(raft_pg_check_findings{node="$other",database="app",problem="lag",severity="error"} 1 )
	  . qq(raft_pg_check_findings{node="$other",database="app",problem="unlogged rows",severity="warning"} 2),
	'/metrics counts the findings of raft_check()');
like($http->samples($other, 'age_seconds'), qr/"check"\} [\d.]+ \S+"cluster"\} [\d.]+$/, 'what is refreshed has its age');
like($http->json($other, '/ui/status.json')->{findings}[0]{remedy}, qr/^Wait while the lag shrinks/,
	'the status page gets the remedies');

my %documented = map { $_ => 1 } slurp_file("$FindBin::RealBin/../../doc/reference/http.md") =~ /`(raft_pg_\w+)`/g;
is( join(' ', sort $http->request($other, '/metrics')->{content} =~ /^# TYPE (\w+)/mg),
	join(' ', sort keys %documented),
	'the reference lists exactly the metrics');
unlike(everything($_), qr/hidden|user=|dbname|secret/, "$_ shows no table, role or connection string")
  foreach $other, $follower;
$reader->close;

# --- names of databases ---

# PostgreSQL 19 allows no line break in the name.
my ($control, $hex) = $cluster->node($leader)->pg_version >= 19 ? ("\t", '09') : ("\n", '0a');

$cluster->client($leader, dbname => 'postgres', client_encoding => 'LATIN1')
  ->run(qq{CREATE DATABASE "<b>""\\$control\xc3\xa9"}, qq{CREATE DATABASE "caf\xe9"});
$http->becomes(
	sub { join ' ', $http->samples($leader, '^raft_pg_(term|takeover)') =~ /database=("(?:<|caf)\S*")\}/g },
	join(' ', (qq{"<b>\\"\\\\\\\\x$hex\xc3\xa9"}, q{"caf\\\\xe9"}) x 2),
	'/metrics escapes quotes, control characters and bytes that are not UTF-8');
$cluster->client($leader, dbname => "caf\xe9")->run('CREATE UNLOGGED TABLE cache AS SELECT 1');

# --- a server that is gone ---

$cluster->kill9($follower);
$http->becomes(sub { members($other, qw(name state)) }, qr/$follower unreachable/, '/cluster shows a dead server');
$http->becomes(
	sub { join ', ', map { $_->{database} // $_->{problem} } @{ $http->json($other, '/ui/status.json')->{findings} } },
	qr/^unreachable.*caf\\xe9/,
	'the findings follow, and JSON has the same escapes');
unlike(everything($other), qr/refused|could not/i, 'the text of the error is not shown');

$cluster->pause($other);
$http->becomes(sub { members($leader, qw(name state)) }, qr/$other unreachable/, '/cluster shows a frozen server');
$cluster->resume($other);

done_testing();
