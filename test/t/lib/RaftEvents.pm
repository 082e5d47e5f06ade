
=pod

=head1 NAME

RaftEvents - what consumers of a slot rely on, if they stop within a transaction

=head1 DESCRIPTION

An I<event> is a list of a position, as a number, and a line of test_decoding.  Two kinds of consumer
are modeled.  One resumes as Debezium does.  The other is a warehouse, which keeps for each key the event
with the highest position.

=cut

package RaftEvents;

use strict;
use warnings;

use List::Util qw(first);

# Takes the beginning of a transaction, with which a consumer has stopped, and all of it as it comes
# again.  The consumer skips up to the position that it has stored, and if that does not come, it repeats
# everything.  Returns its events without these repeats.
sub resume
{
	my ($had, $again) = @_;
	my $stored = @$had ? first { $again->[$_][0] == $had->[-1][0] } 0 .. $#$again : undef;

	return defined $stored ? (@$had, @$again[ $stored + 1 .. $#$again ]) : @$again;
}

# Returns a complaint about the first event whose position is not above the one before; '' = none.
sub disorder
{
	my (@events) = @_;
	my $i = first { $events[$_][0] <= $events[ $_ - 1 ][0] } 1 .. $#events;

	return defined $i ? "position @{$events[$i]} after @{$events[$i - 1]}" : '';
}

# Returns the lines that a warehouse keeps of these events, for tables whose first column is a key that
# does not change.  Of two with the same position, it keeps the first.
sub warehouse
{
	my (@events) = @_;
	my %newest;

	foreach my $event (@events)
	{
		my ($table, $key) = $event->[1] =~ /^table (\S+): \w+: (?:old-key: )?(\S+)/ or next;

		$newest{"$table $key"} = $event if $event->[0] > ($newest{"$table $key"} // [0])->[0];
	}
	return grep { !/^\S+ \S+ DELETE/ } map { $newest{$_}[1] } sort keys %newest;
}

1;
