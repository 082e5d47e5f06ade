# What the tasks of an operator do to prepared transactions: DROP DATABASE, pg_upgrade, leaving and
# joining, raft_recover() and raft_skip().  The old version's programs are in $OLD_BIN; without it,
# pg_upgrade keeps the version.

use strict;
use warnings;

use RaftDirectory;
use RaftInjection;
use RaftShorthand qw(error everywhere);
use RaftSlots;
use Test::More;

my $cluster = RaftSlots->new(
	older    => [qw(a b c)],
	settings => { max_prepared_transactions => 5, wal_level => 'replica' });
my $items   = q{SELECT string_agg(id::text, ' ' ORDER BY id) FROM item};
my $gids    = q{SELECT concat(string_agg(gid, ' ' ORDER BY gid)) FROM pg_prepared_xacts};
my $refused = qr/^55006.*prepared transactions/;

$cluster->start;
$cluster->lead('a');

sub prepare
{
	my ($name, $gid, $sql) = @_;
	return $cluster->execute($name, "BEGIN; $sql; PREPARE TRANSACTION '$gid'");
}

# --- DROP DATABASE ---

my @shop = (dbname => 'shop');

$cluster->in_main(a => 'CREATE DATABASE shop');
$cluster->settle;
$cluster->in_database(
	shop => sub { prepare(a => sale => 'CREATE TABLE sale ()'); $cluster->catch_up });
like($cluster->in_main(a => 'DROP DATABASE shop'),
	$refused, 'a database with a prepared transaction is not dropped');
$cluster->outcome(a => 'SELECT raft_stop()', @shop);
$cluster->outcome(b => 'SELECT raft_stop()', @shop);
$cluster->in_database(postgres => sub { $cluster->make_leader('c') });
like($cluster->in_main(c => 'DROP DATABASE shop WITH (FORCE)'),
	$refused, 'a server without the holder refuses DROP DATABASE too');
$cluster->outcome(b => 'SELECT raft_start()', @shop);
$cluster->in_database(shop => sub { $cluster->on_leader(q{COMMIT PREPARED 'sale'}, qw(b c)) });
$cluster->settle(qw(b c));
is( $cluster->in_main($cluster->leader, 'DROP DATABASE shop WITH (FORCE)') . ' ' . $cluster->settle,
	'ok app',
	'a former leader drops a database in which it still has a holder');

# --- pg_upgrade ---

sub confirm
{
	my ($name) = @_;

	$cluster->start_again($name);
	$cluster->in_main($name, 'SELECT raft_confirm_identity()');
	return $cluster->lead($name);
}

$cluster->lead('a');
prepare(a => "t$_", "INSERT INTO item VALUES ($_)") foreach 1, 2;
$cluster->catch_up;
RaftDirectory::upgrade($cluster->node('b'));
prepare(a => ddl => 'CREATE TABLE created ()');
confirm('b');
like(
	error(b => q{COMMIT PREPARED 'ddl'}),
	qr/^08006.*during pg_upgrade/,
	'an upgraded leader does not commit DDL that has the old OIDs');
is(error(b => q{COMMIT PREPARED 't1'}), '', 'an upgraded leader commits rows prepared before');
like(
	RaftDirectory::try_upgrade($cluster->node('c')),
	qr/has a prepared transaction with DDL/,
	'pg_upgrade refuses a follower that has prepared DDL');
$cluster->start_again('c');
$cluster->lead('b');

my $label = q{SELECT split_part(label, ' ', 1) FROM pg_seclabel WHERE provider = 'raft_pg'};

is($cluster->value(b => $label), 'upgraded', 'the OIDs are not aligned while DDL is prepared');
is(error(b => q{ROLLBACK PREPARED 'ddl'}),
	'', 'an upgraded leader rolls back prepared DDL that has the old OIDs');
foreach my $name ($ENV{OLD_BIN} ? qw(a c) : ())
{
	$cluster->catch_up;
	RaftDirectory::upgrade($cluster->node($name));
	confirm($name);
}
$cluster->becomes([qw(a b c)], $label, 'aligned', 'the OIDs are aligned while rows are prepared');
$cluster->on_leader(q{COMMIT PREPARED 't2'});
is(everywhere($items), '1 2', 'prepared rows are committed after the alignment');

# --- leaving and joining ---

$cluster->lead('a');
prepare(a => t3 => 'LOCK item; INSERT INTO item VALUES (3)');

my $operator = $cluster->client('a', dbname => 'postgres');

is($operator->errors('SELECT raft_leave()'), '', 'a leader with a holder leaves');
ok($cluster->node('a')->log_contains('WARNING: .* copy of prepared transaction "t3"'),
	'raft_leave() warns of each prepared transaction');
