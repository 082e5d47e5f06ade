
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
have applied the same entries.

=cut

package RaftCatalogs;

use strict;
use warnings;

use File::Basename qw(dirname);
use IPC::Run       ();

my $script = dirname(__FILE__) . '/catalogs.sql';

# Returns a line for each row of a node's catalogs.
sub rows
{
	my ($node) = @_;
	my ($out, $error) = ('', '');

	IPC::Run::run(
		[ qw(psql -XAtq -v ON_ERROR_STOP=1 -f), $script, '-d', $node->connstr('postgres') ],
		'>', \$out, '2>', \$error)
	  or die $error;
	return split /\n/, $out;
}

# Compares the first of these nodes (default: all members) with each of the others.  Returns the
# first rows that only one of two has, or '' if there are none.
sub difference
{
	my ($cluster, @names)  = @_;
	my ($first,   @others) = @names ? @names : $cluster->names;
	my @expected = rows($cluster->node($first));
	my @lines;

	foreach my $name (@others)
	{
		my %surplus;    # pg_depend can have a row twice

		$surplus{$_}++ foreach @expected;
		$surplus{$_}-- foreach rows($cluster->node($name));
		push @lines, map { ($surplus{$_} > 0 ? "$first, not $name" : "$name, not $first") . ": $_" }
		  sort grep { $surplus{$_} } keys %surplus;
	}
	splice @lines, 20, @lines, 'and ' . (@lines - 20) . ' more' if @lines > 20;
	return join "\n", @lines;
}

1;
