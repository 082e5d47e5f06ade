# A follower stores the leader's catalog rows: it validates no row and evaluates no default,
# conversion, bound or check.  The values, and the rows of a rewritten table, are the leader's.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDefinitions;
use Test::More;

my $cluster = RaftCluster->new(
	nodes          => [qw(a b)],
	reuse_sessions => 1,
	settings => { 'autovacuum' => 'off', 'fsync' => 'off', 'raft_pg.election_timeout' => '2s' });
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);

sub run { return RaftDefinitions::execute($cluster, $leader, q{SET my.key = '7'}, @_) }

sub done
{
	my ($what, @statements) = @_;
	return is(run('SET SESSION AUTHORIZATION alice', @statements), '', $what);
}

sub same { return RaftDefinitions::compare($cluster, $leader, @_) }

sub on_follower
{
	$cluster->wait_same_state or BAIL_OUT('the follower cannot apply it');
	return $cluster->value($follower, @_);
}

# These functions fail wherever my.key is not set, so a follower that calls one stops.
is(run('CREATE ROLE alice', 'CREATE SCHEMA app AUTHORIZATION alice'), '', 'alice has a schema');
done(
	'alice has functions that work only in her session',
	map {
			"CREATE FUNCTION $_ LANGUAGE plpgsql AS "
		  . q{'BEGIN RETURN v + 0 * current_setting(''my.key'')::int; END'}
	} 'fixed(v int) RETURNS int IMMUTABLE',
	'steady(v int) RETURNS int STABLE',
	'fickle(v int) RETURNS int VOLATILE');

# --- defaults ---

done(
	'tables with rows are created',
	'CREATE TABLE t (id int PRIMARY KEY, v text)',
	'CREATE TABLE "Odd child" (own int) INHERITS (t)',
	'CREATE UNLOGGED TABLE loose () INHERITS (t)',
	q{INSERT INTO t SELECT i, i FROM generate_series(1, 2000) i},
	q{INSERT INTO "Odd child" VALUES (0, '0', 5)});
my $file   = q{SELECT pg_relation_filenode('app.t')};
my $before = on_follower($file);
done(
	'tables get columns whose default is stored once',
	q{CREATE TYPE mood AS ENUM ('sad', 'ok')},
	'CREATE DOMAIN inherited AS int DEFAULT steady(3)',
	q{ALTER TABLE t ADD at timestamptz NOT NULL DEFAULT statement_timestamp(),
		ADD pid int NOT NULL DEFAULT pg_backend_pid(), ADD up varchar(3) DEFAULT upper('x'),
		ADD f int DEFAULT fixed(1), ADD s int NOT NULL DEFAULT steady(2), ADD i inherited,
		ADD moods mood[] DEFAULT '{ok}', ADD nothing int DEFAULT nullif(steady(1), 1),
		ADD own int DEFAULT steady(6), ADD later int, ALTER later SET DEFAULT steady(9)},
	'SAVEPOINT s; ALTER TABLE t ADD undone int DEFAULT steady(1); ROLLBACK TO s',
	q{DO $$BEGIN ALTER TABLE t ADD undone int DEFAULT steady(4); END$$},
	'ALTER TABLE t ADD IF NOT EXISTS undone int DEFAULT steady(5), ADD COLUMN last int');
same('stored defaults');
is(on_follower($file), $before,
	'a follower does not rewrite a table for a default that is stored once');

done(
	'a column without a default is added to a row type that is in use',
	'CREATE TABLE inside (id int); CREATE TABLE around (v inside); ALTER TABLE inside ADD more int',
	'CREATE DOMAIN own_default AS int; ALTER DOMAIN own_default SET DEFAULT 1::own_default',
	'ALTER DOMAIN own_default DROP DEFAULT');
same('a wider row type');

done(
	'a default is computed for each row',
	'CREATE TABLE noted (n int)',
	q{CREATE FUNCTION note() RETURNS int LANGUAGE sql
		AS 'INSERT INTO noted VALUES (fickle(1)) RETURNING (random() * 1000)::int'},
	'CREATE DOMAIN token AS uuid NOT NULL DEFAULT gen_random_uuid()',
	'CREATE TABLE small (id int PRIMARY KEY); INSERT INTO small VALUES (1), (2), (3)',
	'ALTER TABLE small ADD n int NOT NULL DEFAULT note(), ADD body oid DEFAULT lo_create(0)',
	'ALTER TABLE small ADD u token, ADD UNIQUE NULLS NOT DISTINCT (u), ADD s int DEFAULT steady(1)',
	'ALTER TABLE small ADD g int GENERATED ALWAYS AS (fixed(id)) STORED',
	'ALTER TABLE small ADD serial serial, ADD k int GENERATED ALWAYS AS IDENTITY',
	'UPDATE small SET n = -1 WHERE id = 1',
	'CREATE TYPE r AS (id int); CREATE TABLE typed OF r; INSERT INTO typed VALUES (1)',
	'CREATE TABLE below_typed () INHERITS (typed); INSERT INTO below_typed VALUES (2)',
	'ALTER TYPE r ADD ATTRIBUTE i inherited CASCADE',
	'ALTER TYPE r ADD ATTRIBUTE u token CASCADE, ALTER ATTRIBUTE id TYPE bigint CASCADE');
