
=pod

=head1 NAME

RaftInjection - holds a server's processes at injection points, or makes them fail there

=head1 SYNOPSIS

  use RaftInjection;
  my $stop = RaftInjection->new($cluster, 'a');
  $stop->set('take', 'wait');
  $stop->wait_reached('take');
  $stop->clear('take');

=head1 DESCRIPTION

test/run uses a build with injection points for scripts that contain "use RaftInjection;".  See
src/util/injection_point.h.

=cut

package RaftInjection;

use strict;
use warnings;

use PostgreSQL::Test::Utils;

sub new
{
	my ($class, $cluster, $name) = @_;
	my $self = bless {
		cluster   => $cluster,
		name      => $name,
		directory => $cluster->node($name)->data_dir . '/raft_pg_inject' }, $class;

	mkdir $self->{directory} or die "$self->{directory}: $!" if !-d $self->{directory};
	return $self;
}

# Sets an injection point; see util/injection_point.h for the actions.
sub set
{
	my ($self, $point, $action) = @_;
	my $path = "$self->{directory}/$point";

	unlink "$path.reached";
	PostgreSQL::Test::Utils::append_to_file("$path.new", "$action\n");
	rename "$path.new", $path or die "$path: $!";
	return;
}

# Waits until a process has reached the injection point; returns its pid, or false after a timeout.
sub wait_reached
{
	my ($self, $point) = @_;
	my $path = "$self->{directory}/$point.reached";

	return $self->{cluster}->wait_until("injection point \"$point\"",
		sub { -s $path && PostgreSQL::Test::Utils::slurp_file($path) =~ /^(\d+)\n/ ? $1 : 0 });
}

# Kills the server of which a process has reached this injection point, as RaftProcesses::kill9()
# does.  A process that is held does not notice by itself that its postmaster has died.
sub kill_server
{
	my ($self, $point) = @_;
	my $held       = $self->wait_reached($point) or return 0;
	my $postmaster = $self->{cluster}->node($self->{name})->{_pid};
	my @processes  = ($postmaster, RaftProcesses::children_of($postmaster));

	kill 'KILL', $postmaster, $held;
	return $self->{cluster}->wait_until(
		'its end',
		sub {
			!grep { RaftProcesses::alive($_) } @processes;
		}) && $self->{cluster}->kill9($self->{name});
}

sub clear
{
	my ($self, @points) = @_;
	unlink map { ("$self->{directory}/$_", "$self->{directory}/$_.reached") } @points;
	return;
}

1;
