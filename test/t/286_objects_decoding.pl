# With wal_level = logical, logical decoding gives the same events on every node, and they are those
# of a plain server.  Where the manual makes an exception, the rows are still the same.
#
# The long form has more rows in its largest transaction.

use strict;
use warnings;

use IPC::Run;
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use Test::More;

my $cluster = RaftDatabases->new(
	database       => 'postgres',
	reuse_sessions => 0,
	spares         => ['plain'],
	settings       => {
		'wal_level'                => 'logical',
		'autovacuum'               => 'off',
		'raft_pg.election_timeout' => '3s',
		'raft_pg.max_command_size' => '64kB' });
my $leader = $cluster->start;
my ($follower, $other) = $cluster->others($leader);
my @servers = ($cluster->names, 'plain');
$cluster->set_apply;
my %readers;    # the sessions of events()
$cluster->node('plain')->append_conf('postgresql.conf', "raft_pg.databases = ''");
$cluster->configure(['plain'], node => '', members => '');
$cluster->node('plain')->start;

sub run
{
	my ($name, $sql, $user) = @_;
	return $cluster->node($name)
	  ->safe_psql('postgres', $sql, extra_params => [ $user ? ('-U', $user) : () ]);
}

# Executes SQL in the group and on the plain server.
sub both
{
	run($_, @_) foreach $leader, 'plain';
	return;
}

# What test_decoding has shown since the last call, and pgoutput without its positions, times and
# OIDs.  The latter describes a table again whenever its cache is invalidated.
sub events
{
	my ($name) = @_;

	$readers{$name} = $cluster->client($name) if !$readers{$name} || $readers{$name}->is_answered;
	my $reader = $readers{$name} or die "$name: $RaftClient::error";

	$reader->value('SELECT raft_barrier()') if $name ne 'plain';
	$reader->value($_)
	  foreach 'SET LOCAL raft_pg.local_writes = on; SELECT pg_current_xact_id()', 'CHECKPOINT';
	return join "\n", map { $reader->value($_) // () } q{
		SELECT string_agg(CASE WHEN length(data) > 200 THEN left(data, 100) || md5(data)
							   ELSE data END, chr(10))
			FROM pg_logical_slot_get_changes('text', NULL, NULL, 'include-xids', 'off',
											 'skip-empty-xacts', 'on')}, q{
		SELECT string_agg(kind || CASE kind WHEN 'M' THEN left(md5(substr(data, 11)), 4)
											WHEN 'T' THEN encode(substr(data, 2, 5), 'hex')
											WHEN 'B' THEN '' WHEN 'C' THEN ''
											ELSE left(md5(substr(data, 6)), 4) END, ' ')
			FROM pg_logical_slot_get_binary_changes('binary', NULL, NULL, 'proto_version', '1',
					'publication_names', 'everything', 'messages', 'on'),
				chr(get_byte(data, 0)) kind
			WHERE kind NOT IN ('R', 'Y')};
}

# A test: all servers show the same events for this SQL, and there are some.
sub same
{
	my ($name, $sql) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	both($sql, 'app');
	my $wanted = [ split /\n/, events('plain') ];
	die "no events: $name" if !@$wanted;
	return is_deeply({ map { $_ => [ split /\n/, events($_) ] } $cluster->names },
		{ map { $_ => $wanted } $cluster->names }, $name);
}

# Executes SQL for which followers have other events than the leader, and returns theirs.
sub on_followers
{
	both($_[0], 'app');
	my %events = map { $_ => events($_) } @servers;
	return $events{$follower} eq $events{$other} ? $events{$follower} =~ s/\nCOMMIT\n.*//sr : '';
}

both(
	q{CREATE ROLE app LOGIN; GRANT CREATE ON SCHEMA public TO app;
	CREATE PUBLICATION everything FOR ALL TABLES WITH (publish_via_partition_root)});
