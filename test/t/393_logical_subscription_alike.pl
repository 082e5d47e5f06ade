# A subscription into a group behaves as on one server: it confirms a synchronous commit at once, reports
# only real conflicts after a failover, and is not disabled by what only a group does to its workers.  What it
# cannot do, it explains.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use RaftPublisher;
use Test::More;

# PostgreSQL would start a worker again only after 5 s.
my $cluster = RaftDatabases->new(
	spares   => ['publisher'],
	settings => {
		track_commit_timestamp      => 'on',
		max_prepared_transactions   => 2,
		wal_retrieve_retry_interval => '100ms' });
my $leader    = $cluster->start;
my $publisher = RaftPublisher->new($cluster);
my $version   = $cluster->node($leader)->pg_version;
my $table     = 'CREATE TABLE item (id int PRIMARY KEY, version int)';

sub on_leader  { $cluster->execute($leader, $_) foreach @_; return; }
sub leader_log { return slurp_file($cluster->node($leader)->logfile); }

# A test: all nodes get the publisher's rows.
sub arrives
{
	my ($name) = @_;
	my $sums = q{SELECT count(*) || ' ' || sum(version) FROM item WHERE id > 0};
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return $cluster->becomes([ $cluster->names ], $sums, $publisher->run($sums), $name);
}

$publisher->run($table);
on_leader(
	'CREATE ROLE shop LOGIN; GRANT CREATE ON SCHEMA public TO shop',
	"SET ROLE shop; $table; INSERT INTO item VALUES (0, 0)",
	'CREATE SUBSCRIPTION news '
	  . $publisher->source
	  . ' WITH (copy_data = off, disable_on_error, synchronous_commit = on, streaming = '
	  . ($version < 16 ? 'on)' : 'parallel)'));
$publisher->run('INSERT INTO item SELECT generate_series(1, 3000), 0');
arrives('a large transaction arrives');

# --- synchronous commits ---

# Nothing but the WAL writer, or the next entry of the log, would flush the commit record.
my $writer =
  $cluster->value($leader, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'});
my $idle = "SELECT wait_event ~* 'WalWriterMain' IS TRUE FROM pg_stat_activity WHERE pid = $writer";

# If we stopped it at work, it could keep WALWriteLock.
$cluster->wait_until(
	'the WAL writer to stop while it is idle',
	sub {
		kill STOP => $writer;
		return 0 if slurp_file("/proc/$writer/stat") !~ /\) T /;
		return 1 if $cluster->value($leader, $idle) eq 't';
		kill CONT => $writer;
		$cluster->wait_for($leader, $idle);
		return 0;
	});

# If another process happens to flush the commit record first, we try the next transaction.
my $unflushed =
  'SELECT max(local_lsn) > pg_current_wal_flush_lsn() FROM pg_replication_origin_status';
my $end;
$cluster->eventually(
	'a synchronous subscription confirms a transaction without the WAL writer',
	sub {
		$end //= $publisher->run(
			'UPDATE item SET version = 1 WHERE id = 1 RETURNING pg_current_wal_insert_lsn()');
		return 0
		  if !$publisher->run("SELECT count(*) FROM pg_stat_replication WHERE flush_lsn > '$end'");
		undef $end;
		return $cluster->value($leader, $unflushed) eq 't';
	});
kill CONT => $writer;

# --- the origin of each row ---

# A follower that is behind would apply all these as one transaction.  On the other one, the origin is
# in use, as it is on a former leader whose worker has not ended yet.
my ($behind, $busy) = $cluster->others($leader);
my $holder = $cluster->client($busy);
$cluster->catch_up;
$holder->run(q{SELECT pg_replication_origin_session_setup('pg_' || oid) FROM pg_subscription});
$cluster->crash($behind);
foreach my $id (2 .. 5)
{
	$publisher->run("UPDATE item SET version = 1 WHERE id = $id");
	$cluster->wait_for($leader, "SELECT version = 1 FROM item WHERE id = $id");
	on_leader("UPDATE item SET version = 7 WHERE id = 10 + $id");
}
$cluster->client($leader)->run(
	q{SELECT pg_replication_origin_create('program')},
	q{SELECT pg_replication_origin_session_setup('program')},
	q{BEGIN; SELECT pg_replication_origin_xact_setup('0/7', '2001-02-03');
		INSERT INTO item VALUES (-1, 0); COMMIT},
	'SELECT pg_replication_origin_session_reset()');
$cluster->start_again($behind);

my $origins =
  q{SELECT string_agg(concat_ws(' ', roname, stamp, n), ', ' ORDER BY stamp, roname) FROM (
	SELECT roname, CASE WHEN roident <> 0 THEN timestamp END stamp, count(*) n
	FROM item CROSS JOIN pg_xact_commit_timestamp_origin(item.xmin) LEFT JOIN pg_replication_origin USING (roident)
	GROUP BY 1, 2) s};
my $expected = $cluster->value($leader, $origins);
like(
	$expected,
	qr/^program 2001.* 1, pg_\d+ .* 2991, .*, 5$/,
	'the leader knows who has written each row');
