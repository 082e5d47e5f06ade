
=pod

=head1 NAME

RaftModule - runs the tests of single modules of the host (test/unit/host) in a server

=head1 SYNOPSIS

  use RaftInjection;
  my $module = RaftModule->new;
  is($module->wrong('queue', seeds => 20, steps => 5000), '', 'the queue does what its model does');

=head1 DESCRIPTION

Random steps, each run from its seed.  The functions are a part of the library in a build with stop
points, which a script asks for by "use RaftInjection;".

=cut

package RaftModule;

use strict;
use warnings;

use RaftCluster;
use RaftInjection;

sub new
{
	my ($class) = @_;

	# what has a timeout here waits for it; nobody flushes WAL but a commit or the test
	my $cluster = RaftCluster->new(
		nodes    => ['a'],
		settings => {
			'raft_pg.election_timeout'   => '100ms',
			'raft_pg.heartbeat_interval' => '20ms',
			'wal_writer_delay'           => '10s',
			'autovacuum'                 => 'off' });
	my $node = $cluster->node('a');

	RaftInjection->new($cluster, 'a');
	$node->start;
	$node->safe_psql(
		'postgres', q{
		CREATE PROCEDURE test_module(module text, has_table boolean, first integer, last integer, steps integer) LANGUAGE plpgsql AS $$
			DECLARE wrong text;
			BEGIN
				FOR seed IN first .. last LOOP
					IF has_table THEN
						CREATE TABLE file_under_test ();
						EXECUTE format('SELECT test_%s($1, $2, $3)', module) INTO wrong USING 'file_under_test'::regclass, seed::bigint, steps;
						DROP TABLE file_under_test;
					ELSE
						EXECUTE format('SELECT test_%s($1, $2)', module) INTO wrong USING seed::bigint, steps;
					END IF;
					IF wrong IS NOT NULL THEN RAISE EXCEPTION 'seed %: %', seed, wrong; END IF;
					COMMIT;
				END LOOP;
			END $$});
	return bless { node => $node }, $class;
}

# What broke first, and with which seed; '' when nothing did.  A server that falls over is an
# answer, too.  Options: seeds, steps (of each), table (the module works on a file, that of an empty
# table).
sub wrong
{
	my ($self, $module, %options) = @_;
	my $node  = $self->{node};
	my $table = $options{table} ? 'true' : 'false';
	my $seeds = $options{seeds} * ($ENV{RAFT_LONG} ? 10 : 1);

	$node->safe_psql('postgres',
			"CREATE FUNCTION test_$module("
		  . ($options{table} ? 'regclass, ' : '')
		  . "bigint, integer) RETURNS text STRICT LANGUAGE c AS 'raft_pg', 'raft_test_$module'");

	# a few in each session: a test may leave something behind until the session ends
	for (my $first = 1; $first <= $seeds; $first += 10)
	{
		my ($code, $output, $errors) =
		  $node->psql('postgres',
			"CALL test_module('$module', $table, $first, $first + 9, $options{steps})");
		return $errors if $errors;
	}
	return '';
}

# The result of SQL on that server.
sub value
{
	my ($self, $sql) = @_;
	return $self->{node}->safe_psql('postgres', $sql);
}

1;
