
=pod

=head1 NAME

RaftClock - servers whose system time can be set

=head1 SYNOPSIS

  my $clock = RaftClock->new;
  $clock->run(sub { $cluster->start_servers });
  $clock->set(-3600);

=cut

package RaftClock;

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftPreload;

sub new
{
	my ($class)   = @_;
	my $directory = PostgreSQL::Test::Utils::tempdir();
	my $self      = bless { file => "$directory/clock", library => RaftPreload::compile('clock') },
	  $class;

	$self->set(0);
	return $self;
}

# Sets the number of seconds by which the clock is wrong.  The file is written in place, because the
# servers have mapped it.
sub set
{
	my ($self, $seconds) = @_;

	open my $file, -e $self->{file} ? '+<' : '>', $self->{file} or die "$self->{file}: $!";
	syswrite $file, pack('q', $seconds * 1_000_000);
	close $file;
	return;
}

# Processes started by this function use the clock.
sub run
{
	my ($self, $start) = @_;
	local $ENV{RAFT_TEST_CLOCK} = $self->{file};
	local $ENV{LD_PRELOAD}      = $self->{library};
	return $start->();
}

1;
