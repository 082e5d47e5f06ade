
=pod

=head1 NAME

RaftProcesses - the methods of RaftCluster that find, stop and kill a server's processes

=cut

package RaftProcesses;

use strict;
use warnings;

use List::Util ();
use PostgreSQL::Test::Utils;

# Kills only the postmasters with SIGKILL, like a crash; their children must exit by themselves.
sub kill9
{
	my ($self, @names) = @_;
	my @nodes       = map { $self->node($_) } @names;
	my @postmasters = map { $_->{_pid} } @nodes;

	kill 'STOP', @postmasters;    # a child that we miss could keep the server from starting
	my @processes = (@postmasters, map { children_of($_) } @postmasters);

	$_->kill9 foreach @nodes;
	my $ended = $self->wait_until(
		"the processes of @names to end",
		sub {
			!grep { alive($_) } @processes;
		});

	# A server does not start while the PID in its lock files exists (CreateLockFile()).  That may be
	# a zombie, if nobody reaps orphans, or by then a process of another server.
	foreach my $node ($ended ? @nodes : ())
	{
		unlink $node->data_dir . '/postmaster.pid',
		  $node->host . '/.s.PGSQL.' . $node->port . '.lock';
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

1;
