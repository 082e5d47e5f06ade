# Followers apply statements that change hundreds of similar rows, and index them correctly if an
# index's function reads a table that the same transaction has replaced.
#
# Corrupts indexes: primary keys get duplicates.

use strict;
use warnings;

use RaftDatabases;
use RaftExtra;
use RaftShorthand qw(everywhere);
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		autovacuum                 => 'off',
		wal_level                  => 'replica',
		'raft_pg.election_timeout' => '5s',
		'raft_pg.max_command_size' => '64kB' });    # 512 rows are streamed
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
$app->value(
	q{CREATE TABLE tag (name text PRIMARY KEY, uses int, seen int[]);
	INSERT INTO tag VALUES ('a', 1, '{1}'), ('b', 1, '{}')});
$cluster->define($_)
  foreach sprintf($set_unique, 'false', 99), q{INSERT INTO tag VALUES ('a', 2, '{2}')},
  sprintf($set_unique, 'true', 100);
is( after(
		q{UPDATE tag SET uses = uses + 1 WHERE name = 'a'},
		q{SELECT string_agg(name || uses, ' ' ORDER BY uses) FROM tag}),
	'b1 a2 a3',
	'followers update both rows that a corrupt primary key has let in');
$app->value('UPDATE tag SET uses = 0');
is( after(
		q{UPDATE tag SET seen = seen || 9 WHERE name = 'a'},
		q{SELECT string_agg(seen::text, ' ' ORDER BY seen) FROM tag WHERE name = 'a'}),
	'{1,9} {2,9}',
	'followers update each of two duplicates once, although their checksums are equal');

# Rows that differ only in an array, and of which the followers know: their own indexes are sound.
$app->value('CREATE TABLE twin (id int PRIMARY KEY, seen int[])');
my $twins = q{SELECT string_agg(id || seen::text, ' ' ORDER BY id, seen) FROM twin};
my $leader_checks = q{UPDATE pg_index SET indisunique = %s WHERE indrelid = 'twin'::regclass;
	ALTER TABLE twin SET (fillfactor = 100)};
$cluster->secretly($leader, sprintf $leader_checks, 'false');
$app->value('INSERT INTO twin SELECT id, ARRAY[n] FROM generate_series(1, 4) id, generate_series(1, 2) n');
$cluster->secretly($leader, sprintf $leader_checks, 'true');
is( after(
		q{DELETE FROM twin WHERE id = 1; INSERT INTO twin VALUES (1, '{1}');
		UPDATE twin SET seen = seen || 9 WHERE id = 2}, $twins) . $cluster->repairs,
	'1{1} 2{1,9} 2{2,9} 3{1} 3{2} 4{1} 4{2}',
	'followers need no repair if both of two such duplicates are deleted or overwritten');
$app->value(q{DELETE FROM twin WHERE (id, seen) IN ((3, '{1}'::int[]), (4, '{2}'))});
is(everywhere($twins), '1{1} 2{1,9} 2{2,9} 3{2} 4{1}',
	'all nodes keep the same one of two such duplicates');
like($cluster->repairs, qr/\S/, 'followers that cannot tell the duplicates apart repair themselves');

end_unless_extra();

# --- an index whose function reads a table that is replaced ---

