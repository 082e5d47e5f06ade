# The tasks in doc/, as printed, from setting a group up to uninstalling it.  Tasks that need a
# disaster first are executed by the scripts that cause it.  No block may be left out.
# The servers replicate all their databases, and have two.

use strict;
use warnings;

use File::Basename qw(dirname);
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDatabases;
use RaftDirectory;
use RaftManual;
use RaftShorthand qw(run);
use Test::More;

my %settings = (
	'shared_preload_libraries'   => '',
	'raft_pg.local_databases'    => 'off',
	'raft_pg.election_timeout'   => '1s',
	'raft_pg.heartbeat_interval' => '200ms',
	'raft_pg.max_log_size'       => '4MB');
my $cluster = RaftCluster->new(spares => [qw(d w)], settings => \%settings);

sub perform { return RaftManual::perform($cluster, @_); }
sub voters  { return RaftDatabases::wait_servers($cluster, @_); }
sub balance { return run($_[0], 'SELECT balance FROM account WHERE id = 1'); }

sub second { return run($_[0], 'TABLE item', 'second'); }

# Sets a new server up like the others, with this line for the members, and further settings.
sub set_up
{
	my ($name, $members, $extra) = @_;

	$cluster->node($name)->start;
	perform(
		'Start three servers from settings',
		steps          => [ 1, 2 ],
		'every server' => $name,
		adapt          => sub { $_[1] =~ s/^raft_pg.members.*/$members\n$extra/mr });
	return $name;
}

# Lists these members on the running nodes, and returns the line of postgresql.conf.
sub list
{
	my $line = sprintf q{raft_pg.members = '%s'}, join ', ',
	  map { "$_=127.0.0.1:" . $cluster->node($_)->port } @_;

	perform('Add a server', steps => [1], adapt => sub { $line });
	return $line;
}

# --- setup.md ---

perform('Build and install', 'every server' => 'a');
ok(-s $RaftManual::installed . (run_command([qw(pg_config --pkglibdir)]))[0] . '/raft_pg.so',
	'the library is installed');

$cluster->start_servers;
perform('Start three servers from settings', steps => [ 1, 2 ]);
ok(RaftManual::wait_voters($cluster, qw(a b c)), 'three servers start from settings');
like(
	(perform('Start three servers from settings', steps => [3]))[0],
	qr/^running\|follower\|[abc]\|$/,
	"the manual's query shows a follower that knows its leader");
run($cluster->wait_leader, 'CREATE DATABASE second');
voters(qw(a b c));
run($cluster->wait_leader, 'CREATE TABLE item AS SELECT 7 AS id', 'second');
my $as_member = 'host=127.0.0.1 dbname=postgres user=raft port=' . $cluster->node('a')->port;
like(
	(run_command([ 'psql', '-Xw', '-c', '', "$as_member password=wrong" ]))[1],
	qr/password authentication failed/,
	'the members need their password');

# --- applications.md ---

# Prints how many attempts each of four transactions takes, or its error.
my $application = <<'END';
if not hasattr(uuid, "uuid7"):  # psycopg is Debian's, and so is its Python
    uuid.uuid7 = lambda: uuid.UUID(f"{time.time_ns() // 10**6:012x}7{uuid.uuid4().hex[13:]}")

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
	'{1,2,3,4,5}', "the manual's retry loop commits each transaction once");
is((perform('Read current data on a follower'))[1],
	110, "the manual's way to read on a follower shows current data");
perform('React to a change of leader');
$cluster->make_leader('a');
perform('Connect to any server', steps => [1]);
$cluster->wait_for($_, q{SELECT current_setting('raft_pg.relay_roles') <> ''})
  foreach $cluster->names;
is_deeply(
	[ perform('Connect to any server', steps => [ 2, 3 ]) ],
	[ map { $cluster->node($_)->port } qw(a b) ],
	'the connection strings of a follower lead to the leader, and to the node itself');
perform('Perform a switchover');
is($cluster->wait_leader, 'b', "the manual's switchover makes the named node the leader");
perform('Prefer a server as leader', 'that server' => 'b');

# --- monitoring.md and troubleshooting.md ---

like((perform('Watch a group'))[1], qr/^b\|leader\|running/m, 'the monitor sees the leader');
is((perform('Check that a failover is safe'))[0],
	'', "the manual's check finds nothing that a failover would lose");
is((perform('Compare the servers'))[0],
	'', "the manual's comparison of the nodes finds no difference");

perform('Set an apply function');
$cluster->catch_up;
like(run('c', 'SET raft_pg.local_writes = on; DELETE FROM shop.orders RETURNING what'),
	qr/apples/, 'a command is applied');
like(
	(perform('Repair a node', 'that server' => 'c'))[0],
	qr/^postgres\|rows of shop.orders\|c\|/,
	"the manual's query finds the node that differs");
