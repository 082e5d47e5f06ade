# Three equal disks fill up while the WAL is still growing.  Growth is refused before a server could run out
# of room for WAL, and DROP TABLE and TRUNCATE still work on the leader.

use strict;
use warnings;

use RaftDatabases;
use RaftDisk;
use RaftPublisher;
use Test::More;

# Only with this level are logical messages replicated.
my $cluster = RaftDatabases->new(spares => ['publisher'], settings => { wal_level => 'logical' });
my $disk    = RaftDisk->new($cluster);
my $leader  = $disk->start;
my $rows    = q{SELECT repeat(md5(i::text), 30) FROM generate_series(1, %d) i};    # 1 kB each
my %size;

# Executes a statement as an ordinary role, on the server that leads, and returns the outcome.
sub owner
{
	my ($sql) = @_;

	return $cluster->wait_until(
		'a leader',
		sub {
			my $outcome =
			  $cluster->outcome($cluster->wait_leader, $sql, user => 'owner', ordinary => 1);
			return $outcome !~ /^(lost|57P0|08|25006|40001)/ && $outcome;
		});
}

# Leaves each server this many megabytes.
sub leave
{
	my ($megabytes) = @_;

	$cluster->catch_up;
	$disk->resize($_, $size{$_} = $disk->used($_) + $megabytes) foreach $cluster->names;
	return;
}

# Calls a function, during which checkpoints can free no WAL, and so make no room on any server.
sub keeping_wal
{
	my ($code) = @_;

	foreach my $name ($cluster->names)
	{
		$cluster->execute($name, $_)
		  foreach 'CHECKPOINT', q{SELECT pg_create_physical_replication_slot('keeping', true)};
	}
	$code->();
	$cluster->execute($_, q{SELECT pg_drop_replication_slot('keeping')}) foreach $cluster->names;
	return;
}

sub overfull
{
	return join ' ', grep { $disk->used($_) > $size{$_} } $cluster->names;
}

$cluster->define(
	q{CREATE ROLE owner LOGIN CREATEDB; GRANT CREATE ON SCHEMA public TO owner;
	CREATE TABLE audit (what text); GRANT ALL ON audit TO owner;
	CREATE FUNCTION note_drop() RETURNS event_trigger LANGUAGE plpgsql
		AS 'BEGIN INSERT INTO public.audit VALUES (tg_tag); END';
	CREATE EVENT TRIGGER note_drop ON sql_drop EXECUTE FUNCTION note_drop()});
owner('CREATE TABLE runaway (pad text); CREATE TABLE orders (id int)');

# --- a file system that is slow to report its free space ---

is( $disk->with_slow_statvfs(sub { owner('CREATE TABLE slow (pad) AS ' . sprintf $rows, 20_000) }),
	'ok',
	'a statement ends although each look at the disk outlasts the interval of the disk watcher');
is( $disk->with_slow_statvfs(
		sub { $cluster->outcome(($cluster->others($leader))[0], "SELECT raft_repair('$leader')") }),
	'ok',
	'a snapshot is installed although each look at the disk outlasts the interval of the disk watcher'
);
owner('DROP TABLE slow');

# --- many transactions ---

foreach my $remedy ('TRUNCATE runaway', 'DROP TABLE runaway')
{
	my $outcome = 'ok';

	leave(110);
	$outcome = owner('INSERT INTO runaway ' . sprintf $rows, 2000)
	  while $outcome eq 'ok' && !overfull();
	like($outcome, qr/^53100/, 'a table that keeps growing gets 53100');
	$cluster->catch_up;
	is(overfull(), '', 'no server has run out of room, and the followers have applied everything');
	is(owner($remedy), 'ok', "$remedy works on the leader");
	$cluster->eventually(
		"the group takes writes again after $remedy",
		sub { owner('INSERT INTO orders VALUES (1)') eq 'ok' });
}

# --- WAL that a slot holds back ---

$cluster->execute($_, q{SELECT pg_create_physical_replication_slot('forgotten', true)})
  foreach $cluster->names;
leave(110);
{
	my $outcome = 'ok';

	$outcome = owner(
		q{SELECT pg_logical_emit_message(true, 'outbox', repeat('x', 100000)) FROM generate_series(1, 40)}
	) while $outcome eq 'ok' && !overfull();
	like($outcome, qr/^53100/, 'logical messages get 53100');
	is(overfull(), '', 'messages leave each server room for WAL');

	# Here the call is not redirected to our own function.
	is( $cluster->client($leader, dbname => 'template1')
		  ->query(q{SELECT pg_logical_emit_message(false, 'outbox', 'x')})->{error}{C},
		'53100',
		'so does a message in a database that is not replicated');
}
$disk->resize($_, $disk->used($_) + 8) foreach $cluster->names;
like(owner(q{COMMENT ON TABLE orders IS 'late'}),
	qr/^53100/, 'DDL gets 53100 when the last reserve is reached');
