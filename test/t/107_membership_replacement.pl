# A replacement never passes for the leader, and no call overwrites the rows of a node unless it is
# asked to.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDirectory;
use RaftManual;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(spares => ['d'], settings => { 'raft_pg.log_size' => '1MB' });
my $leader  = RaftManual::start($cluster);
my ($lost, $follower) = $cluster->others($leader);

sub run
{
	my ($name, $sql, $db) = @_;
	return $cluster->node($name)->safe_psql($db // 'postgres', $sql);
}
sub error { return RaftManual::error($cluster, @_); }

sub refuses_rows
{
	my ($name) = @_;
	return $cluster->wait_until("$name to refuse",
		sub { ($cluster->state($name)->{error} // '') =~ /has rows/ });
}

# --- a new server at the address of a lost one ---

my $node = $cluster->node($lost);
my ($settings, $steps) = RaftManual::blocks($cluster, $lost, 'Add a node', $follower);
$node->stop('immediate');
run($leader, 'CREATE SCHEMA own');
like(
	error($leader, q{SELECT raft_replicate_schema('own')}),
	qr/^08001 .*"$lost"/,
	'a member that is down may have rows');
RaftDirectory::replace($node, $cluster->node('d')->data_dir);
$node->append_conf('postgresql.conf', 'port = ' . $node->port . "\n$settings");
$node->start;
run($lost, 'DROP DATABASE postgres; CREATE ROLE app LOGIN; CREATE DATABASE other OWNER app',
	'template1');
is(error($lost, 'CREATE TABLE t ()', dbname => 'other', user => 'app'),
	'', 'databases that are not listed are writable');

my @servers = map { $cluster->node($_) } $lost, $follower, $leader;
my $all =
  'host=' . join(',', map { $_->host } @servers) . ' port=' . join(',', map { $_->port } @servers);
my $db = 'template1';
foreach my $step (split /\n/, $steps)
{
	if ($step =~ /^\\connect (\w+)/) { $db = $1; next; }
	run($lost, $step, $db);
	isnt(
		$node->safe_psql(
			'postgres', 'SHOW port',
			connstr => "$all dbname=postgres user=$_ target_session_attrs=read-write"),
		$node->port,
		"$_ passes it by after " . ($step =~ s/[;(].*//r)) foreach 'app', scalar getpwuid($<);
}
ok(RaftManual::wait_voters($cluster, $cluster->names), 'it takes the place of the lost one');
is(RaftManual::words($cluster, $lost), 'x y z', 'with the rows');
run($lost, "SELECT raft_transfer_leadership('$lost'); SELECT raft_barrier()");
is(error($lost, 'UPDATE item SET word = word', user => 'app'), '', 'and is writable when it leads');

# --- joining with rows ---

my $open = $cluster->client($lost, user => 'app');
$open->query($_) foreach 'BEGIN', 'SELECT 1';
run($lost, 'SELECT raft_leave()');
is($open->query(q{INSERT INTO item (word) VALUES ('lost')})->{error}{C},
	'25006', 'a listed database that has left takes no write of an open transaction');
$open->close;
like(error($lost, 'BEGIN READ WRITE; DELETE FROM item', user => 'app'),
	qr/^25006/, 'nor of one that insists');

my $place = $cluster->conninfo($lost);
my $join  = "raft_start('$lost', join_to => '" . $cluster->conninfo($leader) . "'";
foreach my $call (
	[ $lost,     $join ],
	[ $follower, "raft_add_node('$lost', '$place'" ],
	[ $leader,   qq{raft_set_members('{"$leader": null, "$follower": null, "$lost": "$place"}'} ])
{
	my ($name, $sql) = @$call;

	RaftManual::wait_voters($cluster, $leader, $follower);
	run($lost, q{CREATE EXTENSION raft_pg; UPDATE item SET word = 'own'});
	like(
		error($name, "SELECT $sql)"),
		qr/^55R05 .*"public.item"/,
		($sql =~ s/\(.*//r) . ' refuses a database with rows');
	is(run($leader, 'SELECT count(*) FROM raft.members'), 2, 'before the group changes');
	run($name, "SELECT $sql, overwrite => true)");
	RaftManual::wait_voters($cluster, qw(a b c));
	is(RaftManual::words($cluster, $lost), 'x y z', 'unless it is asked to overwrite them');
	run($lost, 'SELECT raft_leave()');
}

my $stop = RaftInjection->new($cluster, $lost);
$stop->set('snapshot_taken', 'wait');
run($lost,
	"CREATE EXTENSION raft_pg; TRUNCATE item; SELECT $join);
	INSERT INTO item (word) VALUES ('late')"
);
$stop->clear('snapshot_taken');
ok(refuses_rows($lost), 'rows that are written after the call stop the snapshot');
is(run($lost, 'DELETE FROM item RETURNING word'), 'late', 'and are still there');
ok(RaftManual::wait_voters($cluster, qw(a b c)), 'without them it joins');

# --- replicating what another node has rows in ---

$leader = $cluster->wait_leader;
($follower) = $cluster->others($leader);
run($_, q{CREATE SCHEMA IF NOT EXISTS own; CREATE TABLE own.late (id int PRIMARY KEY);
	CREATE TABLE own.t (id int PRIMARY KEY) PARTITION BY RANGE (id);
		CREATE TABLE own.part PARTITION OF own.t DEFAULT}
) foreach $cluster->names;
run($follower, 'INSERT INTO own.t VALUES (1)');
like(
	error($leader, "SELECT $_"),
	qr/^55R05 table "own.t" has rows on node "$follower"/,
	"$_ is refused") foreach q{raft_replicate_table('own.t')}, q{raft_replicate_schema('own')};
is(run($follower, 'TABLE own.t'), 1, 'the rows are still there');
run($leader,
	q{INSERT INTO own.t VALUES (2); SELECT raft_replicate_table('own.t', overwrite => true)});
$cluster->catch_up;
is(run($follower, 'TABLE own.t'), 2, 'until the caller gives them up');
run($follower, 'CREATE TABLE own.extra AS SELECT 1');
like(
	error($leader, q{SELECT raft_replicate_schema('own')}),
	qr/^55R05 table "own.extra"/,
	'a table that the leader lacks counts, too');
run($follower, 'DROP TABLE own.extra');

$open = $cluster->client($leader);
$open->query('BEGIN');
is($open->query(q{SELECT raft_replicate_schema('own')})->{error},
	undef, 'rows that are replicated already do not');
run($follower, 'INSERT INTO own.late VALUES (3)');
$open->query('COMMIT');
ok(refuses_rows($follower), 'rows that are written after the call stop the applier');
run($leader, q{SELECT raft_propose(repeat('x', 20000)) FROM generate_series(1, 150)});
ok( $cluster->wait_until(
		'the snapshot to fail',
		sub {
			($cluster->value($follower, 'SELECT s::text FROM pg_stat_progress_raft_snapshot s')
				  // '') =~ /has rows/;
		}),
	'and the snapshot that it needs when the log has moved on');
is(run($follower, 'DELETE FROM own.late RETURNING id'), 3, 'and are still there');
ok($cluster->catch_up, 'without them it continues');
is($cluster->differences($leader), '', 'and all nodes are alike');

done_testing();
