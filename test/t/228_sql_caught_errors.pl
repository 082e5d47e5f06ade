# An error at any lock or allocation inside capture or DDL, caught in a savepoint, loses nothing
# of the transaction and adds nothing to it.

use strict;
use warnings;

use RaftCluster;
use RaftDefinitions;
use RaftPreload;
use RaftInjection;
use Test::More;

my $inject  = RaftPreload::compile_module('inject');
my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => {
		'shared_preload_libraries' => "$inject, raft_pg",
		'fsync'                    => 'off',
		'autovacuum'               => 'off',
		'log_min_messages'         => 'warning',
		'raft_pg.election_timeout' => '2s' });
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);

sub sql
{
	return $cluster->node($leader)->safe_psql('postgres', "SET search_path = app, public; $_[0]");
}

# A row that the follower does not have shows in the comparison, or stops it at the next change of that row.
sql(<<"END");
CREATE SCHEMA app;
CREATE TYPE mood AS ENUM ('fine');
CREATE TABLE item (id serial PRIMARY KEY, note text, mood mood DEFAULT 'fine');
CREATE TABLE other (id int GENERATED ALWAYS AS IDENTITY (CYCLE) PRIMARY KEY);
CREATE TABLE small (id int PRIMARY KEY);
CREATE TABLE parted (id int) PARTITION BY LIST (id);
CREATE TABLE part PARTITION OF parted DEFAULT;
CREATE TABLE loose (id int);
ALTER TABLE small CLUSTER ON small_pkey;
INSERT INTO small VALUES (1);
INSERT INTO parted VALUES (1);
CREATE FUNCTION public.execute_failing(text, int) RETURNS void LANGUAGE c AS '$inject';
END
sql(<<'END');
CREATE PROCEDURE public.walk(prelude text, statement text, INOUT locks int = 0, INOUT allocations int = 0)
LANGUAGE plpgsql AS $$
DECLARE
	done boolean := false;
	old int := 0;
BEGIN
	-- fill PostgreSQL's caches, or n would jump over allocations when they get warm
	BEGIN
		EXECUTE statement;
		RAISE division_by_zero;
	EXCEPTION WHEN division_by_zero THEN
	END;
	WHILE NOT done LOOP
		IF prelude <> 'nothing' THEN
			UPDATE item SET note = 'updated' WHERE id = old;
			DELETE FROM item WHERE id = old - 1;
			INSERT INTO item (note) VALUES ('to be deleted');
			INSERT INTO item (note) VALUES ('before') RETURNING id INTO old;
		END IF;
		IF prelude = 'DDL' THEN
			COMMENT ON TABLE small IS 'kept';
			INSERT INTO item (note) VALUES ('between');
		ELSIF prelude = 'undone DDL' THEN
			BEGIN
				COMMENT ON TABLE small IS 'undone';
				RAISE division_by_zero;
			EXCEPTION WHEN division_by_zero THEN
			END;
		END IF;
		BEGIN
			PERFORM execute_failing(statement, locks + allocations + 1);
			done := true;
		EXCEPTION
			WHEN lock_not_available THEN locks := locks + 1;
			WHEN out_of_memory THEN allocations := allocations + 1;
		END;
		INSERT INTO other DEFAULT VALUES;
		COMMIT;
	END LOOP;
END $$
END

my @cases = (
	[ 'nothing', 'INSERT INTO other SELECT FROM generate_series(1, 9)' ],
	[ 'rows',    'UPDATE small SET id = id + 1' ],
	[ 'rows',    'TRUNCATE part' ],
	(map { [ $_, 'COMMENT ON TABLE item IS $$x$$' ] } 'rows', 'DDL', 'undone DDL'),
	[ 'rows', 'CREATE TABLE fresh ()' ]);
