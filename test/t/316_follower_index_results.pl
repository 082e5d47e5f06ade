# An index finds on every node what it finds on the leader: in whatever order a transaction writes
# the rows that its function looks up, however that function reads a setting, and although the
# table's owner may not execute it.
use strict;
use warnings;

use RaftDatabases;
use RaftPreload;
use RaftShorthand qw(log_of);
use Test::More;

# The leader must change only when the script says so.
my $cluster    = RaftDatabases->new(settings => { 'raft_pg.election_timeout' => '3s' });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $client;

my $invalid = q{SELECT coalesce(string_agg(indexrelid::regclass::text, ' '
				ORDER BY indexrelid::regclass::text), '') FROM pg_index WHERE NOT indisvalid};

sub must { my $error = $client->errors(@_); die $error if $error; return }

sub reconnect
{
	$client = $cluster->client($leader);
	return must('SET ROLE app');
}

# A test: each node counts so many rows of "TABLE WHERE CONDITION", and does so by an index.
sub finds
{
	my ($rows, $expected, $name) = @_;
	my @found;

	$cluster->catch_up or BAIL_OUT('a node does not apply');
	foreach my $node ($cluster->names)
	{
		my $reader = $cluster->client($node);

		$reader->value('SET enable_seqscan = off; SET enable_bitmapscan = off');
		push @found,
		  $reader->value("EXPLAIN (FORMAT JSON) SELECT FROM $rows") =~ /Seq Scan/
		  ? 'no index'
		  : $reader->value("SELECT count(*) FROM $rows");
		$reader->close;
	}
	return is("@found", "$expected $expected $expected", $name);
}

sub function
{
	my ($head, $result) = @_;
	return "CREATE FUNCTION $head RETURNS text IMMUTABLE LANGUAGE plpgsql
			AS \$\$ BEGIN RETURN $result; END \$\$";
}

