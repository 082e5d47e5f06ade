
=pod

=head1 NAME

Shrink - takes lines out of a script for as long as it fails in the same way

=head1 DESCRIPTION

Each attempt costs up to a new group, so guesses that remove much come first.  At the end no single
line can be spared, or the effort is spent.

=cut

package Shrink;

use strict;
use warnings;

use List::Util qw(any min);
use Trial;

# The lines that all attempts together may run.  A clean start and its checks cost as much as 100,
# and slow index builds as much as 1000.
our $effort = 20_000;

sub replay
{
	my ($servers, $lines, %options) = @_;
	my @rest = grep { !/^-- with / } @$lines;

	return Trial::try(
		$servers, sub { $_[0]->run($_) foreach @rest },
		%options, with => [ map { /^-- with (.*)/ } @$lines ]);
}

# The names that the grammar has given.
sub names
{
	my ($text) = @_;
	return $text =~ /\b((?:[tmvyqxds]|dn|steady|fickle|writer|temporary|fire)\d+)/g;
}

# Guesses are given a finding, and return the lines to keep.

sub without_failures
{
	my ($finding) = @_;
	my $lines = $finding->{lines};

	return @$lines[ grep { !$finding->{failed}{$_} } 0 .. $#$lines ];
}

sub without_blocks
{
	my ($finding) = @_;
	my (@kept, @marks);

	foreach my $line (without_failures($finding))
	{
		if ($line =~ /^BEGIN/) { @marks = scalar @kept }
		elsif ($line =~ /^SAVEPOINT s(\d+)/) { $marks[$1] = @kept }
		elsif ($line =~ /^ROLLBACK(?: TO s(\d+))?/)
		{
			splice @kept, min($marks[ $1 // 0 ] // scalar @kept, scalar @kept);
		}
		elsif ($line !~ /^(COMMIT|RELEASE)/) { push @kept, $line }
	}
	return @kept;
}

sub without
{
	my ($pattern) = @_;
	return sub {
		grep { !/$pattern/ } @{ $_[0]{lines} };
	};
}

# Keeps what concerns the objects that the finding or its last line names, and what they need.
sub related
{
	my ($finding) = @_;
	my @lines = @{ $finding->{lines} };
	my %wanted =
	  map { $_ => 1 } names($finding->{check} eq 'outcome' ? $lines[-1] : $finding->{text});
	my @kept;

	foreach my $line (reverse @lines)
	{
		my @names = names($line);

		next if @names && $line !~ /^(SAVEPOINT|RELEASE|ROLLBACK)/ && !any { $wanted{$_} } @names;
		$wanted{$_} = 1 foreach @names;
		unshift @kept, $line;
	}
	return @kept;
}

# Returns the finding of the shortest script that was found.
sub shrink
{
	my ($servers, $finding) = @_;
	my $left     = $effort;
	my $improves = sub {
		my @lines = @_;
		return 0 if @lines >= @{ $finding->{lines} } || $left < 0;
		$left -= 100 + @lines + 1000 * grep { /CREATE INDEX ON public.slow_/ } @lines;
		my $next =
		  replay($servers, \@lines, without_pg_dump => $finding->{kind} !~ /^dumps: def/ ? 1 : 0);
		return $next && $next->{kind} eq $finding->{kind} && ($finding = $next);
	};

	$improves->($_->($finding))
	  foreach without(qr/^-- threshold/), \&related, without(qr/^-- race/), without(qr/slow_/),
	  without(qr/^-- (transfer|repair|join|crash|drain|hand)/),
	  without(qr/^-- (publisher|subscribe|pause)/), without(qr/^-- (copy|rename)/),
	  \&without_blocks, \&related,
	  without(qr/^(SET|RESET)/), without(qr/^(CREATE ROLE|GRANT|ALTER DEFAULT)/),
	  without(qr/journal/),      without(qr/^(INSERT|UPDATE|DELETE|MERGE|SELECT)/);

	# From the end, since later lines need earlier ones.
	for (my $size = int(@{ $finding->{lines} } / 2) || 1;; $size = int(($size + 1) / 2))
	{
		my $shorter = 0;

		for (my $end = @{ $finding->{lines} }; $end > 0; $end -= $size)
		{
			my @lines = @{ $finding->{lines} };
			my $start = $end > $size ? $end - $size : 0;

			next if $start >= @lines;
			splice @lines, $start, $end - $start;
			$shorter = 1 if $improves->(@lines);
		}
		return $finding if $size == 1 && !$shorter;
	}
}

# A finding as a script, with what was seen in comments.
sub script
{
	my ($finding) = @_;

	return join '', (map { "-- # $_\n" } split /\n/, "$finding->{check}: $finding->{text}"),
	  map { /^--/ ? "$_\n" : "$_;\n" } @{ $finding->{lines} };
}

sub lines_of
{
	my ($script) = @_;
	return map { s/;$//r } grep { /\S/ && !/^-- #/ } split /\n/, $script;
}

1;
