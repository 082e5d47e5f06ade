
=pod

=head1 NAME

RaftExtra - lets "make check" run only the first part of a script

=head1 SYNOPSIS

  use RaftExtra;
  ...
  end_unless_extra();

=head1 DESCRIPTION

What follows the call runs with EXTRA=1, and whenever SUBJECT or TESTS selects the script.  Mutants
(test/mutants) must be found before it.

=cut

package RaftExtra;

use strict;
use warnings;

use Exporter 'import';
use Test::More ();

our @EXPORT = qw(end_unless_extra);

# Ends the script, as its last line would, if test/run is saving time.
sub end_unless_extra
{
	return if !$ENV{RAFT_WITHOUT_EXTRA};
	Test::More::done_testing();
	exit 0;
}

1;
