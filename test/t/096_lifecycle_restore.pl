# Applications do not meet raft_pg's objects.  A dump of any member, by a superuser or by the owner
# of the database, can be restored into a plain database, a new group, and the same group.
#
# The long form also restores a superuser's archive before there is a table of commands.

use strict;
use warnings;

use FindBin;
use IPC::Run ();
use PostgreSQL::Test::Utils;
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => ['other'],
	settings => {
		'fsync'                      => 'off',
		'wal_level'                  => 'logical',
		'raft_pg.election_timeout'   => '2s',
		'raft_pg.heartbeat_interval' => '400ms' });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $file       = PostgreSQL::Test::Utils::tempdir() . '/dump';
my $superuser  = getpwuid($<);

sub at
{
	my ($name, $user, $database) = @_;
	return $cluster->node($name)->connstr($database // 'postgres') . ' user='
	  . ($user // $superuser);
}

# Returns what a program prints, its errors included.
sub output
{
	my $out = '';
	IPC::Run::run([@_], '<', \undef, '>&', \$out) or $out .= 'failed';
	chomp $out;
	return $out;
}
sub sql { return output('psql', '-XqAt', '-v', 'ON_ERROR_STOP=1', '-d', shift, @_); }
sub run { return sql($_[0], '-c', $_[1]); }

# All lines of a dump that do not name the extension; sequences may be ahead.  A restore moves
# some casts and parentheses, also without raft_pg.  Like a standby, a follower dumps no rows of
# unlogged tables.
sub contents
{
	return join "\n", grep { !/^(--|\\(un)?restrict|$)|EXTENSION.* raft_pg|pg_catalog\.setval/ }
	  split /\n/,
	  output('pg_dump', '--no-unlogged-table-data', '-d', @_) =~ s/[()]|::text(\[\])?//gr;
}

# --- what the owner of the database sees and does ---

my $owner = at($leader, 'boss');
run(at($leader), 'CREATE ROLE boss LOGIN; ALTER DATABASE postgres OWNER TO boss');
is( run($owner, q{DROP SCHEMA public CASCADE; CREATE SCHEMA public;
		CREATE TABLE shelf (id serial PRIMARY KEY, label text);
		CREATE TABLE book (shelf int REFERENCES shelf, title text);
		CREATE POLICY open ON book USING (true);
		CREATE FUNCTION raft_transfer_leadership(text, interval, int = 0) RETURNS int RETURN 1;
		INSERT INTO shelf (label) VALUES ('top'); INSERT INTO book VALUES (1, 'Raft');
		GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC;
		GRANT ALL ON ALL FUNCTIONS IN SCHEMA public TO PUBLIC}) =~ s/^(NOTICE|DETAIL|drop ).*\n?//mgr,
	'',
	'the owner can replace schema public, and grant on all that it contains');
like(
	run($owner, 'SELECT raft_stop()'),
	qr/permission denied/,
	'a grant on everything in schema public gives no power over the group');
unlike(sql($owner, map { ('-c', $_) } '\d', '\dt', '\dv', '\d book'),
	qr/raft/, 'psql lists nothing');
is( run($owner, q{SELECT (SELECT count(*) FROM information_schema.triggers)
		+ (SELECT count(*) FROM information_schema.columns WHERE table_schema || table_name ~ 'raft')}),
	0,
	"the information schema lists none of raft_pg's objects");
like(run(at($follower), "SELECT leader FROM pg_catalog.raft_transfer_leadership('$leader')"),
	qr/^$leader$/, 'a function of the same name does not disturb a call between nodes');

# --- into the same group ---

# Dumps the follower, changes the leader, and restores the dump there.
sub restores
{
	my ($user, $format, @options) = @_;
	my $before = contents(at($leader));
	my @clean  = grep { $_ ne '-1' } @options;
	my $errors;

	$cluster->catch_up;
	$errors = output(
		'pg_dump', "-F$format", '-f', $file, '-d',
		at($follower, $user),
		$format eq 'p' ? @clean : ());
	run($owner, q{DELETE FROM book; ALTER TABLE book ADD later int});
	$errors .=
	  $format eq 'p'
	  ? sql(at($leader, $user), '-o', '/dev/null', '-f', $file, grep { $_ eq '-1' } @options)
	  : output('pg_restore', '-d', at($leader, $user), @options, $file);
	is($errors, '', "$user restores format $format with @options into the running group");
	$cluster->catch_up;
	is(contents(at($follower)), $before, 'a follower has all that was restored on the leader');
	return;
}

restores('boss', 'c', '--clean', '-1');
restores('boss', 'p', '--clean', '--if-exists', '-1');
restores('boss', 'p', '--clean', '-t',          'book');
is(sql(at($leader), '-o', '/dev/null', '-f', "$FindBin::RealBin/lib/objects.sql"),
	'', 'a superuser adds objects of all kinds');

# PostgreSQL's --clean fails at the key of a partition, also without raft_pg
run(at($leader),
	'SET client_min_messages = warning; ALTER TABLE app.parted DROP CONSTRAINT parted_pkey CASCADE'
);
restores($superuser, 'c', '--clean', '--if-exists') if $ENV{RAFT_LONG};
restores($superuser, 'p', '--clean');
is($cluster->differences($leader), '', 'the nodes are equal');
is(run($owner, q{INSERT INTO shelf (label) VALUES ('low') RETURNING id}),
	2, 'sequences continue after a restore');
like(run(at($leader), 'DROP EXTENSION raft_pg'), qr/cannot drop/, 'a drop by hand is refused');

# --- tables of commands ---

$cluster->set_apply;
run(at($leader), q{SELECT raft_propose('before the dump'::text)});
restores($superuser, 'c', '--clean', '--if-exists');
run(at($leader), q{SELECT raft_propose('after the restore'::text)});
$cluster->catch_up;
is(run(at($follower), 'SELECT count(*) FROM commands'), 2, 'commands continue in a restored table');
foreach my $write (q{INSERT INTO public.commands VALUES (0, '')}, 'DELETE FROM public.commands')
{
	like(
		run(at($leader), "SET search_path = ''; SET check_function_bodies = off; $write"),
		qr/only commands can write/,
		"the settings of a dump do not permit $write");
}

# --- elsewhere ---

$cluster->catch_up;
my $all = contents(at($follower));
unlike($all, qr/raft[._](?!transfer)/, 'a dump names raft_pg only to create the extension');

$cluster->node('other')->start;
sql(at('other'), '-c', 'CREATE ROLE boss; CREATE ROLE reader; CREATE ROLE watcher',
	'-c', 'CREATE DATABASE plain');
output('pg_dump', '-f', $file, '-d', at($follower));
system_or_bail('sed', '-i.all', '/EXTENSION.* raft_pg/d', $file);
is(sql(at('other', undef, 'plain'), '-o', '/dev/null', '-f', $file),
	'', 'the rest can be restored without the extension');
is(contents(at('other', undef, 'plain')), $all, 'a restore without the extension loses no data');

run(at('other'), $_) foreach 'CREATE EXTENSION raft_pg', 'SELECT raft_start()';
$cluster->wait_until('a group of one', sub { run(at('other'), 'SELECT raft_is_leader()') eq 't' });
is(sql(at('other'), '-o', '/dev/null', '-f', "$file.all"), '', 'a new group takes the whole dump');
output('pg_dump', '-Fc', '-f', $file, '-d', at('other'));
is(output('pg_restore', '--clean', '-1', '-d', at('other'), $file),
	'', 'a new group takes its own dump with --clean');
is(contents(at('other')),                       $all, 'nothing is lost');
is(run(at('other'), 'SELECT raft_is_leader()'), 't',  'a group of one outlives pg_restore --clean');

done_testing();
