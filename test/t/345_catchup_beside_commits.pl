# A node installs a snapshot while its own sessions commit.  None of them commits out of order, and
# the views never show more as applied than as committed.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/../differential";
use RaftDatabases;
use RaftExtra;
use RaftInjection;
use Test::More;
use Thresholds;

Thresholds::share(PostgreSQL::Test::Utils::tempdir_short() . '/thresholds');
my $cluster = RaftDatabases->new(
	database       => 'postgres',
	reuse_sessions => 0,
	proxy          => 1,
	settings       => { 'raft_pg.max_log_size' => '4MB', 'raft_pg.election_timeout' => '2s' });
my $old    = $cluster->start;
my @others = $cluster->others($old);
my $stop   = RaftInjection->new($cluster, $old);

$cluster->set_apply;

sub begin
{
	my ($sql) = @_;
	my $client = $cluster->client($old);
	$client->send_query($sql);
	return $client;
}

$cluster->node($old)->safe_psql(
	'postgres',
	q{CREATE SCHEMA app; CREATE TABLE app.item (id int PRIMARY KEY); CREATE SEQUENCE app.n;
	CREATE VIEW app.items AS TABLE app.item; CREATE UNLOGGED TABLE app.cache (id int)});

# --- a leader is repaired ---

# It would transfer the leadership first if another member could lead.
$cluster->on_leader("SELECT raft_alter_node('$_', kind => 'learner')") foreach @others;
$stop->set('snapshot_taken', 'wait');
my $open = $cluster->client($old);
$open->run('BEGIN; INSERT INTO app.item VALUES (4)');
my $repair = begin('SELECT raft_repair()');
$cluster->wait_for($old,
	q{SELECT count(*) FROM pg_locks WHERE relation = 'app.item'::regclass AND NOT granted});
is( $open->errors(
		q{SET lock_timeout = 100; INSERT INTO app.items VALUES (5); INSERT INTO app.cache VALUES (5); COMMIT}
	),
	'',
	'a transaction for which a repair waits can write further relations');
$stop->wait_reached('snapshot_taken');
my @writers = map { begin($_) } 'INSERT INTO app.item VALUES (1)', 'ALTER TABLE app.item ADD n int',
  q{BEGIN; SET LOCAL raft_pg.request_id = '00000000-0000-0000-0000-000000000001'; COMMIT},
  q{SELECT nextval('app.n')}, 'INSERT INTO app.items VALUES (2)',
  'INSERT INTO app.cache VALUES (3); INSERT INTO app.item VALUES (3)';
$cluster->wait_until(
	'the writers to wait, or to be through',
	sub {
		$cluster->value($old, 'SELECT count(*) FROM pg_locks WHERE NOT granted') +
		  grep({ $_->is_answered } @writers) >= @writers;
	});
is(scalar(grep { $_->is_answered } @writers), 0, 'nothing commits beside a snapshot');
$stop->clear('snapshot_taken');
is(join('', map { $_->answer->{error}{M} // '' } $repair, @writers),
	'', 'commits wait for the repair of their leader');
is($cluster->differences($old),
	'', 'commits that have waited for the repair of their leader are on all nodes');
$cluster->on_leader("SELECT raft_alter_node('$_', kind => 'voter')") foreach @others;
$cluster->catch_up;

# --- a follower has an index to build, and too many relations to keep them locked ---

my $held      = RaftInjection->new($cluster, $others[0]);
my $repairing = $cluster->client($others[0]);

Thresholds::lower($_, 0) foreach qw(most_locks() RAFT_QUICK_PAGES BUDGET_MS);
$held->set($_, 'wait')   foreach qw(settling snapshot_defining);
$cluster->define('CREATE INDEX late ON app.item (n)');
$held->wait_reached('settling');
$repairing->send_query('SELECT raft_repair()');
$held->wait_reached('snapshot_defining');
$held->clear('settling');
$cluster->wait_for(
	$others[0],
	q{SELECT 1 FROM pg_locks WHERE NOT granted
	UNION SELECT 1 FROM pg_index WHERE indexrelid = 'app.late'::regclass AND indisready});
$held->clear('snapshot_defining');
is(RaftDatabases::describe($repairing->answer),
	'ok', 'an index build does not fail a snapshot that has unlocked its tables');
Thresholds::restore();

# --- a deposed leader needs a snapshot ---

# This transaction locks no table for which the snapshot would wait.  Its node notices late that it
# is cut off, and would give the session ten such timeouts to end.
$cluster->execute($old, $_)
  foreach q{ALTER SYSTEM SET raft_pg.election_timeout = '60s'}, 'SELECT pg_reload_conf()';
$stop->set('commit_pending', 'wait');
my $waiting = begin('CREATE FUNCTION app.lost() RETURNS int RETURN 1');
$stop->wait_reached('commit_pending');
$cluster->proxy->cut([$old], \@others);
$stop->clear('commit_pending');
my $new   = $cluster->wait_leader(@others);
my $index = $cluster->state($new)->{last_index};
$cluster->wait_until(
	'the log to wrap',
	sub {
		$cluster->value($new, q{SELECT raft_propose(repeat('0123456789', 20000))});
		$cluster->value($new, 'SELECT first_index FROM pg_stat_raft') > $index + 2;
	});
ok(!$waiting->is_answered, 'a COMMIT on a leader that is cut off waits until the link is back');
$cluster->proxy->reset([$old], \@others);
$cluster->proxy->heal_all;
my $error = $waiting->answer->{error};
is( "@$error{qw(V C M)}",
	'FATAL 08007 the outcome of the transaction is unknown',
	'a COMMIT on a node that needs a snapshot does not become next in the commit order');
like($error->{D}, qr/needs a snapshot/, 'a COMMIT and a snapshot do not wait for each other');
$cluster->execute($old, $_) foreach 'ALTER SYSTEM RESET ALL', 'SELECT pg_reload_conf()';
ok($cluster->wait_same_state, 'a deposed leader catches up after its COMMIT has given up');
is( $cluster->value(
		$old, "SELECT index > $index AND to_regproc('app.lost') IS NULL FROM raft.installed"),
	't',
	'a node catches up by a snapshot, without the transaction that was lost');

end_unless_extra();

# --- the applier learns of a snapshot before the node worker ---

my $worker =
  $cluster->value($old, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg node'});
$stop->set('ready', "wait $worker");
$cluster->propose($new, 'holds the node worker');
$stop->wait_reached('ready');
$index = $cluster->propose($new, 'only in the snapshot');
begin("SELECT raft_repair('$new')")->answer;
$cluster->wait_applied($index, $old);
is($cluster->value($old, "SELECT $_->[1] FROM $_->[0] WHERE node = '$old'"),
	't', "right after a snapshot, $_->[0] has $_->[1]")
  foreach [ 'raft_state()', 'commit_index BETWEEN applied_index AND last_index' ],
  [ 'pg_stat_raft', 'least(commit_index, durable_index) BETWEEN applied_index AND last_index' ],
  [ 'pg_stat_raft_cluster', 'commit_index >= applied_index' ];
$stop->clear('ready');
ok($cluster->wait_same_state,
	'the node worker follows a snapshot of which the applier has learnt first');

done_testing();
