# The tasks in doc/, as printed, from setting a group up to uninstalling it.  Tasks that need a
# disaster first are executed by the scripts that cause it.  No block may be left out.
#
# In the long form the members' password has the usual number of iterations; see RaftManual.

use strict;
use warnings;

use File::Basename qw(dirname);
use FindBin;
use lib "$FindBin::RealBin/lib";
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDirectory;
use RaftManual;
use Test::More;

my %settings = (
	'shared_preload_libraries'   => '',
	'raft_pg.election_timeout'   => '1s',
	'raft_pg.heartbeat_interval' => '200ms',
	'raft_pg.max_log_size'       => '4MB');
my $cluster = RaftCluster->new(spares => [qw(d e w)], settings => \%settings);

sub run     { return $cluster->node($_[0])->safe_psql($_[2] // 'postgres', $_[1]); }
sub perform { return RaftManual::perform($cluster, @_); }
sub voters  { return RaftManual::wait_voters($cluster, @_); }
sub balance { return run($_[0], 'SELECT balance FROM account WHERE id = 1'); }

sub comes_true
{
	my ($name, $sql) = @_;
	return $cluster->wait_until($sql, sub { ($cluster->value($name, $sql) // '') eq 't' });
}

# Starts a server that has the members' role, and no database yet.
sub new_server
{
	my ($name) = @_;

	perform('Add a node', steps => [1], 'the new server' => $name);
	is(run($name, 'SHOW transaction_read_only'), 'on', "$name is read-only from its first start");
	run($name, 'DROP DATABASE postgres', 'template1');
	perform('Form a group of three', steps => [ 2, 3 ], 'every server' => $name);
	run($name, 'DROP DATABASE postgres (FORCE)', 'template1');
	return $name;
}

# --- setup.md ---

perform('Build and install', 'every server' => 'a');
ok(-s $RaftManual::installed . (run_command([qw(pg_config --pkglibdir)]))[0] . '/raft_pg.so',
	'the library is installed');

$cluster->start_servers;
run($_, 'DROP DATABASE postgres', 'template1') foreach $cluster->names;
like((perform('Form a group of three'))[2], qr/^a\|.*\nb\|.*\nc\|/, 'the group has three members');
my $as_member = 'host=127.0.0.1 dbname=postgres user=raft port=' . $cluster->node('a')->port;
like(
	(run_command([ 'psql', '-Xw', '-c', '', "$as_member password=wrong" ]))[1],
	qr/password authentication failed/,
	'which need their password');

# --- applications.md ---

# Prints how many attempts each of four transactions takes, or its error.
my $application = <<'END';
def attempts(key, balance, accident=lambda connection: None):
    made = []
    def work(connection):
        made.append(key)
        connection.execute("INSERT INTO account VALUES (%s, %s)", [key, balance])
        if len(made) == 1:
            accident(connection)
    try:
        transaction(work)
    except psycopg.Error as error:
        return error.sqlstate
    return len(made)

def lose_connection(connection):
    connection.execute("SELECT pg_terminate_backend(pg_backend_pid())")

def lose_answer(connection):
    connection.commit()
    lose_connection(connection)

print(attempts(3, 1), attempts(4, 1, lose_connection), attempts(5, 1, lose_answer),
      attempts(6, -1))
END

perform('Create the role and the tables');
my @found = perform('Find the leader');
is( $found[0],
	$cluster->node($cluster->wait_leader)->port,
	'the connection string leads to the leader');
is($found[1], 'off', 'the leader passes the health check');
my @once = perform('Commit exactly once', python => $application);
is($once[1], 'committed',   'a follower knows the outcome');
is($once[2], '1 2 1 23514', 'the loop repeats only what is lost, and could succeed');
is(run($cluster->wait_leader, 'SELECT array_agg(id ORDER BY id) FROM account'),
	'{1,2,3,4,5}', 'and commits it');
is((perform('Read current data on a follower'))[1], 110, 'and reads the result');
perform('React to a change of leader');
$cluster->make_leader('a');
perform('Connect to any node', steps => [1]);
comes_true($_, q{SELECT current_setting('raft_pg.relay') <> ''}) foreach $cluster->names;
is_deeply(
	[ perform('Connect to any node', steps => [ 2, 3 ]) ],
	[ map { $cluster->node($_)->port } qw(a b) ],
	'the connection strings of a follower lead to the leader, and to the node itself');
perform('Hand over the leadership');
is($cluster->wait_leader, 'b', 'b takes over');
perform('Prefer a server as leader', 'that node' => 'b');

# --- monitoring.md and troubleshooting.md ---

like((perform('Watch a group'))[1], qr/^b\|leader\|running/m, 'the monitor sees the leader');
is((perform('Check that a failover is safe'))[0], '', 'nothing that a failover would lose');
is((perform('Compare the nodes'))[0],             '', 'and no difference');

perform('Set an apply function');
$cluster->catch_up;
like(run('c', 'SET raft_pg.local_writes = on; DELETE FROM shop.orders RETURNING what'),
	qr/apples/, 'a command is applied');
like((perform('Repair a node', 'that node' => 'c'))[0], qr/^rows of shop.orders\|c\|/, 'c differs');
is(run('c', 'SELECT count(*) FROM shop.orders'), 1, 'until it is repaired');

run('b', q{SELECT raft_propose_async(repeat('[', 100000))});
comes_true($_, 'SELECT apply_error_index IS NOT NULL FROM pg_stat_raft') foreach $cluster->names;
my @skip = perform('Skip a command', 'any node' => 'c', 'the same node' => 'c');
like($skip[0], qr/stack depth/, 'a command stops the appliers');
like($skip[2], qr/\|57000\|/,   'and is skipped');
ok($cluster->catch_up, 'all nodes continue');

# --- operations.md and upgrade.md ---

perform('Let a member be away for longer');
like((perform('Replace a node'))[0], qr/^c\|follower\|running/m, 'a majority is running');
perform('Allow new servers to join');
perform('Add a node', steps => [ 3, 4 ], 'the new server' => new_server('d'));
ok(voters(qw(a b c d)), 'd votes');
is(balance('d'), 90, 'and has the rows');
perform('Change an address');

foreach my $task ('Move a data directory', 'Upgrade to another major version')
{
	my $node = $cluster->node('d');

	$node->stop;
	RaftDirectory::replace($node, RaftDirectory::copy($node->data_dir, $node->data_dir . $task));
	$node->start;
	ok(comes_true('d', q{SELECT state = 'failed' FROM raft_state()}), 'a clone does not start');
	perform($task, 'that node' => 'd');
	ok($cluster->catch_up, 'until it is confirmed');
}
like((perform('Restart the servers'))[0], qr/^d\|running$/m, 'it runs again');
like((perform('Upgrade raft_pg or a minor version', 'that node' => 'd'))[0],
	qr/^b\|\d+$/m, 'with a common protocol');

$cluster->node('c')->backup('copy');
my $standby = $cluster->{nodes}{f} = PostgreSQL::Test::Cluster->new('f');
$standby->init_from_backup($cluster->node('c'), 'copy');
$standby->set_standby_mode;
$standby->start;
perform('Add a node from a base backup', 'the new server' => 'f');
ok(voters(qw(a b c d f)), 'a base backup joins');

perform('Change several members at once', steps => [2], 'each new server' => new_server('e'));
comes_true('b', q{SELECT change IS NULL FROM raft.members WHERE node = 'e'});
perform('Change several members at once', steps => [3]);
ok(voters(qw(a c e)), 'e replaces b, d and f');
$standby->stop;
perform('Remove a node');
ok(voters(qw(a e)), 'c is removed');
perform('Add a witness', 'the new server' => new_server('w'));
ok(comes_true('a', q{SELECT change IS NULL FROM raft.members WHERE role = 'witness'}),
	'w is a witness');

# --- uninstall.md, then existing-database.md with what remains ---

perform('Leave the group',           'that node'  => $_) foreach qw(w e);
perform('Return to a single server', 'the leader' => 'a');
is(balance('a'), 90, 'a plain database remains');
is(RaftManual::error($cluster, 'a', 'UPDATE account SET balance = balance', user => 'app_user'),
	'', 'which the application can write without a restart');
run('a', q{DROP ROLE raft; ALTER ROLE app_user PASSWORD 'kept'});
run($_, 'DROP DATABASE postgres (FORCE); DROP ROLE raft', 'template1') foreach qw(e w);
perform(
	'From one server to three',
	'the existing server' => 'a',
	'each new server'     => sub { qw(e w) },
	'every server'        => sub { qw(a e w) });
ok(voters(qw(a e w)), 'two empty servers join the existing database');
is(balance('w'), 90, 'and get its rows');
my $verifier = q{SELECT rolpassword FROM pg_authid WHERE rolname = 'app_user'};
is(run('w', $verifier), run('a', $verifier), 'and its passwords');

# --- backup-restore.md ---

my $dump = dirname($RaftManual::installed) . '/postgres.dump';
system_or_bail('pg_dump', '-Fc', '-f', $dump, $cluster->node('e')->connstr('postgres'));
run($_, 'SELECT raft_leave()') foreach qw(w e a);
run('a', 'DROP DATABASE postgres (FORCE)', 'template1');
system_or_bail('pg_restore', '--create', '-d', $cluster->node('a')->connstr('template1'), $dump);
perform('Restore a dump', 'that server' => 'a');
is(RaftManual::error($cluster, 'a', 'UPDATE account SET balance = 1', user => 'app_user'),
	'', 'the application writes to the restored dump');
run('a', 'SELECT raft_barrier()');
perform('Restore into a running group', 'the leader' => 'a');
is(balance('a'), 90, 'which can be restored once more');

# --- setup.md and operations.md once more, with servers that start from settings ---

$cluster->node($_)->stop foreach grep { $cluster->node($_)->{_pid} } qw(a b c d e w);
$cluster = RaftCluster->new(prefix => 'listed_', spares => ['d'], settings => \%settings);
$cluster->node($_)->start foreach qw(a b c d);
perform(
	'Start three servers from settings',
	steps          => [1],
	'every server' => sub { qw(a b c d) });
perform('Start three servers from settings', steps => [2]);
ok(voters(qw(a b c)), 'three servers start from settings');
like((perform('Start three servers from settings', steps => [3]))[0], qr/\|leader\|/, 'one leads');
perform('Start three servers from settings', steps => [2], 'every server' => 'd');
perform('Add a node by settings', 'every node' => sub { qw(a b c d) });
ok(voters(qw(a b c d)), 'and a fourth joins');

is_deeply([ RaftManual::not_executed() ], [], 'each block of the task pages is executed');

done_testing();
