# A follower refuses what a hot standby refuses, with the same SQLSTATE, if it could give a wrong
# result.  No notification is accepted and then lost silently.

use strict;
use warnings;

use RaftDatabases;
use RaftDump;
use Test::More;

# Followers whose disks stall must not cost the leader its majority.
my $cluster    = RaftDatabases->new(settings => { 'raft_pg.election_timeout' => '4s' });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $superuser  = $cluster->value($leader, 'SELECT current_user');

$cluster->in_database(postgres => sub { $cluster->define('CREATE ROLE shop LOGIN') });
$cluster->define(
	q{CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (1);
	CREATE UNLOGGED TABLE cache (id serial); INSERT INTO cache DEFAULT VALUES;
	CREATE VIEW cached AS TABLE cache;
	CREATE TABLE parted (id int) PARTITION BY LIST (id);
	CREATE TABLE firm PARTITION OF parted FOR VALUES IN (1);
	CREATE UNLOGGED TABLE loose PARTITION OF parted FOR VALUES IN (2);
	GRANT ALL ON item, cache, cache_id_seq, cached, parted TO shop});

sub code
{
	my ($name, $user, $sql) = @_;
	return RaftClient::code_of($cluster->client($name, user => $user)->query($sql));
}

# --- tables whose rows were replaced after a transaction's snapshot ---

$cluster->define(
	q{CREATE TABLE ledger (id int PRIMARY KEY); INSERT INTO ledger VALUES (0);
	CREATE MATERIALIZED VIEW summary AS TABLE item; GRANT ALL ON ledger, summary TO shop});
my $report = $cluster->client($follower, user => 'shop');

# Returns the SQLSTATEs of queries in a transaction of the follower that is older than the change.
sub codes_after
{
	my ($change, @queries) = @_;

	$report->run('BEGIN ISOLATION LEVEL REPEATABLE READ', 'SELECT', 'SAVEPOINT s');
	ref $change ? $change->() : $cluster->define($change);
	my @codes = map { RaftClient::code_of($report->query("ROLLBACK TO s; $_")) || 'ok' } @queries;
	$report->run('ROLLBACK');
	return "@codes";
}
is( codes_after(
		'BEGIN; INSERT INTO ledger VALUES (1); CLUSTER ledger USING ledger_pkey; COMMIT',
		'TABLE ledger',
		'COPY ledger TO STDOUT',
		'TABLE item'),
	'40001 40001 ok',
	'an older transaction cannot read a table that was written and clustered, but can read others');
is(codes_after('CLUSTER ledger; GRANT SELECT ON ledger TO PUBLIC', 'TABLE ledger'),
	'ok', 'an older transaction can read a table that was only clustered');
is(codes_after('REFRESH MATERIALIZED VIEW summary', 'TABLE summary'),
	'ok', 'an older transaction can read a refreshed view, as on a standby');
