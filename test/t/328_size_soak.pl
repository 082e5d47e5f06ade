# Memory, file descriptors and raft_pg's tables stay level under a long, mixed load: transactions of
# all sizes, DDL, roles, commands, relayed sessions, and databases that come and go.
#
# Each round has a change of leader, by a switchover or because the leader stands still.  No server
# is restarted, since that would hide a leak.
#
# Runs only with RAFT_LONG and RAFT_MINUTES, which "make soak" sets.

use strict;
use warnings;

use IPC::Run   ();
use List::Util qw(max uniq);
use PostgreSQL::Test::Utils;
use RaftDatabases;
use Test::More;

plan skip_all => 'only for "make soak"' if !$ENV{RAFT_LONG} || !$ENV{RAFT_MINUTES};

my $rounds  = 24;
my $seconds = int($ENV{RAFT_MINUTES} * 60 / $rounds / 2) || 1;    # of each half of a round

# The load has relayed sessions.  Request ids must expire early, or their table grows for an hour.
my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => { 'raft_pg.relay_roles' => 'app', 'raft_pg.request_retention' => '1min' });
my $directory = PostgreSQL::Test::Utils::tempdir();
my %series;    # for each thing that is measured, its value after each round

# By how much each kind of value may grow from the second third of the run to the last.
my %tolerance = (memory => 256, descriptors => 8, tables => 128, log => 16384, files => 16);

# Scripts for pgbench, with their weights.  The random names keep a cache from hiding a leak.
my %scripts = (
	'request@100' =>
	  q{BEGIN; SELECT set_config('raft_pg.request_id', gen_random_uuid()::text, true);
		UPDATE wide SET stamp = nextval('stamps') WHERE id = 0; COMMIT;},
	'command@50' => q{SELECT raft_propose('soak'::text); SELECT raft_barrier();},
	'large@1'    => q{BEGIN; LOCK wide; UPDATE wide SET data = repeat(md5(data), 50); COMMIT;},
	'object@10'  => q{SELECT lo_from_bytea(0, 'soak') AS o \gset
		SELECT lo_unlink(:o);},
	'role@2' => q{\set n random(1, 1000000000)
		CREATE ROLE r:n; DROP ROLE r:n;},
	'ddl@10' => q{\set n random(1, 1000000000)
		CREATE TABLE t:n (id serial PRIMARY KEY, word text);
		INSERT INTO t:n (word) SELECT g FROM generate_series(1, 100) g;
		CREATE INDEX ON t:n (lower(word)); ALTER TABLE t:n ADD more int DEFAULT 1, ALTER id TYPE bigint;
		ANALYZE t:n; DROP TABLE t:n;});

sub shop { return $cluster->node($_[0])->connstr('shop') . ' user=app'; }

# Runs the load on the leader, and short relayed sessions on a follower, for half a round.  Returns
# pgbench's complaints.  A function, if given, is called shortly before the end.
sub load
{
	my ($leader, $interrupt) = @_;
	my ($follower) = $cluster->others($leader);
	my @pgbench = (qw(pgbench -n -T), $seconds + ($interrupt ? 2 : 0));
	my ($output, $errors) = ('', '');
	my @runs =
	  map { IPC::Run::start([ @pgbench, @$_ ], '>>', \$output, '2>>', \$errors) }
	  [ qw(-c 4 -R 40 -b tpcb-like@800), (map { "-f$directory/$_" } keys %scripts), shop($leader) ],
	  [ qw(-R 1 --connect), shop($follower) ];

	if ($interrupt)
	{
		sleep $seconds;
		$interrupt->();
	}
	$_->finish foreach @runs;
	return $errors;
}

sub freeze
{
	my ($leader) = @_;

	$cluster->pause($leader);
	$cluster->wait_leader($cluster->others($leader));
	return $cluster->resume($leader);
}

# Notes the private memory (kB) and the file descriptors of a server's lasting processes.
sub measure_processes
{
	my ($name) = @_;
	my $rows = $cluster->client($name)->query(
		q{SELECT concat_ws(' of ', replace(backend_type, 'client backend', 'stream'), datname), array_agg(pid)
		FROM pg_stat_raft_processes JOIN (SELECT pid, query FROM pg_stat_activity) a USING (pid)
		WHERE (backend_type ~ 'raft_pg (launcher|node|applier|reconciler)'
			OR query ^@ 'Raft stream') AND datname IS DISTINCT FROM 'passing' GROUP BY 1})->{rows};
	my $postmaster = $cluster->node($name)->{_pid};
	my @flushers =
	  grep { read_proc($_, 'cmdline') =~ /flusher/ } RaftProcesses::children_of($postmaster);

	foreach my $row (@$rows, [ 'postmaster', $postmaster ], [ 'raft_pg flusher', "@flushers" ])
	{
		my @pids = $row->[1] =~ /\d+/g;

		push @{ $series{"memory: $row->[0] on $name"} },
		  max 0, map { read_proc($_, 'status') =~ /^RssAnon:\s*(\d+)/m } @pids;
		push @{ $series{"descriptors: $row->[0] on $name"} }, max 0, map { descriptors($_) } @pids;
	}
	return;
}

