# While the members have different major versions, no catalog rows pass between them: DDL is refused,
# REFRESH MATERIALIZED VIEW works without them, and a snapshot has only rows, so it needs the same
# definitions on both nodes.  Here a node only pretends to have the next version, by an injection
# point.  092_lifecycle_upgrade.pl can use two real versions.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use RaftShorthand qw(run error error_of everywhere);
use Test::More;

# A node that is stuck must wait for our raft_repair(), and the leader must not change.
my $cluster =
  RaftDatabases->new(database => 'postgres', settings => { 'raft_pg.repair_delay' => -1 });
$cluster->start;
$cluster->configure([ $cluster->names ], election_timeout => '1min');
$cluster->becomes(
	[ $cluster->names ],
	'SHOW raft_pg.election_timeout',
	'1min', 'each node has the long election timeout');
$cluster->set_apply;

# A command stops the nodes where "trouble" has a row.  The values of "wide" are in its TOAST table.
$cluster->define(
	q{CREATE TABLE trouble ();
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql
		AS 'BEGIN IF EXISTS (SELECT FROM public.trouble) THEN RAISE out_of_memory; END IF; END';
	CREATE TABLE item (id serial PRIMARY KEY, word text);
	INSERT INTO item (word) SELECT generate_series(1, 200);
	CREATE MATERIALIZED VIEW wide AS
		SELECT id, (SELECT string_agg(md5(word || i), '') FROM generate_series(1, 300) i) AS text
		FROM item WHERE id <= 5 WITH NO DATA;
	CREATE UNIQUE INDEX ON wide (id);
	CREATE MATERIALIZED VIEW narrow AS SELECT count(*) FROM item WITH NO DATA});

my $leader = $cluster->wait_leader;
my ($newer, $other) = $cluster->others($leader);
my $version   = $cluster->node($leader)->pg_version->major;
my $next      = $version + 1;
my $injection = RaftInjection->new($cluster, $newer);
my $repair    = "SELECT raft_repair('$leader')";
my $other_ddl = qr/^55000 .*cannot copy the definitions.* has not applied the same DDL/;

# Returns the SQLSTATE, message and detail of a statement's error.
sub refusal
{
	return join ' ', grep { defined } @{ error_of(@_) }{qw(C M D)};
}

# Proposes a command that stops these nodes, and returns its index.
sub stop_appliers
{
	my @names = @_;

	$cluster->catch_up;
	$cluster->locally($_, 'INSERT INTO trouble DEFAULT VALUES') foreach @names;
	my $index = run($leader, q{SELECT index FROM raft_propose_async('x'::text)});
	$cluster->becomes(\@names, 'SELECT apply_error_index FROM pg_stat_raft',
		$index, 'a command stops some nodes');
	return $index;
}

# --- a node that has other definitions; the others learn of its version only when it starts ---

stop_appliers($newer);
run($leader, 'ALTER TABLE item ADD late int DEFAULT 7');
$injection->set('next_major', 'on');
like(refusal($newer, $repair),
	$other_ddl, 'a node that has missed DDL takes no snapshot from another major version');
$cluster->locally($newer, 'DELETE FROM trouble');

# A leader that failed three times would transfer the leadership to the node that has applied the command.
my $on_leader = RaftInjection->new($cluster, $leader);
$on_leader->set('no_retry', 'on');
my $skipped = stop_appliers($leader, $other);
$cluster->wait_applied($skipped, $newer);
$cluster->node($newer)->stop;
my $decided = run($leader, "SELECT raft_skip($skipped, force => true, timeout => '3min')");
$cluster->wait_applied($decided, $leader, $other);
$on_leader->clear('no_retry');
$cluster->locally($_, 'DELETE FROM trouble') foreach $leader, $other;
$cluster->node($newer)->start;
$cluster->becomes(
	[$newer], 'SELECT apply_error_index FROM pg_stat_raft',
	$decided, 'a node that has executed a skipped entry stops');
like(refusal($newer, $repair),
	$other_ddl,
	'a node that has executed a skipped entry takes no snapshot from another major version');
$cluster->locally($newer, "SELECT raft_skip_undone($skipped)");
$cluster->catch_up;

$cluster->secretly($newer, 'ALTER TABLE trouble RENAME TO hidden');
like(
	refusal($newer, $repair),
	qr/^42P01 .*"public.trouble" of the source does not exist on this node/,
	'a node that does not have a table takes no snapshot from another major version');
$cluster->secretly($newer, 'ALTER TABLE hidden RENAME TO trouble');

# --- DDL and REFRESH ---

$cluster->becomes(
	[$leader], 'SELECT max(major_version) FROM raft.peers',
	$next,     'the leader knows the major version of each member');
like(
	refusal($leader, $_),
	qr/^55000 .* major versions Node "$newer" has PostgreSQL $next, and this one $version/,
	"a group with two major versions refuses $_")
  foreach 'CREATE TABLE refused ()', 'GRANT SELECT ON item TO PUBLIC',
  'ALTER MATERIALIZED VIEW wide SET (toast.autovacuum_enabled = off)',
  'REFRESH MATERIALIZED VIEW wide; ALTER MATERIALIZED VIEW wide RENAME TO refused';

my $toast = q{SELECT concat_ws(' ', relispopulated, reltoastrelid, indexrelid)
	FROM pg_class JOIN pg_index ON indrelid = reltoastrelid WHERE relname = 'wide'};
my $rows = q{SELECT concat_ws(' ', (SELECT sum(late) FROM item), (TABLE narrow), sum(length(text)),
	md5(string_agg(text, '' ORDER BY id))) FROM wide};

foreach my $option ('DATA', 'NO DATA', 'DATA')
{
	run($leader, join ';', 'BEGIN',
		(map { "REFRESH MATERIALIZED VIEW $_ WITH $option" } qw(wide narrow)), 'COMMIT');
	like(
		everywhere($toast),
		$option eq 'DATA' ? qr/^t \d+ \d+$/ : qr/^f \d+ \d+$/,
		"REFRESH WITH $option gives both major versions the same state and TOAST table");
}
my $expected = everywhere($rows);
like($expected, qr/^1400 200 48000 \w+$/, 'REFRESH gives both major versions the same rows');

# --- a snapshot of rows ---

$cluster->locally($newer, 'DELETE FROM item WHERE id > 100');
is(error($newer, $repair), '', 'the same definitions allow a snapshot from another major version');
is(everywhere($rows), $expected, 'a snapshot from another major version brings lost rows back');
is($cluster->differences($leader),
	'', 'no node differs after a snapshot from another major version');

done_testing();
