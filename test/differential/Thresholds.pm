
=pod

=head1 NAME

Thresholds - lowers the limits at which the servers take another path, and counts their crossings

=head1 DESCRIPTION

The file "thresholds" lists them.  Their values and counts are in a file that all servers map: see
../unit/host/threshold.c.

=cut

package Thresholds;

use strict;
use warnings;

use Choice;
use File::Basename qw(dirname);

# The layout of a RaftThreshold.
my ($record_bytes, $value_offset, $count_offset) = (64, 40, 56);

my ($shared, %offsets);

# Returns the items of the list, each with its section, file, name, values and wal_level.
sub listed
{
	my ($section, @items);

	open my $list, '<', dirname(__FILE__) . '/thresholds' or die "thresholds: $!";
	while (my $line = <$list>)
	{
		my ($file, @words) = split ' ', $line =~ s/#.*//r or next;

		$section = $1, next if $file =~ /^\[(\w+)\]$/;
		my @names = $section eq 'crossed' ? shift @words : splice @words;
		my %item  = (section => $section, file => $file, values => [ grep { /\d/ } @words ]);

		($item{wal_level}) = grep { !/\d/ } @words;
		push @items, map { +{ %item, name => $_ } } @names;
	}
	return @items;
}

my @thresholds = grep { $_->{section} eq 'crossed' } listed();

# Creates the file, for the servers that are started from now on.
sub share
{
	my ($path) = @_;

	open $shared, '+>:raw', $path or die "$path: $!";
	foreach my $n (0 .. $#thresholds)
	{
		$offsets{ $thresholds[$n]{name} } = $n * $record_bytes;
		syswrite $shared, pack("Z$record_bytes", $thresholds[$n]{name});
	}
	$ENV{RAFT_THRESHOLDS} = $path;
	return;
}

sub seek_to
{
	my ($name, $offset) = @_;
	return sysseek $shared, ($offsets{$name} // die "unknown threshold $name") + $offset, 0;
}

# The code takes its thresholds for constants, so call these two only while the group is idle.
sub lower
{
	my ($name, $value) = @_;

	seek_to($name, $value_offset);
	syswrite $shared, pack('q', $_) foreach $value, 1;
	return;
}

sub restore
{
	seek_to($_, $value_offset + 8) and syswrite $shared, pack('q', 0) foreach keys %offsets;
	return;
}

sub lowerable
{
	return grep { @{ $_->{values} } && allowed('thresholds') && allowed($_->{name}) } @thresholds;
}

# Returns the first lines of a seed's script.  One limit can hide another, so a seed lowers only some
# of them, and every fifth seed none.
sub lines
{
	my ($seed, @without) = @_;

	Choice::begin($seed, @without);
	return map { "-- threshold $_->{name} " . pick(@{ $_->{values} }) }
	  grep { chance((0, 70, 30, 70, 50)[ $seed % 5 ]) } lowerable();
}

# Returns the lines that give these thresholds their most effective values.
sub lines_for
{
	my %wanted = map { $_ => 1 } @_;
	return
	  map { "-- threshold $_->{name} $_->{values}[0]" } grep { $wanted{ $_->{name} } } lowerable();
}

sub crossings
{
	my ($name) = @_;

	seek_to($name, $count_offset);
	sysread $shared, my $bytes, 8;
	return unpack 'q', $bytes;
}

# The names of the thresholds that this wal_level can reach.
sub names
{
	my ($wal_level) = @_;
	return map { $_->{name} } grep { ($_->{wal_level} // $wal_level) eq $wal_level } @thresholds;
}

1;
