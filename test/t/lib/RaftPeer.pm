
=pod

=head1 NAME

RaftPeer - a node's server, as far as a stream needs one

=head1 DESCRIPTION

Listens like a PostgreSQL server and takes a stream that a node's worker opens, so that a
test can read what a node sends to one that does not exist.

=cut

package RaftPeer;

use strict;
use warnings;

use IO::Select;
use IO::Socket::UNIX;
use List::Util qw(max);
use PostgreSQL::Test::Utils;
use RaftFrame;
use Socket;
use Time::HiRes ();

use constant { PORT => 5432, PATIENCE => 60 };

sub new
{
	my ($class)   = @_;
	my $directory = PostgreSQL::Test::Utils::tempdir_short();
	my $listener  = IO::Socket::UNIX->new(
		Local  => "$directory/.s.PGSQL." . PORT,
		Type   => SOCK_STREAM,
		Listen => 8) or die "could not listen in $directory: $!";
	chmod 0777, $directory, "$directory/.s.PGSQL." . PORT;

	return bless { directory => $directory, listener => $listener, buffer => '' }, $class;
}

# In the form in which members give it.
sub conninfo
{
	my ($self) = @_;
	return "dbname=postgres host=$self->{directory} port=" . PORT . ' user=nobody';
}

# Connections that wait.
sub calls
{
	my ($self) = @_;
	return IO::Select->new($self->{listener})->can_read(0) ? 1 : 0;
}

# Exactly so many bytes; undef when the connection has ended, or nothing came in time.
sub read_bytes
{
	my ($self, $n, $timeout) = @_;

	while (length $self->{buffer} < $n)
	{
		return undef
		  if !$self->{socket} || !IO::Select->new($self->{socket})->can_read($timeout // PATIENCE);
		if (!sysread($self->{socket}, $self->{buffer}, 65536, length $self->{buffer}))
		{
			$self->{socket}->close;
			$self->{socket} = undef;
			return undef;
		}
	}
	return substr($self->{buffer}, 0, $n, '');
}

# (type, body), or nothing.  Keepalives are answered; they and positions are not returned.
sub read_message
{
	my ($self, $timeout) = @_;
	my $deadline = Time::HiRes::time() + ($timeout // PATIENCE);

	while (defined(my $header = $self->read_bytes(5, max(0, $deadline - Time::HiRes::time()))))
	{
		my ($type, $length) = unpack('a N', $header);
		my $body = $self->read_bytes($length - 4);

		next                  if $type eq 'd' && length($body // '') == 8;
		return ($type, $body) if $type ne 'd' || ($body // '') ne 'k';
		local $SIG{PIPE} = 'IGNORE';
		$self->write_message('d', 'k');
	}
	return;
}

sub write_message
{
	my ($self, $type, $body) = @_;
	syswrite $self->{socket}, $type . pack('N', 4 + length $body) . $body;
	return;
}

# Takes the next connection and authenticates it, but does not yet send ReadyForQuery.
sub accept_login
{
	my ($self) = @_;

	IO::Select->new($self->{listener})->can_read(PATIENCE) or die 'nobody has called';
	$self->{socket} = $self->{listener}->accept;
	$self->{buffer} = '';
	my $length = unpack('N', $self->read_bytes(4) // die 'no startup packet');
	my ($protocol, @options) = unpack('N (Z*)*', $self->read_bytes($length - 4));
	if ($protocol != 3 << 16)
	{
		# PostgreSQL 19 tests whether servers negotiate the version
		my @unknown = grep { /^_pq_\./ } @options;
		$self->write_message('v', pack('N2 (Z*)*', 3 << 16, scalar @unknown, @unknown));
	}
	$self->write_message('R', pack('N', 0));
	return;
}

# After accept_login(), tells a node that wants to bootstrap this group that we are an empty member.
sub answer_initial_member
{
	my ($self, $name, $group, $major_version) = @_;

	$self->write_message('Z', 'I');
	$self->read_message;
	$self->write_message('T', pack('n (Z* x18)*', 4, 1 .. 4));
	$self->write_message('D', pack('n (N/a*)*',   4, $name, $group, 'empty', $major_version));
	$self->write_message('C', "SELECT 1\0");
	$self->write_message('Z', 'I');
	return;
}

# Takes the next stream; returns what the caller has said.
sub accept_stream
{
	my ($self) = @_;

	$self->accept_login;
	$self->write_message('Z', 'I');

	my ($type, $call) = $self->read_message;
	my @arguments =
	  ($call // '') =~
	  /^CALL raft\.stream\((\d+), (\d+), '(\w+)'::pg_catalog\.uuid, '(\w+)', '(\w+)'\)/
	  or die "not a stream: " . ($call // 'nothing');
	$self->write_message('W', pack('C n', 0, 0));
	my ($data, $introduction) = $self->read_message;
	my %said;
	@said{qw(highest sender recipient)}                        = @arguments[ 1, 3, 4 ];
	@said{qw(id log recipient_log boot incarnation last term)} = unpack('x4 V q<6', $introduction);
	$self->write_message('d', pack('v', $said{highest}));
	return \%said;
}

# The next message of the stream, decoded; undef when none came within the seconds.
sub receive_frame
{
	my ($self, $timeout) = @_;
	my ($type, $frame)   = $self->read_message($timeout) or return undef;

	return undef if ($type // '') ne 'd';
	return RaftFrame::decode($frame);
}

# Reads what comes; false once the connection has ended.
sub is_open
{
	my ($self) = @_;

	while ($self->{socket} && IO::Select->new($self->{socket})->can_read(0))
	{
		$self->read_message(1);
	}
	return defined $self->{socket};
}

1;
