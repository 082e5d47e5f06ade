
=pod

=head1 NAME

RaftDump - compares what schemas contain on two nodes

=head1 SYNOPSIS

  use RaftDump;
  is(RaftDump::difference($cluster, 'a', 'b', 'app'), '', 'the same definitions and rows');

=cut

package RaftDump;

use strict;
use warnings;

use File::Temp ();
use IPC::Run   ();
use RaftCluster;

# The lines that pg_dump writes with these options; not the positions of sequences, which a leader
# moves ahead.
sub dumped
{
	my ($node, @options) = @_;
	my $file  = File::Temp->new(DIR => $node->basedir);
	my $error = '';

	IPC::Run::run(
		[   qw(pg_dump --no-sync -f),
			"$file", '-d', $node->connstr(RaftCluster::database_of($node)), @options ],
		'2>',
		\$error) or die $error;
	my $out = do { local $/; <$file> };

	# the order of rows does not matter
	$out =~ s{^COPY .*?;(?=\n)\K(.*?)\n\\\.$}{join "\n", '', sort(split /\n/, $1, -1), '\\.'}gmse;

	# nor does that of a policy's roles, which pg_dump lists as it finds them in pg_authid
	$out =~ s{^CREATE POLICY .*? ON .*? TO \K(.*?)(?= USING \(| WITH CHECK \(|;$)}{join ', ', sort split /, /, $1}gme;

	# the pg_dump of another version takes a position in the server's WAL for an option
	$out =~ s/^ALTER [^;]* SET \(pg_attver=\d+\);$//gm;
	$out =~ s/pg_attver=\d+, |, pg_attver=\d+//g;
	return grep { !/^\\(un)?restrict / && !/^--/ && !/^SELECT pg_catalog\.setval/ && $_ ne '' }
	  split /\n/, $out;
}

# All definitions and replicated rows of these schemas.
sub contents
{
	my ($node, @schemas) = @_;
	return dumped($node, '--no-unlogged-table-data', map { ('-n', $_) } @schemas);
}

# All definitions of the database.
sub definitions
{
	my ($node) = @_;
	return dumped($node, '--schema-only');
}

# Only the lines that differ.
sub difference
{
	my ($cluster, $left, $right, @schemas) = @_;
	return different_lines(map { [ contents($cluster->node($_), @schemas) ] } $left, $right);
}

# The same for two lists of lines.
sub different_lines
{
	my %left  = map { $_ => 1 } @{ $_[0] };
	my %right = map { $_ => 1 } @{ $_[1] };

	return join("\n",
		(map { "- $_" } grep { !$right{$_} } sort keys %left),
		(map { "+ $_" } grep { !$left{$_} } sort keys %right));
}

1;
