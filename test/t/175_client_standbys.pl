# Tools see the leader as a primary and the followers as its standbys.  Replication roles can compare LSNs
# between nodes, and synchronous_commit = remote_apply waits for a follower.

use strict;
use warnings;

use RaftDatabases;
use RaftExtra;
use Test::More;

# Held appliers must not slow down the leader, nor a busy machine depose it.
my $cluster = RaftDatabases->new(
	settings => {
		wal_level                  => 'logical',
		max_wal_senders            => 4,
		'raft_pg.election_timeout' => '4s',
		'raft_pg.max_replay_lag'   => 0 });
my $leader = $cluster->start;
my ($first, $second) = $cluster->others($leader);

$cluster->in_database(
	postgres => sub {
		$cluster->define(
			q{CREATE ROLE tools; CREATE ROLE shop LOGIN; CREATE ROLE reader LOGIN IN ROLE tools;
		CREATE ROLE monitor LOGIN REPLICATION IN ROLE tools, pg_monitor;
		CREATE ROLE streamer LOGIN REPLICATION; CREATE ROLE archiver LOGIN});
		$cluster->on_leader(q{SELECT raft_alter_system('raft_pg.replication_roles', 'tools')});
	});
$cluster->becomes(
	[ $cluster->names ],
	'SHOW raft_pg.replication_roles',
	'tools', 'one call lists a role on all servers');
$cluster->set_apply;
$cluster->define(
	q{CREATE TABLE item (id int PRIMARY KEY); GRANT ALL ON item TO PUBLIC;
	GRANT EXECUTE ON FUNCTION pg_backup_start TO archiver;
	CREATE FUNCTION inlined() RETURNS boolean RETURN pg_is_in_recovery();
	CREATE FUNCTION definer() RETURNS boolean SECURITY DEFINER RETURN pg_is_in_recovery()});

sub ask
{
	my ($name, $user, $sql) = @_;
	return $cluster->client($name, user => $user)->value($sql);
}
sub monitor { my ($sql) = @_; return "SET LOCAL ROLE monitor; $sql"; }

# --- who sees a standby ---

my $in_recovery = 'SELECT pg_is_in_recovery()';
my $parallel    = $cluster->value($leader,
	q{SELECT name FROM pg_settings WHERE name IN ('force_parallel_mode', 'debug_parallel_query')});

is(ask($leader, $_, $in_recovery), 'f', "the leader is a primary to $_") foreach qw(shop monitor);
is(ask($first,  'shop', $in_recovery), 't', 'a follower is a standby to an ordinary role');
is(ask($first, $_, $in_recovery), 't', "a follower is a standby to $_, who could take a backup")
  foreach qw(streamer archiver);
is( join('', map { $cluster->value($_, $in_recovery) } $leader, $first, $second),
	'ftt', 'a superuser finds one primary');

foreach my $sign (
	q{SET application_name = 'pgBackRest [backup]'},
	'SET application_name = barman',
	'SET application_name = pg_createsubscriber',
	'SET raft_pg.backup_tool = on')
{
	is(ask($first, $_, "$sign; $in_recovery"), 'f', "$_ sees the server after $sign")
	  foreach qw(streamer archiver);
	is(ask($first, 'shop', "$sign; $in_recovery"),
		't', "a role that can take no backup sees a standby after $sign");
	is(ask($first, 'monitor', "$sign; $in_recovery"),
		't', "a replication role sees a standby after $sign");
}
my $backup = $cluster->client($first);
is($backup->value(q{SELECT pg_is_in_recovery() FROM pg_backup_start('test', true)}),
	'f', 'a session that takes a backup sees the server');
is($backup->run('SELECT pg_backup_stop(false)', $in_recovery),
	't', 'a session sees a standby again after its backup');
is(ask($first, 'shop', 'SELECT inlined() AND definer()'),
	't', 'functions see a standby like their caller');
is(ask($first, 'shop', "SET $parallel = on; $in_recovery"), 't',
	'a parallel worker sees a standby');
is( ask($first, 'shop', 'SELECT (pg_is_wal_replay_paused(), pg_get_wal_replay_pause_state())'),
	'(f,"not paused")',
	'a follower says that its replay is not paused');