both(
	q{CREATE TABLE person (id int PRIMARY KEY, email text UNIQUE, note text);
	ALTER TABLE person ALTER note SET STORAGE EXTERNAL;
	CREATE TABLE purchase (id serial PRIMARY KEY,
		buyer int REFERENCES person ON UPDATE CASCADE ON DELETE CASCADE);
	CREATE TABLE outbox (id int PRIMARY KEY, event text);
	CREATE TABLE seat (place int PRIMARY KEY DEFERRABLE, guest text);
	CREATE TABLE loose (a int, b text);
	ALTER TABLE seat REPLICA IDENTITY FULL;
	ALTER TABLE loose REPLICA IDENTITY FULL;
	CREATE TABLE part (id int PRIMARY KEY, word text) PARTITION BY RANGE (id);
	CREATE TABLE low PARTITION OF part FOR VALUES FROM (0) TO (100);
	CREATE TABLE high PARTITION OF part FOR VALUES FROM (100) TO (MAXVALUE);
	CREATE TABLE price (id int PRIMARY KEY, is_current bool);
	CREATE FUNCTION retire() RETURNS trigger LANGUAGE plpgsql AS
		'BEGIN UPDATE price SET is_current = false WHERE is_current; RETURN NEW; END';
	CREATE TRIGGER retire BEFORE INSERT ON price FOR EACH ROW EXECUTE FUNCTION retire()}, 'app');
$cluster->catch_up;
run($_,
	q{SET raft_pg.backup_tool = on;    -- for slots of each server
	SELECT pg_create_logical_replication_slot('text', 'test_decoding');
	SELECT pg_create_logical_replication_slot('binary', 'pgoutput')}) foreach @servers;

# --- the same events ---

same(
	'all nodes decode both forms of an outbox, and tables in their order', q{
	BEGIN;
	INSERT INTO person VALUES (1, 'a'), (2, 'b');
	INSERT INTO outbox VALUES (1, 'first');
	INSERT INTO purchase (buyer) VALUES (1), (2);
	DELETE FROM outbox;
	SELECT pg_logical_emit_message(true, 'outbox', 'second');
	INSERT INTO person VALUES (3, 'c');
	COMMIT;
	SELECT pg_logical_emit_message(true, 'alone', 'third'::bytea)});

same(
	'no node decodes what a savepoint or a rollback undoes', q{
	BEGIN;
	SAVEPOINT s; INSERT INTO outbox VALUES (1, 'undone'); TRUNCATE loose;
	SELECT pg_logical_emit_message(true, 'outbox', 'undone'); ROLLBACK TO s;
	INSERT INTO outbox VALUES (1, 'kept'); SELECT pg_logical_emit_message(true, 'outbox', 'kept');
	RELEASE s; SAVEPOINT t; DELETE FROM outbox; ROLLBACK TO t; UPDATE outbox SET event = 'new';
	COMMIT;
	BEGIN; SELECT pg_logical_emit_message(true, 'outbox', 'undone'); ROLLBACK});

same(
	'all nodes decode updates as such, also of keys, of nothing, and several of one row', q{
	UPDATE person SET email = 'd' WHERE id = 1;
	UPDATE person SET id = 10 WHERE id = 1;
	UPDATE person SET note = note WHERE id = 2;
	BEGIN;
	UPDATE person SET email = 'swap' WHERE id = 2; UPDATE person SET email = 'b' WHERE id = 3;
	UPDATE person SET email = 'c' WHERE id = 2;
	UPDATE person SET note = 'one' WHERE id = 2; UPDATE person SET note = 'two' WHERE id = 2;
	INSERT INTO person VALUES (3, 'e'), (4, 'f') ON CONFLICT (id) DO UPDATE SET note = 'upsert';
	MERGE INTO person p USING (VALUES (4)) v(id) ON p.id = v.id WHEN MATCHED THEN DELETE;
	COMMIT});

