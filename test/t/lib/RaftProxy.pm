
=pod

=head1 NAME

RaftProxy - a network between the servers that tests can partition

=head1 DESCRIPTION

A child process listens on a TCP port for each server and forwards the data to the server's
Unix socket.  It identifies the client by the application name in the startup packet
("raft_pg: a → b"), so each directed link can be cut separately, although all members use the
same connection string for a server:

  cut    stop forwarding, but keep the connections open, like a network that drops packets
  heal   forward the data held back, and continue
  reset  close the connections of the link, and refuse new ones until heal

=cut

package RaftProxy;

use strict;
use warnings;

use IO::Socket::INET;
use IO::Socket::UNIX;
use POSIX ();
use Socket;

use constant CHUNK => 65536;

sub listener
{
	return IO::Socket::INET->new(LocalAddr => '127.0.0.1', Listen => 64, Blocking => 0)
	  || die "could not listen: $!";
}

# targets maps each server's name to the path of its Unix socket.
sub new
{
	my ($class, %targets) = @_;
	my $self = bless { ports => {} }, $class;
	my %listeners;

	foreach my $name (sort keys %targets)
	{
		$listeners{$name} = listener();
		$self->{ports}{$name} = $listeners{$name}->sockport;
	}

	socketpair($self->{control}, my $child_side, AF_UNIX, SOCK_STREAM, PF_UNSPEC)
	  or die "socketpair: $!";
	$self->{control}->autoflush(1);

	$self->{pid} = fork // die "fork: $!";
	if ($self->{pid} == 0)
	{
		close $self->{control};
		$child_side->autoflush(1);

		# the child must not run the test's END blocks
		eval { serve($child_side, \%listeners, \%targets); };
		print STDERR "proxy: $@" if $@;
		POSIX::_exit($@ ? 1 : 0);
	}
	close $child_side;
	$_->close foreach values %listeners;
	return $self;
}

sub port
{
	my ($self, $name) = @_;
	return $self->{ports}{$name};
}

# --- commands; each returns when it has taken effect ---

# These commands affect all links between two groups of servers, in both directions.
sub cut   { my ($self, $one, $other) = @_; return $self->between('cut',   $one, $other); }
sub heal  { my ($self, $one, $other) = @_; return $self->between('heal',  $one, $other); }
sub reset { my ($self, $one, $other) = @_; return $self->between('reset', $one, $other); }

sub heal_all { my ($self) = @_; return $self->command('heal_all', '-', '-'); }

# Gives a server another port, and returns that.  Open connections stay.
sub move
{
	my ($self, $name) = @_;
	return $self->{ports}{$name} = 0 + $self->command('move', $name, '-');
}

# Affects one direction only: connections from the first server to the second.
sub command
{
	my ($self, $verb, $from, $to) = @_;
	my $control = $self->{control};

	print $control "$verb $from $to\n";
	my $answer = <$control>;
	return $answer // die "the proxy is gone";
}

sub between
{
	my ($self, $verb, $one, $other) = @_;

	foreach my $i (@$one)
	{
		foreach my $j (@$other)
		{
			$self->command($verb, $i, $j);
			$self->command($verb, $j, $i);
		}
	}
	return;
}

sub stop
{
	my ($self) = @_;

	return if !$self->{pid};
	shutdown $self->{control}, 2;    # other children may still have the socket
	close $self->{control};
	waitpid $self->{pid}, 0;
	$self->{pid} = undef;
	return;
}

# --- the child ---

