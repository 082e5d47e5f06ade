# Roles for dumps and monitoring learn nothing that one server would keep from them: no deleted
# rows, no values in statistics, checksums or errors.  Superusers still see all that.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use Test::More;

# A repair would end the error that the script looks at.
my $cluster    = RaftDatabases->new(settings => { 'raft_pg.repair_delay' => -1 });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);

$cluster->define(
	q{CREATE ROLE dumper LOGIN BYPASSRLS IN ROLE pg_read_all_data;
	CREATE ROLE monitor LOGIN IN ROLE pg_monitor;
	CREATE TABLE pin AS SELECT 4711 AS n; CREATE TABLE guess AS SELECT 4711 AS n});

# --- dumps ---

like($cluster->error($leader, 'TABLE raft.log', user => 'dumper'),
	qr/^42501/, 'a role for dumps cannot read deleted rows in the log');

my ($dump, $complaints) =
  run_command([ 'pg_dump', '-U', 'dumper', $cluster->node($follower)->connstr('app') ]);
like("$complaints$dump", qr/\A--.*^4711$/ms, 'that role can dump the database');

$cluster->client($leader, dbname => 'postgres')
  ->run(q{SELECT raft_alter_system('app.one', 'sesame'), raft_alter_system('app.two', 'sesame')},
	'ANALYZE raft.settings, raft.peers');
is( $cluster->value(
		$leader, q{SELECT string_agg(attname, ' ' ORDER BY attname) FROM pg_stats
		WHERE schemaname = 'raft' AND attname IN ('name', 'node_id', 'value', 'log_id')
			AND tablename IN ('settings', 'peers')},
		user   => 'dumper',
		dbname => 'postgres'),
	'name node_id',
	"the statistics have neither the values of settings nor the members' secret");

# --- checksums ---

# Returns the numbers of rows and of distinct checksums that two calls give for both tables.
sub checksums
{
	my (@options) = @_;

	return $cluster->value(
		$leader, q{SELECT count(*) FILTER (WHERE equal) || ' ' || count(DISTINCT checksum)
		FROM (SELECT * FROM raft_verify() UNION ALL SELECT * FROM raft_verify()) v
		WHERE table_name IN ('public.pin', 'public.guess')}, @options);
}

is(checksums(), '12 1', 'a superuser gets the same checksum for the same rows');
is(checksums(user => 'monitor', dbname => $_),
	'12 4', "in $_, pg_monitor gets checksums that hold for one table in one call")
  foreach qw(app postgres);
like(
	$cluster->error(
		$leader,
		"SELECT raft.expect_checksums(group_id, node, 1) FROM pg_stat_raft",
		user => 'monitor'),
	qr/^42501/,
	'pg_monitor cannot ask for checksums as a member does');

# --- errors ---

# Tests: a superuser finds the secret in these sources of a node, and pg_monitor finds it in none.
sub hides
{
	my ($what, $name, $dbname, @sources) = @_;

	foreach my $source (@sources)
	{
		my $query = "SELECT coalesce(bool_or(s::text ~ 'sesame'), false) FROM $source s";

		$cluster->eventually("a superuser sees $what in $source of $dbname",
			sub { ($cluster->value($name, $query, dbname => $dbname) // '') eq 't' });
		is($cluster->value($name, $query, dbname => $dbname, user => 'monitor'),
			'f', "pg_monitor does not see $what in $source of $dbname");
	}
	return;
}

# The function fails on one node while that has a certain file.
my $obstacle = $cluster->node($follower)->data_dir . '/obstacle';

$cluster->define(
	q{CREATE FUNCTION checked(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
		IF (pg_stat_file('obstacle', true)).size IS NOT NULL THEN
			RAISE 'bad word %', $1 USING ERRCODE = 'internal_error';
		END IF;
		RETURN $1; END$$;
	CREATE TABLE word AS SELECT 'sesame' AS word});

append_to_file($obstacle, '');
$cluster->define('CREATE INDEX word_checked ON word (checked(word))');
hides('the error of an index build', $leader, $_, 'raft_check()') foreach qw(app postgres);
unlink $obstacle;
$cluster->wait_for($follower,
	q{SELECT indisvalid FROM pg_index WHERE indexrelid = 'word_checked'::regclass});

append_to_file($obstacle, '');
hides("the error of an index's check", $leader, $_, 'raft_verify(indexes => true)')
  foreach qw(app postgres);

$cluster->define(
	q{CREATE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE plpgsql
		AS $$BEGIN PERFORM public.checked(encode($2, 'escape')); END$$});
$cluster->on_leader($_)
  foreach q{SELECT raft_set_apply('public.apply(bigint, bytea)')}, q{SELECT raft_propose('sesame')};
hides("the applier's error",  $follower, 'app', 'pg_stat_raft', 'raft_state()', 'raft.report()');
hides("another node's error", $leader,   $_, 'raft_cluster', 'pg_stat_raft_cluster', 'raft_check()')
  foreach qw(app postgres);

$cluster->configure([$follower], repair_delay => 0);
hides('the cause of a repair', $follower, 'app', 'pg_stat_raft_history');
unlink $obstacle;
ok($cluster->catch_up, 'the follower goes on');
like($cluster->repairs, qr/bad word sesame/, 'the server log has the whole error');

done_testing();
