
=pod

=head1 NAME

RaftFaults - random faults of servers, processes, links and disks

=head1 SYNOPSIS

  my $faults = RaftFaults->new($cluster);      # with proxy => 1
  $faults->disk->start;
  srand $round;
  $cluster->deviate(RaftFaults::settings($round));
  my @steps = RaftFaults::choose($cluster, 4);
  $faults->strike("round $round", @steps);

=head1 DESCRIPTION

One step is one fault, or two at once, which end after a while.  srand() decides on the steps, but not on who
leads when one of them strikes the leader.

=cut

package RaftFaults;

use strict;
use warnings;

use List::Util qw(shuffle);
use RaftCluster;
use RaftDisk;
use Test::More;
use Time::HiRes qw(sleep);

sub new
{
	my ($class, $cluster) = @_;
	return bless { cluster => $cluster, disk => RaftDisk->new($cluster), stopped => {} }, $class;
}

sub disk { my ($self) = @_; return $self->{disk}; }

# Returns what differs from raft_pg's defaults in a round: nothing in two rounds of four.  In the others
# short timeouts cause more elections, and followers prefetch, which they otherwise do only on cold data.
sub settings
{
	my ($round) = @_;

	return if $round % 4 < 2;
	return (election_timeout => '400ms', heartbeat_interval => '80ms', prefetch => 'on');
}

# --- single faults ---

sub isolate
{
	my ($self, $verb, $name) = @_;
	return $self->{cluster}->proxy->$verb([$name], [ $self->{cluster}->others($name) ]);
}

sub rejoin { my ($self, $name) = @_; return $self->isolate('heal', $name); }

sub start_again
{
	my ($self, $name) = @_;
	return $self->{disk}->run(sub { $self->{cluster}->start_again($name) });
}

sub stop_process
{
	my ($self, $name) = @_;
	my @processes = RaftProcesses::children_of($self->{cluster}->node($name)->{_pid});

	$self->{stopped}{$name} = $processes[ rand @processes ];
	kill 'STOP', $self->{stopped}{$name};
	return;
}

sub cut_streams_from
{
	my ($self, $name) = @_;

	$self->{cluster}->proxy->command('cut', $name, $_) foreach $self->{cluster}->others($name);
	return;
}

sub break_link
{
	my ($self, $name) = @_;
	return $self->{cluster}->proxy->command('reset', $name, ($self->{cluster}->others($name))[0]);
}

sub let_lead
{
	my ($self, $name) = @_;
	return $self->{cluster}
	  ->value($name, "SELECT raft_transfer_leadership('$name', '1s')", timeout => 2);
}

# How each begins, and how it ends.
my %faults = (
	'kill'  => [ sub { $_[0]{cluster}->crash($_[1]) }, \&start_again ],
	'pause' => [ sub { $_[0]{cluster}->pause($_[1]) }, sub { $_[0]{cluster}->resume($_[1]) } ],
	'stop a process of' =>
	  [ \&stop_process, sub { my ($self, $name) = @_; kill 'CONT', $self->{stopped}{$name} } ],
	'cut off'              => [ sub { $_[0]->isolate('cut', $_[1]) }, \&rejoin ],
	'cut the streams from' => [ \&cut_streams_from,                   \&rejoin ],
	'break a link of'      => [ \&break_link,                         \&rejoin ],
	'hang the disk of' => [ sub { $_[0]{disk}->stop($_[1]) }, sub { $_[0]{disk}->go_on($_[1]) } ],
	'fill the disk of' => [ sub { $_[0]{disk}->fill($_[1]) }, sub { $_[0]{disk}->go_on($_[1]) } ],
	'let lead'         => [ \&let_lead,                       sub { } ]);

# --- steps ---

# The first fault often strikes the leader.
sub choose_faults
{
	my ($cluster) = @_;
	my @order = shuffle $cluster->names;

	unshift @order, 'the leader' if rand() < 0.6;
	return
	  map { { what => (sort keys %faults)[ rand keys %faults ], victim => $_ } }
	  @order[ 0 .. (rand() < 0.6 ? 0 : 1) ];
}

sub choose
{
	my ($cluster, $steps) = @_;
	return
	  map { { faults => [ choose_faults($cluster) ], lasts => 0.1 + rand 2, pause => rand 0.7 } }
	  1 .. $steps;
}

# Names the leader, and leaves out a second fault of the same server.
sub find_victims
{
	my ($self, $first, $second) = @_;

	$first->{victim} = $self->{cluster}->wait_leader if $first->{victim} eq 'the leader';
	return ($first, grep { $_ && $_->{victim} ne $first->{victim} } $second);
}

# Takes the steps.  Those that are meant for the leader, and for more than a second, last an election
# timeout longer, so that it is replaced meanwhile.
sub strike
{
	my ($self, $what, @steps) = @_;
	my $timeout = $self->{cluster}->value($self->{cluster}->wait_leader,
		q{SELECT extract(epoch FROM current_setting('raft_pg.election_timeout')::interval)}) // 0;

	foreach my $step (@steps)
	{
		my $is_long = $step->{lasts} > 1 && $step->{faults}[0]{victim} eq 'the leader';
		my @now     = $self->find_victims(@{ $step->{faults} });

		note "$what: " . join ' and ', map { "$_->{what} $_->{victim}" } @now;
		$faults{ $_->{what} }[0]->($self, $_->{victim}) foreach @now;
		sleep $step->{lasts} + ($is_long ? $timeout : 0);
		$faults{ $_->{what} }[1]->($self, $_->{victim}) foreach @now;
		sleep $step->{pause};
	}
	return;
}

1;
