# With its first snapshot a node takes the group's OIDs, also for raft_pg's own objects, and keeps
# the rows of its own tables.  From then on an OID means the same on it, through every repair.

use strict;
use warnings;

use JSON::XS ();
use RaftCatalogs;
use RaftCluster;
use RaftInjection;
use RaftShorthand qw(run);
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => ['c'],
	settings => { 'raft_pg.election_timeout' => '3s' });

# Uses up OIDs, so that those of the extension mean other objects on the other nodes.
sub create_extension
{
	my ($name, $skipped) = @_;

	$cluster->node($name)->start;
	run($name,
		"SELECT lo_unlink(lo_create(0)) FROM generate_series(1, $skipped); CREATE EXTENSION raft_pg"
	);
	return;
}

# The long addresses are toasted in raft.node, and a TOAST pointer contains an OID.
sub padded
{
	my $padding = join '', map { sprintf '%x', rand 16 } 1 .. 700;
	return $cluster->conninfo($_[0]) . " fallback_application_name=$padding";
}

my $own_oids =
  q{SELECT 'raft.log'::regclass::oid, 'raft.node'::regclass::oid, 'raft'::regnamespace::oid};
my $own_files =
  q{SELECT pg_relation_filenode('raft.log'), pg_relation_filenode('raft.node'), node, members FROM raft.node};

# --- initial members ---

create_extension('a', 0);
create_extension('b', 7);
my $members = JSON::XS::encode_json({ map { $_ => padded($_) } qw(a b) });
run('b', 'SELECT ' . $cluster->start_call('b', $members));
run('b',
	q{SELECT 1 / pg_relation_size(reltoastrelid) FROM pg_class WHERE oid = 'raft.node'::regclass});
my $files   = run('b', $own_files);
my $session = $cluster->client('b');
isnt(run('b', $own_oids), run('a', $own_oids), 'the initial members have different OIDs');
run('a', 'SELECT ' . $cluster->start_call('a', $members));
my $leader = $cluster->wait_leader;
$cluster->catch_up;
is(RaftCatalogs::difference($cluster), '', 'the group has formed with equal catalogs');
is(run('b', $own_files), $files, 'an initial member keeps the files and the toasted row of its own tables');
ok($session->query('SELECT 1')->{lost}, 'a session that knew the old OIDs was ended');

# --- a node with objects of its own joins ---

$cluster->define(
	q{CREATE TYPE mood AS ENUM ('sad', 'glad');
	CREATE TABLE item (id serial PRIMARY KEY, m mood, place regclass, kind oid, large text);
	INSERT INTO item (m, place, kind, large) SELECT 'glad', 'item', 'mood'::regtype, string_agg(md5(i::text), '')
		FROM generate_series(1, 1000) i;
	CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY);
	CREATE VIEW report AS SELECT 1 AS n; CREATE OR REPLACE VIEW report AS SELECT n, n AS m FROM report}
);
my $temporary = $cluster->client($leader);
$temporary->query(
	'CREATE TEMP TABLE u (id serial PRIMARY KEY, m mood); CREATE VIEW of_u AS TABLE u');

$cluster->node('c')->start;
run('c', q{DO $$ BEGIN FOR i IN 1 .. 40 LOOP
	EXECUTE format('CREATE TABLE own%s AS SELECT %L::text AS word; ANALYZE own%1$s', i, i); END LOOP; END $$;
	CREATE EXTENSION raft_pg});
my $before = run('c', $own_oids);
my $stop   = RaftInjection->new($cluster, 'c');
$stop->set($_, 'wait') foreach qw(snapshot_copied snapshot_commit snapshot_committed);
run('c',
	"SELECT raft_join('c', overwrite => true, join_to => '" . $cluster->conninfo($leader) . "')");

foreach my $point (qw(snapshot_copied snapshot_commit snapshot_committed))
{
	ok($stop->kill_server($point), "the server is killed at $point");
	$stop->clear($point);
	$cluster->start_again('c');
	is($cluster->value('c', $own_oids =~ s/, / || '|' || /gr . q{ || ' ' || (TABLE own40)}),
		"$before 40", 'a server that is killed during its first snapshot has its old state')
	  if $point eq 'snapshot_copied';
}
$cluster->set_names(qw(a b c));
$cluster->catch_up;
is(RaftCatalogs::difference($cluster),
	'', 'a server joins with the catalogs of the group after it was killed');
is(run('c', 'SELECT node FROM raft.node'),
	'c', 'a server keeps its own name through its first snapshot');
is(run('c', q{SELECT count(*) FROM pg_class WHERE relpersistence = 't'}),
	0, 'temporary objects of the source were left out');
is(run('c', 'SELECT count(*) FROM pg_statistic WHERE starelid >= 16384 AND stawidth < 4'),
	0, 'no statistics of its former tables remain');

# --- a repair ---

my $query =
  q{SELECT concat_ws(' ', m, place, kind::regtype, length(large)) FROM item WHERE id = $1};
$session = $cluster->client('c');
my $type = $session->value(q{SELECT 'mood'::regtype::oid});
$session->query("PREPARE one(int) AS $query; SET plan_cache_mode = force_generic_plan");
is( $session->value('EXECUTE one(1)'),
	'glad item mood 32000',
	'OIDs in rows mean the same on a server that has joined');
$cluster->locally('c', q{UPDATE item SET m = 'sad'; INSERT INTO scratch VALUES (2)});
$cluster->secretly('c', 'ALTER TABLE item ENABLE ROW LEVEL SECURITY');
run('c', 'SELECT raft_repair()');
is( $session->value('EXECUTE one(1)'),
	'glad item mood 32000',
	'a prepared statement survives a repair');
is($session->value("SELECT ${type}::regtype"),
	'mood', 'an OID that a client has cached survives a repair');
is($cluster->locally('c', 'SELECT count(*) FROM scratch'),
	0, 'an unlogged table is empty, as after a crash');

# --- a source that has not built an index, and has linearizable reads by default ---

my ($follower) = $cluster->others($leader, 'c');
my $port = $cluster->node($follower)->port;
$cluster->define(
	qq{CREATE TABLE account AS SELECT 1 AS id; CREATE FUNCTION key(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS 'BEGIN ASSERT current_setting(''port'') <> ''$port''; RETURN \$1; END'});
$cluster->define(
	'CREATE UNIQUE INDEX by_key ON account (key(id));
	ALTER DATABASE postgres SET raft_pg.linearizable_reads = on');
my $is_valid = q{SELECT indisvalid FROM pg_index WHERE indexrelid = 'by_key'::regclass};
is(run($follower, "VACUUM account; $is_valid"), 'f', 'a follower cannot build an index');
run('c', "SET raft_pg.linearizable_reads = off; SELECT raft_repair('$follower')");
$cluster->becomes(['c'], $is_valid, 't',
	'a node builds an index that the source of its snapshot cannot build');
$cluster->define('DROP TABLE account; ALTER DATABASE postgres RESET ALL');

done_testing();
