# A follower stores the leader's catalog rows, but keeps what is local to its server, and does what
# PostgreSQL does beside writing such rows: files, hints, locks and invalidations.
#
# Not the README's set-up, because it needs a local database, and two nodes are enough.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCatalogs;
use RaftCluster;
use RaftExtra;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => {
		fsync                      => 'off',
		autovacuum                 => 'off',
		allow_in_place_tablespaces => 'on',
		'raft_pg.election_timeout' => '2s',
		'raft_pg.max_apply_delay'  => -1 });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my %client     = map { $_ => $cluster->client($_) } $cluster->names;

# Executes each string by itself on the leader; dies after an error.
sub lead { my $value; $value = $client{$leader}->value($_) foreach @_; return $value; }

# The same on the follower, when it has applied everything.  The session stays, with its caches.
sub follow
{
	my $value;

	$client{$follower}->query(q{SELECT raft_barrier('60s')})->{error}
	  and BAIL_OUT($cluster->value($follower, 'SELECT reason FROM raft_state()'));
	$value = $client{$follower}->value($_) foreach @_;
	return $value;
}

sub follower_error { follow(); return $client{$follower}->query($_[0])->{error}{C} // 'none' }
sub logged         { return lead('SELECT sum(length(command)) FROM raft.log') }
sub file_of        { return follow("SELECT pg_relation_filepath('$_[0]')") }
sub class { return "SELECT concat_ws(' ', $_[1]) FROM pg_class WHERE oid = '$_[0]'::regclass" }

sub same
{
	my ($what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	follow();
	return is(RaftCatalogs::difference($cluster) . $cluster->differences($leader), '', $what);
}

sub fail_over
{
	lead("SELECT raft_transfer_leadership('$follower')");
	($leader, $follower) = ($follower, $leader);
	$cluster->on_leader('INSERT INTO gate DEFAULT VALUES');
	return;
}

sub waiting
{
	return $cluster->wait_for($follower, 'SELECT count(*) FROM pg_locks WHERE NOT granted');
}

# Roles and tablespaces get other OIDs on the follower.
$cluster->locally($follower, 'CREATE ROLE spare_1; CREATE ROLE bob; CREATE ROLE spare_2');
follow(map { "CREATE TABLESPACE $_ LOCATION ''" } qw(spare fast));
lead(
	q{CREATE TABLESPACE fast LOCATION ''},
	q{CREATE ROLE ann; CREATE ROLE bob; GRANT CREATE ON SCHEMA public TO ann;
	GRANT CREATE ON TABLESPACE fast TO ann; CREATE TABLE gate (); CREATE EXTENSION amcheck;
	CREATE FUNCTION noise(n int) RETURNS text
		RETURN (SELECT string_agg(md5(i::text), '') FROM generate_series(1, n / 32) i);
	CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'});

lead('CREATE SEQUENCE untouched');
is(follow(q{SELECT count(*) FROM verify_heapam('untouched')}),
	0, "amcheck finds nothing in a follower's new sequence");

# --- catalogs and columns that are local ---

lead(
	q{CREATE TABLE item (id int PRIMARY KEY, n int, code varchar(5) UNIQUE);
	INSERT INTO item SELECT i, i, i FROM generate_series(1, 1000) i});
my $logged = logged();
lead('CREATE DATABASE other', q{COMMENT ON TABLESPACE fast IS 'local'});
is(logged(), $logged, 'other databases and comments on tablespaces make no entry');
lead('VACUUM FULL pg_class, pg_attribute, pg_proc, pg_shdepend', 'REINDEX SYSTEM postgres');
cmp_ok(logged() - $logged, '<', 100, 'new files of catalogs send only the request to vacuum them');
follow('VACUUM FULL pg_class, pg_type, pg_description');
same('the catalogs count as equal after VACUUM FULL on one node');

my $own =
  class('item', 'relfilenode, relpages, reltuples, relallvisible, relfrozenxid, relminmxid');
follow('VACUUM FULL item', 'VACUUM FREEZE item');
my $before = follow($own);
lead('ALTER TABLE item SET (fillfactor = 90), OWNER TO ann');
is(follow($own), $before,
	"a follower's file, estimates and horizons outlast a new row of pg_class");

# The leader's flags are still set, so it does not write these rows of pg_class again.
my $parts = 'CREATE INDEX hinted_n ON hinted (n); CREATE TABLE heir () INHERITS (hinted);
	CREATE TRIGGER t AFTER INSERT ON hinted EXECUTE FUNCTION nothing();
	CREATE RULE r AS ON DELETE TO hinted DO INSTEAD NOTHING';
my $hints = class('hinted', 'relhasindex, relhasrules, relhastriggers, relhassubclass');
lead("CREATE UNLOGGED TABLE hinted (n int); $parts",
	'DROP INDEX hinted_n; DROP TABLE heir; DROP TRIGGER t ON hinted; DROP RULE r ON hinted');
is(follow('VACUUM ANALYZE hinted', $hints), 'f f f f', "a follower's VACUUM clears its hints");
lead($parts);
is(follow($hints), 't t t t',
	'a follower sets its hints in pg_class again when there is something to find');

# --- toasted values ---

my $body = q{SELECT md5(prosrc || obj_description(oid) || pg_get_viewdef('wide')) FROM pg_proc
	WHERE proname = 'long'};
lead(
	q{DO $$ BEGIN
	EXECUTE format('CREATE FUNCTION long() RETURNS text LANGUAGE sql AS %L', format('SELECT %L', noise(90000)));
	EXECUTE format('COMMENT ON FUNCTION long IS %L', noise(20000));
	EXECUTE format('CREATE VIEW wide AS SELECT %L::text', noise(20000)); END $$});
is(follow($body), lead($body), 'values that are stored out of line arrive');
lead('ALTER FUNCTION long STABLE');
is(follow($body), lead($body),
	'values that are stored out of line stay when another column changes');
lead('DROP FUNCTION long; DROP VIEW wide');

# --- roles and tablespaces ---

isnt(follow($_), lead($_), "the nodes differ in $_")
  foreach q{SELECT 'bob'::regrole::oid}, q{SELECT oid FROM pg_tablespace WHERE spcname = 'fast'};
lead(
	q{SET ROLE ann; CREATE TABLE placed (id int PRIMARY KEY USING INDEX TABLESPACE fast, t text) TABLESPACE fast;
	INSERT INTO placed VALUES (1, noise(9000)); GRANT SELECT, UPDATE (id) ON placed TO bob;
	CREATE POLICY p ON placed TO bob, ann USING (true);
	ALTER DEFAULT PRIVILEGES GRANT SELECT ON SEQUENCES TO bob; RESET ROLE;
	SET LOCAL default_tablespace = fast; CREATE TABLE archive (id serial) PARTITION BY LIST (id);
	CREATE TABLE archive_1 PARTITION OF archive DEFAULT;
	CREATE FOREIGN DATA WRAPPER none; CREATE SERVER far FOREIGN DATA WRAPPER none;
	CREATE USER MAPPING FOR bob SERVER far; CREATE USER MAPPING FOR PUBLIC SERVER far});
same('owners, privileges, policies, user mappings and tablespaces go by name');
is( follow(
		q{SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_class, pg_tablespace t
		WHERE spcname = 'fast' AND pg_relation_filepath(pg_class.oid) ~ ('^pg_tblspc/' || t.oid)
			AND relname !~ 'toast'}),
	'archive_1 placed placed_pkey',
	'a follower puts files into its tablespace of the same name');
is(follower_error('BEGIN READ WRITE; SET LOCAL raft_pg.local_writes = on; DROP ROLE bob'),
	'2BP01', 'the follower knows what depends on a role');
$client{$follower}->value('ROLLBACK');

# --- files ---

my $sound = q{SELECT count(bt_index_check(indexrelid, true)) FROM pg_index
	WHERE indrelid IN (SELECT oid FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 't')
		AND relpersistence = 'p' AND relnamespace <> 'raft'::regnamespace)};
$before = file_of('item_code_key');
lead('ALTER TABLE item ALTER code TYPE varchar(9)');
is(file_of('item_code_key'),
	$before, 'an index that is created again takes over the file of the old one');

$before = file_of('item');
foreach ('VACUUM FULL item', 'CLUSTER item USING item_pkey', 'REINDEX TABLE item')
{
	$logged = logged();
	lead($_);
	ok(logged() - $logged < 2000 && file_of('item') eq $before, "$_ sends no rows");
}
foreach my $space (qw(fast pg_default))
{
	$logged = logged();
	lead("ALTER TABLE item SET TABLESPACE $space; ALTER INDEX item_pkey SET TABLESPACE $space");
	cmp_ok(logged() - $logged, '<', 2000, "SET TABLESPACE $space sends no rows");
	like(
		file_of($_),
		$space eq 'fast' ? qr/^pg_tblspc/ : qr/^base/,
		"SET TABLESPACE moves $_ on a follower") foreach qw(item item_pkey);
}
is(follow('SELECT count(*) FROM item'),
	1000, 'a follower keeps the rows of a table that has moved between tablespaces');
lead(
	'DELETE FROM item WHERE id % 2 = 0; ALTER TABLE item SET TABLESPACE fast;
	UPDATE item SET n = 0 WHERE id < 9; ALTER TABLE placed SET TABLESPACE pg_default');
ok(follow($sound), 'indexes fit a table that was written and moved');

# Within VACUUM FULL, an index gets the name of another one, as it would by REINDEX CONCURRENTLY.
lead(
	q{CREATE TABLE named AS SELECT 1 a, 'text' b; CREATE INDEX by_a ON named (a);
	CREATE INDEX by_b ON named (b); CREATE TABLE renamer AS SELECT 1 n;
	CREATE FUNCTION rename() RETURNS void LANGUAGE sql
		AS 'ALTER INDEX public.by_a RENAME TO former; ALTER INDEX public.by_b RENAME TO by_a';
	CREATE FUNCTION renaming(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
		IF current_setting('my.rename', true) = 'on' THEN PERFORM public.rename(); END IF;
		RETURN n; END $$;
	CREATE INDEX ON renamer (renaming(n))},
	'SET my.rename = on', 'VACUUM FULL renamer', 'RESET my.rename', 'DROP TABLE renamer');
is(follow('SET enable_seqscan = off', 'SELECT count(*) FROM named WHERE a = 1'),
	1, 'indexes that are only renamed keep their files');
follow('RESET enable_seqscan');

# as pg_repack does
lead(
	'CREATE TABLE one AS SELECT 1 n; CREATE TABLE other AS SELECT 2 n',
	q{LOCK one, other; UPDATE pg_class c SET relfilenode = o.relfilenode FROM pg_class o
		WHERE (c.relname, o.relname) IN (('one', 'other'), ('other', 'one'))});
is(follow('SELECT (TABLE one) || $$ $$ || (TABLE other)'), '2 1', 'two tables swap their files');
lead('DROP TABLE other');
is(follow('CHECKPOINT', 'TABLE one'),
	2, 'the right file is removed after two tables have swapped theirs');

# --- TOAST tables ---

my $text = q{SELECT md5(t) FROM toasted WHERE id = 1};
my $md5  = lead('SELECT md5(noise(9000))');
lead(
	'CREATE TABLE toasted (id int PRIMARY KEY); INSERT INTO toasted VALUES (1), (2)',
	'ALTER TABLE toasted ADD t text; UPDATE toasted SET t = noise(9000)');
is(follow($text), $md5, 'a table with rows gets a TOAST table');
foreach (
	'VACUUM FULL toasted',
	'CLUSTER toasted USING toasted_pkey',
	'REINDEX TABLE CONCURRENTLY toasted',
	'ALTER TABLE toasted ALTER id TYPE bigint',
	'TRUNCATE toasted; INSERT INTO toasted VALUES (1, noise(9000))')
{
	lead($_);
	is(follow($text), $md5, "the values in a new TOAST table outlast $_");
}
lead('VACUUM FULL ' . lead(class('toasted', 'reltoastrelid::regclass')));
is(follow($text), $md5, 'the values in a TOAST table outlast VACUUM FULL of that table alone');
is(follow('VACUUM FULL toasted', $text),
	$md5, "the values in a TOAST table outlast a follower's own VACUUM FULL");
lead('ALTER TABLE toasted DROP t');
is(follower_error('VACUUM FULL toasted'),
	'25006', "a follower's own VACUUM FULL is refused if it would drop the TOAST table");
is(follower_error('REINDEX (TABLESPACE fast) TABLE CONCURRENTLY toasted'),
	'25006', 'a follower refuses to move an index by REINDEX CONCURRENTLY');
lead('VACUUM FULL toasted');
is(follow(class('toasted', 'reltoastrelid')),
	0, "the leader's VACUUM FULL drops a needless TOAST table on both nodes");
same('catalogs and rows are equal after tables have got new files');

# --- unlogged relations and sequences ---

lead(
	'CREATE UNLOGGED TABLE loose (id serial PRIMARY KEY, t text)',
	'CREATE TABLE firm (id serial PRIMARY KEY, t text); INSERT INTO firm DEFAULT VALUES',
	'ALTER TABLE firm SET UNLOGGED',
	'TRUNCATE loose');
my $forks =
  q{SELECT string_agg(relpersistence::text || ((pg_stat_file(pg_relation_filepath(oid) || '_init', true)).size IS NOT NULL), ' ')
	FROM pg_class WHERE relname ~ '^%1$s' OR relname ~ ('^pg_toast_' || '%1$s'::regclass::oid)};
is(follow(sprintf $forks, $_), join(' ', ('utrue') x 5), "all parts of $_ have init forks")
  foreach qw(loose firm);
lead('ALTER TABLE firm SET LOGGED');
is( follow(sprintf $forks, 'firm'),
	join(' ', ('pfalse') x 5),
	'all parts of a table lose their init forks when it becomes logged');

lead(
	'CREATE SEQUENCE fresh START 5; CREATE SEQUENCE moved; CREATE SEQUENCE altered',
	q{SELECT setval('moved', 70), setval('altered', 70)},
	'ALTER SEQUENCE moved RESTART 500; ALTER SEQUENCE altered AS int INCREMENT 2');
is(follow('SELECT (last_value, is_called) FROM fresh'), '(5,f)', 'a new sequence is at its start');
is(follow('SELECT (last_value, is_called) FROM moved'),
	'(500,f)', 'a restarted sequence has its position on a follower');
cmp_ok(follow('SELECT last_value FROM altered'),
	'>=', 70, 'a sequence with a new file has its position even if the statement has set none');

# --- locks ---

my $reader = $cluster->client($follower);
$reader->value('BEGIN; TABLE item');
lead(
	q{CREATE INDEX ON item (n); COMMENT ON TABLE item IS 'x'; GRANT SELECT ON item TO bob},
	'CREATE TABLE refers (id int REFERENCES item)',
	'VACUUM FULL item');
ok(follow('SELECT true'), 'DDL that lets readers in does not wait for one on a follower');
lead('ALTER TABLE item DROP n');
ok(waiting(), 'DDL that keeps readers out waits for one on a follower');
is($reader->value('SELECT count(n) FROM item'),
	500, 'a reader on a follower keeps the old definition while DDL waits for it');
$reader->value('COMMIT');

lead(
	'CREATE TABLE part (n int); CREATE TABLE whole (n int) PARTITION BY LIST (n)',
	'ALTER TABLE whole ATTACH PARTITION part DEFAULT; INSERT INTO whole VALUES (1)');
follow();
$reader->value('BEGIN; LOCK ONLY whole IN ACCESS SHARE MODE');
lead('ALTER TABLE whole ADD m int');
waiting();
is($reader->query('LOCK part IN ACCESS SHARE MODE NOWAIT')->{error}{C},
	undef, 'the applier locks a parent before its partitions, as readers do');
$reader->value('COMMIT');

follow();
$reader->value('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT');
lead('VACUUM FULL item', 'CLUSTER item', 'ALTER TABLE item SET TABLESPACE pg_default');
follow();
is($reader->value('SELECT count(*) FROM item'), 500, 'an older MVCC snapshot finds no table empty');
$reader->value('COMMIT');

# --- the caches of open sessions ---

lead(
	q{ALTER TABLE item ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON item USING (id < 10);
	CREATE DOMAIN digit AS int; CREATE TYPE mood AS ENUM ('sad');
	CREATE FUNCTION answer() RETURNS int RETURN 1});
follow(
	q{PREPARE visible AS SELECT count(*) FROM item; PREPARE digit AS SELECT 10::digit;
	PREPARE answer AS SELECT answer(); PREPARE parts AS SELECT count(*) FROM whole},
	'EXECUTE digit; EXECUTE answer; EXECUTE parts');
my $visible = 'SET LOCAL ROLE bob; EXECUTE visible';
follow($visible);
lead('ALTER POLICY p ON item USING (id < 2)');
is(follow($visible), 1, 'a prepared statement obeys a new policy');
lead('ALTER DOMAIN digit ADD CHECK (VALUE < 10)');
is(follower_error('EXECUTE digit'),
	'23514', 'a prepared statement on a follower obeys a new constraint of a domain');
lead('CREATE OR REPLACE FUNCTION answer() RETURNS int RETURN 2');
is(follow('EXECUTE answer'), 2, 'a prepared statement on a follower calls a new function');
lead('ALTER TABLE whole DETACH PARTITION part');
is(follow('EXECUTE parts'), 0,
	'a prepared statement on a follower leaves out a detached partition');
lead('REVOKE SELECT ON item FROM bob');
is(follower_error($visible),
	'42501', 'a prepared statement on a follower loses a revoked privilege');

# --- statistics of the follower ---

my $statistics =
  q{SELECT concat(ARRAY(SELECT staattnum FROM pg_statistic WHERE starelid = %d ORDER BY 1),
	(SELECT count(*) FROM pg_statistic_ext_data))};
lead(
	'CREATE TABLE measured AS SELECT i % 9 a, i % 7 b, i % 5 c, i % 3 d FROM generate_series(1, 500) i',
	'CREATE STATISTICS ab ON a, b FROM measured; CREATE STATISTICS cd ON c, d FROM measured');
$statistics = sprintf $statistics, lead(class('measured', 'oid'));
is(follow('ANALYZE measured', $statistics), '{1,2,3,4}2', 'a follower has statistics of its own');
lead('ALTER TABLE measured RENAME c TO e; ALTER STATISTICS cd SET STATISTICS 5');
is(follow($statistics), '{1,2,3,4}2', "a follower's statistics outlast harmless changes");
lead('ALTER TABLE measured ALTER a TYPE text');
is(follow($statistics), '{2,3,4}1', 'the statistics of a column go when it changes its type');
is(follow(q{SELECT count(*) FROM measured WHERE a = '1' AND b = 1}),
	8, "the planner of a follower survives a column's change of type");
lead('ALTER TABLE measured DROP d');
is(follow($statistics), '{2,3}0', 'the statistics of a column go when it is dropped');
lead('DROP TABLE measured');
is(follow($statistics), '{}0', 'all statistics go with their table');

lead('CREATE TYPE inmost AS (n int)', 'CREATE DOMAIN circular AS inmost');
lead(
	'ALTER TYPE inmost ALTER ATTRIBUTE n TYPE text; ALTER DOMAIN circular SET DEFAULT NULL::circular'
);
same('the search for values of a changed type ends, although a domain depends on itself');

end_unless_extra();

# --- defaults that are stored once, for the rows of one file ---

foreach my $rewriter (\&lead, \&follow)
{
	lead(
		q{DROP TABLE IF EXISTS late; CREATE TABLE late AS SELECT 1 id},
		q{ALTER TABLE late ADD n int DEFAULT 7, ADD v varchar(3) DEFAULT 'x'});
	$rewriter->('VACUUM FULL late');
	lead('ALTER TABLE late RENAME n TO m', 'ALTER TABLE late ALTER v TYPE text');
	is(follow('SELECT late FROM late'),
		'(1,7,x)', 'stored defaults stay if only one node has rewritten the table');
}
lead('TRUNCATE late',
	'ALTER TABLE late ADD z int DEFAULT 1; INSERT INTO late VALUES (2, NULL, NULL, NULL)');
is(follow('SELECT late FROM late'), '(2,,,)', 'stored defaults replace no null');

# --- no function of a user runs ---

my $called = q{LANGUAGE plpgsql AS 'BEGIN RAISE LOG ''called %'', ''by DDL'';};
lead(
	qq{CREATE FUNCTION loud(int) RETURNS int IMMUTABLE $called RETURN \$1; END';
	CREATE FUNCTION on_ddl() RETURNS event_trigger $called END';
	CREATE FUNCTION on_row() RETURNS trigger $called RETURN new; END'},
	(   map {
			"CREATE EVENT TRIGGER $_ ON $_ EXECUTE FUNCTION on_ddl(); ALTER EVENT TRIGGER $_ ENABLE ALWAYS"
		} qw(ddl_command_start ddl_command_end sql_drop table_rewrite)),
	q{CREATE DOMAIN checked AS int DEFAULT loud(1) CHECK (loud(VALUE) > 0);
	CREATE TABLE noisy (id int CHECK (loud(id) > loud(0)), c checked, cs checked[] DEFAULT '{1}',
		g int GENERATED ALWAYS AS (loud(id)) STORED) PARTITION BY LIST ((loud(id) + loud(0)));
	CREATE TABLE noisy_1 PARTITION OF noisy FOR VALUES IN (loud(1)); CREATE INDEX ON noisy (id);
	CREATE TRIGGER t BEFORE INSERT ON noisy FOR EACH ROW EXECUTE FUNCTION on_row();
	ALTER TABLE noisy ENABLE ALWAYS TRIGGER t; INSERT INTO noisy VALUES (1)},
	q{ALTER TABLE noisy ADD d checked, ADD e int DEFAULT loud(2), ALTER c TYPE bigint USING loud(c)},
	q{CREATE TABLE noisy_2 PARTITION OF noisy DEFAULT; ALTER TABLE noisy DROP cs;
	ALTER DOMAIN checked ADD CHECK (loud(VALUE) < 9)},
	q{CREATE MATERIALIZED VIEW echo AS SELECT loud(id) FROM noisy; REFRESH MATERIALIZED VIEW echo;
	CREATE STATISTICS s ON (loud(id) + loud(1)) FROM noisy_1; CREATE POLICY p ON noisy USING (loud(1) = 1)},
	'ALTER TABLE noisy DETACH PARTITION noisy_1; TRUNCATE noisy',
	'DROP FUNCTION on_ddl, loud CASCADE');
follow();
like(slurp_file($cluster->node($leader)->logfile), qr/called by DDL/, "DDL calls users' functions");
unlike(
	slurp_file($cluster->node($follower)->logfile),
	qr/called by DDL/,
	"DDL calls no user's function on a follower");

if ($cluster->node($leader)->pg_version >= 17)
{
	lead(
		q{CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN SET my.greeted = yes; END';
		CREATE EVENT TRIGGER greet ON login EXECUTE FUNCTION greet()});
	follow();
	is($cluster->value($follower, 'SHOW my.greeted'), 'yes', 'a login trigger fires on a follower');
	lead('DROP FUNCTION greet CASCADE');
}

# --- a new leader ---

same('all catalogs and rows are equal');
is(follow('SELECT apply_retries FROM pg_stat_raft'), 0, 'the applier has met no error');
fail_over();
is( lead(
		q{INSERT INTO loose DEFAULT VALUES; SELECT nextval('moved') >= 500 AND nextval('altered') > 70}
	),
	't',
	'the new leader can use unlogged tables and sequences');
lead('ALTER TABLE late RENAME m TO n; ALTER TABLE item ADD more text; DROP TABLE placed, archive');
same('a former leader follows the DDL of the new one');
ok(follow($sound) && lead($sound), 'all indexes are sound');

# PostgreSQL empties the first file of a dropped relation, and removes it at the next checkpoint.
my $strays = q{SELECT string_agg(f, ' ') FROM pg_database d, pg_ls_dir('base/' || d.oid) f
	WHERE datname = current_database() AND f ~ '^\d+$' AND pg_filenode_relation(0, f::oid) IS NULL};
is($client{$_}->value("CHECKPOINT; $strays"), undef, "no file is left behind on $_")
  foreach $cluster->names;

# --- the first pages of a new table's indexes and sequences are in the WAL ---

follow('CHECKPOINT');
lead('CREATE TABLE newest (id serial PRIMARY KEY, body text)');
follow('SET synchronous_commit = local', 'SELECT pg_switch_wal()');
$cluster->crash($follower);
$cluster->start_again($follower);
$client{$follower} = $cluster->client($follower);
ok(follow($sound), 'after a crash of the follower, the indexes of an empty table are sound');
is(follow('SELECT last_value FROM newest_id_seq'),
	1, 'the sequence of an empty table is sound after a crash of the follower');

done_testing();
