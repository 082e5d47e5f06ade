# raft_alter_system() changes a setting on all servers, and raft_check() in the main database covers
# all groups.  The members' role is no superuser.

use strict;
use warnings;

use JSON::XS ();
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftInjection;
use RaftManual;
use RaftShorthand qw(run error);
use Test::More;

my $cluster = RaftCluster->new(
	spares   => ['d'],
	settings => {
		'fsync'                    => 'off',
		'wal_level'                => 'logical',
		'archive_mode'             => 'on',
		'archive_command'          => 'true',
		'raft_pg.election_timeout' => '4s' });
my $leader = RaftManual::start($cluster);
my ($odd, $third) = $cluster->others($leader);
my @all = $cluster->names;

sub set { return run($leader, "SELECT raft_alter_system($_[0])"); }

# Passes once new sessions on these nodes have this value of a setting.
sub have
{
	my ($nodes, $name, $value, $property) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return $cluster->becomes($nodes, "SELECT current_setting('$name', true)", $value, $property);
}

# Passes once the findings are exactly these.  Options: on (a node), and those of a client.
sub reports
{
	my ($findings, $property, %options) = @_;
	my $name = delete $options{on} // $leader;
	my $query =
	  q{SELECT coalesce(string_agg(concat_ws(' ', database, node, problem, object), '; '), '')
		FROM raft_check() WHERE detail <> '' AND remedy <> ''};
	my $found;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->wait_until(
		$property,
		sub {
			($found = $cluster->value($name, $query, user => 'monitor', %options) // '?') eq
			  $findings;
		});
	return is($found, $findings, $property);
}

sub each_of
{
	my $finding = shift;
	return join '; ', map { "$_ $finding" } sort @_;
}

$cluster->define(
	q{CREATE ROLE monitor LOGIN IN ROLE pg_monitor;
	GRANT pg_read_all_data, pg_write_all_data TO app; ALTER DATABASE postgres OWNER TO app;
	GRANT EXECUTE ON FUNCTION raft_alter_system, raft_check TO app});

# --- raft_alter_system() ---

RaftManual::perform($cluster, 'Change a setting on all servers');
have(\@all, 'work_mem', '16MB', 'one call changes a setting on all servers');
foreach (
	[ 'search_path',               '"$user", Public, "a, B"' ],
	[ 'session_preload_libraries', 'plpgsql, $libdir/plpgsql' ],
	[ 'session_preload_libraries', '' ],
	[ 'DateStyle',                 'ISO, DMY' ],
	[ 'app.text',                  q{it's \\ # } . 'long' x 1000 ])
{
	set("'$_->[0]', \$v\$$_->[1]\$v\$");
	have(\@all, @$_, "a value of $_->[0] arrives as it was written");
}

my $stored = run($leader, 'TABLE raft.settings');
foreach (
	[ 22023,   q{'work_mem', 'much'} ],
	[ 22023,   q{'max_connections', '0'} ],
	[ 22023,   q{'shared_buffers', '7TB'} ],
	[ 22023,   q{'max_connections', '2'} ],
	[ 22023,   q{'superuser_reserved_connections', '60'} ],
	[ 22023,   q{'max_wal_size', '16MB'} ],
	[ 22023,   q{'ssl', 'on'} ],
	[ 22023,   q{'raft_pg.max_members', '2'} ],
	[ 22023,   q{'app.text', E'a\nb'} ],
	[ 22023,   q{'Shared_Preload_Libraries', 'plpgsql'} ],
	[ 22023,   q{'shared_preload_libraries', NULL} ],
	[ 22023,   q{'shared_preload_libraries', 'raft_pg, missing'} ],
	[ 22023,   q{'shared_preload_libraries', '/nowhere/raft_pg'} ],
	[ 22023,   q{'session_preload_libraries', 'missing'} ],
	[ 42704,   q{'work_memory', '1MB'} ],
	[ 42704,   q{'work_memory', NULL} ],
	[ 42602,   q{'raft_pg.typo', '1'} ],
	[ '55P02', q{'block_size', '8192'} ],
	[ '55P02', q{'transaction_read_only', 'on'} ],
	[ '55P02', q{'PORT', '1'} ],
	[ '55P02', q{'raft_pg.members', 'a'} ],
	[ '55P02', q{'raft_pg.local_writes', 'on'} ],
	[ '55P02', q{'a.b.c', '1'} ])
{
	like(error($leader, "SELECT raft_alter_system($_->[1])"),
		qr/^$_->[0]/, "raft_alter_system($_->[1]) is refused");
}

my $call = q{SELECT raft_alter_system('work_mem', '1MB')};
like(error($odd,    $call), qr/^25006/, 'a follower refuses to change a setting');
like(error($leader, "SET raft_pg.local_writes = on; $call"),
	qr/^55000/, 'a session with local writes cannot change a setting');
like(error($leader, $_, user => 'app'),
	qr/^42501/, "the database's owner with pg_write_all_data cannot $_")
  foreach $call, q{INSERT INTO raft.settings VALUES ('fsync', 'off', 'x')},
  q{UPDATE raft.settings SET id = 'x'},
  'DELETE FROM raft.settings', 'TRUNCATE raft.settings', 'LOCK raft.settings';
like(error($leader, 'TABLE raft.settings', user => 'app'),
	qr/^42501/, 'pg_read_all_data does not see the values');
like(error($leader, 'SELECT raft.witness_settings()', user => 'monitor'),
	qr/^42501/, 'pg_monitor cannot ask for the values as a witness does');
run($leader, "BEGIN; $call; ROLLBACK");
$cluster->catch_up;
is(run($odd, 'TABLE raft.settings'), $stored, 'refused and rolled-back calls store nothing');
run($leader,
	"BEGIN; SAVEPOINT s; $call; ROLLBACK TO s; SELECT raft_alter_system('app.n', n::text) FROM generate_series(1, 2) n; COMMIT"
);
have(\@all, 'app.n',    2,      'the last call of a transaction counts');
have(\@all, 'work_mem', '16MB', 'a rolled-back call changes no server');

run($odd, q{ALTER SYSTEM SET work_mem = '5MB'});
$cluster->node($odd)->stop;
set(q{'DATESTYLE', NULL});
$cluster->start_again($odd);
have(\@all, 'datestyle', 'ISO, MDY', 'a reset reaches a server that was away');
reports("$odd setting work_mem", 'a later local ALTER SYSTEM survives a restart, and is reported');
set(q{'sort_mem', '16MB'});
have(\@all, 'work_mem', '16MB', 'a later call replaces a local ALTER SYSTEM');

my $library = 'base/only_some.so';    # in the data directory; no server starts with it
append_to_file($cluster->node($_)->data_dir . "/$library", '') foreach $leader, $third;
set(q{'shared_preload_libraries', 'raft_pg, base/only_some'});
set(q{'app.n', '3'});
have(\@all, 'app.n', 3, 'a server that rejects a value goes on applying');
reports(
	join(
		'; ',
		map {
				"$_ "
			  . ($_ eq $odd ? 'unapplied setting' : 'pending restart')
			  . ' shared_preload_libraries'
		} $odd,
		grep { $_ ne $odd } @all),
	'a rejected value and pending restarts are reported');
like(
	slurp_file($cluster->node($odd)->logfile),
	qr/could not apply the group's setting.*\n.*only_some/,
	'the server log says why a value was rejected');
append_to_file($cluster->node($odd)->data_dir . "/$library", '');
$cluster->node($odd)->reload;
reports(each_of('pending restart shared_preload_libraries', @all),
	'a reload retries a rejected value');
set(q{'shared_preload_libraries', 'raft_pg'});
set(q{'max_files_per_process', '900'});
reports(each_of('pending restart max_files_per_process', @all),
	'only a changed value needs a restart');
set(q{'max_files_per_process', NULL});
reports('', 'no restart is pending after the change was taken back');

my $injection = RaftInjection->new($cluster, $leader);
$injection->set('alter_system', 'wait');
set(q{'app.n', '4'});
$injection->kill_server('alter_system');
$injection->clear('alter_system');
$cluster->start_again($leader);
have(\@all, 'app.n', 4, 'a server that crashes between the commit and the file writes it later');
$cluster->make_leader($leader);

# --- servers that join later ---

$cluster->node('d')->start;
RaftManual::admit_members($cluster, 'd');
RaftManual::perform($cluster, 'Allow new servers to join');
foreach my $kind (qw(witness learner))
{
	run('d',
			"CREATE EXTENSION raft_pg; SELECT raft_join('$kind', kind => '$kind',"
		  . " join_to => '@{[ $cluster->conninfo($leader) ]}', conninfo => '@{[ $cluster->conninfo('d') ]}')"
	);
	if ($kind eq 'witness')
	{
		set(q{'raft_pg.drain_timeout', '6s'});
		reports('witness setting raft_pg.drain_timeout',
			"without '*', a witness does not have the changes, and those of raft_pg are reported");
	}
	else
	{
		have(['d'], 'app.n', 4, 'a server that joins later gets the settings with its snapshot');
	}
	run('d', 'SELECT raft_leave()');
}
SKIP:
{
	skip 'databases have no ICU rules', 1
	  if $cluster->node('d')->pg_version < 16 || !check_pg_config('#define USE_ICU 1');
	my %at = map { $_ => $cluster->node('d')->connstr($_) } qw(x X);

	foreach my $letter (keys %at)
	{
		run('d', qq{CREATE DATABASE "$letter" TEMPLATE template0 ENCODING utf8
			LOCALE_PROVIDER icu ICU_LOCALE 'en' ICU_RULES '&a < $letter'});
		run('d', 'CREATE EXTENSION raft_pg', $letter);
	}
	run('d', q{SELECT raft_start('one'); SELECT raft_barrier()}, 'x');
	like(
		error(
			'd',
			"SELECT raft_join('two', \$\$$at{x}\$\$, conninfo => \$\$$at{X}\$\$)",
			dbname => 'X'),
		qr/^55000 .*not compatible/,
		'a database with other ICU rules cannot join');
}
$cluster->node('d')->stop;

# --- archives and slots ---

# ALTER SYSTEM would refuse another member's command.
sub archive { return RaftShorthand::configure($_[0], archive_command => $_[1]); }

archive($leader, 'true %p sesame');
archive($odd,    'true  %p  sesame');
reports(
	each_of('shared archive archive_command', $leader, $odd),
	'servers with the same archive_command are reported');
unlike(run($odd, 'SELECT raft.facts()'), qr/sesame/, 'archive_command stays on its server');
archive($odd, 'true %p other');
reports('', 'servers with different archives are not reported');
SKIP:
{
	skip 'slots cannot ask for failover', 1 if run($leader, 'SHOW server_version_num') < 170000;
	run($leader,
		q{SET raft_pg.backup_tool = on;    -- for a slot of this server
		SELECT pg_create_logical_replication_slot('cdc', 'pgoutput', failover => true)});
	reports("postgres $leader unsynchronized slot cdc",
		'a slot that asks for failover is reported');
	run($leader, q{SELECT pg_drop_replication_slot('cdc')});
}

# --- a second group ---

my $members = JSON::XS->new->encode(
	{ map { $_ => $cluster->conninfo($_) =~ s/dbname=postgres/dbname=billing/r } @all });

foreach my $name (@all)
{
	RaftManual::prepend_hba($cluster->node($name), "local billing raft trust\n");
	run($name, 'SELECT pg_reload_conf(); CREATE DATABASE billing', 'template1');
}
foreach my $name (@all)
{
	run($name,
		'CREATE EXTENSION raft_pg;'
		  . ($name eq $leader ? 'CREATE UNLOGGED TABLE cache AS SELECT 1;' : '')
		  . "SELECT raft_start('$name', '$members')",
		'billing');
}
my $cache = "billing $leader unlogged rows public.cache";

reports($cache, 'the main database reports the findings of another, with its name', on => $odd);
like(
	error($leader, $call, dbname => 'billing'),
	qr/^55000 .*main database/,
	'only the main database changes settings');
reports(
	'billing not checked',
	'a grant in the main database shows nothing of another',
	user => 'app');

run($odd, q{ALTER SYSTEM SET work_mem = '5MB'; SELECT pg_reload_conf()});
reports("$odd setting work_mem; $cache", 'a finding about a server is reported once');
$cluster->pause($odd);
reports("$odd unreachable; $cache",
	'a silent server is reported once, and all groups are still checked');
$cluster->resume($odd);
set(q{'work_mem', NULL});

# Only the checks read this view.
my $locker = $cluster->client($odd);
$locker->run('SET raft_pg.local_writes = on', 'BEGIN', 'LOCK pg_stat_archiver');
reports("$odd not checked; $cache",
	'a server whose checks take too long is not called unreachable');
$locker->close;

run($odd, q{ALTER SYSTEM SET pre_auth_delay = 3; SELECT pg_reload_conf()});
$cluster->wait_for($odd, q{SELECT current_setting('pre_auth_delay') = '3s'});
isnt($cluster->value($leader, "SELECT state FROM raft_cluster WHERE node = '$odd'") // 'unreachable',
	'unreachable', 'a server whose logins are slow is not called unreachable');
run($odd, q{ALTER SYSTEM RESET pre_auth_delay; SELECT pg_reload_conf()});

run($third, 'SELECT raft_stop()', 'billing');
reports(
	"billing $third not running; $cache",
	'a stopped node of another group is reported',
	on => $third);
$cluster->in_database(billing =>
	  sub { $cluster->on_leader('REVOKE CONNECT ON DATABASE billing FROM PUBLIC', $leader) });
reports('billing not checked', 'a caller without CONNECT learns nothing of a database');

# --- raft_verify() ---

$cluster->define('CREATE EXTENSION pg_surgery');
my $tids = run($odd, q{SELECT ARRAY[ctid] FROM raft.settings WHERE name = 'app.n'});
run($odd, "SET raft_pg.local_writes = on; SELECT heap_force_kill('raft.settings', '$tids')");
$cluster->becomes(
	[$leader], q{SELECT node FROM raft_verify() WHERE object = 'raft.settings' AND NOT equal},
	$odd,      'raft_verify() names a node whose raft.settings differs');

done_testing();