is(run('c', 'SELECT count(*) FROM shop.orders'),
	1, "a node that differs has the rows after the manual's repair");

run('b', q{SELECT raft_propose_async(repeat('[', 100000))});
$cluster->wait_for($_, 'SELECT apply_error_index IS NOT NULL FROM pg_stat_raft')
  foreach $cluster->names;
my @skip = perform('Skip a command', 'any server' => 'c', 'the same server' => 'c');
like($skip[0], qr/stack depth/, 'a command stops the appliers');
like($skip[2], qr/\|57000\|/,   "the manual's steps skip a command that stops the appliers");
ok($cluster->catch_up, 'all nodes continue');

# --- operations.md and upgrade.md ---

perform('Let a member be away for longer');
set_up('d', list(qw(a b c d)), '');
ok(voters(qw(a b c d)), 'a fourth server votes in both databases');
perform('Add a server', steps => [3], 'the new server' => 'd');
is(balance('d') . ' ' . second('d'), '90 7', 'a fourth server has the rows of both databases');
perform('Allow new servers to join');

my $moved = $cluster->node('d');
$moved->stop;
RaftDirectory::replace($moved, RaftDirectory::copy($moved->data_dir, $moved->data_dir . '.moved'));
$moved->start;
ok($cluster->wait_for('d', q{SELECT state = 'failed' FROM raft_state()}, dbname => $_),
	"a moved directory does not start its node in $_")
  foreach qw(postgres second);
like((perform('Wait for all members', 'any server' => 'a'))[0],
	qr/\Apostgres\|d\|error\|failed\|.*\Z/, 'the wait for all members shows a server that has failed, once');
perform('Move a data directory', 'that server' => 'd');
ok(voters(qw(a b c d)),
	'a moved server is a member in both databases once its identity is confirmed');
$cluster->eventually('the wait for all members ends when they run again',
	sub { (perform('Wait for all members', 'any server' => 'a'))[0] eq '' });
like((perform('Upgrade raft_pg or a minor version', 'that server' => 'd'))[0],
	qr/^b\|\d+$/m, "the manual's query shows the protocol that all members speak");
perform('Upgrade the C library or ICU');
perform('Leave the group', 'that server' => 'd');
ok(voters(qw(a b c)), 'a server leaves the groups of both databases');
$moved->stop;

my $standby = $cluster->{nodes}{f} = PostgreSQL::Test::Cluster->new('f');
list(qw(a b c f));
$cluster->node('c')->backup('copy');
$standby->init_from_backup($cluster->node('c'), 'copy');
$standby->append_conf('postgresql.conf', "raft_pg.node = 'f'\nlisten_addresses = '127.0.0.1'");
$standby->set_standby_mode;
$standby->start;
perform('Add a server from a base backup', 'the new server' => 'f');
ok(voters(qw(a b c f)), 'a base backup joins with both databases');

perform('Remove a server');
ok(voters(qw(a b f)), 'c is removed from both groups');
perform('Leave the group', 'that server' => $_) foreach qw(c f);
$cluster->node($_)->stop foreach qw(c f);
voters(qw(a b));
perform('Add a witness', 'the new server' => set_up('w', list(qw(a b w)), q{raft_pg.node = ''}));
ok(voters(qw(a b w)), 'w is a witness for both databases');

# --- backup-restore.md ---

my $dump = dirname($RaftManual::installed) . '/postgres.dump';
system_or_bail('pg_dump', '-Fc', '-f', $dump, $cluster->node('a')->connstr('postgres'));
$cluster->make_leader('b');
voters(qw(a b w));
run('b', 'CREATE ROLE maiden; ALTER ROLE maiden RENAME TO married');    # leaves a label to remove
run('b', 'UPDATE account SET balance = 1');
perform('Restore into a running group');
is(balance('b'), 90, 'a dump is restored into the running group');

# --- uninstall.md ---

perform('Leave the group',           'that server'  => $_) foreach qw(w a);
perform('Return to a single server', 'the leader' => 'b');
is(balance('b') . ' ' . second('b'), '90 7', 'both databases remain');
is($cluster->error('b', 'UPDATE account SET balance = balance', user => 'app_user'),
	'', 'the application can write without a restart');
foreach my $name (qw(a b w))
{
	my $node = $cluster->node($name);

	$node->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
	$node->restart;
	perform('Remove raft_pg', 'that server' => $name);
	my ($all) = run_command([ 'pg_dumpall', '-d', $node->connstr ]);
	is_deeply(
		[ grep { /raft|CREATE DATABASE/ } map { s/ WITH .*//r } split /\n/, $all ],
		['CREATE DATABASE second'],
		"a dump of $name has no trace of raft_pg");
	is_deeply([ glob $node->data_dir . '/{,*/}*raft*' ],
		[], "the data directory of $name has no file of raft_pg");
}

is_deeply([ RaftManual::not_executed() ], [], 'each block of the task pages is executed');

done_testing();
