# Write sets as bytes, and back (src/replication/writeset): transactions of one database are applied
# in another.  The long form has all combinations around a savepoint, more damaged copies and more
# random transactions.
# Corrupts indexes.
#
# Not the README's set-up, because it encodes in one database and applies in another, on a single
# server.

use strict;
use warnings;

use RaftClient;
use RaftCluster;
use RaftExtra;
use RaftInjection;
use Test::More;

my $long    = $ENV{RAFT_LONG};
my $cluster = RaftCluster->new(
	nodes    => ['a'],
	settings => {
		'autovacuum'                => 'off',
		'raft_pg.max_command_size'  => '1MB',
		'max_prepared_transactions' => 0 });
my $node = $cluster->node('a');
RaftInjection->new($cluster, 'a');
$node->start;

# --- two databases ---

my $functions = <<'END';
CREATE EXTENSION raft_pg;
CREATE FUNCTION test_write_set() RETURNS bytea LANGUAGE c AS 'raft_pg', 'raft_test_write_set';
CREATE FUNCTION test_apply(bytea) RETURNS void STRICT LANGUAGE c AS 'raft_pg', 'raft_test_apply';
CREATE FUNCTION test_next_oid(oid) RETURNS oid STRICT LANGUAGE c AS 'raft_pg', 'raft_test_next_oid';
CREATE SCHEMA test;
-- the rows of each table and of each partition; long ones as a checksum
CREATE FUNCTION test.contents(pattern text) RETURNS text LANGUAGE plpgsql SET search_path = public
	SET extra_float_digits = 1 SET datestyle = ISO SET intervalstyle = postgres SET timezone = UTC SET bytea_output = hex AS $$
	DECLARE t regclass; part text; result text := '';
	BEGIN
		FOR t IN SELECT oid FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind = 'r' AND relname LIKE pattern ORDER BY relname COLLATE "C" LOOP
			EXECUTE format('SELECT string_agg(CASE WHEN length(r) > 1000 THEN md5(r) ELSE r END, E''\n'' ORDER BY r COLLATE "C") FROM (SELECT (t.*)::text AS r FROM ONLY %s t) s', t) INTO part;
			result := result || t || E':\n' || coalesce(part || E'\n', '');
		END LOOP;
		RETURN result;
	END $$;
END

$node->safe_psql('postgres', "CREATE DATABASE $_") foreach 'one', 'two';
my %client = map { $_ => RaftClient->connect($node, dbname => $_, timeout => 240) } 'one', 'two';

# Executes statements, and returns the first value of the last one.
sub sql { return $client{ +shift }->run(@_) }

