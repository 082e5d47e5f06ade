
=pod

=head1 NAME

RaftCluster - several PostgreSQL servers with one Raft group

=head1 SYNOPSIS

  my $cluster = RaftCluster->new(nodes => [qw(a b c)]);
  $cluster->start;
  my $leader = $cluster->wait_leader;
  $cluster->propose($leader, 'hello');
  ok($cluster->wait_same_state, 'all nodes hold the same');

=head1 DESCRIPTION

Further methods are in RaftWaiting and RaftProcesses.

=cut

package RaftCluster;

use strict;
use warnings;

use parent qw(RaftProcesses RaftWaiting);
use Fcntl  ();
use FindBin;
use IPC::Run ();
use JSON::XS ();
use POSIX    ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RaftClient;
use RaftPreload;
use RaftProxy;
use Test::More;
use Test2::API ();

our $patience = $ENV{PG_TEST_TIMEOUT_DEFAULT} || 90;    # seconds

# true if servers get wal_level = logical unless the script sets another
our $is_logical = ($ENV{RAFT_WAL_LEVEL} // '') eq 'logical';

# What differs from raft_pg's defaults, unless a subclass replaces it by the option "presets".  Some
# scripts hold appliers on purpose, and no snapshot may hide a fault.  Servers with fewer groups start sooner.
our %presets = (
	'log_min_messages'           => 'debug1',
	'raft_pg.election_timeout'   => '400ms',
	'raft_pg.heartbeat_interval' => '80ms',
	'raft_pg.local_databases'    => 'on',
	'raft_pg.max_groups'         => 9,
	'raft_pg.max_replay_lag'     => 0,
	'raft_pg.repair_delay'       => -1);

my @clusters;

# On request, stop at the first failure: with an old bug (test/mutants), the rest might hang.  A random test
# goes on to say what it has found, and is then ended from outside.
Test2::API::test2_stack()->top->listen(
	sub {
		my ($hub, $event) = @_;
		my $assertion = $event->facet_data->{assert};
		exit 1 if $assertion && !$assertion->{pass};
	}) if $ENV{RAFT_FAIL_FAST} && !$ENV{RAFT_LONG};

# Options: nodes (names of the first members), spares (names of further servers, which can join
# later), proxy (connect the servers through RaftProxy), hosts (host names to use with the proxy:
# {node => host}), settings ({name => value} for all servers), older (names of those that run the
# programs in $OLD_BIN, if that is set), prefix (for the names of the
# servers' files, if a script has several clusters with the same nodes), no_observers (leave no
# session open between two calls, because the script counts sessions or waits for their end; see
# observe()), reuse_sessions (value() uses those sessions too, because the script's queries neither
# change their session nor need a new one).
sub new
{
	my ($class, %options) = @_;
	my $self = bless {
		names     => $options{nodes} // [qw(a b c)],
		hosts     => $options{hosts} // {},
		observers => $options{no_observers} ? undef : {},
		reuses    => $options{reuse_sessions},
		database  => 'postgres',
		nodes     => {},
		paused    => {} }, $class;
	my %settings = (
		'shared_preload_libraries' => 'raft_pg',
		'fsync'                    => 'on',
		'restart_after_crash'      => 'on',
		'jit'                      => 'off',
		'wal_init_zero'            => 'off',
		'log_statement'            => 'none',
		'wal_level'                => $ENV{RAFT_WAL_LEVEL} // 'replica',
		'max_wal_senders'          => 4,
		'max_connections'          => 50,
		'shared_buffers'           => '16MB',
		%{ $options{presets}  // \%presets },
		%{ $options{settings} // {} });
	my @children;

	my @servers = (@{ $self->{names} }, @{ $options{spares} // [] });

	foreach my $name (@servers)
	{
		my $is_older = $ENV{OLD_BIN} && grep { $_ eq $name } @{ $options{older} // [] };

		$self->{nodes}{$name} = PostgreSQL::Test::Cluster->new(($options{prefix} // '') . $name,
			$is_older ? (install_path => $ENV{OLD_BIN} =~ s{/[^/]*$}{}r) : ());
	}

	# in parallel, with the initdb of programs/
	foreach my $name (@servers)
	{
		my $pid = fork // die "fork: $!";
		if ($pid == 0)
		{
			$ENV{PATH} = "$FindBin::RealBin/../programs:$ENV{PATH}";
			my $done =
			  eval { $self->{nodes}{$name}->init(extra => [ '--no-locale', '-E', $options{encoding} // 'UTF8' ]); 1; };
			print STDERR $@ if !$done;
			POSIX::_exit($done ? 0 : 1);
		}
		push @children, $pid;
	}
	foreach my $pid (@children)
	{
		waitpid $pid, 0;
		BAIL_OUT('initdb failed') if $? != 0;
	}
	foreach my $name (@servers)
	{
		$self->{nodes}{$name}->append_conf('postgresql.conf',
			join('', map { "$_ = '$settings{$_}'\n" } sort keys %settings));
	}

	if ($options{proxy})
	{
		$self->{proxy} = RaftProxy->new(
			map {
				my $node = $self->{nodes}{$_};
				$_ => $node->host . '/.s.PGSQL.' . $node->port
			} @servers);
	}
	push @clusters, $self;
	return $self;
}

# Returns the script's cluster, for RaftShorthand.
sub only { return @clusters == 1 ? $clusters[0] : die 'the script must have exactly one cluster'; }

sub names { my ($self) = @_; return @{ $self->{names} }; }
sub node  { my ($self, $name) = @_; return $self->{nodes}{$name}; }
sub proxy { my ($self) = @_; return $self->{proxy}; }

# The database in which methods and load modules work, unless they are told another.
sub database { my ($self) = @_; return $self->{database}; }

# The same for a PostgreSQL::Test::Cluster, which need not belong to a cluster of ours.
sub database_of
{
	my ($node) = @_;

	foreach my $cluster (@clusters)
	{
		return $cluster->database if grep { $_ == $node } values %{ $cluster->{nodes} };
	}
	return 'postgres';
}

# Calls a function, during which methods work in another database.
sub in_database
{
	my ($self, $database, $code) = @_;
	local $self->{database} = $database;
	return $code->();
}

sub others
{
	my ($self, @without) = @_;
	my %without = map { $_ => 1 } @without;
	return grep { !$without{$_} } $self->names;
}

# Returns the name of the node that executes a client's statements, or why it could not connect.
sub runs_on
{
	my ($self, $client) = @_;
	no warnings 'once';
	my $port = $client ? $client->value('SHOW port') : return $RaftClient::error;

	return (grep { $self->node($_)->port == $port } $self->names)[0];
}

# Runs psql with these hosts, and further options of libpq.  Returns the name of the node that it has
# chosen, by default as writable, or its errors.
sub found_by_libpq
{
	my ($self, $names, $options) = @_;
	my @nodes    = map { $self->node($_) } @$names;
	my $conninfo = sprintf 'host=%s port=%s dbname=%s target_session_attrs=read-write %s',
	  join(',', map { $_->host } @nodes), join(',', map { $_->port } @nodes), $self->database,
	  $options;
	my ($output, $errors) = run_command([ 'psql', '-XAtqw', '-d', $conninfo, '-c', 'SHOW port' ]);

	return (grep { $self->node($_)->port eq $output } @$names)[0] // $errors;
}

# --- starting ---

# The connection string by which the members connect to a node.
sub conninfo
{
	my ($self, $name) = @_;
	my $node = $self->node($name);
	my $user = $self->{members_role} // getpwuid($<);
	my $place =
	  $self->{proxy}
	  ? 'host='
	  . ($self->{hosts}{$name} // '127.0.0.1 hostaddr=127.0.0.1')
	  . ' port='
	  . $self->{proxy}->port($name)
	  : 'host=' . $node->host . ' port=' . $node->port;

	return "$place dbname=postgres user=$user sslmode=disable gssencmode=disable";
}

sub members
{
	my ($self, @names) = @_;
	return JSON::XS->new->canonical->encode(
		{ map { $_ => $self->conninfo($_) } @names ? @names : $self->names });
}

sub start_servers
{
	my ($self) = @_;
	$self->node($_)->start foreach $self->names;
	return;
}

# The state machine of the tests: a table of all commands with their indexes.  It has no unique
# constraint, so that a command applied twice can be detected.
my $state_machine = q{
	CREATE TABLE commands (index bigint NOT NULL, command bytea NOT NULL);
	CREATE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE sql
		AS 'INSERT INTO public.commands VALUES ($1, $2)'};

# Executes SQL in a session of its own, and dies after an error.  This is cheaper than psql.
sub execute
{
	my ($self, $name, $sql) = @_;
	no warnings 'once';
	my $client =
	  RaftClient->connect($self->node($name), dbname => $self->database, timeout => $patience)
	  or die "$name: $RaftClient::error";

	$client->value($sql);
	$client->close;
	return;
}

# Creates the extension.
sub create_state
{
	my ($self, @names) = @_;

	$self->execute($_, 'CREATE EXTENSION raft_pg') foreach @names ? @names : $self->names;
	return;
}

# The call that starts a first member.
sub start_call
{
	my ($self, $name, $members) = @_;

	$members //= $self->members;
	return "raft_start('$name', '$members')";
}

sub start_groups
{
	my ($self, @names) = @_;

	$self->execute($_, 'SELECT ' . $self->start_call($_)) foreach @names ? @names : $self->names;
	return;
}

# Starts the servers and the group, and sets the apply function on the first leader.
sub start
{
	my ($self) = @_;

	$self->start_servers;
	$self->create_state;
	$self->start_groups;
	my $leader = $self->wait_leader;
	BAIL_OUT('no leader was elected') if !$leader;
	$self->set_apply;
	return $leader;
}

# Executes statements on the leader, in one transaction, and waits until all members have applied
# them.
sub define
{
	my ($self, $sql) = @_;

	return $self->on_leader("BEGIN; $sql; COMMIT") && $self->catch_up;
}

# Changes rows or roles on this node alone, whatever its role, so that it differs from the others.
# Returns psql's output, and dies after an error.
sub locally
{
	my ($self, $name, $sql) = @_;
	return $self->node($name)->safe_psql($self->database, "SET raft_pg.local_writes = on; $sql");
}

# Executes DDL on this node alone, whatever its role, without raft_pg noticing: see secret.c.
# Returns psql's output, and dies after an error.
sub secretly
{
	my ($self, $name, $sql, $database) = @_;

	$self->{secret} //= RaftPreload::compile_module('secret');
	return $self->node($name)->safe_psql($database // $self->database,
		"SET raft_pg.local_writes = on; LOAD '$self->{secret}'; BEGIN READ WRITE; $sql; COMMIT");
}

# Creates the table that RaftLoad fills with ordinary transactions, and makes it part of digest().
sub create_writes
{
	my ($self) = @_;

	return $self->{has_writes} ||= $self->on_leader(
		q{CREATE TABLE IF NOT EXISTS writes (
			id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name text NOT NULL)});
}

# Commands may write it from here on.
sub add_command_table
{
	my ($self, $table) = @_;
	return $self->on_leader("SELECT raft_add_command_table('$table')");
}

sub set_apply
{
	my ($self) = @_;

	return 0 if !$self->on_leader("BEGIN; $state_machine; COMMIT");
	return $self->add_command_table('public.commands')
	  && $self->on_leader(q{SELECT raft_set_apply('public.apply_command(bigint, bytea)')});
}

# Keeps the appliers of these nodes in the next command.  A lock would not do: a new leader ends its
# holder.  The first call needs a leader, and all members.
sub hold_appliers
{
	my ($self, @names) = @_;

	$self->{can_hold} ||= $self->define(
		q{CREATE TABLE held ();
		CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql AS 'BEGIN
			WHILE EXISTS (SELECT FROM public.held) LOOP PERFORM pg_sleep(0.02); END LOOP;
			INSERT INTO public.commands VALUES ($1, $2);
		END'});
	$self->locally($_, 'INSERT INTO held DEFAULT VALUES') foreach @names;
	return;
}

sub release_appliers
{
	my ($self, @names) = @_;
	$self->locally($_, 'DELETE FROM held') foreach @names;
	return;
}

# Makes the apply function of one node raise a transient error, until fix_apply() is called.
sub break_apply
{
	my ($self, $name) = @_;
	return $self->secretly(
		$name, q{ALTER FUNCTION apply_command RENAME TO away;
		CREATE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql
			AS $$ BEGIN RAISE io_error USING MESSAGE = 'apply_command is broken'; END $$});
}

sub fix_apply
{
	my ($self, $name) = @_;
	return $self->secretly($name,
		'DROP FUNCTION apply_command; ALTER FUNCTION away RENAME TO apply_command');
}

# Lets a parallel query borrow the 67 worker slots that a server has for index workers and HTTP, for an hour.
# Raise max_parallel_workers for that.  A stable function lets each worker sleep before its scan:
# since PostgreSQL 17 the first workers read ahead, and the last ones would find no page left.
sub borrow_index_slots
{
	my ($self, $name) = @_;
	my $client = $self->{borrower} = $self->client($name, dbname => 'template1');

	$client->run(
		'CREATE TABLE wide WITH (parallel_workers = 67) AS SELECT FROM generate_series(1, 30000)',
		q{CREATE FUNCTION doze() RETURNS boolean STABLE PARALLEL SAFE LANGUAGE plpgsql
			AS 'BEGIN PERFORM pg_sleep(3600); RETURN true; END'},
		'SET max_parallel_workers_per_gather = 67; SET parallel_setup_cost = 0');
	return $client->send_query('SELECT count(*) FROM wide WHERE doze()');
}

# --- members that join and leave ---

# Starts spare servers, which are then ready to join; see create_state().
sub start_spares
{
	my ($self, @names) = @_;

	$self->node($_)->start foreach @names;
	$self->create_state(@names);
	return;
}

# Returns the statement by which a spare server joins through a member, by default as a voter.
sub join_statement
{
	my ($self, $name, $member, $kind) = @_;

	return sprintf q{SELECT raft_join('%s', '%s', '%s', '%s')}, $name, $self->conninfo($member),
	  $self->conninfo($name), $kind // 'voter';
}

# Makes a node leave without telling its group, and leaves its database ready to join again.
sub create_again
{
	my ($self, $name) = @_;

	$self->node($name)->safe_psql(
		'postgres', 'SELECT raft_stop(); SELECT raft_leave();
		DROP TABLE IF EXISTS commands, writes, held; DROP FUNCTION IF EXISTS apply_command');
	$self->create_state($name);
	return;
}

# Sets the current members: functions that are given no names ask these.
sub set_names
{
	my ($self, @names) = @_;
	$self->{names} = [ sort @names ];
	return;
}

# --- querying ---

# Opens a new connection; returns undef if that fails.  See RaftClient.  Scripts watch a node through
# changes of its role, so the session stays open when the node stops leading, unless it is asked to
# be "ordinary" like that of an application.
sub client
{
	my ($self, $name, %options) = @_;

	$options{options} = join ' ', '-c raft_pg.keep_session=on', $options{options} // ()
	  if !$options{ordinary};
	return RaftClient->connect($self->node($name), dbname => $self->database, %options);
}

# Returns a single value, or undef if the node does not answer or reports an error.
sub value
{
	my ($self, $name, $sql, %options) = @_;
	my $kept = %options ? undef : $self->{reuses} ? $self->observers($name) : $self->kept;
	my $client =
		 ($kept && delete $kept->{$name})
	  || $self->client($name, timeout => 20, %options)
	  || return undef;
	my $result = $client->query($sql);
	my $failed = $result->{error} || $result->{lost};

	if ($kept && !$failed) { $kept->{$name} = $client }
	else                   { $client->close }
	return $failed || !@{ $result->{rows} } ? undef : $result->{rows}[0][0];
}

# Executes SQL in a new session.  Returns '', 'lost', or the SQLSTATE and the message.
sub error
{
	my ($self, $name, $sql, %options) = @_;
	no warnings 'once';
	return outcome_of($self->client($name, %options) // die($RaftClient::error), $sql);
}

# The same in this session, which is then closed.
sub outcome_of
{
	my ($client, $sql) = @_;
	my $result = $client->query($sql);

	$client->close;
	return $result->{error} ? "@{ $result->{error} }{qw(C M)}" : $result->{lost} ? 'lost' : '';
}

# Returns the sessions that value() keeps during wait_until(), by node; undef at other times.
sub kept
{
	my ($self) = @_;
	return $self->{kept} && ($self->{kept}{ $self->database } //= {});
}

# Returns this process's open sessions for observe(), by node.  Forgets that of the given node if the
# server has closed it, or if the name now stands for another server.
sub observers
{
	my ($self, $name) = @_;
	return $self->kept if !$self->{observers};
	my $sessions =
	  $self->{observers}{ join ' ', $$, $self->node($name)->port, $self->database } //= {};

	delete $sessions->{$name} if $sessions->{$name} && $sessions->{$name}->is_answered;
	return $sessions;
}

# Like value(), for a query whose result is the same in any session.  The session stays open for the
# next such query, because starting backends is what the tests spend most of their time on.
sub observe
{
	my ($self, $name, $sql) = @_;
	local $self->{reuses} = 1;
	return $self->value($name, $sql);
}

# Returns raft_state() as a hash, which is empty if the node does not answer.
sub state
{
	my ($self, $name) = @_;
	my $json = $self->observe($name, 'SELECT to_jsonb(s)::text FROM raft_state() s');
	return defined $json ? JSON::XS::decode_json($json) : {};
}

# Returns a summary of the commands that a node has applied, and of the rows that RaftLoad has
# written; undef if the node does not answer.
sub digest
{
	my ($self, $name) = @_;
	my $commands = q{SELECT count(*) || ' commands, md5 ' ||
		md5(coalesce(string_agg(index || ':' || md5(command), ',' ORDER BY index, ctid), ''))
		FROM commands};
	my $writes = q{SELECT count(*) || ' rows, md5 ' ||
		md5(coalesce(string_agg(id || ':' || name, ',' ORDER BY id), '')) FROM writes};

	return $self->observe($name,
		$self->{has_writes} ? "SELECT ($commands) || '; ' || ($writes)" : $commands);
}

# --- proposing ---

# Proposes a command on this node; returns its index, or undef if it was refused.
sub propose
{
	my ($self, $name, $command) = @_;
	return $self->value($name, "SELECT raft_propose('$command'::text)");
}

# What a lost connection or a change of leader explains: see doc/reference/errors.md.  The last is
# the error of a switchover that an election has overtaken.
my $interruption = qr/^(lost|08006|08007|25006|40001|57P01|57P03|55000 .* over the leadership)/;

# Further errors that a script has caused on purpose, for as long as they may occur: SQLSTATEs, or patterns for
# the beginning of an outcome.
our @planted;

# Returns true if a client may try again after this outcome of error().
sub is_explained
{
	my ($outcome) = @_;
	return $outcome =~ $interruption || grep { $outcome =~ /^$_/ } @planted;
}

# Calls a function that returns an outcome like error(), until is_explained() does not apply.
# Returns true if the function has succeeded.  Any other error fails the script, as a timeout does.
sub retry
{
	my ($self, $what, $attempt) = @_;
	my ($outcome, %seen);

	$self->wait_until(
		$what,
		sub {
			$outcome = $attempt->();
			note("$what: $outcome") if $outcome && !$seen{$outcome}++;
			return !is_explained($outcome);
		});
	diag("gave up waiting: $what: $outcome") if $outcome;
	return !$outcome;
}

# Like error(), but a login that fails is an outcome, too.
sub attempt
{
	my ($self, $name, $sql, %options) = @_;
	no warnings 'once';
	my $client = $self->client($name, %options);

	return outcome_of($client, $sql) if $client;
	return $RaftClient::error =~ /^(\w{5}): (.*)/ ? "$1 $2" : 'lost';
}

# Runs a statement on the current leader of these nodes (default: all), by retry().
sub on_leader
{
	my ($self, $sql, @names) = @_;
	@names = $self->names if !@names;

	return $self->retry(
		"\"$sql\" on the leader of @names",
		sub {
			my $outcome = 'lost: none of them leads';

			foreach my $name (@names)
			{
				next if ($self->state($name)->{role} // '') ne 'leader';
				$outcome = $self->attempt($name, $sql);
				last if !is_explained($outcome);
			}
			return $outcome;
		});
}

# --- the simulator ---

# Has the simulator read files; returns its output and sets $?.
sub simulator
{
	my ($target, @files) = @_;
	my $output = '';

	# two scripts must not build the simulator at the same time
	open my $lock, '<', 'test/sim/Makefile' or die "test/sim/Makefile: $!";
	flock $lock, Fcntl::LOCK_EX or die "flock: $!";
	IPC::Run::run([ 'make', '-s', '-C', 'test/sim', $target, "FILE=@files" ],
		'<', \undef, '>&', \$output);
	return $output;
}

# Runs before PostgreSQL::Test::Cluster shuts down its servers, because a stopped process cannot
# exit.
END
{
	my $exit = $?;

	foreach my $cluster (@clusters)
	{
		$cluster->resume($_) foreach keys %{ $cluster->{paused} };
		$cluster->{proxy}->stop if $cluster->{proxy};
	}
	$? = $exit;
}

1;
