
=pod

=head1 NAME

RaftXids - moves and reads the xid counters of a cluster's servers

=head1 SYNOPSIS

  use RaftXids qw(skip_on next_xid);
  skip_on('a', xids => 60_000_000);    # or epochs => 2
  cmp_ok(next_xid('a'), '>', 50_000_000);

=head1 DESCRIPTION

Both work in template1, which is not replicated, and so write no log entry.

=cut

package RaftXids;

use strict;
use warnings;

use Exporter 'import';
use RaftPreload;
use RaftShorthand qw(run);

our @EXPORT_OK = qw(skip_on next_xid);

my $counter;

# Lets a server's counter jump by so many "xids" or "epochs"; see counter.c.
sub skip_on
{
	my ($name, $what, $n) = @_;

	$counter //= RaftPreload::compile_module('counter');
	run($name, "SET raft_pg.local_writes = on;
		CREATE OR REPLACE FUNCTION skip_$what(int) RETURNS void LANGUAGE c AS '$counter';
		SELECT skip_$what($n); SELECT pg_current_xact_id(); CHECKPOINT", 'template1');
	return;
}

# Uses up one xid of a server, and returns it.
sub next_xid
{
	my ($name) = @_;

	return run($name, 'SET raft_pg.local_writes = on; SELECT txid_current()', 'template1');
}

1;
