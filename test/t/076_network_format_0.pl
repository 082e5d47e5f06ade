# A group of a release candidate (test/released/format_0) says what it is, and a new group adopts
# its data without the old library: also what was only in its log, or only prepared.

use strict;
use warnings;

use File::Basename qw(dirname);
use PostgreSQL::Test::Utils;
use RaftManual;
use RaftDatabases;    # later, so that its password file counts
use Test::More;

plan skip_all => 'format 0 needs a clone with the whole history' if !$ENV{RELEASED_BIN};

my $cluster = RaftDatabases->new(
	reuse_sessions => 0,
	settings       => {
		max_prepared_transactions   => 2,
		wal_level                   => 'logical',
		'raft_pg.replication_roles' => 'cdc',
		'raft_pg.max_apply_delay'   => -1 });
my @all = $cluster->names;

sub sql
{
	my ($name, $database, $sql) = @_;
	return $cluster->node($name)->safe_psql($database, $sql);
}

# Returns a server's roles, and the definitions, privileges and rows of the application.
sub contents
{
	my ($name) = @_;
	my ($dump) = run_command([ qw(pg_dump -n shop -b), $cluster->node($name)->connstr('app') ]);

	return join "\n", sort(grep { !/^\\(un)?restrict|setval|^-- Dumped/ } split /\n/, $dump),
	  sql($name, 'app',
		q{SELECT rolname, rolpassword FROM pg_authid WHERE rolname ^@ 'c' ORDER BY 1});
}

$cluster->node($_)->{_install_path} = dirname($ENV{RELEASED_BIN}) foreach @all;
$cluster->start_servers;
$cluster->in_database(postgres => sub { $cluster->wait_members(@all) });
my $leader;
$cluster->in_database(postgres => sub { $leader = $cluster->wait_leader });
sql($leader, 'postgres', $_)
  foreach q{CREATE ROLE clerk LOGIN PASSWORD 'x'}, 'CREATE ROLE chief',
  'CREATE ROLE cdc REPLICATION', 'CREATE DATABASE app';
$cluster->wait_members(@all);
$cluster->wait_for($leader, 'SELECT raft_is_leader()');
$cluster->define(
	q{CREATE SCHEMA shop AUTHORIZATION clerk; SET ROLE clerk;
	CREATE TABLE shop.orders (id serial PRIMARY KEY, note text); CREATE TABLE shop.old ();
	GRANT SELECT ON shop.old TO chief});
sql($leader, 'app', "SET ROLE cdc; SELECT pg_create_logical_replication_slot('$_', 'pgoutput')")
  foreach qw(one two);
$cluster->catch_up;

# This server's applier waits for a lock, so the later transactions are only in its log.
my ($heir, $other) = $cluster->others($leader);
my $blocker = $cluster->client($heir);

$blocker->run('SET raft_pg.local_writes = on', 'BEGIN', 'LOCK shop.orders');
$cluster->halt($other);
sql($leader, 'app', "SET ROLE clerk; $_")
  foreach
  q{INSERT INTO shop.orders (note) SELECT repeat(md5(n::text), n) FROM generate_series(1, 500) n},
  'UPDATE shop.orders SET id = -id WHERE id < 9; DELETE FROM shop.orders WHERE id % 7 = 0',
  'GRANT ALL ON shop.orders TO chief; REVOKE UPDATE ON shop.orders FROM chief',
  'DROP TABLE shop.old; CREATE INDEX ON shop.orders (length(note))',
  q{SELECT lo_from_bytea(4711, 'large'); GRANT SELECT ON LARGE OBJECT 4711 TO chief},
  q{BEGIN; INSERT INTO shop.orders VALUES (1000, 'prepared'); PREPARE TRANSACTION 'open'};
my $expected = contents($leader);
is(sql($heir, 'app', q{SELECT to_regclass('shop.old')}), 'shop.old', 'a follower is behind');

$cluster->halt(@all);
$cluster->node($_)->{_install_path} = undef foreach @all;
$cluster->start_again($heir);
$cluster->becomes($heir,
	q{SELECT state = 'failed' AND reason ~ 'release candidate' FROM raft_state()},
	't', 'a node of format 0 says what it has found');
like($cluster->error($heir, $_), qr/^55000 .*release candidate/, "so does $_")
  foreach 'SELECT * FROM raft_check()', 'TABLE raft_cluster', 'ALTER EXTENSION raft_pg UPDATE';

my ($recover, $adopt) = RaftManual::blocks($cluster, $heir, 'Coming from a release candidate');

sql($heir, 'postgres', $recover);
$cluster->becomes(
	$heir,  'SELECT gid FROM pg_prepared_xacts WHERE raft_barrier() > 0',
	'open', 'after raft_recover(), it has the prepared transaction');
is(contents($heir), $expected, 'it has applied its whole log');
like($cluster->error($heir, 'CREATE TABLE shop.new ()'), qr/^55000 /, 'it takes no DDL');
sql($heir, 'app', q{COMMIT PREPARED 'open'});
$expected = contents($heir);
like($expected, qr/^1000\tprepared$/m, 'the prepared transaction can be committed');

sql($heir, 'app', "SELECT pg_drop_replication_slot('$_')") foreach qw(one two);
$cluster->empty($leader, $other);
$cluster->start_again($leader, $other);
sql($heir, 'postgres', $adopt);
$cluster->in_database(postgres => sub { $cluster->wait_members(@all) });
$cluster->settle;
is(contents($_), $expected, "$_ has all data in the new group") foreach @all;
$cluster->lead($other);
is($cluster->error($other, 'INSERT INTO shop.orders DEFAULT VALUES', user => 'clerk'),
	'', 'the new group takes writes after a switchover');

done_testing();
