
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

All times are upper limits after which a test gives up, never expectations: on a slow
machine a test is slow, but does not fail.

=cut

package RaftCluster;

use strict;
use warnings;

use Fcntl ();
use FindBin;
use IPC::Run   ();
use JSON::XS   ();
use List::Util ();
use POSIX      ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RaftClient;
use RaftPreload;
use RaftProxy;
use Test::More;
use Test2::API  ();
use Time::HiRes qw(sleep time);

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

# On request, stop at the first failure: with an old bug (test/mutants), the rest might hang.
Test2::API::test2_stack()->top->listen(
	sub {
		my ($hub, $event) = @_;
		my $assertion = $event->facet_data->{assert};
		exit 1 if $assertion && !$assertion->{pass};
	}) if $ENV{RAFT_FAIL_FAST};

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
			  eval { $self->{nodes}{$name}->init(extra => [ '--no-locale', '-E', 'UTF8' ]); 1; };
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

# Makes the apply function of one node raise a transient error, until mend_apply() is called.
sub break_apply
{
	my ($self, $name) = @_;
	return $self->secretly(
		$name, q{ALTER FUNCTION apply_command RENAME TO away;
		CREATE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql
			AS $$ BEGIN RAISE io_error USING MESSAGE = 'apply_command is broken'; END $$});
}

sub mend_apply
{
	my ($self, $name) = @_;
	return $self->secretly($name,
		'DROP FUNCTION apply_command; ALTER FUNCTION away RENAME TO apply_command');
}

