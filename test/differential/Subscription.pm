
=pod

=head1 NAME

Subscription - lets transactions arrive by subscription, on the plain server and in the group

=head1 DESCRIPTION

The publisher is the database "source" of the plain server, which begins as a copy of "app".  See
"Subscriptions" in README.md.

=cut

package Subscription;

use strict;
use warnings;

use Checks;
use Overlaps;
use PostgreSQL::Test::Utils;
use Prepared;
use RaftFeatures;
use Time::HiRes qw(sleep time);

my $failed_at = qr{processing remote data .* finished at (\w+/\w+)};

# The settings of the database would reach only those workers that start later.
my $create_owner = join '; ', 'CREATE ROLE subscriber LOGIN SUPERUSER',
  map { "ALTER ROLE subscriber SET $_" } 'DateStyle = ISO', 'extra_float_digits = 3',
  'array_nulls = on', 'xmloption = content';

# Identifies rows by all columns if their table has no key, unless some are noise.  PostgreSQL hashes
# OIDs, so each subscriber must choose the partitions "h" itself.
my $publish = <<'END';
SET LOCAL session_replication_role = replica;
DO $$DECLARE command text; BEGIN
	FOR command IN SELECT format('ALTER TABLE %s REPLICA IDENTITY %s', c.oid::regclass, CASE
			WHEN EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attname ~ '^[nl]')
				OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indimmediate)
			THEN 'DEFAULT' ELSE 'FULL' END)
		FROM pg_class c WHERE c.oid >= 16384 AND relkind IN ('r', 'p') AND relpersistence = 'p'
	LOOP EXECUTE command; END LOOP;
	EXECUTE format('CREATE PUBLICATION everything FOR ALL TABLES WITH (publish_via_partition_root = %s)',
		(VIA_ROOT OR EXISTS (SELECT FROM pg_class WHERE relispartition AND relname ~ '^h'))::text);
END$$
END

# Creates the subscriptions' owner, and a table whose rows show how far they have come.
sub new
{
	my ($class, $trial) = @_;
	my $servers = $trial->{servers};

	$servers->admin($_)->value("$create_owner; CREATE TABLE public.journal_marks (id int)")
	  foreach 'plain', $servers->leader;
	return bless { trial => $trial, servers => $servers, mark => 0 }, $class;
}

# Is there a subscription that no error has stopped?
sub is_running { my ($self) = @_; return $self->{is_running}; }

# Returns the session in which the script's transactions run on the publisher.
sub client { my ($self) = @_; return $self->{client}; }

# Executes SQL on the plain server or on the leader, without event triggers.
sub execute
{
	my ($self, $side, $sql) = @_;
	my $servers = $self->{servers};

	return $servers->admin($side eq 'plain' ? $side : $servers->leader)
	  ->value("SET LOCAL session_replication_role = replica; SET LOCAL ROLE subscriber; $sql");
}