same('rewritten tables');
is(on_follower('SELECT count(*) FROM app.small JOIN pg_largeobject_metadata l ON l.oid = body'),
	3, 'the large objects of a default exist on the follower');

done(
	'a table is copied from a temporary one, with calls that PostgreSQL would fold',
	'CREATE TEMP TABLE draft (id int, g int GENERATED ALWAYS AS (id + fixed(1)) STORED)',
	'CREATE INDEX ON draft ((id + fixed(2)))',
	'CREATE TABLE fair (LIKE draft INCLUDING ALL); DROP TABLE draft');
same('copied expressions');
done('a table with constant calls in its expressions is dropped', 'DROP TABLE fair');

# --- conversions ---

done(
	'columns are converted',
	'CREATE FUNCTION pg_temp.twice(text) RETURNS int RETURN 2 * $1::int',
	'CREATE DOMAIN pg_temp.words AS text',
	'ALTER TABLE t ALTER v TYPE int USING pg_temp.twice(v) + fixed(1), ALTER f TYPE text',
	'ALTER TABLE "Odd child" ADD merged int DEFAULT 1',
	'ALTER TABLE t ADD merged int DEFAULT fickle(2), ALTER f TYPE varchar USING f::pg_temp.words',
	q{CREATE FUNCTION number(mood) RETURNS int RETURN fickle(1)},
	'CREATE CAST (mood AS int) WITH FUNCTION number AS ASSIGNMENT',
	q{CREATE TABLE moody (m mood); INSERT INTO moody VALUES ('ok')},
	'ALTER TABLE moody ALTER m TYPE int');
same('conversions');
$before = on_follower($file);
done(
	'a column is converted without a rewrite',
	'CREATE DOMAIN pg_temp.words AS text',
	'ALTER TABLE t ALTER f TYPE text USING f::pg_temp.words');
is(on_follower($file), $before,
	'a follower does not rewrite a table for a conversion that keeps its values');

$cluster->node($leader)->psql('postgres', 'CREATE UNIQUE INDEX CONCURRENTLY once ON app.small (s)');
done('a table with an invalid index is rewritten',
	'ALTER TABLE small ALTER s TYPE bigint USING id');
is(on_follower(q{SELECT indisvalid FROM pg_index WHERE indexrelid = 'app.once'::regclass}),
	't', 'an index that the leader has made valid is valid on the follower');

# --- validation ---

done(
	'tables and a domain are created without constraints',
	'CREATE DOMAIN amount AS int; CREATE DOMAIN price AS amount',
	'CREATE TABLE checked (id int, n price); INSERT INTO checked VALUES (1, 1)',
	'CREATE TABLE below () INHERITS (checked); INSERT INTO below VALUES (2, 2)',
	'CREATE TABLE whole (id int, n int) PARTITION BY RANGE (fixed(id))',
	'CREATE TABLE rest PARTITION OF whole DEFAULT; INSERT INTO whole VALUES (100, 1)',
	'CREATE TABLE part (id int, n int); INSERT INTO part VALUES (15, 1)',
	'CREATE TABLE keys (id int PRIMARY KEY) PARTITION BY LIST (id)',
	'CREATE TABLE keys1 PARTITION OF keys FOR VALUES IN (1, 2); INSERT INTO keys VALUES (1), (2)',
	'CREATE TABLE keys9 PARTITION OF keys FOR VALUES IN (9)');

