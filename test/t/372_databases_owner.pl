# Whatever an ordinary owner does to his databases, the leader stays, and the members can still get in.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use RaftOwner;
use Test::More;

my $cluster = RaftDatabases->new(database => 'postgres');
my $leader  = $cluster->start;
my $owner   = RaftOwner->new($cluster);
my $term    = 'SELECT term FROM raft_state()';

# A superuser with this name counts as a member, and so can look into a closed database.
my @inside = (dbname => 'model', application_name => 'raft_pg: test');

sub builder
{
	my ($sql, @options) = @_;
	return $cluster->outcome($leader, $sql, user => 'builder', ordinary => 1, @options);
}

# A test: the leader comes to lead the template, and all servers to have its row and to run its node.
sub model_is_complete
{
	my ($name) = @_;
	my $running = q{SELECT count(*) FROM raft_cluster WHERE state = 'running' AND raft_is_leader()};

	return $cluster->eventually(
		$name,
		sub {
			3 == ($cluster->value($leader, $running, @inside) // 0)
			  && 3 == grep { $cluster->value($_, 'SELECT id FROM item', @inside) } $cluster->names;
		});
}

$owner->check or die;
$owner->run('CREATE DATABASE model', 'CREATE DATABASE spare ALLOW_CONNECTIONS false');
builder('CREATE TABLE item AS SELECT 1 AS id; CREATE INDEX ON item (id)', dbname => 'model');

# --- a closed database ---

$owner->run('ALTER DATABASE model ALLOW_CONNECTIONS false CONNECTION LIMIT 0',
	'REVOKE ALL ON DATABASE model FROM PUBLIC');
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT string_agg(datname, ' ' ORDER BY datname) FROM pg_database WHERE NOT datallowconn},
	'model spare template0',
	'ALLOW_CONNECTIONS is replicated, from ALTER DATABASE and from CREATE DATABASE');
like(builder('SELECT', @inside),
	qr/^55000/, "an ordinary role cannot enter a closed database by a member's application_name");
like($cluster->outcome($leader, 'SELECT', dbname => 'model'),
	qr/^55000/, 'a closed database keeps a superuser out');
like($cluster->outcome($leader, 'SELECT', @inside, options => '-c no_such_setting=1'),
	qr/^42704/, "a member's login to a closed database can fail");

my $before = $cluster->value($leader, $term);
my ($one, $two) = $cluster->others($leader);

$cluster->kill9($one);
$cluster->start_again($one);
model_is_complete('a restarted server rejoins the group of a closed database');
$cluster->empty($two);
$cluster->start_again($two);
model_is_complete('an emptied server copies a closed database');
$cluster->becomes(
	[$leader], 'SELECT concat(string_agg(problem, \', \')) FROM raft_check()',
	'',        'raft_check() finds nothing wrong with a closed database');

# --- both followers must connect again while the database is locked ---

my %begin = (
	'a long copy'    => sub { $owner->begin_long_copy },
	'an open rename' => sub {
		my $renamer = RaftOwner::end($owner->begin('BEGIN; ALTER DATABASE model RENAME TO former'));
		return sub { $renamer->query('ROLLBACK') };
	});

foreach my $work (sort keys %begin)
{
	my $streams = $cluster->value(
		$leader, q{SELECT string_agg(pid::text, ' ') FROM pg_stat_raft_processes
		WHERE datname = 'model' AND backend_type !~ '^raft_pg'});
	my $watcher = $cluster->client($one, @inside);
	my $end     = $begin{$work}->();
	my $waiters = q{SELECT count(*) FROM pg_locks WHERE NOT granted AND mode = 'RowExclusiveLock'};

	kill 'TERM', split ' ', $streams;
	$cluster->wait_until('another leader of the database',
		sub { ($watcher->value('SELECT leader FROM raft_state()') || $leader) ne $leader });
	$cluster->value($leader, 'SELECT pg_sleep(10)');
	cmp_ok($cluster->value($leader, $waiters),
		'<=', 5, "the members' attempts to connect do not pile up during $work");
	$end->();
	$watcher->close;
	model_is_complete("a database returns to the leader after $work");
	is($cluster->value($leader, $term),
		$before, "the other databases stay although $work locks the members out");
}

# --- the applier has to commit for a session that has ended, but another one has taken its lock ---

my $stop = RaftInjection->new($cluster, $leader);
my ($writer, $locker) =
  map { $cluster->client($leader, user => 'builder', dbname => 'tenant', ordinary => 1) } 1, 2;
my $writer_pid = $writer->value('SELECT pg_backend_pid()');

$writer->run('BEGIN', 'INSERT INTO item VALUES (2)');
$locker->send_query('BEGIN; LOCK item; SELECT pg_sleep(20); COMMIT');
$cluster->wait_for($leader,
	q{SELECT count(*) FROM pg_locks WHERE NOT granted AND locktype = 'relation'});
$stop->set('commit_is_next', "fatal $writer_pid");
$writer->query('COMMIT');
like(RaftDatabases::describe($locker->answer),
	qr/^40001/, "a session whose lock blocks the leader's applier is canceled");
is(builder('DELETE FROM item', dbname => 'tenant') . $cluster->value($leader, $term),
	"ok$before", 'the leader stays, and takes writes again');

# --- a rename fails after its decision, and another transaction keeps the leader from repeating it ---

my ($renamer, $holder) =
  map { $cluster->client($leader, user => 'builder', dbname => 'template1', ordinary => 1) } 1, 2;

$renamer->run('BEGIN', 'ALTER DATABASE spare RENAME TO extra');
$holder->send_query('BEGIN; ALTER DATABASE spare RENAME TO other');
$cluster->wait_for($leader,
	q{SELECT count(*) FROM pg_locks WHERE NOT granted AND locktype = 'object'});
$stop->set('names_decided', 'error');
$renamer->query('COMMIT');
$stop->clear('names_decided');
$cluster->wait_for($_, q{SELECT count(*) FROM pg_database WHERE datname = 'extra'})
  foreach $one, $two;
$cluster->value($leader, 'SELECT pg_sleep(10)');    # a transfer would have begun by now
is($cluster->value($leader, $term),
	$before, 'a leader stays although it cannot repeat a rename yet');
$holder->close;
$cluster->becomes(
	[$leader], q{SELECT count(*) FROM pg_database WHERE datname = 'extra'},
	1,         'the leader repeats the rename when the lock is released');

# --- a failover ---

$cluster->kill9($leader);
$leader = $cluster->wait_leader($one, $two);
$cluster->eventually('a closed template can be copied after a failover',
	sub { builder('CREATE DATABASE second TEMPLATE model') eq 'ok' });
is(builder('DELETE FROM item', dbname => 'second'), 'ok', 'the copy of a closed template is open');

# --- a row of pg_database that a member's login could not read ---

$cluster->value($leader,
	q{DO $$BEGIN FOR i IN 1 .. 800 LOOP EXECUTE 'CREATE ROLE r' || i; END LOOP; END$$});
like(
	builder('GRANT CONNECT ON DATABASE model TO ' . join ', ', map { "r$_" } 1 .. 800),
	qr/^55006: the members/,
	'a closed database cannot get so many privileges that the members would be locked out');

done_testing();
