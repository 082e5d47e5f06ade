# Entries with catalog rows meet faults: a crash, a catalog that differs, damaged bytes.  A follower
# has all of such an entry or nothing, and never crashes because of one.  The servers write as little
# WAL as they can.
#
# The long form has more crash points, more kinds of differences, and damages every byte.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCatalogs;
use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(
	reuse_sessions => 1,
	settings       => {
		wal_level                  => 'minimal',
		log_error_verbosity        => 'verbose',
		max_wal_senders            => 0,
		wal_skip_threshold         => 0,
		fsync                      => 'off',
		autovacuum                 => 'off',
		allow_in_place_tablespaces => 'on',
		'raft_pg.election_timeout' => '2s' });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $points     = RaftInjection->new($cluster, $follower);

sub run         { return $cluster->node($leader)->safe_psql('postgres', "BEGIN; $_[0]; COMMIT") }
sub on_follower { return $cluster->node($follower)->safe_psql('postgres', $_[0]) }

sub same
{
	my ($what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->catch_up or BAIL_OUT($cluster->value($follower, 'SELECT reason FROM raft_state()'));
	return is(
		RaftCatalogs::difference($cluster, $leader, $follower) . $cluster->differences($leader),
		'', $what);
}

$cluster->node($_)->safe_psql('postgres', q{CREATE TABLESPACE fast LOCATION ''})
  foreach $cluster->names;
run(q{CREATE EXTENSION amcheck; CREATE ROLE ann;
	CREATE FUNCTION noise() RETURNS text
		RETURN (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 300) i);
	CREATE FUNCTION test_apply(bytea) RETURNS bool STRICT LANGUAGE c AS 'raft_pg', 'raft_test_apply_catalogs'}
);

# --- crashes ---

my $tables = q{CREATE SCHEMA s; SET search_path = s, public; CREATE ROLE owner;
	CREATE TABLE rewritten (id int PRIMARY KEY, t text); INSERT INTO rewritten VALUES (1, noise());
	CREATE TABLE moved (LIKE rewritten INCLUDING ALL); INSERT INTO moved TABLE rewritten;
	CREATE TABLE dropped AS TABLE moved; ALTER TABLE dropped OWNER TO owner;
	CREATE TABLE kept (code varchar(3) UNIQUE); INSERT INTO kept VALUES ('a');
	SELECT lo_from_bytea(1, 'old'); ALTER LARGE OBJECT 1 OWNER TO owner};
my $migration = q{SET search_path = s, public;
	DROP OWNED BY owner; DROP ROLE owner; CREATE ROLE owner;
	SELECT lo_from_bytea(1, 'new'); ALTER LARGE OBJECT 1 OWNER TO owner;
	ALTER TABLE rewritten ALTER id TYPE bigint, OWNER TO owner;
	ALTER TABLE moved SET TABLESPACE fast; INSERT INTO moved VALUES (2, noise());
	ALTER TABLE kept ALTER code TYPE text; INSERT INTO kept VALUES ('b');
	CREATE TABLE fresh (id serial PRIMARY KEY, t text); INSERT INTO fresh (t) VALUES (noise());
	CREATE UNLOGGED TABLE loose (id serial PRIMARY KEY, t text)};

# A follower lets us read its unlogged tables only with local writes.
my $usable = q{SET raft_pg.local_writes = on;
	SELECT count(bt_index_check(indexrelid, true)), (SELECT count(*) FROM s.loose),
		(SELECT last_value FROM s.loose_id_seq), (SELECT last_value > 0 FROM s.fresh_id_seq)
	FROM pg_index, pg_class c WHERE c.oid = indrelid AND relnamespace = 's'::regnamespace};

# Without a checkpoint since, recovery has only what the applier has logged or synced.
foreach my $point ('catalog_rows_stored', $ENV{RAFT_LONG} ? 'committing' : (), 'applied')
{
	run($tables);
	$cluster->catch_up;
	on_follower('CHECKPOINT');
	$points->set($point, 'wait');
	run($migration);
	$points->wait_reached($point);
	on_follower('SELECT pg_switch_wal()');    # flushes it
	$cluster->crash($follower);
	$points->clear($point);
	$cluster->start_again($follower);
	same("a follower that crashes at \"$point\" has the whole entry afterwards");
	is(on_follower($usable), '5|0|1|t',
		"indexes, sequences and unlogged tables are sound after a crash at $point");
	run('DROP SCHEMA s CASCADE; DROP OWNED BY owner; DROP ROLE owner');
}

run($tables);
$cluster->catch_up;
$points->set('catalog_rows_stored', 'error');
run($migration);
$cluster->wait_for($follower, 'SELECT apply_retries > 1 FROM pg_stat_raft');

# A query on both tables could deadlock with the next attempt, as with the migration on one server.
is( on_follower(
		q{SELECT count(*), lo_get(1), to_regclass('s.fresh') FROM s.dropped;
		SELECT count(*) FROM s.moved}),
	"1|\\x6f6c64|\n1",
	'an error in the middle of the entry leaves the old state');
$points->clear('catalog_rows_stored');
same('the applier can try again after an error in the middle of an entry');

