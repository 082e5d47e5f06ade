# The members connect, apply, build indexes and take snapshots whatever is set for the server, the
# database or a role, whatever is revoked from PUBLIC, and while clients have taken all connections
# and all background workers.
#
# The long form has a larger table.

use strict;
use warnings;

use RaftCluster;
use Test::More;

# The members connect as an ordinary role.  The test uses a superuser whose own defaults undo those
# of the database; the workers run as another one.
{

	package OwnRoles;
	our @ISA = ('RaftCluster');
	sub conninfo { my $self = shift; return $self->SUPER::conninfo(@_) =~ s/user=\w+/user=raft/r; }

	sub client
	{
		my ($self, $name, @options) = @_;
		return $self->SUPER::client($name, user => 'dba', @options);
	}
}

my $cluster = OwnRoles->new(
	no_observers => 1,
	settings     => {
		'fsync'                    => 'off',
		'max_connections'          => 20,
		'max_worker_processes'     => 2,
		'max_parallel_workers'     => 100,
		'raft_pg.max_groups'       => 1,
		'maintenance_work_mem'     => '1MB',
		'log_min_messages'         => 'warning',
		'raft_pg.election_timeout' => '1s' });
$cluster->start_servers;
$cluster->node($_)->safe_psql(
	'postgres', q{
	CREATE ROLE raft LOGIN REPLICATION BYPASSRLS IN ROLE pg_read_all_data;
	CREATE ROLE dba LOGIN SUPERUSER}) foreach $cluster->names;
$cluster->create_state;
$cluster->start_groups;
my $leader = $cluster->wait_leader or BAIL_OUT('no leader');

