# Members that cannot apply are seen, do not lead while another one can, and repair themselves.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDirectory;
use RaftManual;
use RaftShorthand qw(run error set);
use Test::More;

my $cluster = RaftCluster->new(
	settings => {
		'max_connections'          => 100,
		'raft_pg.max_log_size'     => '1MB',
		'raft_pg.max_replay_lag'   => '1s',
		'raft_pg.max_apply_delay'  => -1,
		'raft_pg.election_timeout' => '1s' });
my $leader = RaftManual::start($cluster);
my ($one, $two) = $cluster->others($leader);

sub comes_true { return $cluster->becomes($_[0], $_[1], 't', $_[2]); }

# These nodes lose the row with this tag, and so are stuck at the transaction that deletes it.
sub poison
{
	my ($tag, @names) = @_;

	$cluster->catch_up;
	$cluster->locally($_, "DELETE FROM trap WHERE tag = '$tag'") foreach @names;
	return;
}

# --- one stuck follower ---

run($leader, 'CREATE TABLE filler (id int PRIMARY KEY, data text)');
run($leader, 'ALTER TABLE filler ALTER data SET STORAGE EXTERNAL');
run($leader, q{CREATE TABLE trap (tag) AS VALUES ('x'), ('y'), ('z')});
poison($_->[0], $_->[1]) foreach [ 'x', $one ], [ 'y', $two ];
run($leader, q{WITH t AS (DELETE FROM trap WHERE tag = 'x') INSERT INTO item (word) VALUES ('x')});
like(error($leader, "SELECT raft_transfer_leadership('$one', '1s')"),
	qr/^57014/, 'a transfer waits for a node that has only just met its entry');
comes_true(
	$two,
	qq{SELECT state = 'stuck' AND reason ~ 'differs' AND flush_lag_entries = 0 AND flush_lag = '0'
	AND replay_lag_entries = 1 AND replay_lag > '0' FROM pg_stat_raft_cluster WHERE node = '$one'},
	'raft_cluster shows a node that has the log but cannot apply it');
comes_true(
	$one,
	q{SELECT state = 'stuck' AND replay_lag_entries = 1 AND replay_lag > '0' FROM pg_stat_raft},
	'a stuck node shows that in its own pg_stat_raft');
comes_true(
	$leader, qq{SELECT bool_and((state, replay_lag_entries, can_take_over) =
	CASE node WHEN '$one' THEN ('stuck'::text, 1::bigint, false) ELSE ('running'::text, 0::bigint, true) END)
	FROM pg_stat_raft_replication}, 'the leader shows a stuck node, and who could take over');
comes_true(
	$leader,
	'SELECT reason IS NULL FROM raft_state()',
	'the leader does not warn while one member could take over');

my $transfer = $cluster->client($leader);
$transfer->send_query("SELECT raft_transfer_leadership('$one', '2s')");
is(error($leader, q{INSERT INTO item (word) VALUES ('a')}),
	'', 'writes continue while a transfer to it waits');
like(
	$transfer->answer->{error}{D},
	qr/Node "$one" is stuck at entry \d+/,
	'a transfer to a stuck node fails, and says why');

# --- two stuck followers ---

run($leader, q{WITH t AS (DELETE FROM trap WHERE tag = 'y') INSERT INTO item (word) VALUES ('y')});
comes_true(
	$leader,
	q{SELECT reason ~ 'no other member could take over: .* is stuck .* is stuck' FROM raft_state()},
	'the leader warns when nobody could take over');
ok($cluster->wait_logged($leader, qr/WARNING:  no other member could take over/),
	'the leader logs that no member could take over');

set('wait_timeout', '2s', $leader);
my $writer = $cluster->client($leader, timeout => $RaftCluster::patience);
my ($rows, $result) = (0);

