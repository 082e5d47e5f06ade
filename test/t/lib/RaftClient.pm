
=pod

=head1 NAME

RaftClient - a small client of the frontend/backend protocol

=head1 SYNOPSIS

  my $client = RaftClient->connect($node, application_name => 'me');
  my $result = $client->query('SELECT raft_propose($$x$$)');
  print $result->{error} ? $result->{error}{C} : $result->{rows}[0][0];

=head1 DESCRIPTION

Load tests need the SQLSTATE and the detail of each error, and must distinguish a lost
connection from a refusal.  Tests of invalid input must send bytes that no regular client
would send.  Every wait has a deadline.

=cut

package RaftClient;

use strict;
use warnings;

use IO::Socket::INET;
use IO::Socket::UNIX;
use Time::HiRes qw(time);

# Connects to a PostgreSQL::Test::Cluster node.  Options: dbname, user, application_name, options,
# tcp (instead of the Unix socket), from (our own address), minor (version of the protocol), packet
# (further names and values of the startup packet), behind (bytes to send together with it), timeout
# (seconds to wait for each answer).  If the connection fails, returns undef and sets
# $RaftClient::error, and $RaftClient::detail if the server has sent one.
our ($error, $detail);

sub connect
{
	my $self = begin(@_);
	return $self && $self->finish;
}

