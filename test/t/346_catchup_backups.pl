# A server that does not have all data of its group refuses backups, and warns operators.  On a follower,
# template1 does not look writable.

use strict;
use warnings;

use File::Spec ();
use IPC::Run   ();
use PostgreSQL::Test::Utils;
use RaftManual;
use RaftDatabases;    # after RaftManual, for its password file
use RaftExtra;
use RaftShorthand qw(error);
use Test::More;

my $directory = File::Spec->rel2abs(PostgreSQL::Test::Utils::tempdir());
my $cluster   = RaftDatabases->new(
	settings => {
		wal_level       => 'logical',
		max_wal_senders => 5,
		archive_mode    => 'on',
		archive_command => 'true',

		'raft_pg.relay_roles'       => 'consumer',
		'raft_pg.replication_roles' => 'consumer' });
my $leader  = $cluster->start;
my ($new)   = $cluster->others($leader);
my @sources = $cluster->others($new);
my $node    = $cluster->node($new);
my $refusal = qr/cannot take a backup of a server that does not have all data/;
my $warning = qr/WARNING:  this server does not have all data of its Raft group/;
my $backups = 0;

$cluster->define(
	q{CREATE ROLE builder LOGIN CREATEDB; CREATE ROLE consumer LOGIN REPLICATION;
	CREATE TABLE orders AS SELECT generate_series(1, 300) AS id});

# Runs a client program against the new server, and returns "succeeded" or "failed", and all its output.
sub program
{
	local @ENV{qw(PGHOST PGPORT)} = ($node->host, $node->port);
	delete local $ENV{PGAPPNAME};
	my $output;
	my $status = IPC::Run::run(\@_, '<', \undef, '&>', \$output) ? 'succeeded' : 'failed';

	return "$status: $output";
}

sub base_backup
{
	return (qw(pg_basebackup --no-sync --checkpoint=fast -D), "$directory/backup" . ++$backups);
}

# A test: the program fails with our error.
sub is_refused
{
	my ($property, @command) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return like(program(@command), qr/^failed: .*$refusal/s, $property);
}

# Tests: no backup of the whole server succeeds.
sub refuses_server_backups
{
	my ($when) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	is_refused("$when, @$_ is refused", @$_)
	  foreach ['pg_dumpall'], [qw(pg_dumpall --data-only)],
	  [qw(pg_dumpall --roles-only -l template1)],
	  [qw(env PGAPPNAME=nightly pg_dumpall)],
	  [qw(env PGAPPNAME=nightly pg_dumpall --data-only)],
	  [ qw(psql -X postgres -c), q{SELECT pg_backup_start('nightly', true)} ];
	return is_refused("$when, pg_basebackup is refused", base_backup());
}

# --- template1 ---

my $hosts = sprintf 'host=%s port=%s', map {
	my $part = $_;
	join ',', map { $cluster->node($_)->$part } $cluster->others($leader), $leader
} qw(host port);

sub port_found_by
{
	return program(qw(psql -XAt), "$hosts dbname=template1 target_session_attrs=read-write @_",
		'-c', 'SHOW port');
}

my $found = 'succeeded: ' . $cluster->node($leader)->port . "\n";

is(port_found_by(), $found, 'a superuser who asks for a writable template1 finds the leader');
is(port_found_by('user=builder'),
	$found, 'an ordinary role that asks for a writable template1 finds the leader');
is( error(
		$new, 'SET raft_pg.local_writes = on; CREATE TABLE local (); DROP TABLE local',
		dbname => 'template1'),
	'',
	"a superuser can still change a follower's template1");

# --- a server that waits to join ---

$cluster->empty($new);
$cluster->configure([$new], member_options => 'user=nobody', node => '', connect_timeout => '3min');
$cluster->start_again($new);

# While the launcher is stopped, the server is as in the first moment after its start.
my $launcher =
  $cluster->wait_until('the launcher', sub { $cluster->process_titled($new, 'raft_pg launcher') });
kill 'STOP', $launcher;
$cluster->configure([$new], node => $new);
is_refused('before the server has noticed that it is empty, pg_dump is refused',
	qw(sh -c), "(sleep 1; kill -CONT $launcher) & pg_dump postgres");
$cluster->configure([$new], connect_timeout => '2s');
$cluster->in_database(postgres => sub { $cluster->waits($new, qr/./) });
is_refused('before a server has joined, pg_dump is refused', qw(pg_dump postgres));
refuses_server_backups('before a server has joined');

end_unless_extra();

# --- a server that copies a database ---

# A lock on each source makes the copy as slow as that of a large database.
my @lockers = map { $cluster->client($_) } @sources;
$_->query('BEGIN READ WRITE; LOCK orders') foreach @lockers;
$cluster->empty($new);
$cluster->configure([$new], member_options => 'user=raft');
$cluster->start_again($new);
$cluster->wait_for($new, 'SELECT count(*) FROM pg_stat_progress_raft_snapshot');

is_refused('pg_dump of a database that is being copied is refused', qw(pg_dump app));
like(program(qw(pg_dump postgres)),
	qr/^succeeded/, 'pg_dump of a database that has been copied succeeds');
