
=pod

=head1 NAME

Events - the methods of a Trial that hold up or crash members, change the leader, and take snapshots

=cut

package Events;

use strict;
use warnings;

use Checks;
use Encode ();
use Overlaps;
use Prepared;
use RaftInjection;
use Time::HiRes ();

# --- busy followers ---

# Holds the followers' processes at an injection point, until release().
sub hold
{
	my ($self, $point) = @_;
	my $servers = $self->{servers};

	$self->{held}{$point} =
	  [ map { RaftInjection->new($servers->cluster, $_) } $servers->followers ];
	$_->set($point, 'wait') foreach @{ $self->{held}{$point} };
	return;
}

sub release
{
	my ($self) = @_;

	foreach my $point (keys %{ $self->{held} })
	{
		$_->clear($point) foreach @{ delete $self->{held}{$point} };
	}
	return;
}

# A session of the first follower locks a table, until it has kept a process waiting for a moment.
sub start_reader
{
	my ($self, $table) = @_;
	my $client = $self->{reader} = $self->{servers}->client(($self->{servers}->followers)[0]);

	$client->query("BEGIN; LOCK $table IN ACCESS SHARE MODE");
	return $client->send_query(
		q{DO $$BEGIN WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted
			AND pg_backend_pid() = ANY (pg_blocking_pids(pid))) LOOP PERFORM pg_sleep(0.05); END LOOP;
		PERFORM pg_sleep(0.3); END$$; ROLLBACK});
}

# --- streamed DDL ---

my $parallel_applier = q{FROM pg_stat_activity a WHERE backend_type = 'raft_pg parallel applier'};

# Gives the parallel appliers time to catch up, and notes the transactions in which they have
# stored catalog rows.  Only the counts depend on how long that takes.
sub await_streaming
{
	my ($self) = @_;
	my $servers = $self->{servers};

	foreach my $name ($self->{event} ? () : $servers->followers)
	{
		foreach (1 .. 10)
		{
			my $xid = $servers->admin($name)->value(
				qq{SET LOCAL raft_pg.local_writes = on;
					SELECT max((txid_snapshot_xmax(txid_current_snapshot()) >> 32 << 32)
					+ backend_xid::text::bigint) $parallel_applier AND EXISTS (SELECT FROM pg_locks
					WHERE pid = a.pid AND relation < 16384 AND mode = 'RowExclusiveLock')});

			$self->{streamed}{xids}{$name} = $xid if $xid;
			last                                  if $xid;
			Time::HiRes::sleep(0.01);
		}
	}
	return;
}

sub end_parallel_applier
{
	my ($self) = @_;
	my $servers = $self->{servers};

	return if $self->{event};
	return $servers->attempt(($servers->followers)[0],
		"SELECT pg_terminate_backend(pid) $parallel_applier");
}

