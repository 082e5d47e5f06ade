# A slot that a node cannot serve, or that the group has lost, causes an error and never a gap.
# raft_check() reports it, and the leadership goes to a node that can serve it.  A node that is no
# longer a member keeps no WAL for slots.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftConsumer;
use RaftExtra;
use RaftHttp;
use RaftSlots;
use Test::More;

my $cluster = RaftSlots->new;
my $http    = RaftHttp->new($cluster);
my $leader  = $cluster->start;
my ($first, $second) = $cluster->others($leader);
my @all  = $cluster->names;
my $drop = q{SELECT pg_drop_replication_slot('live')};
my $lost = qr/^55000: can no longer get changes/;

$cluster->create_slot('live');
$cluster->insert(1 .. 100);
$cluster->check_finds('', "raft_check() does not object to the group's slots");
like($cluster->in_main($leader, $drop), qr/^55000/, 'a slot is not dropped from another database');
like($cluster->outcome($first, $drop),  qr/^25006/, 'a running follower does not drop its slot');

# --- a node that does not have changes ---

$cluster->execute($first, $_) foreach 'SELECT raft_stop()', $drop;
$cluster->slots_become([$first], '', 'a stopped node can drop its own slot');
my $open = $cluster->client($first, dbname => 'template1');
$open->run('BEGIN', 'SELECT pg_current_xact_id()');
$cluster->execute($first, 'SELECT raft_start()');
$cluster->check_finds("$first unserved slot live It has not created.*",
	'raft_check() reports a node whose new slot waits for a transaction');
$open->close;
$cluster->settle;
$cluster->check_finds(
	"$first unserved slot live It does not have changes.*",
	'raft_check() reports the node that does not have changes');
$cluster->insert(101 .. 200);

# It keeps the leadership for at least ten election timeouts.
$cluster->lead($first);
like(
	$cluster->changes(peek => 'live'),
	qr/^55000: this node does not have changes/,
	'a leader that does not have changes raises an error instead of skipping them');
my $consumer = RaftConsumer->new($cluster, $second);
$consumer->start('live');
like(($consumer->read_until('0/1'))[0], qr/^55000/, 'a stream gets that error before any change');
$consumer->close;

$cluster->configure([$first], election_timeout => '500ms');    # to save time
$cluster->eventually('a leader that cannot serve a slot transfers the leadership all its groups by itself',
	sub { ($cluster->is_settled(@all) || $first) ne $first });
$cluster->configure([$first], election_timeout => '3s');
is( $cluster->changes(get => 'live'),
	"@{[1 .. 200]}",
	'the successor of a leader that cannot serve a slot delivers all changes');
$cluster->check_finds('', 'the finding ends when the consumer has caught up');
$cluster->create_slot('dead');
$cluster->insert(201);
$cluster->lead($first);
is($cluster->changes(get => 'live'),
	'201', 'a node serves a slot again once the consumer has passed what it does not have');

# --- max_slot_wal_keep_size ---

# Has PostgreSQL invalidate the slot "dead" on a node, while the consumer of "live" keeps up.
sub exceed_limit
{
	my ($name) = @_;
	my $session = $cluster->client($name);

	$session->run('SET raft_pg.local_writes = on', 'SET raft_pg.backup_tool = on');
	$session->run('SELECT pg_current_xact_id()', 'SELECT pg_switch_wal()') foreach 1 .. 2;
	my $lsn = $session->value('SELECT pg_current_wal_lsn()');
	$cluster->wait_until(
		'the live slot to advance',
		sub {
			$cluster->define(q{SELECT pg_logical_emit_message(true, 'beat', ''), pg_sleep(0.5)});
			$cluster->changes(get => 'live');
			$session->value(
				"SELECT restart_lsn >= '$lsn' FROM pg_replication_slots WHERE slot_name = 'live'")
			  eq 't';
		});
	$session->run(q{ALTER SYSTEM SET max_slot_wal_keep_size = '16MB'}, 'SELECT pg_reload_conf()');
	return $cluster->wait_until(
		'the invalidation',
		sub {
			$session->run('CHECKPOINT');
			$cluster->node($name)->log_contains('invalidating .*slot "dead"');
		});
}

$http->becomes(
	sub { join ' ', $http->samples($first, 'slot_lag_entries') =~ /slot="(\w+)"\} [1-9]/g },
	'dead', '/metrics shows the consumer that is behind');
$http->becomes(sub { $http->samples($second, 'slot_|"check"') },
	qr/^raft_pg_refresh\S+ \S+$/, "/metrics ignores a follower's slots");

exceed_limit($second);
$cluster->check_finds("$second unserved slot dead It does not have changes.*",
	'a slot that exceeds max_slot_wal_keep_size only on a follower is not lost');
exceed_limit($first);
$cluster->slots_become(
	\@all,
	'dead:lost live',
	'a slot that exceeds max_slot_wal_keep_size on the leader is lost on all nodes');
$cluster->check_finds('\w lost slot dead .*', 'raft_check() reports a lost slot once');
$cluster->insert(202);
$cluster->lead($leader);
like($cluster->changes(peek => 'dead'), $lost, 'a lost slot stays lost under the next leader');
is($cluster->changes(get => 'live'), '202', 'the loss of a slot does not harm another');
$cluster->as_consumer(q{SELECT pg_drop_replication_slot('dead')});
$cluster->slots_become(\@all, 'live', 'a lost slot can be dropped');

# --- idle_replication_slot_timeout ---

