
=pod

=head1 NAME

RaftDefinitions - defines something on the leader, and checks that all nodes have it

=head1 SYNOPSIS

  use RaftDefinitions;
  is(RaftDefinitions::execute($cluster, $leader, 'CREATE TABLE item (id int PRIMARY KEY)'), '', 'done on the leader');
  RaftDefinitions::compare($cluster, $leader, 'a table');

Statements have the schema C<app> on their search path, and that schema is compared.

=cut

package RaftDefinitions;

use strict;
use warnings;

use RaftDump;
use Test::More;

# Executes statements in one transaction on this node.  Returns the error, if any.
sub execute
{
	my ($cluster, $name, @statements) = @_;
	my ($status,  $out,  $error)      = $cluster->node($name)->psql(
		'postgres', join(";\n", 'SET search_path = app, public', @statements) . ';',
		extra_params  => ['--single-transaction'],
		on_error_stop => 1);

	return $status == 0 ? '' : $error;
}

# The other nodes apply everything, and then have the same as the leader.
sub compare
{
	my ($cluster, $leader, $what) = @_;

	foreach my $name ($cluster->others($leader))
	{
		if (!$cluster->wait_same_state($leader, $name))
		{
			fail("$what: $name applies it");
			diag($cluster->value($name, 'SELECT error FROM raft_state()'));
			BAIL_OUT('the nodes differ');
		}
		is(RaftDump::difference($cluster, $leader, $name, 'app'), '', "$what: the same on $name");
	}
	return;
}

1;