# Counts what has become of the transaction that await_streaming() has seen last.
sub count_streamed
{
	my ($self)   = @_;
	my $streamed = delete $self->{streamed} // return;
	my $is_kept  = grep {
		!$self->{servers}
		  ->attempt($_, "SET LOCAL raft_pg.local_writes = on;
			SELECT 1 / (txid_status($streamed->{xids}{$_}) = 'committed')::int")
	} keys %{ $streamed->{xids} };
	my $what = 'streamed DDL ' . ($is_kept ? 'committed' : 'discarded');

	$Trial::counts{$_}++ foreach $what, map { "$what after $_" } keys %{ $streamed->{with} };
	return;
}

# Crashes a member while the first session is in a transaction, which ends if that is the leader.
sub crash_in_transaction
{
	my ($self, $number) = @_;

	# crash() would await a running snapshot, which may be waiting for this transaction's locks.
	return 0                               if $self->{event} || $self->{drain};
	$self->{streamed}{with}{'a crash'} = 1 if $self->{streamed};
	$self->crash($number);
	return 1 if $number != 0;
	$_->[1]{lost} = 1 foreach values %{ $self->{sessions} };
	$self->leave_leader;
	$self->compare;
	return 1;
}

# --- events ---

# Empties the unlogged tables.  If a prepared transaction prevents that, it is done after the decision.
sub empty_unlogged
{
	my ($self) = @_;

	delete $self->{unlogged};
	my $tables = $self->{servers}->admin('plain')->value(
		q{SELECT string_agg('ONLY ' || oid::regclass, ', ' ORDER BY oid) FROM pg_class
		WHERE relpersistence = 'u' AND relkind = 'r'}) // return;
	my $sql =
	  'SET LOCAL session_replication_role = replica; TRUNCATE ' . Encode::decode('UTF-8', $tables);

	return $self->{unlogged} = !$self->meanwhile($sql) if Prepared::undecided($self);

	# the functions of indexes may need this path, and may fail all the same
	return $self->statement("SET search_path = app, public; $sql", 'second') || $self->diverge;
}

# A new leader has neither the client's session nor the rows of unlogged tables.
sub leave_leader
{
	my ($self) = @_;

	$self->disconnect;
	$self->end_event if Prepared::undecided($self);
	$self->empty_unlogged;
	$self->disconnect;
	$self->{sequences}->expect_noise;
	$self->{taken_over} = Prepared::undecided($self);
	return;
}

# Crashes the leader (0) or a follower, which need not have applied everything yet.
sub crash
{
	my ($self, $number, $is_long) = @_;
	my $servers = $self->{servers};
	my $name    = ($servers->leader, $servers->followers)[$number];

	$self->end_event;
	$self->{sequences}->expect_noise;
	my $error = $servers->crash($name, $is_long);
	Checks::found(applier => "after a crash, $error") if $error;
	$self->{snapshots}{$name} =~ s/^\d+/0/;
	$Trial::counts{crash}++;
	return;
}

sub begin_event
{
	my ($self, $event, $number, $at_once) = @_;
	my $servers = $self->{servers};
	my $name    = ($servers->followers)[ $number - 1 ];
	my $method  = $event eq 'join' ? 'replace' : $event;

	$self->leave_leader if $event eq 'transfer';
	$at_once ? $self->end_event : $self->compare;
	Checks::catalogs($servers, $name)    # last chance
	  if $event ne 'transfer' && !$at_once && !Prepared::blocks_readers($self);
	$self->{sequences}->expect_noise;
	$servers->{has_blocked_readers} = Prepared::blocks_readers($self);
	$self->{event}                  = [ $event, $name, $servers->$method($name) ];
	$Trial::counts{$event}++;
	return;
}

sub end_event
{
	my ($self) = @_;
	my ($event, $name, $await) = @{ delete $self->{event} // return };

	my $error = $await->();

	Checks::found($event eq 'transfer' ? 'applier' : 'snapshot', "a $event fails: $error")
	  if $error;
	return if $event eq 'transfer';
	$self->note_snapshots($name);

	# Until the slot has passed the snapshot, this member would not stay the leader.
	return if !$self->{slots};
	Prepared::commit_all($self)
	  if Prepared::blocks_readers($self);    # the output of a row type needs a lock
	return $self->{slots}->pass_snapshot($name, $self->{only_group});
}

# Waits until the event's snapshot has begun, or has ended unseen.  Only the counts depend on that.
sub await_snapshot
{
	my ($self) = @_;

	foreach (1 .. ($self->{event} ? 150 : 0))
	{
		last if Overlaps::is_sending_snapshot($self);
		Time::HiRes::sleep(0.02);
	}
	return;
}

# Waits until no builder has slept for half a second.  One may still be waiting for a prepared transaction.
sub await_builds
{
	my ($self) = @_;

	for (my $left = 5; $left > 0; $left = Overlaps::is_building_slowly($self) ? 5 : $left - 1)
	{
		Time::HiRes::sleep(0.1);
	}
	return;
}

# Begins a transfer to this follower, which goes no further than its drain until end_drain().
sub begin_drain
{
	my ($self, $number) = @_;

	$self->end_event;
	$self->{drain} = $self->{servers}->drain(($self->{servers}->followers)[ $number - 1 ]);
	$Trial::counts{drain}++;
	return;
}

sub end_drain
{
	my ($self) = @_;
	my $drain = delete $self->{drain} // return;

	my $finding = !eval { $self->leave_leader; 1 } && $@;
	my $error   = $self->{servers}->end_drain($drain);

	die $finding                                                         if $finding;
	Checks::found(applier => "a transfer fails after its drain: $error") if $error;
	return;
}

# Runs a line with an event.  That ends a drain, if there is one.
sub run_event
{
	my ($self, $line) = @_;
	my ($event, $number, $manner, $goes_on) = $line =~ /^-- (\w+) (\w+)( at once| for long)?( &)?$/;

	$self->stop_consumer if $line =~ /^-- (transfer [12]|crash 0.*|hand over)$/;
	$self->end_drain;
	return                             if $event eq 'hand';
	return $self->begin_drain($number) if $event eq 'drain';
	if ($event eq 'crash')
	{
		$self->leave_leader if $number == 0;
		return $self->crash($number, $manner && $number == 0);
	}
	$self->begin_event($event, $number, $manner);
	$event eq 'transfer' ? $self->end_event : $self->compare if !$goes_on;
	return;
}

1;
