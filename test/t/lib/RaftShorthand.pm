
=pod

=head1 NAME

RaftShorthand - short functions for a script that has one cluster

=head1 SYNOPSIS

  use RaftShorthand qw(run error_of);
  my $cluster = RaftCluster->new;
  run('a', 'CREATE TABLE item (id int)');
  is(error_of('b', 'DROP TABLE item')->{C}, '25006', 'a follower drops no table');

=cut

package RaftShorthand;

use strict;
use warnings;

use Exporter 'import';
use PostgreSQL::Test::Utils ();
use RaftCluster;
use Test::More ();

our @EXPORT_OK = qw(run error error_of log_of set configure everywhere);

sub cluster { return RaftCluster::only(); }

# Executes SQL by psql on a node, and returns the output.  Dies after an error.
sub run
{
	my ($name, $sql, $database) = @_;
	return cluster->node($name)->safe_psql($database // cluster->database, $sql);
}

# Executes SQL in a new session on a node.  Returns "", "lost", or the SQLSTATE and the message.
sub error { return cluster->error(@_); }

# The same, but returns the fields of the error by their letters, or an empty hash.
sub error_of
{
	my ($name, $sql, %options) = @_;
	my $client = cluster->client($name, %options);
	my $error  = $client->query($sql)->{error} // {};

	$client->close;
	return $error;
}

# Returns a node's server log.
sub log_of { return PostgreSQL::Test::Utils::slurp_file(cluster->node($_[0])->logfile); }

# Changes a setting of raft_pg, named without its prefix, on these nodes.
sub set
{
	my ($setting, $value, @names) = @_;

	run($_, "ALTER SYSTEM SET raft_pg.$setting = '$value'; SELECT pg_reload_conf()") foreach @names;
	return;
}

# Changes any setting in a node's postgresql.conf, and waits until SHOW has this very text.
sub configure
{
	my ($name, $setting, $value) = @_;

	cluster->node($name)->append_conf('postgresql.conf', "$setting = '$value'");
	cluster->node($name)->reload;
	cluster->wait_until("$setting on $name",
		sub { (cluster->value($name, "SHOW $setting", timeout => 20) // '') eq $value });
	return;
}

# Returns the value of a query once all nodes have caught up, or all their values if these differ.
sub everywhere
{
	my ($query) = @_;

	cluster->catch_up or Test::More::BAIL_OUT('a node does not apply');
	my @values = map { cluster->value($_, $query) // 'nothing' } cluster->names;
	return (grep { $_ ne $values[0] } @values) ? join(' <> ', @values) : $values[0];
}

1;
