# Transaction ids never go back, whichever node leads; other databases and standbys do not suffer.
#
# Not the README's set-up, because a server must join at a chosen moment, by raft_join(), and then
# leave.

use strict;
use warnings;

use PostgreSQL::Test::Cluster;
use RaftCluster;
use RaftXids qw(skip_on);
use Test::More;

my $cluster = RaftCluster->new(
	nodes          => [qw(a b c)],
	spares         => ['d'],
	reuse_sessions => 1,
	settings       => { 'raft_pg.election_timeout' => '2s' });
my $leader = $cluster->start;

# Executes statements in one session, and returns the first value of the last one.
sub as_clerk
{
	my ($name, @statements) = @_;
	my $client = $cluster->client($name, user => 'clerk');
	my $value;

	foreach my $statement (@statements)
	{
		my $result = $client->query($statement);
		return "$result->{error}{C} $result->{error}{M}" if $result->{error};
		$value = $result->{rows}[0][0];
	}
	$client->close;
	return $value;
}

# In another database of the node's server.
sub elsewhere
{
	my ($name, $statement) = @_;
	return $cluster->node($name)->safe_psql('template1', $statement);
}

sub lead_on
{
	my ($next) = @_;

	$cluster->wait_until(
		"$next to lead",
		sub {
			my $now = $cluster->wait_leader;
			$cluster->value($now, "SELECT raft_transfer_leadership('$next')") if $now ne $next;
			return $now eq $next && defined $cluster->value($next, 'SELECT raft_barrier()');
		});
	$leader = $next;
	return;
}

# Stores the ids of a transaction, whose snapshot is beyond its own id by $n.
sub store_ids
{
	my ($n) = @_;
	my $client = $cluster->client($leader, user => 'clerk');

	$client->query('BEGIN; SELECT pg_current_xact_id()');
	elsewhere($leader,
		"DO \$\$ BEGIN FOR i IN 1..$n LOOP PERFORM txid_current(); COMMIT; END LOOP; END \$\$");
	my $error = $client->query('INSERT INTO outbox DEFAULT VALUES; COMMIT')->{error};
	die $error->{M} if $error;
	return;
}

sub is_beyond
{
	my ($what) = @_;

	return is(
		as_clerk(
			$leader, q{
			SELECT bool_and(xact < pg_snapshot_xmin(now) AND pg_visible_in_snapshot(xact, now)
							AND pg_snapshot_xmax(seen) <= pg_snapshot_xmin(now)
							AND pg_snapshot_xmax(seen) <= pg_current_xact_id())
				FROM outbox, pg_current_snapshot() now}),
		't',
		$what);
}

lead_on('a');
$cluster->node('a')->safe_psql(
	'postgres', q{
	CREATE ROLE clerk LOGIN;
	CREATE TABLE outbox (xact xid8 DEFAULT pg_current_xact_id(),
						 seen pg_snapshot DEFAULT pg_current_snapshot(), body text);
	CREATE FUNCTION inlined() RETURNS bigint LANGUAGE sql STABLE AS 'SELECT txid_current()';
	GRANT ALL ON outbox TO clerk});

# --- followers keep their counters in step ---

elsewhere('b', 'CREATE TABLE own AS SELECT 1 AS n');
$cluster->node('b')->backup('b');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($cluster->node('b'), 'b', has_streaming => 1);
$standby->start;

# Asks the standby when it has replayed all that b has written; undef if it has failed.
sub on_standby
{
	my ($database, $query) = @_;
	my $lsn = $cluster->node('b')->lsn('write');
	my $answer;

	$cluster->wait_until(
		'the standby',
		sub {
			my ($failed, $rows) =
			  $standby->psql($database, "SELECT ($query) WHERE pg_last_wal_replay_lsn() >= '$lsn'");
			$answer = $failed ? undef : $rows;
			return $failed || $rows ne '';
		});
	return $answer;
}

# It keeps the standby from forgetting later xids, and holds back the xmin of the server.
my $old = $cluster->client('b', dbname => 'template1');
$old->query('BEGIN; INSERT INTO own VALUES (2)');

store_ids(20_000);
elsewhere('a',
	'DO $$ BEGIN FOR i IN 1..2000 LOOP PERFORM txid_current(); COMMIT; END LOOP; END $$');
