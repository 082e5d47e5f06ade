# raft_start(), raft_join() and a change of archive_mode let no two members share an archive.
#
# Not the README's set-up, because these servers have no list of members.

use strict;
use warnings;

use RaftCluster;
use RaftShorthand qw(run error configure);
use Test::More;

my $command = 'test -f %p';
my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => ['c'],
	settings => { archive_command => $command });

sub same_as { return qr/^55000 node "$_[0]" has the same "archive_command"/; }

sub restart_with
{
	my ($name, $line) = @_;

	$cluster->node($name)->append_conf('postgresql.conf', $line);
	return $cluster->node($name)->restart;
}

$cluster->start_servers;
$cluster->create_state;
$cluster->start_groups('a');
restart_with('b', 'archive_mode = on');
like(error('b', 'SELECT ' . $cluster->start_call('b')),
	same_as('a'), 'raft_start() refuses the command of another initial member');
restart_with('b', 'archive_mode = off');
$cluster->start_groups('b');
my $leader = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);
ok($leader, 'equal commands do not matter while no server archives');

like(error($leader, q{SELECT raft_alter_system('archive_mode', 'on')}),
	same_as($follower), 'raft_alter_system() does not turn a shared archive on');
like(error($follower, 'ALTER SYSTEM SET archive_mode = always'),
	same_as($leader), 'ALTER SYSTEM does not turn a shared archive on');
is(error($follower, 'ALTER SYSTEM SET archive_mode = off'), '', 'archiving can be turned off');
like(error($leader, "SELECT raft_alter_system('archive_command', 'test -s %p')"),
	qr/^55P02 /, 'raft_alter_system() gives no command to all servers');

run($leader, "ALTER SYSTEM SET archive_command = '$command # leader'; SELECT pg_reload_conf()");
is(error($leader, q{SELECT raft_alter_system('archive_mode', 'on')}),
	'', 'raft_alter_system() turns archives on that differ');

$cluster->node('c')->append_conf('postgresql.conf', 'archive_mode = on');
$cluster->start_spares('c');
like(error('c', $cluster->join_statement('c', $leader)),
	same_as($follower), 'raft_join() refuses the command of a member that the call does not name');
is(run($leader, 'SELECT count(*) FROM raft.members'), 2, 'the refusal leaves no member behind');
configure(c => archive_command => "$command # node c");
is(error('c', $cluster->join_statement('c', $leader)), '', 'raft_join() accepts a marked command');

done_testing();
