
=pod

=head1 NAME

RaftManual - the procedures of README.md, as printed, for a group with a replicated schema

=head1 SYNOPSIS

  my $leader = RaftManual::start($cluster);
  RaftManual::follow($cluster, 'c', 'Join again', $leader);

=cut

package RaftManual;

use strict;
use warnings;

use FindBin;
use PostgreSQL::Test::Utils;

# Starts a group whose schema public is replicated, with three rows in table item.  Returns the leader.
sub start
{
	my ($cluster) = @_;

	$cluster->start_servers;
	$cluster->node($_)->safe_psql('postgres', 'CREATE ROLE app LOGIN; CREATE ROLE raft LOGIN REPLICATION; CREATE EXTENSION raft_pg')
	  foreach $cluster->names;
	$cluster->start_groups;
	$cluster->on_leader(
		q{SELECT raft_replicate_schema('public');
		CREATE TABLE item (id serial PRIMARY KEY, word text);
		GRANT ALL ON item, item_id_seq TO app;
		INSERT INTO item (word) VALUES ('x'), ('y'), ('z')}) && $cluster->catch_up or die 'the group does not work';
	return $cluster->wait_leader;
}

# The rows of that table on a node.
sub words
{
	my ($cluster, $name, %options) = @_;
	return $cluster->value($name, q{SELECT coalesce(string_agg(word, ' ' ORDER BY id), '') FROM item}, %options);
}

# The blocks of code after a bold title, for this node and, if it joins, a member.
sub blocks
{
	my ($cluster, $name, $title, $member) = @_;
	my ($text) = slurp_file("$FindBin::RealBin/../../README.md") =~ /^\*\*\Q$title\E(.*?)^(?:\*\*|##)/ms
	  or die "README lacks \"$title\"";

	$text =~ s/host=10\.0\.0\.1 [^']*/$cluster->conninfo($member)/ge;
	$text =~ s/\bapp\b/postgres/g;
	$text =~ s/'d'/'$name'/g;
	return $text =~ /^```\w*\n(.*?)^```/msg;
}

# Pastes the first block into psql, and returns the output.
sub follow
{
	my ($cluster, $name) = @_;
	return $cluster->node($name)->safe_psql('postgres', (blocks(@_))[0]);
}

# Waits until exactly these nodes vote, and have caught up.
sub wait_voters
{
	my ($cluster, @names) = @_;
	my $query = q{SELECT string_agg(concat(node, change, nullif(role, 'voter')), ' ' ORDER BY node) FROM raft.members};

	$cluster->set_names(@names);
	@names = $cluster->names;
	return $cluster->wait_until("the voters @names", sub { !grep { ($cluster->value($_, $query) // '') ne "@names" } @names })
	  && $cluster->catch_up;
}

# SQLSTATE and message with which a statement fails; '' if it does not.
sub error
{
	my ($cluster, $name, $sql, %options) = @_;
	my $client = $cluster->client($name, %options) or die $RaftClient::error;
	my $result = $client->query($sql);

	$client->close;
	return $result->{error} ? "$result->{error}{C} $result->{error}{M}" : $result->{lost} ? 'lost' : '';
}

1;