same(
	'all nodes decode the changes of a table with a deferrable key, and of one without a key', q{
	INSERT INTO seat VALUES (1, 'x'), (2, 'y');
	UPDATE seat SET place = 3 - place;
	BEGIN;
	INSERT INTO loose VALUES (1, 'a'), (1, 'a'), (2, 'b'), (3, 'c');
	UPDATE loose SET a = a + 1; UPDATE loose SET b = b; UPDATE loose SET a = a + 1 WHERE a = 3;
	COMMIT;
	WITH gone AS (DELETE FROM loose WHERE b = 'c') DELETE FROM loose WHERE b <> 'c'});

same(
	'all nodes decode changed and unchanged values in TOAST', q{
	BEGIN;
	INSERT INTO person VALUES (5, 'g', repeat('long', 5000));
	UPDATE person SET email = 'h' WHERE id = 5;
	UPDATE person SET note = note || 'er' WHERE id = 5;
	COMMIT;
	UPDATE person SET id = 6 WHERE id = 5});

same(
	'all nodes decode partitions, COPY, and a trigger that writes its own table', qq{
	COPY part FROM STDIN;\n1\ta\n101\tb\n2\tc\n102\td\n\\.
	UPDATE part SET id = id + 110 WHERE id = 1;
	INSERT INTO price VALUES (1, true), (2, true), (3, true)});

same(
	'all nodes decode TRUNCATE as one event, in its place', q{
	BEGIN;
	INSERT INTO outbox VALUES (3, 'before');
	TRUNCATE person RESTART IDENTITY CASCADE;
	INSERT INTO person VALUES (1, 'a'); UPDATE person SET email = 'b';
	TRUNCATE part, seat;
	COMMIT;
	TRUNCATE low});

my $last = $ENV{RAFT_LONG} ? 6000 : 2000;
same(
	'all nodes decode a transaction in chunks', qq{
	BEGIN;
	INSERT INTO person SELECT i, md5(i::text) FROM generate_series(100, $last) i;
	SELECT pg_logical_emit_message(true, 'large', repeat('m', 300000));
	UPDATE person SET email = email || 'x' WHERE id >= 100;
	DELETE FROM person WHERE id > 200;
	COMMIT});

same(
	'all nodes decode the rows around a new table, a new column and a rewrite', q{
	CREATE TABLE fresh AS SELECT 1 AS id;
	BEGIN;
	ALTER TABLE outbox ADD size int NOT NULL DEFAULT 0;
	INSERT INTO outbox VALUES (4, 'new', 1); DELETE FROM outbox WHERE id = 4;
	COMMIT;
	ALTER TABLE outbox ALTER size TYPE bigint;
	UPDATE outbox SET size = 2 WHERE id = 1});

same(
	'all nodes decode other replica identities, SET NULL, and what AFTER triggers write', q{
	CREATE TABLE tag (name text PRIMARY KEY, code int NOT NULL UNIQUE, body text,
		owner int REFERENCES person ON DELETE SET NULL);
	ALTER TABLE tag ALTER body SET STORAGE EXTERNAL, ALTER name SET STORAGE EXTERNAL,
		REPLICA IDENTITY USING INDEX tag_code_key;
	CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS
		'BEGIN INSERT INTO loose VALUES (OLD.code, TG_OP); RETURN NULL; END';
	CREATE TRIGGER audit AFTER UPDATE OR DELETE ON tag FOR EACH ROW EXECUTE FUNCTION audit();
	INSERT INTO tag VALUES ('a', 1, repeat('long', 3000), 100), (repeat('key', 800), 2, NULL, 100);
	UPDATE tag SET code = 3 WHERE code = 1;
	DELETE FROM person WHERE id = 100;
	ALTER TABLE tag REPLICA IDENTITY FULL;
	UPDATE tag SET owner = 101 WHERE code = 2; DELETE FROM tag WHERE code = 3});

both(q{ALTER PUBLICATION everything SET (publish = 'update')});
same('all nodes obey a change of the publication',
	q{INSERT INTO loose VALUES (7); UPDATE loose SET a = 8 WHERE a = 7});