# Makes a new publisher, and subscribes to it.  The argument may name "streaming" and "the root".
sub subscribe
{
	my ($self, $options) = @_;
	my $servers   = $self->{servers};
	my $streaming = $options =~ /streaming/ ? 'on' : 'off';
	my $place     = $servers->cluster->node('plain')->connstr . ' user=' . getpwuid $<;

	$self->unsubscribe;
	$self->{trial}->vacate('plain');
	$servers->insist('plain', 'CREATE DATABASE source TEMPLATE app');
	$self->{exists} = 1;
	my $source = $servers->admin('plain', 'source');

	$source->value($publish =~ s/VIA_ROOT/$options =~ m{root} ? 'true' : 'false'/er);
	foreach my $side (qw(plain group))
	{
		# An asynchronous commit can be visible before pg_current_wal_lsn() and slots have reached it.
		my $flushes = $side eq 'plain' ? ', synchronous_commit = local' : '';

		$source->value("SELECT pg_create_logical_replication_slot('to_$side', 'pgoutput')");
		$self->execute(
			$side, "CREATE SUBSCRIPTION inflow CONNECTION '$place dbname=source
				options=-clogical_decoding_work_mem=64kB' PUBLICATION everything
			WITH (create_slot = off, slot_name = to_$side, copy_data = off, disable_on_error,
				streaming = $streaming$flushes)");
	}
	$self->{client} = $servers->client('plain', dbname => 'source');
	$self->{client}->value($Trial::begin_session);
	return $self->{is_running} = 1;
}

# Drops the subscriptions and the publisher, if there are any.
sub unsubscribe
{
	my ($self)  = @_;
	my $servers = $self->{servers};
	my $drop    = 'ALTER SUBSCRIPTION inflow DISABLE; '
	  . 'ALTER SUBSCRIPTION inflow SET (slot_name = NONE); DROP SUBSCRIPTION inflow';

	return if !delete $self->{exists};
	delete @$self{qw(client is_running is_paused is_behind committed)};
	$self->execute(plain => $drop);

	# After a finding the group may not answer, but the plain server must be ready for the next script.
	my $error = eval { $self->execute(group => $drop); 1 } ? undef : $@;
	$servers->cluster->halt($servers->members) if $error;
	delete $servers->{admin}{plain}{source};
	$servers->insist('plain', 'DROP DATABASE source WITH (FORCE)');
	Checks::found(subscription => $error) if $error;
	return;
}

# Disables the subscriptions of these sides until send_backlog().
sub pause
{
	my ($self, @sides) = @_;

	return if !$self->{is_running};
	$self->execute($_, 'ALTER SUBSCRIPTION inflow DISABLE') foreach @sides;
	$self->{is_paused}{$_} = 1 foreach @sides;
	return;
}

# Could the publisher's open transaction have to wait on a subscriber?  Then the servers might take turns
# differently.  Unlogged tables count too, since they may be emptied at any time.
sub would_wait
{
	my ($self) = @_;
	my ($trial, $servers) = @$self{qw(trial servers)};

	return 1
	  if ($trial->in_transaction || Prepared::undecided($trial))
	  && $servers->is_missing_index($servers->leader);

	# The copy has the OIDs of its template.
	return $servers->admin('plain')->value(
		q{WITH locks AS (SELECT relation, datname, mode FROM pg_locks JOIN pg_database d ON d.oid = database)
		SELECT count(*) FROM locks JOIN pg_class c ON c.oid = relation
		WHERE datname = 'source' AND mode <> 'AccessShareLock' AND c.oid >= 16384 AND relkind <> 'S'
			AND (relpersistence = 'u' OR relation IN (SELECT relation FROM locks WHERE datname = 'app'))});
}

# Has the publisher's open transaction written a table whose name the subscribers have given to a new one?  That is not
# subscribed, but PostgreSQL's logicalrep_rel_open() notices only in a new worker.
sub writes_replaced_table
{
	my ($self) = @_;
	my $written = $self->{servers}->admin('plain', 'source')->value(
		q{SELECT string_agg(format('to_regclass(%L)::oid <> %s', oid::regclass, oid), ' OR ') FROM pg_class
		WHERE relkind IN ('r', 'p') AND oid IN (SELECT relation FROM pg_locks JOIN pg_database d ON d.oid = database
			WHERE datname = 'source' AND mode <> 'AccessShareLock')});

	return $written && $self->{servers}->admin('plain')->value("SELECT ($written)::int");
}

# Runs a line on the publisher, and returns whether it has succeeded.  Each transaction is a block, so
# that it can be rolled back if two plain subscribers might differ afterwards.
sub run
{
	my ($self, $sql) = @_;
	my $client    = $self->{client} // return 0;
	my $is_single = ($client->{status} // 'I') eq 'I' && $sql !~ /^BEGIN/;

	Trial::ask($client, 'BEGIN') if $is_single;
	my $succeeded = $sql eq 'COMMIT' || Trial::ask($client, $sql)->{C} eq '00000';

	return $succeeded if !$is_single && $sql ne 'COMMIT';
	$succeeded &&= Trial::ask($client, 'SET CONSTRAINTS ALL IMMEDIATE')->{C} eq '00000';
	my $end =
	  $succeeded && !$self->would_wait && !$self->writes_replaced_table ? 'COMMIT' : 'ROLLBACK';

	$self->{committed}++ if "@{ Trial::ask($client, $end)->{results} // [] }" eq 'COMMIT';
	return $succeeded;
}

# Marks the end of what the publisher has committed, and enables the paused subscriptions.
sub send_backlog
{
	my ($self) = @_;

	return if !$self->{is_running};
	if (my $count = delete $self->{committed})
	{
		$self->{is_behind} += $count;
		$self->{servers}->admin('plain', 'source')
		  ->value('INSERT INTO public.journal_marks VALUES (' . ++$self->{mark} . ')');
	}
	$self->execute($_, 'ALTER SUBSCRIPTION inflow ENABLE')
	  foreach sort keys %{ delete $self->{is_paused} // {} };
	return;
}

# Makes the subscription of this side skip a transaction, and enables it.
sub skip
{
	my ($self, $side, $lsn) = @_;

	$self->{skips}{"$side $lsn"}++;
	return $self->execute($side,
		"ALTER SUBSCRIPTION inflow SKIP (lsn = '$lsn'); ALTER SUBSCRIPTION inflow ENABLE");
}

# Repeats a skip that a server has forgotten, and returns true if there was one.  A transaction that has
# found no rows does not advance the origin.  So it comes again, and PostgreSQL then clears the skip-LSN.
# The repeated skip may in turn replace that of a later transaction.
sub skip_again
{
	my ($self, $name) = @_;
	my $side  = $name eq 'plain' ? $name : 'group';
	my $log   = slurp_file($self->{servers}->cluster->node($name)->logfile);
	my $lsn   = ($log =~ /$failed_at/g)[-1] // return 0;
	my $skips = $self->{skips}{"$side $lsn"};

	return 0 if !$skips || $skips > 5 || $log !~ /skip-LSN of subscription "inflow" cleared/;
	$self->skip($side, $lsn);
	return 1;
}

# Waits until a subscription has "applied" the last mark, has "failed", or "waits" on the plain server.
sub outcome
{
	my ($self, $name) = @_;
	my $deadline = time + $RaftCluster::patience;
	my $waits    = $name eq 'plain' ? 'EXISTS (SELECT FROM pg_locks WHERE NOT granted)' : 'false';

	while (time < $deadline)
	{
		my $outcome = $self->{servers}->admin($name)->value(
			"SELECT CASE WHEN $self->{mark} IN (TABLE public.journal_marks) THEN 'applied'
				WHEN NOT subenabled THEN 'failed' WHEN $waits THEN 'waits' END
			FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = 'app'");

		return $outcome if $outcome && !($outcome eq 'failed' && $self->skip_again($name));
		sleep 0.01;
	}
	return 'stalled';
}

# Waits until both subscriptions have applied everything, or an error has stopped both.  Returns which it
# is, and what the plain server has logged.
sub same_outcome
{
	my ($self) = @_;
	my ($trial, $servers) = @$self{qw(trial servers)};
	my $plain = $self->outcome('plain');

	$trial->diverge if $plain eq 'waits';    # in a trigger, which would_wait() cannot foresee
	my $group = $self->outcome($servers->leader);
	my $log   = $servers->news('plain');

	return ($plain, $log) if $plain eq $group;
	$log .= $servers->news($servers->leader);
	$trial->diverge if $log =~ /$Trial::cannot_compare/;
	return Checks::found(
		subscription => "it has $plain on the plain server, but $group in the group",
		$log =~ /logical replication .*worker: (ERROR: .*)/g);
}

# Waits for the arrival of what the publisher has committed.  After an error, both subscriptions skip the
# transaction that the plain one has named.  They stay disabled if it names none, or if that is not possible now.
sub await
{
	my ($self) = @_;
	my $trial = $self->{trial};

	$self->send_backlog;
	my $count = delete $self->{is_behind} // return;

	$trial->{slots}->expect_batches if $trial->{slots};
	$trial->{sequences}->expect_noise;
	my ($outcome, $log) = $self->same_outcome;

	while ($outcome eq 'failed' && !$trial->is_busy && $count-- > 0)
	{
		my $lsn = ($log =~ /$failed_at/g)[-1] // last;

		$self->skip($_, $lsn) foreach qw(plain group);
		$Trial::counts{'transactions that were skipped'}++;
		($outcome, $log) = $self->same_outcome;
	}
	$self->{is_running} = $outcome eq 'applied' or return;
	$Trial::counts{'transactions that have arrived'} += $count;
	Overlaps::look($trial);
	return $count && Overlaps::count($trial, 'subscription');
}

1;
