
=pod

=head1 NAME

Choice - the random choices of the grammar

=head1 DESCRIPTION

Has its own generator, because libraries draw from Perl's.  A choice among nothing abandons the
production that makes it, so productions need not ask whether what they want exists.

=cut

package Choice;

use strict;
use warnings;

use Exporter   qw(import);
use List::Util qw(pairs sum);

our @EXPORT = qw(between chance maybe pick some one_of attempt allowed need);

my $state = 1;
our %off;
my $nothing = [];

# Begins the choices of a seed, without the parts of the grammar that have these names.
sub begin
{
	my ($seed, @off) = @_;

	$state = $seed % 2147483646 + 1;
	%off   = map { $_ => 1 } @off;
	between(0, 1) foreach 1 .. 8;    # neighboring seeds begin alike
	return;
}

sub between
{
	my ($low, $high) = @_;

	$state = $state * 48271 % 2147483647;
	return $low + int($state / 2147483647 * ($high - $low + 1));
}

sub chance  { my ($percent) = @_; return between(1, 100) <= $percent; }
sub maybe   { my ($percent, $text) = @_; return chance($percent) ? $text : ''; }
sub allowed { my ($part)      = @_; return !$off{$part}; }
sub need    { my ($condition) = @_; return $condition || die $nothing; }

sub pick
{
	need(scalar @_);
	return $_[ between(0, $#_) ];
}

# From one to $most of the items, each at most once.
sub some
{
	my ($most, @items) = @_;

	need(scalar @items);
	return map { @items ? splice @items, between(0, $#items), 1 : () } 1 .. between(1, $most);
}

# What a production returns, or nothing if it is abandoned.
sub attempt
{
	my ($production) = @_;
	my @result = eval { $production->() };

	die $@ if $@ && !(ref $@ && $@ == $nothing);
	return @result;
}

# Given pairs of a weight and a production, returns the result of one that is not abandoned.
sub one_of
{
	my @left = pairs @_;

	while (@left)
	{
		my $point = between(1, sum map { $_->[0] } @left);
		my $i     = 0;

		$i++ while ($point -= $left[$i][0]) > 0;
		my @result = attempt((splice @left, $i, 1)->[1]);
		return wantarray ? @result : $result[0] if @result;
	}
	die $nothing;
}

1;
