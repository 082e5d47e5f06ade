# A server may have acknowledged transactions in its log that it has not applied yet.  The manual's
# ways to take the data out of it lose none of them: a dump, and a return to a single server.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use Test::More;

# An index's function is to hold up an applier for as long as we like.
my $cluster = RaftDatabases->new(settings => { 'raft_pg.index_function_timeout' => 0 });
my $leader  = $cluster->start;
my ($survivor, $other) = $cluster->others($leader);
my $node = $cluster->node($survivor);

# Returns the number of rows in a dump of the survivor, and the SQLSTATE of raft_barrier() there.
sub dump_and_barrier
{
	my ($dump) = run_command([ 'pg_dump', '--data-only', $node->connstr('app') ]);
	my $rows = () = $dump =~ /^row \d+$/mg;

	return "$rows " . substr $cluster->error($survivor, q{SELECT raft_barrier('1s')}), 0, 5;
}

sub set_wait_timeout
{
	my ($value) = @_;

	$node->safe_psql('postgres', "ALTER SYSTEM SET raft_pg.wait_timeout = '$value'");
	$node->reload;
	return $node->poll_query_until('postgres', 'SHOW raft_pg.wait_timeout', $value);
}

$cluster->define(
	q{CREATE FUNCTION gate(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
		WHILE (pg_stat_file('gate', true)).size IS NOT NULL LOOP PERFORM pg_sleep(0.05); END LOOP;
		RETURN $1;
	END $$;
	CREATE TABLE item (word text PRIMARY KEY); CREATE INDEX ON item (gate(word))});
append_to_file($node->data_dir . '/gate', '');
$cluster->node($other)->stop;
$cluster->execute($leader, q{INSERT INTO item SELECT 'row ' || generate_series(1, 50)});
is(dump_and_barrier(), '0 57P03', 'raft_barrier() fails on a follower whose dump would not have rows');

$cluster->node($leader)->stop('immediate');
$node->poll_query_until('postgres', 'SELECT leader IS NULL FROM raft_state()');
$node->safe_psql('postgres', 'SELECT raft_recover(accept_loss => true)');
is(dump_and_barrier(), '0 57P03',
	'raft_barrier() also fails after raft_recover(), while a dump would not have rows');

set_wait_timeout('2s');
like(
	$cluster->error($survivor, 'SELECT raft_leave()', dbname => 'postgres'),
	qr/^57P03 .*did not apply the committed entries/,
	'the last member does not leave before it has applied its log in all databases');
set_wait_timeout('30s');
unlink $node->data_dir . '/gate' or die $!;
$cluster->error($survivor, 'SELECT raft_leave()', dbname => 'postgres');
is($node->safe_psql('app', q{SELECT count(*), to_regproc('raft_leave') IS NULL FROM item}),
	'50|t', 'the last member leaves with all acknowledged rows');

done_testing();
