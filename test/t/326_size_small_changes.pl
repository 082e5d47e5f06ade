# A small change costs little, however many grantees its table has, however large the rest of its row is, and
# whatever its transaction has done before.

use strict;
use warnings;

use RaftDatabases;
use RaftExtra;
use RaftShorthand qw(error everywhere run);
use Test::More;

my $cluster = RaftDatabases->new(
	settings => {
		autovacuum                 => 'off',        # sizes and counts must not change by themselves
		wal_level                  => 'replica',    # sends net effects
		'raft_pg.election_timeout' => '5s',
		'raft_pg.max_command_size' => '64kB' });    # 512 rows are streamed
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);

# Returns a statement that executes SQL for each number from 1 to $n, which replaces each "#".
sub repeat
{
	my ($n, $sql) = @_;
	return
	  "DO \$\$BEGIN FOR i IN 1..$n LOOP EXECUTE replace(\$s\$$sql\$s\$, '#', i::text); END LOOP; END\$\$";
}

$cluster->define('CREATE ROLE dev LOGIN; GRANT ALL ON SCHEMA public TO dev');
my $dev = $cluster->client($leader, user => 'dev');

# Executes statements as the role dev, and returns the bytes that they have added to the log.
sub logged
{
	my $index = $cluster->value($leader, 'SELECT raft_barrier()');

	$dev->run(@_);
	$cluster->catch_up;
	return run($leader, "SELECT sum(length(command)) FROM raft.log WHERE index > $index");
}

# --- privileges ---

my $grantees = join ', ', map { "r$_" } 1 .. 100;
my $rights   = q{SELECT md5(concat((SELECT relacl FROM pg_class WHERE relname = 'report'),
	(SELECT string_agg(concat(refobjid::regrole, deptype), ' ' ORDER BY concat(refobjid::regrole, deptype))
		FROM pg_shdepend WHERE objid = to_regclass('report'))))};

$cluster->define(repeat(101, 'CREATE ROLE r#'));
logged("CREATE TABLE report (id int); GRANT SELECT ON report TO $grantees");
cmp_ok(logged($_), '<', 1000, "with 100 grantees, $_ sends only the difference")
  foreach 'GRANT SELECT ON report TO r101', 'REVOKE SELECT ON report FROM r1, r50, r99',
  'GRANT UPDATE ON report TO r7', 'ALTER TABLE report SET (fillfactor = 90)';
is( $cluster->value(
		$follower,
		q{SELECT count(DISTINCT xmin::text) FROM pg_shdepend WHERE objid = 'report'::regclass}),
	2,
	'a follower keeps the rows of pg_shdepend for the other grantees');
like(everywhere($rights), qr/^\w{32}$/, 'all nodes have the same privileges after these changes');

my $reads = q{SELECT pg_stat_get_tuples_returned('pg_shdepend_depender_index'::regclass)};
my $read  = $cluster->value($follower, $reads);
$cluster->value($follower, 'SELECT raft_repair()');
$cluster->wait_until('the statistics', sub { $cluster->value($follower, $reads) > $read + 100 });
cmp_ok($cluster->value($follower, $reads) - $read,
	'<', 5000, 'a snapshot does not compare each grantee with each other');
like(everywhere($rights), qr/^\w{32}$/, 'it leaves the same privileges');

logged("SELECT lo_create(7); GRANT SELECT ON LARGE OBJECT 7 TO $grantees",
	'GRANT SELECT ON LARGE OBJECT 7 TO r101; REVOKE SELECT ON LARGE OBJECT 7 FROM r1, r2');
is( everywhere(
		q{SELECT count(*) || ' ' || count(DISTINCT xmin::text) FROM pg_shdepend WHERE objid = 7}),
	'100 2',
	'all nodes keep the rows of pg_shdepend for the other grantees of a large object');

$cluster->define(
	'DROP OWNED BY r20; DROP ROLE r20; CREATE ROLE r20; GRANT INSERT ON report TO r20');
$cluster->value($_, 'SELECT raft_barrier()', dbname => 'postgres')    # which has the roles' names
  foreach $cluster->names;
like(everywhere($rights), qr/^\w{32}$/,
	'a transaction can replace a grantee by one of the same name');
$cluster->locally($leader, 'ALTER ROLE r30 RENAME TO known_here');
logged('REVOKE SELECT ON report FROM known_here');
like(everywhere($rights), qr/^\w{32}$/,
	'a role that only the leader has renamed can lose a privilege');

# --- rows with large values ---

# The bodies have equal lengths, so the checksum of a row does not tell them apart.
logged(
	q{CREATE TABLE doc (id int PRIMARY KEY, path text UNIQUE, span int4range, body text,
		EXCLUDE USING gist (span WITH &&)) WITH (fillfactor = 50);
	CREATE UNIQUE INDEX ON doc (upper(path));
	ALTER TABLE doc ALTER body SET STORAGE EXTERNAL;
	INSERT INTO doc (id, body) SELECT g, repeat(md5(g::text), 100) FROM generate_series(1, 600) g});
