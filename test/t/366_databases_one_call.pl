# In the database "postgres", raft_confirm_identity(), raft_leave(), raft_join() and raft_recover()
# cover all databases of the server.  They refuse before they change anything, and can be repeated after
# an interruption.  raft_cluster shows hosts and pending restarts.

use strict;
use warnings;

use File::Copy ();
use RaftDatabases;
use RaftDirectory;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(database => 'postgres');
my $recover = 'SELECT raft_recover(accept_loss => true)';
my @all     = qw(postgres shop wiki);

sub run      { return $cluster->node($_[0])->safe_psql($_[2] // 'postgres', $_[1]); }
sub error_of { return $cluster->client($_[0])->query($_[1])->{error} // {}; }

# Returns a query's results in all databases of a server.
sub in_all
{
	my ($name, $sql) = @_;
	return join ' ', map { $cluster->value($name, $sql, dbname => $_) // '?' } @all;
}

# Returns the injection point just before the commit in the database that a call changes last.
sub last_point
{
	return 'call_acted_' . run(
		$_[0], q{SELECT oid FROM pg_database
		WHERE datname IN ('shop', 'wiki') ORDER BY ctid DESC LIMIT 1});
}

# Interrupts a call by a cancel and by the end of its worker when one database is done, and then by a
# crash when all but the main one are.
sub interrupt
{
	my ($name, $sql) = @_;
	my $injection  = RaftInjection->new($cluster, $name);
	my $point      = last_point($name);
	my $client     = $cluster->client($name);
	my ($function) = $sql =~ /(raft_\w+)/;

	foreach my $case ([ 'a cancel', 57014 ], [ 'the end of its worker', 55000 ])
	{
		$injection->set($point, 'wait');
		$client->send_query($sql);
		my $worker = $injection->wait_reached($point) or die;
		my $offset = -s $cluster->node($name)->logfile;

		kill 'TERM', $worker;
		if ($case->[0] eq 'a cancel')
		{
			run($name, "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query = '$sql'");
			$cluster->node($name)->wait_for_log(qr/canceling statement/, $offset);
		}
		$injection->clear($point);
		my $error = $client->answer->{error};
		like(
			"$error->{C} $error->{W}",
			qr/^$case->[1] .*repeat the call/,
			"after $case->[0], $function() says that it must be repeated");
	}
	$injection->set('call_acted_all', 'wait');
	$client->send_query($sql);
	$injection->kill_server('call_acted_all') or die;
	$injection->clear('call_acted_all');
	return $cluster->start_again($name);
}

$cluster->start;
$cluster->on_leader(
	'CREATE ROLE dev LOGIN; GRANT EXECUTE ON FUNCTION raft_recover, raft_leave, raft_confirm_identity TO dev'
);

# The other servers ask to join "shop" before the leader has begun its group.
my $first    = $cluster->wait_leader;
my $founding = RaftInjection->new($cluster, $first);
my $initial  = $cluster->client($first);

$founding->set('database_node_started', 'wait');
$initial->send_query('CREATE DATABASE shop OWNER dev');
$cluster->node(($cluster->others($first))[0])
  ->wait_for_log(qr/"shop" cannot start yet.*not running/);
$founding->clear('database_node_started');
$initial->answer;
unlike(
	PostgreSQL::Test::Utils::slurp_file($cluster->node($first)->logfile),
	qr/ERROR: +Raft is not running/,
	'a server that asks too early to join a new database causes no error in the log');
$cluster->on_leader('CREATE DATABASE wiki OWNER dev');
$cluster->settle;

foreach my $database (qw(shop wiki))
{
	run($cluster->leader, 'CREATE TABLE item AS SELECT generate_series(1, 300)::bigint id',
		$database);
}
run($cluster->leader, 'CREATE VIEW watch AS SELECT raft_leader()', 'wiki');

foreach my $function (qw(raft_recover raft_leave raft_confirm_identity))
{
	like($cluster->outcome('a', "SELECT $function()", user => 'dev'),
		qr/^42501/, "$function() takes a superuser");
	is(error_of('a', "BEGIN; SELECT $function()")->{C},
		'25001', "$function() for all databases is refused in a transaction block");
}

# --- raft_cluster ---

my $port = $cluster->node('c')->port;
run('c', 'ALTER SYSTEM SET max_files_per_process = 900; SELECT pg_reload_conf()');
$cluster->becomes(
	['a'],             q{SELECT string_agg(host, ' ') FROM raft_cluster WHERE pending_restart},
	"127.0.0.1:$port", 'raft_cluster shows the host of the member that needs a restart');

# --- a moved directory ---

my $moved = $cluster->node('c');
$moved->stop;
is(run('a', q{SELECT host, pending_restart FROM raft_cluster WHERE node = 'c'}),
	"127.0.0.1:$port|", 'raft_cluster shows the host of a member that is down');
RaftDirectory::replace($moved, RaftDirectory::copy($moved->data_dir, $moved->data_dir . '.moved'));
$moved->start;
interrupt('c', 'SELECT raft_confirm_identity()');
is($cluster->outcome('c', 'SELECT raft_confirm_identity()'),
	'ok', "a confirmation is repeated after $_")
  foreach 'a crash', 'its success';
$cluster->eventually(
	'one raft_confirm_identity() starts the nodes of all databases',
	sub { in_all('c', 'SELECT has_quorum FROM raft_state()') eq 't t t' });

# --- leaving ---

my $extension = q{SELECT count(*) FROM pg_extension WHERE extname = 'raft_pg'};
$cluster->make_leader('c');
$cluster->settle;
my $error = error_of('c', 'SELECT raft_leave()');
like("$error->{C} $error->{W}", qr/^2BP01 .*"wiki"/, 'a refusal names the database that causes it');
is(in_all('c', $extension), '1 1 1', 'no database leaves if one of them refuses');
interrupt('c', 'SELECT raft_leave(cascade => true)');
$cluster->becomes(['c'], 'SELECT has_quorum FROM raft_state()',
	't', 'the main database leaves last');
run('c', 'SELECT raft_leave()');
is(in_all('c', $extension), '0 0 0', 'one raft_leave() makes all databases plain');
is(run('c', 'SELECT count(*) FROM item', 'wiki'), 300, 'a server that has left keeps its rows');
$moved->stop;
$cluster->set_names(qw(a b));
$cluster->settle;
is(in_all($cluster->leader, 'SELECT count(*) FROM raft.members'),
	'2 2 2', 'a server that has left is a member of no group');

# --- a base backup joins ---

my $source = $cluster->node($cluster->leader);
my $join   = 'SELECT raft_join($$c$$, $$host=127.0.0.1 dbname=postgres user=raft port='
  . $source->port . '$$)';
my $backup = $source->backup_dir . '/copy';

$cluster->define('GRANT EXECUTE ON FUNCTION raft.admit TO raft');
$source->backup('copy');
File::Copy::copy($moved->data_dir . '/postgresql.conf', $backup) or die "copy: $!";
RaftDirectory::replace($moved, $backup);
$moved->set_standby_mode;
$moved->start;
$moved->promote;
$cluster->define('ALTER DATABASE wiki RENAME TO other');
like($cluster->outcome('c', $join),
	qr/^55000.*renamed/, 'a backup that has missed a rename cannot join');
$cluster->define('ALTER DATABASE other RENAME TO wiki');
interrupt('c', $join);
is($cluster->outcome('c', $join), 'ok', "a join is repeated after $_")
  foreach 'a crash', 'its success';
$cluster->wait_members(qw(a b c));
$cluster->settle;
is(in_all('c', q{SELECT count(*) FROM raft.members WHERE kind = 'voter'}),
	'3 3 3', 'a server whose raft_join() was interrupted is one voter in each group');
run('c', 'SELECT raft_leave(cascade => true)');
$moved->stop;
$cluster->set_names(qw(a b));
$cluster->settle;

# --- a majority is lost while a database is being created ---

like(error_of('a', $recover)->{M}, qr/a majority/, 'a working group is not recovered');
my $lost       = $cluster->leader;
my ($survivor) = $cluster->others($lost);
my $joining    = RaftInjection->new($cluster, $survivor);
my $creator    = $cluster->client($lost);

$joining->set('database_node_started', 'wait');
$creator->send_query('CREATE DATABASE unfinished');
$joining->kill_server('database_node_started') or die;
$cluster->halt($lost);
$joining->clear('database_node_started');
$cluster->set_names($survivor);
$cluster->start_again($survivor);

my (undef, undef, $messages) = $cluster->node($survivor)->psql('postgres', 'SELECT raft_recover()');
like(
	$messages,
	qr/^Database "$_" keeps its entries up to index \d+/m,
	"without accept_loss, the error says what $_ would keep") foreach qw(shop wiki);
like(
	$messages,
	qr/"unfinished": this server has not received/,
	'a database without data draws a warning');
is(in_all($survivor, 'SELECT count(former_group) FROM raft.node'),
	'0 0 0', 'without accept_loss, no database is recovered');
interrupt($survivor, $recover);
my $group = run($survivor, 'SELECT group_id FROM raft.node', 'shop');
is($cluster->outcome($survivor, $recover), 'ok', "a recovery is repeated after $_")
  foreach 'a crash', 'its success';
is(run($survivor, 'SELECT group_id FROM raft.node', 'shop'),
	$group, 'no database is recovered twice');
is($cluster->settle, 'shop wiki',
	'one raft_recover() recovers all databases but the unfinished one');
$cluster->write_row($survivor, 'shop');
is($cluster->rows($survivor, 'shop'), 301, 'a recovered database has its rows, and takes writes');

# --- one database begins again ---

run($survivor, 'SELECT raft_leave()',                           'shop');
run($survivor, 'CREATE EXTENSION raft_pg; SELECT raft_start()', 'shop');
is($cluster->settle, 'shop wiki', 'a database that has left and started again is listed');

# --- leaving with a closed database, and one that is dropped meanwhile ---

my $leaver = $cluster->client($survivor);
my $point = 'call_checked_' . run($survivor, q{SELECT oid FROM pg_database WHERE datname = 'wiki'});

# The second statement makes "shop" the last row of pg_database.
run($survivor, "ALTER DATABASE $_ ALLOW_CONNECTIONS false") foreach qw(wiki shop);
$joining->set($point, 'wait');
$leaver->send_query('SELECT raft_leave(cascade => true)');
$joining->wait_reached($point) or die;
my $dropper = $cluster->client($survivor);
$dropper->send_query('DROP DATABASE shop');
$cluster->becomes(
	[$survivor], q{SELECT datconnlimit FROM pg_database WHERE datname = 'shop'},
	-2,          'a database that has left and started again can be dropped');
$joining->clear($point);
is(RaftDatabases::describe($leaver->answer),
	'ok', 'a call skips a database that is dropped meanwhile');
run($survivor, 'ALTER DATABASE wiki ALLOW_CONNECTIONS true');
is(run($survivor, $extension, 'wiki'), 0, 'a call covers a database that allows no connections');

done_testing();
