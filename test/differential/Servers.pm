
=pod

=head1 NAME

Servers - one plain server, and a group of three that changes only when it is told to

=cut

package Servers;

use strict;
use warnings;

use File::Basename qw(dirname);
use File::Spec     ();
use Checks;
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftDrain;
use RaftLogical;
use RaftIndexes;
use RaftPreload;
use Thresholds;
use Time::HiRes qw(time);

# Scripts change the database's settings.  These sessions must not notice.
our $fixed_settings = join ' ', map { "-c $_" } qw(DateStyle=ISO extra_float_digits=3 array_nulls=on
  xmloption=content search_path=pg_catalog max_parallel_workers_per_gather=0);

# Options of pg_resetwal, so that the members' WAL positions, transaction ids and OIDs are far apart.
my %counters = (
	a => [qw(-l 000000010000010000000000 -x 0x900000 -o 1000000)],
	c => [qw(-l 000000010000001000000000 -x 0x1200000 -o 500000 -e 3)]);

my $directory = File::Spec->rel2abs(PostgreSQL::Test::Utils::tempdir());

# Options: wal_level (that of the plain server), has_neighbor (the plain server loads that library).  Until
# set_up(), the members have the same wal_level, and no neighbor.
sub new
{
	my ($class, %options) = @_;
	my $wal_level = $options{wal_level} // ($RaftCluster::is_logical ? 'logical' : 'replica');
	my %settings  = $wal_level eq 'logical' ? RaftLogical::settings() : ();

	$settings{dynamic_library_path} =
	  '$libdir:' . dirname(File::Spec->rel2abs(RaftPreload::compile_module('neighbor')))
	  if $options{has_neighbor};
	my ($major) = `pg_config --version` =~ /(\d+)/;
	my $cluster = RaftDatabases->new(
		spares      => ['plain'],
		fast_logins => 1,
		settings    => {
			%RaftIndexes::eager_autovacuum,
			%settings,

			# longer where several runs share the machine
			'autovacuum_naptime'          => $ENV{RAFT_JOBS} // 1,
			'fsync'                       => 'off',
			'full_page_writes'            => 'off',
			'log_line_prefix'             => '%m [%p] %b: ',
			'log_min_error_statement'     => 'panic',
			'log_min_messages'            => 'warning',
			'max_locks_per_transaction'   => 256,
			'max_prepared_transactions'   => 20,
			'shared_buffers'              => '64MB',
			'wal_retrieve_retry_interval' => '200ms',
			$major < 19 ? (escape_string_warning => 'off') : () });

	# The plain server's answers decide how a script goes on, so nothing may disturb it.
	$cluster->node('plain')->append_conf('postgresql.conf',
			"autovacuum = off\nshared_preload_libraries = '"
		  . ($options{has_neighbor} ? 'neighbor' : '')
		  . "'");
	append_to_file("$directory/set_up",  '');
	append_to_file("$_/postgresql.conf", "include '$directory/set_up'\n")
	  foreach map { ($_, "$_.empty") } map { $cluster->node($_)->data_dir } $cluster->names;

	foreach my $name (sort keys %counters)
	{
		my $node = $cluster->node($name);
		system_or_bail(
			$node->installed_command('pg_resetwal'),
			@{ $counters{$name} },
			$node->data_dir . $_) foreach '', '.empty';
	}
	Thresholds::share("$directory/thresholds");

	# otherwise glibc returns memory after each statement, and the next one faults it in again
	@ENV{qw(MALLOC_TRIM_THRESHOLD_ MALLOC_MMAP_THRESHOLD_)} = (32 << 20) x 2;
	my $self = bless {
		cluster   => $cluster,
		wal_level => $wal_level,
		libraries => 'raft_pg',
		elections => 0 }, $class;

	$cluster->node('plain')->start;
	$self->admin('plain', 'postgres')->value('CREATE DATABASE app');
	return $self;
}

sub cluster   { my ($self) = @_; return $self->{cluster}; }
sub leader    { my ($self) = @_; return $self->{leader}; }
sub members   { my ($self) = @_; return $self->{cluster}->names; }
sub followers { my ($self) = @_; return $self->{cluster}->others($self->{leader}); }

sub wal_level { my ($self) = @_; return $self->{wal_level}; }

# Has the group been started, and not been halted after a finding?
sub is_running
{
	my ($self) = @_;
	return $self->{leader} && $self->{cluster}->node($self->{leader})->{_pid};
}

