# Large objects are replicated, and so is whatever else is written without a capture trigger.  What
# cannot be replicated does not commit.

use strict;
use warnings;

use File::Basename qw(dirname);
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use RaftPreload;
use Test::More;

my $cluster = RaftDatabases->new(
	database       => 'postgres',
	reuse_sessions => 0,
	settings       => {
		'raft_pg.election_timeout' => 3000,
		'raft_pg.max_replay_lag'   => 0,       # a node whose applier is stopped must get the lead
		max_prepared_transactions  => 1,
		autovacuum                 => 'off',
		dynamic_library_path => dirname(RaftPreload::compile_module('uncaptured')) . ':$libdir' });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my %client     = map { $_ => $cluster->client($_) } $cluster->names;

# All large objects with what belongs to them, and the rows of the tables.
my $STATE = q{
	SELECT concat_ws(E'\n',
		(SELECT string_agg(concat_ws(' ', oid, lomowner::regrole, lomacl,
				obj_description(oid, 'pg_largeobject')), ',' ORDER BY oid)
			FROM pg_largeobject_metadata),
		(SELECT md5(string_agg(concat_ws(' ', loid, pageno, md5(data)), ',' ORDER BY loid, pageno))
			FROM pg_largeobject),
		(SELECT string_agg(concat(objid, refobjid::regrole, deptype), ',' ORDER BY objid, deptype)
			FROM pg_shdepend WHERE classid = 'pg_largeobject'::regclass),
		(SELECT string_agg(t::text, ',' ORDER BY id) FROM small t),
		(SELECT sum(hash_record(t)) FROM big t))};

