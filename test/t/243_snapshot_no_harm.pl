# A snapshot does no harm.  It overwrites no object of a user, fills no disk, leaves no files behind
# after a crash, does not depend on one source, and does not stop the group's writes.

use strict;
use warnings;

use RaftDisk;
use RaftInjection;
use RaftListed;
use Test::More;

my $cluster = RaftListed->new(trust => 1, settings => { 'raft_pg.election_timeout' => '2s' });
my $disk    = RaftDisk->new($cluster);
$disk->start_servers;
$cluster->wait_members(qw(a b c));
$cluster->make_leader('a');

sub begin_repair
{
	my ($name, $source) = @_;
	my $client = $cluster->client($name, ordinary => 1);

	$client->send_query('SELECT raft_repair(' . ($source ? "'$source'" : '') . ')');
	return $client;
}

sub repair { return begin_repair(@_)->answer->{error}{C} // 'ok'; }

# --- which databases count as empty ---

my $other = $cluster->RaftCluster::client('a', dbname => 'postgres');
$other->query('CREATE EXTENSION raft_pg');
foreach (
	[ data  => 'ALTER SCHEMA public RENAME TO shop' ],
	[ data  => 'CREATE TABLE information_schema.mine (id serial PRIMARY KEY)' ],
	[ data  => 'CREATE TABLE parted (id int) PARTITION BY LIST (id)' ],
	[ data  => 'CREATE FUNCTION pg_catalog.mine() RETURNS int RETURN 1' ],
	[ data  => 'CREATE COLLATION pg_catalog.mine FROM "C"' ],
	[ data  => 'CREATE TYPE raft.mine AS ENUM ()' ],
	[ data  => 'CREATE RULE mine AS ON DELETE TO information_schema.sql_parts DO NOTHING' ],
	[ data  => 'ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC' ],
	[ data  => 'SELECT lo_create(1)' ],
	[ data  => q{CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (connect = off)} ],
	[ empty => 'DROP SCHEMA public; CREATE SCHEMA public' ],
	[ empty => 'CREATE TEMP TABLE scratch (id serial PRIMARY KEY, word text)' ])
{
	my ($standing, $sql) = @$_;

	$other->query("BEGIN; $sql");
	is($other->value(q{SELECT state FROM raft.node_status('a')}),
		$standing, "a new database counts as \"$standing\" after $sql");
	$other->query('ROLLBACK');
}

# --- a leader is repaired ---

# The table takes 1 MB, and its indexes take 6 MB.
$cluster->on_leader(
	q{CREATE TABLE item AS SELECT i, repeat('x', 200) || i AS word FROM generate_series(1, 4000) i;
	CREATE TABLE note (word text);} . 'CREATE INDEX ON item (word);' x 6);
$cluster->catch_up;
my $count = 'SELECT count(*) FROM item';

is(repair('a', 'nobody') . $cluster->wait_leader,
	'42704a', 'a leader does not transfer the leadership for a repair from an unknown source');
my $stop = RaftInjection->new($cluster, 'a');
$stop->set('snapshot_copied', 'wait');
my $repair = begin_repair('a');
$stop->wait_reached('snapshot_copied');
isnt($cluster->wait_leader, 'a', 'a leader transfers the leadership before it is repaired')
  and ok(
	$cluster->on_leader(q{INSERT INTO note VALUES ('meanwhile')}, qw(b c)),
	'the group takes writes while its former leader is repaired');
$cluster->becomes(['a'], 'SELECT state FROM raft_state()',
	'unavailable', 'a node that installs a snapshot leaves the leadership to others');
$stop->clear('snapshot_copied');
is($repair->answer->{error}, undef, 'the former leader is repaired');
$cluster->make_leader('a');

# --- crashes ---

# PostgreSQL truncates a dropped file, and unlinks it at the next checkpoint.
my $orphans = q{
	CHECKPOINT;
	SELECT count(*) FROM pg_database d, pg_ls_dir('base/' || d.oid) file WHERE datname = 'app'
		AND CASE WHEN file ~ '^\d+$' THEN pg_filenode_relation(0, file::oid) IS NULL END};

$stop = RaftInjection->new($cluster, 'c');
foreach my $point (qw(snapshot_copied snapshot_committed))
{
	$stop->set($point, 'wait');
	$repair = begin_repair('c');
	$stop->kill_server($point);
	$stop->clear($point);
	$disk->run(sub { $cluster->start_again('c') });
	$cluster->catch_up;
	$cluster->becomes(['c'], $orphans, 0, "a crash at $point leaves no files behind");
	is($cluster->value('c', $count), 4000, "the live files remain after a crash at $point");
}

# --- a disk that is too full ---

$stop->set('snapshot_rows', 'wait');
$repair = begin_repair('c');
$stop->wait_reached('snapshot_rows');
my $holder = $cluster->client('a');
$holder->query('BEGIN; LOCK TABLE item');
$stop->clear('snapshot_rows');
$disk->leave_free('c', 20);
is($repair->answer->{error}{C}, '53100',
	'a snapshot gives up if the disk fills up during the copy');
$holder->query('ROLLBACK');

# Beyond what must stay free, that is enough for the relations, but not for their WAL as well.
my $reserve =
  32 + $cluster->value('c', q{SELECT pg_size_bytes(current_setting('wal_segment_size')) >> 20});
$disk->leave_free('c', $reserve + 10);
is(repair('c'), '53100', 'a snapshot does not begin without room for its indexes and its WAL');

$cluster->halt('c');
my $last = $cluster->state('a')->{last_index};
$cluster->wait_until(
	'the log to wrap',
	sub {
		$cluster->value(
			'a', q{TRUNCATE note;
			INSERT INTO note SELECT repeat('x', 1000) FROM generate_series(1, 200)});
		$cluster->value('a', 'SELECT first_index FROM pg_stat_raft') > $last + 2;
	});
$disk->run(sub { $cluster->start_again('c') });
my $advice = 'not enough disk space.* needs about \d+ MB.*Free some space.*replace this node';
$cluster->becomes(['c'], "SELECT reason ~ '$advice' FROM raft_state()",
	't', 'raft_state() says what to do for a node that has no room to catch up');
is( $cluster->value(
		'a',
		"SELECT node FROM raft_check() WHERE problem = 'failed snapshot' AND detail ~ '$advice'"),
	'c',
	'raft_check() on the leader gives the advice for a node without room');

# --- a damaged source ---

my $path = $cluster->node('a')->data_dir . '/'
  . $cluster->value('a', q{SELECT pg_relation_filepath('item')});
$cluster->node('a')->stop;
open my $file, '+<', $path or die "$path: $!";
print $file 'y' x 8192;
close $file;
$cluster->start_again('a');
$cluster->make_leader('a');

$disk->go_on('c');
ok($cluster->catch_up, 'given room, a node catches up by itself, although the leader is damaged');
is(repair('c'),      'ok',    'raft_repair() tries another member if the leader is damaged');
is(repair('c', 'a'), 'XX001', 'raft_repair() tries no other member than the one that was named');

$cluster->empty('c');
$stop = RaftInjection->new($cluster, 'c');
$stop->set('snapshot_copied', 'wait');
$cluster->start_again('c');
$stop->kill_server('snapshot_copied') or $cluster->halt('c');
$stop->clear('snapshot_copied');
$cluster->start_again('c');
$cluster->becomes(['c'], $count, 4000,
	'a replaced node joins although the first member is damaged');
$cluster->becomes(['c'], $orphans, 0, 'a crash in the first snapshot leaves no files behind');

done_testing();