my $prepared = $cluster->client($first);
$prepared->run('SET raft_pg.backup_tool = on', "PREPARE ask AS $in_recovery");
is($prepared->value('EXECUTE ask') . $prepared->run('SET ROLE shop', 'EXECUTE ask'),
	'ft', 'a cached plan follows SET ROLE');

$cluster->define('REVOKE EXECUTE ON FUNCTION pg_is_wal_replay_paused FROM PUBLIC');
like($cluster->outcome($first, 'SELECT pg_is_wal_replay_paused()', user => 'shop'),
	qr/^42501/, 'the privileges of a replaced function still count');

end_unless_extra();

# --- positions and lag ---

$cluster->hold_appliers($first);
my $before   = ask($leader, 'shop',   'INSERT INTO item VALUES (0) RETURNING clock_timestamp()');
my $after    = ask($leader, 'shop',   'SELECT now()');
my $position = ask($leader, 'reader', 'SELECT pg_current_wal_lsn()');
my $shows_commit = "SELECT pg_last_xact_replay_timestamp() BETWEEN '$before' AND '$after'";

is( $cluster->value(
		$leader, "SELECT ('$position'::pg_lsn - '40000/0') / 65536 - 1 = max(index) FROM raft.log"),
	't',
	'the position counts the entries of the log');
$cluster->becomes(
	[ $cluster->names ],
	monitor(
		qq{SELECT '$position' = ALL (ARRAY[pg_current_wal_lsn(), pg_current_wal_insert_lsn(),
		pg_current_wal_flush_lsn(), pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()])}),
	't',
	'all positions are equal on all nodes of an idle group');