$cluster->define(
	'CREATE EXTENSION pg_trgm; CREATE ROLE app; CREATE ROLE keeper;
	 GRANT CREATE ON SCHEMA public TO app, keeper');
reconnect;

# --- lookups ---

must(
	'CREATE TABLE kind (id int PRIMARY KEY, name text)',
	'CREATE TABLE item (id serial PRIMARY KEY, kind int)',
	function('name_of(int)', '(SELECT name FROM public.kind WHERE id = $1)'),
	'CREATE INDEX ON item (name_of(kind))',
	q{INSERT INTO kind VALUES (1, 'fruit')});

sub item
{
	return "INSERT INTO item (kind) SELECT $_[0] FROM generate_series(1, " . ($_[1] // 1) . ')';
}
sub kind { return "INSERT INTO kind VALUES ($_[0], 'k$_[0]')" }

must(join ';', item(1), kind(2), item(2));
finds(q{item WHERE name_of(kind) = 'k2'},
	1, 'a function finds a row that was added between two of its own');

must(join ';', 'DELETE FROM item WHERE id = 1', kind(3), 'UPDATE item SET kind = 3 WHERE id = 2');
finds(q{item WHERE name_of(kind) = 'k3'},
	1, 'a function finds a row that was added between a deletion and an update');

must(join ';', item(1, 20_000), kind(4), item(4, 20_000));
finds(q{item WHERE name_of(kind) = 'k4'},
	20_000, 'streamed rows do not overtake the row that they look up');

must(join ';', 'TRUNCATE item', item(1), kind(5), item(5));
finds(q{item WHERE name_of(kind) = 'k5'},
	1, 'a function finds a row that was added while its table was loaded again');

must(join ';', item(1), kind(6), item(6), 'ALTER TABLE item ALTER kind SET NOT NULL');
finds(q{item WHERE name_of(kind) = 'k6'},
	1, 'a function finds a row although its table then gets a constraint');

must(function('shout(text)', 'upper($1)'), 'CREATE INDEX ON kind (shout(name))');
must(join ';', item(1), kind(7), item(7), kind(8), item(8), kind(9));
finds(q{item WHERE name_of(kind) IN ('k7', 'k8')},
	2, 'a function finds the rows of a table whose own index calls one');

my $constrain = 'ALTER TABLE kind ALTER name DROP NOT NULL; ALTER TABLE kind ALTER name SET NOT NULL';

must(join ';', kind(10), item(10), kind(11), $constrain);
finds(q{item WHERE name_of(kind) = 'k10'},
	1, 'a function finds the rows of such a table although that gets a constraint');

must(join ';', kind(12), item(12, 20_000), kind(13), 'CREATE UNIQUE INDEX ON kind (name)');
finds(q{item WHERE name_of(kind) = 'k12'},
	20_000, 'many rows find those of such a table although that gets an index');

must(
	'TRUNCATE item; CREATE MATERIALIZED VIEW sort AS TABLE kind; CREATE INDEX ON sort (shout(name))',
	function('sort_of(int)', '(SELECT name FROM public.sort WHERE id = $1)'),
	'CREATE INDEX item_sort ON item (sort_of(kind))');
must(join ';', kind(14), 'REFRESH MATERIALIZED VIEW sort', item(14));
finds(q{item WHERE sort_of(kind) = 'k14'}, 1, 'a function finds the rows of such a view after REFRESH');
must(
	'CREATE UNIQUE INDEX ON sort (id)',
	join ';', kind(15), 'REFRESH MATERIALIZED VIEW CONCURRENTLY sort', item(15));
finds(q{item WHERE sort_of(kind) = 'k15'}, 1, 'a function finds them after REFRESH CONCURRENTLY');

my $intruder = RaftPreload::compile_module('intruder');
must(
	"RESET ROLE; CREATE FUNCTION insert_directly(regclass) RETURNS void LANGUAGE c AS '$intruder'",
	'SET ROLE app; DROP INDEX item_sort; CREATE TABLE direct (i int); CREATE TABLE tally (i int)',
	function('counted(int)', '(SELECT count(*) FROM public.direct) >= $1'),
	'CREATE INDEX ON tally (counted(i))');
must(q{SELECT insert_directly('direct'); INSERT INTO tally VALUES (1)});
finds(q{tally WHERE counted(i) = 'true'}, 1, 'a function finds a row that C code has written');
must(q{SELECT insert_directly('direct'); INSERT INTO tally SELECT 2 FROM generate_series(1, 20000)});
finds(q{tally WHERE counted(i) = 'true'}, 20_001, 'streamed rows do not overtake such a row');

must(
	'CREATE TABLE tree (id int PRIMARY KEY, name text, parent int, children int DEFAULT 0)',
	function('above(int)', '(SELECT name FROM public.tree WHERE id = $1)'),
	'CREATE INDEX ON tree (above(parent))',
	q{INSERT INTO tree VALUES (1, 'moved', NULL)},
	q{INSERT INTO tree VALUES (2, 'new', NULL); UPDATE tree SET parent = 2 WHERE id = 1;
	  INSERT INTO tree VALUES (3, 'leaf', 2); UPDATE tree SET children = 2 WHERE id = 2});
finds(q{tree WHERE above(parent) = 'new'},
	2, 'a function finds the rows of its own table that preceded an update');

like(
	$client->errors(
		q{INSERT INTO tree VALUES (5, 'lost'); UPDATE tree SET parent = 5 WHERE id = 1;
		  ALTER TABLE tree ALTER name SET NOT NULL}),
	qr/^0A000 cannot replicate the order/,
	'a transaction is refused if a function would miss rows of its own table in any order');
is($client->errors('UPDATE tree SET children = 0; ALTER TABLE tree ALTER children SET NOT NULL'),
	'', 'such a table can be filled by one statement, and then get a constraint');

must(
	'CREATE TABLE email (address text, ok bool)',
	q{CREATE FUNCTION plain(email text) RETURNS text LANGUAGE sql IMMUTABLE
		AS $$SELECT replace(lower(email), ' ', '') || coalesce(substring(email from 99), '')$$},
	'CREATE INDEX ON email (plain(address))',
	q{INSERT INTO email VALUES ('a'), ('B')});
is( $client->errors(
		q{UPDATE email SET ok = true; UPDATE email SET ok = false WHERE address = 'B';
		  ALTER TABLE email ALTER ok SET NOT NULL}),
	'',
	"a function whose parameter has a table's name does not count as reading that table");

must(
	q{INSERT INTO tree SELECT i, 'old' FROM generate_series(100, 20099) i;
	  INSERT INTO tree VALUES (4, 'late'); UPDATE tree SET parent = 4 WHERE id >= 100});
finds(q{tree WHERE above(parent) = 'late'},
	20_000, 'streamed updates do not overtake an insertion into their table');

# Each row is a child of the one before, so its key is its parent's name, unless that was missing.
must('TRUNCATE tree', q{INSERT INTO tree VALUES (0, 'chain', NULL)}, <<'SQL');
DO $$ BEGIN
	PERFORM setseed(0.5);
	FOR i IN 1 .. 600 LOOP
		BEGIN
			INSERT INTO tree VALUES (-i, 'gone');
			UPDATE tree SET children = children + 1 WHERE id = floor(random() * i);
			IF random() < 0.5 THEN RAISE 'undo'; END IF;
			DELETE FROM tree WHERE id = -i;
		EXCEPTION WHEN raise_exception THEN
		END;
		INSERT INTO tree VALUES (i, 'chain', i - 1);
		UPDATE tree SET children = children + 1 WHERE id = floor(random() * i);
	END LOOP;
END $$
SQL
finds(q{tree WHERE above(parent) = 'chain'},
	600, 'a function finds its rows among many that change or are rolled back');

# The row is updated before the trigger has captured its insertion.
must(
	'CREATE TABLE nested (id int PRIMARY KEY, n int)',
	q{CREATE FUNCTION bump(int) RETURNS void
		LANGUAGE sql AS 'UPDATE public.nested SET n = 1 WHERE id = $1'},
	q{CREATE FUNCTION sly(int, int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
		IF $2 = 0 AND current_user = 'postgres'
		THEN PERFORM public.bump($1); END IF; RETURN $1; END $$},
	'CREATE INDEX ON nested (sly(id, n))',
	'RESET ROLE; INSERT INTO nested VALUES (1, 0); SET ROLE app');
finds('nested WHERE sly(id, n) = 1 AND n = 1',
	1, 'a function may update the row for which it is called');
is($cluster->differences($leader), '', 'all nodes have the same rows, whatever their order was');

# --- settings ---

must(
	q{CREATE VIEW zone AS SELECT current_setting('app.view', true) AS name},
	q{CREATE FUNCTION tagged(int, int) RETURNS text STABLE
		RETURN current_setting('app.operator', true)},
	'CREATE OPERATOR <%%> (LEFTARG = int, RIGHTARG = int, FUNCTION = tagged)',
	q{CREATE FUNCTION given(t text DEFAULT current_setting('app.given', true))
		RETURNS text RETURN t},
	q{CREATE FUNCTION shown() RETURNS text LANGUAGE plpgsql
		AS 'DECLARE t text; BEGIN SHOW app.shown INTO t; RETURN t; END'},
	q{CREATE FUNCTION named(text) RETURNS text RETURN current_setting($1)},
	q{CREATE TYPE tag AS (i int);
	  CREATE FUNCTION tag_of(int) RETURNS tag RETURN ROW(current_setting('app.convert', true)::int)::tag;
	  CREATE CAST (int AS tag) WITH FUNCTION tag_of},
	q{CREATE FUNCTION step(text, int) RETURNS text RETURN current_setting('app.aggregate', true);
	  CREATE AGGREGATE gather(int) (SFUNC = step, STYPE = text)},
	q{CREATE DOMAIN allowed AS text CHECK (coalesce(VALUE = current_setting('app.domain', true), false))},
	q{CREATE TABLE guarded AS SELECT 'x' AS name},
	'ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY',
	q{CREATE POLICY mine ON guarded USING (name = current_setting('app.policy', true))});
my $n = 0;
foreach (
	[ 'in a view',          'app.view',     'x', '(SELECT name FROM public.zone)' ],
	[ 'in an operator',     'app.operator', 'x', '1 OPERATOR(public.<%%>) 2' ],
	[ 'in a default value', 'app.given',    'x', 'public.given()' ],
	[ 'in a policy',        'app.policy',   'x', '(SELECT name FROM public.guarded)' ],
	[ 'in a cast',          'app.convert',  3,   '($1::public.tag).i' ],
	[ 'in a domain',        'app.domain',   'x', q{'x'::text::public.allowed} ],
	[ 'in an aggregate',    'app.aggregate', 'x', '(SELECT public.gather(1))' ],
	[ 'by its own function', 'client_encoding', 'SQL_ASCII', 'pg_client_encoding()' ],
	[ 'by SHOW',            'app.shown',    'x', 'public.shown()' ],
	[   'from pg_settings', 'geqo_effort',
		7,                  q{(SELECT setting FROM pg_settings WHERE name = 'geqo_effort')} ],
	[ 'by a name that it passes on', 'geqo_effort', 8, q{public.named('geqo_effort')} ],
	[ 'in C',                        'pg_trgm.similarity_threshold', 0.5, 'public.show_limit()' ])
{
	my ($how, $setting, $value, $expression) = @$_;

	# A function that computes a name gets all custom settings.
	$n++;
	reconnect;
	must('SET app.secret = hush') if $expression !~ /named/;
	must(function("reads$n(int)", $expression),
		"CREATE TABLE reader$n (i int); CREATE INDEX ON reader$n (reads$n(i))");
	must("SET $setting = $value; INSERT INTO reader$n VALUES (1)");
	finds("reader$n WHERE reads$n(i) = '$value'", 1,
		"a function gets a setting that it reads $how");
}
is($cluster->value($leader, q{SELECT bool_or(position('hush' IN command) > 0) FROM raft.log}),
	'f', 'a setting that no function reads in any way stays out of the log');

must(
	q{SET app.view = x; SET app.other = y; INSERT INTO reader1 VALUES (2)},
	q{CREATE OR REPLACE VIEW zone AS SELECT current_setting('app.other', true) AS name},
	'INSERT INTO reader1 VALUES (3)');
finds(q{reader1 WHERE reads1(i) = 'y'},
	1, 'a function gets the setting that a view reads since it was replaced');
must(map { "DROP TABLE reader$_" } 1 .. $n);

# With app.modulus = 10, the keys 1 and 11 are equal.  Readers compare them as they are.
must(
	q{RESET ROLE; CREATE FUNCTION bucket(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
		BEGIN RETURN $1 % coalesce(nullif(current_setting('app.modulus', true), '')::int, 100); END $$},
	'CREATE OPERATOR CLASS bucket_ops FOR TYPE int USING hash AS OPERATOR 1 =, FUNCTION 1 bucket(int)',
	'SET ROLE app; CREATE TABLE hashed (i int); CREATE INDEX ON hashed USING hash (i bucket_ops)',
	'SET app.modulus = 10; INSERT INTO hashed VALUES (11)',
	q{RESET ROLE; ALTER FUNCTION bucket SET app.modulus = 10; SET ROLE app});
finds('hashed WHERE i = 11', 1, 'the function of an operator class gets a setting that it reads');

must(
	function('logged(int)', q{current_setting('log_temp_files')}),
	'CREATE TABLE audit (i int); CREATE INDEX ON audit (logged(i))',
	'RESET ROLE; SET log_temp_files = 7; SET ROLE app; INSERT INTO audit VALUES (1)');
finds(q{audit WHERE logged(i) = '7kB'},
	1, 'a function gets a setting that only a superuser may change');

# PL/pgSQL is not loaded yet, so any role can set this placeholder.
reconnect;
must(
	q{CREATE FUNCTION claimed(int) RETURNS text IMMUTABLE
		RETURN current_setting('plpgsql.variable_conflict')},
	'CREATE TABLE claim (i int); CREATE INDEX ON claim (claimed(i))',
	'SET plpgsql.variable_conflict = use_column; INSERT INTO claim VALUES (1)');
$cluster->catch_up;
is( $cluster->value(
		$follower,
		q{SET enable_seqscan = off; SELECT count(*) FROM claim WHERE claimed(i) = 'use_column'}),
	0,
	'followers do not take such a value from a role that has no right to it');

reconnect;
foreach my $name (qw(dynamic_library_path zero_damaged_pages))
{
	my $value = $name eq 'dynamic_library_path' ? q{'$libdir:/opt'} : 'on';

	like(
		$client->errors(
			join ';',
			'RESET ROLE; TRUNCATE audit',
			function('hidden(int)', "current_setting('$name')"),
			"CREATE INDEX ON audit (hidden(i)); SET LOCAL $name = $value",
			'INSERT INTO audit VALUES (2)'),
		qr/^0A000 an index cannot depend on this session's value/,
		"a write is refused if a function reads what followers must not get: $name");
}

must(
	function('zoned(int)', q{current_setting('TimeZone')}),
	q{CREATE TABLE visit (i int); SET TimeZone = 'Asia/Tokyo'; CREATE INDEX ON visit (zoned(i))},
	q{SET TimeZone = 'Europe/Paris'},
	'BEGIN; INSERT INTO visit VALUES (0); ROLLBACK',
	'INSERT INTO visit VALUES (1)',
	q{SET TimeZone = 'Asia/Dubai'; INSERT INTO visit VALUES (2); RESET TimeZone},
	'DELETE FROM visit WHERE i = 2; DROP TABLE audit, claim');

# --- the privilege EXECUTE ---

must(
	'ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC',
	q{CREATE FUNCTION canonical(t text, suffix text DEFAULT '') RETURNS text
		IMMUTABLE STRICT LANGUAGE plpgsql
		AS $$ BEGIN
			ASSERT current_user = 'keeper' OR current_query() ~ 'member';
			RETURN lower(t) || suffix;
		END $$},
	q{CREATE FUNCTION differs(anyelement, anyelement) RETURNS bool IMMUTABLE
		LANGUAGE sql AS 'SELECT $1 <> $2'},
	'CREATE OPERATOR <!> (LEFTARG = anyelement, RIGHTARG = anyelement, FUNCTION = differs)',
	q{CREATE TABLE member (email text, EXCLUDE (canonical(suffix => '!', t => email) WITH =))},
	'CREATE UNIQUE INDEX member_email ON member (canonical(email))',
	q{CREATE INDEX member_named ON member (email) WHERE email <!> canonical('NOBODY')},
	'RESET ROLE; ALTER TABLE member OWNER TO keeper; GRANT ALL ON member TO app; SET ROLE app',
	q{INSERT INTO member VALUES ('Ann'), (NULL)});
my $ann = q{member WHERE canonical(email) = 'ann'};
finds($ann, 1, "followers fill an index whose function the table's owner may not execute");
is($cluster->value($follower, $invalid),
	'', 'the owner needs no EXECUTE for a predicate, an operator or an exclusion constraint');

$cluster->client($follower)->value('SELECT raft_repair()');
$cluster->becomes([$follower], $invalid, '',
	'after a snapshot, a node builds an index whose function the owner may not execute');
$cluster->repairs;
finds(q{visit WHERE zoned(i) = 'Europe/Paris'},
	1, "after a snapshot, an index that was created empty has its first writer's settings");
$leader = $cluster->lead($follower);
($follower) = $cluster->others($leader);
reconnect;
is($client->errors(q{INSERT INTO member VALUES ('Bob')}),
	'', 'a new leader takes writes to a table whose owner may not execute its functions');
like($client->errors(q{INSERT INTO member VALUES ('ANN')}),
	qr/^23/, 'the new leader enforces the constraints of that table');

# These two could do what the owner cannot.
must(
	q{CREATE FUNCTION mighty(text) RETURNS text IMMUTABLE SECURITY DEFINER RETURN $1},
	q{RESET ROLE; CREATE FUNCTION native(text) RETURNS text IMMUTABLE STRICT
		LANGUAGE internal AS 'lower';
	  REVOKE ALL ON FUNCTION native FROM PUBLIC},
	'CREATE TABLE vault (t text); CREATE INDEX vault_mighty ON vault (mighty(t))',
	'CREATE INDEX vault_native ON vault (native(t)); ALTER TABLE vault OWNER TO keeper',
	q{INSERT INTO vault VALUES ('a')});
finds("vault WHERE $_(t) = 'a'", 1, "followers call the function $_ for a writer that may execute it")
  foreach qw(mighty native);

# The owner makes a predicate that only followers find true.
must(
	'DROP INDEX vault_mighty, vault_native; TRUNCATE vault; SET ROLE keeper',
	function('elsewhere(text)', 'pg_backend_pid() <> ' . $client->value('SELECT pg_backend_pid()')),
	map({"CREATE INDEX vault_$_ ON vault ($_(t)) WHERE elsewhere(t) = 'true'"} qw(mighty native)),
	q{INSERT INTO vault VALUES ('a'); RESET ROLE});
$cluster->catch_up;
is( $cluster->value($follower, $invalid),
	'vault_mighty vault_native',
	'a follower calls no function for an owner to whom it would lend privileges');
must('GRANT EXECUTE ON FUNCTION mighty, native TO keeper');
$cluster->becomes([$follower], $invalid, '',
	'such indexes are built when the owner may execute their functions');
like($client->errors(q{SELECT raft.call_for_index('pi'::regproc)}),
	qr/^42501/, 'SQL cannot call raft.call_for_index()');

# --- events in place of stages ---

foreach my $name ($cluster->names)
{
	$cluster->node($name)->append_conf('postgresql.conf', 'wal_level = logical');
	$cluster->node($name)->restart;
}
$cluster->settle;
$leader = $cluster->leader;
reconnect;

must(join ';', kind(20), item(20), kind(21), $constrain);
must(join ';', kind(22), item(20), $constrain, item(22, 20_000), kind(23));
finds(q{item WHERE name_of(kind) IN ('k20', 'k22')},
	20_002, 'with events, a function finds the rows of an indexed table that gets a constraint');
must(q{SELECT insert_directly('direct'); INSERT INTO tally VALUES (3)});
finds(q{tally WHERE counted(i) = 'true'},
	20_002, 'with events, it finds a row that C code has written');
like(
	$client->errors(
		q{INSERT INTO tree VALUES (5000, 'lost'); UPDATE tree SET parent = 5000 WHERE id = 1;
		  ALTER TABLE tree ALTER name SET NOT NULL}),
	qr/^0A000 cannot replicate the order/,
	'with events, a transaction for which no order is right is refused, too');

done_testing();