both(q{ALTER PUBLICATION everything SET (publish = 'insert, update, delete, truncate')});

# --- exceptions ---

is( on_followers(
		q{BEGIN; INSERT INTO fresh VALUES (1), (NULL); TRUNCATE fresh;
		INSERT INTO fresh VALUES (2); TRUNCATE fresh; INSERT INTO fresh VALUES (3); COMMIT}),
	join("\n",
		'BEGIN',
		('table public.fresh: TRUNCATE: (no-flags)') x 2,
		'table public.fresh: INSERT: id[integer]:3'),
	'rows that the same transaction truncates are left out');
is( on_followers(
		q{BEGIN; INSERT INTO outbox VALUES (5, NULL); UPDATE outbox SET event = 'e' WHERE id = 5;
		ALTER TABLE outbox ALTER event SET NOT NULL; COMMIT}),
	"BEGIN\ntable public.outbox: INSERT: id[integer]:5 event[text]:'e' size[bigint]:0",
	'before a new constraint, only the net effect is sent');
is( on_followers(
		q{BEGIN; INSERT INTO fresh VALUES (4); ALTER TABLE fresh ALTER id TYPE bigint; COMMIT}),
	join("\n",
		'BEGIN',
		'table public.fresh: TRUNCATE: (no-flags)',
		map { "table public.fresh: INSERT: id[bigint]:$_" } 3, 4),
	'a table that is written and rewritten is replaced');
is( on_followers(
		q{
		CREATE FUNCTION revive(id int) RETURNS bool LANGUAGE sql
			AS 'INSERT INTO outbox VALUES (id, ''again''); SELECT false';
		CREATE TRIGGER early AFTER DELETE ON outbox FOR EACH ROW WHEN (revive(OLD.id))
			EXECUTE FUNCTION retire();
		DELETE FROM outbox WHERE id = 5}) =~ s/: id.*//gr,
	"BEGIN\ntable public.outbox: DELETE\ntable public.outbox: INSERT",
	'a function that writes between a row and its note does not stop followers');

is( on_followers(q{BEGIN; INSERT INTO fresh VALUES (5); ALTER TABLE fresh RENAME id TO n; COMMIT}),
	"BEGIN\ntable public.fresh: INSERT: n[bigint]:5",
	'rows appear under the final definition of their table');

# --- rows that no index finds ---

both(
	q{CREATE TABLE pair (kept text[], changed text[]); ALTER TABLE pair REPLICA IDENTITY FULL;
	INSERT INTO pair VALUES ('{first}', '{a}'), ('{second}', '{b}'), ('{third}', '{c}')}, 'app');
$cluster->catch_up;
$cluster->locally($follower, q{UPDATE pair SET kept = kept WHERE kept = '{first}'});
run($leader,
	q{BEGIN; UPDATE pair SET changed = ARRAY[repeat('n', 500)]; CREATE INDEX ON pair (kept); COMMIT},
	'app');
$cluster->becomes(
	[$follower],
	q{SELECT string_agg(kept[1], ' ' ORDER BY kept) FROM pair WHERE changed[1] ~ '^n'},
	'first second third',
	'a net effect among events keeps unchanged values, in whatever order the rows are');

end_unless_extra();

# --- concurrent transactions ---

$cluster->catch_up;
events($_) foreach $cluster->names;

# Followers find many entries at once, and the leader many commits.
my $script = PostgreSQL::Test::Utils::tempdir . '/script';
append_to_file($script,
	'INSERT INTO person VALUES (-1 - (random() * 20)::int) ON CONFLICT (id) DO UPDATE SET note = random();'
	  . 'DELETE FROM person WHERE id = (SELECT -1 - (random() * 20)::int)'
	  . "\n");
$cluster->node($follower)->stop;
run_log(
	[ qw(pgbench -n -c 6 -t 40 -U app -f), $script, $cluster->node($leader)->connstr('postgres') ]);
