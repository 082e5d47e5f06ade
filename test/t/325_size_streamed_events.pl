# With wal_level = logical, too, followers apply a large transaction while it is still running.
# Their slots then deliver it as one transaction, with the leader's events in the leader's order.

use strict;
use warnings;

use RaftDatabases;
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		wal_level                  => 'logical',
		autovacuum                 => 'off',
		deadlock_timeout           => '500ms',
		'raft_pg.election_timeout' => '3s',
		'raft_pg.max_command_size' => '4kB' });    # a portion has 32 rows
my $leader = $cluster->start;
my $client = $cluster->client($leader);
my ($follower, $other) = $cluster->others($leader);
my $worker = q{FROM pg_stat_activity WHERE backend_type = 'raft_pg parallel applier'};
my $change = 'UPDATE item SET body = repeat(md5(body), 4)';
my $xid;    # with which the follower has begun to apply the transaction

sub run { return $client->run(@_) }

sub message { return "SELECT pg_logical_emit_message(true, 'outbox', '$_[0]')" }

sub fill
{
	return "INSERT INTO $_[0] SELECT i, i, repeat('x', 128) FROM generate_series(1, 205) i";
}

sub worker_ends
{
	return $cluster->wait_until('the end of the parallel applier',
		sub { $cluster->value($follower, "SELECT count(*) $worker") eq '0' });
}

# Executes statements, and waits until the follower has begun to apply them.
sub stream
{
	worker_ends();
	run(@_);
	$xid = $cluster->wait_for($follower, "SELECT backend_xid $worker")
	  or die 'the transaction is not streamed';
	return;
}

# Returns what test_decoding and pgoutput have shown since the last call, without positions and times.
sub events
{
	my ($name) = @_;

	# flush the WAL
	$cluster->value($name, $_)
	  foreach 'SET LOCAL raft_pg.local_writes = on; SELECT pg_current_xact_id()', 'CHECKPOINT';
	return join "\n", map { $cluster->value($name, $_) // die "$name cannot decode" } q{
		SELECT coalesce(string_agg(data, chr(10)), '')
			FROM pg_logical_slot_get_changes('text', NULL, NULL, 'include-xids', 'off',
											 'skip-empty-xacts', 'on')}, q{
		SELECT coalesce(string_agg(kind || CASE WHEN kind IN ('B', 'C') THEN '' ELSE md5(data) END,
								   chr(10)), '')
			FROM pg_logical_slot_get_binary_changes('binary', NULL, NULL, 'proto_version', '1',
													'publication_names', 'everything'),
				chr(get_byte(data, 0)) kind
			WHERE kind NOT IN ('R', 'Y')};
}

# Executes statements, commits, and returns the events of each node.
sub commit
{
	run(@_, 'COMMIT');
	$cluster->catch_up;
	return { map { $_ => [ split /\n/, events($_) ] } $cluster->names };
}

