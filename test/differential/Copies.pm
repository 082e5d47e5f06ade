
=pod

=head1 NAME

Copies - the part of a Trial that copies and renames databases

=head1 DESCRIPTION

All functions take the Trial, whose field "copy" is the name of the last copy, if there is one.

=cut

package Copies;

use strict;
use warnings;

use Checks;
use Overlaps;

sub on_both
{
	my ($trial, $sql) = @_;

	$trial->{servers}->insist($_, $sql) foreach 'plain', $trial->{servers}->leader;
	return;
}

# Calls a function while nobody uses "app", and waits until all members have followed it.
sub without_sessions
{
	my ($trial, $code) = @_;
	my $servers = $trial->{servers};

	$trial->{subscription}->pause(qw(plain group)) if $trial->{subscription};
	Checks::roles($servers);
	$trial->vacate('plain', $servers->members);
	$code->();
	$servers->cluster->settle;
	$servers->await_writes;
	$servers->renew_slot;
	$trial->{subscription}->send_backlog if $trial->{subscription};
	return Overlaps::count($trial, 'copies');
}

# Checks that all four servers have the same rows in the copy, and that its sequences are not behind.
sub compare
{
	my ($trial) = @_;
	my $servers = $trial->{servers};
	local $trial->{sequences} = bless { %{ $trial->{sequences} } }, 'Sequences';

	$servers->cluster->in_database(
		$trial->{copy},
		sub {
			Checks::appliers($servers);
			Checks::rows($servers);
			$trial->{sequences}->expect_noise;
			$trial->{sequences}->end_step;
			$trial->{sequences}->compare;
		});
	return $servers->close_sessions($trial->{copy}, 'plain', $servers->members);
}

# Copies "app".  With $swaps, the script goes on in the copy, unless it would miss its slots there.
sub copy
{
	my ($trial, $swaps) = @_;

	return if $trial->is_busy || $trial->{unlogged};
	drop($trial);
	$trial->{subscription}->unsubscribe if $trial->{subscription} && $swaps;
	$trial->{copy} = 'sample';
	without_sessions($trial, sub { on_both($trial, 'CREATE DATABASE sample TEMPLATE app') });
	compare($trial);
	$Trial::counts{copies}++;
	return if !$swaps || $trial->{slots};
	without_sessions(
		$trial,
		sub {
			on_both(
				$trial, 'ALTER DATABASE app RENAME TO aside; ALTER DATABASE sample RENAME TO app;
				ALTER DATABASE aside RENAME TO sample');
		});
	$trial->{sequences}->expect_noise;
	$Trial::counts{swaps}++;
	return $trial->note_snapshots;
}

# Renames "app", and gives it its name back.  If that is in use, renames the copy instead.
sub rename_database
{
	my ($trial) = @_;
	my $rename = sub { on_both($trial, "ALTER DATABASE $_[0] RENAME TO $_[1]") };

	return without_sessions($trial, sub { $rename->(qw(app aside)); $rename->(qw(aside app)) })
	  if !$trial->is_busy;
	my $old = $trial->{copy} // return;

	$rename->($old, $trial->{copy} = $old eq 'sample' ? 'example' : 'sample');
	return Overlaps::count($trial, 'copies');
}

# Drops the copy, on the plain server first.
sub drop
{
	my ($trial) = @_;
	my $name = delete $trial->{copy} // return;

	return on_both($trial, "DROP DATABASE IF EXISTS $name WITH (FORCE)");
}

1;
