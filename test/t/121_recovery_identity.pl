# A node's identity belongs to one server.  A clone of its data directory that is started as a
# second server must not act as the node.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use PostgreSQL::Test::Cluster;
use RaftCluster;
use Test::More;

# Use a long timeout, so that a slow machine does not look like a lost leader.
my $cluster =
  RaftCluster->new(no_observers => 1, settings => { 'raft_pg.election_timeout' => '2s' });
my $leader   = $cluster->start;
my ($copied) = $cluster->others($leader);
my $node     = $cluster->node($copied);

$cluster->propose($leader, "before $_") foreach 1 .. 5;
ok($cluster->wait_same_state, 'all three hold the same');

# Copy the files of a node, like a backup.
$node->stop;
$node->backup_fs_cold('copy');
$node->start;
ok($cluster->wait_leader, 'the original continues');

sub clone
{
	my ($name, $standby) = @_;
	my $clone = PostgreSQL::Test::Cluster->new($name);

	$clone->init_from_backup($node, 'copy');
	$clone->set_standby_mode if $standby;
	$clone->start;
	return $clone;
}

sub state_of
{
	my ($clone, $column) = @_;
	my $client = RaftClient->connect($clone) or return '';
	return $client->query("SELECT $column FROM raft_state()")->{rows}[0][0] // '';
}

# --- a promoted clone, recognized by its timeline ---

my $promoted = clone('promoted', 1);
is( $promoted->safe_psql(
		'postgres',
		"SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ 'raft_pg (node|applier)'"),
	0,
	'a standby runs no workers');
$promoted->promote;
ok( $cluster->wait_until(
		'the promoted clone to be refused',
		sub { state_of($promoted, 'state') eq 'failed' }),
	'a promoted clone does not start under the old identity');
like(
	state_of($promoted, 'reason'),
	qr/this clone of the Raft log was written by another server: .* timeline 1; .* timeline 2/,
	'a promoted clone says that its log is of another timeline');
$promoted->stop;

# --- a restored clone, recognized because its log is a different file ---

$node->restart;
ok($leader = $cluster->wait_leader, 'the original has started once more than the clone knows');
my $term     = $cluster->state($leader)->{term};
my $restored = clone('restored');
ok( $cluster->wait_until(
		'the restored clone to be refused',
		sub { state_of($restored, 'state') eq 'failed' }),
	'a restored clone does not start under the old identity, while the original runs');
like(
	state_of($restored, 'reason'),
	qr/copied or restored from a backup/,
	'a restored clone says that it was copied or restored');
is($cluster->wait_leader,            $leader, 'the group keeps its leader');
is($cluster->state($leader)->{term}, $term,   "a clone does not change the group's term");
ok($cluster->propose($leader, 'with the original'), 'the group takes commands beside a clone');
ok($cluster->wait_same_state,
	'all three nodes have the commands that were proposed beside a clone');

# --- two servers act as one node, and the other member that has acknowledged commands is lost ---

my ($partner) = $leader eq $copied ? $cluster->others($copied) : $leader;
my ($away)    = $cluster->others($copied, $partner);

# Has a member refused the clone, after raft_confirm_identity() has confirmed its identity?
sub is_refused
{
	my $client = RaftClient->connect($restored) or return 0;
	my $error  = $client->query('SELECT reason FROM raft_state()')->{rows}[0][0] // '';
	return $error =~ /is in an older state than before/;
}

$restored->safe_psql('postgres', 'SELECT raft_confirm_identity()');
$restored->safe_psql('postgres', 'SELECT raft_start()');
ok($cluster->wait_until('a refusal', \&is_refused),
	'the clone, vouched for, speaks beside the original, in vain');
$cluster->node($away)->stop;
ok($cluster->wait_leader($copied, $partner), 'the original and one more are left');
ok($cluster->on_leader("SELECT raft_propose('acknowledged by two $_'::text)", $copied, $partner),
	'a command is acknowledged')
  foreach 1 .. 3;
ok( $cluster->wait_same_state($copied, $partner),
	'both running members have an acknowledged command');
my $before = $cluster->digest($copied);
ok($cluster->kill9($partner), 'the other one that has acknowledged dies');
$cluster->start_again($away);
$cluster->wait_leader($copied, $away);
$restored->restart;
$restored->safe_psql('postgres', 'SELECT raft_start()');
ok( $cluster->wait_until("$away to refuse the clone", \&is_refused),
	'the member that knows less does not listen to the clone');
ok($cluster->wait_leader($copied, $away),
	'a member that refuses a clone elects a leader with the original');
ok($cluster->wait_same_state($copied, $away),
	'a member that has refused a clone holds the same state as the original');
is($cluster->digest($away),      $before,  'nothing acknowledged is lost');
is(state_of($restored, 'state'), 'failed', 'the refused clone has stopped');
$cluster->start_again($partner);
ok($cluster->wait_leader,     'the dead one returns');
ok($cluster->wait_same_state, 'all three nodes hold the same state after a clone has run');
$restored->stop;

# --- another database of the same server ---

# Only a server that runs without the library accepts a node as a template.
$node->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
$node->restart;
$node->safe_psql('template1', 'CREATE DATABASE twin TEMPLATE postgres');
$node->append_conf('postgresql.conf', q{shared_preload_libraries = 'raft_pg'});
$node->restart;
ok($cluster->wait_leader, 'the original continues');
$node->safe_psql('twin', 'SELECT raft_start()');
ok( $cluster->wait_until(
		'the copied database to be refused',
		sub {
			($cluster->value($copied, 'SELECT state FROM raft_state()', dbname => 'twin') // '') eq
			  'failed';
		}),
	'a clone of the database does not start under the old identity');
like(
	$cluster->value($copied, 'SELECT reason FROM raft_state()', dbname => 'twin') // '',
	qr/written by another server: The log was last written in the database with OID/,
	'a copy of a database says that its log is of another database');
ok($cluster->wait_leader, 'the original runs on beside a copy of its database');

done_testing();
