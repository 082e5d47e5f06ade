# A node that gets a snapshot of another one's state also gets the DDL that it has missed, so it can
# execute what comes next.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCatalogs;
use RaftCluster;
use RaftDefinitions;
use RaftDump;
use Test::More;

my $cluster = RaftCluster->new(
	reuse_sessions => 1,
	settings       => { 'raft_pg.max_log_size' => '1MB', 'raft_pg.election_timeout' => '2s' });
my $leader = $cluster->start;
my ($away, $other) = $cluster->others($leader);

sub run { return RaftDefinitions::execute($cluster, @_) }

sub secretly { return $cluster->secretly($away, @_) }

sub oid
{
	my ($name, $object) = @_;
	return $cluster->value($name, "SELECT '$object'::regclass::oid");
}

sub same
{
	my ($what, @names) = @_;
	ok($cluster->wait_same_state($leader, $_), "$what: $_ has applied everything")
	  && is(RaftCatalogs::difference($cluster, $leader, $_), '', "$what: $_ has the same catalogs")
	  && is(RaftDump::difference($cluster, $leader, $_),     '', "$what: $_ has the same rows")
	  foreach @names;
	return;
}

# Retries it while another snapshot is in progress.  Returns the error, if any.
sub repair
{
	my $error;
	$cluster->wait_until(
		'the repair',
		sub {
			($error = $cluster->client($away)->query('SELECT raft_repair()')->{error} // {})
			  && ($error->{C} // '') ne '55006';
		});
	return $error;
}

# The member is away while this is done, until the others have dropped it from their logs.  Then it
# needs a snapshot.
sub miss
{
	my ($what, @statements) = @_;
	my $client = $cluster->client($leader);

	ok($cluster->kill9($away), "$what: a member goes away");
	is(run($leader, @statements), '', "$what: done on the leader");
	my $index = $cluster->state($leader)->{applied_index};
	ok( $cluster->wait_until(
			'the log to wrap',
			sub {
				$client->query(
					"SELECT raft_propose(convert_to(repeat('0123456789', 5000), 'UTF8'))");
				$client->query('SELECT first_index FROM pg_stat_raft')->{rows}[0][0] > $index;
			}),
		"$what: it is gone from the log");
	$cluster->start_again($away);
	return;
}

is( run($leader,
		'CREATE SCHEMA app',
		'CREATE SCHEMA gone',
		'CREATE TABLE public.single (id int PRIMARY KEY, n int)',
		'CREATE TABLE public.dropped (id int PRIMARY KEY)',
		'CREATE EXTENSION citext SCHEMA app',
		q{CREATE TYPE mood AS ENUM ('sad')},
		'CREATE TYPE span AS RANGE (subtype = int)',
		'CREATE SEQUENCE counter',
		'CREATE TYPE old AS (a int)',
		'CREATE FUNCTION twice(int) RETURNS int LANGUAGE sql IMMUTABLE AS $$ SELECT 2 * $1 $$',
		'CREATE FUNCTION mood_number(mood) RETURNS int LANGUAGE sql IMMUTABLE AS $$ SELECT 7 $$',
		'CREATE CAST (mood AS int) WITH FUNCTION mood_number(mood) AS IMPLICIT',
		'CREATE FUNCTION hash_line(line) RETURNS int LANGUAGE sql IMMUTABLE AS $$ SELECT 1 $$',
		'CREATE OPERATOR CLASS lines DEFAULT FOR TYPE line USING hash AS OPERATOR 1 =, FUNCTION 1 hash_line(line)',
		'CREATE TABLE item (id int PRIMARY KEY, m mood, n int)',
		'CREATE TABLE numbered (id serial PRIMARY KEY)',
		'CREATE INDEX item_n ON item (twice(n))',
		'CREATE VIEW short AS SELECT id FROM item',
		'GRANT USAGE ON SCHEMA app TO pg_monitor',
		'CREATE TABLE day (id int, at date, PRIMARY KEY (id, at)) PARTITION BY RANGE (at)',
		q{CREATE TABLE day_1 PARTITION OF day FOR VALUES FROM ('2026-01-01') TO ('2026-02-01')},
		'CREATE TABLE gone.item (id int PRIMARY KEY)',
		q{INSERT INTO item VALUES (0, 'sad')},
		q{INSERT INTO day VALUES (1, '2026-01-01')},
		'INSERT INTO single VALUES (1, 1)',
		'CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM item',
		q{CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
			ASSERT (SELECT backend_type FROM pg_stat_activity WHERE pid = pg_backend_pid()) <> 'raft_pg snapshot'; END $$},
		'CREATE EVENT TRIGGER refuse ON ddl_command_start EXECUTE FUNCTION refuse()',
		'ALTER EVENT TRIGGER refuse ENABLE ALWAYS'),
	'',
	'schemas and tables');
$cluster->catch_up;
same('at first', $away, $other);

# --- a snapshot without new DDL ---

my $before = oid($away, 'app.item');
miss(
	'only rows',
	'INSERT INTO item (id, n) SELECT i, i FROM generate_series(1, 100) i',
	q{SELECT setval('counter', 77)});
ok($cluster->wait_same_state, 'the member gets a snapshot');
ok( $cluster->value($away, 'SELECT count(*) FROM raft.installed'),
	'a member that has missed DDL installs a snapshot from another one');
is(oid($away, 'app.item'), $before, 'tables stay if nothing else has changed');
is($cluster->value($away, 'TABLE app.counted'), 1, 'a materialized view is not refreshed');
is($cluster->value($away, 'SELECT last_value FROM app.counter'), 77,
	'a sequence gets its position');
same('only rows', $away);

# --- a snapshot with DDL of every kind ---

miss(
	'definitions',
	q{CREATE TYPE size AS ENUM ('small', 'large')}, 'DROP TYPE old',
	q{ALTER TYPE mood ADD VALUE 'happy'},
	'CREATE FUNCTION thrice(int) RETURNS int LANGUAGE sql IMMUTABLE AS $$ SELECT 3 * $1 $$',
	'CREATE OR REPLACE FUNCTION twice(int) RETURNS int LANGUAGE sql IMMUTABLE AS $$ SELECT $1 + $1 $$',
	'CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n := coalesce(NEW.n, 0) + 100; RETURN NEW; END $$',
	'CREATE TRIGGER note BEFORE INSERT ON item FOR EACH ROW EXECUTE FUNCTION note()',
	q{ALTER TABLE item ADD s size DEFAULT 'small', ADD c citext},
	'CREATE INDEX item_s ON item (s)', 'DROP VIEW short',
	'CREATE VIEW long AS SELECT *, thrice(n) FROM item',
	q{CREATE TABLE day_2 PARTITION OF day FOR VALUES FROM ('2026-02-01') TO ('2026-03-01')},
	q{INSERT INTO day VALUES (2, '2026-02-01')}, 'DROP TABLE day_1',
	'CREATE CAST (size AS text) WITH INOUT AS ASSIGNMENT',
	'CREATE VIEW moods AS SELECT m + 1 AS next FROM item',
	q{COMMENT ON TABLE item IS 'things'},         'CREATE STATISTICS item_both ON m, n FROM item',
	'REVOKE USAGE ON SCHEMA app FROM pg_monitor', 'GRANT CREATE ON SCHEMA app TO pg_monitor',
	'GRANT SELECT ON item TO PUBLIC',

	# tables in other schemas, which need the schema and are needed there
	'ALTER TABLE single ADD s size', 'CREATE INDEX single_n ON single (n)',
	'ALTER TABLE single ADD item int REFERENCES item',
	'CREATE TABLE refers (id int PRIMARY KEY REFERENCES single)',
	'CREATE VIEW singles AS SELECT * FROM single', 'INSERT INTO single VALUES (2, 2, $$large$$, 1)',
	'INSERT INTO refers VALUES (2)',

	# schemas and tables that come and go
	'CREATE SCHEMA late', 'CREATE TABLE late.item (id int PRIMARY KEY)',
	'INSERT INTO late.item VALUES (1)',
	'DROP SCHEMA gone CASCADE', 'DROP TABLE dropped');
same('definitions', $away);
is($cluster->value($away, q{SELECT to_regnamespace('gone')}), undef, 'a dropped schema is gone');

is( run($leader,
		'DROP INDEX item_s',
		'DROP INDEX single_n',
		'ALTER FUNCTION thrice(int) RENAME TO triple',
		'ALTER TYPE size RENAME VALUE $$small$$ TO $$tiny$$',
		'DROP VIEW long',
		'DROP TRIGGER note ON item',
		'ALTER TABLE day DETACH PARTITION day_2',
		'ALTER TABLE late.item ADD x int',
		'UPDATE item SET s = $$tiny$$ WHERE id < 10',
		'DELETE FROM day',
		'CREATE INDEX item_s ON item (s, n)'),
	'',
	'what it has got is altered and dropped on the leader');
same('afterwards', $away, $other);

# --- something of this node needs what has to be replaced ---

secretly('CREATE SCHEMA own; CREATE VIEW own.report AS SELECT id, n FROM app.item');
miss(
	'a function',
	'CREATE FUNCTION half(int) RETURNS int LANGUAGE sql AS $$ SELECT $1 / 2 $$',
	'INSERT INTO item (id, n) VALUES (107, 7)');
same('a function', $away);
is($cluster->value($away, q{SELECT to_regnamespace('own')}),
	undef, 'what only this node had is gone');
is(run($leader, 'ALTER FUNCTION half(int) RENAME TO part'),
	'', 'the function is altered on the leader');
same('a function that is altered on the leader is altered on the member that was away', $away);

# --- definitions that a superuser has changed on one node ---

secretly(
	q{SET search_path = app;
	DROP INDEX item_s; DROP FUNCTION triple; CREATE TABLE mine (i int); CREATE INDEX ON public.single (n)}
);
isnt(RaftDump::difference($cluster, $leader, $away),
	'', 'a superuser changes definitions on one node');
is(repair()->{M}, undef, 'a node whose definitions were changed by hand is repaired');
same('after the repair', $away);

# --- it can lead ---

$cluster->node($leader)->safe_psql('postgres', "SELECT raft_transfer_leadership('$away')");
($leader, $away) = ($away, $leader);
ok( $cluster->wait_until(
		'it to lead', sub { run($leader, 'INSERT INTO item (id) VALUES (1000)') eq '' }),
	'a repaired node can lead');
is( run($leader,
		'DROP INDEX item_s',
		'ALTER TABLE item DROP s',
		'INSERT INTO single VALUES (3)',
		'INSERT INTO late.item VALUES (2)'),
	'',
	'a repaired node can execute DDL as the leader');
same('under the new leader', $away, $other);

done_testing();
