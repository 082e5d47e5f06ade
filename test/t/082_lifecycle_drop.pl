# raft_leave() and DROP DATABASE while the workers are running, and their rollback.
#
# Not the README's set-up, because raft_leave() and this DROP DATABASE are for a group from
# raft_start().

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(no_observers => 1);
my $leader  = $cluster->start;
my ($follower, $third) = $cluster->others($leader);
my $workers =
  "SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'raft_pg %: postgres'";

# --- a drop that is rolled back ---

my $client = $cluster->client($follower);
$client->query('SELECT raft_stop()');
$client->query('BEGIN');
ok(!$client->query('SELECT raft_leave()')->{error}, 'a stopped node leaves in a transaction');
ok(!$client->query('ROLLBACK')->{error},            'raft_leave() can be rolled back');
$client->query('SELECT raft_start()');
ok($cluster->on_leader("SELECT raft_propose('after the rollback'::text)"),
	'the group takes commands');
ok($cluster->wait_same_state, 'all three nodes have the first commands');

# --- a drop that is committed ---

ok(!$client->query('SELECT raft_leave()')->{error}, 'a running node leaves');
$client->close;
ok( $cluster->wait_until(
		'its workers to end',
		sub { ($cluster->value($follower, $workers) // 1) == 0 }),
	'the workers of a node that leaves end');
ok($cluster->wait_leader($leader, $third), 'the others continue');
ok($cluster->on_leader("SELECT raft_propose('without the third'::text)", $leader, $third),
	'the others take commands after a node has left');

# --- a database with a group ---

my $node = $cluster->node($third);
$node->safe_psql('postgres', 'CREATE DATABASE other');

# These sessions write, and so learn that the database has no extension.
my %early = map { $_ => $cluster->client($third, dbname => 'other') } qw(creator bystander);
$early{$_}->query("CREATE TABLE $_ (id int PRIMARY KEY); DELETE FROM $_") foreach keys %early;
$early{creator}->query('BEGIN; CREATE EXTENSION raft_pg; DELETE FROM creator; ROLLBACK');
ok( !$early{creator}->query('DELETE FROM creator')->{error},
	'a session writes after its CREATE EXTENSION was rolled back');
$early{creator}->query('CREATE EXTENSION raft_pg');
$node->safe_psql('other', 'SELECT raft_start()');
ok( $cluster->wait_until(
		'a group of one in another database',
		sub {
			($cluster->value($third, 'SELECT role FROM raft_state()', dbname => 'other') // '') eq
			  'leader';
		}),
	'a second database runs a group of its own');
ok($cluster->value($third, "SELECT raft_propose('x'::text)", dbname => 'other'),
	'the group of a second database takes commands');
$cluster->value($third, 'SELECT raft_barrier()', dbname => 'other');
foreach my $name (sort keys %early)
{
	my $entries = q{SELECT count(*) FROM raft.log WHERE kind LIKE '%transaction'};
	my $before  = $early{$name}->value($entries);

	$early{$name}->query("CREATE TABLE later_$name (id int)");
	cmp_ok($early{$name}->value($entries), '>', $before,
		'an earlier session notices the extension');
	$early{$name}->close;
}
my $out = $node->psql('postgres', 'DROP DATABASE other', on_error_die => 0);
is($out, 0, 'DROP DATABASE works while its workers run');
is($cluster->value($third, "SELECT count(*) FROM pg_database WHERE datname = 'other'"),
	0, 'a database with a running group of one can be dropped');
$node->restart;
ok($cluster->wait_leader($leader, $third),     'the first group lives through all of it');
ok($cluster->wait_same_state($leader, $third), 'unharmed');

done_testing();
