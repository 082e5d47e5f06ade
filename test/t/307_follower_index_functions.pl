# An index finds the same rows on every node, although its function is not really immutable: it gets
# the writer's settings, and finds the rows that were written before.  One that hangs on a follower
# costs that index, and nothing else.
# Corrupts indexes.
use strict;
use warnings;

use RaftCluster;
use RaftShorthand qw(log_of);
use Test::More;

my $cluster = RaftCluster->new(
	reuse_sessions => 1,
	settings       => {
		'raft_pg.election_timeout'       => '3s',
		'raft_pg.index_function_timeout' => '500ms',
		'raft_pg.max_command_size'       => '4kB' });
my ($leader, $client, @followers);

# Each statement by itself; returns the errors.
sub run  { return $client->errors(@_) }
sub must { my $error = run(@_); die $error if $error; return }

sub reconnect
{
	$leader    = $cluster->wait_leader or BAIL_OUT('no leader');
	@followers = $cluster->others($leader);
	$client    = $cluster->client($leader);
	return must('SET ROLE joe');
}

my $invalid = q{SELECT coalesce(string_agg(relname, ' ' ORDER BY relname), '')
				FROM pg_index JOIN pg_class c ON c.oid = indexrelid WHERE NOT indisvalid};

# The keys in a B-tree of one page, whatever the settings of the session that asks.
sub keys_are
{
	my ($index, $expected, $name) = @_;
	my $query = qq{SELECT string_agg(key, ' ' ORDER BY key) FROM (
		SELECT convert_from(rtrim(substr(decode(replace(data, ' ', ''), 'hex'), 2), '\\x00'), 'UTF8')
		FROM bt_page_items('$index', 1)) k (key)};

	$cluster->catch_up or BAIL_OUT('a node does not apply');
	$cluster->wait_until(
		'the builders',
		sub {
			!grep { $cluster->value($_, $invalid) ne '' } @followers;
		});
	return is_deeply([ map { $cluster->value($_, $query) } $leader, @followers ],
		[ ($expected) x 3 ], $name);
}

sub function
{
	my ($head, $result) = @_;
	return "CREATE FUNCTION $head RETURNS text IMMUTABLE LANGUAGE plpgsql
			AS \$\$ BEGIN RETURN $result; END \$\$";
}

# Each server has a time zone of its own: a is at +01, and so on.
my %offset = (a => 1, b => 2, c => 3);
foreach my $name ($cluster->names)
{
	$cluster->node($name)->append_conf('postgresql.conf', "timezone = 'Etc/GMT-$offset{$name}'");
}
$cluster->start_servers;
$cluster->create_state;

# This index is older than the group, so nobody has noted its creator's settings.
$cluster->node('a')->safe_psql('postgres',
	function('stamp(timestamptz)', q{to_char($1, 'HH24 ') || $1::date})
	  . '; CREATE TABLE old (at timestamptz); CREATE INDEX old_at ON old (stamp(at))');
$cluster->start_groups;
$cluster->wait_leader;
$cluster->wait_until('the adoption', sub { !$cluster->state('a')->{reason} });
$cluster->define(
	'CREATE EXTENSION pageinspect; CREATE ROLE joe; GRANT CREATE ON SCHEMA public TO joe');
reconnect;

# --- settings ---

my $midnight = q{'2025-03-01 00:00+00'};
my $hour     = "0$offset{$leader}";

must(
	function('hour_of(timestamptz)', q{to_char($1, 'HH24')}),
	'CREATE TABLE visit (id int PRIMARY KEY, at timestamptz)',
	'CREATE INDEX visit_hour ON visit (hour_of(at))',
	"INSERT INTO visit VALUES (1, $midnight)");
keys_are('visit_hour', $hour, "a function gets the time zone of the leader's server");