# Lets a parallel query borrow the 64 worker slots that a server has for index workers, for an hour.
# Raise max_parallel_workers for that.  A stable function lets each worker sleep before its scan:
# since PostgreSQL 17 the first workers read ahead, and the last ones would find no page left.
sub borrow_index_slots
{
	my ($self, $name) = @_;
	my $client = $self->{borrower} = $self->client($name, dbname => 'template1');

	$client->run(
		'CREATE TABLE wide WITH (parallel_workers = 64) AS SELECT FROM generate_series(1, 30000)',
		q{CREATE FUNCTION doze() RETURNS boolean STABLE PARALLEL SAFE LANGUAGE plpgsql
			AS 'BEGIN PERFORM pg_sleep(3600); RETURN true; END'},
		'SET max_parallel_workers_per_gather = 64; SET parallel_setup_cost = 0');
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
sub create_anew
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

# --- waiting ---

# Polls, ever less often, until the condition is true.  After a timeout prints the states of the nodes and returns
# false.  Meanwhile value() keeps its connections: a new backend for each question would take most
# of the processor from the servers.
sub wait_until
{
	my ($self, $what, $condition, %options) = @_;
	my $begin    = time;
	my $deadline = $begin + ($options{timeout} // $patience);
	local $self->{kept} = {};

	while (time < $deadline)
	{
		my $value = $condition->();
		return $value if $value;
		sleep List::Util::min(0.02 + (time - $begin) / 8, 0.15);
	}
	diag("gave up waiting: $what");
	$self->report;
	return 0;
}

# A test: the condition comes to be true.
sub eventually
{
	my ($self, $property, $condition) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return ok($self->wait_until($property, $condition), $property);
}

# A test: waits until the query has this value on a node, or on all nodes of an array.
sub becomes
{
	my ($self, $names, $query, $expected, $name) = @_;
	my $values;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$names = [$names] if !ref $names;
	$self->wait_until(
		$name,
		sub {
			$values = [ map { $self->value($_, $query) // 'nothing' } @$names ];
			return !grep { $_ ne $expected } @$values;
		});
	return is_deeply($values, [ ($expected) x @$names ], $name);
}

# Waits until a query on this node returns true or a number other than 0, and returns that.
sub wait_for
{
	my ($self, $name, $query, @options) = @_;
	return $self->wait_until("\"$query\" on $name",
		sub { ($self->value($name, $query, @options) // '') =~ s/^f$//r });
}

# Waits until a column of this node's raft_state() has a value, or matches a pattern.
sub wait_state
{
	my ($self, $name, $column, $wanted) = @_;
	my $pattern = ref $wanted ? $wanted : qr/^\Q$wanted\E\z/;

	return $self->wait_until("the $column of $name to be $wanted",
		sub { ($self->state($name)->{$column} // '') =~ $pattern });
}

# Waits until this node's server log, from an offset on, matches a pattern.
sub wait_logged
{
	my ($self, $name, $pattern, $offset) = @_;
	return $self->wait_until("$name to log $pattern",
		sub { slurp_file($self->node($name)->logfile, $offset) =~ $pattern });
}

sub report
{
	my ($self) = @_;

	foreach my $name ($self->names)
	{
		my $state = $self->{paused}{$name} ? { paused => 1 } : $self->state($name);
		diag("$name: " . (%$state ? JSON::XS->new->canonical->encode($state) : 'does not answer'));
	}
	return;
}

# Waits until these nodes (default: all) follow one leader in the same term; returns its name.
sub wait_leader
{
	my ($self, @names) = @_;
	@names = $self->names if !@names;

	return $self->wait_until(
		"one leader of @names",
		sub {
			my @states  = map  { $self->state($_) } @names;
			my @leaders = grep { ($states[$_]{role} // '') eq 'leader' } 0 .. $#names;
			return 0 if @leaders != 1;
			my $leader = $names[ $leaders[0] ];
			my $term   = $states[ $leaders[0] ]{term};
			foreach my $state (@states)
			{
				return 0
				  if !defined $state->{term}
				  || $state->{term} != $term
				  || ($state->{leader} // '') ne $leader;
			}
			return $leader;
		});
}

# Transfers the leadership until this node has it.
sub make_leader
{
	my ($self, $name) = @_;

	return $self->wait_until(
		"$name to lead",
		sub {
			my $now = $self->wait_leader;
			$self->value($now, "SELECT raft_transfer_leadership('$name')") if $now ne $name;
			return $now eq $name;
		});
}

sub wait_applied
{
	my ($self, $index, @names) = @_;
	@names = $self->names if !@names;

	return $self->wait_until(
		"index $index applied by @names",
		sub {
			!grep { ($self->state($_)->{applied_index} // -1) < $index } @names;
		});
}

# Waits until all nodes have applied what is committed now.  While clients write, each new barrier
# asks for more, so a node that lags need only reach the index of the first one that succeeded.
sub catch_up
{
	my ($self) = @_;
	my $target;
	my $has_caught_up = sub {
		my ($name) = @_;
		my $index = $self->observe($name, 'SELECT raft_barrier()');

		$target //= $index;
		return 1 if defined $index;
		my $state = $target && $self->state($name) or return 0;

		return ($state->{state} // '') eq 'lagging' && $state->{applied_index} >= $target;
	};

	return $self->wait_until(
		'all nodes to catch up',
		sub {
			!grep { !$has_caught_up->($_) } $self->names;
		});
}

# Where the replicated tables of the members differ, by their checksums, or why they could not be
# compared; '' = nowhere.
sub differences
{
	my ($self, $name) = @_;
	my $deadline = time + $patience;
	my $result;

	do
	{
		my $client = $self->client($name, timeout => $patience + 30)
		  or return "$name: $RaftClient::error";
		$result = $client->query(
			"SELECT concat_ws(' ', coalesce(table_name, object), node, error), equal FROM raft_verify('$patience s')"
		);
		$client->close;
	} while ($result->{error} && $result->{error}{C} eq '40001' && time < $deadline);

	return "$result->{error}{C} $result->{error}{M}" if $result->{error};
	return 'connection lost'                         if $result->{lost};
	return 'no answer'                               if !@{ $result->{rows} };
	return join "\n", map { $_->[0] } grep { ($_->[1] // '') ne 't' } @{ $result->{rows} };
}

# Waits until these nodes have applied the whole log and have the same state.
sub wait_same_state
{
	my ($self, @names) = @_;
	@names = $self->names if !@names;

	return $self->wait_until(
		"the same state on @names",
		sub {
			my @states = map { $self->state($_) } @names;
			my $last   = $states[0]{last_index} // return 0;
			foreach my $state (@states)
			{
				return 0
				  if ($state->{last_index} // -1) != $last
				  || ($state->{applied_index} // -1) != $last;
			}
			my @digests = map { $self->digest($_) // return 0 } @names;
			return !grep { $_ ne $digests[0] } @digests;
		});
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

# The SQLSTATEs of further errors that a script has caused on purpose, for as long as they may occur.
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

# --- faults ---

# Kills only the postmasters with SIGKILL, like a crash; their children must exit by themselves.
sub kill9
{
	my ($self, @names) = @_;
	my %postmaster = map { $_ => $self->node($_)->{_pid} } @names;
	my @processes  = (values %postmaster, map { children_of($_) } values %postmaster);

	$self->node($_)->kill9 foreach @names;
	my $ended = $self->wait_until(
		"the processes of @names to end",
		sub {
			!grep { alive($_) } @processes;
		});

	# if nobody reaps orphans, the postmaster remains as a zombie, which keeps its lock files valid
	foreach my $name (@names)
	{
		my $node     = $self->node($name);
		my $deadline = time + 1;

		sleep 0.01 while -e "/proc/$postmaster{$name}" && time < $deadline;
		unlink $node->data_dir . '/postmaster.pid',
		  $node->host . '/.s.PGSQL.' . $node->port . '.lock'
		  if $ended && -e "/proc/$postmaster{$name}";
	}
	return $ended;
}

# SIGKILL to every process of these servers, whatever each is doing.
sub crash
{
	my ($self, @names) = @_;
	my @postmasters = map { $self->node($_)->{_pid} } @names;

	kill 'STOP', @postmasters;                           # they must not start any others
	kill 'KILL', map { children_of($_) } @postmasters;
	return $self->kill9(@names);
}

sub start_again
{
	my ($self, @names) = @_;
	$self->node($_)->start foreach @names;
	return;
}

# Stops every process of a server with SIGSTOP; the postmaster first, so that it cannot start new
# ones.
sub pause
{
	my ($self, $name) = @_;
	my $postmaster = $self->node($name)->{_pid};

	kill 'STOP', $postmaster;
	my @children = children_of($postmaster);
	kill 'STOP', @children;
	$self->{paused}{$name} = [ @children, $postmaster ];
	return;
}

sub resume
{
	my ($self, $name) = @_;
	my $pids = delete $self->{paused}{$name} or return;

	kill 'CONT', @$pids;
	return;
}

# Returns the PIDs of the processes of this type on a node, for all databases.
sub processes
{
	my ($self, $name, $type) = @_;
	return split ' ',
	  $self->value($name,
		"SELECT string_agg(pid::text, ' ') FROM pg_stat_activity WHERE backend_type = '$type'");
}

# Returns the PID of a worker, such as "node" or "applier", on a server with one group, or undef.
sub worker
{
	my ($self, $name, $kind) = @_;
	return $self->value($name,
		"SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg $kind'");
}

# Returns the PID of a node's process whose title has this text.  Flushers are in no view.
sub process_titled
{
	my ($self, $name, $text) = @_;

	return List::Util::first
	{
		(eval { slurp_file("/proc/$_/cmdline") } // '') =~ /\Q$text\E/
	}
	children_of($self->node($name)->{_pid});
}

sub children_of
{
	my ($parent) = @_;
	my @children;

	foreach my $file (glob '/proc/[0-9]*/stat')
	{
		open my $stat, '<', $file or next;
		my $line = <$stat> // '';
		close $stat;

		# the process name, in parentheses, may contain any characters
		push @children, $1
		  if $line =~ /^(\d+) \(.*\) \S (\d+) /s && $2 == $parent;
	}
	return @children;
}

# Zombies do not count as alive.
sub alive
{
	my ($pid) = @_;

	open my $stat, '<', "/proc/$pid/stat" or return 0;
	my $line = <$stat> // '';
	close $stat;
	return $line =~ /\) ([^ZX]) /s ? 1 : 0;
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