SKIP:
{
	skip 'no idle_replication_slot_timeout', 3 if $cluster->node($leader)->pg_version->major < 18;
	my $set = sub {
		$cluster->client($_)
		  ->run("ALTER SYSTEM SET idle_replication_slot_timeout = $_[0]", 'SELECT pg_reload_conf()')
		  foreach @all;
	};
	my $checkpoint = sub { $cluster->execute($_, 'CHECKPOINT') foreach @all };

	# The slot "gone" has had no consumer since before this node led.  The consumer of "live" is
	# connected, but confirms nothing.
	$cluster->lead($first);
	$cluster->create_slot('gone');
	$cluster->insert(-1);
	$cluster->lead($leader);
	$consumer = RaftConsumer->new($cluster, $leader);
	$consumer->start('live');
	$set->(3);
	$cluster->wait_until(
		'the invalidation',
		sub {
			sleep 1;
			$checkpoint->();
			$cluster->node($leader)->log_contains('invalidating .*slot "gone"');
		});
	$cluster->slots_become(\@all, 'gone:lost live', 'a slot that is idle on the leader is lost');
	sleep 4;
	$checkpoint->();
	is(join('', grep { $cluster->node($_)->log_contains('invalidating .*slot "live"') } @all),
		'', "a connected consumer's slot is not idle on any node");
	$set->(0);
	$consumer->close;
	$cluster->lead($second);
	is( $cluster->as_consumer(
			q{SELECT count(*) FROM pg_logical_slot_get_changes('live', NULL, NULL) WHERE data ~ ':-1$'}
		),
		1,
		'the next leader has what a connected consumer has not confirmed');
	$cluster->as_consumer(q{SELECT pg_drop_replication_slot('gone')});
	$cluster->define('DELETE FROM item WHERE id = -1');
	$cluster->changes(get => 'live');
	$cluster->lead($leader);
}

# --- a removed node, and raft_recover() ---

$cluster->in_main($leader, "SELECT raft_remove_node('$second')");
$cluster->slots_become([$second], '', 'a removed node drops its slots');
$cluster->set_names($leader, $first);
$cluster->insert(203);
$cluster->halt($first, $second);
$cluster->set_names($leader);
$cluster->wait_until('the recovery',
	sub { $cluster->in_main($leader, 'SELECT raft_recover(accept_loss => true)') eq 'ok' });
$cluster->settle;
like($cluster->changes(peek => 'live'), $lost, 'no slot continues after raft_recover()');
$cluster->slots_become([$leader], 'live:lost', 'a slot of the former group keeps no WAL');
$cluster->as_consumer($drop);
$cluster->create_slot('live');
$cluster->insert(204);
is($cluster->changes(get => 'live'),
	'204', 'a recovered group can use the name of a lost slot again');

# The node does not have its slot, as after pg_upgrade.  Its next term begins with an entry.
$cluster->execute($leader, $_) foreach 'SELECT raft_stop()', $drop, 'SELECT raft_start()';
$cluster->settle;
is($cluster->changes(get => 'live'), '',
	'a node creates a missing slot before it applies an entry');

end_unless_extra();

# --- a node that is stopped ---

my $stopper  = $cluster->client($leader);
my $advancer = $cluster->client($leader, user => 'cdc');
my $applier  = $stopper->value(
	q{SELECT pid FROM pg_stat_activity WHERE application_name = 'raft_pg applier: app'});

# The entry of the advance is committed, but the applier does not get to it.
$cluster->define(q{SELECT pg_logical_emit_message(true, 'beat', '')});
kill 'STOP', $applier;
$advancer->send_query(q{SELECT pg_replication_slot_advance('live', pg_current_wal_lsn())});
$cluster->wait_for($leader, 'SELECT commit_index > applied_index FROM raft_state()');
$stopper->send_query('SELECT raft_stop()');
like(RaftDatabases::describe($advancer->answer),
	qr/^08007/, "a slot's advance is not reported as failed if the node stops before applying it");
kill 'CONT', $applier;
$stopper->answer;
$_->close foreach $stopper, $advancer;
$cluster->execute($leader, 'SELECT raft_start()');
$cluster->settle;

# --- recovery without the library ---

my $node = $cluster->node($leader);

$cluster->insert(205);
$cluster->changes(peek => 'live');    # flushes the WAL
$cluster->halt($leader);
$node->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
$node->start;
is($cluster->value($leader, 'SELECT count(*) FROM item'),
	205, 'crash recovery with markers and slots does not need the library');
$node->append_conf('postgresql.conf', q{shared_preload_libraries = 'raft_pg'});
$node->restart;
$cluster->settle;
is($cluster->changes(peek => 'live'),
	'205', 'a slot continues after a crash recovery without the library');

# --- uninstalling ---

$consumer = RaftConsumer->new($cluster, $leader);
$consumer->start('live');
like(
	$cluster->in_main($leader, 'DROP DATABASE app WITH (FORCE)'),
	qr/^55006.*active logical replication slot/,
	'a database with a connected consumer is not dropped, even by force');
$cluster->configure([$leader], databases => '');
$cluster->client($leader)
  ->run('BEGIN', 'SAVEPOINT s', 'DROP EXTENSION raft_pg', 'ROLLBACK TO s', 'COMMIT');
$cluster->slots_become([$leader], 'live',
	'a DROP EXTENSION that is rolled back leaves the slots alone');
$consumer->close;
$cluster->wait_leader;
$consumer = RaftConsumer->new($cluster, $leader);
is($consumer->start('live') . $cluster->outcome($leader, 'DROP EXTENSION raft_pg'),
	'okok', 'a consumer does not hold up DROP EXTENSION');
$node->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
$node->restart;
$cluster->slots_become([$leader], 'live:lost', 'the slots are lost with the extension');
is($cluster->outcome($leader, $drop), 'ok', 'lost slots can be dropped without the library');

done_testing();