must(
	"BEGIN; TRUNCATE visit; SET LOCAL timezone = 4; INSERT INTO visit VALUES (1, $midnight);
	 SAVEPOINT s; SET LOCAL timezone = 5; INSERT INTO visit VALUES (2, $midnight);
	 ROLLBACK TO s; INSERT INTO visit VALUES (3, $midnight); SET LOCAL timezone = 6;
	 INSERT INTO visit SELECT i, $midnight FROM generate_series(7, 8) i
	   WHERE set_config('timezone', i::text, true) <> '';
	 SET LOCAL timezone = 9; COMMIT",
	"SET LOCAL timezone = 10; UPDATE visit SET at = at + '1 hour' WHERE id = 1; RESET timezone");
$cluster->catch_up;
is( $cluster->value(
		$_, q{SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off;
			  SET LOCAL timezone = 0;
			  SELECT string_agg((SELECT string_agg(id::text, ',') FROM visit WHERE hour_of(at) = h), ' ')
			  FROM unnest('{04,07,08,11}'::text[]) h}),
	'3 7 8 1',
	"on $_, each row is indexed in the time zone in which it was written") foreach $cluster->names;

must(
	function(
		'formats(int)',
		q{concat_ws('|', make_date(2025, 3, $1), make_interval(days => $1), $1 / 3::float8,
					int4send($1), to_tsvector('cats' || repeat(' ', $1)))}),
	'CREATE TABLE sample (i int, b bytea)',
	'CREATE INDEX sample_formats ON sample (formats(i))',
	'CREATE INDEX sample_text ON sample ((b::text))',
	q{SET LOCAL datestyle = German; SET LOCAL intervalstyle = iso_8601;
	  SET LOCAL extra_float_digits = -12; SET LOCAL bytea_output = escape;
	  SET LOCAL default_text_search_config = english; INSERT INTO sample VALUES (1, 'abc')});
keys_are(
	'sample_formats',
	q{01.03.2025|P1D|0.333|\000\000\000\001|'cat':1},
	"index keys use the writer's settings for formats and text search");
must('DROP INDEX sample_formats',
	q{SET LOCAL bytea_output = escape; INSERT INTO sample VALUES (2, 'def')});
keys_are('sample_text', 'abc def', "a built-in cast in an index gets the writer's settings");

# IST is +02 by default.  Each table has one index, since it gets the settings that any of them needs.
must(
	'CREATE TABLE joined (name text, f float8); CREATE TABLE zoned (at timestamptz)',
	'CREATE INDEX joined_text ON joined ((name || f))',
	q{CREATE INDEX zoned_hour ON zoned (repeat('h', date_part('hour', at AT TIME ZONE 'IST')::int))},
	qq{SET LOCAL extra_float_digits = -12; SET LOCAL timezone_abbreviations = 'India';
	   INSERT INTO joined VALUES ('a', 1 / 3.0); INSERT INTO zoned VALUES ($midnight)});
keys_are('joined_text', 'a0.333', "the cast within || in an index gets the writer's settings");
keys_are('zoned_hour',  'hhhhh',  "AT TIME ZONE in an index gets the writer's abbreviations");

# Any role may create a function with the name of one that another role's index calls.
must(
	'TRUNCATE visit',
	q{CREATE FUNCTION to_char() RETURNS text RETURN current_setting('timezone=Asia/Tokyo')},
	"INSERT INTO visit VALUES (1, $midnight)",
	'DROP FUNCTION to_char()');
keys_are('visit_hour', $hour, 'the source of a function cannot dictate a value');
my $stranger = $cluster->client($leader);
$stranger->query($_)
  foreach 'CREATE TEMP TABLE own ()',
  'CREATE FUNCTION pg_temp.to_char() RETURNS bigint RETURN (SELECT count(*) FROM own)',
  'BEGIN; LOCK own';
is(run("SET LOCAL lock_timeout = '1s'; INSERT INTO visit VALUES (2, $midnight)"),
	'', "a writer does not wait for the locks of another session's temporary function");
$stranger->query('ROLLBACK; DISCARD TEMP');
$stranger->value($_)
  foreach 'CREATE SCHEMA apart CREATE TABLE locked ()',
  'CREATE FUNCTION apart.to_char() RETURNS bigint RETURN (SELECT count(*) FROM apart.locked)',
  'BEGIN; LOCK apart.locked';