is( codes_after(
		sub { $cluster->value($follower, "SELECT raft_repair('$leader')") // die 'no repair' },
		'TABLE item', 'SELECT FROM pg_class'),
	'40001 ok',
	'an older transaction cannot read the rows of a Raft snapshot');
is($report->value('SELECT count(*) FROM ledger'), 2, 'a new transaction reads the replaced rows');
$report->close;

# --- what is refused ---

my $serializable = 'BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY';
my $by_default   = 'SET default_transaction_isolation = serializable; COMMIT';
my %refused      = (
	'TABLE cache'                                     => '0A000',
	'TABLE cached'                                    => '0A000',
	'TABLE parted'                                    => '0A000',
	'TABLE cache_id_seq'                              => '0A000',
	'COPY cache TO STDOUT'                            => '0A000',
	"$serializable; TABLE item"                       => '0A000',
	"$serializable; COPY item TO STDOUT"              => '0A000',
	"$by_default; TABLE item"                         => '0A000',
	'NOTIFY jobs'                                     => '25006',
	q{SELECT pg_notify('jobs', '')}                   => '25006',
	q{DO 'BEGIN PERFORM pg_notify(''a'', ''''); END'} => '25006',
	'SELECT pg_current_xact_id()'                     => '25006',
	'SELECT * FROM txid_current()'                    => '25006',
	'BEGIN READ WRITE; SELECT FROM item FOR UPDATE'   => '25006',
	'BEGIN READ WRITE; SELECT FROM item FOR SHARE'    => '25006');

foreach my $sql (sort keys %refused)
{
	is(code($follower, $_, $sql), $refused{$sql}, "a follower refuses $sql to $_")
	  foreach 'shop', $superuser;
	is(code($leader, 'shop', $sql), '', "the leader accepts $sql");
}
is(code($follower, 'shop', 'BEGIN; LOCK item IN SHARE MODE'),
	'25006', 'a follower refuses a table lock that would not hold up the writers');

# --- what still works ---

is(code($follower, 'shop', $_), '', "a follower accepts $_")
  foreach 'SELECT FROM parted WHERE id = 1',
  'BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE item',
  'BEGIN; LOCK item, cache IN ACCESS SHARE MODE',
  'SELECT CASE WHEN NOT pg_is_in_recovery() THEN txid_current() END',
  q{SELECT pg_notify('jobs', '') WHERE NOT pg_is_in_recovery()},
  "$by_default; SELECT pg_is_in_recovery() FROM pg_class";
is(code($follower, $superuser, $_), '', "a follower lets a superuser execute $_")
  foreach 'VACUUM ANALYZE item, cache', 'REINDEX TABLE item', 'BEGIN; LOCK item',
  'SELECT pg_switch_wal(), pg_walfile_name(pg_current_wal_lsn())',
  "$by_default; SELECT FROM raft_cluster, raft.members, raft_check()",
  'SET raft_pg.local_writes = on; TABLE cache';

my $dump = join "\n", RaftDump::dumped($cluster->node($follower));
like($dump, qr/^COPY public\.item/m, 'a superuser can dump a follower with unlogged tables');
unlike($dump, qr/^COPY public\.cache/m, 'that dump does not claim that they are empty');
like(
	$cluster->client($leader)->value(
		'SET enable_seqscan = off; EXPLAIN (FORMAT JSON) SELECT FROM item WHERE id = txid_current()'
	),
	qr/Index Cond/,
	'an index can still be searched for the id of the transaction');

# --- a follower that becomes the leader ---

my ($reader, $report) = map { $cluster->client($follower, user => 'shop') } 1, 2;
$reader->run('PREPARE id AS SELECT txid_current()', 'BEGIN', 'TABLE item');
$report->run($serializable, 'SELECT 1');
$leader = $cluster->lead($follower);
is($reader->errors('TABLE cache', 'NOTIFY jobs', 'EXECUTE id', 'COMMIT'),
	'', 'an open transaction is no longer refused once its node leads');
is(RaftClient::code_of($report->query('TABLE item')),
	'40001', "a follower's snapshot does not become serializable when its node leads");
is($report->errors('ROLLBACK', $serializable, 'TABLE item', 'COMMIT'), '', 'its retry succeeds');

# --- a commit that takes effect without its session, and so without its notifications ---

my ($listener, $bystander) = map { $cluster->client($leader, user => 'shop', ordinary => 1) } 1, 2;
my $pid = $listener->run('LISTEN jobs', 'SELECT pg_backend_pid()');

# Lets a transaction end with 08007, and then take effect.
sub orphan
{
	my ($id, $sql) = @_;

	# Stopping the flushers would not do, since any process can flush the entry with its own WAL.
	my @workers =
	  map { $cluster->process_titled($_, 'raft_pg node: app') } $cluster->others($leader);

	kill 'STOP', @workers;
	my $code =
	  code($leader, 'shop', "SET raft_pg.wait_timeout = 300; INSERT INTO item VALUES ($id); $sql");
	my $stays = $listener->errors('SELECT') eq '';
	kill 'CONT', @workers;
	is($code, '08007', "transaction $id has an unknown outcome");
	ok($stays, "a listener stays while the outcome of transaction $id is unknown");
	$cluster->wait_for($leader, "SELECT 1 FROM item WHERE id = $id");
	$bystander->run("DELETE FROM item WHERE id = $id");
	return;
}

orphan(2, 'SELECT');
orphan(3, 'NOTIFY jobs');
$cluster->becomes(
	$leader, "SELECT count(*) FROM pg_stat_activity WHERE pid = $pid",
	0,       'a listener that has missed a notification loses its session');
is($bystander->value('SELECT count(*) FROM item'), 1, 'a session that does not listen stays');

done_testing();
