# ALTER DATABASE ... RENAME works as on one server, and no client writes into the database that used to
# have its name: not on a server that was away, nor on a successor that is slow to follow.

use strict;
use warnings;

use File::Basename qw(dirname);
use RaftDatabases;
use RaftExtra;
use RaftInjection;
use RaftPreload;
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		shared_preload_libraries  => 'raft_pg, primary_only',
		dynamic_library_path      => '$libdir:' . dirname(RaftPreload::compile_module('primary_only')),
		max_prepared_transactions => 2,
		wal_level                 => 'logical',
		'raft_pg.replication_roles' => 'consumer',
		'raft_pg.relay_roles'       => 'roamer' });
my $leader = $cluster->start;
my ($follower, $third) = $cluster->others($leader);
my %stop     = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;
my $primary_only = q{FROM pg_stat_activity WHERE backend_type = 'primary_only'};
my $swap     = 'ALTER DATABASE shop RENAME TO x; ALTER DATABASE spare RENAME TO shop;
	ALTER DATABASE x RENAME TO spare';

sub owner
{
	my ($name, $sql, @options) = @_;
	return $cluster->outcome($name, $sql, user => 'owner', ordinary => 1, @options);
}

# Returns the first name of the database that has this one on each server, once they have settled.
sub origins
{
	my ($database) = @_;

	$cluster->settle;
	$leader = $cluster->leader;
	($follower, $third) = $cluster->others($leader);
	return join ' ',
	  map { $cluster->value($_, 'SELECT min(origin) FROM item', dbname => $database) // 'none' }
	  $cluster->names;
}

# Waits until the worker of primary_only.c is in this database.  Each question has its own connection,
# without which PostgreSQL 15's postmaster can overlook that a worker is to be restarted.
sub resides_in
{
	my ($name, $database) = @_;

	return $cluster->wait_until(
		"a worker in $database",
		sub {
			($cluster->value($name, "SELECT datname $primary_only", timeout => 20) // '') eq $database;
		});
}

$cluster->define(
	'CREATE ROLE owner LOGIN CREATEDB; CREATE ROLE stranger LOGIN CREATEDB;
	CREATE ROLE roamer LOGIN CREATEDB IN ROLE owner; CREATE ROLE consumer LOGIN REPLICATION');
foreach my $database (qw(shop spare office))
{
	owner($leader, "CREATE DATABASE $database");
	owner(
		$leader,
		"CREATE TABLE item AS SELECT '$database' AS origin, generate_series(1, 300) AS id;
		CREATE SEQUENCE counter",
		dbname => $database);
}
origins('shop');

# --- errors ---

like(owner($leader, 'ALTER DATABASE shop RENAME TO spare'),
	qr/^42P04/, 'a database cannot be renamed to a name in use');
like(owner($leader, 'ALTER DATABASE gone RENAME TO x'),
	qr/^3D000/, 'a missing database cannot be renamed');
like(owner($leader, 'ALTER DATABASE shop RENAME TO x', user => 'stranger'),
	qr/^42501/, 'only the owner renames a database');
like(owner($follower, 'ALTER DATABASE shop RENAME TO x'),
	qr/^25006/, 'a follower renames no database');
like(owner($leader, 'ALTER DATABASE shop RENAME TO x', dbname => 'shop'),
	qr/^0A000/, 'the current database cannot be renamed');
like(owner($leader, "BEGIN; ALTER DATABASE shop RENAME TO x; PREPARE TRANSACTION 'p'"),
	qr/^0A000/, 'a rename cannot be prepared');
like(owner($leader, 'ALTER DATABASE shop RENAME TO x; DELETE FROM item', dbname => 'office'),
	qr/^0A000/, 'outside the main database, a rename cannot commit with rows');

# These wait side by side.
my $user = $cluster->client($follower, user => 'roamer', dbname => 'shop');
owner(
	$leader,
	"BEGIN; INSERT INTO item VALUES ('spare'); PREPARE TRANSACTION 'p'",
	dbname => 'spare');
my $copier = $cluster->client($leader, user => 'owner');
$copier->send_query('CREATE DATABASE x TEMPLATE spare');
like(owner($leader, 'ALTER DATABASE shop RENAME TO x'),
	qr/^55006/, 'a database with a relayed session is in use');
like(RaftDatabases::describe($copier->answer),
	qr/^55006/, 'a database with a prepared transaction is in use');
owner($leader, "ROLLBACK PREPARED 'p'", dbname => 'spare');
$user->close;

# --- the ordinary case ---

is(owner($leader, "BEGIN; $swap; ROLLBACK"), 'ok', 'a swap can be rolled back');
is(owner($leader, "BEGIN; SAVEPOINT s; $swap; ROLLBACK TO s; COMMIT", dbname => 'office'),
	'ok', 'a swap of names can be rolled back to a savepoint');
is(origins('shop'), 'shop shop shop', 'a swap that was rolled back changes nothing');

my $undoer = $cluster->client($leader, user => 'owner');
$undoer->run('BEGIN; SAVEPOINT s; ALTER DATABASE shop RENAME TO x; ROLLBACK TO s');
owner($leader, 'ALTER DATABASE shop RENAME TO y');
$undoer->run('ALTER DATABASE y RENAME TO shop; COMMIT');
$undoer->close;
is( origins('shop'),
	'shop shop shop',
	"a transaction that has rolled back its rename can undo another session's");

$cluster->value(
	$leader, q{SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')},
	user   => 'consumer',
	dbname => 'shop');
$cluster->node($follower)->append_conf('postgresql.conf', 'primary_only.database = shop');
$cluster->node($follower)->reload;
$cluster->wait_for($follower, q{SELECT current_setting('primary_only.database', true)});
$cluster->value($follower, "SELECT pg_terminate_backend(pid) $primary_only");
resides_in($follower, 'shop');
my $reader   = $cluster->client($follower, user   => 'owner', dbname => 'shop', ordinary => 1);
my $proposer = $cluster->client($follower, dbname => 'shop');
my %writers =
  map { $_ => $cluster->client($follower, dbname => 'shop', ordinary => 1) }
  q{SELECT setval('counter', 7)}, q{SELECT pg_logical_emit_message(true, 'lost', '')},
  q{SELECT pg_logical_emit_message(false, 'lost', '')}, q{SELECT pg_drop_replication_slot('cdc')},
  q{COMMIT PREPARED 'p'};
my $exact = $cluster->client($follower, user => 'owner', dbname => 'shop', ordinary => 1);
$exact->run('SET raft_pg.linearizable_reads = on', 'SELECT FROM item');
my $waiter = $cluster->client($follower, dbname => 'shop');
is(owner($third, $swap, user => 'roamer'), 'ok', 'two databases change names, through a relay');
is( $cluster->value(
		$third, q{INSERT INTO item VALUES ('spare') RETURNING (SELECT min(origin) FROM item)},
		user   => 'roamer',
		dbname => 'shop'),
	'spare',
	'a relayed client gets the database that has a name now, at once');
is(origins('shop'), 'spare spare spare', 'all servers follow a swap of names');
is($reader->value('SELECT min(origin) FROM item'),
	'shop', "a follower's reader keeps its session through a rename, as on a standby");
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT database FROM pg_replication_slots WHERE slot_name = 'cdc'},
	'spare', 'a slot stays with its database');
like(RaftDatabases::describe($proposer->query(q{SELECT raft_propose('lost')})),
	qr/^57P01.*renamed/,
	'a follower passes on no command to the database that used to have the name');
like(RaftDatabases::describe($exact->query('SELECT FROM item')),
	qr/^57P01.*renamed/,
	'a follower serves no linearizable read in the database that used to have the name');
like(RaftDatabases::describe($waiter->query('SELECT raft_barrier()')),
	qr/^57P01.*renamed/, 'a follower serves no barrier in the database that used to have the name');
$cluster->make_leader($follower);
origins('shop');
like(RaftDatabases::describe($reader->query(q{INSERT INTO item VALUES ('lost')})),
	qr/^57P01.*renamed/,
	'a session of a database that has lost its name is ended before it writes');
like(
	RaftDatabases::describe($writers{$_}->query($_)),
	qr/has been renamed/,
	"a session of a database that has lost its name is ended before $_") foreach sort keys %writers;
ok(resides_in($leader, 'shop'),
	"another extension's worker begins in the database that has its name now");
$cluster->value($leader, "SELECT pg_terminate_backend(pid) $primary_only");

my $odd = qq{It's a "b"};
is(owner($leader, q{ALTER DATABASE spare RENAME TO "It's a ""b"""}, dbname => 'office'),
	'ok', 'a session of another database renames one');
is(origins($odd), 'shop shop shop', 'a database can be renamed to any name');
is(owner($leader, q{ALTER DATABASE "It's a ""b""" RENAME TO spare}, dbname => 'template1'),
	'ok', 'a session of a database that is not replicated can rename one that is');
origins('spare');
$cluster->becomes([$leader],
	q{SELECT count(*) FROM raft_check() c WHERE c::text ~ 'shop|spare' AND c::text !~ 'primary_only'},
	0, 'raft_check() has no complaint about renamed databases');

# --- the leadership moves during the transaction ---

my $renamer = $cluster->client($leader, user => 'owner', dbname => 'template1');
$renamer->run('BEGIN', 'ALTER DATABASE shop RENAME TO x');
$cluster->value($leader, 'SELECT raft_transfer_leadership()');
like(RaftDatabases::describe($renamer->query('COMMIT')),
	qr/^40001/, 'a rename fails if its database may have got clients on another leader');
$renamer->close;
origins('shop');

# --- a successor that is slow to follow ---

$stop{$_}->set('renames_repeated', 'wait') foreach $follower, $third;
is(owner($leader, $swap), 'ok', 'a swap does not wait for the followers');
$stop{$_}->wait_reached('renames_repeated') foreach $follower, $third;
my $former = $leader;
$cluster->kill9($former);
$leader = $cluster->wait_leader($follower, $third);
like(owner($leader, 'DELETE FROM item', dbname => 'shop'),
	qr/^57P03/, 'a successor admits no client before it has the new names');
like(
	$cluster->outcome(
		$leader,
		q{SET raft_pg.wait_timeout = '1s'; SET lock_timeout = '5s'; COMMENT ON DATABASE shop IS 'mine'}
	),
	qr/^57P03/,
	'a successor alters no database by its old name');
$stop{$_}->clear('renames_repeated') foreach $follower, $third;
$cluster->settle($follower, $third);
$leader = $cluster->leader;

end_unless_extra();

# --- a server that was away ---

owner($leader, 'DROP DATABASE office');
is(owner($leader, 'ALTER DATABASE spare RENAME TO office'),
	'ok', 'a database takes the name of one that was just dropped');
owner($leader, 'CREATE DATABASE spare');
owner($leader, q{CREATE TABLE item AS SELECT 'new' AS origin}, dbname => 'spare');
$cluster->start_again($former);
is( join(', ', map { origins($_) } qw(shop office spare)),
	'shop shop shop, spare spare spare, new new new',
	'a server that was away gets all names right');

# --- an interrupted commit ---

my %early = map { $_ => $cluster->client($leader, dbname => $_) } qw(postgres template1);
$stop{$leader}->set('renames_repeated', 'error');
$stop{$leader}->set('names_decided',    'error');
like(owner($leader, $swap, dbname => 'office'),
	qr/^08007/, 'after the decision, an error says that the outcome is unknown');
like(
	RaftDatabases::describe(
		$early{postgres}
		  ->query(q{UPDATE pg_database SET datistemplate = true WHERE datname = 'shop'})),
	qr/^57P03/,
	'no database becomes a template by its old name while a rename is pending');
$early{template1}->run(q{SET raft_pg.wait_timeout = '1s'});
like(RaftDatabases::describe($early{template1}->query('ALTER DATABASE shop OWNER TO stranger')),
	qr/^57P03/, 'no database gets an owner by its old name while a rename is pending');
$_->close foreach values %early;
$stop{$leader}->clear('names_decided', 'renames_repeated');
is(origins('shop'), 'new new new',
	'a leader follows a rename whose session has failed after the decision');

# --- the main group's node is stopped during the transaction ---

my $swapper = $cluster->client($leader, user => 'owner');
$stop{$leader}->set('names_to_write', 'wait');
$swapper->send_query($swap);
$stop{$leader}->wait_reached('names_to_write');
$cluster->value($leader, 'SELECT raft_stop()');
$stop{$leader}->clear('names_to_write');
like(RaftDatabases::describe($swapper->answer),
	qr/^40001/, "a rename can be retried if the main group's node is stopped before its commit");
$swapper->close;
$cluster->value($leader, 'SELECT raft_start()');
is(origins('shop'), 'new new new', 'a rename that was refused for a stopped node changes nothing');

# --- a local database has the new name ---

is($cluster->outcome($third, 'CREATE DATABASE twin', options => '-c raft_pg.local_databases=on'),
	'ok', 'a follower has a local database');
is(owner($leader, 'ALTER DATABASE office RENAME TO twin'),
	'ok', "a follower's local database does not prevent a rename");
$cluster->becomes(
	[$leader],
	q{SELECT string_agg(node, ' ') FROM raft_check() WHERE object = 'twin' AND detail ~ 'another database'},
	$third,
	"raft_check() reports a follower whose local database has a replicated one's name");
$cluster->outcome(
	$third, 'DROP DATABASE twin',
	options => '-c default_transaction_read_only=off',
	dbname  => 'template1');
is(origins('twin'), 'spare spare spare', 'the follower takes the name when it is free');

# --- the main group has no leader ---

owner($leader, 'ALTER DATABASE twin RENAME TO x');
origins('x');
my $admin = $cluster->client($follower, dbname => 'x');
$cluster->value($_, 'SELECT raft_stop()') foreach $follower, $third;
$cluster->value($leader, 'SELECT raft_stop()');
is($cluster->outcome($leader, q{INSERT INTO item VALUES ('spare')}, dbname => 'x'),
	'ok', "a superuser writes without the main group while the database keeps its leader");
$cluster->wait_until(
	'another leader',
	sub {
		$cluster->outcome($leader, "SELECT raft_transfer_leadership('$follower')", dbname => 'x');
		$admin->value('SELECT raft_is_leader()') eq 't';
	});
like(RaftDatabases::describe($admin->query(q{INSERT INTO item VALUES ('lost')})), qr/^57P03/,
	'a superuser cannot write without the main group on a successor, which may have missed a rename'
);
$admin->close;
like($cluster->outcome($third, 'ALTER DATABASE postgres RENAME TO z', dbname => 'template1'),
	qr/^0A000/, 'the main database keeps its name, even while its node is stopped');
$cluster->value($_, 'SELECT raft_start()') foreach $cluster->names;
origins('x');
owner($leader, 'ALTER DATABASE x RENAME TO twin');
origins('twin');

# --- a server that joins ---

$cluster->empty($third);
$cluster->start_again($third);
$cluster->wait_members($cluster->names);
$cluster->eventually(
	'an emptied server gets the databases by their new names',
	sub { origins('twin') eq 'spare spare spare' });

# --- a server that is removed follows no rename ---

my $reconciler = $cluster->process_titled($leader, 'raft_pg reconciler: postgres');
kill 'STOP', $reconciler;
$cluster->value($leader, "SELECT raft_remove_node('$third')");
like(owner($leader, 'ALTER DATABASE twin RENAME TO x'),
	qr/^40001/, 'a database is not renamed while a removed server votes in it');
kill 'CONT', $reconciler;

done_testing();