reconnect;
is( run("BEGIN; SET LOCAL lock_timeout = '1s'; INSERT INTO visit VALUES (3, $midnight)", 'COMMIT'),
	'',
	'a writer does not wait for the tables of an unrelated function with the same name');
$stranger->query('ROLLBACK; DROP SCHEMA apart CASCADE');
$stranger->close;

# The calls without arguments are folded, in the index and in the plan of the outer function.
must(
	q{CREATE FUNCTION tenant() RETURNS text IMMUTABLE
		RETURN coalesce(nullif(current_setting('app.tenant', true), ''), 'none')},
	function('tag(int)',     '$1 || public.tenant()'),
	function('any_of(text)', q{coalesce(nullif(current_setting('app.' || $1, true), ''), 'none')}),
	'CREATE TABLE doc (i int); CREATE TABLE pick (name text)',
	'CREATE INDEX doc_tag ON doc (tag(i)); CREATE INDEX doc_tenant ON doc ((i::text || tenant()))',
	'CREATE INDEX pick_any ON pick (any_of(name))');
my $id = 0;
foreach my $tenant ('x', undef, 'y')
{
	reconnect;
	must("SET app.tenant = $tenant") if $tenant;
	must(q{INSERT INTO pick VALUES ('tenant')},
		"SET app.secret = 'hush'; INSERT INTO doc VALUES (" . ++$id . ')');
}
keys_are($_, '1x 2none 3y', "$_ gets each session's custom setting, or none")
  foreach qw(doc_tag doc_tenant);
keys_are('pick_any', 'none x y', 'an index function gets a custom setting whose name it computes');
is( $cluster->value(
		$leader,
		q{SELECT bool_or(position('app.tenant=y' IN command) > 0)
			AND NOT bool_or(position('hush' IN command) > 0) FROM raft.log}),
	't',
	'a setting that no function asks for stays out of the log');

reconnect;
must(
	"CREATE TABLE built (at timestamptz); INSERT INTO built VALUES ($midnight)",
	function('label(timestamptz)', q{public.hour_of($1) || current_setting('app.label')}),
	q{SET timezone = 12; SET app.label = 'p'; CREATE INDEX built_plain ON built (label(at))},
	q{SET timezone = 13; SET app.label = 'c'},
	'CREATE INDEX CONCURRENTLY built_concurrently ON built (label(at))');
keys_are('built_plain',        '12p', "a build gets the creator's settings");
keys_are('built_concurrently', '13c', "a concurrent build gets the creator's settings");
must(q{SET timezone = 14; SET app.label = 'r'; ALTER TABLE built ADD id serial});
keys_are('built_plain', '14r', 'a rewrite builds indexes with the settings of its ALTER TABLE');
must('CREATE TABLE late (at timestamptz)', "INSERT INTO late VALUES ($midnight)");
reconnect;
like(run('CREATE INDEX CONCURRENTLY late_label ON late (label(at))'),
	qr/^42704/, 'a concurrent build fails without the setting that its function needs');
must(q{SET timezone = 10; SET app.label = 'v'}, 'REINDEX INDEX late_label');
keys_are('late_label', '10v',
	'followers get the settings of the REINDEX that fixes an invalid index');

# It takes followers too long, so they leave the index to their builders.
must(
	function('lazy(timestamptz)', 'public.hour_of($1) || pg_sleep(0.2)'),
	'CREATE TABLE loaded (at timestamptz); CREATE INDEX loaded_lazy ON loaded (lazy(at))',
	"SET timezone = 11; TRUNCATE loaded;
	 INSERT INTO loaded SELECT ${midnight}::timestamptz + i * interval '1 h' FROM generate_series(0, 4) i"
);
keys_are(
	'loaded_lazy',
	'11 12 13 14 15',
	"an index that a long load leaves unbuilt gets the writer's settings");