# Executes the statements one by one.  Returns the SQLSTATE and message of the last error, if any.
sub run_on
{
	my ($client, @statements) = @_;
	my @errors = map { $client->query($_)->{error} // () } @statements;

	return @errors ? "$errors[-1]{C} $errors[-1]{M}" : '';
}

sub run   { return run_on($client{$leader}, @_) }
sub value { return $client{$leader}->value(@_) }

sub state_of
{
	my ($name) = @_;

	$client{$name}->value(q{SELECT raft_barrier('20s')});
	return $client{$name}->value($STATE);
}

sub same
{
	my ($what, @statements) = @_;

	return is_deeply([ run(@statements), map { state_of($_) } $cluster->others($leader) ],
		[ '', (state_of($leader)) x 2 ], $what);
}

sub lead
{
	my ($name) = @_;

	value("SELECT raft_transfer_leadership('$name')");
	($leader, $follower) = ($name, $leader);
	return;
}

# Sends lo_create() by the fast-path protocol.
sub send_create
{
	my ($client, $object) = @_;

	$client->send_message('F', pack('N n n n N N n', 715, 1, 1, 1, 4, $object, 0));
	return $client;
}

value(
	q{CREATE ROLE app LOGIN;
	CREATE ROLE "o""dd=,";
	CREATE TABLE small (id int PRIMARY KEY, note text);
	CREATE TABLE big (id int PRIMARY KEY, note text);
	INSERT INTO big SELECT i, repeat('x', 200) FROM generate_series(1, 5000) i;
	CREATE FUNCTION uncaptured_write(regclass, tid, int, text) RETURNS void AS 'uncaptured' LANGUAGE c;
	CREATE FUNCTION in_worker(text) RETURNS void AS 'uncaptured' LANGUAGE c;
	CREATE FUNCTION noise(n int) RETURNS bytea LANGUAGE sql
		RETURN (SELECT string_agg(sha256(i::text::bytea), '') FROM generate_series(1, n / 32) i)});

# --- large objects ---

my $file = PostgreSQL::Test::Utils::tempdir() . '/file';
append_to_file($file, 'imported' x 3000);
same('every way to create a large object is replicated',
	"SELECT lo_create(1), lo_creat(-1), lo_from_bytea(2, noise(9000)), lo_import('$file')");
$cluster->node($leader)
  ->safe_psql('postgres', "\\lo_import '$file' 'a comment'", extra_params => [ '-U', 'app' ]);
same('large objects are replicated that come by the fast-path protocol');
is( $client{$follower}->value(
		q{SELECT length(lo_get(oid)) FROM pg_largeobject_metadata WHERE lomowner = 'app'::regrole}),
	24000,
	'a follower has the bytes and the owner of an imported large object');

# A small catalog is scanned.  In a large one, the WAL says where to look.
foreach my $size ('small', 'large')
{
	same(
		"$size catalog: writes, holes and truncation",                                 'BEGIN',
		'SELECT lo_from_bytea(10, noise(9000))',                                       'COMMIT',
		q{SELECT lo_put(10, 2040, 'across two pages'), lo_put(10, 5000000000, 'far')}, 'BEGIN',
		q{SELECT lowrite(lo_open(10, 131072), 'start'), lo_truncate64(0, 3000)},       'COMMIT');
	same(
		"$size catalog: savepoints, and an OID that is used twice",
		'BEGIN',
		q{SELECT lo_from_bytea(11, 'kept'), lo_put(10, 0, 'kept')},
		'SAVEPOINT s',
		q{SELECT lo_from_bytea(12, 'undone'), lo_put(11, 0, 'undone'), lo_unlink(2)},
		'GRANT SELECT ON LARGE OBJECT 11 TO app',
		'ROLLBACK TO s',
		q{SELECT lo_unlink(10), lo_from_bytea(10, 'again'), lo_unlink(lo_create(0))},
		'COMMIT');
	same(
		"$size catalog: writes keep their order with DDL",
		'BEGIN',
		q{SELECT lo_from_bytea(13, 'first')},
		'ALTER LARGE OBJECT 13 OWNER TO "o""dd=,"',
		'GRANT UPDATE ON LARGE OBJECT 13 TO app',
		q{SELECT lo_put(13, 2, 'second')},
		q{COMMENT ON LARGE OBJECT 11 IS 'gone'},
		q{SELECT lo_unlink(11), lo_from_bytea(11, 'third')},
		'DROP TABLE IF EXISTS missing',
		q{SELECT lo_put(11, 4000, 'fourth')},
		'COMMIT');
	same(
		"$size catalog: objects are removed",
		'SELECT lo_unlink(10), lo_unlink(11)',
		'DROP OWNED BY "o""dd=,"');
	same('a large object of many pages is replicated', 'SELECT lo_from_bytea(3, noise(1500000))')
	  if $size eq 'small';
}

my $fetched = q{SELECT pg_stat_get_xact_blocks_fetched('pg_largeobject'::regclass)};
run('BEGIN');
my $before = value($fetched);
run(q{SELECT lo_put(3, 100000, 'little')}, q{COMMENT ON LARGE OBJECT 3 IS 'cut'});
cmp_ok(value($fetched) - $before, '<', 20, 'a small write does not read the whole catalog');
same('a small write of a large object is replicated', 'COMMIT');

run('BEGIN', q{SELECT lo_put(3, 200000, 'long ago')});
run_on($cluster->client($leader), ('SELECT pg_switch_wal()', 'CHECKPOINT') x 2);
same('a write is found after a checkpoint has removed its WAL', 'COMMIT');

same(
	'a large object is replicated although track_counts is off',
	'SET track_counts = off',
	q{SELECT lo_put(3, 0, 'uncounted')},
	'RESET track_counts');
same('a query that makes a table can make large objects',
	q{CREATE TABLE doc AS SELECT lo_from_bytea(0, 'body') AS body FROM generate_series(1, 3)});
same(
	'lo_manage() removes large objects on all nodes',
	'CREATE EXTENSION lo',
	'CREATE TRIGGER manage BEFORE DELETE ON doc FOR EACH ROW EXECUTE FUNCTION lo_manage(body)',
	'DELETE FROM doc');
same('large objects that the default of a new column creates are replicated',
	'ALTER TABLE small ADD body oid DEFAULT lo_create(0)');
same(
	'a prepared transaction changes a large object on all nodes',
	q{BEGIN; SELECT lo_put(1, 0, 'x'); PREPARE TRANSACTION 'p'},
	q{COMMIT PREPARED 'p'});

same(
	'an owner can be renamed, and dropped after its objects',
	'CREATE ROLE brief',
	'SET ROLE brief; SELECT lo_create(19); RESET ROLE; ALTER ROLE brief RENAME TO briefer',
	'SELECT lo_unlink(19); DROP ROLE briefer');
same('what lo_compat_privileges allows does not stop a follower',
	q{SET LOCAL lo_compat_privileges = on; SET LOCAL ROLE app; COMMENT ON LARGE OBJECT 2 IS 'c'});

my $dropper = $cluster->client($leader);
run_on($dropper, 'BEGIN', 'DROP OWNED BY "o""dd=,"');
run('SET LOCAL ROLE "o""dd=,"; SELECT lo_create(20)');
run_on($dropper, 'COMMIT');
same('an object that overtakes DROP OWNED remains on all nodes', 'SELECT lo_get(20)');

foreach my $call ('lo_create(0)', q{lo_put(1, 0, 'x')}, 'lo_unlink(1)')
{
	like(run_on($client{$follower}, "SELECT $call"), qr/^25006/, "a follower refuses $call");
}
is(send_create($cluster->client($follower, user => 'app'), 21)->answer->{error}{C},
	'25006', 'a follower refuses to create a large object by the fast-path protocol');

# --- tables that are written without the executor ---

foreach my $table ('small', 'big')
{
	my $write = "SELECT uncaptured_write('$table'";

	same(
		"$table table: rows that C code inserts are replicated",
		"$write, NULL, -i, 'new') FROM generate_series(1, 9) i");
	same(
		"$table table: updates and deletions by C code are replicated",
		"$write, ctid, nullif(id, -2), 'changed') FROM $table WHERE id IN (-1, -2)");
	same(
		"$table table: writes by C code mix with others, savepoints and DDL",
		'BEGIN',
		'SAVEPOINT s',
		"INSERT INTO $table VALUES (-20)",
		'ROLLBACK TO s',
		"$write, NULL, -20, 'hidden by no undone row')",
		"ALTER TABLE $table ALTER note TYPE text USING note || '!'",
		"INSERT INTO $table VALUES (-21)",
		"$write, ctid, id, 'after the rewrite') FROM $table WHERE id IN (-3, -21)",
		'SAVEPOINT t',
		"COMMENT ON TABLE $table IS 'undone'",
		"$write, NULL, -22, 'undone')",
		'ROLLBACK TO t',
		"CLUSTER $table USING ${table}_pkey",
		"$write, ctid, NULL, NULL) FROM $table WHERE id = -20",
		'COMMIT');
}
same(
	'writes by C code are replicated within a statement that also executes DDL',
	q{CREATE FUNCTION meddle(id int) RETURNS text LANGUAGE plpgsql AS $$BEGIN
		PERFORM uncaptured_write('small', NULL, id + 100, 'inner');
		COMMENT ON FUNCTION meddle IS 'cut';
		IF id < 3 THEN INSERT INTO small VALUES (id + 200); END IF;
		RETURN 'outer';
	END$$},
	'INSERT INTO small SELECT i, meddle(i) FROM generate_series(1, 4) i');
same(
	'writes by C code are replicated after TRUNCATE',
	'BEGIN',
	'INSERT INTO small VALUES (50)',
	'TRUNCATE small',
	q{SELECT uncaptured_write('small', NULL, 51, NULL)}, 'COMMIT');
like(run_on($client{$follower}, q{SELECT uncaptured_write('small', NULL, 52, NULL)}),
	qr/^25006/, 'a follower does not commit a write by C code');

my $work = q{SELECT in_worker('INSERT INTO small VALUES (%d); SELECT lo_from_bytea(%1$d, ''w'')')};
$client{$follower}->value(sprintf $work, 61);
same('a background worker writes like a session', sprintf $work, 60);
is(value('SELECT array_agg(id ORDER BY id) FROM small'),
	'{51,60}', 'a write without the executor takes effect only if it is made on the leader');

end_unless_extra();

# --- catalogs ---

my $comment = q{SELECT obj_description('small'::regclass)};
my $rename =
  q{UPDATE pg_attribute SET attname = 'remark' WHERE attrelid = 'big'::regclass AND attnum = 2};
like(run_on($client{$follower}, "BEGIN READ WRITE; $rename; COMMIT"),
	qr/^25006/, 'a follower refuses UPDATE of a catalog');
run_on($client{$follower}, 'ROLLBACK');
same('the leader replicates an UPDATE of a catalog', $rename);
is($client{$follower}->value('SELECT count(remark) > 0 FROM big'),
	't', 'the caches of a follower notice a direct update of a catalog');
same(
	'a write of a catalog by C code is replicated',
	q{COMMENT ON TABLE small IS 'gone'},
	q{SELECT uncaptured_write('pg_description', ctid, NULL, NULL) FROM pg_description
		WHERE objoid = 'small'::regclass AND classoid = 'pg_class'::regclass});
is($client{$follower}->value($comment),
	undef, 'a direct change of a catalog removes a comment on a follower');
same(
	'the import of collations is replicated',
	'CREATE SCHEMA c',
	q{SELECT pg_import_system_collations('c')});
is($cluster->differences($leader), '', 'the catalogs are equal');
same('imported collations can be dropped', 'DROP SCHEMA c CASCADE');
same(
	'what is local by nature is possible',
	q{SELECT pg_replication_origin_create('origin')},
	'VACUUM ANALYZE small',
	'VACUUM FULL small',
	'REINDEX TABLE CONCURRENTLY small',
	'DELETE FROM pg_statistic WHERE starelid = 0',
	'SET search_path = pg_temp; SELECT current_schema(); RESET search_path',
	'CREATE TEMP TABLE t (id int) ON COMMIT DROP; INSERT INTO t VALUES (1)',
	'EXPLAIN ANALYZE CREATE TEMP TABLE t AS SELECT 1',
	'DISCARD TEMP');

# --- one node alone, and its repair ---

is( run_on(
		$client{$follower},
		'BEGIN',
		'SET LOCAL raft_pg.local_writes = on',
		q{SELECT lo_unlink(1), lo_from_bytea(30, 'own'), lo_put(2, 0, 'own')},
		'SET LOCAL raft_pg.local_writes = off',
		'COMMIT'),
	'',
	'raft_pg.local_writes allows writes of large objects, even on a follower');
isnt(state_of($follower), state_of($leader), 'a local write of a large object stays on its node');
value('GRANT SELECT ON LARGE OBJECT 3 TO "o""dd=,"');
$client{$follower}->value('SELECT raft_repair()');
same('a snapshot contains the objects with their owners, privileges and comments');
same(
	'what a transaction writes before it sets raft_pg.local_writes is replicated',
	'BEGIN',
	q{SELECT lo_put(3, 0, 'before')},
	'SET LOCAL raft_pg.local_writes = on', 'COMMIT');

run('BEGIN',
	q{DELETE FROM pg_trigger WHERE tgrelid = 'doc'::regclass AND tgisinternal},
	q{UPDATE pg_class SET relpages = relpages WHERE oid = 'doc'::regclass}, 'COMMIT');
like(run($_), qr/^55000 cannot replicate writes/, "without capture triggers, $_ fails")
  foreach 'INSERT INTO doc VALUES (1)', 'TRUNCATE doc';

# --- a new leader ---

my $removed = value('SELECT max(lo_create(0)) FROM generate_series(1, 200)');
same('a removed large object is gone from all nodes', "SELECT lo_unlink($removed)");
my $waiting = $cluster->client($follower, user => 'app');
my $applier = $client{$follower}
  ->value(q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'});
kill 'STOP', $applier;
run('SELECT lo_create(40)');
lead($follower);
send_create($waiting, 40);
$cluster->eventually('on a new leader, a call waits at the write fence',
	sub { value(q{SELECT count(*) FROM pg_stat_raft_sessions WHERE waiting_for ~ 'fence'}) });
kill 'CONT', $applier;
is($waiting->answer->{error}{C},
	'23505',
	'a call that has waited at the write fence finds the large objects of the former leader');
is(send_create($waiting, 41)->answer->{error},
	undef, 'a session creates a large object after its wait at the write fence');
cmp_ok(value('SELECT lo_create(0)'),
	'>', $removed, 'a new leader does not reuse the OID of a removed large object');
same('a former leader gets the large objects of the new one');

done_testing();
