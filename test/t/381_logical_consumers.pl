# A consumer whose role is in raft_pg.replication_roles creates its slot once, at any node, and then sees
# one server that sometimes restarts.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftConsumer;
use RaftDatabases;
use RaftDrain;
use Test::More;

my $cluster = RaftDatabases->new(
	settings => {
		wal_level                  => 'logical',
		max_wal_senders            => 10,
		max_replication_slots      => 10,
		'raft_pg.election_timeout' => '4s' });
my $leader = $cluster->start;
my ($first, $second) = $cluster->others($leader);

$cluster->define(
	q{CREATE ROLE cdc LOGIN REPLICATION IN ROLE pg_read_all_data, pg_read_all_stats;
	CREATE ROLE other LOGIN REPLICATION; CREATE ROLE reader LOGIN IN ROLE cdc;
	CREATE ROLE mover LOGIN SUPERUSER IN ROLE cdc;
	CREATE TABLE item (id int PRIMARY KEY); CREATE TABLE note (id serial);
	CREATE PUBLICATION items FOR TABLE item});
$cluster->in_database(
	postgres => sub {
		$cluster->on_leader(q{SELECT raft_alter_system('raft_pg.replication_roles', 'cdc')});
	});
$cluster->becomes(
	[ $cluster->names ],
	'SHOW raft_pg.replication_roles',
	'cdc', 'listing a consumer needs no restart');

