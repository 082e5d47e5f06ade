# The owner of a replicated database gets plain copies of it, and of its schema: in the way that the
# error of CREATE DATABASE ... TEMPLATE describes, and in those of the manual.
#
# Needs a real file system: test/run does not put its servers into memory.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftManual;
use Test::More;

my $cluster = RaftCluster->new(
	no_observers => 1,
	spares       => ['laptop'],
	settings     => { 'fsync' => 'off', 'raft_pg.election_timeout' => '2s' });
my $leader = RaftManual::start($cluster);
my ($follower) = $cluster->others($leader);

$cluster->define(
	q{ALTER ROLE app CREATEDB; ALTER DATABASE postgres OWNER TO app; ALTER TABLE item OWNER TO app;
	SET LOCAL ROLE app; CREATE EXTENSION pg_trgm; CREATE INDEX ON item USING gin (word gin_trgm_ops)});

# Runs a shell command as the owner, and returns all that it prints.
sub shell
{
	my ($name, $command) = @_;
	my $output;
	local @ENV{qw(PGHOST PGPORT PGUSER)} =
	  ($cluster->node($name)->host, $cluster->node($name)->port, 'app');

	IPC::Run::run([ qw(bash -e -o pipefail -c), $command ], \undef, '>&', \$output)
	  or $output .= 'ERROR: failed';
	return $output;
}

sub error_of
{
	my ($name, $sql, %options) = @_;
	return $cluster->client($name, user => 'app', dbname => 'template1', %options)->query($sql)
	  ->{error} // {};
}

# Adds a row, and returns the ids in that database and its extensions.
sub use_copy
{
	my ($name, $database) = @_;

	return $cluster->node($name)->safe_psql(
		$database, q{SET ROLE app; INSERT INTO item (word) VALUES ('new');
		SELECT count(*), (SELECT string_agg(extname, ' ' ORDER BY extname) FROM pg_extension) FROM item});
}

# --- a database that a failover would lose ---

foreach my $place ([ $leader, 'postgres' ], [ $follower, 'template1' ])
{
	my $error = error_of(
		$place->[0], 'CREATE DATABASE jobs',
		dbname  => $place->[1],
		options => '-c raft_pg.local_databases=off');

	like(
		"$error->{C} $error->{H}",
		qr/^55000 .*raft_pg.local_databases/,
		"in $place->[1] of a member, CREATE DATABASE is refused unless it is meant to be local");
}

# --- CREATE DATABASE ... TEMPLATE ---

# In these tests "postgres" is the node, and read-only on a follower.
my $createdb = 'createdb() { command createdb --maintenance-db=template1 "$@"; }; ';

foreach my $name ($leader, $follower)
{
	my $error = error_of($name, 'CREATE DATABASE "My copy" TEMPLATE postgres');
	my ($command) = ($error->{H} // '') =~ /load a dump: (.*)/;

	is($error->{C}, '0A000', "a node is refused as a template on $name");
	unlike(shell($name, $createdb . ($command // 'false')),
		qr/ERROR/, 'the hint for copying a node works as printed');
	is( use_copy($name, 'My copy'),
		'4|pg_trgm plpgsql',
		'the hint for copying a node gives a plain, writable database');
}
is(RaftManual::words($cluster, $leader), 'x y z', 'the original has not changed');
is_deeply(error_of($leader, 'CREATE DATABASE db' . length($_) . " TEMPLATE $_"),
	{}, "TEMPLATE $_ works")
  foreach '"My copy"', 'default';

$cluster->value($follower, 'SELECT raft_stop()');
is(error_of($follower, q{CREATE DATABASE clone TEMPLATE = 'postgres'})->{C},
	'0A000', 'a stopped node is refused, too');
$cluster->start_groups($follower);

# --- the schema, dumped and loaded as Rails and dbmate do ---

my $dump = 'pg_dump --schema-only --no-privileges --no-owner';
my $load = 'psql -Xq -o /dev/null -v ON_ERROR_STOP=1';

is(shell($leader, "createdb test; $dump postgres | $load test"),
	'', "the owner's schema dump loads into the owner's test database");
is( use_copy($leader, 'test'),
	'1|pg_trgm plpgsql',
	'a database that is loaded from a schema dump is a plain one');
is_deeply(error_of($leader, 'CREATE EXTENSION IF NOT EXISTS "raft_pg"', dbname => 'test'),
	{},
	"the line that Rails' schema.rb has for the extension loads into the owner's test database");
is(error_of($leader, 'CREATE EXTENSION raft_pg', dbname => 'test')->{C},
	'42501', 'without IF NOT EXISTS, the owner is told that only superusers create the extension');

# A developer's machine does not load raft_pg.
$cluster->node('laptop')->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
$cluster->node('laptop')->start;
$cluster->node('laptop')->safe_psql('postgres', 'CREATE ROLE app LOGIN CREATEDB');
$cluster->define('GRANT EXECUTE ON FUNCTION raft_barrier TO app');

my $file    = PostgreSQL::Test::Utils::tempdir() . '/structure.sql';
my $text    = RaftManual::section('Keep a schema file');
my ($major) = $cluster->node($leader)->pg_version =~ /^(\d+)/;
my @options = $text =~ /`(?:structure_dump_flags = |dbmate dump -- )\[?("?--extension=[^]`]*)/g;

is(scalar @options, 2, 'the manual gives the option for Rails and for dbmate');
push @options, $text =~ /`(--exclude-extension=\w+)`/ if $major >= 17;
foreach my $i (keys @options)
{
	is(shell($leader, "pg_dump --schema-only --no-owner $options[$i] -f $file postgres"),
		'', "the owner dumps with $options[$i]");
	unlike(slurp_file($file), qr/raft/,
		"a schema file from the manual's options does not name raft_pg");
	is(shell('laptop', "createdb test$i; $load -f $file test$i"),
		'', 'a schema file loads on a server without raft_pg');
	is( use_copy('laptop', "test$i"),
		'1|pg_trgm plpgsql',
		'a schema file keeps the other extensions');
}

RaftManual::perform($cluster, 'Copy the database');
is( use_copy($leader, 'staging'),
	'4|pg_trgm plpgsql raft_pg',
	'a superuser copies as the manual says');
is($cluster->value($leader, 'SELECT state FROM raft_state()', dbname => 'staging'),
	'not started', "a superuser's copy of a database is no node");

done_testing();