sub next_oid { return sql('two', 'SELECT public.test_next_oid(' . ($_[0] // 0) . ')') }

# Defines the same in both databases, with the same OIDs.
sub define
{
	foreach my $statement (@_)
	{
		my $first = next_oid();

		sql('one', $statement);
		my $next = next_oid($first);
		sql('two', $statement);
		next_oid($next) if next_oid() < $next;
	}
	return;
}

# Executes statements in one database, in a transaction.  Returns its changes, in hexadecimal
# digits.
sub change
{
	my (@statements) = @_;
	my $changes =
	  sql('one', 'BEGIN', @statements, q{SELECT coalesce(encode(test_write_set(), 'hex'), '')});

	sql('one', 'COMMIT');
	return $changes;
}

# Applies the write sets of transactions in the other database, in one transaction.
sub apply
{
	my (@changes) = @_;

	sql('two', 'BEGIN',
		'SET LOCAL session_replication_role = replica',
		'SELECT ' . join(', ', map { "public.test_apply('\\x$_')" } @changes), 'COMMIT');
	return;
}

sub repeat
{
	my $changes = change(@_);

	apply($changes) if $changes ne '';
	return $changes;
}

# Afterwards both databases must contain the same.
sub same
{
	my ($what, @statements) = @_;
	my $changes = eval { repeat(@statements) };

	if (!defined $changes)
	{
		my $error = $@;
		sql($_, 'ROLLBACK') foreach 'one', 'two';
		fail($what);
		diag($error);
		return '';
	}
	is( sql('two', q{SELECT test.contents('%')}),
		sql('one', q{SELECT test.contents('%')}),
		"a write set has the same effect elsewhere: $what");
	return $changes;
}

sub unsent
{
	my ($what, @statements) = @_;
	is(repeat(@statements), '', "there is no write set if $what");
	return;
}

# The error with which the last statement fails: SQLSTATE, message and detail.
sub failure
{
	my ($database, @statements) = @_;
	my $last = pop @statements;

	sql($database, 'BEGIN', @statements);
	my $error = $client{$database}->query($last)->{error} // {};
	sql($database, 'ROLLBACK');
	return join(' ', map { $error->{$_} // '' } 'C', 'M', 'D');
}

sub changes_of
{
	my (@statements) = @_;
	my $changes =
	  sql('one', 'BEGIN', @statements, q{SELECT coalesce(encode(test_write_set(), 'hex'), '')});

	sql('one', 'ROLLBACK');
	return $changes;
}

sub failure_to_apply
{
	my ($changes, @statements) = @_;
	return failure(
		'two',       'SET LOCAL session_replication_role = replica',
		@statements, "SELECT test_apply('\\x$changes')");
}

sql($_, $functions) foreach 'one', 'two';
sql('one', 'SELECT raft_start()', 'SELECT raft_barrier()');    # it commits the transactions

# --- rows ---

define('CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE DEFERRABLE, x text, y int)');

same('rows are inserted', q{INSERT INTO t SELECT i, i, 'x' || i, i FROM generate_series(1, 20) i});
same(
	'rows are updated',
	'UPDATE t SET y = y + 1 WHERE id < 5',
	q{UPDATE t SET x = NULL WHERE id = 3});
same('rows are deleted',            'DELETE FROM t WHERE id IN (2, 4)');
same('a key changes',               'UPDATE t SET id = 100 WHERE id = 5');
same('keys move between rows',      'UPDATE t SET id = id + 1000', 'UPDATE t SET id = 2000 - id');
same('unique values are exchanged', 'UPDATE t SET u = 21 - u', q{UPDATE t SET y = 0 WHERE u = 1});
same('unique values move along',    'UPDATE t SET u = u + 1');
same(
	'a key is deleted and inserted again',
	'DELETE FROM t WHERE id = 980',
	q{INSERT INTO t VALUES (980, 980, 'again', 1)});
same(
	'a row is deleted, inserted and deleted again',
	'DELETE FROM t WHERE id = 980',
	q{INSERT INTO t VALUES (980, 980, 'again', 1)},
	'DELETE FROM t WHERE id = 980');
same('one row is changed often', map { "UPDATE t SET y = y + $_ WHERE u = 10" } 1 .. 50);
my $cancels_out = $RaftCluster::is_logical ? \&same : \&unsent;    # "logical" sends each change
$cancels_out->(
	'nothing remains of a new row',
	q{INSERT INTO t VALUES (1, 1, 'new', 1)},
	'UPDATE t SET y = 2 WHERE id = 1',
	'DELETE FROM t WHERE id = 1');
$cancels_out->('a row gets the values that it has', 'UPDATE t SET x = x, y = y + 0');
unsent('nothing is changed', 'SELECT count(*) FROM t');

my $calls = q{SELECT coalesce(pg_stat_get_xact_function_calls('raft.note_write'::regproc), 0)};
sql('one', 'BEGIN', q{SET LOCAL track_functions = 'all'});
is( sql('one', 'INSERT INTO t VALUES (2, 200)', 'UPDATE t SET y = 0', 'DELETE FROM t', $calls),
	0,
	'INSERT, UPDATE and DELETE do not call raft.note_write(), the WHEN clause of the capture triggers'
);
is(sql('one', q{COPY t (id) FROM PROGRAM 'echo 1'}, $calls),
	1, 'COPY calls raft.note_write(), the WHEN clause of the capture triggers');
sql('one', 'ROLLBACK');

apply(
	change('UPDATE t SET y = 1 WHERE u = 10', 'INSERT INTO t VALUES (1, 1)'),
	change('UPDATE t SET y = 2 WHERE u IN (1, 10)'),
	change('DELETE FROM t WHERE id = 1'));
same('several transactions are applied in one');

# --- savepoints ---

my @rows =
  ('DELETE FROM t', q{INSERT INTO t SELECT i, i, 'x' || i, i FROM generate_series(1, 5) i});
my %steps = (
	nothing => 'SELECT',
	insert  => q{INSERT INTO t VALUES (7, NULL, 'new', 7) ON CONFLICT (id) DO NOTHING},
	update  => 'UPDATE t SET y = y + 10 WHERE id IN (1, 7)',
	delete  => 'DELETE FROM t WHERE id IN (1, 7)',
	key     => 'UPDATE t SET id = id + 100 WHERE id IN (1, 7)',
	again   =>
	  q{INSERT INTO t VALUES (1, NULL, 'again', 1), (7, NULL, 'again', 7) ON CONFLICT (id) DO UPDATE SET x = 'conflict'}
);
my @wrong;
my %number = map { (sort keys %steps)[$_] => $_ } 0 .. keys(%steps) - 1;
foreach my $before (sort keys %steps)
{
	foreach my $undone (sort keys %steps)
	{
		foreach my $after (sort keys %steps)
		{
			# The short form has each pair of steps, at any two of the three places.
			next if !$long && ($number{$before} + $number{$undone} + $number{$after}) % keys %steps;
			repeat(@rows);
			my $same = eval {
				repeat(
					$steps{$before}, 'SAVEPOINT s', $steps{$undone}, 'ROLLBACK TO s',
					$steps{$after});
				sql('one', q{SELECT test.contents('t')}) eq
				  sql('two', q{SELECT test.contents('t')});
			};
			next if $same;
			push @wrong, "$before, ($undone), $after $@";
			sql($_, 'ROLLBACK') foreach 'one', 'two';
			repeat('TRUNCATE t');
		}
	}
}
is(join("\n", @wrong), '',
	'what a savepoint undoes is not sent, whatever happens before and after');

repeat(@rows);
same(
	'savepoints are released, and others undone',
	'SAVEPOINT a',
	$steps{update},
	'SAVEPOINT b',
	$steps{delete},
	'RELEASE b',
	'SAVEPOINT c',
	$steps{insert},
	'ROLLBACK TO c',
	'RELEASE a',
	$steps{again});
unsent('everything is undone',
	'SAVEPOINT a', $steps{update}, $steps{delete}, 'SAVEPOINT b', $steps{insert}, 'RELEASE b',
	'ROLLBACK TO a');

# --- unique indexes ---

define(
	'CREATE TABLE partial (id int PRIMARY KEY, u int, x text, active bool)',
	'CREATE UNIQUE INDEX ON partial (u) WHERE active',
	'CREATE UNIQUE INDEX ON partial (lower(x))');
same('partial unique indexes', q{INSERT INTO partial VALUES (1, 1, 'a', false), (2, 1, 'B', true)});
same(
	'a row takes the place of a later one',
	'UPDATE partial SET active = false WHERE id = 2',
	'UPDATE partial SET active = true WHERE id = 1');
same(
	"a row takes a later one's place in an index on an expression",
	q{UPDATE partial SET x = 'c' WHERE id = 2},
	q{UPDATE partial SET x = 'b' WHERE id = 1});

# --- statements ---

same(
	'ON CONFLICT',
	q{INSERT INTO t SELECT i, 100 + i, 'conflict', i FROM generate_series(3, 9) i ON CONFLICT (id) DO UPDATE SET u = -t.u, x = excluded.x}
);
same(
	'MERGE',
	q{MERGE INTO t USING generate_series(1, 12) i ON t.id = i WHEN MATCHED AND i < 3 THEN DELETE
	WHEN MATCHED THEN UPDATE SET y = 0 WHEN NOT MATCHED THEN INSERT VALUES (i, 200 + i, 'merged', i)});
same('COPY', q{COPY t FROM PROGRAM 'printf "50\\t50\\tcopied\\t1\\n51\\t51\\t\\\\N\\t2\\n"'});
same('WITH',
	'WITH gone AS (DELETE FROM t WHERE id = 50 RETURNING *) INSERT INTO t SELECT id + 10, u, x, y FROM gone'
);

# --- TRUNCATE ---

my $many = q{INSERT INTO t SELECT i, i, repeat('x', 100), i FROM generate_series(1, 1000) i};
same('TRUNCATE', 'TRUNCATE t');
same(
	'TRUNCATE is followed by rows',
	'INSERT INTO t VALUES (1, 1)',
	'TRUNCATE t',
	q{INSERT INTO t SELECT i, i FROM generate_series(1, 9) i},
	'DELETE FROM t WHERE id = 3');
same(
	'TRUNCATE is undone',
	'UPDATE t SET y = 1 WHERE id = 1',
	'SAVEPOINT s', 'TRUNCATE t', $many,
	'ROLLBACK TO s',
	'UPDATE t SET y = 2 WHERE id IN (2, 4)');
same(
	'TRUNCATE is undone, and repeated',
	'DELETE FROM t WHERE id = 1',
	'SAVEPOINT s',
	$many . ' ON CONFLICT (id) DO NOTHING',
	'TRUNCATE t',
	'ROLLBACK TO s',
	'TRUNCATE t',
	'INSERT INTO t VALUES (4, 4)');
same('a second TRUNCATE empties the same file',
	'TRUNCATE t', $many, 'TRUNCATE t', 'INSERT INTO t VALUES (5, 5)');
same(
	'TRUNCATE in a savepoint that is released',
	'SAVEPOINT s', 'TRUNCATE t', 'INSERT INTO t VALUES (6, 6)',
	'RELEASE s',   'UPDATE t SET y = 6');
same(
	'COPY with FREEZE',
	'TRUNCATE t',
	q{COPY t FROM PROGRAM 'printf "50\\t50\\tcopied\\t1\\n51\\t51\\t\\\\N\\t2\\n"' WITH (FREEZE)},
	'DELETE FROM t WHERE id = 50');
unsent('a table is only rewritten', 'CLUSTER t USING t_pkey');

# --- what follows from a change ---

define(
	'CREATE TABLE parent (id int PRIMARY KEY, x int)',
	'CREATE TABLE cascading (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE)',
	'CREATE TABLE nulled (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE SET NULL ON UPDATE SET NULL)',
	'CREATE TABLE defaulted (id int PRIMARY KEY, parent int DEFAULT 1 REFERENCES parent ON DELETE SET DEFAULT DEFERRABLE INITIALLY DEFERRED)'
);
same(
	'foreign keys',
	'INSERT INTO parent SELECT i, i FROM generate_series(1, 9) i',
	map { "INSERT INTO $_ SELECT i, i FROM generate_series(1, 9) i" } 'cascading',
	'nulled', 'defaulted');
same(
	'the actions of foreign keys',
	'DELETE FROM defaulted WHERE id = 4',
	'DELETE FROM parent WHERE id IN (2, 3)',
	'UPDATE parent SET id = 10 WHERE id = 4',
	'SET CONSTRAINTS ALL IMMEDIATE');
same(
	'TRUNCATE cascades along foreign keys',
	'TRUNCATE parent CASCADE',
	'INSERT INTO parent VALUES (1, 1)',
	'INSERT INTO nulled VALUES (1, 1)');

define(
	'CREATE TABLE busy (id int PRIMARY KEY, x int)',
	'CREATE TABLE journal (id int PRIMARY KEY, n int)',
	q{CREATE FUNCTION test.busy() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN
			IF pg_trigger_depth() < 3 THEN
				UPDATE busy SET x = x + 1 WHERE id = new.id + 1;
				DELETE FROM busy WHERE id = new.id - 2;
				INSERT INTO busy VALUES (new.id + 100, 0) ON CONFLICT DO NOTHING;
			END IF;
			INSERT INTO journal VALUES (new.id, 1) ON CONFLICT (id) DO UPDATE SET n = journal.n + 1;
			RETURN NULL;
		END $$},
	'CREATE TRIGGER a_first AFTER INSERT OR UPDATE ON busy FOR EACH ROW EXECUTE FUNCTION test.busy()',
	'CREATE TRIGGER z_last AFTER INSERT OR UPDATE ON busy FOR EACH ROW EXECUTE FUNCTION test.busy()',
	'ALTER TABLE busy ENABLE ALWAYS TRIGGER z_last');
same('triggers change rows before we hear of them',
	'INSERT INTO busy SELECT i, 0 FROM generate_series(1, 5) i');
same('triggers change rows of their own statement', 'UPDATE busy SET x = x + 10');

# --- partitions ---

define(
	'CREATE TABLE parts (id int, region text, x int, PRIMARY KEY (id, region)) PARTITION BY LIST (region)',
	q{CREATE TABLE parts_a PARTITION OF parts FOR VALUES IN ('a')},
	'CREATE TABLE parts_b (x int, gone int, region text NOT NULL, id int NOT NULL)',
	'ALTER TABLE parts_b DROP gone',
	q{ALTER TABLE parts ATTACH PARTITION parts_b FOR VALUES IN ('b')});
same('partitions',
	q{INSERT INTO parts SELECT i, CASE WHEN i % 2 = 0 THEN 'a' ELSE 'b' END, i FROM generate_series(1, 10) i}
);
same(
	'rows move between partitions',
	q{UPDATE parts SET region = 'a', x = 0 WHERE id < 4},
	q{UPDATE parts SET region = 'b' WHERE id IN (2, 8)},
	'UPDATE parts SET x = -x');
same(
	'a row moves to another partition and back',
	q{UPDATE parts SET region = 'b' WHERE id = 4},
	q{UPDATE parts SET region = 'a' WHERE id = 4});
same('TRUNCATE of all partitions', 'TRUNCATE parts', q{INSERT INTO parts VALUES (1, 'a', 1)});

# --- columns and values ---

define(
	'CREATE TABLE columns (gone int, id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, a int, twice int GENERATED ALWAYS AS (a * 2) STORED, gone_too text, z text)',
	'ALTER TABLE columns DROP gone, DROP gone_too');
same(
	'generated and identity columns',
	'INSERT INTO columns (a) VALUES (1), (2), (3)',
	'UPDATE columns SET a = 10 WHERE id = 2',
	q{INSERT INTO columns (id, a, z) OVERRIDING SYSTEM VALUE VALUES (77, 7, 'z')});
define('ALTER TABLE columns ADD late int DEFAULT 5');
same(
	'a column that old rows do not store',
	q{UPDATE columns SET z = 'y' WHERE id = 1},
	'UPDATE columns SET late = 6 WHERE id = 2');

my $xml =
  $node->psql('postgres', q{SELECT '<a/>'::xml}) == 0
  ? 'xml'
  : 'text';    # a server may be built without libxml
define(
	q{CREATE TYPE mood AS ENUM ('sad', 'ok')}, 'CREATE DOMAIN positive AS int CHECK (VALUE > 0)',
	'CREATE TYPE pair AS (m mood, t timestamptz, f float8, i interval)',
	'CREATE TYPE span AS RANGE (subtype = float8)',
	'CREATE TABLE kinds (id text PRIMARY KEY, m mood, mm mood[], p positive, pp positive[], c pair, cc pair[], s span, n numeric, f float8, g float4,
		i interval, w timestamptz, d date, j jsonb, js json, b bytea, r int4range, nr nummultirange, a int[], ta text[], u uuid, bits varbit, ip inet, x '
	  . $xml . ', v varchar(5), ch char(5),
		cl regclass, "C" "char", o bool, nm name, ts tsvector, pt point, money money, tz timetz)');
my @values = (
	q{('null')},
	q{('user', 'ok', '{sad,NULL,ok}', 3, '{1,2}', '(sad,"2020-02-29 12:00+05",0.1,)', ARRAY['(ok,infinity,1e-300,1 year)'::pair, NULL], '[0.1,1e100)')},
	q{('small', NULL, NULL, NULL, NULL, NULL, NULL, NULL, -0.000000000000000000000000000001, -1e-307, 1e-37, '-178000000 years', '4713-01-01 00:00 BC', '4713-01-01 BC', '{}', ' {"a" :  1, "a": 2}', '', 'empty', '{}', '{}', '{}', '00000000-0000-0000-0000-000000000000', '', '::', '', '', '')},
	q{('large', NULL, NULL, NULL, NULL, NULL, NULL, NULL, repeat('9', 1000)::numeric + 0.50, 1.7976931348623157e308, 3.4e38, '1 year -2 days 03:04:05.000006', 'infinity', '5874897-12-31', '{"a": [1, "\u00e9", null, 1.10]}', '[]', '\x00ff0001',
		'[,5)', '{[1,2),[3.5,)}', '[-3:-1]={1,NULL,3}', ARRAY['a,"b', 'NULL', NULL, E'\u00fc\n'], gen_random_uuid(), B'10101', '10.0.0.1/8', '<a b="1">c</a>', E'\u00fc\u00fc', 'a ',
		'pg_class', 'x', true, 'a name', 'a:1A fat:2B,4C cat:5', '(1.5,-0)', '12.34', '12:34:56.789+05:30')},
	q{('not a number', NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'NaN', 'NaN', '-Infinity', '0', '-infinity', 'infinity')}
);
same(
	'values of all kinds',
	"INSERT INTO kinds VALUES $values[0]",
	map { "INSERT INTO kinds VALUES $_" } @values[ 1 .. $#values ]);
sql('one',
	q{SET datestyle = 'SQL, DMY'},
	'SET intervalstyle = sql_standard',
	'SET extra_float_digits = -15',
	'SET timezone = "Asia/Kolkata"',
	'SET bytea_output = escape');
sql('two',
	'SET search_path = test',
	'SET intervalstyle = sql_standard',
	q{SET datestyle = 'Postgres, MDY'});
sql($_, 'SET client_encoding = latin1') foreach 'one', 'two';
same(
	'whatever the settings of the sessions',
	q{UPDATE kinds SET id = id || '2'},
	q{UPDATE kinds SET cl = 't' WHERE id = 'large2'},
	q{INSERT INTO kinds (id, c) VALUES ('settings', ROW('ok', '2020-12-11 10:09:08.7+00', 0.1::float8 + 0.2::float8, '-1 day -02:03'))}
);
sql($_, 'RESET ALL') foreach 'one', 'two';

$node->safe_psql('postgres',
	q{CREATE DATABASE latin TEMPLATE template0 ENCODING 'latin1' LOCALE 'C'});
$client{latin} = RaftClient->connect($node, dbname => 'latin');
sql('latin', $functions, 'CREATE TABLE t (id int PRIMARY KEY, u int, x text, y int)');
like(
	failure('latin', "SELECT test_apply('\\x" . changes_of('INSERT INTO t VALUES (0)') . "')"),
	qr/^XX001 .*another encoding/,
	'stored text is not for a database with another encoding');

my $long_value = q{(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 3000) i)};
define('CREATE TABLE long (id text PRIMARY KEY, a text, b text, n int)',
	'ALTER TABLE long ALTER a SET STORAGE external');
same(
	'values in TOAST',
	"INSERT INTO long VALUES ('1', $long_value, repeat('x', 100000), 1), ('2', $long_value, $long_value, 1)",
	"INSERT INTO long VALUES (left($long_value, 2500), 'a', 'b', 1)");
cmp_ok(
	length(
		same('values in TOAST stay unchanged', 'UPDATE long SET n = 2', 'UPDATE long SET n = 3')),
	'<', 20000,
	'unchanged values in TOAST are not sent');
same(
	'values in TOAST change',
	"UPDATE long SET a = a || 'x', b = n::text WHERE id = '1'",
	q{UPDATE long SET id = '3' WHERE id = '2'});
same('a key in TOAST', 'DELETE FROM long WHERE length(id) > 10');

# --- differences between the nodes ---

sub differs
{
	my ($what, $message, $changes, @difference) = @_;
	like(
		failure_to_apply($changes, @difference),
		qr/^55R02 .*$message/,
		"a write set is refused if $what");
	return;
}

repeat('DELETE FROM t', @rows);
my $update = changes_of('UPDATE t SET y = 0 WHERE id = 2');
my $delete = changes_of('DELETE FROM t WHERE id = 2');
my $insert = changes_of('INSERT INTO t VALUES (9, 9)');
differs(
	'a row to be updated is missing',
	qr/table "t" differs.*no row with \(id\)=\(2\)/,
	$update, 'DELETE FROM t WHERE id = 2');
differs(
	'a row to be deleted is missing',
	qr/table "t" differs.*no row with \(id\)=\(2\)/,
	$delete, 'DELETE FROM t WHERE id = 2');
differs(
	"a row to be deleted has another value: $_",
	qr/table "t" differs.*\(id\)=\(2\), or it has other values/,
	$delete, "UPDATE t SET $_ WHERE id = 2") foreach 'y = -1', 'y = NULL', q{x = 'xx'};

# Applies the changes after the statements, and returns the duplicates that this reports.
sub duplicates
{
	my ($changes, @statements) = @_;
	my $errors = sql(
		'two', 'BEGIN', @statements,
		"SELECT test_apply('\\x$changes')",
		q{SELECT coalesce(min(error), '') FROM raft.maintenance});

	sql('two', 'ROLLBACK');
	return $errors;
}
like(duplicates($insert, 'INSERT INTO t VALUES (9, 10)'),
	qr/\(id\)=\(9\)/, 'a duplicate primary key is reported');
like(duplicates($insert, "ALTER TABLE t ADD $_", 'INSERT INTO t VALUES (10, 9)'),
	qr/\(u\)=\(9\)/, "a violation of $_ is reported")
  foreach 'UNIQUE (u)', 'EXCLUDE (u WITH =)';
is(duplicates($insert, 'INSERT INTO t VALUES (10, 9)'),
	'', 'the leader alone judges a deferrable constraint');
differs(
	'a column is missing',
	qr/not defined as on the other nodes.*"y"/,
	$update, 'ALTER TABLE t DROP y');
differs('there is another column',   qr/"new"/, $update, 'ALTER TABLE t ADD new int');
differs('a column has another type', qr/"y"/,   $update, 'ALTER TABLE t ALTER y TYPE bigint');
differs('a column may not be null',  qr/"y"/,   $insert, 'ALTER TABLE t ALTER y SET NOT NULL');
differs(
	'a row is missing, and so is the index',
	qr/table "t" differs.*A row is missing/,
	$update,
	'ALTER TABLE t DROP CONSTRAINT t_pkey',
	'DELETE FROM t WHERE id = 2');
differs('the table is missing', qr/table with OID \d+ does not exist/, $update, 'DROP TABLE t');
is( failure_to_apply($update, 'ALTER TABLE t RENAME TO other', 'ALTER TABLE other SET SCHEMA test'),
	'  ',
	'a write set applies whatever the name and the schema of its table');

my $other = RaftClient->connect($node, dbname => 'two');
$other->query('BEGIN');
$other->query('SELECT * FROM t FOR KEY SHARE');
is(failure_to_apply($update, q{SET LOCAL lock_timeout = '5s'}),
	'  ', 'an update that changes no key waits for no key share lock');
$other->close;

end_unless_extra();

# --- keys ---

# What applying the statements costs: scans of the table, and rows that they or indexes have given.
sub cost
{
	my ($table, @statements) = @_;
	my $changes = change(@statements);
	my $counts =
	  "SELECT seq_scan || ' ' || seq_tup_read + coalesce(idx_tup_fetch, 0) FROM pg_stat_xact_user_tables WHERE relname = '$table'";
	my @before = split ' ', sql('two', 'BEGIN',                            $counts);
	my @after  = split ' ', sql('two', "SELECT test_apply('\\x$changes')", $counts);

	sql('two', 'COMMIT');
	return map { $after[$_] - $before[$_] } 0, 1;
}

my $filler = 'x' x 200;
foreach my $case (
	[ 'no index',                        0, 0, 'SELECT' ],
	[ 'a unique index',                  1, 1, 'CREATE UNIQUE INDEX ON keyed (x, id)' ],
	[ 'a unique index with nulls',       0, 1, 'CREATE UNIQUE INDEX ON keyed (n)' ],
	[ 'a partial unique index',          0, 0, 'CREATE UNIQUE INDEX ON keyed (id) WHERE id > 5' ],
	[ 'a unique index on an expression', 0, 0, 'CREATE UNIQUE INDEX ON keyed ((-id))' ],
	[ 'an index that is no key',         0, 1, 'CREATE INDEX ON keyed (id, (-id))' ],
	[ 'a hash index',                    0, 1, 'CREATE INDEX ON keyed USING hash (id)' ],
	[ 'a deferrable primary key', 0, 1, 'ALTER TABLE keyed ADD PRIMARY KEY (id) DEFERRABLE' ],
	map {
		[   "REPLICA IDENTITY $_",
			1, 1, "ALTER TABLE keyed ADD PRIMARY KEY (id), REPLICA IDENTITY $_" ]
	} qw(FULL NOTHING))
{
	my ($what, $is_key, $is_used, $definition) = @$case;

	define('CREATE TABLE keyed (id int NOT NULL, x int NOT NULL, n int, y int, wide text)',
		$definition);
	repeat(
		"INSERT INTO keyed SELECT i, i % 2, nullif(i, 3), 0, '$filler' FROM generate_series(1, 20) i"
	);
	my $size = length(changes_of('UPDATE keyed SET y = 1 WHERE id = 3')) / 2;
	my ($scans) =
	  cost('keyed', 'UPDATE keyed SET y = 1 WHERE id < 9', 'DELETE FROM keyed WHERE id IN (4, 19)');
	is( join(' ', $size < length $filler ? 1 : 0, $scans),
		join(' ', $is_key, $is_used ? 0 : $RaftCluster::is_logical ? 2 : 1),
		"$what: only a key spares the other columns, and only an index of all rows a scan");
	same("$what: the rows are the same", 'UPDATE keyed SET id = id + 100, n = n + 100');
	define('DROP TABLE keyed');
}

define('CREATE TABLE line (n int PRIMARY KEY DEFERRABLE, what text)');
repeat(q{INSERT INTO line SELECT i, 'line ' || i FROM generate_series(1, 9) i});
same('the values of a deferrable key move along', 'UPDATE line SET n = n + 1');
same(
	'a deferrable key has duplicates if its trigger does not fire',
	'SET LOCAL session_replication_role = replica',
	'UPDATE line SET n = 2 WHERE n < 5');
same('the right one of two rows with the same key is found',
	q{DELETE FROM line WHERE what = 'line 2'});

repeat(@rows);
sql('two',
	'ALTER TABLE t DROP CONSTRAINT t_pkey',
	'CREATE INDEX t_invalid ON t (id) WHERE false',
	q{UPDATE pg_index SET indisvalid = false, indpred = NULL WHERE indexrelid = 't_invalid'::regclass}
);
same(
	"a node finds rows although the leader's index is missing or invalid there",
	'UPDATE t SET y = -y WHERE id < 4',
	'DELETE FROM t WHERE id = 2',
	'UPDATE t SET u = 2 WHERE id = 5');
sql('two', 'DROP INDEX t_invalid', 'ALTER TABLE t ADD PRIMARY KEY (id)');
repeat(@rows);

define('CREATE TABLE bag (x int, y text, z json)', 'CREATE TABLE bare ()');
same('the whole row can be the key',
	q{INSERT INTO bag SELECT i % 5, nullif(i % 3, 0), '{}' FROM generate_series(1, 50) i});
same(
	'some of several equal rows without a key are changed',
	'DELETE FROM bag WHERE ctid IN (SELECT min(ctid) FROM bag GROUP BY x, y)',
	'UPDATE bag SET y = x, x = NULL WHERE x > 2',
	'UPDATE bag SET x = 9 WHERE x IS NULL AND random() < 0.5');
repeat(
	"INSERT INTO bag SELECT 7, $long_value || n, to_json($long_value) FROM generate_series(1, 3) n",
	'INSERT INTO bare SELECT FROM generate_series(1, 3)');
same(
	'rows without a key have values in TOAST, or no columns',
	q{UPDATE bag SET x = 8 WHERE x = 7 AND y LIKE '%2'},
	q{DELETE FROM bag WHERE x = 7 AND y LIKE '%3'},
	'DELETE FROM bare WHERE ctid = (SELECT min(ctid) FROM bare)');

define(
	'CREATE TABLE loose AS SELECT * FROM kinds WITH NO DATA',
	'CREATE TYPE place AS (city text)',
	'CREATE TABLE alike (n numeric, f float8, o oid, p place, a int[])');
repeat('INSERT INTO loose SELECT * FROM kinds');
same('values of all kinds are recognized', 'DELETE FROM loose');
define(
	q{INSERT INTO alike SELECT n, f, 4294967295, '(x)', '{NULL}' FROM unnest('{1.0, 1.00}'::numeric[]) n, unnest('{0, -0}'::float8[]) f},
	'UPDATE alike SET a[1] = 1',
	'ALTER TYPE place ADD ATTRIBUTE zip text');
same('a value is recognized although it equals others, or no input function would store it so',
	q{DELETE FROM alike WHERE n::text = '1.00' AND f::text = '-0'});

define('CREATE TABLE heap (flag bool, z json)');
my $count = 5000;
my $scans = $RaftCluster::is_logical ? 25 : 3;    # the first RAFT_EVENT_SCANS rows get one each
foreach my $case (
	[ 'without an index',      'SELECT',                      'i' ],
	[ 'with a useless index',  'CREATE INDEX ON heap (flag)', 'i' ],
	[ 'if all rows are equal', 'SELECT',                      '0' ])
{
	my ($what, $definition, $value) = @$case;

	define($definition);
	repeat('TRUNCATE heap',
		"INSERT INTO heap SELECT true, to_json($value) FROM generate_series(1, $count) i");
	sql('two',
		'WITH old AS (DELETE FROM heap RETURNING *) INSERT INTO heap SELECT * FROM old ORDER BY z::text::int DESC'
	);
	cmp_ok(
		(cost('heap', 'DELETE FROM heap'))[1],
		'<',
		$scans * $count,
		"$what, the rows that are read are not quadratic in those that are deleted");
}

define('DROP TABLE heap', 'CREATE TABLE heap (n int, wide text)');
repeat("INSERT INTO heap SELECT i, '$filler' FROM generate_series(1, $count) i");
my $shift = 'UPDATE heap SET n = n + 1';
cmp_ok(
	length(same('without a key, a row can become equal to the next one', $shift)) / 2,
	'<',
	1.2 * $count * length $filler,
	'a row that does not change is sent only once');
sql('two',
	'WITH old AS (DELETE FROM heap RETURNING *) INSERT INTO heap SELECT * FROM old ORDER BY n % 7');
same('rows without a key are found although they are in another order on this node',
	$shift, 'INSERT INTO heap VALUES (2)');
define('DELETE FROM heap WHERE n > 50', 'CREATE UNIQUE INDEX ON heap ((-n))');
same(
	'rows without a key are found although a unique index is in the way',
	'UPDATE heap SET n = n + 100 WHERE n % 2 = 0',
	q{UPDATE heap SET wide = 'x'});

define('DROP TABLE heap', 'CREATE TABLE heap (n int, gone int)', 'CREATE INDEX ON heap (n)');
repeat('INSERT INTO heap VALUES (1, 1), (1, 1)');
define('ALTER TABLE heap DROP gone');
same(
	'equal rows stay if an update only clears a dropped column',
	'UPDATE heap SET n = n',
	'INSERT INTO heap VALUES (2)');

define('DROP TABLE heap', 'CREATE TABLE heap (id int PRIMARY KEY, n int, wide text)');
repeat("INSERT INTO heap SELECT i, i, '$filler' FROM generate_series(1, $count) i");
repeat('UPDATE heap SET wide = wide || id') foreach 1 .. 2;
sql('two', 'CREATE EXTENSION amcheck SCHEMA test');
is(failure('two', q{SELECT test.bt_index_parent_check('heap_pkey', true, true)}),
	'  ', 'after large updates an index is intact, and has all rows');
like(failure('two', 'INSERT INTO heap VALUES (4000)'),
	qr/^23505/, 'an index refuses the keys of rows that large updates have written');
like(
	duplicates(changes_of('UPDATE heap SET n = 1 WHERE id = 2'), 'CREATE UNIQUE INDEX ON heap (n)'),
	qr/duplicate key/,
	'an update is checked against a unique index whose column it changes');
define('DROP TABLE heap');

# --- damage ---

# Each damaged copy is applied, and undone.  Returns how often it ended in each SQLSTATE.
sql('two',
	q{CREATE FUNCTION test.damage(changes bytea, passes int, stride int, OUT states jsonb) LANGUAGE plpgsql SET session_replication_role = replica AS $$
	DECLARE damaged bytea; state text; message text;
	BEGIN
		states := '{}';
		PERFORM setseed(0.5);
		FOR i IN 0 .. length(changes) * passes BY stride LOOP
			damaged := changes;
			IF i < length(changes) THEN
				damaged := substr(changes, 1, i);
			ELSE
				FOR j IN 0 .. i % 2 LOOP
					damaged := set_byte(damaged, i % length(changes), floor(random() * 256)::int);
				END LOOP;
			END IF;
			BEGIN
				PERFORM test_apply(damaged);
				RAISE EXCEPTION 'applied' USING ERRCODE = 'RAFT0';
			EXCEPTION WHEN OTHERS THEN
				GET STACKED DIAGNOSTICS state = RETURNED_SQLSTATE, message = MESSAGE_TEXT;
				IF state = 'XX000' THEN
					state := state || ' ' || message;
				END IF;
			END;
			IF i < length(changes) THEN
				state := 'cut ' || state;
			END IF;
			states := states || jsonb_build_object(state, coalesce((states ->> state)::int, 0) + 1);
		END LOOP;
	END $$});
my $rich = changes_of(
	'UPDATE t SET y = 0, x = NULL WHERE id = 2',
	'DELETE FROM t WHERE id = 1',
	'INSERT INTO t VALUES (100, 100)',
	q{UPDATE alike SET f = 1 WHERE n::text = '1.00'},
	'TRUNCATE busy',
	q{INSERT INTO busy VALUES (1000, 1)},
	q{UPDATE kinds SET n = -n, tz = now()},
	q{INSERT INTO kinds (id, cc, s, nr, a, ta, ts, bits, ip) SELECT id || '3', cc, s, nr, a, ta, ts, bits, ip FROM kinds WHERE id <> 'settings'}
);
my ($passes, $stride) = $long ? (6, 1) : (2, 5);
my $states = sql('two', "SELECT test.damage('\\x$rich', $passes, $stride)");
my $before = sql('two', q{SELECT test.contents('%')});
my @cut    = $states =~ /"cut (\w+)"/g;
is(join(' ', grep { $_ ne 'XX001' && $_ ne 'RAFT0' } @cut),
	'', 'a truncated write set is refused, unless it ends with a whole row');
like($states, qr/"XX001"/, 'a damaged write set is refused');
unlike($states, qr/"XX000/, 'no damaged write set causes an internal error');
is(sql('two', q{SELECT test.contents('%')}), $before, 'the server survives damaged write sets');
note($states);

# --- random transactions ---

define(
	'CREATE TABLE r1 (id int PRIMARY KEY, u int, v int, UNIQUE (u) DEFERRABLE, EXCLUDE USING btree (v WITH =) WHERE (v > 5))',
	'CREATE TABLE r2 (a int, b int, c numeric, d text, PRIMARY KEY (a, b), FOREIGN KEY (b) REFERENCES r1 ON DELETE CASCADE ON UPDATE CASCADE)',
	'CREATE UNIQUE INDEX ON r2 (c) WHERE a > 3', 'CREATE UNIQUE INDEX ON r2 ((c + a), b)',
	'CREATE TABLE r3 (id int, part int, x int, PRIMARY KEY (id, part)) PARTITION BY LIST (part)',
	'CREATE TABLE r3_0 PARTITION OF r3 FOR VALUES IN (0)',
	'CREATE TABLE r3_1 PARTITION OF r3 FOR VALUES IN (1)', 'CREATE UNIQUE INDEX ON r3 (x, part)',
	q{CREATE FUNCTION test.n(most int) RETURNS int LANGUAGE sql AS 'SELECT floor(random() * most)::int'},
	q{CREATE FUNCTION test.follow() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN
			IF pg_trigger_depth() < 2 AND test.n(4) = 0 THEN
				UPDATE r1 SET v = test.n(5) WHERE id = test.n(9);
				INSERT INTO r3 VALUES (test.n(9), test.n(2), test.n(9)) ON CONFLICT (id, part) DO NOTHING;
				DELETE FROM r1 WHERE id = test.n(9);
			END IF;
			RETURN NULL;
		END $$},
	'CREATE TRIGGER a_follow AFTER INSERT OR UPDATE ON r1 FOR EACH ROW EXECUTE FUNCTION test.follow()'
);
sql('one',
	q{CREATE UNLOGGED TABLE test.runs (seed int PRIMARY KEY, changes bytea, contents text, errors int)},
	q{CREATE UNLOGGED SEQUENCE test.errors},
	q{CREATE FUNCTION test.act(depth int) RETURNS void LANGUAGE plpgsql AS $$
		BEGIN
			FOR i IN 0 .. test.n(4) LOOP
				IF depth < 3 AND (depth = 0 OR test.n(2) = 0) THEN
					BEGIN
						PERFORM test.act(depth + 1);
						IF test.n(3) = 0 THEN
							RAISE EXCEPTION 'undone';
						END IF;
					EXCEPTION WHEN OTHERS THEN
						PERFORM nextval('test.errors');
					END;
					CONTINUE;
				END IF;
				CASE test.n(20)
					WHEN 0, 1 THEN INSERT INTO r1 VALUES (test.n(9), test.n(9), test.n(9));
					WHEN 2 THEN INSERT INTO r1 SELECT g, g, test.n(9) FROM generate_series(test.n(9), test.n(9)) g ON CONFLICT (id) DO UPDATE SET v = excluded.v + 1;
					WHEN 3 THEN UPDATE r1 SET u = 8 - u;
					WHEN 4 THEN UPDATE r1 SET u = u + 1 WHERE id > test.n(9);
					WHEN 5 THEN UPDATE r1 SET id = test.n(9) WHERE id = test.n(9);
					WHEN 6 THEN UPDATE r1 SET v = test.n(9) WHERE id < test.n(9);
					WHEN 7 THEN DELETE FROM r1 WHERE id = test.n(9);
					WHEN 8 THEN DELETE FROM r1 WHERE id > test.n(9);
					WHEN 9, 10 THEN INSERT INTO r2 SELECT test.n(6), id, test.n(9), 'x' FROM r1 ON CONFLICT DO NOTHING;
					WHEN 11 THEN UPDATE r2 SET c = c + test.n(3), d = d || 'y' WHERE a = test.n(6);
					WHEN 12 THEN UPDATE r2 SET a = test.n(6) WHERE a = test.n(6);
					WHEN 13 THEN UPDATE r2 SET c = c + 0.0;
					WHEN 14, 15 THEN INSERT INTO r3 SELECT test.n(9), test.n(2), test.n(9) FROM generate_series(0, test.n(3)) ON CONFLICT DO NOTHING;
					WHEN 16 THEN UPDATE r3 SET part = 1 - part WHERE id = test.n(9);
					WHEN 17 THEN UPDATE r3 SET x = test.n(9) WHERE id = test.n(9);
					WHEN 18 THEN
						IF test.n(4) = 0 THEN
							TRUNCATE r3;
						ELSIF test.n(4) = 0 THEN
							TRUNCATE r1 CASCADE;
						END IF;
					ELSE MERGE INTO r1 USING generate_series(1, 4) g ON id = g WHEN MATCHED AND g = 2 THEN DELETE
						WHEN MATCHED THEN UPDATE SET v = test.n(5) WHEN NOT MATCHED THEN INSERT VALUES (g, g, 0);
				END CASE;
			END LOOP;
		END $$},
	q{CREATE PROCEDURE test.run(first int, last int) LANGUAGE plpgsql AS $$
		DECLARE changes bytea; failed bigint;
		BEGIN
			FOR seed IN first .. last LOOP
				PERFORM setseed(1.0 / seed);
				BEGIN
					PERFORM test.act(0);
				EXCEPTION WHEN OTHERS THEN
					PERFORM nextval('test.errors');
				END;
				changes := test_write_set();
				INSERT INTO test.runs VALUES (seed, changes, test.contents('r%'));
				COMMIT;
			END LOOP;
		END $$});
sql('two',
	q{CREATE TABLE test.runs (seed int PRIMARY KEY, changes bytea, contents text, errors int)},
	q{CREATE PROCEDURE test.repeat() LANGUAGE plpgsql AS $$
		DECLARE run record;
		BEGIN
			SET session_replication_role = replica;
			FOR run IN SELECT * FROM test.runs ORDER BY seed LOOP
				BEGIN
					PERFORM test_apply(run.changes);
				EXCEPTION WHEN OTHERS THEN
					RAISE EXCEPTION 'seed %: % %', run.seed, SQLSTATE, SQLERRM;
				END;
				IF test.contents('r%') <> run.contents THEN
					RAISE EXCEPTION 'seed %: the contents differ', run.seed USING DETAIL = test.contents('r%') || E'\ninstead of\n' || run.contents;
				END IF;
				COMMIT;
			END LOOP;
		END $$});
my $seeds = $long ? 50000 : 150;
my $part  = $long ? 1000  : $seeds;
my $file  = $node->basedir . '/runs';
my $error = {};

# in parts, so that no statement takes longer than a client waits
for (my $first = 1; $first <= $seeds && !%$error; $first += $part)
{
	sql('one',
		"CALL test.run($first, $first + $part - 1)",
		"COPY (SELECT * FROM test.runs WHERE seed >= $first) TO '$file'");
	sql('two', 'TRUNCATE test.runs', "COPY test.runs FROM '$file'");
	my $result = $client{two}->query('CALL test.repeat()');
	$error = $result->{lost} ? { M => 'no answer' } : $result->{error} // {};
}
is($error->{M} // '', '', "$seeds random transactions have the same effects elsewhere")
  or diag($error->{D} // '');
my $summary = sql('one',
	q{SELECT concat_ws(' ', count(changes), count(DISTINCT contents), sum(length(changes)), (SELECT last_value FROM test.errors)) FROM test.runs}
);
note("transactions with changes, different contents, bytes, errors: $summary");
cmp_ok((split ' ', $summary)[1],
	'>', $seeds / 4, 'the random transactions do many different things');

done_testing();
