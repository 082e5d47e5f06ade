
=pod

=head1 NAME

RaftDefinitions - defines something on the leader, and checks that all nodes have it

=head1 SYNOPSIS

  use RaftDefinitions;
  is(RaftDefinitions::execute($cluster, $leader, 'CREATE TABLE item (id int PRIMARY KEY)'), '', 'done on the leader');
  RaftDefinitions::compare($cluster, $leader, 'a table');

Statements have the schema C<app> on their search path, and that schema is compared, with C<alike>.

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

# Executes statements in one transaction on the leader, and in a database of its server that is not
# replicated.  They must succeed in both, and leave the same in a new schema "alike".
sub like_one_server
{
	my ($cluster, $leader, $what, @statements) = @_;
	my $node = $cluster->node($leader);
	my $sql  = join ";\n", 'SET client_min_messages = warning; DROP SCHEMA IF EXISTS alike CASCADE',
	  'CREATE SCHEMA alike; GRANT ALL ON SCHEMA alike TO PUBLIC; SET search_path = alike',
	  @statements;
	my %result;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->{has_plain}{$leader} ||= $node->psql('postgres', 'CREATE DATABASE plain') == 0;
	foreach my $database (qw(postgres plain))
	{
		my (undef, undef, $error) = $node->psql($database, "BEGIN; $sql; COMMIT");

		$result{$database} =
		  [ $error, RaftDump::dumped($node, '-n', 'alike', '-d', $node->connstr($database)) ];
	}
	$result{plain}[0] .= 'fails on one server' if $result{plain}[0];
	return is_deeply($result{postgres}, $result{plain}, "as on one server: $what");
}

# The relations with their columns, and their rows.  This needs neither pg_dump nor a new session.
sub rows
{
	my ($cluster, $name) = @_;
	my $query = $cluster->observe(
		$name, q{SELECT string_agg(
			format('SELECT %L', concat_ws(' ', c.oid::regclass, relkind,
				ARRAY(SELECT (attname, atttypid::regtype) FROM pg_attribute
					WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum)))
			|| CASE WHEN relkind IN ('r', 'm') AND relispopulated AND relpersistence = 'p'
				THEN format(' || ARRAY(SELECT (r.*)::text FROM ONLY %s r ORDER BY 1)::text',
					c.oid::regclass) ELSE '' END, ' UNION ALL ')
		FROM pg_class c WHERE relnamespace IN (to_regnamespace('app'), to_regnamespace('alike'))});
	my $rows =
	  $query && $cluster->observe($name, "SELECT string_agg(l, chr(10)) FROM ($query) s (l)");

	return split /\n/, $rows // die "no rows from $name";
}

# The other nodes apply everything, and then have the same as the leader.  With only_rows, that
# means what rows() returns.
sub compare
{
	my ($cluster, $leader, $what, %options) = @_;
	my $dump = sub {
		[   $options{only_rows}
			? rows($cluster, $_[0])
			: RaftDump::contents($cluster->node($_[0]), 'app', 'alike') ];
	};
	my $expected;

	foreach my $name ($cluster->others($leader))
	{
		if (!$cluster->wait_same_state($leader, $name))
		{
			fail("$what: $name applies it");
			diag($cluster->value($name, 'SELECT reason FROM raft_state()'));
			BAIL_OUT('the nodes differ');
		}
		is(RaftDump::different_lines($expected //= $dump->($leader), $dump->($name)),
			'', "$what: the same on $name");
	}
	return;
}

1;