my $unsent = as_clerk('a', 'SELECT txid_current()');
$cluster->catch_up;
cmp_ok(elsewhere('c', 'SELECT txid_current()'), '>', 20_000,
	'a follower keeps its counter in step');
lead_on('b');
is_beyond('ids and snapshots continue, although an old transaction runs in another database');
cmp_ok(as_clerk('b', 'SELECT txid_current()'),
	'>', $unsent, 'transaction ids do not go back after one that wrote nothing');
is($old->query('COMMIT')->{error},
	undef, 'a transaction of another database commits after the ids have jumped');
is(on_standby('template1', 'SELECT sum(n) FROM own'),
	3, "a member's standby replays the jump of its transaction ids");

store_ids(3000);
$cluster->catch_up;
$cluster->crash('c');
$cluster->start_again('c');
lead_on('c');
is_beyond('transaction ids continue on a node that has crashed');
cmp_ok(as_clerk('c', 'SELECT txid_current()'), '<', 30_000, 'a failover skips few transaction ids');

# --- a database that is several epochs old ---

lead_on('a');
skip_on('a', 'epochs', 3);
skip_on('a', 'xids',   20_000_000);
store_ids(1);
$cluster->start_spares('d');
$cluster->node('d')->safe_psql('postgres', $cluster->join_statement('d', 'a'));
$cluster->wait_for('a', q{SELECT 1 FROM raft.members WHERE node = 'd' AND kind = 'voter'});
$cluster->set_names(qw(a b c d));

store_ids(1);
$cluster->becomes(['d'],
	'SELECT max(xact) < pg_snapshot_xmin(pg_current_snapshot()) FROM outbox',
	't', 'the reader of an outbox goes on, on a follower that is several epochs behind');

# Returns the number of rows whose xmin is before their transaction's id, as a client would find out.
sub missed_rows
{
	my ($name) = @_;
	my $result =
	  $cluster->client($name, user => 'clerk')->query('SELECT xmin, xact::xid FROM outbox');

	return $result->{error}{M} // scalar grep { $_->[0] < $_->[1] } @{ $result->{rows} };
}

$cluster->catch_up;
is(missed_rows('c'), 0,
	'no xmin is too low on a follower that was epochs and millions of ids behind');
is(missed_rows('d'), 0, 'no xmin is too low on a new server');

my $planned = $cluster->client('d', user => 'clerk');
$planned->query('PREPARE seen AS SELECT txid_snapshot_xmin(txid_current_snapshot()); EXECUTE seen');
my $mark = as_clerk('a', 'SELECT txid_current() % (1::bigint << 32)');
as_clerk('a', q{INSERT INTO outbox (body) VALUES (NULL)});
lead_on('d');
is_beyond(
	'transaction ids continue on a node that has only a snapshot, and is several epochs behind');
is(as_clerk('d', "SELECT count(*) FROM outbox WHERE xact::xid::text::bigint > $mark AND $_"),
	1, "as the leader, it finds the new row by $_")
  foreach "xmin::text::bigint >= $mark", "age(xmin) <= age('$mark'::xid)";
cmp_ok($planned->query('EXECUTE seen')->{rows}[0][0],
	'>', 3 << 32, 'a plan from before a failover sees the higher transaction ids');
$cluster->node('d')->safe_psql('postgres', "COPY outbox (body) FROM STDIN;\ncopied\n\\.\n");
is( as_clerk('d', q{SELECT xact > '12884901888' AND xact::xid = xmin FROM outbox WHERE body > ''}),
	't',
	'a default of COPY sees the higher transaction ids, which still match xmin');
is( as_clerk(
		'd', q{
		SELECT concat_ws(' ', txid_current_if_assigned() IS NULL, inlined() = txid_current(),
						 pg_current_xact_id_if_assigned()::text = txid_current()::text,
						 txid_status(txid_current()), (SELECT pg_xact_status(max(xact)) FROM outbox))}),
	't t t in progress committed',
	'all functions for transaction ids agree on the higher ids');
is( as_clerk(
		'd', 'SELECT id >= txid_snapshot_xmax(s) FROM txid_current() id, txid_current_snapshot() s'
	),
	't',
	'the functions for transaction ids can be called in FROM');
