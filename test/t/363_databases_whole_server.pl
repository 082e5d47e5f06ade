# With raft_pg.databases = '*', one call adopts a whole server, and all databases follow the members of
# the main group.  Neither a recovery, nor leaving, nor a restored dump drops a database.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftDirectory;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(database => 'postgres');
my $first   = $cluster->node('a');

sub members_become
{
	my ($expected, $name) = @_;
	my $query =
	  q{SELECT string_agg(concat(node, ' ', kind, change), ', ' ORDER BY node) FROM raft.members};

	return $cluster->eventually(
		$name,
		sub {
			!grep { ($cluster->value('a', $query, dbname => $_) // '') ne $expected } qw(shop wiki);
		});
}

# --- adoption ---

$cluster->configure(['a'], databases => '', node => '', priority => 200);
$first->start;
foreach my $database (qw(shop wiki))
{
	$cluster->execute('a', "CREATE DATABASE $database");
	$cluster->outcome('a', 'CREATE TABLE item AS SELECT 1::bigint AS id', dbname => $database);
}
$first->safe_psql('shop', 'CREATE EXTENSION raft_pg; SELECT raft_start()');
my $members = $cluster->value('a', 'SHOW raft_pg.members');
$cluster->configure(['a'], databases => '*', node => 'a', members => $members =~ s/:\d+/:1/r);
$cluster->start_again(qw(b c));
$cluster->execute('a', 'CREATE EXTENSION IF NOT EXISTS raft_pg');
like($cluster->outcome('a', 'SELECT raft_start()'),
	qr/^55000/, 'no main group begins beside an older group, whose members it would remove');
$first->safe_psql('shop', 'SELECT raft_leave()');
$cluster->execute('a', 'SELECT raft_start()');
$first->wait_for_log(qr/could not connect from the leader to node "a"/);
is($cluster->value('a', 'SELECT count(*) FROM raft.members'),
	1, 'nobody joins an adopted server that has a wrong address for itself');
$cluster->configure(['a'], members => $members);
members_become('a voter, b voter, c voter', 'one raft_start() adopts all databases of a server');
is($cluster->rows('c', 'wiki'), 1, 'the other servers have the adopted rows');

# --- members ---

# Only the main group changes after this snapshot of the volume of "b".
my $directory = $cluster->node('b')->data_dir;
my $start = q{SELECT boot_count FROM raft.peers JOIN raft.members USING (node_id) WHERE node = 'b'};
my $before = $cluster->value('a', $start);
$cluster->pause('b');
my $snapshot = RaftDirectory::copy($directory, "$directory.snapshot");
$cluster->resume('b');
$cluster->execute('b', "SELECT raft_$_()") foreach qw(stop start);
$cluster->wait_until('a new start of b', sub { $cluster->value('a', $start) > $before });
$cluster->halt('b');
RaftDirectory::set_back($cluster->node('b'), $snapshot);
unlink "$directory/postmaster.pid";

# The node worker of "shop" finishes its start only after the main group has stopped it.
my $starts = RaftInjection->new($cluster, 'b');
$starts->set('opening', 'wait');
$cluster->start_again('b');
foreach my $hold ([qw(postgres iteration)], [qw(shop opened)])
{
	my $query = qq{SELECT pid FROM pg_stat_activity
		WHERE application_name = 'raft_pg node: $hold->[0]'};
	my $pid = $cluster->wait_for('b', $query);

	$starts->set($hold->[1], "wait $pid");
}
$starts->clear('opening');
my $late = $starts->wait_reached('opened');
$starts->clear('iteration');
$cluster->node('b')->wait_for_log(qr/has seen a newer state of this node/);
$starts->clear('opened');
$cluster->wait_until('that worker to end', sub { !RaftProcesses::alive($late) });
ok( $cluster->node('b')->poll_query_until(
		'shop', q{SELECT state = 'failed' AND reason ~ 'raft_recover' FROM raft_state()}),
	'a server that the main group finds set back stops in all databases');
$cluster->node('b')->restart;
is($cluster->value('b', 'SELECT state FROM raft_state()', dbname => 'shop'),
	'stopped', 'the databases of a server that was set back stay stopped after a restart');

$cluster->empty('b');
$cluster->start_again('b');
$cluster->wait_members(qw(a b c));
members_become('a voter, b voter, c voter', 'an emptied server replaces itself in all groups')
  if $cluster->settle;
is($cluster->rows('b', 'shop'), 1, 'an emptied server gets the rows of all databases');

$cluster->on_leader(q{SELECT raft_alter_node('c', kind => 'learner')});
members_become('a voter, b voter, c learner',
	'altering a node in the main database reaches all groups');
$cluster->make_witness('c');
members_become('a voter, b voter, c witness', 'a witness of the main group is one in all groups');

$cluster->on_leader(
	q{SELECT raft_alter_system('max_wal_size', '64GB'), raft_alter_system('shared_buffers', '200MB'),
		raft_alter_system('ssl_ciphers', 'HIGH'), raft_alter_system('raft_pg.max_groups', '12')});
$cluster->becomes(
	['c'], q{SELECT string_agg(name, ' ' ORDER BY name) FROM pg_file_settings
	WHERE setting IN ('64GB', '200MB', 'HIGH', '12') AND sourcefile ~ 'auto.conf'},
	'raft_pg.max_groups ssl_ciphers',
	'raft_alter_system() reaches a witness, except for sizes that must fit the machine');
$cluster->becomes(['c'], 'SHOW ssl_ciphers', 'HIGH', 'a witness reloads the changed settings');
$cluster->execute('c', $_)
  foreach q{ALTER SYSTEM SET ssl_ciphers = 'ALL'}, 'SELECT pg_reload_conf()';
$cluster->becomes(['a'],
	q{SELECT string_agg(object, ' ') FROM raft_check() WHERE node = 'c' AND problem = 'setting'},
	'ssl_ciphers', 'a witness is reported only for settings that it should have got');
$cluster->becomes(
	['a'],
	q{SELECT string_agg(object, ' ') FROM raft_verify() WHERE node = 'b' AND equal AND object ~ '^raft'},
	'raft.databases raft.settings',
	'raft_verify() compares the lists of databases and settings');

$cluster->halt('b');
like($cluster->outcome('a', 'CREATE DATABASE lonely', options => '-c raft_pg.wait_timeout=1500'),
	qr/^08007/, 'a database is not acknowledged while only one server and a witness have it');
$cluster->start_again('b');
is($cluster->settle, 'shop wiki', 'a database whose statement has given up is removed again');
$cluster->on_leader(q{SELECT raft_remove_node('c')});
members_become('a voter, b voter', 'removing a node in the main database reaches all groups');
$cluster->halt('c');
$cluster->set_names(qw(a b));

# --- a recovery in the middle of a drop ---

my $injection = RaftInjection->new($cluster, 'a');
my $client    = $cluster->client('a');

$cluster->make_leader('a');
$injection->set('database_drop_begins', 'wait');
$client->send_query('DROP DATABASE wiki (FORCE)');
$injection->wait_reached('database_drop_begins');
$cluster->halt(qw(a b));
$injection->clear('database_drop_begins');
$first->start;
$cluster->set_names('a');

is($cluster->outcome('a', 'SELECT raft_recover(accept_loss => true)'), 'ok', 'a survivor recovers');
is($cluster->settle, 'shop wiki',
	'raft_recover() keeps all databases, even one that was about to be dropped');

# --- a dump, restored after its database was dropped ---

my ($dump) = run_command([ 'pg_dump', '--create', '-d', $first->connstr('wiki') ]);
is($cluster->outcome('a', 'DROP DATABASE wiki'), 'ok', 'a recovered database can be dropped');
$first->psql('postgres', $dump, on_error_stop => 0);
is($cluster->settle, 'shop wiki',  'a restored database is not taken for its dropped original');
is($cluster->rows('a', 'wiki'), 1, 'a restored database has its rows');

# --- leaving ---

$cluster->outcome('a', 'CREATE DATABASE scratch',    options => '-c raft_pg.local_databases=on');
$cluster->outcome('a', 'CREATE DATABASE unfinished', options => '-c raft_pg.local_databases=on');
$cluster->execute('a', 'SELECT raft_stop()');
$cluster->locally(
	'a', q{UPDATE pg_shseclabel SET label = 'creating 1'
	WHERE objoid = (SELECT oid FROM pg_database WHERE datname = 'unfinished')});
$cluster->node('a')->safe_psql($_, 'SELECT raft_leave()') foreach qw(shop postgres);
is($cluster->value('a', 'TABLE item', dbname => $_), 1, "raft_leave() keeps database $_")
  foreach qw(shop wiki);
is($cluster->value('a', 'SELECT count(*) FROM pg_shseclabel'),
	0, 'raft_leave() leaves no label behind, not even on a database that has not joined');

done_testing();
