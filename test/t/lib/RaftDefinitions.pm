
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

use RaftClient;
use RaftCluster;
use RaftDump;
use Test::More;

# Executes statements in one transaction on this node.  Returns the error, if any.
sub execute
{
	my ($cluster, $name, @statements) = @_;
	my $client = $cluster->client($name, ordinary => 1, timeout => $RaftCluster::patience)
	  or return $RaftClient::error;
	my $result;

	foreach my $sql ('BEGIN; SET search_path = app, public', @statements, 'COMMIT')
	{
		$result = $client->query($sql);
		last if $result->{error} || $result->{lost};
	}
	$client->query('ROLLBACK') if $result->{error};
	$client->close;
	return join "\n", grep { defined } @{ $result->{error} }{qw(S M D H W)} if $result->{error};
	return $result->{lost} ? 'connection lost' : '';
}

# A test for each other node: it applies everything, and then has the leader's definitions and rows.
sub compare
{
	my ($cluster, $leader, $what) = @_;

	foreach my $name ($cluster->others($leader))
	{
		$cluster->wait_same_state($leader, $name)
		  or BAIL_OUT("$what: " . $cluster->value($name, 'SELECT reason FROM raft_state()'));
		is(RaftDump::difference($cluster, $leader, $name, 'app'),
			'', "$what: node $name has the leader's definitions and rows");
	}
	return;
}

1;