$disk->resize($_, $size{$_}) foreach $cluster->names;
$cluster->execute($_, q{SELECT pg_drop_replication_slot('forgotten')}) foreach $cluster->names;
$cluster->eventually('the group takes writes again when the slot is dropped, without a CHECKPOINT',
	sub { owner('INSERT INTO orders VALUES (1)') eq 'ok' });

# Nobody writes here, so only the disk watcher can ask for the checkpoint that gives up the slot.
$leader = $cluster->wait_leader;
$cluster->execute($leader, $_)
  foreach q{SELECT pg_create_physical_replication_slot('capped', true)},
  (q{SELECT pg_create_restore_point('filler'), pg_switch_wal()}) x 3, 'CHECKPOINT';
$disk->leave_free($leader, 20);
$cluster->wait_state($leader, reason => qr/No space left/);
$cluster->execute($leader, $_)
  foreach 'ALTER SYSTEM SET max_slot_wal_keep_size = 0', 'SELECT pg_reload_conf()';
$cluster->becomes(
	[$leader], q{SELECT wal_status FROM pg_replication_slots},
	'lost',    'max_slot_wal_keep_size frees a low disk without a CHECKPOINT');
$disk->go_on($_) foreach $cluster->names;
$cluster->execute($leader, $_)
  foreach q{SELECT pg_drop_replication_slot('capped')},
  'ALTER SYSTEM RESET max_slot_wal_keep_size', 'SELECT pg_reload_conf()';

# --- logical decoding that spills to the disk ---

$leader = $cluster->wait_leader;
my ($decoding) = $cluster->others($leader);

owner('CREATE TABLE spilled (pad text)');
$cluster->catch_up;
$cluster->execute($decoding, q{SELECT pg_create_logical_replication_slot('audit', 'pgoutput')});
owner('INSERT INTO spilled ' . sprintf $rows, 90_000);
$cluster->catch_up;
$cluster->execute($decoding, 'CHECKPOINT');
$disk->resize($decoding, $disk->used($decoding) + 50);
like(
	$cluster->outcome(
		$decoding, q{SET logical_decoding_work_mem = 64; SELECT count(*) FROM
		pg_logical_slot_peek_binary_changes('audit', NULL, NULL, 'proto_version', '1', 'publication_names', 'p')}
	),
	qr/^53100/,
	'logical decoding is canceled before its files fill the disk');
$disk->go_on($decoding);
$cluster->execute($decoding, q{SELECT pg_drop_replication_slot('audit')});
owner('DROP TABLE spilled');

# --- one statement ---

foreach my $case ([ 'a single INSERT', "INSERT INTO cache $rows" ],
	[ 'an INSERT in a WITH clause', "WITH unread AS (INSERT INTO cache $rows) SELECT" ])
{
	leave(90);
	owner('CREATE UNLOGGED TABLE cache (pad text)');
	like(owner(sprintf $case->[1], 400_000), qr/^53100/, "$case->[0] is stopped while it runs");
	is(owner('DROP TABLE cache'), 'ok', "the table of $case->[0] can be dropped");
}
like(owner('CREATE TABLE large AS ' . sprintf $rows, 400_000),
	qr/^53100/, 'CREATE TABLE AS is stopped while it runs');
leave(90);
like(
	owner(
			'DO $$BEGIN CREATE TABLE large AS '
		  . sprintf($rows, 400_000)
		  . '; EXCEPTION WHEN OTHERS THEN NULL; END$$'),
	qr/^53100/,
	'an EXCEPTION block does not catch that error');

# --- a subscription ---

my $publisher = RaftPublisher->new($cluster);

$publisher->run('CREATE TABLE import (pad) AS ' . sprintf $rows, 100_000);
owner('CREATE TABLE import (pad text)');
leave(90);
$cluster->on_leader(
	'CREATE SUBSCRIPTION moving ' . $publisher->source . ' WITH (disable_on_error)');
$cluster->wait_for($cluster->leader, 'SELECT count(*) FROM pg_subscription WHERE NOT subenabled');
is(overfull(), '', "a subscription's initial copy is stopped while it runs");
$cluster->on_leader($_) foreach 'DROP SUBSCRIPTION moving', 'DROP TABLE import';

# --- large objects ---

leave(200);
owner('SELECT lo_create(1)');
keeping_wal(
	sub {
		$disk->resize($_, $disk->used($_) + 39) foreach $cluster->names;
		like(owner($_), qr/^53100/, "a large object cannot grow into the reserve by $_")
		  foreach q{SELECT lo_put(1, 0, 'x')}, q{SELECT lowrite(lo_open(1, 131072), 'x')};
	});
is(owner('SELECT lo_unlink(1)'), 'ok', 'the large object can still be removed');

# --- one large message ---

leave(90);
$leader = $cluster->wait_leader;
my $position = $cluster->value($leader, 'SELECT pg_current_wal_insert_lsn()');

like(owner(q{SELECT pg_logical_emit_message(true, 'outbox', repeat('x', 100000000))}),
	qr/^53100/, 'a message that is larger than the free space gets 53100');
cmp_ok($cluster->value($leader, "SELECT pg_current_wal_insert_lsn() - '$position'"),
	'<', 100_000_000, 'that message is refused before it is written');

