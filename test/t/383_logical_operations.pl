# What the tasks of an operator do to the failover slots: replacing, upgrading and removing
# servers, copies, witnesses, settings and DROP DATABASE.  The old version's programs are in $OLD_BIN;
# without it, pg_upgrade keeps the version.

use strict;
use warnings;

use RaftDirectory;
use RaftSlots;
use Test::More;

my $cluster = RaftSlots->new(
	older  => [qw(a b c)],
	spares => ['plain']);
my $leader = $cluster->start;
my ($first, $second) = $cluster->others($leader);
my @all      = $cluster->names;
my $plain    = $cluster->node('plain');
my $last     = 0;                                          # the highest id
my $old_path = $cluster->node($second)->{_install_path};

# Tests that a node is reported until the consumer has the last row, and then delivers the next one.
sub serves_later
{
	my ($name, $what) = @_;

	$cluster->check_finds("$name unserved slot live It does not have changes.*",
		"$what does not have the earlier changes");
	is($cluster->changes(get => 'live'), $last, "the leader has what $what does not have");
	$cluster->check_finds('', "$what is no longer reported when the consumer has caught up");
	$cluster->insert(++$last);
	$cluster->lead($name);
	return is($cluster->changes(peek => 'live'), $last, "$what delivers the later changes");
}

# Gives a stopped server a base backup of another, but its own settings.
sub restore
{
	my ($name, $source) = @_;
	my $backup = $cluster->node($source)->backup_dir . "/$name";

	$cluster->node($source)->backup($name);
	RaftDirectory::copy($cluster->node($name)->data_dir . '/postgresql.conf', $backup);
	return RaftDirectory::replace($cluster->node($name), $backup);
}

# --- the first slot, while followers apply a large transaction ---

my $writer  = $cluster->client($leader);
my $creator = $cluster->client($leader, user => 'cdc');

$writer->run('CREATE TABLE large (id int PRIMARY KEY, body text)',
	'BEGIN', q{INSERT INTO large SELECT i, repeat('x', 500) FROM generate_series(1, 10000) i});
$cluster->becomes(
	[ $first, $second ],
	q{SELECT count(backend_xid) FROM pg_stat_activity WHERE backend_type = 'raft_pg parallel applier'},
	1,
	'the followers are applying an open transaction');
$creator->send_query(q{SELECT pg_create_logical_replication_slot('live', 'test_decoding')});
$cluster->becomes(
	[ $first, $second ],
	'SELECT count(confirmed_flush_lsn) FROM pg_replication_slots',
	1, "a streamed transaction does not hold up the followers' first slot");
$writer->run('COMMIT');
$creator->answer;
$_->close foreach $writer, $creator;
$cluster->insert(++$last);
$cluster->lead($first);
is($cluster->changes(peek => 'live') . $cluster->differences($first),
	$last,
	'a follower has the transaction that was streamed beside its first slot, and serves that');
$cluster->define('DROP TABLE large');

# --- what else keeps a node from serving ---

my $physical = 'SELECT pg_create_physical_replication_slot';

$cluster->execute($second, "$physical('s' || i) FROM generate_series(1, 9) i");
$cluster->execute($leader, "$physical('more')");
$cluster->create_slot('more');
$cluster->check_finds(
	join('\n',
		sort "$second unserved slot more .*max_replication_slots.*",
		"$leader unserved slot more .*another slot of this name."),
	'raft_check() reports a node without a free slot, and one on which the name is taken');
$cluster->execute($_,
	q{SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE plugin IS NULL})
  foreach $leader, $second;
$cluster->slots_become(\@all, 'live more', 'the nodes create the slot as soon as they can');
$cluster->as_consumer(q{SELECT pg_drop_replication_slot('more')});

my @plugin_settings = grep { defined $cluster->value($second, "SHOW $_") }
  qw(dynamic_library_path output_plugin_libraries);

