
=pod

=head1 NAME

RaftSlotConsumers - the methods of RaftLogical that read a slot, keep its events in files, and turn those into rows

=cut

package RaftSlotConsumers;

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftClient;
use RaftConsumer;
use RaftEvents;
use Time::HiRes qw(sleep);

# Appends a transaction to a consumer's file, and its position.  Long values are cut, as by RaftLogical::rows().
sub store
{
	my ($self, $slot, $position, @events) = @_;
	return append_to_file($self->{$slot}, join '', map { s/'(\w{40})\w+'/'$1'/gr . "\n" } @events,
		"at $position");
}

sub stored_position
{
	my ($self, $slot) = @_;
	return slurp_file($self->{$slot}) =~ /.*^at (\d+)$/ms ? $1 : 0;
}

sub stored { my ($self, $slot) = @_; return split /\n/, slurp_file($self->{$slot}); }

# These append events to a file of the consumer, and return all that it has, as RaftEvents takes them.
sub keep
{
	my ($self, $file, @events) = @_;
	return append_to_file($self->{$file}, join '', map { "@$_\n" } @events);
}

sub kept
{
	my ($self, $file) = @_;
	return map { [ split / /, $_, 2 ] } $self->stored($file);
}

# Takes the events of the slot "stream" up to a COMMIT, or up to the end of a connection.
sub take
{
	my ($self, @events) = @_;
	my @had = $self->kept('begun');

	$self->keep(warehouse => grep { $_->[1] =~ /^table \w+\.stock:/ } @events);
	@events = RaftEvents::resume(\@had, \@events);
	truncate $self->{begun}, 0;
	return $self->keep(begun => @events) if $events[-1][1] !~ /^COMMIT/;
	return $self->store(stream => $events[-1][0], map { $_->[1] } @events);
}

# Reads the slot "stream" in one connection, for as long as the function returns true for the stored
# position.  Like pgjdbc, it also takes the position of a keepalive between two transactions.
sub stream
{
	my ($self, $name, $wants_more) = @_;
	my $position = $self->stored_position('stream');
	my $session =
	  $self->{cluster}
	  ->client($name, user => 'cdc', replication => 'database', ordinary => 1, timeout => 10)
	  or return;
	my $confirm = sub { $session->send_message('d', pack 'a Q>4 C', 'r', ($position) x 3, 0, @_) };
	my ($is_streaming, $error, @events);

	$session->send_query('START_REPLICATION SLOT stream LOGICAL ' . RaftConsumer::text($position));
	while ($session->{socket} && $wants_more->($position))
	{
		my ($type, $body) = $session->receive(timeout => 0.3);

		$confirm->(1) if !$type && $is_streaming;
		next          if !$type;
		$is_streaming = 1, next if $type eq 'W';
		$error        = RaftClient::parse_error($body)->{M} if $type eq 'E';
		last if $type ne 'd';

		my ($kind, $at) = unpack 'a Q>', $body;
		push @events, [ $at, substr $body, 25 ] if $kind eq 'w';
		$self->store(stream => $position = $at) if !@events && $at > $position;
		$position = $at, $self->take(splice @events) if @events && $events[-1][1] =~ /^COMMIT/;
		$confirm->(0) if $kind eq 'k' && $body =~ /\x01\z/ || rand() < 0.01;
	}
	$self->take(@events) if @events;
	return $error;
}

# Main loop of the consumer.  Now and then it goes away by itself, perhaps within a transaction.
sub consume
{
	my ($self, $errors) = @_;

	while ($self->goes_on)
	{
		my $left  = rand(rand() < 0.3 ? 200000 : 5000);
		my $error = $self->stream($self->any_server, sub { $self->is_wanted && $left-- > 0 });

		append_to_file($errors, "$error\n") if $error;
		sleep 0.2;
	}
	return;
}

# Returns a number that grows when the consumer of the slot "stream" gets something.
sub consumed { my ($self) = @_; return -s $self->{stream} || 0; }

# Applies the lines of a consumer's file, and returns the rows like RaftLogical::rows().  What cannot be applied
# becomes a row that no table has.
sub replay
{
	my ($self, @lines) = @_;
	my %tables = map { $_ => {} } @{ $self->{tables} };
	my ($position, @rows) = 0;

	foreach my $line (@lines)
	{
		if ($line =~ /^at (\d+)/)
		{
			push @rows, "position $1 after $position" if $1 <= $position;
			$position = $1;
		}
		my ($name, $verb, $tuples) = $line =~ /^table ([^:]+): (\w+):(.*)/ or next;

		# Rows come with their partition's name, but a TRUNCATE must name the table itself, first.
		$name = $verb eq 'TRUNCATE' ? $name =~ s/,.*//r : $name =~ s/_part$//r;
		push @rows, "TRUNCATE of only $name" if $name =~ /_part$/;
		my $table  = $tables{$name} or next;
		my @tuples = map { join ' ', $name, /\]:'?([^' ]+)/g } split /new-tuple:/, $tuples;

		%$table = () if $verb eq 'TRUNCATE';
		push @rows, "$verb of the absent $tuples[0]"
		  if $verb =~ /UPDATE|DELETE/ && --$table->{ $tuples[0] } < 0;
		$table->{ $tuples[-1] }++ if $verb =~ /INSERT|UPDATE/;
	}
	foreach my $table (values %tables)
	{
		push @rows, map { ($_) x $table->{$_} } grep { $table->{$_} > 0 } keys %$table;
	}
	return \@rows;
}

1;