$cluster->start_again($follower);
$cluster->catch_up;
my $concurrent = events($leader);
cmp_ok(scalar(() = $concurrent =~ /^COMMIT/mg), '>=', 240,
	'concurrent transactions have committed');
ok(events($_) eq $concurrent,
	'concurrent transactions have the same bounds and order on a follower')
  foreach $follower, $other;

# The leader crashes among commits, some of which its applier must then repeat.
run($_, 'CHECKPOINT') foreach $cluster->names;    # for the positions of the slots
my $position = $cluster->state($leader)->{commit_index};
my $load     = IPC::Run::start(
	[ qw(pgbench -n -c 6 -T 600 -U app -f), $script, $cluster->node($leader)->connstr('postgres') ],
	'&>',
	\my $output);
$cluster->wait_until('commits', sub { $cluster->state($leader)->{commit_index} > $position + 100 });
$cluster->crash($leader);
$load->finish;
$cluster->start_again($leader);
$cluster->make_leader($leader);
$cluster->catch_up;
$concurrent = events($leader);
ok( events($_) eq $concurrent && $concurrent ne '',
	'concurrent transactions have the same bounds and order after a crash of the leader among them'
) foreach $follower, $other;

# --- keys that a follower has yet to build ---

both(
	q{CREATE TABLE twins AS SELECT i / 2 AS n FROM generate_series(0, 99) i;
	ALTER TABLE twins REPLICA IDENTITY FULL;
	BEGIN;
	DELETE FROM twins t USING twins o WHERE t.n = o.n AND t.ctid > o.ctid;
	CREATE UNIQUE INDEX ON twins (n);
	COMMIT}, 'app');
$cluster->becomes([$follower], 'SELECT count(*) FROM twins',
	50, 'a new key is not built before its duplicates are gone');

# With a page for each row, 25 scans are too many, and followers leave an index to the builder.
run($leader, q{CREATE TABLE wide (id int, n int, filler text) WITH (fillfactor = 10);
	ALTER TABLE wide REPLICA IDENTITY FULL;
	INSERT INTO wide SELECT i, 0, repeat('f', 500) FROM generate_series(1, 4200) i;
	CREATE TABLE archive (LIKE wide)}, 'app');

# Executes SQL that changes 100 rows of that table, and returns how many scans they cost a follower.
# It gets all transactions at once.
sub scans
{
	my ($sql) = @_;
	my $counts = q{SELECT n_tup_upd + n_tup_del || ' ' || seq_scan FROM pg_stat_user_tables
		WHERE relname = 'wide'};
	my ($rows, $scans) = split / /, $cluster->value($follower, $counts);
	my @now;

	$cluster->node($follower)->stop;
	run($leader, $sql, 'app');
	$cluster->start_again($follower);
	$cluster->wait_until(
		'the counts',
		sub {
			$cluster->propose($leader, 'wake up');    # an idle applier reports them late
			@now = split / /, $cluster->value($follower, $counts);
			return $now[0] == $rows + 100;
		});
	return $now[1] - $scans;
}

$cluster->catch_up;
cmp_ok(
	scans(q{WITH d AS (DELETE FROM wide WHERE id > 4100 RETURNING *) INSERT INTO archive TABLE d}),
	'<', 5, 'deletions between other events do not cost a scan each');
cmp_ok(
	scans(
		q{ALTER TABLE wide ADD PRIMARY KEY (id);
		DO $$ BEGIN FOR i IN REVERSE 100..1 LOOP UPDATE wide SET id = -id WHERE id = i; END LOOP; END $$}
	),
	'<',
	50,
	'updates do not cost a scan each while a follower has yet to build the key');
is(scalar(() = events($follower) =~ /wide: UPDATE/g),
	100, 'updates of a key are decoded as updates on a follower');
events($leader);

# --- deletions keep their old keys ---

run($leader,
	q{DROP TABLE archive; CREATE TABLE archive WITH (fillfactor = 10) AS TABLE wide}, 'app');