# GRANT takes no lock, so VACUUM can update the row in place after the applier has read it.
$points->set('catalog_row_found', 'wait');
run('GRANT SELECT ON s.moved TO PUBLIC');
$points->wait_reached('catalog_row_found');
my $vacuumed = q{SELECT reltuples, relfrozenxid FROM pg_class WHERE relname = 'moved'};
my $before   = on_follower("VACUUM FREEZE s.moved; $vacuumed");
$points->clear('catalog_row_found');
$cluster->catch_up;
is(on_follower($vacuumed), $before, "what a follower's VACUUM stores meanwhile is not lost");

# --- catalogs that differ ---

sub stops
{
	my ($sqlstate, $what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->wait_for($follower, 'SELECT apply_error IS NOT NULL FROM pg_stat_raft');
	my ($logged) =
	  slurp_file($cluster->node($follower)->logfile) =~ /.*(?:ERROR|WARNING):  (\w{5}): /s;
	return is($logged, $sqlstate, $what);
}

run('CREATE TABLE drift (n int); CREATE FUNCTION f() RETURNS int RETURN 1');
my @differences = (
	[ 'another value',                    'ALTER FUNCTION f IMMUTABLE', 'ALTER FUNCTION f COST 5' ],
	[ 'no such row',                      'DROP FUNCTION f',            'DROP FUNCTION f' ],
	[ 'a row with the name of a new one', 'CREATE SCHEMA twice',        'CREATE SCHEMA twice' ],
	[   'a row with the key of a new one',
		q{COMMENT ON TABLE drift IS 'a'},
		q{COMMENT ON TABLE drift IS 'b'} ],
	[ 'no table for a new index', 'DROP TABLE drift', 'CREATE INDEX ON drift (n)' ]);
foreach ($ENV{RAFT_LONG} ? @differences : @differences[ 0, 2, 4 ])
{
	my ($what, $own, $statement) = @$_;

	$cluster->catch_up;
	$cluster->secretly($follower, $own);
	run($statement);
	stops('55R02', "a follower stops if it has $what");
	on_follower('SELECT raft_repair()');
	same('a snapshot repairs a follower whose catalogs differ');
}

like(
	($cluster->node($_)->psql('postgres', 'SET raft_pg.local_writes = on; CREATE TABLE own ()'))[2],
	qr/ERROR.*(local_writes|only this node)/s,
	"raft_pg.local_writes allows no DDL on $_") foreach $leader, $follower;

# --- damaged bytes ---

# Each damaged copy is applied, and undone.  Returns how often it ended in each SQLSTATE.
run(q{CREATE FUNCTION damage(entry bytea, step int, OUT states jsonb) LANGUAGE plpgsql
	SET session_replication_role = replica AS $$
	DECLARE damaged bytea; state text; message text;
	BEGIN
		states := '{}';
		PERFORM setseed(0.5);
		FOR i IN 0 .. length(entry) * 2 - 1 BY step LOOP
			damaged := CASE WHEN i < length(entry) THEN substr(entry, 1, length(entry) - i)
				ELSE set_byte(entry, i - length(entry),
					get_byte(entry, i - length(entry)) # (1 + floor(random() * 255)::int)) END;
			BEGIN
				PERFORM test_apply(damaged);
				RAISE EXCEPTION 'applied' USING ERRCODE = 'RAFT0';
			EXCEPTION WHEN OTHERS THEN
				GET STACKED DIAGNOSTICS state = RETURNED_SQLSTATE, message = MESSAGE_TEXT;
				state := state || CASE state WHEN 'XX000' THEN ' ' || message ELSE '' END;
			END;
			state := CASE WHEN i = 0 THEN 'whole ' ELSE '' END || state;
			states := states || jsonb_build_object(state, coalesce((states ->> state)::int, 0) + 1);
		END LOOP;
	END $$});
$cluster->catch_up;
on_follower('SELECT raft_stop()');
run(q{ALTER TABLE drift ADD t text DEFAULT 'x' CHECK (t <> ''), ADD id serial PRIMARY KEY;
	ALTER TABLE s.kept ADD d int[] DEFAULT '{1}'; GRANT SELECT ON drift TO ann; DROP TABLE s.loose;
	CREATE TYPE mood AS ENUM ('sad'); CREATE POLICY p ON drift TO ann USING (n > 0);
	CREATE TABLE whole (n int) PARTITION BY LIST (n) TABLESPACE fast});
my $entry =
  run(q{SELECT command FROM raft.log WHERE kind = 'transaction' ORDER BY index DESC LIMIT 1});
my $step   = $ENV{RAFT_LONG} ? 1 : 23;
my $states = $cluster->locally($follower, "SELECT damage('$entry', $step)");

note $states;
like($states, qr/"whole RAFT0"/, 'a stopped node can apply an entry by hand');
like($states, qr/"XX001"/,       'a damaged entry with catalog rows is refused');
unlike($states, qr/"XX000/, 'no damaged entry with catalog rows causes an internal error');
on_follower('SELECT raft_start()');
same('damaged entries with catalog rows leave nothing behind');
unlike(
	slurp_file($cluster->node($follower)->logfile),
	qr/terminated by signal|TRAP/,
	'no process has crashed');

done_testing();
