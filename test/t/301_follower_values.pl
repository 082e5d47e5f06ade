# Values arrive as the leader has stored them, by the log and by a snapshot, and the roles in them
# get the OIDs of each node.
#
# Not the README's set-up, because it needs a database without a node, in which raft_start() is
# refused.

use strict;
use warnings;

use RaftCluster;
use RaftExtra;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => { 'autovacuum' => 'off', 'fsync' => 'off', 'raft_pg.election_timeout' => '3s' });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my %client     = map { $_ => $cluster->client($_) } $leader, $follower;

# Executes statements, and returns the rows of the last one.
sub sql
{
	my ($name, @statements) = @_;
	my $result;

	foreach my $statement (@statements)
	{
		$result = $client{$name}->query($statement);
		die "$name: $statement: " . ($result->{error}{M} // 'no answer') . "\n"
		  if $result->{error} || $result->{lost};
	}
	return join "\n", map {
		join '|',
		  map { $_ // '' }
		  @$_
	} @{ $result->{rows} };
}

sub run { return sql($leader, @_) }
sub on_follower { return sql($follower, q{SELECT raft_barrier('30s')}, @_) }

# Both nodes must give the same answer, now and after the snapshot.
my @comparisons;

sub same
{
	my ($what, $query) = @_;

	push @comparisons, [ $what, $query ];
	is(on_follower($query), run($query), "a follower answers as the leader does: $what");
	return;
}

sub error_of { return $client{$leader}->query(shift)->{error}{C} // 'none' }

sub differences
{
	return run(q{SELECT object, node, error FROM raft_verify() WHERE equal IS NOT true});
}

my $installed = on_follower('SELECT * FROM raft.installed');

# From now on the follower's OIDs are far ahead.
$cluster->node($follower)
  ->safe_psql('template1', 'SELECT lo_create(0) FROM generate_series(1, 9000)');

# --- what no input function would give back ---

my $xml = $client{$leader}->query(q{SELECT '<a/>'::xml})->{error} ? 'text' : 'xml';
run(qq{CREATE TABLE odd (t timestamp(0), v int2vector, o oidvector, x $xml, tree pg_node_tree, w text, f float8, n name)},
	'CREATE CAST (bytea AS text) WITHOUT FUNCTION',
	'CREATE CAST (text AS bytea) WITHOUT FUNCTION',
	q{INSERT INTO odd SELECT '294276-12-31 23:59:59.9', '', '1 2', '<?xml version="1.0" encoding="UTF-8"?><a/>', ev_action,
		'\xc3'::bytea::text, -'NaN'::float8, repeat('n', 63) FROM pg_rewrite WHERE ev_class = 'pg_roles'::regclass},
	q{INSERT INTO odd TABLE odd},
	q{DELETE FROM odd WHERE ctid = '(0,1)'});
same('values that their own type would refuse or change',
	'SELECT t, v, array_dims(v), o, x::text, md5(tree), w::bytea, float8send(f), n FROM odd');

run(q{CREATE DOMAIN mine AS text CHECK (VALUE = current_setting('app.tenant'))},
	'CREATE TYPE owned AS (m mine, mm mine[])',
	'CREATE TYPE between_mine AS RANGE (subtype = mine)',
	'CREATE DOMAIN future AS timestamptz CHECK (VALUE >= now())',
	'CREATE FUNCTION tax(int) RETURNS int IMMUTABLE RETURN $1 * 19 / 100',
	'CREATE TABLE checked (id int PRIMARY KEY, a mine[], c owned[], r between_mine, due future, tax int GENERATED ALWAYS AS (tax(id)) STORED)',
	q{SET app.tenant = 'a'},
	q{INSERT INTO checked VALUES (100, '{a}', ARRAY['(a,{a})'::owned], '[a,a]', now())},
	'CREATE MATERIALIZED VIEW seen AS SELECT a, c, due FROM checked',
	'CREATE OR REPLACE FUNCTION tax(int) RETURNS int IMMUTABLE RETURN $1 * 25 / 100');
same('no domain is checked, and no column is generated again', 'SELECT * FROM checked, seen');

run(q{CREATE FUNCTION rate() RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS $$BEGIN RAISE LOG 'rate() is called'; RETURN 2; END$$},
	'CREATE TABLE rated (id int PRIMARY KEY, net int, due int GENERATED ALWAYS AS (net * rate()) STORED)',
	'CREATE INDEX ON rated (net)',
	'INSERT INTO rated SELECT generate_series(1, 300)',
	'UPDATE rated SET net = 1 WHERE id < 9');
ok( $cluster->catch_up && !$cluster->node($follower)->log_contains(qr/rate\(\) is called/),
	"a follower calls no function of a generated column when it updates an index");

# --- values with parts ---

run(q{CREATE TYPE mood AS ENUM ('sad', 'ok', '')},
	'CREATE TYPE moods AS RANGE (subtype = mood)',
	'CREATE TYPE words AS RANGE (subtype = text)',
	'CREATE TYPE inner_part AS (gone int, c "char", m mood[], r moods, i interval)',
	'CREATE DOMAIN wrapped AS inner_part[]',
	'CREATE TYPE outer_part AS (w wrapped, n nummultirange, u uuid)',
	'CREATE TYPE parts AS RANGE (subtype = inner_part)',
	'CREATE TYPE nothing AS ()');
my $long  = 'x' x 200;
my @parts = (
	[ 'mood',               'ok', '' ],
	[ 'mood[]',             '{}', '{NULL}', '[-2:-1][5:6]={{sad,NULL},{"",ok}}' ],
	[ 'bool[]',             '{t,NULL,f,t,t,t,t,t,NULL,t}' ],
	[ 'text[]',             "{a,NULL,bcdef,$long}" ],
	[ 'timetz[]',           '{12:00+01,13:00-02}' ],
	[ 'name[]',             '{a,b}' ],
	[ 'int2vector[]',       '{"1 2 3",""}' ],
	[ 'moods',              'empty', '(,)', '[sad,ok)', '(,ok]' ],
	[ 'words',              '[a,b]', "[a,$long)", "[$long,y)" ],
	[ 'tsrange[]',          '{"[2000-01-01,infinity]",empty}' ],
	[ 'words_multirange',   '{}',    "{(,a),[b,c),[dd,e),[f,g),[h,i),[jjj,$long),[y,)}" ],
	[ 'int8multirange',     '{(,)}', '{' . join(',', map { "[${_}0,${_}5)" } 1 .. 10) . '}' ],
	[ 'moods_multirange[]', '{"{[sad,sad],[\"\",)}"}' ],
	[ 'nothing',            '()' ],
	[ 'inner_part',         '(,,,,)', '(1,c,"{ok,NULL}","[sad,ok]",1 day)' ],
	[ 'parts',              '["(1,a,{ok},,)","(2,b,,empty,)"]' ],
	[ 'outer_part[]',       q{{"(\"{\"\"(1,c,{sad},empty,)\"\",NULL}\",\"{[1.0,2.00)}\",)"}} ]);
my @columns = map { "c$_" } 0 .. $#parts;
run('CREATE TABLE nested (' . join(', ', map { "c$_ $parts[$_][0]" } 0 .. $#parts) . ')');
foreach my $i (0 .. $#parts)
{
	my (undef, @values) = @{ $parts[$i] };
	run("INSERT INTO nested (c$i) VALUES " . join(', ', map { "('$_'), ('$_')" } @values));
}
my $nested = 'SELECT nested::text FROM nested ORDER BY 1';
same('enums, arrays, composite values, ranges and multiranges, in each other', $nested);
is(on_follower('SELECT count(*) FROM nested WHERE NOT nested *= nested::text::nested'),
	0, "nested values have the bytes that a follower's input functions would give them");

run('ALTER TYPE inner_part DROP ATTRIBUTE gone, ADD ATTRIBUTE late mood',
	q{ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'},
	'DELETE FROM nested WHERE ctid IN (SELECT min(ctid) FROM nested GROUP BY nested::text)',
	'INSERT INTO nested TABLE nested',
	q{INSERT INTO nested (c14) VALUES ('(z,,,,fine)')});
same('nested values are found without a key after their types have changed', $nested);

# --- large values ---

my @methods = split /\n/,
  run(q{SELECT unnest(enumvals) FROM pg_settings WHERE name = 'default_toast_compression'});
run('CREATE TABLE large (method text, n int, t text, j jsonb, a int[])');
run("SET default_toast_compression = $_",
	"INSERT INTO large SELECT '$_', n, t, to_jsonb(t), array_fill(n, ARRAY[n]) FROM unnest('{1, 200, 9000}'::int[]) n,
		LATERAL (SELECT string_agg(md5((i % 1000)::text) || repeat('=', 40), '') FROM generate_series(1, n) i) s(t)",
	"INSERT INTO large SELECT * FROM large WHERE method = '$_'") foreach @methods;
run('DELETE FROM large WHERE ctid IN (SELECT min(ctid) FROM large GROUP BY method, n)');
same(
	'values in TOAST keep their compression',
	'SELECT method, n, md5(large::text), pg_column_compression(t), pg_column_size(t), pg_column_size(j) FROM large ORDER BY 1, 2'
);

# --- references ---

$cluster->locally($follower, 'CREATE ROLE alice');    # with another OID
run('CREATE ROLE alice',
	'CREATE SCHEMA "Odd.one"',
	'CREATE TABLE "Odd.one"."a b" (id int PRIMARY KEY)',
	'CREATE FUNCTION "Odd.one".f(mood[]) RETURNS int RETURN 1',
	'CREATE FUNCTION "Odd.one".f(mood, int) RETURNS int RETURN 2',
	'CREATE OPERATOR "Odd.one".<+> (function = "Odd.one".f, rightarg = mood[])',
	'CREATE COLLATION "Odd.one".c FROM "C"',
	'CREATE TEXT SEARCH CONFIGURATION "Odd.one".c (COPY = simple)',
	'CREATE TEXT SEARCH DICTIONARY "Odd.one".d (TEMPLATE = simple)',
	'CREATE TABLE naming (c regclass[], t regtype[], p regproc, f regprocedure, o regoper, op regoperator, co regcollation,
		cf regconfig[], d regdictionary, n regnamespace, r regrole[], acl aclitem[])',
	q{INSERT INTO naming VALUES ('{"\"Odd.one\".\"a b\"", "\"Odd.one\".\"a b_pkey\"", pg_class, information_schema.tables, -}',
		'{mood, mood[], int}', '"Odd.one".f(mood[])'::regprocedure, '"Odd.one".f(mood, int)', '"Odd.one".<+>', '"Odd.one".<+>(NONE, mood[])',
		'"Odd.one".c', '{"\"Odd.one\".c", english}', '"Odd.one".d', '"Odd.one"', ARRAY['alice', 'pg_monitor', current_user]::regrole[],
		'{alice=r*w/alice, =U/alice}')});
same('references name the same objects', 'SELECT *, p::regprocedure FROM naming');

run('CREATE TABLE audit (what regclass, who regrole, acl aclitem)',
	'CREATE TEMP TABLE staging ()',
	'CREATE TABLE gone ()',
	q{INSERT INTO audit VALUES ('staging'), ('staging'), ('gone'), ('audit'), (4000000000)},
	'DROP TABLE staging, gone',
	q{DELETE FROM audit WHERE ctid = '(0,1)'});
same(
	'a reference to a temporary, dropped or unknown object keeps its number',
	'SELECT what, what::oid FROM audit WHERE what IS NOT NULL ORDER BY 2');

# --- roles, whose OIDs differ ---

my $alice = q{SELECT 'alice'::regrole::oid};
my $taken = on_follower($alice);
isnt($taken, run($alice), 'the nodes have different OIDs for a role');
run("INSERT INTO audit (who) VALUES ($taken)");
like(on_follower('SELECT who FROM audit WHERE who IS NOT NULL'),
	qr/^\d+$/, 'a number that names no role on the leader names none here');

$cluster->locally($leader, 'CREATE ROLE only_here');
run(q{INSERT INTO audit VALUES (NULL, 'only_here', 'only_here=r/alice')},
	map { ("CREATE ROLE gone_$_", "INSERT INTO audit (who) VALUES ('gone_$_')") } 1 .. 3);
like(on_follower('SELECT who, acl FROM audit WHERE acl IS NOT NULL'),
	qr{^(\d+)\|\1=r/alice$}, "a role that only the leader's server has is a number");
run('DROP ROLE gone_2, gone_3');
is(differences(), '', 'raft_verify() takes the OIDs of dropped and local roles for equal');
run(q{DELETE FROM audit WHERE who::text ~ '^\d' OR acl IS NOT NULL});
is(on_follower('SELECT who FROM audit WHERE who IS NOT NULL'),
	'gone_1', 'rows with the OIDs of dropped roles are found without a key');

# An update leaves the leader's number on the follower, and the next one must replace that very row.
run('CREATE TABLE registry (who regrole PRIMARY KEY, n int)',
	map({ ("CREATE ROLE listed_$_", "INSERT INTO registry VALUES ('listed_$_', 0)") } 1 .. 4),
	'DROP ROLE listed_2, listed_3, listed_4',
	'UPDATE registry SET n = 1',
	'UPDATE registry SET n = 2 WHERE who IN (SELECT who FROM registry ORDER BY who DESC OFFSET 2)
		OR who = (SELECT max(who::oid) FROM registry)');
same(
	'the OIDs of roles can be a key, whatever numbers the nodes have for dropped roles',
	q{SELECT regexp_replace(who::text, '^\d+', '#'), n FROM registry ORDER BY 1, 2});

run(q{CREATE TYPE grant_of AS (who regrole, acl aclitem[])},
	q{CREATE DOMAIN person AS regrole},
	q{CREATE VIEW people AS SELECT '{alice}'::regrole[] AS r, 'alice=r/alice'::aclitem AS a,
		'(alice,{=w/alice})'::grant_of AS g, '{alice}'::person[] AS p, 0 AS "{CONST :consttype 4096 }"},
	q{CREATE TABLE granted AS SELECT 1 AS id},
	q{ALTER TABLE granted ADD who regrole[] DEFAULT '{alice}' CHECK (who <> '{listed_1}'),
		ADD one regrole DEFAULT to_regrole('alice')},
	q{INSERT INTO granted VALUES (2)},
	'CREATE TABLE by_role (who person) PARTITION BY LIST (who)',
	q{CREATE TABLE by_alice PARTITION OF by_role FOR VALUES IN ('alice')},
	q{INSERT INTO by_role VALUES ('alice')});
same(
	'roles in views, defaults, constraints and the bounds of partitions',
	q{SELECT people.*, granted.*, (SELECT count(*) FROM by_role WHERE who = 'alice'::regrole),
		pg_get_expr(adbin, adrelid), pg_get_constraintdef(c.oid) FROM people, granted,
		LATERAL (SELECT adbin, adrelid FROM pg_attrdef WHERE adrelid = granted.tableoid AND adnum = 2) d,
		LATERAL (SELECT oid FROM pg_constraint WHERE conrelid = granted.tableoid) c ORDER BY id});

# --- how large values are stored ---

my $noise = q{(SELECT string_agg(decode(md5(i::text), 'hex'), '') FROM generate_series(1, %d) i)};
run('CREATE TABLE wide (id int PRIMARY KEY, a bytea, b bytea)',
	sprintf("INSERT INTO wide VALUES (1, $noise), (2, $noise)", 1000, 400),
	'ALTER TABLE wide ALTER a SET STORAGE PLAIN, ALTER b SET STORAGE PLAIN',
	'UPDATE wide SET id = -id',
	sprintf("UPDATE wide SET b = $noise", 400));
same(
	'a column keeps its large values when its storage becomes plain',
	q{SELECT id, md5(a), md5(b), attstorage FROM wide, pg_attribute
	  WHERE attrelid = 'wide'::regclass AND attname = 'a' ORDER BY 1});

if (run(q{SELECT 'lz4' = ANY (enumvals) FROM pg_settings WHERE name = 'default_toast_compression'})
	eq 't')
{
	run('CREATE TABLE packed (a bytea[] UNIQUE)',
		'SET default_toast_compression = lz4',
		sprintf("INSERT INTO packed SELECT ARRAY[n || n] FROM $noise s(n)", 150),
		'RESET default_toast_compression');
	same(
		'an array that fits into its index only with LZ4',
		'SELECT md5(a[1]), pg_column_compression(a) FROM packed');
}

# --- hash partitions by values that are OIDs ---

run(q{CREATE TYPE pg_temp.own AS ENUM ('a', 'b'); CREATE TYPE bare AS ENUM ()},
	q{CREATE TYPE "Shade" AS ENUM ('a', 'b''c', 'NULL', 'd', 'e', 'f')},
	q{ALTER TYPE "Shade" RENAME TO shade; CREATE TYPE "Shade" AS ENUM ('a', 'b''c', 'NULL', 'd', 'e', 'f')},
	q{ALTER TYPE shade ADD VALUE 'last'; ALTER TYPE shade ADD VALUE 'first' BEFORE 'a'},
	'CREATE TYPE shaded AS (s shade[], r regclass)');
like(
	$client{$leader}->query(q{ALTER TYPE shade ADD VALUE 'new'; SELECT 'new'::shade})->{error}{M},
	qr/unsafe use of new value/,
	'a label that is not committed stays unusable');
same(
	'labels have the same OIDs on all nodes, and their order',
	q{SELECT e.oid, enumlabel FROM pg_enum e JOIN pg_type t ON t.oid = enumtypid
	  WHERE typname <> 'own' ORDER BY 1});
is( on_follower(
		q{SELECT array_agg(s ORDER BY s) = enum_range(NULL::shade) FROM unnest(enum_range(NULL::shade)) s}
	),
	't',
	'a follower compares the labels of an enum in their order');

my $tables = q{SELECT oid FROM pg_class WHERE relname ~ '^(odd|checked|audit|registry|pg_am)$'};
my %keys   = (
	'shade'      => 'SELECT unnest(enum_range(NULL::shade))',
	'shade[]'    => 'SELECT ARRAY[unnest(enum_range(NULL::shade))]',
	'regclass'   => $tables,
	'regclass[]' => "SELECT ARRAY[oid] FROM ($tables) t",
	'shaded'     => "SELECT ROW('{a}', oid)::shaded FROM ($tables) t");
foreach my $type (sort keys %keys)
{
	my $table = 'by_' . $type =~ s/\W+/s/r;

	run(join ';',
		"CREATE TABLE $table (k $type PRIMARY KEY) PARTITION BY HASH (k)",
		(   map {
				"CREATE TABLE $table$_ PARTITION OF $table FOR VALUES WITH (MODULUS 3, REMAINDER $_)"
			} 0 .. 2),
		"INSERT INTO $table $keys{$type}");
	same(
		"each node looks for a key of type $type in the partition that has it",
		"SELECT k::text, tableoid::regclass, (SELECT count(*) FROM $table WHERE k = t.k)
		 FROM $table t ORDER BY 1");
}

is(error_of("CREATE TABLE refused $_"), '0A000', "the OIDs of roles choose no partition: $_")
  foreach '(k regrole) PARTITION BY HASH (k)', '(n int, k person) PARTITION BY RANGE (n, k)',
  '(k aclitem[]) PARTITION BY HASH (k)', '(k regrole) PARTITION BY LIST ((k::int8 % 2))';
run('CREATE TYPE growing AS (n int)',
	'CREATE TABLE by_growing (k growing) PARTITION BY HASH (k)',
	'CREATE TABLE by_growing0 PARTITION OF by_growing FOR VALUES WITH (MODULUS 1, REMAINDER 0)',
	'ALTER TYPE growing ADD ATTRIBUTE who regrole');
is(error_of(q{INSERT INTO by_growing VALUES ('(1,alice)')}),
	'0A000', 'a partition key whose type gets a role later is refused');
run('DROP TABLE by_growing', q{CREATE TABLE converted AS SELECT 'alice'::regrole AS who});
is(error_of('ALTER TABLE converted ALTER who TYPE oid'),
	'0A000', "a conversion must not expose each node's own OID of a role");
my $rewrite = 'ALTER TABLE converted ALTER who TYPE oid USING who::int8';
is(error_of($rewrite), '55000', 'nor may a rewrite store an OID that differs between the nodes');
run(q{UPDATE converted SET who = 'pg_monitor'}, $rewrite);
same("a conversion that rewrites the table keeps an OID that all nodes have", 'TABLE converted');

my $node = $cluster->node($leader);
$node->safe_psql('template1', "CREATE DATABASE older");
$node->safe_psql('older',
	'CREATE EXTENSION raft_pg; CREATE TABLE t (k regrole) PARTITION BY HASH (k)');
like(
	($node->psql('older', 'SELECT raft_start()'))[2],
	qr/cannot replicate table "t" because of its partition key/,
	'raft_start() refuses a table that is partitioned by regrole');

# --- constants in DDL ---

run('CREATE EXTENSION isn', 'SELECT isn_weak(true)');
run(q{CREATE TABLE books (a isbn13 DEFAULT '978-0-393-04002-0', b isbn13[] DEFAULT '{978-0-393-04002-1}',
		CHECK (a NOT IN (}
	  . join(',', map { "'978-1-000-00${_}-0'" } 100 .. 399) . ')))',
	q{CREATE MATERIALIZED VIEW shelf AS SELECT '978-0-393-04002-2'::isbn13},
	q{CREATE INDEX ON books (a) WHERE a <> '978-0-393-04002-3'},
	'SELECT isn_weak(false)');
same(
	'constants that their input function accepts only in the session of the client',
	q{SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'books'::regclass
	  UNION SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'books'::regclass
	  UNION SELECT pg_get_indexdef('books_a_idx'::regclass) UNION SELECT pg_get_viewdef('shelf')
	  ORDER BY 1});

end_unless_extra();

# --- snapshots ---

run(q{INSERT INTO audit VALUES (4000000000, 'only_here', 'only_here=r/alice')});
is(on_follower('SELECT * FROM raft.installed'), $installed, 'the follower has needed no snapshot');
on_follower('SELECT raft_repair()');
is(on_follower($_->[1]), run($_->[1]), "after a snapshot: $_->[0]") foreach @comparisons;
is(differences(),        '',           "raft_verify() finds roles' OIDs equal after a snapshot");

$cluster->locally($follower, q{UPDATE audit SET who = 'alice' WHERE who = 'gone_1'::regrole});
like(differences(), qr/audit/, 'raft_verify() finds a value that names another role');

run('ALTER SCHEMA public RENAME TO former; CREATE SCHEMA public');
on_follower('SELECT raft_repair()');
run(q{CREATE TABLE places AS SELECT 'former'::regnamespace AS place});
is(on_follower('TABLE places'), 'former', 'a snapshot keeps the OID of the first schema public');

done_testing();
