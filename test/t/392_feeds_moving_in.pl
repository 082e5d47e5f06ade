# Moving into a group stalls nowhere without a word.  Adoption refuses a subscription with two_phase.
# The manual's way from a hosted server works as printed.  What is too large for the log is tried once,
# and raft_check() names it, as it does a slot that keeps much WAL.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftExtra;
use RaftManual;
use RaftDatabases;    # second, for its password file
use RaftPublisher;
use Test::More;

# PostgreSQL would start a worker again only after 5 s.
my $cluster = RaftDatabases->new(
	database => 'postgres',
	spares   => ['publisher'],
	settings => { wal_retrieve_retry_interval => '100ms' });
my $publisher = RaftPublisher->new($cluster);
my $old       = $cluster->node('publisher');
my @all       = qw(a b c);
my $leader    = 'a';

sub lead { $cluster->execute($leader, $_) foreach @_; return; }
sub logs { return slurp_file($cluster->node($leader)->logfile); }

sub await { return $cluster->wait_for($leader, @_); }

# A test: waits until what raft_check() says about this problem matches the pattern.
sub finds
{
	my ($problem, $pattern, $name) = @_;
	my $query = "SELECT concat(string_agg(concat_ws(' ', node, object, detail, remedy), chr(10)))
		FROM raft_check() WHERE problem = '$problem'";
	my $found;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->wait_until($name,
		sub { ($found = $cluster->value($leader, $query) // 'no answer') =~ $pattern });
	return like($found, $pattern, $name);
}

# --- adoption ---

my $two_phase = q{CONNECTION '' PUBLICATION p WITH (connect = off, slot_name = NONE, two_phase)};
$cluster->configure(['a'], databases => '', node => '');
$cluster->start_again('a');
lead('CREATE DATABASE second', "CREATE SUBSCRIPTION xa $two_phase");
$cluster->node('a')->safe_psql('second', "CREATE SUBSCRIPTION xb $two_phase");
$cluster->node('a')->stop;
$cluster->configure(['a'], databases => '*', node => 'a');
$cluster->start_again(@all);
lead('CREATE EXTENSION IF NOT EXISTS raft_pg');
like(
	$cluster->error('a', 'SELECT raft_start()'),
	qr/^0A000 .*subscription "xa" has option "two_phase"/,
	'raft_start() refuses a subscription with two_phase');
lead('DROP SUBSCRIPTION xa', 'SELECT raft_start()');
finds(
	'incomplete database',
	qr/^a second .*subscription "xb" has option "two_phase"/m,
	'raft_check() names a subscription with two_phase in another database');
like(
	logs(),
	qr/cannot start yet: .*"xb".*\n.*HINT: .* subscription/,
	'the server log says how to adopt a database whose subscription has two_phase');
$cluster->node('a')->safe_psql('second', 'DROP SUBSCRIPTION xb');
ok($cluster->wait_servers(@all),
	'a database is adopted once its subscription with two_phase is dropped');
$leader = $cluster->wait_leader;

# --- from a hosted server ---

sub perform
{
	my ($title, @steps) = @_;
	my $address = 'host=' . $old->host . ' port=' . $old->port;

	return RaftManual::perform(
		$cluster, $title,
		steps            => \@steps,
		'the old server' => 'publisher',
		adapt            => sub { $_[1] =~ s/host=old\.example\.com/$address/r });
}

$publisher->run(
	q{DROP PUBLICATION everything; CREATE ROLE admin LOGIN REPLICATION IN ROLE pg_signal_backend;
	CREATE ROLE shop LOGIN; ALTER DATABASE postgres OWNER TO admin; SET ROLE admin;
	CREATE TABLE item (id serial PRIMARY KEY); CREATE SCHEMA "Odd one";
	CREATE TABLE "Odd one".note (id int GENERATED ALWAYS AS IDENTITY, item int REFERENCES item);
	CREATE SEQUENCE unused START 7; GRANT ALL ON item, item_id_seq TO shop;
	INSERT INTO item SELECT FROM generate_series(1, 300); INSERT INTO "Odd one".note (item) TABLE item;
	RESET ROLE});
lead('CREATE ROLE admin; CREATE ROLE shop LOGIN');
$publisher->run('ALTER TABLE item ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY');
is( join('', sort split /\n/, join "\n", perform('Copy the hosted database', 1)),
	'"Odd one".note|no keyitem|row security',
	'the manual finds a table without a key, and one whose rows a policy would hide');
$publisher->run(
	'ALTER TABLE "Odd one".note REPLICA IDENTITY FULL;
	ALTER TABLE item DISABLE ROW LEVEL SECURITY, NO FORCE ROW LEVEL SECURITY');
perform('Copy the hosted database', 2 .. 4);
await(q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel});
is(join('', perform('Copy the hosted database', 5)), '', 'all tables are copied');

my $forgotten = $cluster->client('publisher', user => 'shop');
$forgotten->query('BEGIN; INSERT INTO item DEFAULT VALUES; COMMIT;' x 100);
perform('Cut over to the group', 1 .. 4);
ok( $forgotten->query('SELECT')->{lost}
	  && $cluster->error('publisher', 'INSERT INTO item DEFAULT VALUES', user => 'shop') =~
	  /^25006/,
	'after the cutover, the old server takes no writes');
is( $cluster->value(
		$leader, q{SELECT concat_ws(' ', count(*), nextval('item_id_seq'),
		nextval('"Odd one".note_id_seq'), nextval('unused')) FROM item}),
	'400 401 301 7',
	'the group has all rows, and continues the sequences');
is($publisher->slots, '', 'no slot remains on the old server');

# --- too large for the log ---

sub limit_log
{
	my ($size) = @_;

	lead("SELECT raft_alter_system('raft_pg.max_log_size', '$size')");
	return await("SELECT current_setting('raft_pg.max_log_size') = '$size'");
}

# Returns how often a transaction was too large, after the workers have had time for many more.
sub attempts
{
	await('SELECT true FROM pg_sleep(1.5)');
	return scalar(() = logs() =~ /ERROR: .*too large for the Raft log/g);
}

my $fill = q{INSERT INTO large SELECT repeat(md5(i::text), 30) FROM generate_series(1, 6000) i};
$old->safe_psql('template1', 'ALTER DATABASE postgres RESET ALL');
$old->safe_psql(
	'postgres',
	"CREATE TABLE large (filler text); $fill; CREATE TABLE small AS SELECT 1 AS id;
	CREATE PUBLICATION everything FOR TABLE large, small");
limit_log('8MB');
lead('CREATE TABLE large (filler text); CREATE TABLE small (id int)',
	'CREATE SUBSCRIPTION news ' . $publisher->source);
finds(
	'stalled subscription',
	qr/^$leader news The first copy of table public.large is too large .*raft_pg.max_log_size/,
	'raft_check() names a first copy that is too large, and the remedy');
$publisher->arrives('small', 'other tables go on beside a first copy that is too large');
is(attempts(), 1, 'a copy that is too large for the log is not repeated');
$cluster->eventually('the publisher keeps no WAL for a first copy that is too large',
	sub { $publisher->slots eq 'news' });

end_unless_extra();

lead('ALTER SUBSCRIPTION news ENABLE');
$cluster->eventually('ALTER SUBSCRIPTION has a first copy that was too large tried once more',
	sub { attempts() == 2 });
limit_log('64MB');
$cluster->becomes(\@all, 'SELECT count(*) FROM large',
	6000, 'a first copy that was too large succeeds with a larger log');
finds('stalled subscription', qr/^$/, 'a copy that has succeeded is no longer reported as stalled');

await(q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel});
limit_log('8MB');
$old->safe_psql('postgres', $fill);
finds(
	'stalled subscription',
	qr/^$leader news A transaction of its publisher is too large/,
	'raft_check() also names a transaction that is too large');
is(attempts(), 3, 'a transaction that is too large for the log is not repeated');
limit_log('64MB');
$cluster->becomes(\@all, 'SELECT count(*) FROM large',
	12000, 'a transaction that was too large arrives with a larger log');

# --- a slot that keeps much WAL ---

my $node = $cluster->node(my $follower = ($cluster->others($leader))[0]);
lead(q{SELECT raft_alter_system('max_wal_size', '32MB')});
$node->safe_psql('postgres', q{SELECT pg_create_physical_replication_slot('idle', true)});
$node->safe_psql('postgres',
	q{CHECKPOINT; SELECT pg_replication_slot_advance('idle', pg_current_wal_lsn())});
finds('lagging slot', qr/^$/, 'raft_check() does not report a slot that keeps little WAL');
$cluster->wait_until(
	'the slot to lag',
	sub {
		$node->safe_psql('postgres',
			q{SELECT pg_switch_wal(); CHECKPOINT; SELECT wal_status FROM pg_replication_slots}) =~
		  /extended/;
	});
finds(
	'lagging slot',
	qr/^$follower idle It keeps more WAL than max_wal_size, which is 32MB\. Let its consumer.*\z/,
	'raft_check() reports a slot that keeps more WAL than max_wal_size, once');

done_testing();
