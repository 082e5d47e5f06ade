# An empty database takes little disk, and its log grows only when it is written and there is room.
# The databases of a server share its health probes, and each learns of a failure.

use strict;
use warnings;

use Errno qw(EIO EROFS);
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftDisk;
use RaftPreload;
use Test::More;

use constant HANGS => 0;

# The entries are to have the largest possible size.
my $cluster = RaftDatabases->new(
	settings => { 'raft_pg.max_command_size' => '1MB', 'raft_pg.ring_size' => '16MB' });
my $disk = RaftDisk->new($cluster);
{
	local $ENV{LD_PRELOAD} = RaftPreload::compile('trouble');
	$disk->start;
}
my $leader = $cluster->leader;
my ($one, $two) = $cluster->others($leader);
my $megabytes = q{SELECT pg_relation_size('raft.log') / 1024 / 1024};

# Lets a node's writes fail with this errno if their path has this part, and no others.
sub trouble
{
	my ($name, $part, $error) = @_;
	my $path = $cluster->node($name)->data_dir . '/trouble';

	append_to_file("$path.new", "$error $part\n");
	rename "$path.new", $path or die "$path: $!";
	return;
}

# Waits until the node of this database gives this reason.
sub reports
{
	my ($name, $database, $reason) = @_;
	my $client = $cluster->client($name, dbname => $database);

	return $cluster->wait_until(
		"$database on $name to say $reason",
		sub { ($client->query('SELECT reason FROM raft_state()')->{rows}[0][0] // '') =~ $reason });
}

# --- idle ---

my $probes = $cluster->node($leader)->data_dir . '/probes';
sub probes_of { my ($part) = @_; return scalar(() = slurp_file($probes) =~ /$part/g); }

append_to_file($probes, '');
$cluster->wait_until('some probes', sub { probes_of('/base/') >= 12 });
cmp_ok(
	probes_of('/pg_wal/'), '<',
	probes_of('/base/') - 2,
	'the WAL directory is not probed once for each database');
cmp_ok($cluster->value($_, q{SELECT pg_database_size('app')}),
	'<', 20e6, "an empty, idle database takes less than 20 MB on $_")
  foreach $leader, $one;

# --- the log grows ---

$disk->leave_room($_, 100_000) foreach $leader, $one;
is( $cluster->outcome(
		$leader, q{SELECT raft_propose(repeat('x', 1 << 20)) FROM generate_series(1, 15)}),
	'ok',
	'a new log that cannot grow takes more of the largest entries than it can hold');
is($cluster->value($leader, $megabytes), 8, 'a new log leaves the last room of the disk to WAL');
$disk->go_on($_) foreach $leader, $one;
$cluster->becomes([ $leader, $one ],
	$megabytes, 64, 'with room on the disk, a new log grows to the usual size');

# --- failures ---

trouble($one, 'pg_wal/pgsql_tmp', HANGS);
trouble($two, 'pg_wal/pgsql_tmp', EIO);
foreach my $database (qw(postgres app))
{
	ok(reports($two, $database, qr/"pg_wal": Input/), "$database learns that a disk fails");
	ok(reports($one, $database, qr/"pg_wal" does not answer/),
		"$database learns that a disk hangs");
}

foreach my $case ([ 'postgres', 'app', EROFS, 'Read-only' ], [ 'app', 'postgres', EIO, 'Input' ])
{
	my ($stopped, $running, $error, $text) = @$case;
	my $pid = $cluster->process_titled($two, "raft_pg node: $stopped") or die 'no node worker';

	kill 'STOP', $pid;
	trouble($two, 'pg_wal/pgsql_tmp', $error);
	ok(reports($two, $running, qr/"pg_wal": $text/),
		"the probes go on while the node worker of $stopped stands still");
	kill 'CONT', $pid;
}

done_testing();