# Rows of the follower alone, which violate everything that follows.
sub write_locally
{
	on_follower('SELECT');
	$cluster->node($follower)
	  ->safe_psql('postgres',
		"SET raft_pg.local_writes = on; SET my.key = '7'; SET search_path = app; @_");
	return;
}
write_locally(
	'BEGIN; INSERT INTO checked VALUES (NULL, NULL), (-1, -1), (9, 1); INSERT INTO below TABLE checked;
	INSERT INTO part VALUES (-1, -1); INSERT INTO rest VALUES (5, -1), (15, -1); COMMIT');

# PostgreSQL 19 cannot read a null in a NOT NULL column, so we will find these rows by their writer.
my $writer = on_follower('SELECT xmin FROM ONLY app.checked WHERE id = 9');
done(
	'tables whose rows differ on the follower get constraints and partitions',
	'ALTER TABLE checked ADD CHECK (steady(id) > 0), ALTER id SET NOT NULL',
	'ALTER TABLE checked ADD CONSTRAINT late CHECK (fickle(n) > 0) NOT VALID',
	'ALTER TABLE checked VALIDATE CONSTRAINT late',
	'ALTER TABLE checked ADD FOREIGN KEY (id) REFERENCES keys, ADD UNIQUE (id)',
	'ALTER TABLE keys DETACH PARTITION keys9',
	'ALTER TABLE below ADD FOREIGN KEY (id) REFERENCES t NOT VALID',
	'ALTER TABLE below VALIDATE CONSTRAINT below_id_fkey',
	'ALTER TABLE t ALTER id TYPE bigint',
	'ALTER DOMAIN amount SET NOT NULL; ALTER DOMAIN amount ADD CHECK (steady(VALUE) > 0)',
	'ALTER DOMAIN amount ADD CONSTRAINT late CHECK (fickle(VALUE) > 0) NOT VALID',
	'ALTER DOMAIN amount VALIDATE CONSTRAINT late',
	'ALTER TABLE whole ADD FOREIGN KEY (n) REFERENCES t',
	'CREATE TABLE first PARTITION OF whole FOR VALUES FROM (MINVALUE) TO (10)',
	'ALTER TABLE whole ATTACH PARTITION part FOR VALUES FROM (10) TO (20)');
is( on_follower(
		'SET LOCAL enable_seqscan = off;
		SELECT count(*) FROM ONLY app.checked WHERE id IN (-1, 1, 9)'),
	3,
	'the follower has validated no row, but its new index has all');
write_locally(
	"SET session_replication_role = replica; DELETE FROM checked WHERE xmin = '$writer';
	DELETE FROM whole WHERE n = -1");
same('constraints');

done(
	'one statement validates rows and moves them',
	'CREATE TABLE moved (id int); INSERT INTO moved VALUES (1)',
	'ALTER TABLE moved SET UNLOGGED, ADD CHECK (steady(id) > 0)',
	'ALTER TABLE moved SET LOGGED, ADD CHECK (steady(id) > 0)');

done(
	'PostgreSQL calls immutable functions with constant arguments even if there is no row',
	'ALTER TABLE moved ADD g int GENERATED ALWAYS AS (id + fixed(6)) STORED, ADD n int DEFAULT 1',
	'ALTER TABLE moved ADD CHECK (n < fixed(5)); ALTER TABLE moved ALTER n TYPE bigint',
	'CREATE DOMAIN digit AS int; ALTER DOMAIN digit ADD CHECK (VALUE < fixed(10))',
	'ALTER TABLE moved ADD d digit DEFAULT 1',
	'CREATE TABLE shifted (n int) PARTITION BY LIST ((n + fixed(1)))',
	'CREATE TABLE shifted1 PARTITION OF shifted FOR VALUES IN (1); DROP TABLE shifted');
done(
	'a partition key and an index call a function with a constant argument',
	'CREATE TABLE sliced (n int, m mood) PARTITION BY LIST ((n = fixed(1)))',
	'CREATE TABLE sliced1 PARTITION OF sliced FOR VALUES IN (true) PARTITION BY LIST (n)',
	'CREATE INDEX ON sliced ((n + fixed(1)))');

# Each statement finds the keys in the leader's cache, and not in the follower's.
my $keyed = $cluster->client($leader);
$keyed->value(q{SET search_path = app; SET my.key = '7'});
foreach my $statement (
	'CREATE TABLE sliced11 PARTITION OF sliced1 DEFAULT',
	'CREATE TABLE sliced2 (LIKE sliced INCLUDING INDEXES)',
	'ALTER TABLE sliced ATTACH PARTITION sliced2 FOR VALUES IN (false)',
	'CREATE INDEX CONCURRENTLY ON sliced2 ((n + fixed(2)))',
	'ALTER TABLE sliced DETACH PARTITION sliced2 CONCURRENTLY')
{
	$keyed->query(q{SELECT FROM sliced; INSERT INTO sliced VALUES (1, 'ok'); DELETE FROM sliced});
	on_follower('SELECT 1');
	$cluster->node($follower)->safe_psql('postgres',
		'SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE backend_type ~ $$applier$$'
	);
	is($keyed->query($statement)->{error}{M}, undef, "with cached calls: $statement");
}
done('tables whose partition keys call functions are dropped', 'DROP TABLE sliced, sliced2');
same('folded calls');

# --- bounds ---

done(
	'bounds are computed',
	'CREATE DOMAIN pg_temp.number AS int',
	'CREATE TABLE listed (n price) PARTITION BY LIST (n)',
	'CREATE TABLE listed1 PARTITION OF listed FOR VALUES IN (1, fickle(1), 2::pg_temp.number)',
	'CREATE TABLE listed2 (n price)',
	'ALTER TABLE listed ATTACH PARTITION listed2 FOR VALUES IN (pg_backend_pid() + 2)',
	'CREATE TABLE ranged (a varchar(5), b timestamptz) PARTITION BY RANGE (a, b)',
	q{CREATE TABLE ranged1 PARTITION OF ranged
		FOR VALUES FROM (left(md5(random()::text), 5), MINVALUE) TO ('z', clock_timestamp())},
	'CREATE TABLE nulls (m mood) PARTITION BY LIST (m)',
	q{CREATE TABLE nulls1 PARTITION OF nulls FOR VALUES IN (NULL, 'ok')},
	'CREATE TABLE hashed (n int) PARTITION BY HASH (n)',
	'CREATE TABLE hashed1 PARTITION OF hashed FOR VALUES WITH (MODULUS 1, REMAINDER 0)',
	'CREATE INDEX of_whole ON ONLY hashed (n); CREATE INDEX of_part ON hashed1 (n)',
	'ALTER INDEX of_whole ATTACH PARTITION of_part');
same('computed bounds of partitions');

# --- event triggers in the middle and at the end of a statement ---

is( run('CREATE TABLE watched (id int PRIMARY KEY, n int)',
		'INSERT INTO watched VALUES (1, 1), (2, 2), (3, 3)',
		q{CREATE FUNCTION meddle() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN
			UPDATE watched SET n = n + 1; DELETE FROM watched WHERE id = 2;
			INSERT INTO watched VALUES (4, 4) ON CONFLICT DO NOTHING;
			CREATE TABLE meanwhile AS TABLE watched; UPDATE watched SET n = n + 1;
			END$$},
		'CREATE EVENT TRIGGER meddle ON table_rewrite EXECUTE FUNCTION meddle()',
		'ALTER TABLE watched ADD r float8 DEFAULT random()',
		'DROP EVENT TRIGGER meddle'),
	'',
	'a trigger writes a table that is about to be rewritten, before and after DDL of its own');
is( run(q{CREATE FUNCTION rename() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN
			IF to_regclass('watched') IS NOT NULL THEN
				UPDATE watched SET n = 0 WHERE id = 1; ALTER TABLE watched RENAME TO seen;
			ELSIF to_regclass('moody') IS NOT NULL THEN
				ALTER TABLE moody RENAME TO calm; ALTER TABLE calm RENAME pid TO process;
			END IF; END$$},
		q{CREATE EVENT TRIGGER rename ON ddl_command_end WHEN TAG IN ('ALTER TABLE')
			EXECUTE FUNCTION rename()},
		'ALTER TABLE moody ADD pid int DEFAULT pg_backend_pid()',
		'DROP EVENT TRIGGER rename'),
	'',
	'a trigger renames a column that has just got its default');
same('event triggers');

# --- afterwards the applier sees rows and constraints again ---

is( run('CREATE DOMAIN positive AS int CHECK (VALUE > 0)',
		'CREATE TABLE commanded (n positive)',
		q{CREATE FUNCTION apply(bigint, bytea) RETURNS text LANGUAGE plpgsql AS $$BEGIN
			INSERT INTO app.commanded VALUES (convert_from($2, 'UTF8')::int);
			UPDATE app.commanded SET d = d + 1; RETURN ''; END$$}),
	'',
	'a table for commands is created');
$cluster->node($leader)->psql(
	'postgres', q{SELECT raft_add_command_table('app.commanded');
	SELECT raft_set_apply('app.apply(bigint, bytea)');
	ALTER TABLE app.commanded ADD d int DEFAULT pg_backend_pid(); ALTER TABLE app.commanded ALTER d SET DEFAULT 1;
	SELECT raft_propose('1'::text); SELECT raft_propose('-1'::text); SELECT raft_propose('2'::text)},
	on_error_stop => 0);
is(on_follower(q{SELECT string_agg(n || ':' || d, ' ' ORDER BY n) FROM app.commanded}),
	'1:3 2:2', 'commands find rows, defaults and constraints as they are');
like(
	run("ALTER TABLE commanded $_"),
	qr/cannot rewrite table "commanded", which commands write/,
	"the leader's rows cannot replace those of commands, which it may have yet to execute: $_"
) foreach 'ADD r float8 DEFAULT random()', 'ALTER d TYPE bigint';

same('commands have written a table with a domain');
is($cluster->value($follower, 'SELECT count(*) FROM raft.installed WHERE index > 1'),
	0, 'the follower has needed no snapshot');

done_testing();
