# What one server accepts needs no repair of a follower, a new applier process is tried before a
# repair, and repairs that do not help come to an end.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftExtra;
use Test::More;

# Not the README's set-up, because no automatic repair may hide that the follower is stuck.
my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => { autovacuum_naptime => 1, fsync => 'off', 'raft_pg.election_timeout' => '2s' });
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);

# Executes each statement in a new session of the leader.
sub run { $cluster->execute($leader, $_) foreach @_; return }

# Waits until the follower has applied everything, or is stuck.  Returns its error, if it is stuck.
sub stuck_with
{
	my $index = $cluster->observe($leader, 'SELECT raft_barrier()');
	my $query = qq{SELECT coalesce(apply_error, '') FROM pg_stat_raft
		WHERE applied_index >= $index OR state = 'stuck'};
	my $error;

	$cluster->wait_until('the applier',
		sub { defined($error = $cluster->observe($follower, $query)) });
	return $error;
}

# A test: the follower applies these transactions, and then has the leader's catalogs and rows.
sub applies
{
	my ($what, @transactions) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	run(@transactions);
	return is(stuck_with() || $cluster->differences($leader), '', "a follower applies $what")
	  || $cluster->execute($follower, 'SELECT raft_repair()');
}

sub switch_over
{
	$cluster->make_leader($follower);
	($leader, $follower) = ($follower, $leader);
	return $cluster->catch_up;
}

# --- autovacuum ---