is($cluster->value(a => "SELECT ($items) || ($gids)"),
	'1 2', 'a server that has left has no prepared transactions');
$cluster->halt('a');
$cluster->settle(qw(b c));

my $source = $cluster->leader;
my $node   = $cluster->node($source);
my $backup = $node->backup_dir . '/clone';

is($cluster->value($source, $gids), 't3', 'the remaining members keep the transaction');
$cluster->in_main($source, 'GRANT EXECUTE ON FUNCTION raft.admit TO raft');
$node->backup('clone');
RaftDirectory::copy($cluster->node('a')->data_dir . '/postgresql.conf', $backup);
RaftDirectory::replace($cluster->node('a'), $backup);
$cluster->execute($source, q{COMMIT PREPARED 't3'});
prepare($source, t4 => 'LOCK item; INSERT INTO item VALUES (4)');
$cluster->node('a')->set_standby_mode;
$cluster->start_again('a');
$cluster->node('a')->promote;
is( $cluster->in_main(
		a =>
		  "SELECT raft_join('a', 'host=127.0.0.1 dbname=postgres user=raft port=@{[$node->port]}')"
	),
	'ok',
	'a base backup with a holder joins');
$cluster->becomes(['a'], $items, '1 2 3', 'the base backup learns the decision');
$cluster->wait_members(qw(a b c));
SKIP:
{
	skip 'an emptied server has the old version', 1 if $ENV{OLD_BIN};
	$cluster->lead('b');
	$cluster->empty('a');
	$cluster->configure(['a'], snapshot_timeout => '5s');    # see test/excuses
	$cluster->start_again('a');
	$cluster->wait_members(qw(a b c));
	is($cluster->value(a => $gids),
		't4', 'an emptied server joins while a holder has locked a table');
}

# --- a lost majority ---

$cluster->lead('a');
$cluster->value(a => $gids);
$cluster->halt(qw(b c));
$cluster->set_names('a');
$cluster->wait_until('the quorum to be lost', sub { !$cluster->state('a')->{has_quorum} });
like($cluster->in_main(a => 'SELECT raft_leave()'),
	$refused, 'without a majority, raft_leave() is refused');
is($cluster->in_main(a => 'SELECT raft_recover(accept_loss => true)'),
	'ok', 'a node with a holder is recovered');
$cluster->settle;
like(error(a => $_), $refused, "the last node refuses $_")
  foreach 'SELECT raft_leave()', 'DROP EXTENSION raft_pg';
$cluster->execute(a => 'SELECT raft_stop()');
like(error(a => q{COMMIT PREPARED 't4'}), qr/^08006/, 'a stopped node decides nothing');
$cluster->execute(a => 'SELECT raft_start()');
$cluster->on_leader(q{COMMIT PREPARED 't4'});
is($cluster->value(a => $items), '1 2 3 4',
	'a transaction survives raft_recover() and raft_stop()');

# --- raft_skip() ---

my $stop = RaftInjection->new($cluster, 'a');

# Lets the applier fail at the entry of a statement, skips that, and returns the statement's SQLSTATE.
sub skipped
{
	my ($sql) = @_;
	my ($client, $skipper) = map { $cluster->client('a') } 1, 2;

	$stop->set('committing', 'error');
	$client->send_query($sql);
	$cluster->wait_until('the applier to fail',
		sub { $skipper->value('SELECT apply_error FROM pg_stat_raft') });

	my $index = $cluster->state('a')->{commit_index};

	$skipper->send_query("SELECT raft_skip($index, force => true)");
	$cluster->wait_until('the decision', sub { $cluster->state('a')->{commit_index} > $index });
	$stop->clear('committing');
	$skipper->answer;
	return RaftClient::code_of($client->answer);
}

prepare(a => t5 => 'INSERT INTO item VALUES (5)');
is(skipped(q{BEGIN; INSERT INTO item VALUES (6); PREPARE TRANSACTION 't6'}),
	'08007', 'a skipped PREPARE TRANSACTION is not acknowledged');
is($cluster->value(a => $gids),        't5',    'a skipped PREPARE TRANSACTION leaves nothing');
is(skipped(q{ROLLBACK PREPARED 't5'}), '08007', 'a skipped decision is not acknowledged');
is($cluster->value(a => "$gids WHERE transaction IS NOT NULL"),
	't5', 'after a skipped decision, the transaction has a holder again');

# --- the way out ---

is( error(a => 'SELECT raft_leave(cascade => true)')
	  . $cluster->value(a => "SELECT ($items) || ($gids)"),
	'1 2 3 4',
	'with cascade, the last node leaves and discards its prepared transactions');

done_testing();