# A test: all nodes have the leader's events, and the transaction $xid has this status.
sub same
{
	my ($events, $status, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	die "no events: $name" if !@{ $events->{$leader} };
	return is_deeply([ $events, status() ],
		[ +{ map { $_ => $events->{$leader} } $cluster->names }, $status ], $name);
}

sub status
{
	return $cluster->value($follower,
		"SET LOCAL raft_pg.local_writes = on; SELECT pg_xact_status('$xid')");
}

run('CREATE ROLE app; GRANT CREATE ON SCHEMA public TO app',
	'CREATE PUBLICATION everything FOR ALL TABLES; SET ROLE app',
	'CREATE TABLE item (id int PRIMARY KEY, code int NOT NULL UNIQUE, body text)',
	'CREATE TABLE copy (LIKE item INCLUDING ALL); CREATE TABLE outbox (id int PRIMARY KEY, word text)',
	'CREATE TABLE loose (n int); ALTER TABLE loose REPLICA IDENTITY FULL');
$cluster->catch_up;
$cluster->value(
	$_, q{SET LOCAL raft_pg.backup_tool = on;    -- for slots of each server
		SELECT pg_create_logical_replication_slot('text', 'test_decoding'),
		pg_create_logical_replication_slot('binary', 'pgoutput')}) foreach $cluster->names;

# --- the parallel applier commits ---

stream('BEGIN', message('first'), 'INSERT INTO outbox VALUES (1)',
	fill('item'), message('second'), 'DELETE FROM outbox');
$cluster->execute($leader, 'INSERT INTO loose VALUES (1)');
same(
	commit(
		'WITH moved AS (UPDATE item SET code = -code RETURNING *) INSERT INTO copy TABLE moved',
		'SAVEPOINT s; INSERT INTO outbox VALUES (2); ROLLBACK TO s',
		'DELETE FROM copy WHERE id > 100',
		message('last')),
	'committed',
	'streamed rows of several tables and messages keep their order, after an earlier commit');

stream('BEGIN', 'UPDATE copy SET code = id', 'TRUNCATE copy, outbox', fill('copy'));
same(commit('INSERT INTO outbox VALUES (1)'),
	'committed', 'a streamed TRUNCATE is one event, between the old rows and the new ones');

stream('BEGIN', 'ALTER TABLE item ADD region int', $change, 'UPDATE item SET region = 1');
$cluster->wait_for($other, "SELECT pg_terminate_backend(pid) $worker");
same(
	commit(
		'ALTER TABLE item ALTER region SET NOT NULL; ALTER TABLE item RENAME region TO area',
		'UPDATE item SET code = -code WHERE id < 50',
		'CREATE INDEX ON item (area); ALTER TABLE item DROP area'),
	'committed',
	'the rows of a streamed migration are decoded under the definitions of their time');

stream(
	'BEGIN; CREATE UNIQUE INDEX pair ON item (code, id)',
	'ALTER TABLE item REPLICA IDENTITY USING INDEX pair',
	"$change, code = code + 1000");
same(commit('DELETE FROM item WHERE id = 205', 'ALTER TABLE item REPLICA IDENTITY DEFAULT'),
	'committed', 'streamed rows have the old keys of a replica identity that comes and goes');

run('RESET ROLE');
stream('BEGIN', $change, q{ALTER PUBLICATION everything SET (publish = 'insert')}, $change);
same(commit(q{ALTER PUBLICATION everything SET (publish = 'insert, update, delete, truncate')}),
	'committed', 'a streamed change of a publication holds for the rows that follow it');
run('SET ROLE app');

stream('BEGIN', $change);
run('UPDATE loose SET n = 2', $change, $change);
$cluster->catch_up;
is( $cluster->value($follower, q{SELECT count(*) FROM pg_locks WHERE relation = 'loose'::regclass}),
	0,
	'an update without a key is not streamed');
same(commit(), 'committed', 'later events do not overtake an update without a key');

stream('BEGIN', 'TRUNCATE copy; INSERT INTO copy VALUES (1, 1)', 'SAVEPOINT s', $change);
run('ROLLBACK TO s; RELEASE s');
stream(message('kept'), $change);
same(commit(), 'committed', 'events are streamed again after ROLLBACK TO has undone sent ones');

# --- DDL overtakes a few rows ---

stream('BEGIN', q{UPDATE outbox SET word = 'a'}, $change);
my $events = commit(
	'ALTER TABLE outbox ADD size int',
	q{INSERT INTO outbox VALUES (2); UPDATE outbox SET word = 'b' WHERE id = 2},
	'ALTER TABLE outbox ALTER word SET NOT NULL',
	$change,
	q{INSERT INTO outbox VALUES (3, 'c'); DELETE FROM outbox WHERE id = 3});
is( join(' ', status(), map { /outbox: (\w+): id\S+:(\d)/ } @{ $events->{$follower} }),
	'committed UPDATE 1 INSERT 2 INSERT 3 DELETE 3',
	'only the events that a new constraint overtakes are replaced by their net effect');

foreach my $case (
	[ 'is rewritten', 'ALTER TABLE item ALTER code TYPE bigint' ],
	[   'loses the replica identity of an unsent deletion',
		'DROP INDEX pair; DELETE FROM item WHERE id = 204; ALTER TABLE item REPLICA IDENTITY NOTHING'
	])
{
	stream('BEGIN', $change);
	like(
		join(' ', map { /item: (\w+)/ } @{ commit($case->[1])->{$follower} }),
		qr/^TRUNCATE( INSERT){203,204}$/,
		"a streamed table is replaced if it $case->[0]");
}
run('ALTER TABLE item REPLICA IDENTITY DEFAULT');

# --- the parallel applier rolls back ---

stream('BEGIN', message('undone'), $change);
run('ROLLBACK');
worker_ends();
same(commit('BEGIN', message('next')), 'aborted', 'nothing is decoded of a streamed ROLLBACK');

stream('BEGIN', message('kept'), $change, 'SAVEPOINT s', message('undone'), $change);
same(commit('ROLLBACK TO s'), 'aborted', 'COMMIT sends the events again that ROLLBACK TO has left');

stream('BEGIN', message('early'), $change);
is( $cluster->value(
		$follower,
		q{SELECT slot_name FROM pg_create_logical_replication_slot('late', 'test_decoding')}),
	'late',
	'a slot can be created on a follower while a streamed transaction is open');
same(commit(), 'aborted', 'the applier repeats the events that the parallel applier has given up');
is( $cluster->value(
		$follower,
		q{SELECT count(*) FROM pg_logical_slot_get_changes('late', NULL, NULL) WHERE data ~ 'UPDATE|early'}
	),
	204,
	'a slot delivers the whole transaction that was streamed during its creation');

$cluster->value($leader, 'CHECKPOINT');    # for the positions of the slots
stream('BEGIN', message('lost'), 'ALTER TABLE item ADD lost int', $change);
$cluster->crash($leader);
$cluster->start_again($leader);
worker_ends();
$client = $cluster->client($leader = $cluster->wait_leader);
same(commit('BEGIN', $change), 'aborted', 'nothing is decoded of what a lost leader has streamed');

# --- events that must wait ---

run(q{CREATE FUNCTION reuse(int) RETURNS bool LANGUAGE sql
		AS $$INSERT INTO copy VALUES (-1, $1); } . "$change RETURNING false\$\$",
	q{CREATE TRIGGER a AFTER UPDATE ON copy FOR EACH ROW WHEN (reuse(OLD.code))
		EXECUTE FUNCTION suppress_redundant_updates_trigger()});
($follower) = $cluster->others($leader);
like(join(' ', map { /copy: (\w+)/ } @{ commit('BEGIN; UPDATE copy SET code = 2')->{$follower} }),
	qr/^DELETE/, 'no events are streamed while another table has a row that is not captured yet');

run(q{CREATE FUNCTION scaled(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS 'BEGIN RETURN $1 * (SELECT factor FROM public.rate); END'},
	'CREATE TABLE priced (LIKE item); CREATE INDEX ON priced (scaled(id))');
commit('BEGIN; CREATE TABLE rate AS SELECT 2 AS factor', fill('priced'));
is( $cluster->client($follower)
	  ->value('SET enable_seqscan = off; SELECT id FROM priced WHERE scaled(id) = 2'),
	1, 'events do not overtake the rows of a new table that an index reads');
is($cluster->differences($leader), '', 'all nodes have the same rows and definitions');

done_testing();