# --- WAL that a checkpoint has recycled instead of removing it ---

$disk->go_on($_) foreach $cluster->names;
foreach my $name ($cluster->names)
{
	$cluster->execute($name, $_)
	  foreach "ALTER SYSTEM SET max_wal_size = '1GB'", "ALTER SYSTEM SET min_wal_size = '512MB'",
	  'SELECT pg_reload_conf()',
	  (q{SELECT pg_create_restore_point('filler'), pg_switch_wal()}) x 12,
	  ('CHECKPOINT') x 30, 'ALTER SYSTEM RESET max_wal_size', 'ALTER SYSTEM RESET min_wal_size',
	  'SELECT pg_reload_conf()';
}
keeping_wal(
	sub {
		leave(36);
		like(owner('INSERT INTO orders VALUES (1)'),
			qr/^53100/, 'recycled WAL is no room for tables');
	});
$cluster->eventually(
	'the group gives recycled WAL up, and takes writes again',
	sub { owner('INSERT INTO orders VALUES (1)') eq 'ok' });

# --- a follower with a smaller disk ---

$disk->go_on($_) foreach $cluster->names;
$cluster->settle;
$leader = $cluster->leader;
my ($small) = $cluster->others($leader);

# The applier builds the index of a small table itself, and leaves that of a large one to the maintenance worker.
# These values do not shrink in an index.
owner(
	q{CREATE TABLE large (pad) AS
		SELECT string_agg(md5(i::text), '') FROM generate_series(1, 1500000) i GROUP BY i / 30;
	CREATE TABLE little AS TABLE large LIMIT 1000;
	CREATE INDEX rebuilt ON large (pad)});
$cluster->catch_up;
$cluster->wait_for($small,
	q{SELECT indisvalid FROM pg_index WHERE indexrelid = 'rebuilt'::regclass});
foreach my $case (
	[ 'the applier',            6,  'CREATE INDEX ON little (pad)' ],
	[ 'the maintenance worker', 80, 'CREATE INDEX ON large (pad)' ],
	[ 'a repeated REINDEX',     80, 'REINDEX INDEX rebuilt' ])
{
	my ($builder, $megabytes, $statement) = @$case;
	my $failures =
	  q{SELECT count(*) FROM raft_check() WHERE detail ~ 'except for the reserve' AND object IS NOT NULL};
	my $files =
	  q{SELECT string_agg(pg_relation_filenode(indexrelid)::text, ' ' ORDER BY indexrelid) FROM pg_index WHERE indisvalid};
	my $before = $cluster->value($small, $files);
	my $begin  = time;

	# Without this slot, checkpoints could free so much WAL that the index would fit after all.
	$cluster->execute($small, $_)
	  foreach 'CHECKPOINT', q{SELECT pg_create_physical_replication_slot('keeping', true)};
	$disk->resize($small, $disk->used($small) + $megabytes);
	owner($statement);
	$cluster->wait_until("$builder to build the index, or to give up",
		sub { $cluster->value($small, $failures) || $cluster->value($small, $files) ne $before });
	is($cluster->value($small, $files), $before, "$builder builds no index into the reserve");
	$disk->go_on($small);
	$cluster->execute($small, q{SELECT pg_drop_replication_slot('keeping')});

	# A REINDEX is retried after ten times as long as it has taken (tasks.c), which depends on the machine.
	local $RaftCluster::patience = $RaftCluster::patience + 11 * (time - $begin);
	$cluster->eventually(
		"the index of $builder is built when there is room",
		sub { $cluster->value($small, $files) ne $before });
}

owner('CREATE TABLE runaway (pad text)');
$cluster->catch_up;
$disk->resize($small, $disk->used($small) + 20);

# How much fits depends on how much WAL the follower's checkpoints release, so we write until it is stuck.
$cluster->eventually(
	"a follower's applier stops short of the reserve",
	sub {
		my $state = $cluster->state($small);

		return 1 if ($state->{state} // '') eq 'stuck';
		owner('INSERT INTO runaway ' . sprintf $rows, 2000)
		  if ($state->{applied_index} // 0) >= $cluster->state($leader)->{commit_index};
		return 0;
	});
owner('DROP TABLE runaway');
ok($cluster->catch_up, 'that follower catches up when the table is dropped');

# Let it recover first, so that the states below are not left over from that table.
$disk->go_on($small);
$cluster->wait_state($small, state => 'running');
$cluster->execute($small, $_)
  foreach 'CHECKPOINT', q{SELECT pg_create_physical_replication_slot('keeping', true)};
$disk->resize($small, $disk->used($small) + 6);
$cluster->wait_state($small, state => 'unavailable');
owner(q{SELECT lo_from_bytea(2, 'x')});
$cluster->wait_until(
	'the follower to apply the large object, or to give up',
	sub {
		($cluster->state($small)->{state} // '') eq 'stuck'
		  || $cluster->value($small, 'SELECT count(*) FROM pg_largeobject WHERE loid = 2');
	});
is($cluster->state($small)->{state}, 'stuck', 'the applier stops for a large object, too');

done_testing();
