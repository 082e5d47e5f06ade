# raft_repair() replaces the state of a node by a snapshot of another member's, in one transaction.
# That includes the tables of commands, and their failures.

use strict;
use warnings;

use RaftDatabases;
use RaftShorthand qw(error_of);
use Test::More;

my $cluster = RaftDatabases->new(
	database       => 'postgres',
	reuse_sessions => 0,
	nodes          => [qw(a b)]);
my $leader = $cluster->start;
my ($other) = $cluster->others($leader);

$cluster->set_apply;
sub sql { my ($name, $sql, %options) = @_; return $cluster->value($name, $sql, %options); }
sub run_on { my ($name, $sql) = @_; $cluster->node($name)->safe_psql('postgres', $sql); return; }

sub repair
{
	my ($what) = @_;
	my $result = $cluster->client($other)->query('SELECT raft_repair()');

	diag("$result->{error}{C} $result->{error}{M} $result->{error}{D}") if $result->{error};
	return ok(!$result->{error}, $what);
}

# --- tables of every kind ---

my $definitions = q{
	CREATE SCHEMA "Shop";
	CREATE TYPE "Shop".mood AS ENUM ('fine', 'so-so');
	CREATE TABLE "Shop".customers (id serial PRIMARY KEY, "Name" text UNIQUE, mood "Shop".mood[], gone int);
	ALTER TABLE "Shop".customers DROP gone;
	CREATE TABLE "Shop".orders (id bigint GENERATED ALWAYS AS IDENTITY, customer int REFERENCES "Shop".customers,
		price numeric NOT NULL CHECK (price > 0), twice numeric GENERATED ALWAYS AS (price * 2) STORED, large text);
	CREATE INDEX ON "Shop".orders (customer);
	CREATE TABLE events (at timestamptz, what jsonb) PARTITION BY RANGE (at);
	CREATE TABLE events_old PARTITION OF events FOR VALUES FROM ('2000-01-01') TO ('2020-01-01');
	CREATE TABLE events_new PARTITION OF events DEFAULT;
	CREATE TABLE nothing ()};
my $rows = q{
	INSERT INTO "Shop".customers ("Name", mood) SELECT 'customer ' || i, ARRAY['fine']::"Shop".mood[] FROM generate_series(1, 100) i;
	INSERT INTO "Shop".orders (customer, price, large)
		SELECT i % 100 + 1, i, CASE WHEN i % 100 = 0 THEN (SELECT string_agg(md5(i || ' ' || n), '') FROM generate_series(1, 400) n) END
		FROM generate_series(1, 5000) i;
	INSERT INTO events SELECT '2019-12-30'::timestamptz + i * interval '1 hour', jsonb_build_object('n', i) FROM generate_series(1, 100) i;
	INSERT INTO nothing SELECT FROM generate_series(1, 3)};
my @tables = ('"Shop".customers', '"Shop".orders', 'events', 'nothing');

sub contents
{
	my ($name) = @_;
	return join ' ', map {
		sql($name,
			"SELECT md5(coalesce(string_agg(t::text, ',' ORDER BY t::text), '')) || ' ' || count(*) FROM $_ t"
		  )
		  // "no $_"
	} @tables;
}

run_on($leader, $definitions);
run_on($leader, $rows);
ok($cluster->add_command_table($_), "$_ becomes a table of commands") foreach @tables;
ok($cluster->wait_same_state,       'the other node knows the tables of commands');
$cluster->locally($other, q{INSERT INTO "Shop".customers ("Name") VALUES ('of this node alone')});
$cluster->define(
	q{
	CREATE VIEW turnover AS SELECT sum(price) FROM "Shop".orders;
	CREATE ROLE clerk;
	GRANT SELECT ON "Shop".orders TO clerk;
	CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION $$fired$$; END';
	CREATE TRIGGER note BEFORE INSERT ON "Shop".orders FOR EACH ROW EXECUTE FUNCTION note();
	CREATE INDEX ON "Shop".orders (left(large, 9)) WHERE price > 4000});
my $oids =
  q{SELECT string_agg(oid::text, ' ' ORDER BY oid) FROM pg_class WHERE relkind IN ('r', 'p', 'i') AND relnamespace <> 'pg_toast'::regnamespace};
my $before = sql($other, $oids);