# The first half of connect: sends the startup packet.
sub begin
{
	my ($class, $node, %options) = @_;
	my $self = bless {
		buffer  => '',
		timeout => $options{timeout} // 60 }, $class;
	my %parameters = (
		user     => $options{user}   // scalar(getpwuid($<)),
		database => $options{dbname} // 'postgres');

	foreach my $name (qw(application_name replication options))
	{
		$parameters{$name} = $options{$name} if defined $options{$name};
	}

	$self->{socket} =
	  $options{tcp}
	  ? IO::Socket::INET->new(
		PeerAddr  => '127.0.0.1',
		PeerPort  => $node->port,
		LocalAddr => $options{from})
	  : IO::Socket::UNIX->new(Peer => $node->host . '/.s.PGSQL.' . $node->port);
	if (!$self->{socket})
	{
		$error = "could not connect: $!";
		return undef;
	}

	my @strings =
	  ((map { $_, $parameters{$_} } sort keys %parameters), @{ $options{packet} // [] });
	my $startup = pack('n n', 3, $options{minor} // 0) . join('', map { "$_\0" } @strings, '');
	$self->send_raw(pack('N', 4 + length $startup) . $startup . ($options{behind} // ''));
	return $self;
}

# The second half: reads the answer.
sub finish
{
	my ($self) = @_;

	while (my ($type, $body) = $self->receive)
	{
		return $self if $type eq 'Z';
		if ($type eq 'E')
		{
			my $fields = parse_error($body);
			($error, $detail) = ("$fields->{C}: $fields->{M}", $fields->{D});
			return undef;
		}
		if ($type eq 'R' && unpack('N', $body) != 0)
		{
			$error = 'the server wants a password';
			return undef;
		}
	}
	$error = 'the server closed the connection';
	return undef;
}

sub close
{
	my ($self) = @_;

	$self->{socket}->close if $self->{socket};
	$self->{socket} = undef;
	return;
}

# --- whole queries ---

# Runs a simple query.  Returns {rows => [[...]...], error => {C, M, D, H}, lost => 1}: error is set
# if the query failed, and lost if the answer did not arrive completely.  committed is set once a
# statement is complete: an error that comes behind it does not undo it.
sub query
{
	my ($self, $sql) = @_;

	$self->send_query($sql);
	return $self->answer;
}

# Like query, but returns a single value, and dies on an error.
sub value
{
	my ($self, $sql) = @_;
	my $result = $self->query($sql);

	die "connection lost in \"$sql\"" if $result->{lost};
	die "\"$sql\" failed: $result->{error}{C}: $result->{error}{M}"
	  if $result->{error};
	return @{ $result->{rows} } ? $result->{rows}[0][0] : undef;
}

# Executes each statement by value(), and returns the last result.
sub run
{
	my ($self, @statements) = @_;
	return (map { $self->value($_) } @statements)[-1];
}

# Executes each statement by value(), and returns the notices and warnings that they have caused.
sub notices_of
{
	my ($self, @statements) = @_;

	$self->{notices} = [];
	$self->run(@statements);
	return "@{ $self->{notices} }";
}

# Executes each statement, and returns a line with the SQLSTATE and the message for each error.
sub errors
{
	my ($self, @statements) = @_;
	return join "\n", map { "$_->{C} $_->{M}" } map { $self->query($_)->{error} // () } @statements;
}

# Returns "", "lost", or the SQLSTATE of a result of query().
sub code_of
{
	my ($result) = @_;
	return $result->{error} ? $result->{error}{C} : $result->{lost} ? 'lost' : '';
}

# Returns the SQLSTATE of the FATAL error with which a query has ended its session, or "not ended".
sub ended_with
{
	my ($result) = @_;
	my $error = $result->{error};

	return $result->{lost} && $error && $error->{V} eq 'FATAL' ? $error->{C} : 'not ended';
}

# Reads the complete answer to a query.
sub answer
{
	my ($self) = @_;
	my $result = { rows => [] };

	while (my ($type, $body) = $self->receive)
	{
		return $result if $type eq 'Z';
		$result->{committed} = 1                  if $type eq 'C';
		$result->{error}     = parse_error($body) if $type eq 'E';
		push @{ $result->{rows} }, parse_row($body) if $type eq 'D';
	}
	$result->{lost} = 1;
	return $result;
}

# Has the server begun to answer?
sub is_answered
{
	my ($self) = @_;
	return !$self->{socket} || $self->is_ready('read', 0);
}

# Reads what has arrived into the buffer, so that the server is not blocked in sending.  A client does
# this while it waits, for the clients in its field "beside".
sub prefetch
{
	my ($self) = @_;

	while ($self->{socket} && $self->is_ready('read', 0))
	{
		sysread($self->{socket}, $self->{buffer}, 65536, length $self->{buffer}) or last;
	}
	return;
}

# Waits until the socket is ready to "read" or to "write".  IO::Select takes several times as long.
sub is_ready
{
	my ($self, $for, $timeout) = @_;
	my %sets = (read => undef, write => undef, $for => '');

	vec($sets{$for}, fileno $self->{socket}, 1) = 1;
	return select($sets{read}, $sets{write}, undef, $timeout) > 0;
}

# --- single messages ---

sub send_query
{
	my ($self, $sql) = @_;
	return $self->send_message('Q', "$sql\0");
}

sub send_message
{
	my ($self, $type, $body) = @_;
	return $self->send_raw($type . pack('N', 4 + length $body) . $body);
}

# Returns false if the connection is broken.
sub send_raw
{
	my ($self, $bytes) = @_;
	my $deadline = time + $self->{timeout};

	local $SIG{PIPE} = 'IGNORE';
	while (length $bytes)
	{
		return 0 if !$self->{socket} || time > $deadline;
		next     if !$self->is_ready('write', 1);
		my $written = syswrite($self->{socket}, $bytes);
		return 0 if !defined $written;
		substr($bytes, 0, $written) = '';
	}
	return 1;
}

# Returns the next message as (type, body), or nothing if the connection was closed or the deadline
# has passed.  Skips notices, and notifications unless that option is set, and keeps the parameters
# that the server reports in {parameters}, its BackendKeyData in {key}, and notices in {notices} if
# that is an array.
sub receive
{
	my ($self, %options) = @_;
	my $deadline = time + ($options{timeout} // $self->{timeout});

	while ($self->{socket})
	{
		if (length $self->{buffer} >= 5)
		{
			my ($type, $length) = unpack('a N', $self->{buffer});

			if (length $self->{buffer} >= 1 + $length)
			{
				my $body = substr($self->{buffer}, 5, $length - 4);
				substr($self->{buffer}, 0, 1 + $length) = '';
				if ($type eq 'S')
				{
					my ($name, $value) = split /\0/, $body;
					$self->{parameters}{$name} = $value;
				}
				$self->{key} = $body if $type eq 'K';
				push @{ $self->{notices} }, $body if $type eq 'N' && $self->{notices};
				next if $type =~ /[NSK]/ || ($type eq 'A' && !$options{notifications});
				return ($type, $body);
			}
		}

		my $left = $deadline - time;
		return       if $left <= 0;
		$left = 0.05 if $left > 0.05 && $self->{beside};
		if (!$self->is_ready('read', $left))
		{
			$_->prefetch foreach @{ $self->{beside} // [] };
			next;
		}
		my $got = sysread($self->{socket}, $self->{buffer}, 65536, length $self->{buffer});
		if (!$got)
		{
			$self->close;
			return;
		}
	}
	return;
}

# Returns the fields of an ErrorResponse by their one-letter names: C, M, D, H ...
sub parse_error
{
	my ($body) = @_;
	my %fields =
	  map { substr($_, 0, 1) => substr($_, 1) } grep { length } split /\0/, $body;
	return \%fields;
}

sub parse_row
{
	my ($body)  = @_;
	my $columns = unpack('n', $body);
	my $offset  = 2;
	my @row;

	foreach (1 .. $columns)
	{
		my $length = unpack('l>', substr($body, $offset, 4));
		$offset += 4;
		push @row, $length < 0 ? undef : substr($body, $offset, $length);
		$offset += $length if $length > 0;
	}
	return \@row;
}

1;