is( ask($leader, 'shop',
		q{SELECT pg_current_wal_lsn() < '1/0' AND count(*) = 0 FROM pg_stat_replication}),
	't',
	q{an unlisted role sees the server's WAL});

$cluster->value($leader, q{SELECT raft_propose('holds the applier')});
$cluster->becomes(
	$first,
	monitor(
		"SELECT pg_last_wal_receive_lsn() > '$position' AND pg_last_wal_replay_lsn() = '$position'"
	),
	't',
	'a held follower receives without replaying');
is(ask($first, 'shop', $shows_commit),
	't', 'a follower gives the time of the last commit that it has applied');
$cluster->becomes(
	$leader,
	monitor(
		q{SELECT string_agg(concat_ws(' ', application_name, state, sync_state,
		pg_current_wal_lsn() - flush_lsn, flush_lag, pg_current_wal_lsn() - replay_lsn, replay_lag > '0.2s'),
		', ' ORDER BY replay_lsn) FROM pg_stat_replication}),
	"$first streaming quorum 0 00:00:00 65536 t, $second streaming quorum 0 00:00:00 0 f",
	'pg_stat_replication has each follower by name, with its lag');
is( ask($leader,
		'reader',
		"SELECT (count(*), count(state)) FROM pg_stat_replication WHERE application_name = '$first'"
	),
	'(1,0)',
	'the details of pg_stat_replication need pg_read_all_stats');
is(ask($second, 'monitor', 'SELECT count(*) FROM pg_stat_replication'),
	0, 'a follower has no standbys');

$cluster->execute($first, 'CHECKPOINT');
$cluster->crash($first);
$cluster->start_again($first);
$cluster->becomes($first, monitor($shows_commit), 't',
	'a follower that is held from its start still has a replay time');
is(ask($first, 'shop', 'SELECT num_nulls(pg_last_wal_replay_lsn(), pg_last_wal_receive_lsn())'),
	2, 'a role that is no replication role cannot mistake the end of crash recovery for a replay position');

# --- synchronous_commit ---

my $writer  = $cluster->client($leader, user => 'shop');
my $reader  = $cluster->client($second, user => 'shop');
my $decoder = $cluster->client($leader);

# Inserts each of these rows, and returns how many the client's query does not find at once.
sub missed
{
	my ($client, $query, @ids) = @_;
	return
	  scalar
	  grep { $writer->run("INSERT INTO item VALUES ($_)"); !$client->value(sprintf $query, $_) }
	  @ids;
}

$decoder->run('SET raft_pg.backup_tool = on',    # for a slot of this server
	q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')});
is( missed(
		$decoder,
		q{SELECT count(*) FROM pg_logical_slot_get_changes('cdc', NULL, NULL) WHERE data ~ ':%d$'},
		1 .. 30),
	0,
	'a slot can read a transaction as soon as its COMMIT has returned');

my $sender = $cluster->client($leader, replication => 'database', application_name => 'cdc');
my $sent   = q{SELECT sent_lsn IS NULL FROM pg_stat_replication WHERE application_name = 'cdc'};
$sender->send_query('START_REPLICATION SLOT cdc LOGICAL 0/0');
$cluster->becomes($leader, $sent, 'f', 'a superuser sees a WAL sender with its LSNs');
is( ask($leader, 'monitor',
		q{SELECT pg_current_wal_lsn() - sent_lsn BETWEEN 0 AND 1e9 FROM pg_stat_replication
		WHERE application_name = 'cdc'}),
	't',
	"a replication role can compare a WAL sender's LSNs with its positions");
$sender->close;

$writer->run('SET synchronous_commit = remote_apply');
is(missed($reader, 'SELECT count(*) FROM item WHERE id = %d', 101 .. 300),
	0, 'with remote_apply, a follower shows each row when COMMIT returns');
$writer->run('RESET synchronous_commit');

# Sends a transaction with remote_apply, and returns its PID once it waits for the followers.
sub begin_waiting
{
	my ($id) = @_;

	$writer->{notices} = [];
	$writer->send_query(
		"SET LOCAL synchronous_commit = remote_apply; INSERT INTO item VALUES ($id)");
	return $cluster->wait_for($leader,
		q{SELECT pid FROM pg_stat_raft_sessions s WHERE s::text ~ 'remote apply'});
}

$cluster->hold_appliers($second);
$cluster->value($leader, q{SELECT raft_propose('holds the applier')});
my $pid = begin_waiting(301);
is($cluster->outcome($leader, 'INSERT INTO item VALUES (302)'),
	'ok', 'a wait for remote_apply holds up no other commit');
$cluster->execute($leader, "SELECT pg_cancel_backend($pid)");
is(RaftClient::code_of($writer->answer), '', 'a canceled wait for remote_apply is no error');
is(scalar @{ $writer->{notices} },       1,  'a canceled wait for remote_apply draws a warning');

# The group of "postgres" decides this transaction, but the held appliers have to apply its change.
my $database = $writer->value('SELECT current_database()');
my $admin    = $cluster->in_database(postgres => sub { $cluster->client($leader) });
$pid = $admin->value('SELECT pg_backend_pid()');
$admin->{notices} = [];
$admin->send_query(
	"SET synchronous_commit = remote_apply; ALTER DATABASE $database CONNECTION LIMIT 77");
$cluster->becomes(
	$leader, "SELECT datconnlimit FROM pg_database WHERE datname = '$database'",
	77,      'the leader shows a change of another database at once');
$cluster->in_database(postgres => sub { $cluster->define('CREATE TABLE later ()') });
$cluster->execute($leader, "SELECT pg_cancel_backend($pid)");
is(RaftClient::code_of($admin->answer), '', 'a wait for another group keeps its session');
is(scalar @{ $admin->{notices} }, 1, 'remote_apply waits in all groups that a transaction spans');

begin_waiting(303);
$cluster->execute($leader, 'SELECT raft_stop()');
is(RaftClient::code_of($writer->answer),
	'lost', 'a wait for remote_apply gets no answer if the node stops leading');
is( ask($leader, 'monitor', "SELECT pg_is_in_recovery() AND pg_last_wal_replay_lsn() > '$position'"
	),
	't',
	'a stopped node is a standby, and keeps its position');
$cluster->release_appliers($first, $second);
$cluster->becomes(
	[ $first, $second ],
	'SELECT count(*) FROM item WHERE id > 300',
	3, 'a transaction is committed however its wait for remote_apply ends');

done_testing();
