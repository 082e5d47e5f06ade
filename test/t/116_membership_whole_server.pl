# With raft_pg.databases = '*', one call adopts a whole server, and all databases follow the members of
# the main group.  Neither a recovery, nor leaving, nor a restored dump drops a database.
#
# The long form adds pg_upgrade.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftInjection;
use Test::More;

my $cluster =
  RaftDatabases->new(spares => ['d'], settings => { 'raft_pg.election_timeout' => '2s' });
my $first = $cluster->node('a');

sub members_become
{
	my ($expected, $name) = @_;
	my $query =
	  q{SELECT string_agg(concat(node, ' ', role, change), ', ' ORDER BY node) FROM raft.members};

	return ok(
		$cluster->wait_until(
			$name,
			sub {
				!grep { ($cluster->value('a', $query, dbname => $_) // '') ne $expected }
				  qw(shop wiki);
			}),
		$name);
}

# --- adoption ---

$cluster->configure(['a'], databases => '', node => '', priority => 200);
$first->start;
foreach my $database (qw(shop wiki))
{
	$cluster->execute('a', "CREATE DATABASE $database");
	$cluster->outcome('a', 'CREATE TABLE item AS SELECT 1::bigint AS id', dbname => $database);
}
$cluster->configure(['a'], databases => '*', node => 'a');
$cluster->start_again(qw(b c));
$cluster->execute('a', $_) foreach 'CREATE EXTENSION IF NOT EXISTS raft_pg', 'SELECT raft_start()';
members_become('a voter, b voter, c voter', 'one raft_start() adopts all databases of a server');
is($cluster->rows('c', 'wiki'), 1, 'the other servers have the adopted rows');

# --- members ---

$cluster->empty('b');
$cluster->start_again('b');
$cluster->wait_members(qw(a b c));
members_become('a voter, b voter, c voter', 'an emptied server replaces itself in all groups')
  if $cluster->settle;
is($cluster->rows('b', 'shop'), 1, 'an emptied server gets the rows of all databases');

$cluster->on_leader(q{SELECT raft_alter_node('c', role => 'learner')});
members_become('a voter, b voter, c learner',
	'altering a node in the main database reaches all groups');
$cluster->make_witness('c');
members_become('a voter, b voter, c witness', 'a witness of the main group is one in all groups');

$cluster->halt('b');
like(
	$cluster->outcome('a', 'CREATE DATABASE lonely', options => '-c raft_pg.propose_timeout=1500'),
	qr/^08007/,
	'a database is not acknowledged while only one server and a witness have it');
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

foreach my $database (qw(postgres shop wiki))
{
	is($cluster->outcome('a', 'SELECT raft_recover(accept_loss => true)', dbname => $database),
		'ok', "a survivor recovers $database");
}
is($cluster->settle, 'shop wiki',
	'raft_recover() keeps all databases, even one that was about to be dropped');

# --- a dump, restored after its database was dropped ---

my ($dump) = run_command([ 'pg_dump', '--create', '-d', $first->connstr('wiki') ]);
is($cluster->outcome('a', 'DROP DATABASE wiki'), 'ok', 'a recovered database can be dropped');
$first->psql('postgres', $dump, on_error_stop => 0);
is($cluster->settle, 'shop wiki',  'a restored database is not taken for its dropped original');
is($cluster->rows('a', 'wiki'), 1, 'a restored database has its rows');

# --- pg_upgrade ---

if ($ENV{RAFT_LONG})
{
	my $labels = $cluster->labels('a');
	my $bin    = $first->config_data('--bindir');
	my $new    = $cluster->node('d');

	$first->stop;
	$cluster->configure(['d'], node => 'a');
	command_ok(
		[   'sh',         '-c',           'cd "$0" && exec "$@"', $new->basedir,
			'pg_upgrade', '--no-sync',    '-b',                   $bin,
			'-B',         $bin,           '-d',                   $first->data_dir,
			'-D',         $new->data_dir, '-s',                   $new->host,
			'-p',         $first->port,   '-P',                   $new->port ],
		'pg_upgrade accepts a server with several databases');
	$cluster->{nodes}{a} = $new;
	$new->start;

	foreach my $database (qw(postgres shop wiki))
	{
		$new->safe_psql($database, 'SELECT raft_reset_identity(); SELECT raft_start()');
	}
	$cluster->settle;
	is($cluster->labels('a'), $labels, 'after pg_upgrade each database belongs to the same row');
}

# --- leaving ---

$cluster->outcome('a', 'CREATE DATABASE scratch', options => '-c raft_pg.local_databases=on');
$cluster->node('a')->safe_psql($_, 'SELECT raft_leave()') foreach qw(shop postgres wiki);
is($cluster->value('a', 'TABLE item', dbname => $_), 1, "raft_leave() keeps database $_")
  foreach qw(shop wiki);
is($cluster->value('a', 'SELECT count(*) FROM pg_shseclabel'),
	0, 'raft_leave() leaves no label behind');

done_testing();