# A follower that fell behind by a whole log would take a snapshot, and no longer be stuck.  So we let both
# keep up, unless one has no room for the row.
for (; $rows < 1000; $rows++)
{
	$result = $writer->query("INSERT INTO filler VALUES ($rows, repeat('x', 50000))");
	last if $result->{error} || $result->{lost};
	$cluster->execute(
		$leader, q{DO 'BEGIN FOR i IN 1..200 LOOP
			EXIT WHEN (SELECT max(flush_lag_entries) = 0 FROM pg_stat_raft_replication);
			PERFORM pg_sleep(0.01);
		END LOOP; END'});
}
is($result->{error}{C}, '53400', 'when their logs are full, a writer gets a definite error');
like(
	$result->{error}{D},
	qr/Node "$one" is stuck at entry/,
	'the error for full logs names the stuck node');
like(
	error($leader, $_->[0]),
	qr/^53400 the Raft logs of the other members are full/,
	"$_->[1] gets a definite error when the other logs are full")
  foreach [ q{INSERT INTO filler VALUES (-1, repeat('x', 2000000))}, 'a transaction in chunks' ],
  [ q{SELECT raft_propose(repeat('x', 60000))}, 'a command' ];
like(error($one, q{SELECT raft_propose(repeat('x', 60000), '60s')}),
	qr/^53400/, 'a forwarded command gets a definite error when the other logs are full');
comes_true(
	$leader,
	'SELECT last_index = commit_index FROM raft_state()',
	'no entry is left undecided');
set('wait_timeout', '30s', $leader);

$cluster->kill9($leader);
$cluster->wait_until('the one that is further to lead',
	sub { $cluster->wait_leader($one, $two) eq $two });
$cluster->start_again($leader);
comes_true(
	$leader,
	'SELECT raft_is_leader()',
	'a stuck leader transfers the leadership when the healthy node is back');

# --- repair ---

set('repair_delay', '100ms', $cluster->names);
ok($cluster->catch_up, 'stuck nodes take a snapshot by themselves');
is(run($one, 'SELECT count(*) FROM filler WHERE id >= 0'),
	$rows, 'a repaired node has the acknowledged rows, and no others');
is($cluster->differences($leader), '', 'all nodes are alike');
comes_true(
	$_,
	q{SELECT repairs = 1 AND state = 'running' AND apply_error IS NULL FROM pg_stat_raft},
	"$_ counts its repair in pg_stat_raft") foreach $one, $two;
ok( $cluster->wait_logged(
		$one,
		qr/WARNING:  Raft node "$one" is stuck at entry \d+ and takes a snapshot.*\n.*differs/),
	'a node that repairs itself logs why');
comes_true(
	$leader,
	'SELECT reason IS NULL FROM raft_state()',
	"the leader's warning ends when members can take over again");

my $tablespace = q{SET allow_in_place_tablespaces = on; CREATE TABLESPACE late LOCATION ''};
run($_, $tablespace) foreach $cluster->names;
my $mount = RaftDirectory::unmount_tablespace($cluster->node($one));
run($leader, 'CREATE TABLE late () TABLESPACE late');
comes_true($one, 'SELECT repairs >= 3 FROM pg_stat_raft', 'a snapshot that fails is tried again');
like(
	error($one, 'SELECT raft_repair()'),
	qr/pg_tblspc/,
	'raft_repair() runs between automatic repairs, and says why it fails');
$mount->();
ok($cluster->catch_up, 'a node catches up once the cause of its failed repairs is gone');

run($leader, q{CREATE FUNCTION fatal(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN
	IF (SELECT backend_type FROM pg_stat_activity WHERE pid = pg_backend_pid()) = ''raft_pg applier'' AND $1 = 1
	THEN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(10); END IF; RETURN $1; END';
	CREATE TABLE deadly (id int PRIMARY KEY); CREATE INDEX ON deadly (fatal(id)); INSERT INTO deadly VALUES (1)}
);
ok($cluster->catch_up, 'a snapshot also helps if the entry ends the applier');
unlike(
	slurp_file($cluster->node($_)->logfile),
	qr/installed a snapshot of Raft node "\w" at index (\d+)\b.*is stuck at entry \1 and takes a/s,
	"$_ takes no second snapshot while its applier waits for a restart") foreach $one, $two;

# --- every survivor is stuck on a transaction ---

set('repair_delay', -1, $one, $two);
poison('z', $one, $two);
run($leader,
	q{BEGIN; WITH t AS (DELETE FROM trap WHERE tag = 'z') INSERT INTO item (word) VALUES ('z');
	CREATE TYPE doomed AS ENUM ('a'); UPDATE filler SET data = 'lost' WHERE id = 0; COMMIT;
	UPDATE filler SET data = 'kept' WHERE id = 0;
	CREATE DOMAIN needs_it AS doomed; CREATE TYPE later AS ENUM ('a'); INSERT INTO item (word) VALUES ('kept')}
);
$cluster->kill9($leader);
my $old = $leader;
$leader = $cluster->wait_leader($one, $two);
comes_true($_, q{SELECT state = 'stuck' FROM raft_state()}, "$_ is stuck") foreach $one, $two;
like(
	error($leader, 'SELECT raft_skip(apply_error_index) FROM pg_stat_raft'),
	qr/^55000 entry \d+ is a committed transaction/,
	'a transaction is not given up by accident');

my ($skip) = RaftManual::blocks($cluster, $leader, 'If every survivor is stuck');
my (undef, undef, $warnings) = $cluster->node($leader)->psql('postgres', $skip);
like(
	$warnings,
	qr/given up the transaction.*All of its changes are lost.*now stuck at entry/s,
	"the manual's way to skip a transaction warns of what it gives up");

# the old leader has applied more than the others, including what they have given up
$cluster->start_again($old);
comes_true(
	$old,
	q{SELECT role = 'leader' AND apply_error ~ 'which this node has' FROM pg_stat_raft},
	'the old leader returns, and stops at the decision');
$cluster->wait_leader;
like(error($leader, 'SELECT raft_repair()'),
	qr/^55000/, 'no node takes a snapshot of one that has applied a skipped transaction');
run($leader, $skip);
ok($cluster->on_leader(q{INSERT INTO item (word) VALUES ('new')}, $one, $two),
	'the group takes writes again');
ok($cluster->catch_up, 'the old leader repairs itself');
is( RaftManual::words($cluster, $_) . run($_, q{SELECT to_regtype('doomed')}),
	'x y z x a y kept new',
	"$_ has everything but the skipped transactions") foreach $cluster->names;

is(run($leader, 'SELECT data FROM filler WHERE id = 0'),
	'kept', 'a later update of a row that a skipped transaction has updated is applied');

# --- readers that block the backlog ---

$leader = $cluster->wait_leader;
($one, $two) = $cluster->others($leader);
my %readers = map { $_ => $cluster->client($_) } $one, $two;
$_->query('BEGIN; SELECT FROM item') foreach values %readers;
$writer = $cluster->client($leader, timeout => $RaftCluster::patience);
$writer->send_query(
	q{DO 'BEGIN ALTER TABLE item ADD early text;
	FOR i IN 1000..1040 LOOP COMMIT; INSERT INTO filler VALUES (i, repeat(''x'', 50000)); END LOOP; END'}
);
comes_true(
	$one,
	'SELECT log_bytes > 0.8 * log_capacity AND replay_lag_entries > 10 FROM pg_stat_raft',
	'logs fill up behind readers');
$_->query('COMMIT') foreach values %readers;
is($writer->answer->{error}, undef, 'a writer waits for the room');
$cluster->catch_up;

$_->query('BEGIN; SELECT FROM item') foreach values %readers;
my @crowd = map { ($cluster->client($one), $cluster->client($two)) } 1 .. 70;
$_->query('BEGIN; SELECT FROM item; SAVEPOINT s') foreach @crowd;
$_->send_query('SELECT pg_sleep(1000)')           foreach @crowd[ 0, 1 ];
run($leader, 'ALTER TABLE item ADD note text');
comes_true(
	$leader,
	qq{SELECT count(*) = 2 FROM pg_stat_raft_cluster WHERE state = 'lagging' AND reason ~ 'waits for a lock'},
	'followers behind a reader are shown as lagging');
$cluster->kill9($leader);
ok( $cluster->on_leader(q{INSERT INTO item (word, note) VALUES ('last', 'x')}, $one, $two),
	'a new leader does not wait for its readers, even if followers would for ever');
$leader = $cluster->wait_leader($one, $two);
my $outcome = $readers{$leader}->query('SELECT 1');
ok($outcome->{error} || $outcome->{lost}, 'a new leader ends the readers that block its applier');

done_testing();