$cluster->catch_up;
events($follower);
$cluster->node($follower)->stop;
run($leader, 'ALTER TABLE archive ADD PRIMARY KEY (id); DELETE FROM archive WHERE id = 200', 'app');
$cluster->start_again($follower);
$cluster->catch_up;
like(
	events($follower),
	qr/archive: DELETE: id\[integer\]:200\nCOMMIT\nB D\w+ C\z/,
	'a deletion has its key, although the follower had yet to build that');

foreach my $case (
	[ 'FULL',    'ALTER TABLE rekeyed ADD PRIMARY KEY (id), REPLICA IDENTITY DEFAULT' ],
	[ 'DEFAULT', 'ALTER TABLE rekeyed REPLICA IDENTITY NOTHING' ],
	[ 'DEFAULT', 'ALTER TABLE rekeyed DROP CONSTRAINT rekeyed_pkey' ])
{
	my ($before, $change) = @$case;
	my $key = $before eq 'FULL' ? '' : 'PRIMARY KEY';

	both(
		qq{DROP TABLE IF EXISTS rekeyed; CREATE TABLE rekeyed (id int $key);
		ALTER TABLE rekeyed REPLICA IDENTITY $before; INSERT INTO rekeyed VALUES (1), (2)}, 'app');
	$cluster->catch_up;
	events($_) foreach @servers;
	is( on_followers(
			"BEGIN; DELETE FROM rekeyed WHERE id = 1; UPDATE rekeyed SET id = 3; $change; COMMIT"),
		"BEGIN\ntable public.rekeyed: TRUNCATE: (no-flags)\ntable public.rekeyed: INSERT: id[integer]:3",
		"a table is replaced if its deletions would not have keys after $change");
}
both('ALTER TABLE rekeyed ADD PRIMARY KEY (id)', 'app');
same(
	'other DDL after a deletion does not replace the table',
	'BEGIN; DELETE FROM rekeyed; ALTER TABLE rekeyed SET (fillfactor = 90), ALTER id SET DEFAULT 1; COMMIT'
);

both(
	q{CREATE TABLE keyed (id varchar(10) NOT NULL, n int) PARTITION BY LIST (n);
	CREATE TABLE keyed_all PARTITION OF keyed DEFAULT;
	INSERT INTO keyed SELECT i, i FROM generate_series(1, 9) i}, 'app');
same(
	'deletions have the keys of an index that the same transaction creates', q{
	BEGIN;
	ALTER TABLE keyed ADD PRIMARY KEY (id, n);
	DELETE FROM keyed WHERE n = 1; UPDATE keyed SET id = 'two' WHERE n = 2;
	COMMIT});
like(
	on_followers(
		q{BEGIN; DELETE FROM keyed WHERE n = 3; REINDEX TABLE keyed_all;
		ALTER TABLE keyed ALTER id TYPE text; COMMIT}),
	qr/\ABEGIN\ntable public.keyed_all: DELETE: id\[text\]:'3' n\[integer\]:3\z/,
	"a deletion has its key if the key's type changes without a rewrite");
is(run($follower, q{SET enable_seqscan = off; SELECT n FROM keyed WHERE id = 'two'}),
	2, 'the index of a key whose type has changed is built afterwards');
like(
	on_followers(
		q{BEGIN; SAVEPOINT s; DELETE FROM keyed; ROLLBACK TO s; INSERT INTO keyed VALUES ('a', 10);
		ALTER TABLE keyed DROP CONSTRAINT keyed_pkey; COMMIT}),
	qr/\ABEGIN\n[^\n]*INSERT[^\n]*\z/,
	'a deletion that is rolled back does not replace the table');