$app->value(
	q{CREATE FUNCTION code_of(int) RETURNS int IMMUTABLE LANGUAGE plpgsql SET enable_seqscan = off
		AS 'BEGIN RETURN (SELECT code FROM public.country WHERE id = $1); END';
	CREATE FUNCTION same(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END';
	CREATE TABLE city (country int); CREATE INDEX ON city (code_of(country))});

# Country 1 exists before each transaction, and country 2 may be added by it.
my $table =
  'CREATE TABLE country (id int PRIMARY KEY, code int); INSERT INTO country VALUES (1, 7)';
my $spare = 'CREATE TABLE spare (id int PRIMARY KEY, code int)';
my $view  = "$spare; INSERT INTO spare VALUES (1, 7);
	CREATE MATERIALIZED VIEW country AS TABLE spare; CREATE UNIQUE INDEX ON country (id)";
my $index = 'CREATE INDEX ON country (same(id))';
my ($old, $new) = map { "INSERT INTO city SELECT $_ FROM generate_series(1, 100)" } 1, 2;
my ($many_old, $many_new) = map { s/100/600/r } $old, $new;
my $add     = 'INSERT INTO country VALUES (2, 7)';
my $load    = "$add, (1, 7)";
my $rewrite = 'ALTER TABLE country ALTER id TYPE bigint';
my $refresh = 'INSERT INTO spare VALUES (2, 7); REFRESH MATERIALIZED VIEW';
my $swap    = 'INSERT INTO spare VALUES (1, 7), (2, 7); DROP TABLE country;
	ALTER TABLE spare RENAME TO country';
my @replacements = (
	[ 'rewritten',                       $table, "$old; $add; $rewrite; $new" ],
	[ 'rewritten between streamed rows', $table, "$many_old; $rewrite; $add; $many_new" ],
	[   'rewritten with the indexed table',
		$table, "$old; $add; ALTER TABLE city ALTER country TYPE int USING country + 1; $rewrite" ],
	[ 'written and clustered', "$table; $index", "$add; CLUSTER country USING country_pkey; $new" ],
	[ 'made logged', $table =~ s/TABLE/UNLOGGED TABLE/r, "$old; ALTER TABLE country SET LOGGED" ],
	[ 'refreshed',   $view,                              "$old; $refresh country; $new" ],
	[ 'refreshed concurrently',         $view,  "$old; $refresh CONCURRENTLY country; $new" ],
	[ 'reloaded',                       $table, "$add; $new; TRUNCATE country; $load" ],
	[ 'reloaded between streamed rows', $table, "$many_old; TRUNCATE country; $load; $many_new" ],
	[ 'reloaded beside DDL',            "$table; $index", "$old; TRUNCATE country; $load; $spare" ],
	[ 'emptied with the indexed table', "$table; $index", "TRUNCATE city, country; $load; $new" ],
	[ 'swapped for an older table',     "$table; $spare", "$old; $swap; $new" ],
	[ 'swapped for a new table',        $table,           "$old; $spare; $swap; $new" ]);

# Commits a transaction that adds cities.  Returns how many of them the index misses on all nodes.
sub missed
{
	my ($setup, $transaction) = @_;

	$app->value("DROP TABLE IF EXISTS spare CASCADE; DROP TABLE IF EXISTS country; $setup");
	$app->value('DELETE FROM city');
	return after(
		$transaction, 'SET LOCAL enable_seqscan = off;
		SELECT count(*) - (SELECT count(*) FROM city WHERE code_of(country) = 7) FROM city');
}

sub check_replacements
{
	my ($level) = @_;

	is(missed(@$_[ 1, 2 ]),
		0, "an index's function finds the rows of a table that is $_->[0] ($level)")
	  foreach @replacements;
	return;
}

check_replacements('replica');

$app->value(
	q{CREATE FUNCTION has_key(int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
		RETURN (SELECT indisvalid FROM pg_index WHERE indrelid = 'public.country'::regclass); END$$;
	CREATE TABLE probe (id int); CREATE INDEX ON probe (has_key(id))});
is( after(
		"$rewrite; INSERT INTO probe VALUES (1)",
		'SET LOCAL enable_seqscan = off; SELECT count(*) FROM probe WHERE has_key(id)'),
	1,
	"an index's function can use the key of a rewritten table, and need not scan it for each row");

$cluster->halt($cluster->names);
foreach my $name ($cluster->names)
{
	$cluster->node($name)->append_conf('postgresql.conf', 'wal_level = logical');
	$cluster->start_again($name);
}
$cluster->settle;
$leader = $cluster->leader;
$app    = $cluster->client($leader, user => 'app');
check_replacements('logical');

my ($follower) = $cluster->others($leader);
$cluster->value($follower, q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')});
after("INSERT INTO city VALUES (1); DROP TABLE country; $table; TRUNCATE country, tag; $load",
	'SELECT 1');
is( $cluster->value(
		$follower, q{SELECT string_agg(substring(data FROM '(?:country|city)[^:]*: \w+'), '; ')
		FROM pg_logical_slot_get_changes('cdc', NULL, NULL)}),
	'country, public.tag: TRUNCATE; country: INSERT; country: INSERT; city: INSERT',
	'rows that are sent first for the sake of an index are still decoded after their TRUNCATE');

done_testing();
