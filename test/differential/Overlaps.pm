
=pod

=head1 NAME

Overlaps - observes the group's states before each line, and which features are at work in the line

=head1 DESCRIPTION

See "Features and states" in README.md.  All functions take the Trial, in which they keep:

  states         those that were last observed
  has_rewritten  true while a transaction that has given a table a new file is open or prepared
  election       the number of the last election, and that of the first line after it

=cut

package Overlaps;

use strict;
use warnings;

use List::Util qw(any);
use Prepared;
use RaftFeatures;
use Thresholds;

our $is_on;

my $lines_of_new_leader = 25;

# Does this query return a row on some member?  One that is being replaced is not asked.
sub anywhere
{
	my ($trial, $query) = @_;
	my $servers = $trial->{servers};

	return
	  any { @{ $servers->admin($_)->query($query)->{rows} } }
	  $servers->cluster->others($trial->{event} ? $trial->{event}[1] : ());
}

sub is_sending_snapshot
{
	my ($trial) = @_;
	return $trial->{event}
	  && anywhere($trial, 'SELECT FROM pg_stat_progress_raft_snapshot WHERE pid > 0');
}

sub is_building_slowly
{
	my ($trial) = @_;
	return anywhere(
		$trial, q{SELECT FROM pg_stat_progress_create_index JOIN pg_stat_activity USING (pid)
		WHERE wait_event = 'PgSleep'});
}

sub has_new_leader
{
	my ($trial) = @_;
	my ($number, $line) = ($trial->{servers}{elections}, scalar @{ $trial->{lines} });

	$trial->{election} //= [ $number, -$lines_of_new_leader ];
	$trial->{election} = [ $number, $line ] if $trial->{election}[0] != $number;
	return $line < $trial->{election}[1] + $lines_of_new_leader;
}

# Does the first session see another file of some table than other sessions do?
sub sees_new_file
{
	my ($trial) = @_;
	my $files =
	  q{SELECT oid, relfilenode FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'm')};
	my %old = map { @$_ } @{ $trial->{servers}->admin('plain')->query($files)->{rows} };

	return
	  any { ($old{ $_->[0] } // $_->[1]) != $_->[1] }
	  @{ $trial->plain_client->query($files)->{rows} };
}

# Observes the states.
sub look
{
	my ($trial) = @_;

	return if !$is_on;
	my $is_open = $trial->in_transaction;

	delete $trial->{has_rewritten} if !$is_open && !Prepared::undecided($trial);
	my %holds = map { $_->[0] => $_->[1] } (
		[ 'drain'              => $trial->{drain} && $trial->{drain}->is_holding ],
		[ 'new leader'         => has_new_leader($trial) ],
		[ 'rewrite'            => $trial->{has_rewritten} ],
		[ 'streamed migration' => $is_open && $trial->{streamed} && $trial->{streamed}{xids} ],
		[ 'snapshot'           => is_sending_snapshot($trial) ],
		[   'unbuilt index' => $trial->{has_slow_indexes}
			  && anywhere($trial, 'SELECT FROM raft.indexes WHERE is_unbuilt') ]);

	$trial->{states} = [ grep { $holds{$_} } @RaftFeatures::states ];
	count($trial, 'slow builds') if $holds{'unbuilt index'} && is_building_slowly($trial);
	return;
}

# Counts that a feature is at work in the states that were last observed.
sub count
{
	my ($trial, $feature) = @_;

	return if !RaftFeatures::has($feature);
	return RaftFeatures::met($feature, @{ $trial->{states} // [] });
}

# Counts the features that have sent notices to a session of the group, with a line that has succeeded.
sub count_notices
{
	my ($trial, $notices) = @_;

	count($trial, 'row security') if $notices =~ /a policy is evaluated/;
	count($trial, 'neighbor')     if $notices =~ /the neighbor writes/;
	return;
}

# Counts what has been at work during a line.
sub after_line
{
	my ($trial, $line, $succeeded) = @_;

	return if !$is_on;
	my $rounds = Thresholds::crossings('HAND_OVER_US');

	count($trial, 'index workers') if $rounds > ($trial->{index_rounds} // $rounds);
	count($trial, 'prepared')      if Prepared::undecided($trial);
	$trial->{index_rounds}     = $rounds;
	$trial->{has_slow_indexes} = $line !~ /DROP FUNCTION/ if $line =~ /public\.slow_key/;
	$trial->{has_rewritten}    = sees_new_file($trial)
	  if $succeeded
	  && $line =~ ($trial->{has_rewritten} ? qr/^ROLLBACK TO/ : qr/^(ALTER TABLE|CLUSTER|REFRESH)/)
	  && $trial->in_transaction;
	return;
}

1;
