# raft_pg.max_groups alone makes room for that many groups, and clients still get all their connections and
# workers.  Reloads, crashes and physical standbys cope with what raft_pg adds to these limits.
#
# The long form has five servers instead of two.

use strict;
use warnings;

use PostgreSQL::Test::Cluster;
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	nodes        => [ 'a' .. ($ENV{RAFT_LONG} ? 'e' : 'b') ],
	no_observers => 1,
	settings     => {
		'fsync'                    => 'off',
		'log_min_messages'         => 'warning',
		'max_connections'          => 15,
		'raft_pg.max_groups'       => 9,
		'raft_pg.election_timeout' => '4s' });
my $node      = $cluster->node('a');
my @databases = ('postgres', map { "db$_" } 1 .. 8);
my $streams   = @databases * $cluster->others('a');

$cluster->start_servers;
foreach my $name ($cluster->names)
{
	$cluster->value($name, 'CREATE EXTENSION raft_pg', dbname => $_) foreach qw(postgres template1);
	$cluster->value($name, "CREATE DATABASE db$_ STRATEGY file_copy") foreach 1 .. 9;
}
foreach my $database (@databases)
{
	my $members = $cluster->members =~ s/dbname=postgres/dbname=$database/gr;

	$cluster->value($_, "SELECT raft_start('$_', '$members')", dbname => $database)
	  foreach $cluster->names;
}

sub all_work
{
	foreach my $database (@databases)
	{
		$cluster->wait_for('a', q{SELECT raft_barrier('1 s')}, dbname => $database)
		  or return 0;
	}
	return 1;
}

ok(all_work(), 'nine groups run with the default number of workers') or die;
like($cluster->client('a', dbname => 'db9')->query('SELECT raft_start()')->{error}{H},
	qr/"raft_pg.max_groups"/, 'the error for a tenth group names the setting');
$cluster->define('CREATE ROLE app LOGIN');

# --- what is left for clients ---

my $admin = $cluster->client('a');
my @clients;

sub has_processes
{
	my ($n, $condition) = @_;
	return $cluster->wait_until("$n processes with $condition",
		sub { $admin->value("SELECT count(*) FROM pg_stat_activity WHERE $condition") == $n });
}

# Connects until that fails, and returns the number of sessions that clients have then.
sub fill
{
	has_processes(1 + @clients,
		q{backend_type = 'client backend' AND application_name !~ '^raft_pg: '});
	while (my $client = $cluster->client('a', @_)) { push @clients, $client; }
	return 1 + @clients;
}

is(fill(user => 'app'), 12, 'ordinary roles get max_connections, less those for superusers');
is(fill(),              15, 'superusers get the rest of max_connections, and no more');
foreach my $client (@clients[ 0 .. 7 ])
{
	$client->value(
		q{SELECT set_config(name, 'on', false) FROM pg_settings
		WHERE name IN ('force_parallel_mode', 'debug_parallel_query')});
	$client->send_query('SELECT pg_sleep(3600)');
}
ok(has_processes(8, q{backend_type = 'parallel worker'}), 'clients get all their parallel workers');
$cluster->node('b')->restart;
ok( has_processes($streams, q{application_name ~ '^raft_pg: '}),
	'the members of all groups reconnect to a server that is full of clients');

# --- the settings ---

# Changes a setting, reloads, and returns both limits with their pending_restart.
sub limits_after
{
	my $loaded = $admin->value('SELECT pg_conf_load_time()');

	$admin->value($_) foreach "ALTER SYSTEM SET $_[0]", 'SELECT pg_reload_conf()';
	$cluster->wait_until('the reload',
		sub { $admin->value('SELECT pg_conf_load_time()') ne $loaded });
	return $admin->value(
		q{SELECT string_agg(setting || ' ' || pending_restart, ', ' ORDER BY name) FROM pg_settings
		WHERE name IN ('max_connections', 'max_worker_processes')});
}

is( limits_after('max_worker_processes = 8'),
	'15 false, 8 false',
	'pg_settings shows the configured limits, and a reload asks for no restart');
is(limits_after('max_connections = 16'), '15 true, 8 false', 'a changed limit awaits a restart');

my $offset = -s $node->logfile;
kill 'KILL', $admin->value('SELECT pg_backend_pid()');
$node->wait_for_log(qr/ready to accept connections/, $offset);
ok(all_work(), 'all groups and clients return after a crash of a full server');

# --- physical standbys ---

# The first restart ends the sessions that fill the server.  A build without libmicrohttpd refuses the setting.
$node->restart;
$node->psql(postgres => q{ALTER SYSTEM SET raft_pg.http_listen = '127.0.0.1:1'});
$node->restart;
$node->stop;
$node->backup_fs_cold('copy');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'copy');
$standby->set_standby_mode;
$standby->append_conf('postgresql.auto.conf', "raft_pg.http_listen = ''");
ok($standby->start(fail_ok => 1), 'a standby starts with the settings of its source, except for those of HTTP');
$standby->stop;
$standby->append_conf('postgresql.auto.conf',
	"shared_preload_libraries = ''\nmax_connections = 97\nmax_worker_processes = 121");
ok($standby->start(fail_ok => 1), 'a standby without raft_pg starts with the sums of the manual');

done_testing();