refuses_server_backups('while a database is being copied');
like(
	program(qw(psql -X -c SELECT), $_),
	qr/^succeeded: $warning.*"app"/s,
	"an operator who logs in to $_ is warned") foreach qw(app postgres);
is( program(qw(psql -XAt -c), 'SHOW port', "dbname=postgres user=consumer replication=$_"),
	'succeeded: ' . $cluster->node($cluster->wait_leader(@sources))->port . "\n",
	"a session with replication=$_ is relayed meanwhile, without a warning") foreach qw(off database);

# --- pgBackRest and Barman ---

append_to_file("$directory/pgbackrest.conf", <<"END");
[global]
repo1-path=$directory/repository
log-path=$directory
lock-path=$directory
start-fast=y
archive-check=n
compress-type=none
[new]
pg1-path=@{[ $node->data_dir ]}
pg1-socket-path=@{[ $node->host ]}
pg1-port=@{[ $node->port ]}
END
append_to_file("$directory/barman.conf", <<"END");
[barman]
barman_user = @{[ scalar getpwuid($<) ]}
barman_home = $directory
log_file = $directory/barman.log
[new]
conninfo = @{[ $node->connstr('postgres') ]}
backup_method = postgres
archiver = on
immediate_checkpoint = true
END
my @pgbackrest = ('pgbackrest', "--config=$directory/pgbackrest.conf", '--stanza=new');
my @barman     = ('barman',     '-c',                                  "$directory/barman.conf");

SKIP:
{
	skip 'only with programs that know this version of PostgreSQL', 2
	  if !RaftManual::pgbackrest_knows_server();
	program(@pgbackrest, 'stanza-create');
	is_refused('pgBackRest fails on a server that is being filled', @pgbackrest, 'backup');

	# Barman takes no backup before it has received a WAL file.
	$cluster->execute($new,
		"ALTER SYSTEM SET archive_command = 'cp %p $directory/new/incoming/%f'");
	$node->reload;
	program(@barman, qw(check new));
	program(@barman, qw(switch-wal --force --archive new));
	is_refused('Barman fails on a server that is being filled', @barman, qw(backup new));
}

# --- the complete server ---

$_->close foreach @lockers;
$cluster->wait_for($new, 'SELECT count(*) FROM orders');
$cluster->settle;
like(
	program(@$_),
	qr/^succeeded: (?!.*WARNING).*CREATE TABLE public.orders/s,
	"after the copy, @$_ has the table") foreach [qw(pg_dump app)], ['pg_dumpall'];
like(program(base_backup()), qr/^succeeded: $/, 'after the copy, pg_basebackup succeeds');

# --- an owner who creates, renames and drops databases ---

$cluster->settle;
my $builder = $cluster->client($cluster->leader, user => 'builder');
my @failures;

foreach my $statement ('CREATE DATABASE shop', 'ALTER DATABASE shop RENAME TO store',
	'DROP DATABASE store')
{
	$builder->send_query($statement);
	push @failures, grep { $_ }
	  map { error($_, q{SELECT pg_backup_start('nightly', true)}) } ($cluster->names) x 3;
	push @failures, $builder->answer->{error}{M} // ();
}
is_deeply(\@failures, [], "an owner's work on a database fails no backup of a complete server");

# --- a server that cannot join one database ---

$leader = $cluster->lead($sources[0]);
$cluster->outcome($new, 'CREATE DATABASE twin', options => '-c raft_pg.local_databases=on');
$cluster->outcome($leader, 'CREATE DATABASE twin');
$cluster->wait_until('the server to miss the database',
	sub { program(qw(psql -X -c SELECT app)) =~ $warning });
refuses_server_backups('while a database of the group is missing');
$cluster->halt(@sources);
$node->restart;
is_refused('without a leader, a server knows from its own rows that it does not have a database',
	'pg_dumpall');
$cluster->start_again($_) foreach @sources;
$cluster->in_database(postgres => sub { $cluster->on_leader('DROP DATABASE twin WITH (FORCE)') });
$cluster->settle;

# --- the last survivor ---

$cluster->halt(@sources);
$node->restart;
like(
	program('pg_dumpall'),
	qr/^succeeded: .*CREATE TABLE public.orders/s,
	'a complete server can be dumped without a leader');
$cluster->start_again($_) foreach @sources;

# --- a witness ---

$cluster->wait_leader;
$cluster->make_witness($new);
is_refused('pg_dump of a witness is refused', qw(pg_dump postgres));
refuses_server_backups('on a witness');

# --- a server that has left ---

$node = $cluster->node($sources[0]);
$cluster->in_database(postgres => sub { $cluster->execute($sources[0], 'SELECT raft_leave()') });
like(
	program('pg_dumpall'),
	qr/^succeeded: .*CREATE TABLE public.orders/s,
	'a server that has left its group can be dumped');

# --- a list of databases ---

$cluster->empty($sources[0]);
$cluster->configure([ $sources[0] ], databases => 'app, shop', member_options => 'user=nobody');
$cluster->start_again($sources[0]);
like(
	program('pg_dumpall'),
	qr/^failed: .*$refusal/s,
	'a server that has yet to create a listed database refuses pg_dumpall');

done_testing();
