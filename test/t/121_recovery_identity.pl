# A node's identity belongs to one database of one server.  Neither a promoted standby nor a copy of
# the database acts as the node.  123_recovery_clones.pl has other copies of the data directory.

use strict;
use warnings;

use PostgreSQL::Test::Cluster;
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a'], no_observers => 1);
my $copied  = $cluster->start;
my $node    = $cluster->node($copied);

# --- a promoted clone, recognized by its timeline ---

my $promoted = $cluster->{nodes}{promoted} = PostgreSQL::Test::Cluster->new('promoted');
$node->stop;
$node->backup_fs_cold('copy');
$node->start;
$promoted->init_from_backup($node, 'copy');
$promoted->set_standby_mode;
$promoted->start;
is( $cluster->value(
		'promoted',
		q{SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ 'raft_pg (node|applier)'}),
	0,
	'a standby runs no workers');
$promoted->promote;
ok( $cluster->wait_state('promoted', state => 'failed'),
	'a promoted clone does not start under the old identity');
like(
	$cluster->state('promoted')->{reason},
	qr/this clone of the Raft log was written by another server: .* timeline 1; .* timeline 2/,
	'a promoted clone says that its log is of another timeline');
$promoted->stop;

# --- another database of the same server ---

# Only a session that has not loaded the library accepts a node as a template.
$node->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
$node->restart;
{
	local $ENV{PGOPTIONS} = '-c local_preload_libraries= -c default_transaction_read_only=off';
	$node->safe_psql('template1', 'CREATE DATABASE twin TEMPLATE postgres');
}
$node->append_conf('postgresql.conf', q{shared_preload_libraries = 'raft_pg'});
$node->restart;
$node->safe_psql('twin', 'SELECT raft_start()');
$cluster->eventually(
	'a clone of the database does not start under the old identity',
	sub {
		($cluster->value($copied, 'SELECT state FROM raft_state()', dbname => 'twin') // '') eq
		  'failed';
	});
like(
	$cluster->value($copied, 'SELECT reason FROM raft_state()', dbname => 'twin') // '',
	qr/written by another server: The log was last written in the database with OID/,
	'a copy of a database says that its log is of another database');
ok($cluster->wait_leader, 'the original runs on beside a copy of its database');

done_testing();
