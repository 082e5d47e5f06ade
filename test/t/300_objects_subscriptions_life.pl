# A subscription through the life of a group: adoption, an OID that is taken, snapshots, pg_upgrade,
# raft_leave() and raft_recover().

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftDirectory;
use RaftPublisher;
use Test::More;

# PostgreSQL would start a worker again only after 5 s.
my $cluster = RaftDatabases->new(
	database => 'postgres',
	spares   => ['publisher'],
	settings => { wal_retrieve_retry_interval => '100ms' });
my $publisher = RaftPublisher->new($cluster);
my $progress =
  q{SELECT remote_lsn FROM pg_replication_origin_status, pg_subscription WHERE external_id = 'pg_' || oid};
my $idle = q{CONNECTION '' PUBLICATION p WITH (connect = off, slot_name = NONE)};

sub disable
{
	my ($name) = @_;

	$cluster->execute($name, 'ALTER SUBSCRIPTION news DISABLE');
	$cluster->wait_for($name, 'SELECT count(pid) = 0 FROM pg_stat_subscription');
	return $cluster->value($name, $progress) // die 'no progress';
}

# Runs pg_upgrade, to the same version, and waits until all members have the same OIDs again.
sub upgrade
{
	my ($name) = @_;
	my $node = $cluster->node($name);

	RaftDirectory::upgrade($node);
	$node->start;
	$cluster->wait_for($name, q{SELECT state = 'failed' FROM raft_state()});
	$cluster->execute($name, 'SELECT raft_confirm_identity()');
	return $cluster->wait_for($name, q{SELECT label ~ '^aligned' FROM pg_seclabel});
}

# --- adoption ---

$publisher->add_table('payment');
$cluster->configure(['a'], databases => '', node => '');
$cluster->start_again('a');
$cluster->execute('a', $_)
  foreach 'CREATE TABLE payment (id int)', 'CREATE SUBSCRIPTION news ' . $publisher->source;
$cluster->wait_for('a', q{SELECT srsubstate = 'r' FROM pg_subscription_rel});
$publisher->arrives('payment', 'a server without a group subscribes', 'a');
$cluster->node('a')->stop;
$cluster->configure(['a'], databases => '*', node => 'a');
$cluster->start_again(qw(a b c));
$cluster->execute('a', $_) foreach 'CREATE EXTENSION IF NOT EXISTS raft_pg', 'SELECT raft_start()';
$cluster->wait_members(qw(a b c));
$cluster->make_leader('a');
my $position = disable('a');
$cluster->make_leader('b');
$cluster->becomes(['b'], $progress, $position,
	'the next leader has the progress from before the adoption');
$cluster->execute('b', 'ALTER SUBSCRIPTION news ENABLE');
$publisher->arrives('payment', 'an adopted subscription continues');

# --- another database of one server has the same OID ---

$cluster->outcome('c', 'CREATE DATABASE own', options => '-c raft_pg.local_databases=on');
$cluster->define("CREATE SUBSCRIPTION gone $idle");
$cluster->execute('c', 'SELECT raft_stop()');
$cluster->execute('b', $_) foreach "CREATE SUBSCRIPTION twin $idle", 'DROP SUBSCRIPTION gone';
my $oid = $cluster->value('b', q{SELECT oid FROM pg_subscription WHERE subname = 'twin'});
$cluster->node('c')->safe_psql('own', "CREATE SUBSCRIPTION twin $idle");
my $own = $cluster->value('c', q{SELECT oid FROM pg_subscription WHERE subname = 'twin'});
$cluster->node('c')->safe_psql('own', "UPDATE pg_subscription SET oid = $oid WHERE oid = $own");
$cluster->execute('c', 'SELECT raft_start()');
my $taken = qr/"twin" of database "own" has the OID of a replicated subscription/;
ok($cluster->node('c')->wait_for_log($taken),
	'a node says which subscription has the OID that it needs');
like($cluster->error('c', 'SELECT raft_repair()'),
	$taken, 'a snapshot does not take that subscription for its own');
$cluster->execute('b', 'DROP SUBSCRIPTION twin');
$cluster->execute('c', 'SELECT raft_repair()');
$cluster->catch_up;
$cluster->node('c')
  ->safe_psql('own',
	"UPDATE pg_subscription SET oid = $own WHERE oid = $oid; DROP SUBSCRIPTION twin");
$cluster->becomes(['c'],
	'SELECT count(*) FROM pg_subscription, pg_replication_origin, raft.origins',
	1, 'a snapshot leaves nothing of a dropped subscription');
$cluster->repairs;

# --- pg_upgrade of a follower ---

upgrade('a');
$cluster->make_leader('a');
$publisher->arrives('payment', 'a node continues the subscription after pg_upgrade');

# --- leaving and recovering ---

$cluster->execute('c', 'SELECT raft_leave()');
$cluster->set_names(qw(a b));
$cluster->becomes(['c'],
	'SELECT concat(subenabled, subslotname, pid) FROM pg_subscription, pg_stat_subscription',
	'f', 'a node that has left does not use the failover slot');
$cluster->execute('c', 'DROP SUBSCRIPTION news');
$publisher->arrives('payment',
	"a node that has left does not drop the publisher's failover slot");

$cluster->halt(qw(a c));
$cluster->set_names('b');
$cluster->wait_for('b', 'SELECT NOT has_quorum FROM raft_state()');
$cluster->execute('b', 'SELECT raft_recover(accept_loss => true)');
ok( $cluster->node('b')->wait_for_log(qr/"news" does not continue by itself after raft_recover/),
	'after raft_recover(), a subscription does not silently pass over what was lost');
$cluster->execute('b', 'ALTER SUBSCRIPTION news ENABLE');
$publisher->arrives('payment',
	'a subscription continues when it is enabled again after raft_recover()');

# --- pg_upgrade of the last member, which gives the subscription another OID ---

$position = disable('b');
upgrade('b');
$cluster->becomes(['b'], $progress, $position, 'pg_upgrade keeps the progress');
$cluster->execute('b', "ALTER SUBSCRIPTION news $_")
  foreach 'ENABLE', 'REFRESH PUBLICATION WITH (copy_data = off)';
$publisher->arrives('payment', 'the upgraded subscription continues');
$cluster->execute('b', 'SELECT raft_leave()');
$publisher->arrives('payment', 'the last member keeps the subscription when it leaves');

done_testing();