# Chooses the members' wal_level and preloaded libraries.  Returns true if that takes a rebuild().
sub set_up
{
	my ($self, $wal_level, $libraries) = @_;

	return 0 if $wal_level eq $self->{wal_level} && $libraries eq $self->{libraries};
	@$self{qw(wal_level libraries)} = ($wal_level, $libraries);
	append_to_file("$directory/set_up",
		"wal_level = $wal_level\nshared_preload_libraries = '$libraries'\n");
	return 1;
}

# A new RaftClient.
sub client
{
	my ($self, $name, %options) = @_;

	return $self->{cluster}->wait_until("a connection to $name",
		sub { $self->{cluster}->client($name, timeout => $RaftCluster::patience, %options) })
	  || die "$name: $RaftClient::error";
}

# The lasting session in which the fuzzer itself looks at a server.
sub admin
{
	my ($self, $name, $database) = @_;

	$database //= $self->{cluster}->database;
	return $self->{admin}{$name}{$database} //=
	  $self->client($name, dbname => $database, options => $fixed_settings);
}

# Closes the fuzzer's own sessions in a database of these servers.  The killer of index workers may have
# inherited their sockets.
sub close_sessions
{
	my ($self, $database, @names) = @_;

	foreach my $name (@names)
	{
		delete $self->{admin}{$name}{$database};
		$self->admin($name, 'postgres')->value(
			"SELECT pg_terminate_backend(pid) FROM pg_stat_activity
			WHERE datname = '$database' AND backend_type = 'client backend' AND usename <> 'raft'");
	}
	%{ $self->{cluster}{observers} } = ();
	return;
}

# Ends the sessions on the plain server and the leader whose statements have outlasted their client's patience.
sub end_slow_statements
{
	my ($self) = @_;

	$self->admin($_)->value(
		"SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
		WHERE state = 'active' AND backend_type = 'client backend' AND usename <> 'raft'
			AND query_start < now() - interval '$RaftCluster::patience s' / 2"
	) foreach 'plain', $self->leader;
	return;
}

# Executes a statement about databases.  Repeats it while sessions that were closed are still there.
sub insist
{
	my ($self, $name, $sql) = @_;
	my $result;

	$self->{cluster}->wait_until(
		$sql,
		sub {
			RaftClient::code_of($result = $self->admin($name, 'postgres')->query($sql)) ne '55006';
		});
	Checks::found(databases => error_of($result) . " on $name", $sql, $result->{error}{D} // ())
	  if error_of($result);
	return;
}

# Has this member yet to build an index?  With "only_keys", those that enforce nothing do not count.
sub is_missing_index
{
	my ($self, $name, %options) = @_;
	my $keys = 'AND index IN (SELECT indexrelid FROM pg_index WHERE indisunique OR indisexclusion)';

	return $self->admin($name)
	  ->value(
		'SELECT count(*) FROM raft.indexes WHERE is_unbuilt ' . ($options{only_keys} ? $keys : ''));
}

# Returns the parts of the grammar that this build of PostgreSQL cannot run.
sub unsupported
{
	my ($self) = @_;
	my @without;

	# A server may be built without libxml.
	push @without, 'xml' if $self->admin('plain')->query(q{SELECT '<a/>'::xml})->{error};

	# Since 18 an assertion of PostgreSQL fails if a domain's constant call catches an error.
	push @without, 'catching in immutable functions'
	  if $self->admin('plain')->value(
		q{SELECT current_setting('debug_assertions')::bool
		AND current_setting('server_version_num')::int >= 180000}) eq 't';

	# Since 17 no server can build an index whose function needs a search path (doc/concepts/indexes.md).
	push @without, 'unqualified calls'
	  if $self->admin('plain')->value('SHOW server_version_num') >= 170000;
	return @without;
}

# What a server has logged since the last call.
sub news
{
	my ($self, $name) = @_;
	my $log = $self->{log}{$name} //= do
	{
		open my $file, '<', $self->{cluster}->node($name)->logfile or die $!;
		$file;
	};

	seek $log, 0, 1;
	local $/;
	return <$log> // '';
}

# Has this assertion of PostgreSQL failed on some server since the last call?  Then all sessions are new.
sub has_crashed_by
{
	my ($self, $assertion) = @_;
	my $known = $self->{failed_assertions} // 0;

	$self->{failed_assertions} = grep { /\Q$assertion/ }
	  map { slurp_file($self->{cluster}->node($_)->logfile) =~ /^TRAP: .*/mg } 'plain',
	  $self->members;
	return 0 if $self->{failed_assertions} <= $known;
	delete $self->{admin};
	return 1;
}

my $own_roles  = q{FROM pg_roles WHERE oid >= 16384 AND rolname <> 'raft'};
my $drop_roles = qq{DO \$\$DECLARE role regrole; BEGIN FOR role IN SELECT oid $own_roles
	LOOP EXECUTE format('DROP OWNED BY %s; DROP ROLE %1\$s', role); END LOOP; END\$\$};

# Calls a function that needs an election.  At other times a busy machine must not cause one, since
# the plain server's sessions would go on.  Returns false unless the new leader takes writes.
sub with_elections
{
	my ($self, $code) = @_;
	my $cluster = $self->{cluster};

	$self->{keeps_leader} = 0;
	$self->update_settings;
	$code->();
	$self->{keeps_leader} = 1;
	$self->update_settings;
	$cluster->settle;
	return $self->await_leader($cluster->leader);
}

# Begins again, with empty servers.
sub rebuild
{
	my ($self) = @_;

	if ($self->{leader})
	{
		$self->close_sessions('app', 'plain');
		delete @$self{qw(admin slot)};
		$self->{cluster}->empty($self->members);
		$self->admin('plain', 'postgres')->value($_)
		  foreach 'DROP DATABASE app WITH (FORCE)', $drop_roles, 'CREATE DATABASE app';
	}
	$self->{is_draining} = 0;
	$self->set_small_entries(0);
	return $self->with_elections(sub { $self->{cluster}->start });
}

sub await_leader
{
	my ($self, $name) = @_;

	$self->{leader} = $name;
	$self->{elections}++;
	return $self->await_writes;
}

# A superuser finds a leader before that has applied all entries and advanced its transaction ids.
sub await_writes
{
	my ($self) = @_;
	my $name = $self->{leader};

	return $self->{cluster}->wait_until(
		"$name to take writes",
		sub {
			$self->admin($name)->value('SHOW transaction_read_only') eq 'off'
			  && $self->admin($name)->value('SELECT raft_is_leader()') eq 't'
			  && !$self->attempt($name, 'SELECT raft_barrier(); SELECT txid_current()');
		});
}

sub error_of
{
	my ($result) = @_;
	return $result->{lost} ? 'no answer' : $result->{error} && $result->{error}{M};
}

# Returns the error, if any.
sub attempt
{
	my ($self, $name, $sql) = @_;
	return error_of($self->admin($name)->query($sql));
}

# Gives all members the settings that with_elections(), set_small_entries() and drain() ask for.
sub update_settings
{
	my ($self) = @_;

	return $self->{cluster}->deviate(
		$self->{keeps_leader} ? (election_timeout => '60s') : (),
		$self->{is_draining}  ? (drain_timeout    => '10min')
		: $ENV{RAFT_LONG}     ? (drain_timeout    => '1s')
		: (),
		$self->{has_small_entries} ? (max_command_size => '1kB') : ());
}

# With small entries, even a few rows are streamed and sent in chunks.
sub set_small_entries
{
	my ($self, $are_small) = @_;

	return if !$are_small == !$self->{has_small_entries};
	$self->{has_small_entries} = $are_small;
	return $self->update_settings;
}

# With wal_level = logical, gives only the first follower a slot, so that only the other applies batches.
sub renew_slot
{
	my ($self) = @_;

	return               if $self->{wal_level} ne 'logical';
	$self->{slot}->close if $self->{slot};
	$self->{slot} = $self->client(($self->followers)[0]);
	return $self->{slot}->value(
		q{SELECT pg_create_logical_replication_slot('s' || pg_backend_pid(), 'pgoutput', temporary => true)}
	);
}

sub start_after_crash
{
	my ($self, $name) = @_;
	my $node   = $self->{cluster}->node($name);
	my $offset = -s $node->logfile;

	return if $node->start(fail_ok => 1);

	# PostgreSQL's recovery fails once ("File exists") if the crash has lost the abort record of a
	# transaction that created an unlogged table.
	die "$name does not start after its crash"
	  if !$node->log_contains(qr/FATAL: .*File exists/, $offset);
	return $self->{cluster}->start_again($name);
}

# Kills all processes of a member, whatever they are doing, and starts it again.  If it has led, any
# member may lead afterwards, but with $is_long the others elect one first.  Returns the error, if any.
sub crash
{
	my ($self, $name, $is_long) = @_;
	my $cluster = $self->{cluster};

	$cluster->crash($name);
	delete $self->{admin}{$name};
	$self->start_after_crash($name) if !$is_long;
	return                          if $name ne $self->{leader};
	return !$self->with_elections(
		sub {
			$cluster->settle($cluster->others($name)), $self->start_after_crash($name) if $is_long;
			$cluster->settle;
		}) && 'the new leader takes no writes';
}

# The three events are given a follower.  They return a function that waits for the end, and returns
# the error, if any.

sub transfer
{
	my ($self, $name) = @_;
	my $error = error_of($self->admin($self->{leader}, 'postgres')
		  ->query("SELECT raft_transfer_leadership('$name', '$RaftCluster::patience s')"));

	return sub { $error || !$self->await_leader($name) && 'it takes no writes' };
}

# Returns a RaftDrain for a transfer to this follower, which lasts until end_drain().
sub drain
{
	my ($self, $name) = @_;
	my $leader = $self->{leader};

	# New sessions have the new setting only once the postmaster has it.
	$self->{is_draining} = 1;
	$self->update_settings;
	$self->{cluster}->wait_until('the reload',
		sub { $self->client($leader)->value('SHOW raft_pg.drain_timeout') eq '10min' });
	$self->{successor} = $name;
	return RaftDrain->begin($self->{cluster}, $leader,
		"raft_transfer_leadership('$name', '10 min')")
	  // Checks::found(applier => 'a drain does not begin');
}

# Lets that transfer finish, and returns the error, if any.
sub end_drain
{
	my ($self, $drain) = @_;

	$self->{is_draining} = 0;
	$self->update_settings;
	return error_of($drain->end)
	  || !$self->await_leader($self->{successor}) && 'it takes no writes';
}

sub repair
{
	my ($self, $name) = @_;
	my $client = $self->admin($name);

	delete $self->{admin}{$name}{app};
	$client->send_query('SELECT raft_repair()');
	return sub { error_of(($self->{admin}{$name}{app} = $client)->answer) };
}

# An empty server takes the member's place by itself.
sub replace
{
	my ($self, $name) = @_;

	delete $self->{admin}{$name};
	$self->{cluster}->empty($name);
	$self->{cluster}->start_again($name);
	return sub { $self->await_join($name) };
}

sub await_join
{
	my ($self, $name) = @_;
	my $cluster = $self->{cluster};
	my $error;

	$cluster->wait_until(
		"$name to join",
		sub {
			$error =
			  $cluster->value($name, 'SELECT last_error FROM pg_stat_progress_raft_snapshot');

			# A prepared transaction may have locked a table on the leader: see test/excuses.
			undef $error if $error && $error =~ /lock timeout/ && $self->{has_blocked_readers};
			$error || $cluster->value(
				$name, q{SELECT count(*) FROM raft.members, raft.installed
				WHERE node = (raft_state()).node AND kind = 'voter' AND change IS NULL}
			) && $cluster->is_settled($self->members);
		}) or return 'it takes too long';
	return $error;
}

# Does a follower have temporary objects that refer to a role?
sub has_orphans
{
	my ($self) = @_;

	return grep {
		$self->admin($_)->value(
			q{SELECT count(*) FROM pg_shdepend JOIN pg_database d ON d.oid = dbid, pg_identify_object(classid, objid, 0)
			WHERE datname = current_database() AND schema ^@ 'pg_temp'})
	} $self->followers;
}

# Drops what a script can make.  Much cheaper than rebuild(), but needs a group that works.
my $wipe = <<"END";
DO \$\$DECLARE command text; BEGIN
	FOR command IN SELECT format('DROP EVENT TRIGGER %I', evtname) FROM pg_event_trigger
		UNION ALL SELECT format('DROP SCHEMA %I CASCADE', nspname) FROM pg_namespace
			WHERE nspname !~ '^(pg_|information_schema\$|raft\$)'
		UNION ALL SELECT format('SELECT lo_unlink(%s)', oid) FROM pg_largeobject_metadata
		UNION ALL SELECT format('DROP PUBLICATION %I', pubname) FROM pg_publication
	LOOP EXECUTE command; END LOOP; END\$\$;
CREATE SCHEMA public AUTHORIZATION pg_database_owner;
GRANT USAGE ON SCHEMA public TO PUBLIC;
COMMENT ON SCHEMA public IS 'standard public schema';
ALTER DATABASE app RESET ALL;
$drop_roles
END

# Returns the error of the plain server, if any.  One that only the group has is a finding.
sub wipe
{
	my ($self)   = @_;
	my $error    = $self->attempt('plain', $wipe);
	my $in_group = !$error && $self->attempt($self->{leader}, $wipe);

	Checks::found(outcome => "only the group cannot drop everything: $in_group") if $in_group;

	# without autovacuum, the catalogs would grow for ever
	$self->attempt('plain', 'VACUUM') if ++$self->{wipes} % 5 == 0;
	return $error;
}

1;
