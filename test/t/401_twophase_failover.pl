# Prepared transactions survive a failover as they survive a restart: every leader lists them,
# protects what they have locked, and decides them exactly once.

use strict;
use warnings;

use RaftCatalogs;
use RaftDatabases;
use RaftExtra;
use RaftShorthand qw(everywhere log_of);
use Test::More;

# The leader must change only when the script says so.
my $room    = 40;
my $cluster = RaftDatabases->new(
	settings => { max_prepared_transactions => $room, 'raft_pg.election_timeout' => '3s' });
my $leader = $cluster->start;
my ($joe, $admin);

sub session { return $cluster->client($leader, user => 'joe', @_); }

# Opens the two sessions on the leader of these nodes.
sub reconnect
{
	$cluster->settle(@_);
	$leader = $cluster->leader;
	($joe, $admin) = (session(), $cluster->client($leader));
	return;
}

# Returns the SQLSTATE of the first statement that fails, or "".
sub code
{
	my ($client, @statements) = @_;
	return substr $client->errors(@statements, 'ROLLBACK'), 0, 5;
}

sub prepare
{
	my ($gid, $sql, $client) = @_;
	return ($client // $joe)->run("BEGIN; $sql", "PREPARE TRANSACTION '$gid'");
}

sub commit
{
	return $admin->errors(map { "COMMIT PREPARED '$_'" } @_);
}

# Two tests: a statement has to wait for a lock; it commits.
sub waits
{
	my ($sql, $name) = @_;
	return is(code($joe, "BEGIN; SET LOCAL lock_timeout = 5; $sql"), '55P03', $name);
}

sub passes
{
	my ($sql, $name) = @_;
	return is($joe->errors("SET LOCAL lock_timeout = '20s'; $sql"), '', $name);
}

# Sends a statement, and returns the session once that waits for a lock.
sub blocked
{
	my ($sql, $client) = @_;
	my $pid = ($client //= session())->value('SELECT pg_backend_pid()');

	$client->send_query($sql);
	$cluster->wait_until("\"$sql\" to wait",
		sub { $admin->value("SELECT cardinality(pg_blocking_pids($pid))") });
	return $client;
}

# Executes a statement in each session, all at once, and returns the sorted outcomes.
sub race
{
	my ($clients, @statements) = @_;

	$clients->[$_]->send_query($statements[$_]) foreach 0 .. $#statements;
	return join ' ',
	  sort map { RaftClient::code_of($clients->[$_]->answer) || 'ok' } 0 .. $#statements;
}

my $list =
  q{SELECT coalesce(string_agg(concat_ws(' ', gid, owner, prepared), ', ' ORDER BY gid), '')
	FROM pg_prepared_xacts WHERE database = current_database()};
my $serializable = 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE';

$cluster->define(
	q{CREATE ROLE joe LOGIN; CREATE ROLE ann LOGIN; CREATE ROLE leaver; CREATE ROLE maiden;
	GRANT CREATE ON SCHEMA public TO joe; GRANT CREATE ON DATABASE app TO joe});
reconnect();
$joe->run(
	join '',
	map {
		"CREATE TABLE $_ (id int PRIMARY KEY, v int); INSERT INTO $_ SELECT generate_series(1, 200), 0;"
	} qw(item parent seat shared mutex coded upserted skipped duty report altered emptied granted twice
	  passing regranted counted)
);
$joe->run(
	q{CREATE TABLE child (id int REFERENCES parent); CREATE TABLE ticket (id int REFERENCES seat);
	ALTER TABLE coded ADD code int UNIQUE;
	CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
	CREATE TRIGGER skip BEFORE DELETE ON skipped FOR EACH ROW EXECUTE FUNCTION skip();
	CREATE TABLE token AS SELECT 1 AS v FROM generate_series(1, 4);
	CREATE TABLE job (id int, state int, v int, PRIMARY KEY (id, state)) PARTITION BY LIST (state);
	CREATE TABLE job0 PARTITION OF job FOR VALUES IN (0); CREATE TABLE job1 PARTITION OF job DEFAULT;
	INSERT INTO job SELECT generate_series(1, 200), 0, 0;
	CREATE TABLE bulk (id serial PRIMARY KEY, body text); CREATE UNLOGGED TABLE cache (id int);
	CREATE SEQUENCE lowered START 5000; CREATE SEQUENCE restarted START 5000;
	CREATE SEQUENCE unrestarted START 5000; ALTER TABLE emptied ADD number serial;
	CREATE TABLE reloaded AS SELECT 1 AS id; ALTER TABLE reloaded ADD number serial;
	CREATE SCHEMA home; GRANT SELECT ON regranted TO ann; GRANT USAGE ON SCHEMA home TO ann;
	CREATE TYPE pair AS (a int, b text); CREATE TYPE mood AS ENUM ('sad');
	CREATE TABLE typed AS SELECT '(1,x)'::pair, 'sad'::mood, 0 AS v;
	CREATE TABLE dropped (p pair DEFAULT '(1,x)'); SELECT lo_from_bytea(7001, 'old')});

# --- refusals ---

my $write = 'INSERT INTO item VALUES (0, 0)';
my $main  = $cluster->client($leader, dbname => 'postgres');

prepare('empty', '');
prepare('elsewhere', '', $main);
foreach (
	[ 'a temporary table',         'CREATE TEMP TABLE scratch ()' ],
	[ 'NOTIFY',                    'NOTIFY news' ],
	[ 'an exported snapshot',      'SELECT pg_export_snapshot()' ],
	[ 'a cursor WITH HOLD',        'DECLARE c CURSOR WITH HOLD FOR SELECT 1' ],
	[ 'a rebuilt mapped catalog',  'REINDEX INDEX pg_type_oid_index' ],
	[ 'a locked catalog',          'LOCK pg_description' ],
	[ 'a locked table of raft_pg', 'REINDEX TABLE raft.requests' ],
	[ 'a request id', q{SELECT set_config('raft_pg.request_id', gen_random_uuid()::text, true)} ],
	[ 'local writes beside replicated ones', 'SET LOCAL raft_pg.local_writes = on' ],
	[   'local writes in between',
		"SET LOCAL raft_pg.local_writes = on; $write, (-1, 0) ON CONFLICT DO NOTHING;
		SET LOCAL raft_pg.local_writes = off" ],
	[ 'a role that another group governs', 'CREATE ROLE stranger' ],
	[ 'a new replication origin',          q{SELECT pg_replication_origin_create('o')} ],
	[ 'a subscription', q{CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (connect = off)} ],
	[   'a lock of both session and transaction',
		'SELECT pg_advisory_lock(1), pg_advisory_xact_lock(1)' ])
{
	like(
		$admin->errors("BEGIN; $write; $_->[1]", "PREPARE TRANSACTION 'no'"),
		qr/^0A000 cannot PREPARE/,
		"a transaction with $_->[0] cannot be prepared") or $admin->query("ROLLBACK PREPARED 'no'");
}
foreach (
	[ 'is in use',             'empty',     42710 ],
	[ 'another database uses', 'elsewhere', 42710 ],
	[ 'is too long',           'x' x 200,   22023 ])
{
	is(code($joe, "BEGIN; $write; PREPARE TRANSACTION '$_->[1]'"),
		$_->[2], "a gid that $_->[0] is refused");
}
$admin->run(map { "SELECT pg_replication_origin_$_('remote')" } qw(create session_setup));
is(code($admin, "BEGIN; $write; PREPARE TRANSACTION 'no'"),
	'0A000', 'a session with a replication origin cannot prepare');
$admin->run('SELECT pg_replication_origin_session_reset()');
foreach my $sql ($write, "COMMIT PREPARED 'empty'")
{
	$joe->send_message(@$_) foreach [ P => "\0$sql\0\0\0" ], [ B => "\0" x 8 ], [ E => "\0" x 5 ];
}
$joe->send_message(S => '');
is(RaftClient::code_of($joe->answer), '25001', 'a pipeline that has written cannot decide');
like(everywhere($list), qr/^empty joe [^,<]+$/, 'no node lists a refused transaction');
is(code($joe, 'BEGIN', "COMMIT PREPARED 'empty'"), '25001', 'a transaction block cannot decide');
is(code($admin, "COMMIT PREPARED 'elsewhere'"), '0A000', 'another database cannot decide');
$main->run("ROLLBACK PREPARED 'elsewhere'");

my $follower = $cluster->client(($cluster->others($leader))[0], user => 'joe');
is(code($follower, "BEGIN; PREPARE TRANSACTION 'no'"), '25006', 'a follower does not prepare');
my @decisions =
  ("COMMIT PREPARED 'empty'", "ROLLBACK PREPARED 'empty'", "COMMIT PREPARED 'unknown'");
is_deeply(
	[ map { code($follower, $_) } @decisions ],
	[ ('08006') x 3 ],
	'on a follower, a decision fails so that a transaction manager retries');

# --- sessions that race ---

my @racers = map { session() } 1 .. 6;
is( race(\@racers, ("BEGIN; PREPARE TRANSACTION 'raced'") x 3),
	'42710 42710 ok',
	'only one of the sessions that prepare the same gid succeeds');
is( race(\@racers, map { "$_ PREPARED 'raced'" } (qw(COMMIT ROLLBACK)) x 2),
	'42704 42704 42704 ok',
	'only one of the sessions that decide the same gid succeeds');
prepare("filler$_", '') foreach 1 .. $room - 4;
is( race(\@racers, map { "BEGIN; PREPARE TRANSACTION 'filler0$_'" } 1 .. 6),
	'53200 53200 53200 ok ok ok',
	'sessions that race for the last slots get them, or a definite error');
commit(map { @$_ }
	  @{ $joe->query("SELECT gid FROM pg_prepared_xacts WHERE gid ~ 'filler'")->{rows} });

# --- maintenance, which must not stand between a transaction and its decision ---

is($admin->errors("SET lock_timeout = '5s'", 'VACUUM FULL raft.in_doubt', 'RESET lock_timeout'),
	'', 'VACUUM FULL does not queue for the table that COMMIT PREPARED must read');
my $reindex = blocked('REINDEX TABLE raft.in_doubt', $cluster->client($leader));
prepare(
	'undone', q{DELETE FROM item WHERE id = 2; TRUNCATE emptied RESTART IDENTITY;
	SELECT setval('lowered', 100); ALTER SEQUENCE unrestarted RESTART 7});
$reindex->answer;
like(
	log_of($leader),
	qr/would deadlock with that process/,
	'REINDEX is canceled if the applier waits for it, and it for a prepared transaction');

# A transaction manager decides its first branch only after it has prepared the second.
$main->run('CREATE ROLE expired');
prepare('branch1', 'SELECT lo_create(0)');
is( code($main, 'SET LOCAL lock_timeout = 150; SET LOCAL deadlock_timeout = 1; DROP ROLE expired'),
	'55P03',
	'DROP ROLE waits for a prepared large object, until its lock_timeout');
blocked('SET LOCAL deadlock_timeout = 1; DROP ROLE expired', $main);
passes("BEGIN; SELECT lo_create(0); PREPARE TRANSACTION 'branch2'",
	'a DROP ROLE that waits for one prepared transaction lets another be prepared');
commit(qw(branch1 branch2));
is(RaftClient::code_of($main->answer),
	'', 'a DROP ROLE ends after the prepared transactions that it waits for are decided');

# Any MVCC snapshot of this session would wait for the decision of "writer".
my $reporter = session();
$reporter->run(
	'SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY, DEFERRABLE'
);
prepare('writer',  "$serializable; SELECT FROM duty");
prepare('comment', q{COMMENT ON TABLE report IS 'daily'});
is( $reporter->errors(
		"COMMIT PREPARED 'comment'",
		"BEGIN; PREPARE TRANSACTION 'idle'",
		map { "COMMIT PREPARED '$_'" } qw(idle writer)),
	'',
	'a DEFERRABLE session prepares and decides without waiting for a safe snapshot');

# --- transactions of all kinds ---

my $one_token    = 'ctid = (SELECT ctid FROM token WHERE v = 1 LIMIT 1 FOR UPDATE SKIP LOCKED)';
my %transactions = (
	rows => q{UPDATE item SET v = 1 WHERE id = 1; SAVEPOINT s; DELETE FROM item WHERE id = 3;
		ROLLBACK TO s; INSERT INTO item VALUES (201, 10); INSERT INTO cache VALUES (1)},
	large  => q{INSERT INTO bulk (body) SELECT repeat('x', 1500) FROM generate_series(1, 4000)},
	lo     => q{SELECT lo_put(7001, 0, 'new'), lo_from_bytea(7002, 'born')},
	key1   => 'INSERT INTO child VALUES (1); UPDATE parent SET v = 1 WHERE id = 2',
	key2   => 'INSERT INTO child VALUES (3); UPDATE parent SET v = 1 WHERE id = 4',
	seat   => 'SELECT FROM seat WHERE id = 1 FOR UPDATE',
	share  => 'SELECT FROM shared WHERE id = 1 FOR SHARE',
	locks  => 'LOCK report IN SHARE MODE; SELECT pg_advisory_xact_lock(7), pg_advisory_lock(8)',
	noop   => 'UPDATE mutex SET v = v WHERE id = 1',
	code   => 'UPDATE coded SET code = 1, v = v + 1 WHERE id = 1',
	move   => 'UPDATE job SET state = 1, v = v + 1 WHERE id = 1',
	upsert => 'INSERT INTO upserted VALUES (1) ON CONFLICT (id) DO UPDATE SET v = 1 WHERE false',
	undo   => 'INSERT INTO passing VALUES (0); DELETE FROM passing WHERE id = 0',
	skip   => 'DELETE FROM skipped WHERE id = 1',
	duty   => "$serializable; UPDATE duty SET v = 1 + (SELECT sum(v) FROM duty) WHERE id = 1",
	token1 => "DELETE FROM token WHERE $one_token",
	token2 => "UPDATE token SET v = 2 WHERE $one_token",
	typed  => 'UPDATE typed SET v = 1',
	reload =>
	  'TRUNCATE reloaded RESTART IDENTITY; INSERT INTO reloaded SELECT generate_series(1, 3)');
my %definitions = (
	create =>
	  q{CREATE TABLE born (id serial PRIMARY KEY, v text); INSERT INTO born (v) VALUES ('x');
		ANALYZE born},
	alter   => 'ALTER TABLE altered ALTER v TYPE bigint, ADD w int DEFAULT 7; ANALYZE altered',
	drop    => 'DROP TABLE dropped',
	home    => 'CREATE TABLE home.guest (id int)',
	grant   => 'GRANT SELECT ON granted TO ann',
	regrant => 'GRANT SELECT ON regranted TO ann; GRANT USAGE ON SCHEMA home TO ann',
	restart => 'ALTER SEQUENCE restarted RESTART 7',
	index1  => 'CREATE INDEX twice1 ON twice (v)',
	index2  => 'CREATE INDEX twice2 ON twice (v, id)',

	# Too slow for the applier, which leaves it to the index builder.
	slow =>
	  q{CREATE FUNCTION slow(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1 FROM pg_sleep(0.2)';
		CREATE TABLE slow AS SELECT generate_series(1, 4) AS id; CREATE UNIQUE INDEX ON slow (slow(id))});

prepare($_, $transactions{$_}) foreach grep { $_ ne 'lo' } sort keys %transactions;
prepare($_, "SET LOCAL ROLE $_", $admin) foreach qw(leaver maiden);
$main->run('DROP ROLE leaver; ALTER ROLE maiden RENAME TO married');
prepare('lo',   $transactions{lo});
prepare($_,     $definitions{$_}) foreach sort keys %definitions;
prepare('statistics', q{UPDATE pg_class SET reltuples = 7 WHERE relname = 'counted'}, $admin);
prepare('role', 'CREATE ROLE newcomer LOGIN IN ROLE joe', $main);
passes(
	q{ALTER TYPE pair ADD ATTRIBUTE c int, DROP ATTRIBUTE b; ALTER TYPE mood RENAME VALUE 'sad' TO 'glad'},
	'types can be altered while prepared transactions have values of them');

my $system_locks =
  q{SELECT string_agg(DISTINCT relname, ' ') FROM pg_locks JOIN pg_class c ON c.oid = relation
	WHERE pid IS NULL AND relnamespace = 'pg_catalog'::regnamespace
	  AND relname !~ '^pg_largeobject'};
my $locked = $admin->value($system_locks);
my $listed = $joe->value($list);
is(everywhere($list), $listed, 'followers list the same transactions, owners and times');
is($follower->value('SELECT count(*) FROM altered'),
	200, 'prepared DDL blocks no reader on a follower');

# --- a new leader ---

my $former = $leader;
$cluster->crash($former);
reconnect($cluster->others($former));
is($joe->value($list), $listed, 'a new leader lists the same transactions, owners and times');
is(join("\n", log_of($leader) =~ /(could not restore.*)/g),
	'', 'a new leader restores each prepared transaction');
is($joe->value('SELECT sum(v) + count(*) FROM item'), 200, 'prepared changes stay invisible');
is($admin->value($system_locks), $locked, 'restored DDL locks the same catalogs as before');
is( $admin->errors(
		"SET lock_timeout = '5s'",
		'VACUUM FULL pg_attribute, pg_index',
		'VACUUM ANALYZE item, bulk',
		'RESET lock_timeout'),
	'',
	'catalogs can be rewritten, and tables vacuumed, beside restored transactions');
$cluster->start_again($former);

waits('DELETE FROM parent WHERE id = 1',
	'after a failover, a row that a foreign key references stays locked');
waits($_->[1], "after a failover, $_->[0] stays locked")
  foreach (
	[ 'an updated row',                      'UPDATE item SET v = 9 WHERE id = 1' ],
	[ 'a deleted row',                       'UPDATE item SET v = 9 WHERE id = 2' ],
	[ 'an inserted key',                     'INSERT INTO item VALUES (201)' ],
	[ 'the last key of a large transaction', 'INSERT INTO bulk VALUES (4000)' ],
	[ 'a large object',                      q{SELECT lo_put(7001, 0, 'bad')} ],
	[ 'a row read FOR UPDATE',               'SELECT FROM seat WHERE id = 1 FOR KEY SHARE' ],
	[   'a row read FOR SHARE',
		'WITH d AS (DELETE FROM shared WHERE id = 1) INSERT INTO item VALUES (0)' ],
	[ 'a row whose update changed nothing', 'DELETE FROM mutex WHERE id = 1' ],
	[ 'a row that ON CONFLICT left alone',  'DELETE FROM upserted WHERE id = 1' ],
	[ 'a row that a trigger skipped',       'UPDATE skipped SET v = 1 WHERE id = 1' ],
	[ 'a key that was inserted and deleted', 'INSERT INTO passing VALUES (0)' ],
	[ 'a table whose GRANT changed nothing', 'REVOKE SELECT ON regranted FROM ann' ],
	[ 'a schema whose GRANT changed nothing', 'REVOKE USAGE ON SCHEMA home FROM ann' ],
	[ 'a table whose statistics were set', 'GRANT SELECT ON counted TO ann' ],
	[ 'the table of LOCK TABLE',            'INSERT INTO report VALUES (0)' ],
	[ 'the definition of a written table',  'ALTER TABLE child ADD x int' ],
	[ 'an altered table',                   'SELECT FROM altered' ],
	[ 'the name of a new table',            'CREATE TABLE born ()' ],
	[ 'the schema of a new table',          'DROP SCHEMA home' ],
	[ 'a restarted sequence',               q{SELECT nextval('restarted')} ],
	[ 'an advisory key',                    'SELECT pg_advisory_xact_lock(7)' ]);
like(code($joe, 'SET LOCAL lock_timeout = 5; INSERT INTO ticket VALUES (1)'),
	qr/55P03|40001/, 'a row read FOR UPDATE cannot be referenced');
is(code($joe, 'SELECT FROM seat WHERE id = 1 FOR UPDATE NOWAIT'),
	'55P03',
	'after a failover, NOWAIT fails at a row that a prepared transaction has read FOR UPDATE');
passes('UPDATE item SET v = 100 WHERE id = 3',
	'a row is free if its change was rolled back to a savepoint');
passes(
	'INSERT INTO parent VALUES (0); INSERT INTO child VALUES (1)',
	'a referenced table takes new rows and references');
passes('SELECT pg_advisory_xact_lock(8)', 'the advisory lock of a session is not restored');
passes('INSERT INTO bulk DEFAULT VALUES',
	'a sequence does not repeat the values of a prepared transaction');
passes('CREATE TABLE later (id int)', 'other DDL commits beside prepared DDL');

is(code($joe, "BEGIN; $serializable; $_"),
	'40001', "SERIALIZABLE cannot use the table of a restored one: $_")
  foreach 'SELECT FROM duty', 'INSERT INTO duty VALUES (0)', 'COPY duty TO STDOUT';
my $early = session();
is($early->errors("BEGIN; $serializable; SELECT FROM item"),
	'', 'SERIALIZABLE can use the tables that no restored transaction has used');

# --- decisions ---

is(code(session(user => 'ann'), "COMMIT PREPARED 'rows'"), '42501', 'another role cannot decide');
is($joe->errors("COMMIT PREPARED 'empty'", "ROLLBACK PREPARED 'undone'"),
	'', 'the owner can decide');
is($admin->errors('SET ROLE married', "COMMIT PREPARED 'maiden'", 'RESET ROLE'),
	'', 'a renamed owner can decide');
is(commit('leaver'),                   '',      'a superuser can decide for a dropped owner');
is(code($joe, "COMMIT PREPARED '$_'"), '42704', "the decided transaction \"$_\" is gone")
  foreach qw(empty undone);

my %waiters =
  map { $_ => blocked("UPDATE $_ SET v = v + 1 WHERE id = 1 RETURNING v") } qw(item coded job);
my $indexer = blocked('CREATE INDEX CONCURRENTLY ON bulk (length(body))');
is(commit(reverse sort 'statistics', keys %transactions, keys %definitions),
	'', 'a new leader commits prepared transactions in any order');
$cluster->client($leader, dbname => 'postgres')->run("COMMIT PREPARED 'role'");
is($waiters{ $_->[0] }->answer->{rows}[0][0], 2, "an UPDATE that has waited finds the row $_->[1]")
  foreach [ item => 'with its new value' ], [ coded => 'with a new unique value' ],
  [ job => 'in another partition' ];
is(code($early, 'UPDATE duty SET v = 1 + (SELECT sum(v) FROM duty) WHERE id = 2'),
	'40001', 'a SERIALIZABLE snapshot from before the commit cannot cause write skew');
is(RaftClient::code_of($indexer->answer), '', 'CREATE INDEX CONCURRENTLY ends after the decision');
passes("$serializable; DELETE FROM duty; DELETE FROM seat",
	'the wider locks of restored transactions end with their decisions');
is(code($joe, 'INSERT INTO slow VALUES (1)'),
	'23505', 'a unique index that was slow to build is enforced');
is($joe->value(q{SELECT nextval('restarted') || ' ' || nextval('born_id_seq')}),
	'7 2', 'restarted and new sequences continue where the transaction left them');
is($joe->value(q{SELECT nextval('lowered') BETWEEN 101 AND 4999}),
	't', 'a rollback does not undo setval()');
is($joe->value(q{SELECT nextval('emptied_number_seq') > 200 AND nextval('unrestarted') >= 5000}),
	't', 'a rollback undoes the restart of a sequence');
is(everywhere('SELECT last_value FROM reloaded_number_seq'), 3, 'a commit keeps RESTART IDENTITY');
is($joe->value('SELECT count(*) FROM cache'), 0, 'unlogged rows are lost, as in a crash');

is(everywhere("SELECT $_->[1]"), $_->[2], "all nodes have $_->[0]")
  foreach (
	[ 'the committed rows',    q{count(*) || ' ' || sum(v) FROM item},               '201 112' ],
	[ 'the large transaction', 'count(body) FROM bulk',                              4000 ],
	[ 'the large objects',     q{encode(lo_get(7001) || lo_get(7002), 'escape')},    'newborn' ],
	[ 'one change for each of two equal rows', 'array_agg(v ORDER BY v) FROM token', '{1,1,2}' ],
	[ 'the values of altered types',           q{concat(pair, mood, v) FROM typed},  '(1,)glad1' ],
	[ 'the rewritten table',                   'sum(w) FROM altered',                1400 ],
	[ 'the rows whose TRUNCATE was rolled back', 'count(*) FROM emptied',            200 ],
	[ 'no stored transaction left',              'count(*) FROM raft.in_doubt',      0 ]);
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT pg_has_role('newcomer', 'joe', 'member')},
	't', 'all nodes have the new role');

end_unless_extra();

# --- one transaction has locked a type, of which another has written a value ---

$cluster->execute($former, 'VACUUM raft.in_doubt');    # so that it restores them in this order
$joe->run('BEGIN; UPDATE typed SET v = 2 RETURNING pair');
prepare('a_type', 'ALTER TYPE pair ADD ATTRIBUTE d int', $admin);
$joe->run("PREPARE TRANSACTION 'b_value'");
$cluster->in_database('postgres', sub { $cluster->make_leader($former) });
reconnect();
waits('UPDATE typed SET v = 3', 'a row stays locked while a prepared transaction alters its type');
is(commit(qw(b_value a_type)),
	'', 'a transaction can commit before the one that has locked its type');
is(everywhere('SELECT concat(pair, v) FROM typed'),
	'(1,,)2', 'all nodes have both the value and the type');

is($cluster->differences($leader),     '', 'all nodes have the same rows');
is(RaftCatalogs::difference($cluster), '', 'all nodes have the same catalogs');

done_testing();
