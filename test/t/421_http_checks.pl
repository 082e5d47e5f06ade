# The health checks over HTTP have Patroni's paths and status codes, and tell the truth about a server that is
# cut off, hangs, lags, is being filled or is a witness.  Work on one database does not disturb them.

use strict;
use warnings;

use IO::Socket::INET;
use RaftDatabases;
use RaftExtra;
use RaftHttp;
use RaftLoad;
use RaftShorthand qw(run);
use Test::More;
use Time::HiRes qw(sleep);

my $cluster = RaftDatabases->new(
	proxy    => 1,
	spares   => ['w'],
	settings => {
		'raft_pg.election_timeout' => '3s',    # the leader must not change by chance
		'raft_pg.max_apply_delay'  => -1 });    # a session can hold up an applier
my $http = RaftHttp->new($cluster);

my $primary = 'primary leader read-only readiness health liveness';
my $replica = 'replica read-only readiness health liveness';
my ($leader, $follower, $other);

# A test: all servers are healthy again.  Sets the variables above.
sub all_recover
{
	$cluster->settle;
	($follower, $other) = $cluster->others($leader = $cluster->leader);
	return $http->becomes(
		sub { join ', ', map { $http->passes($_) } $leader, $follower, $other },
		"$primary, $replica, $replica", $_[0]);
}

# Returns the status codes of a server for these paths.
sub statuses
{
	my ($name, @paths) = @_;
	return join ' ', map { $http->status($name, $_) } @paths;
}

# --- a healthy group ---

$cluster->node('a')->start;
$http->passes_become('a', 'liveness', 'a server that waits for its group is only alive');
$cluster->node('a')->stop;
$cluster->start;
$cluster->define(q{CREATE TABLE stock (id int, item text); CREATE ROLE clerk LOGIN; GRANT ALL ON stock TO clerk});
all_recover('the leader is the primary, and the others are replicas');

is(join(', ', map { statuses($_, qw(/ /read-write /master /master/)) } $leader, $follower),
	'200 200 200 200, 503 503 503 503', 'the other names of /primary mean the same, also with a final slash');
is(join(' ', map { statuses($_, '//leader') } $leader, $follower),
	'200 503', '//leader is /leader');

my $socket = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $http->port($leader));
print $socket "GET /leader HTTP/1.1\r\n\r\n";
like(scalar <$socket>, qr{^HTTP/1.1 200 }, 'a check needs no Host header');
close $socket;