# PostgreSQL 18 would not find raft_pg itself without that path.
shift @plugin_settings if $plain->pg_version->major >= 18;
foreach my $setting (@plugin_settings)
{
	my $session = $cluster->client($second);

	$session->run("ALTER SYSTEM SET $setting = '/nowhere'", 'SELECT pg_reload_conf()');
	$cluster->check_finds("$second unserved slot live The output plugin.*",
		"raft_check() reports a node whose $setting does not have the plugin");
	$session->run("ALTER SYSTEM RESET $setting", 'SELECT pg_reload_conf()');
	$session->close;
	$cluster->check_finds('', "the finding ends when $setting is fixed");
}

# --- replacing nodes ---

$cluster->empty($second);
$cluster->node($second)->append_conf('postgresql.conf', 'wal_level = replica');
$cluster->start_again($second);
$cluster->wait_members(@all);
$cluster->check_finds(
	"$second unserved slot live Its wal_level.*",
	'raft_check() reports a node with a lower wal_level');
$cluster->node($second)->append_conf('postgresql.conf', 'wal_level = logical');
$cluster->node($second)->restart;
$cluster->check_finds("$second unserved slot live It does not have.*",
	'a node gets its slot after a restart with wal_level = logical');
$cluster->configure([$second], priority => 200);
$cluster->halt($first);
$cluster->eventually(
	'a failover prefers a node that can serve the slot to one with a higher priority',
	sub { $cluster->is_settled($leader, $second) eq $leader });
$cluster->configure([$second], priority => 100);
$cluster->start_again($first);
$cluster->settle;
serves_later($second, 'an emptied server');

is($cluster->in_main($first, 'SELECT raft_leave()'), 'ok', 'a server with slots leaves');
$cluster->slots_become([$first], '', 'a server that has left has no slots');
$cluster->halt($first);
$cluster->in_main($second, 'GRANT EXECUTE ON FUNCTION raft.admit TO raft');
restore($first, $second);
$cluster->node($first)->set_standby_mode;
$cluster->start_again($first);
$cluster->node($first)->promote;
is( $cluster->in_main(
		$first,
		"SELECT raft_join('$first', 'host=127.0.0.1 dbname=postgres user=raft port=@{[$cluster->node($second)->port]}')"
	),
	'ok',
	'a base backup joins');
$cluster->wait_members(@all);
serves_later($first, 'a base backup');

# --- four subscriptions, and pg_upgrade ---

my @tables = map { ("a$_", "b$_", "c$_") } 1 .. 4;
my $create = join ';', map { "CREATE TABLE $_ (id int)" } @tables;
my $fill   = join ';', map { "INSERT INTO $_ SELECT generate_series(1, 100)" } @tables;
my $source = sprintf 'host=%s port=%s dbname=app user=cdc',
  join(',', map { $cluster->node($_)->host } @all),
  join(',', map { $cluster->node($_)->port } @all);
my $rows = 0;

# A test: after further inserts, the subscriber has each row once.
sub subscriber_follows
{
	$cluster->define($fill);
	$rows += 100 * @tables;
	return $cluster->becomes(['plain'],
		'SELECT ' . join('+', map { "(SELECT count(*) FROM $_)" } @tables),
		$rows, $_[0]);
}

# Beside "live", nine workers need all the slots of one server.
$plain->append_conf(
	'postgresql.conf', q{shared_preload_libraries = ''
	max_logical_replication_workers = 9
	max_worker_processes = 16
	max_replication_slots = 20});
$plain->start;
$cluster->in_main('plain', 'CREATE DATABASE app');
$cluster->execute('plain', $create);
$cluster->define(join ';', $create, $fill,
	map { "CREATE PUBLICATION p$_ FOR TABLE a$_, b$_, c$_" } 1 .. 4);
$rows = 100 * @tables;
$cluster->execute('plain',
	"CREATE SUBSCRIPTION s$_ CONNECTION '$source' PUBLICATION p$_ WITH (enabled = off)")
  foreach 1 .. 4;