# Counts a process's file descriptors, except one for each file of a relation that still exists.
# PostgreSQL caches those (fd.c), so their number follows the node's role.
sub descriptors
{
	my @targets = map { readlink // () } glob "/proc/$_[0]/fd/*";

	return @targets - uniq grep { m{/(base/\d+|global)/\d+(_\w+)?$} } @targets;
}

sub read_proc
{
	return eval { slurp_file("/proc/$_[0]/$_[1]") } // '';
}

# Notes the sizes (kB) of raft_pg's tables, and the number of files that no relation owns.
sub measure_tables
{
	my ($name, $database) = @_;
	my $client = $cluster->client($name, dbname => $database);

	$client->value('CHECKPOINT');    # removes the files of dropped tables
	my $rows = $client->query(
		q{SELECT CASE relname WHEN 'log' THEN 'log' ELSE 'tables' END,
				sum(pg_total_relation_size(oid))::bigint / 1024
			FROM pg_class WHERE relnamespace = 'raft'::regnamespace AND relkind = 'r' GROUP BY 1
			UNION ALL SELECT 'files', count(*) FROM pg_database, pg_ls_dir('base/' || oid) file
			WHERE datname = current_database()
				AND pg_filenode_relation(0, substring(file FROM '^\d+')::oid) IS NULL})->{rows};
	push @{ $series{"$_->[0]: $database on $name"} }, $_->[1] foreach @$rows;
	return;
}

# Returns by how much the median of the last third exceeds that of the second.  In the first third,
# caches and the log fill.
sub growth
{
	my $third = int(@_ / 3);
	my ($last, $second) =
	  map {
		(sort { $a <=> $b } @_[ -$_ * $third .. -($_ - 1) * $third - 1 ])[ $third / 2 ]
	  } 1, 2;

	return $last - $second;
}

cmp_ok(growth(map { 5000 + 40 * $_ } 1 .. $rounds),
	'>', $tolerance{memory}, 'the check finds a leak of 40 kB in each round');

append_to_file("$directory/" . s/@.*//r, $scripts{$_}) foreach keys %scripts;
my $leader = $cluster->start;
$cluster->execute($leader, $_)
  foreach 'CREATE ROLE app LOGIN CREATEDB CREATEROLE', 'CREATE DATABASE shop OWNER app';
$cluster->node($leader)->safe_psql(
	'shop', q{GRANT EXECUTE ON FUNCTION raft_propose(text, interval, uuid), raft_barrier TO app;
	SET ROLE app; CREATE SEQUENCE stamps; CREATE TABLE wide (id int PRIMARY KEY, data text, stamp bigint);
	INSERT INTO wide SELECT g, g FROM generate_series(0, 2000) g});
system_or_bail(qw(pgbench -i -q), shop($leader));

foreach my $round (1 .. $rounds)
{
	my $next = { a => 'b', b => 'c', c => 'a' }->{$leader};

	load($leader, sub { $round % 2 ? $cluster->make_leader($next) : freeze($leader) });
	$cluster->settle;
	$leader = $cluster->leader;
	is($cluster->outcome($leader, "$_ DATABASE passing", user => 'app'),
		'ok', "round $round: $_ DATABASE succeeds")
	  foreach qw(CREATE DROP);
	is(load($leader), '', "round $round: no transaction fails after the change of leader");
	foreach my $name ($cluster->names)
	{
		measure_processes($name);
		measure_tables($name, $_) foreach qw(postgres shop);
	}
}

foreach my $what (sort keys %series)
{
	note "$what: @{$series{$what}}";
	cmp_ok(growth(@{ $series{$what} }), '<=', $tolerance{ $what =~ s/:.*//r }, "$what stays level");
}
is($cluster->value($leader, 'SELECT bool_and(equal IS TRUE) FROM raft_verify()', dbname => $_),
	't', "all nodes have the same database $_")
  foreach qw(postgres shop);

done_testing();
