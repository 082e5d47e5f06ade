# Followers apply statements that change hundreds of similar rows.
#
# Corrupts indexes: a primary key gets a duplicate.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftDatabases;
use RaftShorthand qw(everywhere);
use Test::More;

my $cluster =
  RaftDatabases->new(settings => { autovacuum => 'off', 'raft_pg.election_timeout' => '5s' });
my $leader = $cluster->start;

$cluster->define('CREATE ROLE app LOGIN; GRANT ALL ON SCHEMA public TO app');
my $app = $cluster->client($leader, user => 'app');

# Commits SQL on the leader.  Returns the query's value on all nodes, or an applier's error.
sub after
{
	my ($sql, $query) = @_;
	my $error;

	$app->value($sql);
	my $index = $cluster->value($leader, 'SELECT raft_barrier()');
	foreach my $name ($cluster->others($leader))
	{
		$cluster->wait_until(
			"$name to apply the transaction",
			sub {
				$error ||= $cluster->value($name, 'SELECT apply_error FROM pg_stat_raft');
				$error || ($cluster->state($name)->{applied_index} // 0) >= $index;
			});
	}
	return $error || everywhere($query);
}

# --- a row's new version equals another row's old one ---

# An index returns equal rows in the order of the heap, so the new versions need room at its start.
$app->value($_) foreach q{CREATE TABLE track (list int, position int);
	CREATE INDEX ON track (list, position);
	INSERT INTO track SELECT 0, generate_series(1, 3000);
	INSERT INTO track SELECT g % 2 + 1, g / 2 FROM generate_series(1, 600) g},
  'DELETE FROM track WHERE list = 0';
$cluster->catch_up;
$cluster->value($_, 'VACUUM track') foreach $cluster->names;
is( after(
		'UPDATE track SET position = position + 1 WHERE list = 1',
		q{SELECT concat_ws(' ', count(*), count(DISTINCT position), min(position), max(position))
		FROM track WHERE list = 1}),
	'300 300 2 301',
	'followers shift 300 positions in a table with an index but no key');

# ALTER TABLE has all sessions notice the change of pg_index.
my $set_unique = q{UPDATE pg_index SET indisunique = %s WHERE indrelid = 'tag'::regclass;
	ALTER TABLE tag SET (fillfactor = %d)};
$app->value(q{CREATE TABLE tag (name text PRIMARY KEY, uses int);
	INSERT INTO tag VALUES ('a', 1), ('b', 1)});
$cluster->define($_)
  foreach sprintf($set_unique, 'false', 99), q{INSERT INTO tag VALUES ('a', 2)},
  sprintf($set_unique, 'true', 100);
is( after(
		q{UPDATE tag SET uses = uses + 1 WHERE name = 'a'},
		q{SELECT string_agg(name || uses, ' ' ORDER BY uses) FROM tag}),
	'b1 a2 a3',
	'followers update both rows that a corrupt primary key has let in');

done_testing();