repair('a follower with a row too many is repaired');
is(contents($other), contents($leader), 'a repair copies the rows of tables of every kind');
is(sql($other, $oids), $before, 'the tables keep their OIDs through a repair');
is(sql($other, 'SELECT * FROM turnover'),
	12502500, 'a view shows the rows that a repair has copied');
is(sql($other, q{SELECT has_table_privilege('clerk', '"Shop".orders', 'SELECT')}),
	't', 'a table keeps its privileges through a repair');
is( sql($other, q{SELECT count(*) FROM "Shop".orders WHERE price > 4900 AND left(large, 9) > $$$$}),
	1,
	'a partial index has the rows that a repair has copied');
is( sql($other,
		q{SELECT c.last_value >= 100 AND o.last_value >= 5000
		FROM "Shop".customers_id_seq c, "Shop".orders_id_seq o}),
	't',
	'after a repair, sequences are beyond the copied rows');
is(sql($other, q{SELECT count(*) FROM pg_class WHERE relname = 'orders' AND relhasindex}),
	1, 'a repair leaves no second copy of a table');
is( sql($other,
		q{SELECT concat_ws(' ', index = (SELECT applied_index FROM raft.applied), source) FROM raft.installed}
	),
	"t $leader",
	'raft.installed says what was installed, and from where');

run_on($leader, q{ALTER SEQUENCE "Shop".customers_id_seq INCREMENT 10 RESTART 1000});
repair('a follower is repaired after a sequence was restarted');
is(sql($other, q{SELECT last_value || ' ' || is_called FROM "Shop".customers_id_seq}),
	'1000 false',
	'a repair copies the position of a sequence that has not been used since its restart');

is( $cluster->value(
		$cluster->wait_leader, q{SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_class
		WHERE relnamespace = 'raft'::regnamespace AND relkind = 'r'
		  AND oid NOT IN (SELECT relation FROM raft.snapshot_contents(true))}),
	'applied committed_xids configuration confirmations deferred_unlinks installed log maintenance '
	  . 'node peers roles',
	"a snapshot copies all of raft_pg's tables but those that describe one node");

# --- a table that is locked on the source ---

my $locking = $cluster->client($leader);
$locking->query('BEGIN; LOCK TABLE nothing');
run_on($other, q{ALTER SYSTEM SET raft_pg.snapshot_timeout = '8s'});
$cluster->node($other)->reload;
is(error_of($other, 'SELECT raft_repair()')->{C},
	'55P03', 'a repair does not wait without end for a lock on its source');
$locking->query('COMMIT');
run_on($other, 'ALTER SYSTEM RESET raft_pg.snapshot_timeout');
$cluster->node($other)->reload;

# --- the extension's own ---

$cluster->define(
	q{CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql
	AS $$ BEGIN IF $2 = 'fails' THEN RAISE EXCEPTION 'as asked'; END IF; INSERT INTO public.commands VALUES ($1, $2); END $$}
);
$cluster->client($leader)->query(q{SELECT raft_propose('fails'::text)}) foreach 1 .. 3;
ok($cluster->wait_same_state, 'commands fail on both nodes');
run_on($other, 'DELETE FROM raft.failures');
repair('a follower that does not have the failures of commands is repaired');
is(sql($other, q{SELECT count(*) || ' ' || max(number) FROM raft.failures}),
	'3 3', "a snapshot brings the source's rows of raft.failures");
is(error_of($leader, q{SELECT raft_propose('fails'::text)})->{M},
	'as asked', 'a command fails with its own error after a repair');
ok($cluster->wait_same_state, 'commands are applied everywhere after several repairs');
is(sql($other, q{SELECT count(*) || ' ' || max(number) FROM raft.failures}),
	'4 4', 'failures are numbered on from those of a snapshot');

# --- a leader can be repaired by a follower ---

$cluster->locally($leader, 'DELETE FROM commands');
ok(sql($leader, 'SELECT raft_repair()'), 'a leader gets a snapshot of a follower');
ok($cluster->wait_same_state, 'a leader holds the same state after a snapshot of a follower');
my $error = error_of($leader, q{SELECT raft_repair('nobody')});
is($error->{C}, '42704', 'only a member can be the source of a repair');
$error = error_of($leader, "SELECT raft_repair('$leader')");
is($error->{C}, '42704', 'a node cannot be the source of its own repair');
$error = error_of($leader, 'BEGIN; SELECT raft_repair()');
is($error->{C}, '25001', 'raft_repair() is refused in a transaction block');

done_testing();
