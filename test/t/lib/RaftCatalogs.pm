
=pod

=head1 NAME

RaftCatalogs - compares all catalogs of the members, including OIDs

=head1 SYNOPSIS

  use RaftCatalogs;
  $cluster->catch_up;
  is(RaftCatalogs::difference($cluster), '', 'all members have the same catalogs');
  is(RaftCatalogs::difference($cluster, 'a', 'c'), '', 'these two have');

=head1 DESCRIPTION

The comparison is plain SQL (F<catalogs.sql>), and independent of the code that replicates catalogs.
It leaves out local columns and temporary objects.  The nodes must have one major version, and must
have applied the same entries.  Rows are fetched only from catalogs whose digests differ.

=cut

package RaftCatalogs;

use strict;
use warnings;

use File::Basename qw(dirname);
use IPC::Run       ();
use RaftCluster;

my $script = dirname(__FILE__) . '/catalogs.sql';

# Returns the lines that the script prints for a node, with this variable.
sub rows
{
	my ($node, $variable) = @_;
	my ($out,  $error)    = ('', '');

	IPC::Run::run(
		[   qw(psql -XAtq -v ON_ERROR_STOP=1 -v),
			$variable, '-f', $script, '-d', $node->connstr(RaftCluster::database_of($node)) ],
		'>',
		\$out,
		'2>',
		\$error) or die $error;
	return split /\n/, $out;
}

# Returns how much more often each line is in the first list than in the second, unless that is 0.
sub surplus
{
	my ($left, $right) = @_;
	my %surplus;    # pg_depend can have a row twice

	$surplus{$_}++ foreach @$left;
	$surplus{$_}-- foreach @$right;
	return map { $_ => $surplus{$_} } grep { $surplus{$_} } keys %surplus;
}

# Compares the first of these nodes (default: all members) with each of the others.  Returns the
# first rows that only one of two has, or '' if there are none.
sub difference
{
	my ($cluster, @names)  = @_;
	my ($first,   @others) = @names ? @names : $cluster->names;
	my @expected = rows($cluster->node($first), 'digests=on');
	my @lines;

	foreach my $name (@others)
	{
		my %digests  = surplus(\@expected, [ rows($cluster->node($name), 'digests=on') ]) or next;
		my $catalogs = join '|', map { /^(\w+)/ } keys %digests;
		my %surplus =
		  surplus(map { [ rows($cluster->node($_), "catalogs=^($catalogs)\$") ] } $first, $name);

		push @lines, map { ($surplus{$_} > 0 ? "$first, not $name" : "$name, not $first") . ": $_" }
		  sort keys %surplus;
	}
	splice @lines, 20, @lines, 'and ' . (@lines - 20) . ' more' if @lines > 20;
	return join "\n", @lines;
}

1;
