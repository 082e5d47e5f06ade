# A replacement never passes for the leader, and no call overwrites the rows of a node unless it is
# asked to.

use strict;
use warnings;

use RaftCluster;
use RaftDirectory;
use RaftManual;
use RaftInjection;
use RaftShorthand qw(run error);
use Test::More;

my $cluster = RaftCluster->new(spares => ['d'], settings => { 'raft_pg.max_log_size' => '1MB' });
my $leader  = RaftManual::start($cluster);
my ($lost, $follower) = $cluster->others($leader);

# --- a new server at the address of a lost one ---

my $node = $cluster->node($lost);
my ($settings, $steps) = RaftManual::blocks($cluster, $lost, 'Join a group', $follower);
$node->stop('immediate');
RaftDirectory::replace($node, $cluster->node('d')->data_dir);
$node->append_conf('postgresql.conf', 'port = ' . $node->port . "\n$settings");
$node->start;
RaftManual::admit_members($cluster, $lost);
RaftManual::follow($cluster, $leader, 'Allow new servers to join');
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
ok( RaftManual::wait_voters($cluster, $cluster->names),
	'a replacement takes the place of the lost voter');
is(RaftManual::words($cluster, $lost), 'x y z', "a replacement gets the group's rows");
run($lost, "SELECT raft_transfer_leadership('$lost'); SELECT raft_barrier()");
is(error($lost, 'UPDATE item SET word = word', user => 'app'),
	'', 'a replacement is writable when it leads');

# --- joining with rows ---

my $open = $cluster->client($lost, user => 'app');
$open->query($_) foreach 'BEGIN', 'SELECT 1';
run($lost, 'SELECT raft_leave()');
is($open->query(q{INSERT INTO item (word) VALUES ('lost')})->{error}{C},
	'25006', 'a listed database that has left takes no write of an open transaction');
$open->close;
like(error($lost, 'BEGIN READ WRITE; DELETE FROM item', user => 'app'),
	qr/^25006/, 'a listed database that has left refuses a write after BEGIN READ WRITE');

my $join = "raft_join('$lost', '" . $cluster->conninfo($leader) . "'";
RaftManual::wait_voters($cluster, $leader, $follower);
run($lost, q{CREATE EXTENSION raft_pg; UPDATE item SET word = 'own'});
like(error($lost, "SELECT $join)"), qr/^55R05 .*item/, 'raft_join() refuses a database with rows');
is(run($leader, 'SELECT count(*) FROM raft.members'), 2,
	'a refused join does not change the group');
run($lost, "SELECT $join, overwrite => true)");
RaftManual::wait_voters($cluster, qw(a b c));
is(RaftManual::words($cluster, $lost), 'x y z', 'raft_join() overwrites rows if it is asked to');
run($lost, 'SELECT raft_leave()');

my $stop = RaftInjection->new($cluster, $lost);
$stop->set('snapshot_requested', 'wait');
run($lost,
	"CREATE EXTENSION raft_pg; DROP TABLE item; SELECT $join);
	SET raft_pg.local_writes = on; CREATE TABLE own AS SELECT 'late' AS word"
);
$stop->clear('snapshot_requested');
ok( $cluster->wait_state($lost, reason => qr/has table (public\.)?own/),
	'rows that are written after the call stop the snapshot');
is(run($lost, 'TABLE own; SET raft_pg.local_writes = on; DROP TABLE own'),
	'late', 'local rows that stop a snapshot are still there');
ok(RaftManual::wait_voters($cluster, qw(a b c)), 'a database joins once its local rows are gone');

done_testing();