# A connection has two ends.  Each has a buffer of bytes that were read from it but not yet written
# to its partner, and belongs to a directed link, which is known after the startup packet.
sub serve
{
	my ($control, $listeners, $targets) = @_;
	my %state;    # "from to" => cut or reset
	my %ends;     # fileno => {socket, partner, buffer, eof, link, to}

	while (1)
	{
		my @read = ($control, values %$listeners);
		my @write;

		foreach my $end (values %ends)
		{
			next if held($end, \%state);
			push @read,  $end->{socket}          if !$end->{eof} && length $end->{buffer} < CHUNK;
			push @write, $end->{partner}{socket} if $end->{partner} && length $end->{buffer};
		}

		my ($readable, $writable) = wait_ready(\@read, \@write);
		next if !defined $readable;

		foreach my $socket (@$readable)
		{
			if ($socket == $control)
			{
				my $line = <$control>;
				return if !defined $line;
				print $control obey($line, \%state, \%ends, $listeners) // 'ok', "\n";
				next;
			}
			my ($to) = grep { $listeners->{$_} == $socket } keys %$listeners;
			if (defined $to)
			{
				my $client = $socket->accept or next;
				$client->blocking(0);
				$ends{ fileno $client } = { socket => $client, buffer => '', to => $to };
				next;
			}
			my $end = $ends{ fileno($socket) // -1 } or next;
			read_end($end, \%ends, \%state, $targets);
		}

		foreach my $socket (@$writable)
		{
			my $number = fileno($socket) // next;
			my $end    = $ends{$number} or next;
			write_end($end->{partner}, \%ends);
		}
	}
}

# Waits until a socket of the first list can be read, or one of the second written; returns those of
# each list that can.  IO::Select takes several times as long.
sub wait_ready
{
	my ($read,     $write)    = @_;
	my ($readable, $writable) = ('', '');

	vec($readable, fileno $_, 1) = 1 foreach @$read;
	vec($writable, fileno $_, 1) = 1 foreach @$write;
	return if select($readable, $writable, undef, undef) < 1;
	return (
		[ grep { vec($readable, fileno $_, 1) } @$read ],
		[ grep { vec($writable, fileno $_, 1) } @$write ]);
}

# Is this end's link cut?
sub held
{
	my ($end, $state) = @_;
	return defined $end->{link} && ($state->{ $end->{link} } // '') eq 'cut';
}

sub read_end
{
	my ($end, $ends, $state, $targets) = @_;
	my $got = sysread($end->{socket}, $end->{buffer}, CHUNK, length $end->{buffer});

	return if !defined $got && $!{EAGAIN};
	if (!$got)
	{
		$end->{eof} = 1;
		drop($end, $ends) if !length $end->{buffer} || !$end->{partner};
		return;
	}
	dial($end, $ends, $state, $targets) if !$end->{partner};
	return;
}

# Identifies the client from the complete startup packet, and connects to the server.
sub dial
{
	my ($end, $ends, $state, $targets) = @_;
	my $buffer = $end->{buffer};

	return if length $buffer < 4 || length $buffer < unpack('N', $buffer);

	# Only a request for TLS or GSSAPI is this short.  Decline it, as a server without them does.
	if (length $buffer == 8)
	{
		$end->{buffer} = '';
		send $end->{socket}, 'N', Socket::MSG_NOSIGNAL;
		return;
	}

	my ($from) = $buffer =~ /application_name\0raft_pg: (\w+)/;
	$end->{link} = ($from // '?') . " $end->{to}";
	if (($state->{ $end->{link} } // '') eq 'reset')
	{
		drop($end, $ends);
		return;
	}

	my $server = IO::Socket::UNIX->new(Peer => $targets->{ $end->{to} });
	if (!$server)
	{
		drop($end, $ends);
		return;
	}
	$server->blocking(0);
	my $other = {
		socket  => $server,
		buffer  => '',
		partner => $end,
		link    => $end->{link},
		to      => $end->{to} };
	$end->{partner} = $other;
	$ends->{ fileno $server } = $other;
	return;
}

# Forwards the data that was read from this end.
sub write_end
{
	my ($end, $ends) = @_;

	return if !$end || !$end->{partner};
	my $written = syswrite($end->{partner}{socket}, $end->{buffer});
	if (!defined $written)
	{
		drop($end, $ends) if !$!{EAGAIN};
		return;
	}
	substr($end->{buffer}, 0, $written) = '';
	drop($end, $ends) if $end->{eof} && !length $end->{buffer};
	return;
}

sub drop
{
	my ($end, $ends) = @_;
	my @both = ($end, $end->{partner} // ());

	foreach my $one (@both)
	{
		my $number = fileno($one->{socket}) // next;
		delete $ends->{$number};
		$one->{socket}->close;
		delete $one->{partner};
	}
	return;
}

sub obey
{
	my ($line, $state, $ends, $listeners) = @_;
	my ($verb, $from, $to) = split ' ', $line;

	return ($listeners->{$from} = listener())->sockport if $verb eq 'move';
	if    ($verb eq 'heal_all') { %$state = (); }
	elsif ($verb eq 'heal')     { delete $state->{"$from $to"}; }
	else                        { $state->{"$from $to"} = $verb; }

	if ($verb eq 'reset')
	{
		my @broken = grep { ($_->{link} // '') eq "$from $to" } values %$ends;

		drop($_, $ends) foreach @broken;
	}
	return undef;
}

1;