push @cases, map { [ 'undone DDL', $_ ] } 'ALTER TABLE small ADD x float DEFAULT random()',
  'CLUSTER small USING small_pkey',       'ALTER TABLE fresh RENAME TO stale', 'DROP TABLE stale',
  'CREATE TABLE copied AS TABLE small',   'DELETE FROM small', 'GRANT SELECT ON item TO PUBLIC',
  'ALTER TABLE item DISABLE TRIGGER ALL', 'ALTER TYPE mood RENAME VALUE $$fine$$ TO $$good$$',
  'ALTER TABLE parted ATTACH PARTITION loose FOR VALUES IN (2)',
  'ALTER TABLE parted DETACH PARTITION loose'
  if $ENV{RAFT_LONG};

my $rows = q{SELECT (SELECT count(*) || ' ' || sum(hashtext(i::text)) FROM app.item i),
	(SELECT count(*) FROM app.other), (SELECT max(id) <= (SELECT last_value FROM app.other_id_seq) FROM app.other)};

sub same_rows
{
	my ($what) = @_;

	$cluster->wait_same_state or BAIL_OUT("$what: the follower cannot apply it");
	is($cluster->node($follower)->safe_psql('postgres', $rows), sql($rows), $what);
	return;
}

my $all_locks = 0;    # a second statement of DDL needs no other lock of raft_pg
foreach my $case (@cases)
{
	my ($prelude, $statement) = @$case;
	my ($locks, $allocations) =
	  split /\|/, sql("SET client_min_messages = error; CALL walk('$prelude', '$statement')");

	note "$locks locks, $allocations allocations";
	$all_locks += $locks;
	ok($allocations > 0, "$statement, after $prelude: each lock and allocation fails once");
	same_rows('the nodes have the same rows after caught errors');
}

cmp_ok($all_locks, '>', 0, 'some of the caught errors were those of locks');

my $holder = $cluster->client($leader);
$holder->query('BEGIN; CREATE TABLE app.late ()');
sql(q{BEGIN; INSERT INTO item (note) VALUES ('timeout'); SET LOCAL lock_timeout = '10ms';
	DO $$ BEGIN CREATE TABLE late (); RAISE 'no timeout'; EXCEPTION WHEN lock_not_available THEN END $$; COMMIT}
);
$holder->query('COMMIT');
same_rows('a real lock_timeout behind the DDL of another session loses no row');

# PostgreSQL releases the locks of a cursor that fails, although its earlier writes survive.
sql(q{CREATE FUNCTION writes(i int) RETURNS int LANGUAGE plpgsql
	AS $$BEGIN INSERT INTO app.item (note) VALUES ('cursor'); RETURN 1 / i; END$$});
$holder->query($_)
  foreach 'BEGIN; DECLARE c CURSOR FOR SELECT app.writes(i) FROM generate_series(1, 0, -1) i',
  'FETCH c; SAVEPOINT s', 'FETCH c', 'ROLLBACK TO s';
sql('SET client_min_messages = error; VACUUM (FULL, SKIP_LOCKED) item');
$holder->query('COMMIT');
is(sql(q{SELECT count(*) FROM item WHERE note = 'cursor'}),
	1, 'a row of a cursor that fails later is committed');
same_rows('all nodes have the row of a cursor that fails later, despite VACUUM FULL');

# ROLLBACK TO releases the lock on a table, but the notes of its rows remain.
sql('CREATE TABLE undone (n int)');
$holder->query($_)
  foreach q{BEGIN; INSERT INTO app.item (note) VALUES ('kept'); SAVEPOINT s},
  'INSERT INTO app.undone VALUES (1); ROLLBACK TO s';
sql('DROP TABLE undone');
is($holder->query('COMMIT')->{error},
	undef, 'a transaction commits after the table of its undone write was dropped');
same_rows('all nodes have the other row of a transaction whose write was undone');

RaftDefinitions::compare($cluster, $leader, 'all definitions and rows');
is($cluster->value($follower, 'SELECT count(*) FROM raft.installed WHERE index > 1'),
	0, 'no snapshot has covered up a difference');

done_testing();