foreach my $method (qw(HEAD OPTIONS))
{
	my @responses = map { $http->request($_, '/primary', method => $method) } $leader, $follower;

	is(join(' ', map { $_->{status} . ($_->{content} // '') } @responses),
		'200 503', "$method gives the status without a body");
}
is_deeply(
	$http->json($follower, '/replica'),
	{ name => $follower, state => 'running', role => 'replica', timeline => run($leader, 'SELECT term FROM raft_state()', 'postgres') },
	"the body has Patroni's fields");
is(statuses($follower, map { "/replica?$_" } qw(replication_state=streaming replication_state=other tag_zone=west x=y)),
	'200 503 503 200', "Patroni's other parameters are judged as for a replica without tags");
is(statuses($follower, map { "/replica?lag$_" } '', qw(= =soon =-1 =5parsecs =nan)),
	'400 400 400 400 400 400', 'a lag that is neither a size nor a time is refused');

# --- lag ---

my $reader = $cluster->client($follower);
$reader->run('BEGIN', 'SELECT FROM stock');
run($leader, 'TRUNCATE stock');
run($leader, q{INSERT INTO stock SELECT g, repeat(md5(g::text), 30) FROM generate_series(1, 2000) g});
$http->becomes(
	sub { statuses($follower, '/replica', map { "/replica?lag=$_" } qw(1048576 1MB 4MB 3TB 500ms 1h)) },
	'200 503 503 200 200 503 200',
	'a lag of 2 MB in one database is compared with a size or with a time');
is(statuses($follower, qw(/readiness /readiness?lag=1h /read-only?lag=1MB)),
	'503 200 503', 'by default, a server is ready up to a lag of 1 MB');
is(statuses($leader, qw(/read-only?lag=0 /readiness?lag=0)), '200 200', 'a lag does not concern the primary');
$reader->close;
$http->becomes(sub { statuses($follower, qw(/replica?lag=0 /replica?lag=0s)) }, '200 200', 'an idle replica has no lag');

$reader = $cluster->client($follower);
$reader->run('BEGIN READ WRITE', 'LOCK stock IN SHARE MODE');
run($leader, q{INSERT INTO stock SELECT g, repeat(md5(g::text), 30) FROM generate_series(1, 20000) g});
$http->becomes(sub { statuses($follower, map { "/replica?$_" } qw(lag=10MB lag=1GB lag=10MB&lag=1h)) },
	'503 200 503', 'the lag includes the rows that a large transaction has sent ahead');
$reader->close;

$http->becomes(sub { statuses($follower, '/replica?lag=0') }, '200', 'the replica catches up');
$reader = $cluster->client($follower);
$reader->run('BEGIN', 'SELECT FROM stock');
$cluster->pause($follower);
run($leader, 'TRUNCATE stock');
run($leader, q{SELECT pg_sleep_for(current_setting('raft_pg.election_timeout')::interval + '4s')});
$cluster->resume($follower);
$http->becomes(sub { statuses($follower, '/replica') }, '200', 'a replica returns after a pause');
is(statuses($follower, '/replica?lag=4s'), '503', 'its lag includes the time of that pause');
$reader->close;
all_recover('the group recovers from the pause');

# --- a server hangs, or is cut off ---

my $postmaster = $cluster->node($leader)->{_pid};
kill 'STOP', $postmaster;
$http->passes_become($leader, '', 'a leader whose postmaster hangs fails all checks');
unlike(RaftShorthand::log_of($leader), qr/the postmaster does not answer/, 'it does so before Raft has noticed');
kill 'CONT', $postmaster;
all_recover('the checks pass again when the postmaster continues');

my $worker = $cluster->process_titled($leader, 'raft_pg node: app');
kill 'STOP', $worker;
$http->passes_become($leader, '', 'a leader with a node worker that hangs fails all checks');
kill 'CONT', $worker;
all_recover('the checks pass again when the node worker continues');

$cluster->proxy->cut([$leader], [ $follower, $other ]);
$http->passes_become($leader, 'health liveness', 'a leader that is cut off is neither a primary nor a replica');
my $successor;
$cluster->wait_until('a primary', sub { ($successor) = grep { $http->status($_, '/primary') == 200 } $follower, $other });
is($cluster->outcome($successor, 'INSERT INTO stock VALUES (0)', user => 'clerk'),
	'ok', 'as soon as its successor passes /primary, an ordinary role can write there');
$cluster->proxy->heal_all;
all_recover('the former leader becomes a replica');

# --- a server is being filled ---

# Locks on both sources make the copy of app as slow as that of a large database.
my @lockers = map { $cluster->client($_) } $leader, $other;
$_->run('BEGIN READ WRITE', 'LOCK stock') foreach @lockers;
$cluster->empty($follower);
$cluster->node($follower)->start;
$cluster->in_database(postgres => sub {
	$cluster->wait_for($leader,
		qq{SELECT count(*) FROM pg_stat_raft_cluster
			WHERE (node, database, kind, state) = ('$follower', 'postgres', 'voter', 'running')});
});
is($http->passes($follower), 'liveness', 'a server that has only some of the databases is only alive');
$_->close foreach @lockers;
all_recover('it becomes a replica when it has all');

end_unless_extra();

# --- work on one database ---

my $pollers = RaftLoad->start($cluster, clients => 0, writer => 0);
$pollers->spawn(
	sub {
		open my $failures, '>', $_[0] or die "$!";
		while ($pollers->is_wanted)
		{
			print $failures "$_\n"
			  foreach grep { $http->status(split) != 200 } "$leader /primary", "$follower /replica";
			sleep 0.005;
		}
		close $failures;
	});
foreach (1 .. 3)
{
	run($leader, $_, 'postgres')
	  foreach 'CREATE DATABASE shop', 'CREATE DATABASE copy TEMPLATE shop', 'ALTER DATABASE copy RENAME TO store',
	  'DROP DATABASE store', 'DROP DATABASE shop';
}
is(join(', ', $pollers->finish), '', 'no check fails while databases are created, copied, renamed and dropped');

run($leader, 'CREATE DATABASE shop', 'postgres');
$cluster->settle;
run($_, 'SELECT raft_stop()', 'shop') foreach $follower, $other;
$http->passes_become($follower, 'health liveness', 'a server with a stopped node is no replica');
$http->becomes(sub { $http->samples($leader, 'writable.*shop') }, qr/ 0$/, 'one database loses its majority');
$http->passes_become($leader, $primary, 'the leader remains the primary for the other databases');
run($_, 'SELECT raft_stop()', 'app') foreach $follower, $other;
$http->passes_become($leader, 'leader health liveness', 'it does not if only the main database takes writes');
run($leader, 'SELECT raft_stop()', $_) foreach qw(app shop);
$http->becomes(sub { $http->samples($leader, 'writable') }, qr/^\S+"postgres"\} 1$/, 'only the main node is left');
is($http->status($leader, '/primary'), 503, 'a server whose other nodes are all stopped is no primary');
foreach my $database (qw(app shop))
{
	run($_, 'SELECT raft_start()', $database) foreach $cluster->names;
}
all_recover('the checks pass again when the nodes are started');

# --- a running server is missing a database ---

$cluster->proxy->cut([$follower], [ $leader, $other ]);
$cluster->outcome($leader, 'CREATE DATABASE late', dbname => 'postgres');
run($leader, 'CREATE TABLE stock ()', 'late');
@lockers = map { $cluster->client($_, dbname => 'late') } $leader, $other;
$cluster->in_database(late => sub { $cluster->wait_for($other, q{SELECT to_regclass('stock') IS NOT NULL}) });
$_->run('BEGIN READ WRITE', 'LOCK stock') foreach @lockers;
$cluster->proxy->heal_all;
$cluster->wait_until('a node for the new database, and a leader for the others',
	sub { $http->samples($follower, 'running.*late') && $http->samples($follower, 'has_quorum.*"(app|shop|postgres)"') !~ /\} 0/ });
$http->passes_become($follower, 'health liveness', 'a server that was away is no replica while it copies a new database');
$_->close foreach @lockers;
all_recover('it is a replica again when it has that database');

$cluster->outcome($follower, 'CREATE DATABASE twin', dbname => 'postgres', options => '-c raft_pg.local_databases=on');
$cluster->outcome($leader, 'CREATE DATABASE twin', dbname => 'postgres');
$http->passes_become($follower, 'health liveness', 'a server on which a local database has the name of a new one is no replica');
run($follower, 'DROP DATABASE twin', 'postgres');
all_recover('it is a replica again when the local database is dropped');

# --- an election ---

# Without the flushers, a vote reaches the disk only when somebody else flushes the WAL, so the election lasts.
$cluster->wait_for($_, 'SELECT leader_contact IS NOT NULL FROM pg_stat_raft') foreach $follower, $other;
my $term     = run($leader, 'SELECT term FROM raft_state()');
my @flushers = map { $cluster->process_titled($_, 'raft_pg flusher: app') } $follower, $other;
kill 'STOP', @flushers;
$cluster->kill9($leader);
my $voter;
$cluster->wait_until('a new term',
	sub { ($voter) = grep { run($_, 'SELECT term FROM raft_state()') > $term } $follower, $other });
is(run($voter, q{SELECT leader_contact IS NOT NULL OR role = 'leader' FROM pg_stat_raft}),
	't', 'during an election, a follower still knows when it last heard from a leader, and so how old its data are');
kill 'CONT', @flushers;
$cluster->node($leader)->start;
all_recover('the checks pass again after the election');

# --- a smart shutdown ---

my $lingering = $cluster->client($follower);
kill 'TERM', $cluster->node($follower)->{_pid};
$http->passes_become($follower, 'liveness', 'a server that refuses logins during a smart shutdown is only alive');
$cluster->node($follower)->stop;
$cluster->node($follower)->start;

# --- a witness ---

$cluster->configure(['w'], node => '');
$cluster->node('w')->start;
run('w', q{CREATE ROLE raft LOGIN REPLICATION BYPASSRLS PASSWORD 'it''s secret' IN ROLE pg_read_all_data;
	CREATE EXTENSION raft_pg}, 'postgres');
run($leader, 'GRANT EXECUTE ON FUNCTION raft.admit TO raft', 'postgres');
$cluster->configure([qw(a b c w)], members => $cluster->list(qw(a b c w)));
run('w', sprintf(q{SELECT raft_join('w', 'host=127.0.0.1 port=%d dbname=postgres user=raft',
		conninfo => 'host=127.0.0.1 port=%d dbname=postgres user=raft', kind => 'witness')},
		map { $cluster->proxy->port($_) } $leader, 'w'), 'postgres');
$cluster->configure(['w'], node => 'w');
$http->passes_become('w', 'health liveness', 'a witness is healthy, but takes no clients');
is($http->json('w', '/health')->{role}, 'witness', 'it says that it is a witness');

done_testing();