$cluster->execute('plain', join ';', map { "ALTER SUBSCRIPTION s$_ ENABLE" } 1 .. 4);
subscriber_follows('four subscriptions copy three tables each');
$cluster->becomes(['plain'], q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel},
	't', 'the tables of four subscriptions get ready');
$cluster->slots_become(\@all, 'live s1 s2 s3 s4', 'the copies leave no slots');
ok( !$plain->log_contains('slots are in use|max_wal_senders'),
	'the default limits suffice for four subscriptions');

foreach my $name ($leader, $second, $first)
{
	RaftDirectory::upgrade($cluster->node($name));
	$cluster->start_again($name);
	$cluster->becomes($name, 'SELECT pg_is_in_recovery()',
		't', "upgraded node $name is a standby before its identity is confirmed");
	like($cluster->outcome($name, q{SELECT pg_create_logical_replication_slot('live', 'pgoutput')}),
		qr/^42710/, "upgraded node $name does not give away the name of a failover slot");
	$cluster->in_main($name, 'SELECT raft_confirm_identity()');
	$cluster->settle;
	serves_later($name, "upgraded node $name");
	subscriber_follows("subscriptions continue on upgraded node $name");
}
$cluster->becomes(\@all, q{SELECT label ^@ 'aligned' FROM pg_seclabel WHERE provider = 'raft_pg'},
	't', 'the upgraded nodes align their OIDs');
$cluster->insert(++$last);
$cluster->lead($leader);
is( $cluster->changes(get => 'live'),
	"@{[$last - 1, $last]}",
	'a slot continues when upgraded nodes align their OIDs');
subscriber_follows('subscriptions continue when upgraded nodes align their OIDs');
$cluster->halt('plain');
$cluster->as_consumer(q{SELECT pg_drop_replication_slot('s' || i) FROM generate_series(1, 4) i});

# --- a staging copy ---

restore('plain', $leader);
$plain->append_conf(
	'postgresql.conf', q{shared_preload_libraries = 'raft_pg'
	raft_pg.node = ''
	raft_pg.members = ''});
$plain->start;
is($cluster->in_main('plain', 'SELECT raft_leave()'), 'ok', 'a staging copy leaves');
$cluster->slots_become(['plain'], '',     'a staging copy has no slots');
$cluster->slots_become(\@all,     'live', "a staging copy leaves production's slots alone");
$cluster->halt('plain');

# --- a witness, DROP DATABASE and a lower wal_level ---

# An emptied server is as initdb has left it, and so has the old version.
$cluster->halt($second);
$cluster->node($second)->{_install_path} = $old_path;
$cluster->make_witness($second);
$cluster->set_names($leader, $first);
$cluster->becomes([$leader], "SELECT concat(kind, change) FROM raft.members WHERE node = '$second'",
	'witness', 'a witness joins a group with slots');
$cluster->create_slot('more');
$cluster->check_finds('', 'raft_check() expects no slots of a witness');
$cluster->slots_become([$second], '', 'a witness has no slots');

my $node = $cluster->node($first);

$node->stop;
$node->append_conf('postgresql.conf', 'wal_level = replica');
SKIP:
{
	skip 'logical slots need only wal_level = replica', 1 if $plain->pg_version->major >= 19;
	ok(!$node->start(fail_ok => 1),
		'a node with slots refuses a lower wal_level, as any server does');
}
$node->append_conf('postgresql.conf', 'wal_level = logical');
$node->start;
$cluster->settle;
is($cluster->in_main($cluster->leader, 'DROP DATABASE app'),
	'ok', 'a database with idle slots is dropped');
$cluster->slots_become(\@all, '', 'DROP DATABASE drops its slots on all nodes');
$node->stop;
$node->append_conf('postgresql.conf', 'wal_level = replica');
ok($node->start(fail_ok => 1), 'without slots, a node starts with a lower wal_level');

done_testing();