# The followers have no such schema.
reconnect;
must(
	'CREATE TEMP TABLE scratch ()',
	'CREATE TEXT SEARCH CONFIGURATION pg_temp.mine (COPY = english)',
	"TRUNCATE visit; SET LOCAL default_text_search_config = 'pg_temp.mine';
	 INSERT INTO visit VALUES (1, $midnight)");
keys_are('visit_hour', $hour, 'a value that followers refuse does not hold them up');
like(
	log_of($followers[0]),
	qr/WARNING: +functions of indexes do not get the leader's value of "default_text_search_config"/,
	'followers warn of a setting whose value they refuse');

must('RESET ROLE');

# --- other tables ---

reconnect;
must(
	'CREATE TABLE item (kind int); CREATE TABLE kind (id int PRIMARY KEY, name text)',
	function('name_of(int)', q{coalesce((SELECT name FROM public.kind WHERE id = $1), '-')}),
	'CREATE INDEX item_kind ON item (name_of(kind))',
	q{BEGIN; SAVEPOINT s; INSERT INTO item VALUES (0); ROLLBACK TO s;
	  INSERT INTO kind VALUES (1, 'fruit'); INSERT INTO item VALUES (1);
	  SAVEPOINT t; CREATE TABLE undone (); ROLLBACK TO t; COMMIT},
	'REINDEX TABLE item');    # only the leader has the entry that was rolled back
keys_are('item_kind', 'fruit', 'a function finds the rows of a table that was written before');

must(
	function('label_of(int)', q{coalesce((SELECT name FROM public.label), '-')}),
	'CREATE TABLE parcel (id int); CREATE INDEX parcel_label ON parcel (label_of(id))');
keys_are('item_kind', 'fruit', 'an index stays the same while another one is built');
must(
	q{CREATE TABLE label (name text); INSERT INTO label VALUES ('new'); INSERT INTO parcel VALUES (1)}
);
keys_are('parcel_label', 'new',
	'a function finds the rows of a table that its transaction has created');
must('DROP TABLE parcel');

must(
	'CREATE TABLE node (id int PRIMARY KEY, name text, parent int)',
	function('above(int)', q{coalesce((SELECT name FROM public.node WHERE id = $1), '-')}),
	'CREATE INDEX node_above ON node (above(parent))',
	q{INSERT INTO node VALUES (1, 'root', 1); INSERT INTO node VALUES (2, 'leaf', 1)});
keys_are('node_above', '- root', 'an index function finds the earlier rows of its own table');

my $count_of = q{SET LOCAL enable_seqscan = off; SELECT count(*) FROM item WHERE name_of(kind) = };
must(
	q{INSERT INTO kind VALUES (2, 'nut'); INSERT INTO item SELECT 2 FROM generate_series(1, 3000)},
	q{INSERT INTO item VALUES (2); UPDATE kind SET name = 'seed' WHERE id = 2;
	  INSERT INTO kind SELECT i, 'other' FROM generate_series(10, 3000) i});
$cluster->catch_up;
is($cluster->value($_, "$count_of 'nut'"),
	3001, "an index function finds a large transaction's earlier rows on $_")
  foreach @followers;

# The repaired node has other rows in the table that is copied later.
must(
	'TRUNCATE item; INSERT INTO item VALUES (1); RESET ROLE',
	"INSERT INTO old VALUES ($midnight); ALTER DATABASE postgres SET datestyle = German",
	'SET ROLE joe');
$cluster->catch_up;
$cluster->locally($followers[0], q{UPDATE kind SET name = 'wrong'});
$cluster->client($followers[0])->value('SELECT raft_repair()');
keys_are('item_kind', 'fruit', 'after a snapshot, an index function finds the rows of all tables');
keys_are('built_plain', '14r',
	"a snapshot builds an index with the settings of the source's build");
is( $cluster->value(
		$followers[0], q{SELECT encode(decode(replace(data, ' ', ''), 'hex'), 'escape')
						 FROM bt_page_items('old_at', 1)}) =~ /(0\d [\d.-]+)/
	  && $1,
	"0$offset{$followers[0]} 01.03.2025",
	"a snapshot builds an index older than the group with the server's and database's defaults");

# --- expressions that give something else when the index is built again ---

my ($other) = @followers;
my $stems = 'ALTER TEXT SEARCH CONFIGURATION %s ALTER MAPPING FOR asciiword WITH english_stem';

must(
	'CREATE TEXT SEARCH CONFIGURATION plain (COPY = simple)',
	q{CREATE TABLE story AS SELECT 'plain'::regconfig AS language, 'cats' AS line},
	'CREATE INDEX ON story USING gin (to_tsvector(language, line))',
	sprintf($stems, 'plain'),
	'REINDEX TABLE story');
$cluster->becomes(
	[$other],
	q{SET LOCAL enable_seqscan = off;
	  SELECT count(*) FROM story WHERE to_tsvector(language, line) @@ 'cat'},
	1, 'REINDEX reaches an index whose text search configuration is in a column');

must(
	'CREATE TABLE measure (x float8); SET extra_float_digits = -14',
	'CREATE UNIQUE INDEX measure_text ON measure ((x::text)); RESET extra_float_digits',
	'INSERT INTO measure VALUES (1.01), (1.02)');
$cluster->catch_up;
is($cluster->client($other)->query('SELECT raft_repair()')->{error}{M},
	undef, 'duplicates that only a build computes do not stop a snapshot');
must('DROP TABLE measure');

must(
	function(
		'picky()', q{1 / (current_setting('port') = '} . $cluster->node($leader)->port . q{')::int}
	),
	'CREATE UNLOGGED TABLE scratch (t text); CREATE INDEX ON scratch ((t || picky()))',
	'CREATE INDEX ON scratch USING hash (t) WHERE t = picky()',
	'REINDEX TABLE scratch');
ok($cluster->catch_up, "followers call no function for an unlogged table's index");
is($cluster->client($other)->query('SELECT raft_repair()')->{error}{M},
	undef, "a snapshot calls no function for an unlogged table's index");
must('DROP TABLE scratch');

my $index = q{CREATE UNIQUE INDEX word_key ON word (to_tsvector('public.exact', t))};
my $table = 'CREATE TEXT SEARCH CONFIGURATION exact (COPY = simple); CREATE TABLE word (t text)';
my $rows  = q{INSERT INTO word VALUES ('cat'), ('cats')};
foreach ([ 'a build', $table, "$rows; $index" ], [ 'an insertion', "$table; $index", $rows ])
{
	my ($what, $before, $statements) = @$_;

	must($before, "$statements; " . sprintf($stems, 'exact'));
	ok($cluster->catch_up, "duplicates in $what by an altered configuration stop no follower");
	$cluster->becomes([$other], q{SELECT min(object) FROM raft_check() WHERE problem = 'bad index'},
		'public.word_key', "raft_check() reports the duplicates of $what");
	must('DROP TABLE word; DROP TEXT SEARCH CONFIGURATION exact');
}

# --- functions that hang ---

my %hangs = (
	sleeps  => 'PERFORM pg_sleep(1e6)',
	catches => 'LOOP BEGIN LOOP BEGIN PERFORM pg_sleep(1e6); EXCEPTION WHEN query_canceled THEN END;
				END LOOP; EXCEPTION WHEN query_canceled THEN END; END LOOP',
	lies  => 'BEGIN LOOP END LOOP; EXCEPTION WHEN query_canceled THEN END',
	exits => q{PERFORM set_config(name, CASE vartype WHEN 'bool' THEN 'on' ELSE '1' END, true)
			   FROM pg_settings WHERE name IN ('exit_on_error', 'transaction_timeout');
			   PERFORM pg_sleep(1e6)});

# Only where a session holds an advisory lock.
sub hanging
{
	my ($head, $how, $result) = @_;
	return "CREATE FUNCTION $head RETURNS int IMMUTABLE LANGUAGE plpgsql AS \$\$ BEGIN
			IF NOT pg_try_advisory_xact_lock_shared(1) THEN $how; END IF; RETURN $result; END \$\$";
}

must(
	'CREATE TABLE stuck (i int); CREATE TABLE bulk (i int); CREATE TABLE slow (i int)',
	(map { hanging("$_(int)", $hangs{$_}, '$1') } keys %hangs),
	'CREATE UNIQUE INDEX stuck_catches ON stuck (catches(i))',
	'CREATE INDEX stuck_lies ON stuck (lies(i))',
	'CREATE INDEX stuck_exits ON stuck (exits(i))',
	'CREATE INDEX bulk_sleeps ON bulk (sleeps(i))',
	hanging('dawdles(int)', 'PERFORM pg_sleep(0.05)', '$1'),
	'CREATE INDEX slow_dawdles ON slow (dawdles(i))',
	q{CREATE FUNCTION gap(int, int) RETURNS float8 IMMUTABLE LANGUAGE sql AS
		'SELECT $1 - $2 FROM pg_sleep(1e6 * (NOT pg_try_advisory_xact_lock_shared(1))::int)'},
	'CREATE TYPE span AS RANGE (subtype = int, subtype_diff = gap)',
	'CREATE TABLE spans (s span); CREATE INDEX spans_gap ON spans USING gist (s)',
	'RESET ROLE',
	hanging('compare(int, int)', 'PERFORM pg_advisory_xact_lock_shared(1)', 'btint4cmp($1, $2)'),
	'CREATE OPERATOR CLASS waits FOR TYPE int USING btree
	   AS OPERATOR 3 =, FUNCTION 1 compare(int, int)',
	'CREATE TABLE sought (i int); CREATE INDEX sought_waits ON sought (i waits)',
	'INSERT INTO sought VALUES (1), (2), (3)',
	'SET ROLE joe');
$cluster->catch_up;

my ($victim, $bystander) = @followers;
my $holder = $cluster->client($victim);
$holder->value('SELECT pg_advisory_lock(1)');
must('BEGIN', 'INSERT INTO bulk SELECT generate_series(1, 3000)');
$cluster->eventually('a function that hangs ends the parallel applier',
	sub { log_of($victim) =~ /will be applied only after its commit/ })
  if !$RaftCluster::is_logical;
must('COMMIT');
$cluster->catch_up;
must(
	'INSERT INTO stuck VALUES (1)',
	'INSERT INTO spans SELECT span(i, i + 1) FROM generate_series(1, 600) i',
	'RESET ROLE; DELETE FROM sought WHERE i = 2; SET ROLE joe',
	'INSERT INTO slow SELECT generate_series(1, 20)');
ok($cluster->catch_up, 'functions that hang do not stop the applier');
my $given_up = 'bulk_sleeps sought_waits spans_gap stuck_catches stuck_exits stuck_lies';
is($cluster->value($victim, $invalid),
	$given_up, 'functions that hang cost their indexes, unlike a slow one');
is($cluster->value($bystander, $invalid),
	'', 'a function that hangs on one follower costs no index on the other');
unlike(
	log_of($victim),
	qr/"raft_pg applier" .* exit code 1/,
	"no index function can end the applier's process");
like(
	log_of($victim),
	qr/index "public.stuck_catches" is invalid on this node.*\n.*did not return within/,
	'the server log names an index whose function hangs');
$cluster->becomes(
	[$leader],
	qq{SELECT count(*) FROM raft_check() WHERE node = '$victim' AND detail ~ 'did not return within'},
	6,
	'raft_check() reports each index whose build was given up because it hangs');

$cluster->client($victim)->value('SELECT raft_repair()');
$cluster->becomes([$victim], $invalid, $given_up,
	'indexes that cannot be built stop neither a snapshot nor other builds');

$cluster->on_leader("SELECT raft_transfer_leadership('$victim')");
$cluster->becomes(
	[$victim], q{SELECT current_setting('transaction_read_only')},
	'off',     'a node with indexes that cannot be built can lead');
reconnect;
is(run('INSERT INTO bulk VALUES (0)'),
	'', 'a leader writes a table whose plain index it cannot build');
like(
	run('INSERT INTO stuck VALUES (2)'),
	qr/^55000 cannot write table "stuck" until index "stuck_catches" is built/,
	'a leader writes no table whose unique index it cannot build');
$holder->close;
$cluster->becomes([$victim], $invalid, '', 'the indexes are built when the cause is gone');
is($cluster->differences($leader), '', 'all nodes have the same rows');

done_testing();
