# raft_stop() outlasts a restart, and raft_leave() can be rolled back.  Sessions that have written a
# database before it had the extension notice its group.
#
# Not the README's set-up, because it creates the extension and starts a group by hand.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a'], no_observers => 1);
my $node    = $cluster->node('a');

$cluster->start_servers;

# These sessions write, and so learn that the database has no extension.
my %early = map { $_ => $cluster->client('a') } qw(creator bystander);
$early{$_}->query("CREATE TABLE $_ (id int PRIMARY KEY); DELETE FROM $_") foreach keys %early;
$early{creator}->query('BEGIN; CREATE EXTENSION raft_pg; DELETE FROM creator; ROLLBACK');
ok( !$early{creator}->query('DELETE FROM creator')->{error},
	'a session writes after its CREATE EXTENSION was rolled back');
$early{creator}->query('CREATE EXTENSION raft_pg');
$node->safe_psql('postgres', 'SELECT raft_start()');
$cluster->on_leader('SELECT raft_barrier()');

foreach my $name (sort keys %early)
{
	my $entries = q{SELECT count(*) FROM raft.log WHERE kind LIKE '%transaction'};
	my $before  = $early{$name}->value($entries);

	$early{$name}->query("CREATE TABLE later_$name (id int)");
	cmp_ok($early{$name}->value($entries), '>', $before,
		'an earlier session notices the extension');
	$early{$name}->close;
}

$node->safe_psql('postgres', 'SELECT raft_stop()');
$node->restart;
is($cluster->state('a')->{state}, 'stopped', 'a node stays stopped after a restart of its server');
$node->safe_psql('postgres', 'BEGIN; SELECT raft_leave(); ROLLBACK; SELECT raft_start()');
ok( $cluster->on_leader('INSERT INTO later_creator VALUES (1)'),
	'a node runs again after its raft_leave() was rolled back');

done_testing();