SKIP:
{
	skip 'NOT NULL NOT VALID needs PostgreSQL 18', 1 if $cluster->node($leader)->pg_version < 18;
	run($leader, q{CREATE TABLE filled (id int UNIQUE, word text);
		ALTER TABLE filled REPLICA IDENTITY FULL;
		INSERT INTO filled VALUES (NULL, 'a'), (NULL, 'b'), (NULL, 'c');
		ALTER TABLE filled ADD CONSTRAINT is_there NOT NULL id NOT VALID;
		BEGIN;
		UPDATE filled SET id = 2 WHERE word = 'b'; UPDATE filled SET id = 1 WHERE word = 'a';
		UPDATE filled SET id = 3 WHERE word = 'c';
		ALTER TABLE filled VALIDATE CONSTRAINT is_there;
		COMMIT}, 'app');
	$cluster->becomes([$follower], q{SELECT string_agg(id || word, ' ' ORDER BY id) FROM filled},
		'1a 2b 3c', 'a column is no key in the transaction that validates its NOT NULL');
}
$cluster->catch_up;
events($_) foreach $leader, $follower;

# --- messages ---

run($leader, q{SELECT pg_logical_emit_message(false, 'local', 'heartbeat')}, 'app');
like(events($leader), qr/heartbeat/, 'the leader decodes its message that is not transactional');
is(events($follower), '', 'a follower decodes no message that is not transactional');
my $emit = q{SELECT pg_logical_emit_message(true, 'outbox', 'refused')};
is($cluster->client($follower, user => 'app')->query($emit)->{error}{C},
	'25006', 'a follower refuses a transactional message');
run($leader,
	q{SELECT format('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC', oid::regprocedure) FROM pg_proc
		WHERE proname = 'pg_logical_emit_message' \gexec});
is($cluster->client($leader, user => 'app')->query($_)->{error}{C},
	'42501', 'a logical message needs the privilege on the built-in function')
  foreach $emit, q{SELECT raft.emit_text(true, 'outbox', 'refused', false)};

# --- snapshots ---

# A long error of a command goes into a TOAST table of raft_pg, and most tables here have none.
run($leader, q{CREATE FUNCTION fail(bigint, bytea) RETURNS void LANGUAGE plpgsql AS
		$$BEGIN RAISE '%', (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 120) i); END$$;
	DROP TABLE person, outbox, seat, loose, part, tag, pair, wide, archive CASCADE;
	SELECT raft_set_apply('fail(bigint, bytea)'::regprocedure); SELECT raft_propose_async('x'::text)});
$cluster->catch_up;
events($follower);
run($follower, 'SELECT raft_repair()');
$cluster->becomes([$follower], 'SELECT (index > 1)::int FROM raft.installed',
	1, 'a follower installs a snapshot');
like(
	events($follower),
	qr/\ABEGIN\ntable [^\n]*: TRUNCATE[^\n]*\n(table public[^\n]*INSERT[^\n]*\n)+COMMIT/,
	'a snapshot is decoded as one TRUNCATE and then the rows, without the tables of raft_pg');

# --- members with different levels ---

$cluster->node($other)->stop;
PostgreSQL::Test::Utils::system_or_bail('rm', '-r',
	glob $cluster->node($other)->data_dir . '/pg_replslot/*');
$cluster->node($other)->append_conf('postgresql.conf', 'wal_level = replica');
$cluster->start_again($other);
run($leader, "BEGIN; $emit; UPDATE price SET id = -id; TRUNCATE fresh; COMMIT");
$cluster->catch_up;
is(run($leader, q{SELECT node FROM raft_check() WHERE object = 'wal_level'}),
	$other, 'raft_check() reports a member with another wal_level');
$cluster->make_leader($other);
events($follower);
$cluster->on_leader('TRUNCATE price');
like(
	events($follower),
	qr/price: TRUNCATE/,
	'followers decode the net effect while a node without logical WAL leads');
like(
	slurp_file($cluster->node($follower)->logfile),
	qr/WARNING: .*shows only the net effect/,
	'a follower warns that a leader without logical WAL sends only the net effect');

is($cluster->differences($other), '', 'all nodes have the same rows and definitions');

done_testing();
