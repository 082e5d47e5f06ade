# Role OIDs and transaction ids stay the same on all servers, also across several databases.

use strict;
use warnings;

use RaftDatabases;
use RaftXids qw(skip_on);
use Test::More;

my $cluster = RaftDatabases->new(database => 'postgres');
my $leader  = $cluster->start;
my ($follower, $third) = $cluster->others($leader);

sub run
{
	my ($database, @statements) = @_;

	$cluster->node($leader)->safe_psql($database, $_) foreach @statements;
	return;
}

# Asks a server when it has caught up in this database.
sub answer
{
	my ($name, $database, $query) = @_;

	$cluster->node($name)->safe_psql($database, 'SELECT raft_barrier()');
	return $cluster->node($name)->safe_psql($database, $query);
}

# --- a role that is created again while a follower still needs the old one ---

run('postgres', 'CREATE DATABASE app', 'CREATE ROLE ann');
$cluster->settle;
run('app', 'CREATE TABLE note (author oid); GRANT ALL ON note TO ann; CREATE TABLE held ()');
answer($follower, 'app', 'SELECT');

# This holds up the follower's applier in that database, but not in the main one.
my $reader = $cluster->client($follower, dbname => 'app');
$reader->query('BEGIN; TABLE held');
run('app',      'DROP TABLE held', 'DROP OWNED BY ann');
run('postgres', 'DROP ROLE ann',   'CREATE ROLE ann');
answer($follower, 'postgres', 'SELECT');
$reader->close;
run('app', q{INSERT INTO note VALUES ('ann'::regrole)});
is(answer($follower, 'app', 'SELECT author::regrole FROM note'),
	'ann', 'a role that was created again has its new OID on a follower that was behind');

# --- a database that is created on a server whose own counter is epochs behind ---

skip_on($leader, epochs => 2);
run('postgres', 'CREATE TABLE seen AS SELECT pg_current_xact_id() AS id');
my $first = $leader;
$leader = $cluster->lead($third);
run('postgres', 'CREATE DATABASE fresh TEMPLATE template0');
$cluster->settle;
run('fresh', 'CREATE TABLE orders (id xid8 DEFAULT pg_current_xact_id())');
cmp_ok(answer($leader, 'fresh', 'SELECT pg_current_xact_id()'),
	'>', answer($leader, 'postgres', 'TABLE seen'),
	'a new database continues with the ids of the others');

# --- a follower that is epochs ahead ---

skip_on($first, epochs => 2);
run('template1',
	'DO $$ BEGIN FOR i IN 1..30000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$');
run('fresh', 'INSERT INTO orders DEFAULT VALUES');
is(answer($first, 'fresh', 'SELECT xmin::text::bigint >= id::xid::text::bigint FROM orders'),
	't', 'no xmin is too low on a follower that is epochs ahead');

done_testing();