sub consumer { return RaftConsumer->new($cluster, @_); }
sub session  { return $cluster->client($_[0] // $leader, user => 'cdc'); }
sub cdc      { return session($_[1])->value($_[0]); }
sub now      { return cdc('SELECT pg_current_wal_lsn()'); }

sub ids
{
	return join ' ', map { /id\[integer\]:(\d+)/ ? $1 : /^(BEGIN|COMMIT)/ ? () : $_ } @_;
}
sub outcome { return RaftDatabases::describe($_[0]->query($_[1])); }

# Commits a transaction for each of these ids, and returns the position after them.
sub insert
{
	$cluster->client($leader)->run(map { "INSERT INTO item VALUES ($_)" } @_);
	return now();
}

sub changes
{
	my ($verb, $slot, $limits) = @_;
	my $result =
	  session($first)
	  ->query("SELECT data FROM pg_logical_slot_${verb}_changes('$slot', "
		  . ($limits // 'NULL, NULL')
		  . q{, 'include-xids', '0')});

	return $result->{error} ? $result->{error}{M} : map { @$_ } @{ $result->{rows} };
}

sub slots_become
{
	my ($names, $test) = @_;
	return $cluster->becomes(
		[ $cluster->names ],
		q{SELECT concat(string_agg(slot_name, ' ' ORDER BY slot_name)) FROM pg_replication_slots},
		$names, $test);
}

# Returns the value of a query for a session that sees the server's LSNs.
sub on_server { return $cluster->client($_[0])->run('SET raft_pg.backup_tool = on', $_[1]); }

# Returns how many markers the leader writes while it commits this id.
sub markers_of
{
	my $start = on_server($leader, 'SELECT pg_current_wal_insert_lsn()');
	my $node  = $cluster->node($leader);

	insert(@_);
	$cluster->execute($leader, 'CHECKPOINT');

	# Without their names, pg_waldump reads the header of any file, even a preallocated one.
	my @files = map { $cluster->value($leader, "SELECT pg_walfile_name($_)") } "'$start'",
	  'pg_current_wal_lsn()';
	my ($dump) = run_command([ 'pg_waldump', '-p', $node->data_dir, '-s', $start, @files ]);
	return $dump =~ /COMMIT/ ? scalar(() = $dump =~ /LogicalMessage.*prefix "raft_pg"/g) : -1;
}

# Returns how many warnings a role gets when it asks twice for the current LSN.
sub lsn_warnings
{
	my $notices = $cluster->client($leader, @_)->notices_of(('SELECT pg_current_wal_lsn()') x 2);

	return scalar(() = $notices =~ /cannot be compared/g);
}

# --- creating slots ---

is(lsn_warnings(), 0, "without failover slots, the server's LSN draws no warning");
is(markers_of(-1), 0, 'a database without failover slots has no markers in its WAL');

# The second follower is away, and has to create the database's first slot while it catches up.
$cluster->node($second)->stop;
my $consumer = consumer($first);
my $system   = $consumer->query('IDENTIFY_SYSTEM')->{rows}[0];
my $writer   = $cluster->client($leader);

$writer->send_query(
	q{DO $$BEGIN WHILE NOT EXISTS (SELECT FROM item WHERE id = 0) LOOP
		INSERT INTO note DEFAULT VALUES; COMMIT; END LOOP; END$$});
my $exported =
  $consumer->query('CREATE_REPLICATION_SLOT exported LOGICAL test_decoding')->{rows}[0];
my $count  = 'SELECT count(*) FROM note';
my %copied = (
	exported => session($first)->run(
		'BEGIN ISOLATION LEVEL REPEATABLE READ',
		"SET TRANSACTION SNAPSHOT '$exported->[2]'",
		$count),
	used => $consumer->run(
		'BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ',
		q{CREATE_REPLICATION_SLOT used LOGICAL test_decoding (SNAPSHOT 'use')},
		$count));
$consumer->run('COMMIT');
is(markers_of(0) > 0, 1, 'markers are logical messages, which pg_waldump knows');
$writer->answer;
$cluster->start_again($second);

is("@$exported[0, 3]", 'exported test_decoding', 'a slot is created through a follower');
is( cdc(q{SELECT slot_name FROM pg_create_logical_replication_slot('polled', 'test_decoding')},
		$first),
	'polled',
	'a slot is created in SQL through a follower');
consumer($leader)->run('CREATE_REPLICATION_SLOT stream LOGICAL test_decoding NOEXPORT_SNAPSHOT');
slots_become('exported polled stream used', 'every node has the slots');

foreach (
	[ 'CREATE_REPLICATION_SLOT polled LOGICAL pgoutput', '42710', 'a name is used once' ],
	[   'CREATE_REPLICATION_SLOT x LOGICAL plpgsql',
		'42501|42883',
		'a library that is no plugin is refused' ],
	[ 'CREATE_REPLICATION_SLOT x LOGICAL raft_pg', '42501|22023', 'the plugin raft_pg is refused' ],
	[   'CREATE_REPLICATION_SLOT x LOGICAL pgoutput USE_SNAPSHOT',
		'25000',
		'only a transaction can use a snapshot' ],
	[   'CREATE_REPLICATION_SLOT x LOGICAL pgoutput (SNAPSHOT odd)',
		'22023',
		'an unknown use of the snapshot is refused' ],
	[   "CREATE_REPLICATION_SLOT\nDROP TABLE item", '42601',
		'no line of a command is taken for SQL' ],
	[ 'START_REPLICATION SLOT x LOGICAL 0/0', '42704', 'a missing slot cannot be read' ],
	[ 'DROP_REPLICATION_SLOT x',              '42704', 'a missing slot cannot be dropped' ],
	[   'START_REPLICATION SLOT stream LOGICAL 50000/0',
		'22023',
		'a position beyond the log is refused' ],
	[ 'ALTER_REPLICATION_SLOT stream (FAILOVER)', 'ok|42601', 'a slot may ask for failover' ])
{
	like(outcome($consumer, $_->[0]), qr/^($_->[1])/, $_->[2]);
}

# --- other roles ---

is(lsn_warnings() . lsn_warnings(dbname => 'postgres') . lsn_warnings(user => 'cdc'),
	'010', "a session is warned once that the server's LSN says nothing about a consumer");
ok( !$cluster->node($leader)->log_contains('cannot be compared'),
	"the warning about the server's LSN is not logged");

my $mover = consumer($first, user => 'mover');
is($mover->start('stream'), 'ok', 'a listed superuser can stream without REPLICATION');
$mover->stop;
$mover->close;

my $other = consumer($leader, user => 'other', options => '-c raft_pg.backup_tool=on');
foreach my $create ('CREATE_REPLICATION_SLOT own LOGICAL test_decoding',
	q{SELECT pg_create_logical_replication_slot('own', 'test_decoding')})
{
	$other->query('DROP_REPLICATION_SLOT own');
	like(
		$other->notices_of($create),
		qr/WARNING.*only on this node/,
		"a session with the server's LSNs is warned by $create");
}
like(outcome($other, q{SELECT pg_replication_slot_advance('stream', pg_current_wal_lsn())}),
	qr/^55000/, "the server's LSN does not advance the group's slot");
like($consumer->start('own'), qr/^55000/, "a replication role cannot read a node's own slot");
like($cluster->outcome($leader, "SELECT $_", user => 'reader'), qr/^42501/, "$_ needs REPLICATION")
  foreach q{pg_logical_slot_peek_changes('polled', NULL, NULL)},
  q{pg_drop_replication_slot('polled')},
  q{pg_create_logical_replication_slot('x', 'pgoutput')},
  q{pg_replication_slot_advance('polled', '0/1')};

my $hundred = insert(1 .. 100);
is( cdc(q{SELECT pg_current_wal_lsn() - confirmed_flush_lsn BETWEEN 1 AND 1e8
		FROM pg_replication_slots WHERE slot_name = 'own'}),
	't',
	"a replication role sees the lag of a node's own slot in bytes");
is( ids(map { @$_ } @{
			$other->query(q{SELECT data FROM pg_logical_slot_get_changes('own', NULL, NULL)})
			  ->{rows} }),
	"@{[1 .. 100]}",
	"a node's own slot shows no markers");
$other->run('DROP_REPLICATION_SLOT own');

# --- reading ---

is(ids(changes(peek => 'polled', 'NULL, 5')), '1 2',           'a limit of rows ends at a commit');
is(ids(changes(get  => 'polled')),            "@{[1 .. 100]}", 'peeking consumes nothing');
is_deeply([ changes(get => 'polled') ], [], 'consuming changes causes no further changes');

is($consumer->start('stream'), 'ok', 'a stream starts through a follower');
is( ids($consumer->read_until($hundred)),
	"@{[1 .. 100]}",
	'a stream has the commits since the creation');
my $fifty = cdc("SELECT pg_lsn '$consumer->{positions}[149]'");    # version 19 pads it with zeros
$consumer->confirm($fifty);
$cluster->becomes(
	[$leader], q{SET LOCAL ROLE cdc; SELECT concat_ws(' ', plugin, active, state, flush_lsn,
		confirmed_flush_lsn, restart_lsn < flush_lsn, flush_lag > '0')
	FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid},
	"test_decoding t streaming $fifty $fifty t t",
	"the views show the consumer's plugin and position");
like(consumer($second)->start('stream'), qr/^55006/, 'a slot has one consumer at a time');

$writer->run(
	q{SELECT pg_logical_emit_message(true, 'outbox', 'paid'), pg_logical_emit_message(false, 'p', 'loose')},
	'SET raft_pg.local_writes = on',
	'INSERT INTO item VALUES (1000)',
	'DELETE FROM item WHERE id = 1000',
	'RESET raft_pg.local_writes',
	'TRUNCATE item');
my $events =
	'message: transactional: 0 prefix: p, sz: 5 content:loose '
  . 'message: transactional: 1 prefix: outbox, sz: 4 content:paid table public.item: TRUNCATE: (no-flags)';
my $before = insert(101 .. 200);
is( ids($consumer->read_until($before)),
	"$events @{[101 .. 200]}",
	'a stream has TRUNCATE and messages, but no local writes');
my $stored = $consumer->{positions}[-151];

# --- a failover ---

my $temporary = session();
$temporary->run(q{SELECT pg_create_logical_replication_slot('brief', 'pgoutput', true)});
$cluster->client($leader)->run(
	q{SELECT pg_replication_origin_create('elsewhere')},
	q{SELECT pg_replication_origin_session_setup('elsewhere')},
	'INSERT INTO item VALUES (201)');
is( $temporary->value(
		q{SELECT string_agg(chr(get_byte(data, 0)), '') FROM
		pg_logical_slot_get_binary_changes('brief', NULL, NULL, 'proto_version', '3',
			'publication_names', 'items', 'streaming', 'on', 'two_phase', 'on')}),
	'BORIC',
	'a temporary slot works, and pgoutput accepts streaming and two-phase decoding');

$writer->run('BEGIN', 'INSERT INTO item VALUES (999)');
my $creator = consumer($leader);
$creator->send_query('CREATE_REPLICATION_SLOT unfinished LOGICAL pgoutput');
slots_become(
	'brief exported polled stream unfinished used',
	'a slot is on all nodes before it has a position');

my $former = $leader;
$cluster->crash($former);
$cluster->settle($first, $second);
$cluster->start_again($former);
$cluster->in_database(postgres => sub { $cluster->make_leader($second) });
$cluster->settle;
$leader = $cluster->leader;
slots_become('exported polled stream used', 'temporary and unfinished slots end with their leader');

$consumer = consumer($former);
my $again = $consumer->query('IDENTIFY_SYSTEM')->{rows}[0];
ok( $again->[0] eq $system->[0] && $again->[1] > $system->[1],
	'after a failover, the system is the same and its timeline is later');
my ($file, $history) = @{ $consumer->query("TIMELINE_HISTORY $again->[1]")->{rows}[0] // [] };
my ($parent, $switch) = split /\t/, $history // '';
is( $file && "$file $parent " . cdc("SELECT pg_lsn '$switch' BETWEEN '$before' AND '$again->[2]'"),
	sprintf('%08X.history %d t', $again->[1], $again->[1] - 1),
	'the timeline has a history, which says where it began');
like(outcome($consumer, 'TIMELINE_HISTORY 1000'), qr/^58P01/, 'a future timeline has no history');
my $after = insert(202 .. 300);
$consumer->start('stream');
is( ids($consumer->read_until($after)),
	"@{[51 .. 100]} $events @{[101 .. 300]}",
	'the next leader continues at the confirmed position');
is($consumer->stop . $consumer->start('stream', $stored), 'okok', 'a session can stream again');
is( ids($consumer->read_until($after)),
	"@{[151 .. 300]}",
	'the next leader continues at the position that the consumer names');
is( ids(changes(get => 'polled', "'$before', NULL")),
	"$events @{[101 .. 200]}",
	'the next leader continues in SQL, up to a position');
is( ids(changes(peek => 'polled', q{NULL, NULL, 'only-local', '1'})),
	"@{[202 .. 300]}",
	'the next leader knows which transactions had a replication origin');

my $notes = cdc($count);
is( ids(grep { /^(?!table public.item|message)/ } changes(peek => $_)),
	"@{[$copied{$_} + 1 .. $notes]}",
	"a node that was away has exactly the rows that the $_ snapshot does not have"
) foreach sort keys %copied;

# --- advancing and dropping ---

my $slot = q{FROM pg_replication_slots WHERE slot_name = 'polled'};
cdc("SELECT pg_replication_slot_advance('$_', '$after')") foreach qw(polled exported used);
is(cdc("SELECT confirmed_flush_lsn $slot") . ids(changes(peek => 'polled')),
	$after, 'a slot advances to exactly the given position');
like(outcome(session(), "SELECT pg_replication_slot_advance('polled', '$before')"),
	qr/^55000/, 'a slot cannot go back');

my %wal = map { $_ => on_server($_, 'SELECT pg_current_wal_lsn()') } $cluster->names;
$cluster->eventually(
	'all nodes let go of the WAL that a consumer has confirmed',
	sub {
		my $end = insert();
		$consumer->confirm($end);
		cdc("SELECT pg_replication_slot_advance('polled', '$end')");
		!grep { on_server($_, "SELECT restart_lsn >= '$wal{$_}' $slot") ne 't' }
		  keys %wal;
	});
$cluster->eventually(
	'the lag of a connected consumer falls to zero',
	sub {
		$consumer->confirm(now());
		cdc(q{SELECT pg_current_wal_lsn() - confirmed_flush_lsn FROM pg_replication_slots WHERE active}
		) == 0;
	});

my $silent = consumer($first, options => '-c wal_sender_timeout=200ms');
$silent->start('used');
is(ids($silent->read_until('50000/0')),
	'lost', 'a silent consumer is cut off after wal_sender_timeout');
my $hostile = consumer($first);
$hostile->start('used');
$hostile->send_message('d', 'r');
like(ids($hostile->read_until('50000/0')), qr/^08P01/, 'short feedback is a protocol violation');
$hostile->send_raw("Q\0\0\0\0");
ok($hostile->answer->{lost} || $hostile->answer->{lost},
	'an impossible length ends the connection');

my $dropper = consumer($first);
$dropper->send_query('DROP_REPLICATION_SLOT stream WAIT');
$consumer->close;
is(RaftDatabases::describe($dropper->answer), 'ok', 'a drop can wait for the consumer');

# A transaction is committed in the log, but waits behind an entry for the applier, which is held.
my ($advancer, $poller) = (session(), session());
my $inserter = $cluster->client($leader);
my $polling  = $poller->value('SELECT pg_backend_pid()');
my $watcher  = session();
my @appliers = $cluster->processes($leader, 'raft_pg applier');
my $current  = 'SELECT pg_current_wal_flush_lsn()';

kill 'STOP', @appliers;
foreach ([ $advancer, "SELECT pg_replication_slot_advance('exported', ($current))" ],
	[ $inserter, 'INSERT INTO item VALUES (400)' ])
{
	my $previous = $watcher->value($current);

	$_->[0]->send_query($_->[1]);
	$cluster->wait_until('the entry', sub { $watcher->value($current) ne $previous });
}
$poller->send_query("SELECT data FROM pg_logical_slot_peek_changes('polled', ($current), NULL)");
$cluster->wait_until(
	'the peek to wait or end',
	sub {
		$watcher->value(
			"SELECT count(*) FROM pg_stat_activity WHERE pid = $polling
			AND query ~ 'peek' AND wait_event_type IN ('Client', 'Extension')");
	});
kill 'CONT', @appliers;
is(ids(map { @$_ } @{ $poller->answer->{rows} }),
	'400', 'a peek up to the current position has all that an advance to it would pass');
$_->answer foreach $advancer, $inserter;

$cluster->execute($leader, 'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots');
slots_become('', 'an operator drops slots on all nodes at once');
is(markers_of(301), 0, 'the markers end with the last slot');

# --- a sender that is held up ---

# Returns a consumer that has read the slot "late" to its end, and the PID of its sender.
sub idle_consumer
{
	my $idle = consumer($leader, @_);
	my $pid  = $idle->value('SELECT pg_backend_pid()');

	$idle->{replies} = 1;
	$idle->start('late');
	$idle->read_until(now());
	return $idle, $pid;
}

# Returns true if the sender answers two pings in turn between the next two rows that it sends.  It
# would answer one in any case, just before the second row.
sub answers_between_rows
{
	my $reader = consumer($leader);
	my $seen   = '';

	$reader->start('late');
	$reader->ping;
	while ($seen !~ /w.*w/)
	{
		my (undef, $body) = $reader->receive or last;

		$reader->ping if $body =~ /^k/;
		$seen .= $1 if $body =~ /^(k|w(?=.*item: INSERT))/s;
	}
	$reader->close;
	return $seen =~ /wkk+w/;
}

$cluster->define('CREATE TABLE big AS SELECT generate_series(1, 100000) AS v');
cdc(q{SELECT pg_create_logical_replication_slot('late', 'test_decoding')});
$cluster->define(
	join ';',
	'INSERT INTO item VALUES (500)',
	('ALTER TABLE big ALTER v TYPE int USING v + 1') x 3,
	'INSERT INTO item VALUES (501)');
SKIP:
{
	skip 'PostgreSQL reports no progress within a rewrite', 1
	  if $cluster->node($leader)->pg_version->major < 16;
	ok( $cluster->wait_until('an answer', \&answers_between_rows),
		'a sender answers while it passes over the rewrite of a table');
}
my $hurried = consumer($leader, options => '-c wal_sender_timeout=4s');
$hurried->start('late');
$cluster->becomes(
	[$leader], q{SELECT spill_count > 0 FROM pg_stat_replication_slots WHERE slot_name = 'late'},
	't',       'with a short timeout, a sender writes a transaction to disk in smaller parts');
$hurried->close;
$cluster->wait_until('the sender to end',
	sub { !$cluster->value($leader, 'SELECT count(active_pid) FROM pg_replication_slots') });

# A new slot has nothing to decode, so its sender has not asked for a reply yet when it is stopped.
cdc(q{SELECT pg_drop_replication_slot('late')});
cdc(q{SELECT pg_create_logical_replication_slot('late', 'test_decoding')});
my ($idle, $sender) = idle_consumer(options => '-c wal_sender_timeout=2s');
kill 'STOP', $sender;
sleep 3;
kill 'CONT', $sender;
ok($idle->await_keepalive(1), 'a sender that was held up asks its consumer before it gives up');
$idle->close;

# The position is proposed within a second, and waits in the queue of the node worker.
$cluster->configure([$leader], election_timeout => '60s');
insert(502);
($idle) = idle_consumer(options => '-c raft_pg.wait_timeout=0');
my $position = now();
my @workers  = $cluster->processes($leader, 'raft_pg node');
kill 'STOP', @workers;
$idle->confirm($position);
sleep 2;
1 while $idle->receive(timeout => 0.01);
$idle->ping;
ok($idle->await_keepalive(0),
	"a sender answers while the log does not take its consumer's position");
kill 'CONT', @workers;
$cluster->configure([$leader], election_timeout => '4s');
$idle->close;

# --- a drop that is held up, as at the end of a subscriber's copy of a table ---

$dropper  = consumer($first, options => '-c raft_pg.wait_timeout=5s');
@appliers = $cluster->processes($leader, 'raft_pg applier');
kill 'STOP', @appliers;
is(outcome($dropper, 'DROP_REPLICATION_SLOT late WAIT'),
	'ok', 'a drop that is committed succeeds, although it is not applied');
kill 'CONT', @appliers;

# Creates the slot "late", and returns a session whose drop of it waits, and the consumer for which.
sub waiting_drop
{
	my $session = consumer($leader);
	my $pid     = $session->value('SELECT pg_backend_pid()');

	$session->run('CREATE_REPLICATION_SLOT late LOGICAL test_decoding NOEXPORT_SNAPSHOT');
	my ($obstacle) = idle_consumer();
	$session->send_query('DROP_REPLICATION_SLOT late WAIT');
	$cluster->wait_for($leader,
		"SELECT raft_barrier() FROM pg_stat_activity WHERE pid = $pid AND wait_event_type = 'Extension'"
	);
	return $session, $obstacle;
}

# Returns the positions of the messages for BEGIN, of a plugin that puts them off and of one that does not.
sub begins
{
	return cdc(
		q{SELECT string_agg(lsn::text, ' ') FROM (
			SELECT lsn, data FROM pg_logical_slot_peek_binary_changes('eager', NULL, NULL) UNION ALL
			SELECT lsn, data FROM pg_logical_slot_peek_binary_changes('lazy', NULL, NULL,
				'proto_version', '1', 'publication_names', 'items')) s
		WHERE get_byte(data, 0) = ascii('B')});
}

cdc("SELECT pg_create_logical_replication_slot($_)")
  foreach q{'eager', 'test_decoding'}, q{'lazy', 'pgoutput'};

# Rows before a rename have other positions on each node.
$cluster->client($leader)->run(
	'INSERT INTO item VALUES (600)',
	'INSERT INTO item VALUES (601); ALTER TABLE item RENAME id TO key; ALTER TABLE item RENAME key TO id'
);
my $begins = begins();

$cluster->configure([$leader], drain_timeout => '60s');
($dropper, $idle) = waiting_drop();
my $successor = ($cluster->others($leader))[0];
my $drain     = RaftDrain->begin($cluster, $leader, "raft_transfer_leadership('$successor')");

# Once only the drop holds the drain up, give the leader time to end its session by mistake.
$drain->end(sub { $dropper->is_ready('read', 2); $idle->close; });
is(RaftDatabases::describe($dropper->answer), 'ok', 'a switchover waits for a drop');
$cluster->settle;
$leader = $cluster->leader;
is(begins(), $begins // 'some', 'BEGIN has the same position on all nodes');
cdc("SELECT pg_drop_replication_slot('$_')") foreach qw(eager lazy);

# The followers get the entry of a drop only when their leader hangs, and the next one commits it.
($dropper, $idle) = waiting_drop();
my @followers = $cluster->others($leader);
my @deaf      = map { $cluster->processes($_, 'raft_pg node') } @followers;
my $observer  = $cluster->client($leader);
my $stored_at = 'SELECT durable_index FROM pg_stat_raft';
my $earlier   = $observer->value($stored_at);
@workers = $cluster->processes($leader, 'raft_pg node');
kill 'STOP', @deaf;
$idle->close;
$cluster->wait_until('the entry', sub { $observer->value($stored_at) > $earlier });
kill 'STOP', @workers;
kill 'CONT', @deaf;
$cluster->settle(@followers);
kill 'CONT', @workers;
is(RaftDatabases::describe($dropper->answer), 'ok',
	'a drop succeeds if the next leader commits it');
$cluster->settle;
$leader = $cluster->leader;
slots_become('', 'interrupted drops leave no slot on any node');

my @many = map { consumer($leader) } 1 .. 8;
is(scalar @many,                   8,  'relays use up none of max_wal_senders');
is($cluster->differences($leader), '', 'the nodes have the same contents');

done_testing();
