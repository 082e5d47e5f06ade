
=pod

=head1 NAME

RaftOperations - what the torture's administrator does, and repeats if a crash has interrupted it

=head1 SYNOPSIS

  RaftOperations::use_cluster($cluster);
  RaftOperations::operate($round);
  RaftOperations::settle(qw(a b d));

=cut

package RaftOperations;

use strict;
use warnings;

use Exporter qw(import);
use RaftDrain;
use Test::More;
use Time::HiRes qw(sleep);

our @EXPORT_OK = qw(@servers);
our @servers   = qw(a b c d e);
our $log_mb    = $ENV{RAFT_LONG} ? 16 : 4;    # the size of a log that is to wrap

my $cluster;
my %noted;

sub use_cluster { ($cluster) = @_; return; }

# --- servers ---

# Returns those of these servers that run.  A spare one is first started when it is to join.
sub running
{
	return grep { $cluster->node($_)->{_pid} } @_;
}

# Starts servers again.  Their groups must start by themselves.  Only after several kills in a row, which
# look like crashes of a group, we end the pause that follows those, as the manual says.
sub start_with_groups
{
	my (@names) = @_;
	my $query =
	  q{SELECT CASE WHEN reason ~ 'the server has crashed' THEN 'paused' ELSE 'starting' END
		FROM raft_state(), raft.node WHERE removed_at IS NULL AND NOT EXISTS (SELECT FROM pg_stat_raft_processes
			WHERE backend_type = 'raft_pg node' AND datname = current_database())};

	$cluster->start_again(@names);
	foreach my $name (@names)
	{
		my $has_started = sub {
			my $state = $cluster->value($name, "SELECT coalesce(($query), 'started')");

			# A server that is joining or has left may not have the database, or the extension in it.
			return $cluster->attempt($name, $query) =~ /^(3D000|42883|42P01|57P03)/ if !$state;
			$cluster->value($name, 'SELECT raft_start()') if $state eq 'paused';
			return $state eq 'started';
		};

		$cluster->in_database($_,
			sub { $cluster->wait_until("the node of $name in $_", $has_started) })
		  foreach qw(postgres app);
	}
	return;
}

sub crash
{
	my ($fault) = @_;
	my @victims = running(@{ $fault->{victims} });

	sleep $fault->{after};
	$cluster->crash(@victims);
	sleep $fault->{down};
	start_with_groups(@victims);
	return;
}

# Stops a server in the regular way, and kills others before that is complete, perhaps also that
# one.
sub restart
{
	my ($name, $fault) = @_;
	my %is_victim = map { $_ => 1 } running(@{ $fault ? $fault->{victims} : [] });

	kill 'INT', $cluster->node($name)->{_pid};
	if ($fault)
	{
		sleep $fault->{after} / 5;
		$cluster->crash(keys %is_victim);
	}
	$cluster->node($name)->stop('fast', fail_ok => 1) if !$is_victim{$name};
	start_with_groups(sort(keys %{ { %is_victim, $name => 1 } }));
	return;
}

# --- members ---

