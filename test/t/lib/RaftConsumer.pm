
=pod

=head1 NAME

RaftConsumer - a consumer of a logical slot, one protocol message at a time

=head1 SYNOPSIS

  my $consumer = RaftConsumer->new($cluster, 'a');    # a RaftClient, of the role "cdc"
  is($consumer->start('changes'), 'ok');
  my @lines = $consumer->read_until($position);       # of test_decoding
  $consumer->confirm($position);
  $consumer->stop;

=cut

package RaftConsumer;

use strict;
use warnings;

use parent 'RaftClient';
use RaftDatabases;

sub number { my ($high, $low) = split m{/}, $_[0]; return hex($high) << 32 | hex($low); }
sub text { return sprintf '%X/%X', $_[0] >> 32, $_[0] & 0xFFFFFFFF; }

sub new
{
	my ($class, $cluster, $name, %options) = @_;
	my $self =
	  $cluster->client($name, user => 'cdc', replication => 'database', ordinary => 1, %options)
	  or die $RaftClient::error;

	return bless $self, $class;
}

# Starts the stream.  Returns "ok", or the SQLSTATE and the message.
sub start
{
	my ($self, $slot, $position) = @_;

	$self->send_query("START_REPLICATION SLOT $slot LOGICAL "
		  . ($position // '0/0')
		  . qq{\n("include-xids" '0',\r\n"skip-empty-xacts")});
	my ($type, $body) = $self->receive or return 'lost';
	return 'ok' if $type eq 'W';
	$self->answer;
	return RaftDatabases::describe({ error => $self->{error} = RaftClient::parse_error($body) });
}

# Returns the messages up to this position, and then the error or "lost" if the stream ends earlier.
# Their positions are in {positions}.  If {replies} is set, answers the keepalives that ask for it.
sub read_until
{
	my ($self, $position) = @_;
	my @lines;

	$self->{positions} = [];
	while (my ($type, $body) = $self->receive)
	{
		return @lines, RaftDatabases::describe({ error => RaftClient::parse_error($body) })
		  if $type eq 'E';
		my ($kind, $at) = unpack 'a Q>', $body;
		if ($kind eq 'w')
		{
			push @lines,                  substr($body, 25);
			push @{ $self->{positions} }, text($at);
		}
		$self->confirm('0/0') if $self->{replies} && $body =~ /^k.*\x01\z/s;
		return @lines         if $at >= number($position);
	}
	return @lines, 'lost';
}

sub confirm
{
	my ($self, $position) = @_;
	return $self->send_message('d', pack('a Q>4 C', 'r', (number($position)) x 3, 0, 0));
}

# Asks for a keepalive.
sub ping
{
	my ($self) = @_;
	return $self->send_message('d', pack('a Q>4 C', 'r', (0) x 4, 1));
}

# Returns true if a keepalive comes, and false if the stream ends or stays silent.  With "must_ask",
# only one that asks for a reply counts.
sub await_keepalive
{
	my ($self, $must_ask) = @_;

	while (my ($type, $body) = $self->receive)
	{
		return 1 if $type eq 'd' && $body =~ /^k/ && ord substr($body, -1) >= $must_ask;
	}
	return 0;
}

# Ends the stream, but not the session.
sub stop
{
	my ($self) = @_;

	$self->send_message('c', '');
	return RaftDatabases::describe($self->answer);
}

1;
