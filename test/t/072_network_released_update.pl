# The last release (test/released/commit) forms a group.  Under load, its servers get the library
# of these sources one at a time, as doc/tasks/upgrade.md says, and one of them goes back for a
# while.  Then ALTER EXTENSION completes the update.  No acknowledged row or command is lost.
# Meanwhile, the two libraries lead each other, relay sessions, exchange snapshots, and create a
# database.

use strict;
use warnings;

use File::Basename qw(dirname);
use RaftDatabases;
use RaftLoad;
use Test::More;

plan skip_all => 'the update from the last release needs a clone with the whole history'
  if !$ENV{RELEASED_BIN};

my $cluster     = RaftDatabases->new(settings => { 'raft_pg.relay_roles' => 'relayed' });
my @servers     = $cluster->names;
my @databases   = qw(postgres app shop);
my $update      = 'ALTER EXTENSION raft_pg UPDATE';
my $sql_version = q{SELECT extversion FROM pg_extension WHERE extname = 'raft_pg'};
my $snapshot    = 'SELECT coalesce(max(index), 0) FROM raft.installed';
my %install     = (old => dirname($ENV{RELEASED_BIN}), new => undef);

# Starts or restarts a server with the "old" or the "new" library, and waits until it has caught up.
sub start_with
{
	my ($name, $library) = @_;
	my $node = $cluster->node($name);

	$node->stop('fast');
	$node->{_install_path} = $install{$library};
	$node->start;
	$cluster->in_database(postgres => sub { $cluster->wait_members(@servers) });
	return $cluster->settle;
}

# Returns the distinct values of a query in these databases, once all servers have caught up.
sub everywhere
{
	my ($query, @names) = @_;
	my %values;

	foreach my $dbname (@names)
	{
		foreach my $name (@servers)
		{
			$cluster->wait_until("$dbname on $name to catch up",
				sub { $cluster->value($name, 'SELECT raft_barrier()', dbname => $dbname) });
			$values{ $cluster->value($name, $query, dbname => $dbname) // 'no answer' } = 1;
		}
	}
	return join ', ', sort keys %values;
}

sub library { my ($name) = @_; return $cluster->value($name, 'SELECT raft.library_version()'); }

# --- the release forms a group ---

$cluster->node($_)->{_install_path} = $install{old} foreach @servers;
$cluster->start;
$cluster->configure(\@servers, election_timeout => '15s');    # so that we choose the leaders
$cluster->lead('a');
$cluster->set_apply;
$cluster->define('CREATE ROLE relayed LOGIN; CREATE ROLE writer LOGIN');
$cluster->create_writes;
$cluster->define(
	'GRANT ALL ON writes TO writer; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO writer');

my $old_library = library('a');
my $old_sql     = everywhere($sql_version, qw(postgres app));
my $snapshots   = everywhere($snapshot,    'app');
my $commands    = RaftLoad->start($cluster, clients => 1, writer => 0);
my $rows =
  RaftLoad->start_writer($cluster, 'writer',
	q{INSERT INTO writes (name) VALUES ('%s') RETURNING id});

sub commits { return $rows->wait_progress(3) && $commands->wait_progress(2); }

ok(commits(), 'a group of the last release commits');

# --- one server at a time ---

start_with('b', 'new');
isnt(library('b'), $old_library, 'the new library has another version than the release');
ok(commits(), 'an old leader commits with a new follower');
is($cluster->runs_on($cluster->client('b', user => 'relayed')),
	'a', 'the new library relays a session to the old one');

$cluster->lead('b');
ok(commits(), 'a new leader commits with old followers');
is($cluster->runs_on($cluster->client('a', user => 'relayed')),
	'b', 'the old library relays a session to the new one');
is($cluster->outcome('b', 'CREATE DATABASE shop'), 'ok', 'mixed libraries create a database');
$cluster->settle;
is(everywhere($sql_version, @databases), $old_sql, 'the new library keeps to the old SQL version');
like(
	$cluster->outcome('b', $update),
	qr/^55000: .* until all members have library/,
	'the update is refused while members have the old library');

start_with('c', 'new');
$cluster->define('CREATE INDEX ON writes (name, id)');
ok(commits(), 'a majority with the new library commits');
start_with('c', 'old');
$cluster->lead('c');
ok(commits(), 'a server that has gone back to the old library can lead');
is(everywhere($snapshot, 'app'), $snapshots, 'changing libraries has cost no snapshot');

# --- snapshots between the libraries ---

$cluster->empty('b');
start_with('b', 'new');
is(everywhere($sql_version, @databases),
	$old_sql, 'an empty server with the new library joins old ones, and gets their SQL version');
start_with('b', 'old');
ok(commits(), 'a server that has joined with the new library can go back');

start_with($_, 'new') foreach qw(a b);
$cluster->lead('a');
is($cluster->outcome('a', q{SELECT raft_repair('c')}),
	'ok', 'the old library installs a snapshot from the new one');
is($cluster->differences('a'), '', 'both libraries compute the same checksums');

# --- the update ---

start_with('c', 'new');
$cluster->lead('a');    # raft_repair() has handed its leadership to either of the others
$snapshots = everywhere($snapshot, 'app');

my $is_guarded = q{SELECT prosupport::oid <> 0 FROM pg_proc WHERE proname = 'lo_put'};
my $shows_secret =
  q{SELECT count(*) > 0 FROM pg_stats WHERE (tablename, attname) = ('peers', 'log_id')};

is(everywhere($is_guarded, 'app'), 'f',
	'until the update, lo_put() is as the old library knows it');

my $n_settings = 'SELECT count(*) FROM pg_db_role_setting WHERE setdatabase = 0 AND setrole = 0';

is(everywhere($n_settings, 'app'), 0, 'until the update, no server stores the fallback settings');

my $grant     = 'GRANT CREATE ON TABLESPACE pg_default TO PUBLIC';
my $has_grant = q{SELECT spcacl IS NOT NULL FROM pg_tablespace WHERE spcname = 'pg_default'};

$cluster->client('a', dbname => $_)->run($grant) foreach @databases;
is(everywhere($has_grant, @databases), 'f, t', "until the update, a tablespace's privileges are local");
$cluster->client($_)->run('ANALYZE raft.peers') foreach @servers;
is(everywhere($shows_secret, 'app'), 't', "until the update, pg_stats has the members' secret");
is($cluster->outcome('a', $update, dbname => $_), 'ok', "the leader updates the database $_")
  foreach @databases;
is( everywhere($sql_version, @databases),
	$cluster->value(
		'a', q{SELECT default_version FROM pg_available_extensions WHERE name = 'raft_pg'}),
	'each database of each server has the new SQL version');
is(everywhere($is_guarded, 'app'),
	't', 'after the update, each server checks the room for lo_put()');
is(everywhere($n_settings, 'app'), 1, 'after the update, each server has the fallback settings');
is(everywhere($shows_secret, 'app'), 'f', "the update takes the members' secret out of pg_stats");
$cluster->client('a')->run($grant);
is(everywhere($has_grant, 'postgres'), 't', 'after the update, a GRANT reaches all tablespaces');
$cluster->lead('b');
ok(commits(), 'the updated group commits under another leader');

my $history = { %{ $commands->stop }, %{ $rows->stop } };
$cluster->catch_up;
RaftLoad::check($cluster, $history);
is($cluster->differences('b'),   '',         'no node differs after the update');
is(everywhere($snapshot, 'app'), $snapshots, 'the update has cost no snapshot');

done_testing();