sub session { return $cluster->client(@_) // die "$_[0]: $RaftClient::error"; }

sub sql
{
	my ($name, $sql, %options) = @_;
	return session($name, %options)->value($sql);
}

sub error_of
{
	my ($client, $sql) = @_;
	my $result = $client->query($sql);

	return $result->{lost} ? 'lost' : $result->{error} ? "@{ $result->{error} }{qw(C M)}" : '';
}

# --- every setting that a database or a role can have is either forced or known to be harmless ---

my $harmless_categories = 'Query Tuning|Reporting and Logging|Vacuuming|Process Title|Monitoring';
my $harmless            = join '|', (

	# speed, memory, and the use of disks
	qw(\w*work_mem hash_mem_multiplier temp_buffers temp_tablespaces \w+_io_concurrency
	  io_combine_limit backend_flush_after file_copy_method vacuum_\w+ commit_delay commit_siblings
	  wal_compression wal_init_zero wal_recycle wal_skip_threshold gin_pending_list_limit
	  default_toast_compression max_parallel_workers max_parallel_maintenance_workers
	  parallel_leader_participation deadlock_timeout ignore_system_indexes jit_\w+
	  timing_clock_source),

	# diagnostics; sessions turn track_counts on themselves
	qw(debug_\w+ trace_\w+ log_\w+ track_\w+ backtrace_functions wal_consistency_checking wal_debug
	  stats_fetch_consistency escape_string_warning md5_password_warnings
	  client_connection_check_interval),

	# what raft_pg does not use, or uses as the administrator intends
	qw(wal_sender_\w+ wal_receiver_timeout output_plugin_libraries password_encryption
	  scram_iterations allow_in_place_tablespaces dynamic_library_path extension_control_path
	  extension_destdir composite_type_mismatch raft_pg.on_leader_change raft_pg.keep_session
	  raft_pg.local_session raft_pg.local_databases raft_pg.backup_tool raft_pg.xmin_from
	  raft_pg.portable),

	# each transaction takes these from default_transaction_*
	qw(transaction_isolation transaction_read_only transaction_deferrable),

	# set or extended by the workers that depend on them
	qw(TimeZone timezone_abbreviations default_text_search_config lc_messages lc_numeric lc_time
	  check_function_bodies synchronize_seqscans max_stack_depth plpgsql\.\w+));

# what is set in the connection string or on it
my $given = 'search_path|lock_timeout|client_min_messages|client_encoding|tcp_keepalives_\w+';
is( sql($leader, qq{SELECT string_agg(name, ' ') FROM pg_settings
		WHERE context IN ('user', 'superuser', 'backend', 'superuser-backend') AND source <> 'session'
			AND category !~ '$harmless_categories' AND name !~ '^($harmless|$given)\$'},
		application_name => 'raft_pg: test'),
	undef,
	'no setting is unclassified');

# --- settings ---

my %hostile = (
	'client_encoding'                     => q{'EUC_JIS_2004'},
	'default_transaction_isolation'       => 'serializable',
	'default_transaction_read_only'       => 'on',
	'default_transaction_deferrable'      => 'on',
	'exit_on_error'                       => 'on',
	'statement_timeout'                   => 1,
	'transaction_timeout'                 => 1,
	'lock_timeout'                        => 1,
	'idle_session_timeout'                => 1,
	'idle_in_transaction_session_timeout' => 1,
	'temp_file_limit'                     => 0,
	'max_stack_depth'                     => 100,
	'local_preload_libraries'             => 'missing',
	'session_preload_libraries'           => 'missing',
	'restrict_nonsystem_relation_kind'    => q{'view'},
	'synchronous_commit'                  => 'on',
	'search_path'                         => 'nowhere',
	'array_nulls'                         => 'off',
	'transform_null_equals'               => 'on',
	'quote_all_identifiers'               => 'on',
	'bytea_output'                        => 'escape',
	'datestyle'                           => 'German',
	'extra_float_digits'                  => -10,
	'track_activities'                    => 'off',
	'raft_pg.linearizable_reads'          => 'on',
	'raft_pg.wait_timeout'                => 1);
my $defaults = '';
foreach my $name (sort keys %hostile)
{
	my $usual = sql($leader, "SELECT current_setting('$name', true)") // next;

	$usual = 'local'  if $name eq 'synchronous_commit';
	$usual = 'public' if $name eq 'search_path';
	$defaults .= "ALTER DATABASE postgres SET $name = $hostile{$name};";

	# SET would take an empty string for the name of a library
	$defaults .=
	  "SELECT set_config('$name', '$usual', true); ALTER ROLE dba SET $name FROM CURRENT;";
}
sql($leader,
	"CREATE ROLE shop LOGIN; $defaults ALTER DATABASE postgres SET session_authorization = shop");
$cluster->catch_up;
$cluster->node($_)->stop foreach $cluster->names;
$cluster->node($_)->append_conf('postgresql.conf', "synchronous_standby_names = 'absent'")
  foreach $cluster->names;
$cluster->start_servers;
$leader = $cluster->wait_leader;
ok($leader, 'a leader is elected with hostile defaults') or BAIL_OUT('no leader');
my ($follower, $other) = $cluster->others($leader);

sub has_index
{
	my ($client, $index) = @_;

	return $cluster->wait_until(
		"index $index",
		sub {
			$client->value(
				"SELECT count(*) FROM pg_index WHERE indisvalid AND indexrelid = to_regclass('$index')"
			);
		});
}

my $rows = $ENV{RAFT_LONG} ? 40000 : 20000;    # more than can be sorted in 1MB
my $deep = 'id' . ' + 1' x 600;
sql($leader, qq{
	CREATE TABLE account (id int, mail text, rate float8, day date, tags text[]);
	INSERT INTO account SELECT g, 'ü' || md5(g::text), pi(), '2001-02-03', '{NULL}'
		FROM generate_series(1, $rows) g;
	CREATE UNIQUE INDEX sorted_on_disk ON account (mail);
	CREATE TABLE small (id int); CREATE INDEX deep ON small (($deep)); INSERT INTO small VALUES (1)});
ok(has_index(session($follower), 'sorted_on_disk'),
	'a follower builds an index in temporary files');
ok(has_index(session($follower), 'deep'),
	'a follower builds an index that needs more stack than the default allows');

# A repair that needs the definitions, too.
sub repair
{
	my ($client) = @_;

	local $ENV{PGUSER} = 'dba';
	$cluster->secretly($follower, 'DROP TABLE small');
	$client->value('SET raft_pg.local_writes = on; DELETE FROM account WHERE id = 1');
	$client->value('RESET raft_pg.local_writes');
	return error_of($client, 'SELECT raft_repair()');
}

is(repair(session($follower)), '', 'a follower takes a snapshot');
ok(has_index(session($follower), 'sorted_on_disk'),
	'a follower has its index after a snapshot under unusual settings');
is($cluster->differences($leader),
	'', 'the nodes are equal after index builds under unusual settings');

$cluster->node($other)->append_conf('postgresql.conf', 'intervalstyle = iso_8601');
$cluster->node($other)->reload;
$cluster->becomes(
	$leader,
	q{SELECT string_agg(node || ' ' || object, ', ') FROM raft_check() WHERE problem = 'setting'},
	"$other IntervalStyle",
	'raft_check() compares the configured settings, not the forced ones');

# --- privileges ---

sql($leader, q{
	ALTER DATABASE postgres RESET ALL;
	REVOKE ALL ON DATABASE postgres FROM PUBLIC;
	REVOKE ALL ON SCHEMA public, pg_catalog, information_schema FROM PUBLIC;
	REVOKE ALL ON LANGUAGE sql, plpgsql FROM PUBLIC;
	REVOKE ALL ON ALL TABLES IN SCHEMA pg_catalog, information_schema FROM PUBLIC;
	REVOKE ALL ON ALL FUNCTIONS IN SCHEMA pg_catalog FROM PUBLIC});
$cluster->catch_up;
$cluster->node($follower)->restart;
ok($cluster->wait_leader, 'members connect after everything was revoked from PUBLIC');
is(repair(session($follower)),
	'', 'a follower takes a snapshot after everything was revoked from PUBLIC');
ok( has_index(session($follower), 'sorted_on_disk'),
	'the nodes build indexes under unusual settings');
is($cluster->differences($leader), '', 'the nodes are equal under unusual settings');
is( sql($follower, q{SELECT concat(has_function_privilege('shop', 'lower(text)', 'execute'),
			has_database_privilege('shop', 'postgres', 'connect'),
			has_function_privilege('raft', 'pg_read_file(text)', 'execute'))}),
	'fff',
	'the privileges are gone for others, and the members have gained none');
like(error_of(session($leader), q{ALTER ROLE raft VALID UNTIL '2999-01-01'}),
	qr/^55006 /, "the members' role cannot be set to expire");

# --- connections and background workers ---

sql($leader, 'ALTER DATABASE postgres CONNECTION LIMIT 1; ALTER ROLE raft CONNECTION LIMIT 0');
$cluster->catch_up;

# Superusers, whom no limit of PostgreSQL keeps from the last connection.
my %pool;

sub fill_pool
{
	my ($name) = @_;

	while (my $client = $cluster->client($name)) { push @{ $pool{$name} }, $client; }
	return $RaftClient::error;
}

like(fill_pool($leader), qr/^53300/, 'clients take all connections that they can get');
my $writer = $pool{$leader}[0];
$cluster->node($follower)->stop;
fill_pool($leader);
$cluster->node($follower)->start;
$cluster->borrow_index_slots($follower);
fill_pool($follower);
my ($admin, @reporters) = @{ $pool{$follower} };
$writer->value('INSERT INTO small VALUES (2)');
$cluster->eventually(
	'a member reconnects to a full server, and is reached on its own',
	sub { error_of($admin, q{SELECT raft_barrier('2 s')}) eq '' });

sub workers
{
	return $admin->value("SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ '$_[0]'");
}

# Each of these queries takes a background worker for an hour, if one is free.
sub start_queries
{
	foreach my $client (splice @reporters, 0, 4)
	{
		my $pid = $client->value('SELECT pg_backend_pid()');

		$client->value(
			q{SELECT set_config(name, 'on', false) FROM pg_settings
			WHERE name IN ('force_parallel_mode', 'debug_parallel_query')});
		$client->send_query('SELECT pg_sleep(3600)');
		$cluster->wait_until(
			'the query',
			sub {
				$admin->value(
					qq{SELECT count(*) FROM pg_stat_activity
					WHERE $pid IN (pid, leader_pid) AND wait_event = 'PgSleep'});
			});
	}
	return;
}

$cluster->wait_until('the idle group', sub { workers('notifier|maintenance') == 0 });
$cluster->wait_until('the wide query', sub { workers('parallel worker') == 67 });
start_queries();
is(workers('parallel worker'),
	67 + 1, 'parallel queries get all background workers but a spare one');

$admin->value(
	q{SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
	WHERE backend_type = 'raft_pg applier'});
start_queries();
$writer->value(
	q{CREATE FUNCTION slow(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS 'BEGIN PERFORM pg_sleep(0.4); RETURN $1; END';
	CREATE UNIQUE INDEX postponed ON small (slow(id))});
ok(has_index($admin, 'postponed'), 'the applier is restarted, and an index is built');

$admin->value(
	'SET raft_pg.local_writes = on; DELETE FROM account WHERE id = 1; RESET raft_pg.local_writes');
is(error_of($admin, 'SELECT raft_repair()'),
	'', 'a snapshot is taken while clients have all connections and workers');
is($writer->value(q{SELECT count(*) FROM raft_cluster WHERE state = 'unreachable'}),
	0, "the members answer each other's questions");

done_testing();
