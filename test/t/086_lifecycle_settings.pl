# Settings: contradictory values are adjusted with a warning; the size of shared memory is as
# documented; a group that the settings leave no room for fails with an error that says
# why; there are warnings about fsync = off and about a low limit on processes.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => ['a'],
	settings => {
		'raft_pg.ring_size'        => '2MB',
		'raft_pg.max_command_size' => '1MB',
		'raft_pg.max_members'      => 3,
		'raft_pg.max_groups'       => 4,
		'fsync'                    => 'off' });
my $node = $cluster->node('a');
$cluster->start_servers;
$cluster->create_state;

# --- sizes ---

like(
	slurp_file($node->logfile),
	qr/WARNING:  "raft_pg.max_command_size" \(1024 kB\) is lowered to \d+ kB/,
	'a raft_pg.max_command_size that does not fit the ring is lowered, with a warning');
$node->safe_psql('postgres', 'SELECT raft_start()');
ok($cluster->wait_state('a', role => 'leader'), 'the group runs');
ok($cluster->value('a', q{SELECT raft_propose(repeat('x', 150 * 1024))}),
	'a command within the lowered size is accepted');
is($cluster->client('a')->query(q{SELECT raft_propose(repeat('x', 1024 * 1024))})->{error}{C},
	'54000', 'a command beyond the lowered size is refused');
is( $cluster->client('a')->query(
		q{SELECT set_config(name, 'on', false) FROM pg_settings
		WHERE name IN ('force_parallel_mode', 'debug_parallel_query');
		SELECT count(*) FROM pg_extension}
	)->{error},
	undef,
	'queries can have parallel workers');
like(
	slurp_file($node->logfile),
	qr/WARNING: .*Raft node "node1" is running with fsync off/,
	'fsync = off is warned of');

my $bytes =
  $cluster->value('a', q{SELECT allocated_size FROM pg_shmem_allocations WHERE name = 'raft_pg'});
my $rings = 4 * (2048 + 3 * 512) * 1024;
cmp_ok($bytes, '>', $rings, 'shared memory has the rings and inboxes');
cmp_ok(
	$bytes, '<',
	$rings + 4 * 2 * 1024 * 1024,
	'a group needs less than 2 MB of shared memory beside its rings and inboxes');

# --- members ---

$node->safe_psql('postgres', 'DROP EXTENSION raft_pg');
$node->safe_psql('postgres', 'CREATE EXTENSION raft_pg');
my %members = map { $_ => 'host=' . $node->host . " port=1 dbname=$_" } qw(a b c d);
my $json    = sub {
	'{' . join(', ', map { qq{"$_": "$members{$_}"} } @_) . '}';
};
my $error =
  $cluster->client('a')->query(q{SELECT raft_start('a', '} . $json->(qw(a b c d)) . q{')})->{error};
is($error->{C}, '53400', 'more members than the server is set up for are refused');
like($error->{H}, qr/raft_pg.max_members/,
	'the hint for too many members names raft_pg.max_members');

# The members are three databases of this server.
$members{$_} = $node->connstr($_ eq 'a' ? 'postgres' : $_) =~ s/'//gr foreach qw(a b c);
foreach my $name (qw(b c))
{
	$node->safe_psql('postgres', "CREATE DATABASE $name");
	$node->safe_psql($name,      'CREATE EXTENSION raft_pg');
}
$node->safe_psql($_ eq 'a' ? 'postgres' : $_,
	"SELECT raft_start('$_', '" . $json->(qw(a b c)) . "')")
  foreach qw(a b c);
ok($cluster->wait_state('a', state => 'running'),
	'a group with as many members as raft_pg.max_members starts');
$node->append_conf('postgresql.conf', 'raft_pg.max_members = 2');
$node->restart;
ok( $cluster->wait_state('a', state => 'failed'),
	'a group of three fails with raft_pg.max_members = 2');
like(
	$cluster->state('a')->{reason},
	qr/has 3 members, but this server allows only 2/,
	'a group with more members than the server allows says so');
$node->append_conf('postgresql.conf', 'raft_pg.max_members = 3');
$node->restart;
ok($cluster->wait_state('a', state => 'running'),
	'a group of three runs again with raft_pg.max_members = 3');

# --- processes ---

# Returns what the server logs under a limit on processes.  In single-user mode, it needs only one.
sub log_with_limit
{
	my ($limit) = @_;
	my @server = ('postgres', '--single', '-D', $node->data_dir, 'template1');

	IPC::Run::run([ 'prlimit', "--nproc=$limit:", @server ], \'', \my $output, \my $log);
	return $log;
}

$node->stop;
like(
	log_with_limit(23),
	qr/WARNING: .*too few processes.*\n.*4 groups need about 24 processes .* the limit is 23/,
	'the server warns if the operating system allows too few processes for raft_pg.max_groups');
unlike(log_with_limit(24), qr/too few processes|FATAL/, 'a sufficient limit causes no warning');

done_testing();
