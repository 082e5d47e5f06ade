
=pod

=head1 NAME

RaftFeatures - chooses the features of a random run, and counts which states they have met

=head1 SYNOPSIS

  note 'with ', join ', ', RaftFeatures::choose($seed);
  start_consumer() if RaftFeatures::has('slots');
  RaftFeatures::met('slots', 'snapshot', 'new leader');    # it was seen at work in these states
  RaftFeatures::check_pairs(is_long => 1, impossible => { 'copies/drain' => 'the reason' });

=head1 DESCRIPTION

Most faults lie where two features meet.  So each seed of the fuzzer and of the torture turns each feature
on or off, independently of the others.  FEATURES='slots,-index workers' forces the first on and the
second off.  In that list, "all" and "-all" stand for those that it does not name.

=cut

package RaftFeatures;

use strict;
use warnings;

use Digest::MD5 qw(md5);
use Test::More;

our @features = (
	'index workers', 'slow builds',  'slots',    'subscription',
	'prepared',      'row security', 'neighbor', 'copies');
our @states =
  ('unbuilt index', 'snapshot', 'new leader', 'drain', 'streamed migration', 'rewrite');

my (%forced, %chosen, %pairs);

force(split /\s*,\s*/, $ENV{RAFT_FEATURES} // '');

sub require_name
{
	my ($name, @known) = @_;

	return if grep { $_ eq $name } @known;
	die "\"$name\" is none of: ", join(', ', @known), "\n";
}

# Takes words as in FEATURES.  What has been forced before stays as it is.
sub force
{
	my (@words) = @_;
	my %wanted  = map { /^-(.*)/ ? ($1 => 0) : ($_ => 1) } @words;

	require_name($_, @features, 'all') foreach keys %wanted;
	$forced{$_} //= $wanted{$_} // $wanted{all} foreach @features;
	return;
}

# Returns whether any seed can have this feature.
sub is_possible
{
	my ($feature) = @_;

	require_name($feature, @features);
	return $forced{$feature} // 1;
}

# Returns whether this seed has a feature, as every second one does.  No random generator is advanced.
sub is_in_seed
{
	my ($feature, $seed) = @_;

	require_name($feature, @features);
	return $forced{$feature} // ord(md5("$seed $feature")) % 2;
}

# Makes these the features that has() affirms, and returns them.
sub set
{
	my (@names) = @_;

	require_name($_, @features) foreach @names;
	%chosen = map { $_ => 1 } @names;
	return @names;
}

# Does the same with the features of a seed.
sub choose
{
	my ($seed) = @_;
	return set(grep { is_in_seed($_, $seed) } @features);
}

sub has
{
	my ($feature) = @_;

	require_name($feature, @features);
	return $chosen{$feature} // 0;
}

# Counts that a feature has been observed at work while these states were observed, too.  That a seed
# has chosen both is not enough.
sub met
{
	my ($feature, @seen) = @_;

	require_name($feature, @features);
	require_name($_,       @states) foreach @seen;
	$pairs{"$feature/$_"}++ foreach @seen;
	return;
}

# Returns the pairs, as "feature/state", that could have met and have not.  The keys of the argument are
# those that cannot meet.
sub missing_pairs
{
	my ($impossible) = @_;

	return grep { !$pairs{$_} && !$impossible->{$_} } map {
		my $feature = $_;
		map { "$feature/$_" } @states
	} grep { is_possible($_) } @features;
}

# Prints the counts.  With "is_long", asserts that every pair has met, but for those in "impossible".
sub check_pairs
{
	my (%options) = @_;
	my $impossible = $options{impossible} // {};

	note sprintf 'met %-14s%s', '', join '', map { "  $_" } @states;
	foreach my $feature (grep { is_possible($_) } @features)
	{
		note sprintf 'met %-14s%s', $feature, join '', map {
			sprintf '  %*s', length, $pairs{"$feature/$_"} // ($impossible->{"$feature/$_"} ? '-' : 0)
		} @states;
	}
	return 1 if !$options{is_long};
	return is(join(', ', missing_pairs($impossible)), '', 'every feature has met every state');
}

1;