my $docs  = q{SELECT md5(string_agg(doc::text, '' ORDER BY id)) FROM doc};
my $toast = q{SELECT pg_relation_size(reltoastrelid) FROM pg_class WHERE relname = 'doc'};
my $size  = $cluster->value($follower, $toast);

# The new version of 2 comes after the old one of 4 in the index, and that of 6 before the old one of 600.
cmp_ok(
	logged(
		q{UPDATE doc SET id = -id WHERE id IN (2, 4, 6, 600);
		UPDATE doc SET id = id + CASE WHEN id > -6 THEN 6 ELSE 606 END WHERE id < 0}),
	'<',
	1000,
	'rows that swap their primary keys do not send their large values');
like(everywhere($docs), qr/^\w{32}$/, 'each of these rows keeps its own large value on all nodes');
cmp_ok(logged('UPDATE doc SET path = id, span = int4range(id, id + 1)'),
	'<', 60000, 'streamed rows that get unique values do not send their large values');
cmp_ok(
	logged(
		q{UPDATE doc SET path = NULL, span = NULL WHERE id <= 20;
		UPDATE doc SET path = 21 - id, span = int4range(21 - id, 22 - id) WHERE id <= 20}),
	'<',
	2000,
	'rows that swap unique values do not send their large values');
like(everywhere($docs), qr/^\w{32}$/,
	'all nodes have the same rows after unique values have changed');
is($cluster->value($follower, $toast), $size, 'a follower has not stored the large values again');

