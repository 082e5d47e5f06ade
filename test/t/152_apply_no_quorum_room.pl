# If the quorum needs a stuck member whose log is full, no client hangs, and there is a way on.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use RaftManual;
use RaftShorthand qw(run error set);
use Test::More;

my $cluster =
  RaftCluster->new(
	settings => { 'raft_pg.max_log_size' => '1MB', 'raft_pg.election_timeout' => '1s' });
my $leader = RaftManual::start($cluster);
my ($stuck, $healthy) = $cluster->others($leader);

# --- a snapshot whose source falls silent ---

$cluster->secretly($stuck, 'ALTER TABLE item ADD own int');
run($leader, q{INSERT INTO item (word) VALUES ('x')});
my $points = RaftInjection->new($cluster, $stuck);
$points->set('snapshot_taken', 'wait');
set('repair_delay', 0, $stuck);
$points->wait_reached('snapshot_taken');
set('repair_delay', -1, $stuck);
$cluster->pause($_) foreach $leader, $healthy;
$points->clear('snapshot_taken');
ok( $cluster->wait_for(
		$stuck, 'SELECT count(*) FROM pg_stat_progress_raft_snapshot WHERE pid IS NULL'),
	'a repair ends when no source is left, so that the applier can try again');
$cluster->resume($_) foreach $leader, $healthy;
like(
	$cluster->state($stuck)->{reason},
	qr/the last snapshot failed/,
	'raft_state() says that the last snapshot has failed');

# --- the member with room fails ---

$cluster->wait_until('a healthy leader', sub { ($leader = $cluster->wait_leader) ne $stuck });
($healthy) = $cluster->others($leader, $stuck);
run($leader, q{CREATE TABLE filler (data text); ALTER TABLE filler ALTER data SET STORAGE external;
	DO 'BEGIN FOR i IN 1..30 LOOP INSERT INTO filler VALUES (repeat(''x'', 50000)); COMMIT; END LOOP; END'}
);
set('wait_timeout', '2s', $cluster->names);
my $writer = $cluster->client($leader, timeout => $RaftCluster::patience);
$writer->query('SET raft_pg.wait_timeout = 0');    # only that of the server ends its wait
$writer->query('BEGIN; ALTER TABLE filler ADD more text');
$cluster->pause($healthy);
like(
	$writer->query('COMMIT')->{error}{D},
	qr/have room in their logs|is stuck at entry/,
	'a COMMIT that no quorum can store ends, and says why');
like(error($leader, q{INSERT INTO item (word) VALUES ('a')}),
	qr/^53400/, 'later writers get a definite error');
$cluster->resume($healthy);

# --- the leader fails ---

@RaftCluster::planted = '53400';

ok($cluster->on_leader(q{INSERT INTO item (word) VALUES ('b')}),
	'writes go on when the member is back');
$cluster->wait_until('a healthy leader', sub { ($leader = $cluster->wait_leader) ne $stuck });
($healthy) = $cluster->others($leader, $stuck);
$cluster->kill9($leader);
$cluster->eventually(
	'a new leader whose first entry no quorum can store names that cause',
	sub { error($healthy, q{INSERT INTO item (word) VALUES ('c')}) =~ /^53400/ });
set('repair_delay', 0, $stuck);
ok( $cluster->on_leader(q{INSERT INTO item (word) VALUES ('d')}, $healthy),
	'writes succeed again once the stuck member is repaired');
$cluster->start_again($leader);
$cluster->catch_up;
is(RaftManual::words($cluster, $_), 'x y z x b d', "$_ has what was acknowledged")
  foreach $cluster->names;

# --- the cause ends before the repair begins ---

$leader = $cluster->wait_leader;
($stuck) = $cluster->others($leader, $stuck);
my $offset = -s $cluster->node($stuck)->logfile;
$cluster->define('CREATE TABLE trap (id) AS VALUES (1)');
$cluster->locally($stuck, 'DELETE FROM trap');
$points = RaftInjection->new($cluster, $stuck);
$points->set('snapshot_requested', 'wait');
set('repair_delay', 0, $stuck);
$cluster->on_leader('DELETE FROM trap');
my $worker = $points->wait_reached('snapshot_requested');
$cluster->locally($stuck, 'INSERT INTO trap VALUES (1)');
$cluster->catch_up;
$cluster->define('DROP TABLE trap');
$points->clear('snapshot_requested');
$cluster->wait_until('the end of the snapshot worker', sub { !RaftProcesses::alive($worker) });
ok( !$cluster->node($stuck)->log_contains(qr/installed a snapshot/, $offset),
	'a repair is canceled if the applier has meanwhile passed the entry by itself');

done_testing();