run(q{CREATE FUNCTION define() RETURNS int LANGUAGE plpgsql
		AS 'BEGIN CREATE TABLE IF NOT EXISTS public.by_autovacuum (); RETURN 1; END';
	CREATE FUNCTION defining(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS 'BEGIN RETURN public.define(); END';
	CREATE TABLE analyzed AS SELECT generate_series(1, 60) n;
	CREATE STATISTICS defining ON (defining(n)) FROM analyzed});
my $oid_query = q{SELECT to_regclass('by_autovacuum')::oid};
my $oid       = $cluster->wait_for($leader, $oid_query);
run('DROP TABLE analyzed');
$cluster->catch_up;
is($cluster->value($follower, $oid_query), $oid, 'DDL that autovacuum executes is replicated')
  or $cluster->execute($follower, 'SELECT raft_repair()');

# ANALYZE updates the row of a parent that has lost its children.  Here that row is far from the catalog's end,
# and the worker has committed for another table before, so that it knows where its WAL begins.
my $grow_catalog = 'UPDATE pg_class SET relpages = relpages; ' x 40;

run('CREATE TABLE first (n int); CREATE TABLE parent (n int); CREATE TABLE child () INHERITS (parent)',
	"BEGIN; SAVEPOINT s; $grow_catalog ROLLBACK TO s; CREATE TABLE at_the_end (); COMMIT",
	'DROP TABLE child; INSERT INTO first SELECT generate_series(1, 60); INSERT INTO parent TABLE first');
$cluster->wait_until(
	'an ANALYZE of the parent',
	sub {
		slurp_file($cluster->node($leader)->logfile) =~ /raft_pg assertion/
		  || $cluster->value($leader,
			q{SELECT count(*) FROM pg_class WHERE relname = 'parent' AND NOT relhassubclass});
	});
unlike(
	slurp_file($cluster->node($leader)->logfile),
	qr/raft_pg assertion/,
	'autovacuum finds its change in a large catalog without reading WAL');

end_unless_extra();

# --- DDL ---

applies(
	'an index option that the update of an extension has brought',
	q{CREATE EXTENSION pg_trgm VERSION '1.4'; CREATE TABLE doc (t text);
	CREATE INDEX ON doc USING gist (t gist_trgm_ops)},
	q{INSERT INTO doc VALUES ('apple')},
	'ALTER EXTENSION pg_trgm UPDATE',
	'CREATE INDEX ON doc USING gist (t gist_trgm_ops (siglen = 64))',
	q{INSERT INTO doc VALUES ('pear')});
unlike(
	slurp_file($cluster->node($follower)->logfile),
	qr/has no options/,
	'a changed operator class causes no error at all');
applies(
	'the update of an extension, its new index option and rows in one transaction',
	q{CREATE EXTENSION hstore VERSION '1.6'; CREATE TABLE tags (h hstore);
	CREATE INDEX ON tags USING gist (h)},
	q{INSERT INTO tags VALUES ('a=>1')},
	q{ALTER EXTENSION hstore UPDATE; CREATE INDEX ON tags USING gist (h gist_hstore_ops (siglen = 32));
	INSERT INTO tags VALUES ('b=>2')});
run('CREATE EXTENSION citext');
is($cluster->value($leader, 'SELECT bool_and(equal IS TRUE) FROM raft_verify()'),
	't', 'raft_verify() works while the appliers are replaced');

applies(
	'a retyped column together with new columns that have composite defaults',
	q{CREATE TYPE phone AS (kind text, number text);
	CREATE TABLE customer (name varchar(40)); INSERT INTO customer VALUES ('Ann')},
	q{ALTER TABLE customer ALTER name TYPE text;
	ALTER TABLE customer ADD phones phone[] DEFAULT '{}', ADD main phone DEFAULT '(home,1)'});

applies(
	'defaults that fit into pg_attribute only with LZ4',
	q{SET default_toast_compression = lz4; ALTER TABLE customer
	ADD long text DEFAULT repeat('x', 1000000), ADD far phone DEFAULT ROW(repeat('x', 1000000), '')},
	'ALTER TABLE customer RENAME long TO longer') if check_pg_config('#define USE_LZ4 1');

# In older minor releases, a DROP SCHEMA beside a CREATE FUNCTION has this result.
applies(
	'a function whose schema is missing on the leader too',
	q{CREATE SCHEMA gone; CREATE FUNCTION gone.orphan() RETURNS int RETURN 1;
	DELETE FROM pg_namespace WHERE nspname = 'gone'});

# --- unlogged tables ---

run(q{CREATE UNLOGGED TABLE cache AS SELECT 'old' v});
switch_over() foreach 1, 2;
is($cluster->value($leader, 'SELECT count(*) FROM cache'),
	0, 'unlogged rows do not outlast another leader, even if that has committed nothing');

# --- errors that a new process does not have, and errors that no repair fixes ---

# A command fails in the process with the given id, or on the server with the given port.
run(q{CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql AS $$BEGIN
	IF encode($2, 'escape') IN ('pid ' || pg_backend_pid(), 'port ' || current_setting('port'))
	THEN RAISE internal_error; END IF; END$$});
$cluster->catch_up;
my $applier = $cluster->worker($follower, 'applier');
applies(
	'an entry that fails only in its old applier process',
	"SELECT raft_propose('pid $applier'::text)");

# The pause between repairs begins at the election timeout.
$cluster->node($follower)->safe_psql(
	'postgres', q{ALTER SYSTEM SET raft_pg.repair_delay = 0;
	ALTER SYSTEM SET raft_pg.election_timeout = '300ms'; SELECT pg_reload_conf()});
my $port = $cluster->node($follower)->port;
my $has_given_up;
foreach (1 .. 6)
{
	my $index = $cluster->wait_until('a command', sub { $cluster->propose($leader, "port $port") });

	$cluster->value($follower, 'SELECT raft_start()');    # ends the launcher's delays
	$cluster->wait_until(
		'a repair, or the end of repairs',
		sub {
			$has_given_up = $cluster->node($follower)->log_contains('no longer repairs itself');
			$has_given_up || $cluster->state($follower)->{applied_index} >= $index;
		});
}
ok($has_given_up, 'a node warns when its repairs do not help');
is($cluster->value($follower, q{SELECT state || ' ' || repairs FROM pg_stat_raft}),
	'stuck 5', 'a node stays stuck after five repairs in a row');
$cluster->execute($follower, 'SELECT raft_repair()');
ok($cluster->catch_up, 'raft_repair() works after the automatic repairs have ended');

done_testing();