logged(
	q{CREATE FUNCTION public.same(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END';
	CREATE INDEX ON doc (same(id))},
	q{UPDATE doc SET id = -id WHERE id IN (2, 4, 6, 600); UPDATE doc SET id = id + 6 WHERE id = -2;
	UPDATE doc SET id = 600 WHERE id = -6; SET LOCAL TimeZone = 'Asia/Tokyo';
	UPDATE doc SET id = id + CASE WHEN id > -6 THEN 6 ELSE 606 END WHERE id < 0}
);
like(everywhere($docs), qr/^\w{32}$/,
	'rows can swap their keys while the settings for an index change');

# CLUSTER reverses only the leader's heap, so followers leave the rows to one scan.
logged(
	q{CREATE TABLE heap AS SELECT id, body FROM doc WHERE false; ALTER TABLE heap ALTER body SET STORAGE EXTERNAL;
	INSERT INTO heap SELECT id, body || '.' FROM doc WHERE id <= 20 ORDER BY id; CREATE INDEX down ON heap (id DESC)},
	'CLUSTER heap USING down', 'DROP INDEX down', 'UPDATE heap SET id = id + 1');
like(everywhere($docs =~ s/doc/heap/gr),
	qr/^\w{32}$/, 'followers find rows with large values without an index');

# Many of these rows differ only in large values of one length.
logged(
	q{CREATE TABLE picture (name text UNIQUE, views int, body text, tags text[]);
	ALTER TABLE picture ALTER body SET STORAGE EXTERNAL;
	INSERT INTO picture SELECT CASE WHEN g <= 5 THEN g END, 0, repeat(md5((g % 15)::text), 1000),
		(SELECT array_agg(md5((g % 15 + i)::text)) FROM generate_series(1, 200) i WHERE g % 2 = 0)
	FROM generate_series(1, 40) g;
	CREATE TABLE loose (LIKE picture INCLUDING STORAGE); INSERT INTO loose TABLE picture});
foreach my $table ('picture', 'loose')
{
	cmp_ok(logged("UPDATE $table SET views = views + 1 WHERE $_"),
		'<', 5000, "$table: an update where $_ sends no large value")
	  foreach q{name = '2'}, q{name IS NULL AND body > '8'};
	like(everywhere(qq{SELECT md5(string_agg(t::text, '' ORDER BY t::text)) FROM $table t}),
		qr/^\w{32}$/, "$table: all nodes have updated the same rows");
}

logged(
	q{CREATE TYPE part AS (body text, old int); CREATE TYPE whole AS (parts part[]);
	CREATE TABLE letter AS SELECT 0 AS views, ROW(ARRAY[ROW(body, id)::part])::whole AS text
		FROM (SELECT g AS id, string_agg(md5((g + i)::text), '') AS body
			  FROM generate_series(1, 3) g, generate_series(1, 500) i GROUP BY g) t},
	'ALTER TYPE part ADD ATTRIBUTE new int');
my $count_view = 'UPDATE letter SET views = views + 1 WHERE (text).parts[1].old = 2';
cmp_ok(logged($count_view), '<', 5000, 'an update sends no large composite value');

my $alterer = $cluster->client($leader, user => 'dev');
$dev->run('BEGIN', $count_view);
$alterer->run('BEGIN', 'ALTER TYPE part ADD ATTRIBUTE newer int');
logged('COMMIT');
$alterer->run('COMMIT');
$dev->run('BEGIN', $count_view);
$alterer->run('ALTER TYPE part DROP ATTRIBUTE old');
logged('COMMIT');
is(everywhere('SELECT max(views) FROM letter'), 3, 'such an update commits beside ALTER TYPE');

end_unless_extra();

# --- the most grantees ---

# These roles have consecutive OIDs, so PostgreSQL itself would accept all of them with pglz.  With LZ4, the
# default of version 19, it would not.
$cluster->define(repeat(2000, 'CREATE ROLE m#'));
foreach my $object ('report', 'LARGE OBJECT 7')
{
	my ($some, $all) =
	  map {
		"GRANT SELECT ON $object TO " . join ', ', map { "m$_" } 1 .. $_
	  } 1500, 2000;

	is(error($leader, $some), '', "$object can have 1600 grantees");
	like(
		error($leader, "SET LOCAL default_toast_compression = pglz; $all"),
		qr/^54000 cannot replicate an access control list/,
		"$object cannot have more grantees than would fit with other OIDs");
}

# --- a transaction's past ---

logged(repeat(100, 'CREATE TABLE t# (id serial)'));

# The GRANT removes the tables from our catalog cache, so that each lookup shows as a scan.
my $scans = q{SELECT pg_stat_get_xact_numscans('pg_class_oid_index'::regclass)};
$dev->run(
	'BEGIN',
	repeat(100, 'UPDATE t# SET id = 0'),
	'INSERT INTO t1 DEFAULT VALUES RETURNING id');
$cluster->define(repeat(100, 'GRANT SELECT ON t# TO r1'));
my $before = $dev->value($scans);
$dev->run('INSERT INTO t2 DEFAULT VALUES RETURNING id');
cmp_ok($dev->value($scans) - $before,
	'<', 30, 'a statement does not look at the tables that earlier ones have locked');
$dev->run('COMMIT');

# Five sequences in 1,700 statements, or 100 tables in 90 rollbacks, are more than the 8,192 that a commit can be told of.
my $five = 'SELECT ' . join ', ', map { "nextval('t${_}_id_seq')" } 1 .. 5;
cmp_ok(logged('BEGIN; ' . "$five; " x 1700 . 'COMMIT'),
	'<', 1000, 'the commit of many statements sends only the sequences that they have used');
cmp_ok(
	logged(
		'BEGIN',
		repeat(100, 'UPDATE t# SET id = 0 WHERE false'),
		'INSERT INTO t1 DEFAULT VALUES',
		'SAVEPOINT s', 'ROLLBACK TO s; ' x 90, 'COMMIT'),
	'<', 1000,
	'the commit after many rollbacks to a savepoint sends only the sequences that it has used');

# --- many tenants ---

# Returns how many rows of a table a node has read, by any kind of scan, while $code ran.  Workers report
# their counts late, so we wait until those of a later commit have arrived.
sub rows_read
{
	my ($name, $table, $code) = @_;
	my $inserted = q{SELECT pg_stat_get_tuples_inserted('t3'::regclass)};
	my $count    = sub {
		my $old = $cluster->value($name, $inserted);

		$cluster->wait_until(
			'the statistics',
			sub {
				logged('INSERT INTO t3 DEFAULT VALUES');
				return $cluster->value($name, $inserted) > $old;
			});
		return $cluster->value($name,
			"SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_all_tables WHERE relid = '$table'::regclass"
		);
	};
	my $first = $count->();

	$code->();
	return $count->() - $first;
}

logged(repeat(300, 'CREATE TABLE tenant# (id int); CREATE INDEX ON tenant# (same(id))'));
cmp_ok(
	rows_read(
		$follower, 'pg_depend',
		sub { logged("INSERT INTO tenant1 VALUES ($_)") foreach 1 .. 20 }),
	'<', 3000,
	'an applier does not read the other indexes that call the same function');

# Returns how many rows of a table a new session of a superuser reads for a statement.
sub rows_read_by
{
	my ($sql, $table) = @_;
	my $session = $cluster->client($leader);
	my $count =
	  "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_all_tables WHERE relid = '$table'::regclass";

	$session->run('BEGIN');
	my $first = $session->value($count);
	$session->run($sql);
	my $n = $session->value($count) - $first;
	$session->run('COMMIT');
	return $n;
}

cmp_ok(rows_read_by('INSERT INTO t3 DEFAULT VALUES', 'raft.indexes'),
	'<', 100, "a session's first write does not read the settings of all indexes");

my $revoke = 'REVOKE ALL ON FUNCTION same FROM r1';
my $few    = rows_read_by($revoke, 'pg_proc');
logged(repeat(500, 'CREATE FUNCTION f#() RETURNS int RETURN #'));
cmp_ok(rows_read_by($revoke, 'pg_proc') - $few,
	'<', 100, "a REVOKE on one function does not read the user's other functions");

# For all we know, each of these functions calls all others.  Comparing each call with each function would
# take far longer than the suite's patience.
$cluster->define(
	repeat(
		12_000, q{CREATE SCHEMA s#;
		CREATE FUNCTION s#.wrapper(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
			AS 'BEGIN RETURN CASE WHEN $1 < 0 THEN s#.wrapper(-$1) ELSE $1 END; END'}));
is( error(
		$leader,
		q{CREATE TABLE wrapped (id int); CREATE INDEX ON wrapped (s1.wrapper(id)); INSERT INTO wrapped VALUES (1)}
	),
	'',
	'an index can call a function whose name thousands of other functions have');

done_testing();
