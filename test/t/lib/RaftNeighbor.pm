
=pod

=head1 NAME

RaftNeighbor - a client in whose transactions another library writes or fails, just before the commit

=head1 SYNOPSIS

  my $cluster = RaftDatabases->new(settings => { RaftNeighbor::settings($seed) });
  $cluster->start;
  RaftNeighbor::create($cluster);
  my $neighbor = RaftNeighbor->start($cluster);
  # faults
  $neighbor->check;

=head1 DESCRIPTION

The library is neighbor.c.  Each row of the table "calls" says what its callback was to do.

=cut

package RaftNeighbor;

use strict;
use warnings;

use parent 'RaftLoad';
use File::Basename qw(dirname);
use File::Spec     ();
use List::Util     qw(head);
use RaftPreload;
use Test::More;

my %history;

# Returns the settings that preload the library.  The seed says whether before or after raft_pg.
sub settings
{
	my ($seed) = @_;
	my $library = File::Spec->rel2abs(RaftPreload::compile_module('neighbor'));

	return (
		dynamic_library_path     => '$libdir:' . dirname($library),
		shared_preload_libraries => $seed % 2 ? 'neighbor, raft_pg' : 'raft_pg, neighbor');
}

sub create
{
	my ($cluster) = @_;

	return $cluster->define(
		q{CREATE ROLE caller LOGIN; CREATE TABLE decision (id int);
		CREATE TABLE calls (id serial PRIMARY KEY, name text, action text);
		GRANT ALL ON decision, calls, calls_id_seq TO caller;
		CREATE FUNCTION subtransactions() RETURNS int LANGUAGE c AS 'neighbor'});
}

sub start
{
	my ($class, $cluster) = @_;

	return $class->start_writer(
		$cluster, 'caller',
		q{INSERT INTO calls (name, action) SELECT '%s', set_config('neighbor.action',
			CASE WHEN random() < 0.05 THEN 'fail' WHEN random() < 0.5 THEN 'sql' ELSE 'heap' END, true) RETURNING id}
	);
}

# A test, which ends the client.
sub check
{
	my ($self)  = @_;
	my $cluster = $self->{cluster};
	my @found   = $self->check_writer(\%history, 'SELECT id, name FROM calls');
	my $surplus = q{SELECT count(*) - (SELECT count(*) FROM calls) FROM decision};

	push @found, map { "$_ has not as many rows of the callback as of the client" }
	  grep { $cluster->value($_, $surplus) // 1 } $cluster->names;
	return is(join("\n", head 20, @found),
		'', "what another library writes at the commit shares the transaction's fate");
}

1;
