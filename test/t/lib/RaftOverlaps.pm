
=pod

=head1 NAME

RaftOverlaps - watches the servers of the torture, and counts which features are at work in which states

=head1 SYNOPSIS

  my $overlaps = RaftOverlaps->start($cluster, 'row security' => sub { $writer->acknowledged });
  # a round
  $overlaps->count;

=head1 DESCRIPTION

A process asks all servers several times a second.  A feature meets a state if one sample shows both, or
if its client has got on between two samples that show the state.  That counts once, until the state ends.

=cut

package RaftOverlaps;

use strict;
use warnings;

use parent 'RaftLoad';
use PostgreSQL::Test::Utils;
use RaftDrain;
use RaftFeatures;
use Time::HiRes qw(sleep);

# What shows each state or feature on a server.  A snapshot locks the tables, so those come last.
my @signs = (
	{   'snapshot'   => 'pg_stat_progress_raft_snapshot WHERE pid IS NOT NULL',
		'new leader' =>
		  q{pg_stat_raft WHERE role = 'leader' AND role_since > now() - interval '2s'},
		'drain' => $RaftDrain::sign,
		(   map { $_ => "pg_stat_activity WHERE application_name ~ '$_'" } 'streamed migration',
			'rewrite'),
		'slow builds' =>
		  q{pg_stat_activity WHERE backend_type ~ '^raft_pg' AND wait_event = 'PgSleep'},
		'subscription' =>
		  q{pg_stat_subscription WHERE last_msg_receipt_time > now() - interval '0.2s'},
		'copies' =>
		  q{pg_stat_activity WHERE usename = 'tenant' AND state <> 'idle' AND query ~ '(ALTER|CREATE) DATABASE'}
	},
	{ 'unbuilt index' => 'raft.indexes WHERE is_unbuilt', 'prepared' => 'raft.in_doubt' });

sub query_for
{
	my ($signs) = @_;
	return join ' UNION ALL ',
	  map { "SELECT '$_' WHERE EXISTS (SELECT FROM $signs->{$_})" } keys %$signs;
}

# Returns the states and features that this server shows now.
sub look_at
{
	my ($self, $name) = @_;
	my $session = $self->{sessions}{$name} //=
	  $self->{cluster}->client($name, timeout => 0.5, options => '-c lock_timeout=20')
	  or return;
	my @results = map { $session->query(query_for($_)) } @signs;

	delete $self->{sessions}{$name} if grep { $_->{lost} } @results;
	return map { $_->[0] } map { @{ $_->{rows} } } @results;
}

# Main loop of the process.  It writes a line for each overlap.
sub watch
{
	my ($self, $file, %progress) = @_;
	my %done = map { $_ => $progress{$_}->() } keys %progress;
	my (%before, %counted);

	while ($self->is_wanted)
	{
		my %now = map { $_ => 1 } map { $self->look_at($_) } keys %{ $self->{cluster}{nodes} };
		my %was = %done;

		%done = map { $_ => $progress{$_}->() } keys %progress;
		foreach my $state (@RaftFeatures::states)
		{
			my @working =
			  grep { $progress{$_} ? $before{$state} && $done{$_} != $was{$_} : $now{$_} }
			  grep { RaftFeatures::has($_) } @RaftFeatures::features;

			delete $counted{$state}, next if !$now{$state};
			append_to_file($file, "$_/$state\n") foreach grep { !$counted{$state}{$_}++ } @working;
		}
		%before = %now;
		sleep 0.15;
	}
	return;
}

# Starts the process.  For each feature that no view shows, a function returns a number that grows with its work.
sub start
{
	my ($class, $cluster, %progress) = @_;
	my $self = $class->SUPER::start($cluster, clients => 0);

	$self->spawn(sub { $self->watch(@_, %progress) });
	return $self;
}

# Ends the process, and tells RaftFeatures what it has seen.
sub count
{
	my ($self) = @_;

	RaftFeatures::met(split m{/}) foreach $self->finish;
	return;
}

1;