# The server that leads, if any, and the members that it knows.
sub find_leader
{
	foreach my $name (@servers)
	{
		my $state = $cluster->state($name);
		return $name if ($state->{role} // '') eq 'leader' && $state->{has_quorum};
	}
	return undef;
}

sub voters
{
	my ($leader) = @_;
	return $cluster->value($leader,
		q{SELECT string_agg(node, ' ' ORDER BY node) FROM raft.members WHERE change IS NULL}) // '';
}

# Sends a statement without waiting for it; returns the session, or nothing if the server is down.
sub begin_call
{
	my ($name, $sql) = @_;
	my $client = $cluster->client($name) or return;

	$client->send_query($sql);
	return $client;
}

# Starts these servers on empty disks.  They join by themselves, if raft_pg.members lists them.
sub start_empty
{
	my (@names) = @_;

	$cluster->empty(@names);
	return $cluster->start_again(@names);
}

# Empties a member's disk once all members vote in all databases, as the manual demands.  A new database can have
# only two voters, and would lose its majority for good.  $swaps is the RaftSwaps that creates databases, if any.
sub lose_disk
{
	my ($name, $swaps) = @_;
	my $lock  = $swaps && $swaps->lock_copies;
	my $query = q{SELECT raft_is_leader()
		AND NOT EXISTS (SELECT FROM raft_check() WHERE problem = 'incomplete database')};
	my $is_complete = sub { ($cluster->value(find_leader() // (return 0), $query) // '') eq 't' };

	$cluster->in_database('postgres',
		sub { $cluster->wait_until('all members to vote in all databases', $is_complete) });
	return start_empty($name);
}

# What the faults of a round can do to each kind of call, beside what they do to any statement.  A member is down
# (08001, 57014), or an earlier call is still at work (55006) or has done the job (42704).
my %interrupted = (
	removal    => qr/^(42704|55006|57014)/,
	repair     => qr/^(08001|55006)/,
	switchover => qr/^(08001|55006)/);

# Returns true if these results of a kind of call have no error.  One that no fault explains fails the script.
sub succeeded
{
	my ($kind, @results) = @_;
	my @failed = grep { $_->{error} || $_->{lost} } @results;
	local @RaftCluster::planted;

	foreach my $error (
		grep { !$noted{$_}++ }
		map { "$_->{C} $_->{M}: " . ($_->{D} // '') } map { $_->{error} // () } @failed)
	{
		ok( RaftCluster::is_explained($error) || scalar($error =~ $interrupted{$kind}),
			"the planted faults explain why a $kind has failed with $error");
	}
	return !@failed;
}

# Begins to remove the members other than these, and returns the sessions that wait for that.  It does
# so while the new ones catch up, so one joint configuration can replace several.
sub begin_removals
{
	my ($leader, @names) = @_;
	my %leaving = map { $_ => 1 } split ' ',
	  $cluster->value($leader, q{SELECT string_agg(node, ' ') FROM raft.members}) // '';

	return if grep { !delete $leaving{$_} } @names;    # one has not joined yet
	return map { begin_call($leader, "SELECT raft_remove_node('$_', '15s')") } sort keys %leaving;
}

# Retries what a crash has interrupted, as an administrator does.
sub finish_removals
{
	my (@names) = @_;

	%noted = ();
	return $cluster->wait_until(
		"the members @names",
		sub {
			my $leader = find_leader() or return 0;
			return 1 if voters($leader) eq "@names" && !defined $cluster->state($leader)->{change};
			succeeded(removal => map { $_->answer } begin_removals($leader, @names));
			return 0;
		});
}

# Waits until these servers are the members of the main group, and the other group has followed.
sub settle
{
	my (@names) = @_;

	return $cluster->in_database('postgres',
		sub { finish_removals(@names) && $cluster->wait_members(@names) })
	  && $cluster->wait_members(@names);
}

# --- operations ---

# Begins to change the members, or the leader; returns the sessions that wait for it.
sub begin_change
{
	my ($round) = @_;
	my @wanted  = @{ $round->{members} };
	my @members = $cluster->names;
	my @new     = grep { "@members" !~ $_ } @wanted;

	$cluster->configure(\@servers, members => $cluster->list(@wanted)) if "@wanted" ne "@members";
	lose_disk(@$round{qw(away swaps)}) if $round->{operation} eq 'lose a disk';
	start_empty(@new);

	# The faults are to strike the removals too, which cannot begin before this.
	$cluster->wait_until(
		"@new to be admitted",
		sub {
			!grep { !$cluster->id($_) } @new;
		}) if $round->{operation} eq 'replace';
	my $leader = find_leader() or return;

	return $round->{operation} eq 'transfer'
	  ? begin_call($leader, 'SELECT raft_transfer_leadership()')
	  : begin_removals($leader, @wanted);
}

# Proposes commands that leave nothing behind, until the other members have dropped entries that this
# stopped one does not have.
sub wrap_log
{
	my ($away) = @_;
	my @others = $cluster->others($away);
	my $lacked = $cluster->state($cluster->wait_leader(@others))->{last_index} + 1;

	return $cluster->wait_until(
		'the log to wrap',
		sub {
			my $leader = find_leader() or return 0;

			$cluster->value($leader, q{SELECT raft_propose(repeat('x', 200000), '2s')})
			  foreach 1 .. $log_mb;
			return !
			  grep { ($cluster->value($_, 'SELECT first_index FROM pg_stat_raft') // 0) <= $lacked }
			  @others;
		});
}

sub begin_repair { my ($name) = @_; return begin_call($name, 'SELECT raft_repair()'); }

# Waits for the session of begin_repair(), if any, and repairs again if faults have prevented that.
sub finish_repair
{
	my ($name, @calls) = @_;

	return ok(
		$cluster->wait_until(
			"the repair of $name",
			sub {
				@calls = begin_repair($name) if !@calls;
				return @calls && succeeded(repair => map { $_->answer } splice @calls);
			}),
		'a repair succeeds, although servers are killed');
}

# Runs the operation of a round of RaftTorture::choose_round(), and kills servers meanwhile.
sub operate
{
	my ($round) = @_;
	my @faults  = @{ $round->{faults} };
	my @changes = $cluster->in_database('postgres', sub { begin_change($round) });

	if ($round->{operation} eq 'restart')
	{
		restart($_, shift @faults) foreach $cluster->names;
	}
	elsif ($round->{operation} eq 'away')
	{
		$cluster->node($round->{away})->stop;
		ok(wrap_log($round->{away}), 'the log wraps while a member is away');
		start_with_groups($round->{away});
	}
	my @repairs = $round->{operation} eq 'repair' ? begin_repair($round->{away}) : ();

	crash($_) foreach @faults;
	$_->close foreach @changes;
	finish_repair($round->{away}, @repairs) if $round->{operation} eq 'repair';
	return;
}

# Tries a switchover, whose drain lasts for a while, and returns true if it succeeds.
sub try_switchover
{
	my $leader = $cluster->wait_leader                                             or return 0;
	my $drain  = RaftDrain->begin($cluster, $leader, 'raft_transfer_leadership()') or return 0;

	sleep 1 + rand 2 if $drain->is_holding;
	return succeeded(switchover => $drain->end);
}

1;
