
=pod

=head1 NAME

RaftStalls - stalls or ends one worker of one group, and waits until an ordinary role can write

=head1 DESCRIPTION

For a cluster of RaftDatabases.  Superusers get in where applications do not, so the writes are those
of the role "shopper", each after a new login.

=cut

package RaftStalls;

use strict;
use warnings;

use List::Util qw(first);

my @stalled;

END { kill 'CONT', @stalled }

sub new
{
	my ($class, $cluster) = @_;

	$cluster->define(
		'CREATE ROLE shopper LOGIN; CREATE TABLE purchase (at timestamptz DEFAULT now()); GRANT ALL ON purchase TO shopper'
	);
	return bless { cluster => $cluster }, $class;
}

# Returns a random database, type of worker and action, as strike() takes them.
sub choose
{
	my @faults = (
		(map { [ 'raft_pg node', $_ ] } qw(stall stall kill stop)),
		(map { [ "raft_pg $_",   'kill' ], [ "raft_pg $_", 'stall' ] } qw(applier flusher)));

	return (qw(postgres app))[ rand 2 ], @{ $faults[ rand @faults ] };
}

# Strikes a worker on this server.  The action is "stall" or "stop", which last until end(), or "kill",
# after which the launcher restarts the worker.
sub strike
{
	my ($self, $name, $database, $type, $action) = @_;
	my $cluster = $self->{cluster};
	my $pid     = $cluster->wait_until("the $type of $database",
		sub { $cluster->process_titled($name, "$type: $database") })
	  or die;

	if ($action eq 'stop')
	{
		$self->{stopped} = [ $name, $database ];
		return $cluster->value($name, 'SELECT raft_stop()', dbname => $database);
	}
	push @stalled, $pid if $action eq 'stall';
	$self->{struck} = $action eq 'stall' && $type eq 'raft_pg node' ? $name : undef;
	return kill $action eq 'stall' ? 'STOP' : 'TERM', $pid;
}

sub end
{
	my ($self) = @_;
	my ($name, $database) = @{ delete $self->{stopped} // [] };

	kill 'CONT', splice @stalled;
	delete $self->{struck};
	return $name && $self->{cluster}->value($name, 'SELECT raft_start()', dbname => $database);
}

# Returns true if this server leads the main group, and commits a row of an ordinary role.
sub serves
{
	my ($self, $name) = @_;
	my $cluster = $self->{cluster};

	return ($cluster->value($name, 'SELECT raft_is_leader()', dbname => 'postgres') // '') eq 't'
	  && $cluster->value(
		$name, 'INSERT INTO purchase DEFAULT VALUES RETURNING 1',
		user     => 'shopper',
		ordinary => 1,
		timeout  => 3);
}

# Waits until a server serves(), and returns it.  One whose node worker hangs may still seem to lead.
sub await_writes
{
	my ($self) = @_;
	my @names = $self->{cluster}->others($self->{struck} // ());

	return $self->{cluster}->wait_until(
		'a server that leads all groups',
		sub {
			first { $self->serves($_) } @names;
		});
}

1;
