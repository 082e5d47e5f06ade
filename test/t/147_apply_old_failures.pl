# Only the newest failures are kept.  Deleting the older ones costs the same each time, even while a
# session with an old snapshot keeps what was deleted from being vacuumed.  A row that a session has
# locked is deleted later.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a']);
$cluster->start;
$cluster->node('a')->safe_psql(
	'postgres', q{
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql
		AS $$ BEGIN RAISE 'fails'; END $$}
);

sub sql { my ($sql) = @_; return $cluster->value('a', $sql); }

# Has so many commands fail, and returns the numbers of the failures that are kept.
sub fail_times
{
	my ($times) = @_;

	sql("SELECT count(raft_propose_async('x'::text)) FROM generate_series(2, $times)");
	$cluster->client('a')->query(q{SELECT raft_propose('x'::text)});
	return sql(q{SELECT string_agg(number::text, ' ' ORDER BY number) FROM raft.failures});
}

my $reader = $cluster->client('a');
$reader->query($_)
  foreach 'BEGIN ISOLATION LEVEL REPEATABLE READ', 'SELECT count(*) FROM raft.failures';
is(fail_times(1200), join(' ', 201 .. 1200), 'the newest 1000 failures are kept');
$cluster->eventually('the applier reports what it has done',
	sub { sql(q{SELECT n_tup_ins FROM pg_stat_user_tables WHERE relname = 'failures'}) == 1200 });
cmp_ok(sql(q{SELECT idx_tup_read FROM pg_stat_user_indexes WHERE relname = 'failures'}),
	'<', 200 * 5,
	'the applier does not search among deleted failures, although a session still sees them');
$reader->query('COMMIT');

my $holder = $cluster->client('a');
$holder->query($_) foreach 'BEGIN', 'DELETE FROM raft.failures WHERE number = 203';
is(fail_times(5), join(' ', 203, 206 .. 1205), 'a row that a session has locked holds up nobody');
$holder->query('ROLLBACK');
is( fail_times(1),
	join(' ', 207 .. 1206),
	'an old failure that a session had locked is deleted once it is free');

done_testing();
