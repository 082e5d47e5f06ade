# The table in src/replication/catalog/catalogs.c has classified every catalog of this server, and
# every column.  If a new version of PostgreSQL fails this, read what its new column contains: it
# can be shared only if its value means the same on another server.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a'], settings => { 'allow_system_table_mods' => 'on' });
my $node    = $cluster->node('a');

RaftInjection->new($cluster, 'a');
$node->start;
$node->safe_psql(
	'postgres', q{
	CREATE FUNCTION classes(regclass) RETURNS text[] STRICT LANGUAGE c
		AS 'raft_pg', 'raft_test_column_classes';
	CREATE VIEW catalogs AS SELECT oid, relname, relisshared, classes(oid) FROM pg_class
		WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r';
	CREATE VIEW columns AS
		SELECT attrelid, attname, atttypid, relname || '.' || attname AS name, classes[attnum] AS class
		FROM catalogs JOIN pg_attribute ON attrelid = oid AND attnum > 0 WHERE classes IS NOT NULL});

# Returns the rows of a query, or its error.  A new session first makes a change, which is not kept.
sub answer
{
	my ($query, $change) = @_;
	my $result = $cluster->client('a')->query(join '; ', 'BEGIN', $change // (), $query);

	return join ' ', map      { $_ // () } @{ $result->{error} }{qw(C M D)} if $result->{error};
	return join ' ', sort map { $_->[0] } @{ $result->{rows} };
}

my $all = 'SELECT count(*) > 0 FROM catalogs WHERE classes IS NOT NULL';
is(answer($all), 't', 'every catalog and every column is classified');
like(
	answer($all, 'ALTER TABLE pg_seclabel ADD position pg_lsn'),
	qr/^0A000 .*"pg_seclabel".*column "position"/,
	'a new column would be noticed');
like(
	answer($all, 'ALTER TABLE pg_seclabel RENAME TO pg_novelty'),
	qr/^0A000 .*"pg_novelty"/,
	'a new system catalog would be noticed');

is( answer('SELECT relname FROM catalogs WHERE classes IS NULL AND NOT relisshared'),
	'pg_largeobject pg_largeobject_metadata pg_statistic pg_statistic_ext_data',
	"only large objects and statistics are left out of a database's catalogs");
is( answer('SELECT relname FROM catalogs WHERE classes IS NOT NULL AND relisshared'),
	'pg_shdepend pg_subscription',
	'only dependencies and subscriptions of the shared catalogs are sent as rows');

# dbid and subdbid are always this database.  refobjid has no foreign key, as its catalog varies.
# A subscription has the same OID on all nodes.
my $must_be_mapped = q{
	SELECT name FROM columns WHERE name NOT IN ('pg_shdepend.dbid', 'pg_subscription.subdbid') AND (
		name = 'pg_shdepend.refobjid'
		OR format_type(atttypid, NULL) ~ '^(aclitem|regrole|regdatabase)'
		OR EXISTS (SELECT FROM pg_get_catalog_foreign_keys() JOIN pg_class p ON p.oid = pktable
			WHERE fktable = attrelid AND attname = ANY (fkcols) AND p.relisshared
				AND p.relname <> 'pg_subscription'))};
is(answer(q{SELECT name FROM columns WHERE class = 'mapped'}),
	answer($must_be_mapped),
	'exactly the columns that have privileges or refer to a shared catalog are mapped');
like(
	answer($must_be_mapped),
	qr/pg_class.relacl .*pg_policy.polroles/,
	'the search for columns that must be mapped finds some');

is( answer(
		q{SELECT name FROM columns WHERE class <> 'local'
			AND format_type(atttypid, NULL) ~ '^(xid|xid8|cid|tid|pg_lsn|anyarray)\M'}),
	'pg_subscription.subskiplsn pg_subscription_rel.srsublsn',
	"transaction ids, values of any type and WAL positions are local, except the publisher's");

done_testing();