$cluster->becomes([ $cluster->others($leader) ],
	$origins, $expected, "followers store each commit's origin, and the publisher's time");
$holder->run('SELECT pg_replication_origin_session_reset()');

$cluster->crash($behind);
$cluster->start_again($behind);
$cluster->becomes([$behind], $origins, $expected, 'a follower keeps the origins through a crash');

# A program may use an origin for each job, and drop it afterwards.
$cluster->client($leader)->run(
	map {
		(   "SELECT pg_replication_origin_create('job$_')",
			"SELECT pg_replication_origin_session_setup('job$_')",
			"BEGIN; SELECT pg_replication_origin_xact_setup('0/7', now()); UPDATE item SET version = $_ WHERE id = -1; COMMIT",
			'SELECT pg_replication_origin_session_reset()',
			"SELECT pg_replication_origin_drop('job$_')")
	} 1 .. 3);
$cluster->catch_up;
is( $cluster->value(
		$behind, q{SELECT count(*) FROM pg_replication_origin WHERE roname IN ('job1', 'job2')}),
	0,
	'a follower does not collect the origins that the leader has dropped');

$cluster->execute($busy, 'SELECT raft_repair()');
is( $cluster->value(
		$busy, q{SELECT count(pg_xact_commit_timestamp(xmin)) || ' of ' || count(*) FROM item}),
	'0 of 3002',
	'the rows of a snapshot do not look like local changes');

# --- a prepared transaction on a new leader ---

$cluster->client($leader, user => 'shop')
  ->run('BEGIN', 'SELECT FROM item WHERE id = 0 FOR SHARE', q{PREPARE TRANSACTION 'reader'});
$leader = $cluster->lead($behind);
$publisher->run('UPDATE item SET version = 2');
my $enabled = 'SELECT subenabled FROM pg_subscription';
$cluster->wait_until(
	'the subscription to fail twice',
	sub {
		(() = leader_log() =~ /FATAL: .*due to a prepared transaction/g) > 1
		  || $cluster->value($leader, $enabled) eq 'f';
	});
is($cluster->value($leader, $enabled),
	't', 'a subscription stays enabled while a prepared transaction keeps it from committing');
on_leader(q{COMMIT PREPARED 'reader'}, 'ALTER SUBSCRIPTION news ENABLE');
arrives('the subscription continues after COMMIT PREPARED');

end_unless_extra();

SKIP:
{
	skip 'PostgreSQL reports conflicts from version 18 on', 1 if $version < 18;
	my %conflicts =
	  map { $_ => 1 } leader_log() =~ /conflict=update_origin_differs.*?\(id\)=\((\d+)\)/gs;
	is(join(' ', sort keys %conflicts),
		'12 13 14 15',
		'a new leader reports conflicts for exactly the rows that a client has changed');
}

on_leader('INSERT INTO item VALUES (6000, 0)');
$publisher->run('INSERT INTO item SELECT generate_series(3001, 6000), 0');
$cluster->becomes([$leader], $enabled, 'f', 'a real error still disables the subscription');
on_leader('DELETE FROM item WHERE id = 6000', 'ALTER SUBSCRIPTION news ENABLE');
arrives('the subscription continues once the error is fixed');

# --- a slot with two-phase decoding ---

my $stopped = 'SELECT NOT subenabled AND pid IS NULL FROM pg_subscription, pg_stat_subscription';

# Lets the stopped subscription continue with another slot, and drops the old one.
sub change_slot
{
	my ($old, $new) = @_;

	$cluster->wait_until('the slot to be free',
		sub { $publisher->run('SELECT bool_or(active) FROM pg_replication_slots') eq 'f' });
	$publisher->run("SELECT pg_drop_replication_slot('$old')");
	on_leader("ALTER SUBSCRIPTION news SET (slot_name = '$new')", 'ALTER SUBSCRIPTION news ENABLE');
	return;
}

my $slot = 'news';
foreach my $case ([ small => 1 ], [ streamed => 3000 ])
{
	my ($name, $n_rows) = @$case;
	my $offset = length leader_log();

	on_leader('ALTER SUBSCRIPTION news DISABLE');
	$cluster->wait_for($leader, $stopped);
	$publisher->run("SELECT pg_create_logical_replication_slot('$name', 'pgoutput', false, true)");
	change_slot($slot, $name);
	$publisher->run(
		"BEGIN; UPDATE item SET version = version + 1 WHERE id <= $n_rows; PREPARE TRANSACTION 'x'"
	);
	$publisher->run(q{COMMIT PREPARED 'x'});
	$cluster->wait_for($leader, $stopped);
	like(
		substr(leader_log(), $offset),
		qr/ERROR: .*slot with "two_phase"/,
		"the error at a $name prepared transaction names the slot's option");
	$slot = "copy_of_$name";
	$publisher->run("SELECT pg_copy_logical_replication_slot('$name', '$slot')");
	change_slot($name, $slot);
	arrives("a $name prepared transaction arrives through a copy of the slot, as the hint says");
}

done_testing();