cmp_ok(elsewhere('d', 'SELECT txid_current()'),
	'<', 21_000_000, "a server's other databases get no epochs");
is($cluster->differences($leader), '', 'raft_verify() finds no difference');

store_ids(1);
lead_on('b');
is_beyond('transaction ids continue on the next leader');
cmp_ok(as_clerk('b', 'SELECT txid_current() % (1::bigint << 32)') - $mark,
	'<', 100_000, 'its ids do not jump, although both leaders add epochs');
store_ids(1);
my $is_passed = 'SELECT max(xact) < pg_snapshot_xmax(pg_current_snapshot()) FROM outbox';
ok( $cluster->wait_until('the horizon', sub { on_standby('postgres', $is_passed) eq 't' }),
	"a node's standby sees transaction ids that agree with its snapshots");
$standby->stop('fast', fail_ok => 1);

my (undef, undef, $warning) = $cluster->node('d')->psql('postgres', 'SELECT raft_leave()');
like(
	$warning,
	qr/ids in this database go back.*pg_resetwal --epoch=/s,
	'a node that leaves warns that its transaction ids go back');
like(as_clerk('d', 'SELECT txid_current()'),
	qr/^\d+$/, 'a node that has left has the built-in functions again');
$cluster->set_names(qw(a b c));

# --- 2^31 transactions after an election ---

lead_on('a');
$cluster->execute('a', q{SELECT raft_remove_node('b')});
$cluster->set_names(qw(a c));

# An old transaction brings c so close to wraparound that it cannot follow.
$old = $cluster->client('c', dbname => 'template1');
$old->query('BEGIN; SELECT pg_current_xact_id()');
skip_on('c', 'xids', 1_510_000_000);

elsewhere('a', 'ALTER DATABASE template0 ALLOW_CONNECTIONS true');
foreach my $n (1 .. 2)
{
	skip_on('a', 'xids', 1_100_000_000);
	$cluster->node('a')->safe_psql($_, 'VACUUM FREEZE') foreach qw(postgres template0 template1);
}
is( as_clerk(
		'a',
		'BEGIN ISOLATION LEVEL SERIALIZABLE',
		'INSERT INTO outbox DEFAULT VALUES', 'COMMIT'),
	undef,
	'SERIALIZABLE works 2^31 transactions after the election');
$cluster->catch_up;
like(as_clerk('c', 'SELECT xmin FROM outbox'),
	qr/^55000 /, 'a follower that cannot follow the ids refuses to show xmin');
ok($cluster->node('c')->log_contains('could not catch up with the transaction ids'), 'it warns');
lead_on('c');
is_beyond('transaction ids continue on a follower after 2^31 transactions of the leader');
cmp_ok(elsewhere('c', 'SELECT max(age(datfrozenxid)) FROM pg_database'),
	'<', 1_531_000_000, 'added epochs bring no server closer to wraparound');

$cluster->execute('c',
	'CREATE VIEW versions AS SELECT xmin AS x FROM outbox; GRANT ALL ON versions TO clerk');
like(as_clerk('c', $_), qr/^55000 /, "as the leader, it refuses $_")
  foreach 'SELECT xmin FROM outbox', 'TABLE versions', 'COPY (SELECT xmin FROM outbox) TO STDOUT',
  "SELECT count(*) FROM outbox WHERE age(xmin) <= age('$mark'::xid)",
  'UPDATE outbox SET body = body RETURNING xmin';
is(as_clerk('c', 'SELECT count(xmin) > 0 FROM pg_class'), 't', 'it shows the xmin of catalogs');
my $loader = 'SELECT count(*) > 0 FROM outbox WHERE xmin::text::bigint >= 0';
my ($remedy) =
  $cluster->client('c', user => 'clerk')->query($loader)->{error}{H} =~ /(ALTER ROLE .*)\.$/;
is(as_clerk('c', $remedy) // as_clerk('c', $loader), 't', 'a loader that has begun anew goes on');

$cluster->execute('c', q{SELECT raft_remove_node('a')});
like(
	$cluster->error('c', 'SELECT raft_leave()'),
	qr/^55000 .*ids would go back/,
	'the last member does not leave unawares if its transaction ids would go back');
is($cluster->error('c', 'SELECT raft_leave(cascade => true)'), '', 'it leaves with cascade');

done_testing();
