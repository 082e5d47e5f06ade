# This library reads the pages of the logs that an earlier one has written, and their entries have the effects that
# their statements have today.  Write sets have another form for each wal_level.  See test/released/README.md.
#
# Not the README's set-up, because the stored entries need a group of one with known OIDs and indexes.

use strict;
use warnings;

use Config;
use IO::Compress::Gzip     qw(gzip);
use IO::Uncompress::Gunzip qw(gunzip);
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftInjection;
use Test::More;

plan skip_all => 'the stored pages need a little-endian machine with 64 bits'
  if $Config{byteorder} ne '12345678';

my $released = 'test/released';
my $cluster;

# Starts a group of one twice, so that its term, its id and the number of its starts are not all 1.
sub start
{
	my ($name) = @_;

	$cluster->node($name)->start;
	$cluster->execute(
		$name, q{CREATE EXTENSION raft_pg VERSION '1.0';
		CREATE FUNCTION describe_log(oid) RETURNS text LANGUAGE c AS 'raft_pg', 'raft_test_describe_log';
		CREATE FUNCTION continue_log(oid) RETURNS bigint LANGUAGE c AS 'raft_pg', 'raft_test_continue_log';
		CREATE FUNCTION next_oid(oid) RETURNS oid LANGUAGE c AS 'raft_pg', 'raft_test_next_oid'});
	$cluster->execute($name, "SELECT $_")
	  foreach
	  qw[raft_start() raft_barrier() raft_stop() raft_start() raft_barrier() next_oid(100000)];
	return $cluster->node($name);
}

sub log_path { return $cluster->value($_[0], q{SELECT pg_relation_filepath('raft.log')}); }

# Makes a compressed log the file with this number in the database of "replay", and describes it.
sub describe
{
	my ($compressed, $number) = @_;
	my $replay = $cluster->node('replay');

	gunzip($compressed => $replay->data_dir . '/' . log_path('replay') =~ s/\d+$/$number/r)
	  or die "could not read $compressed";
	return $replay->safe_psql('postgres', "SELECT describe_log($number)") . "\n";
}

# Returns all that the workload has made on a node, as sorted lines.
sub effects
{
	my ($node) = @_;
	my ($dump, $errors) = run_command([ qw(pg_dump --create), $node->connstr('postgres') ]);
	my $rest = $node->safe_psql(
		'postgres',
		q{SELECT rolname, rolcanlogin, rolconnlimit, rolconfig, pg_has_role(oid, 'shop', 'MEMBER') FROM pg_roles;
		SELECT * FROM totals; SELECT name, value FROM raft.settings; SELECT name, plugin FROM raft.failover_slots;
		SELECT request_id, sqlstate FROM raft.requests; SELECT apply_function FROM raft.applied;
		SELECT table_name FROM raft.tables; SELECT gid, owner FROM pg_prepared_xacts;
		SELECT rolname, has_parameter_privilege(oid, 'log_statement', 'SET'), shobj_description(oid, 'pg_authid') FROM pg_roles;
		SELECT name, remote_lsn FROM raft.origins});

	die "pg_dump: $errors" if $errors ne '';
	return [ sort grep { !/^(\\(un)?restrict|SECURITY LABEL FOR raft_pg) / } split /\n/,
		"$dump\n$rest" ];
}

foreach my $level (qw(replica logical))
{
	$cluster = RaftCluster->new(
		nodes    => [qw(live replay)],
		prefix   => "${level}_",
		presets  => {},
		settings => {
			'wal_level'                 => $level,
			'max_prepared_transactions' => 3,
			'raft_pg.keep_session'      => 'on',     # for those that call raft_stop()
			'raft_pg.replication_roles' => 'shop' });
	my ($live, $replay) = map { start($_) } $cluster->names;
	my $log = $live->data_dir . '/' . log_path('live');

	$live->safe_psql('postgres', slurp_file("$released/workload.sql"));
	$live->stop;

	# Leave today's log beside the servers' logs, for a release that changes a format.  With checksums, any
	# server can read it.  pg_checksums fails if it has them already.
	my $today = "$ENV{TESTLOGDIR}/$level";
	run_log([ 'pg_checksums', '--enable', '--no-sync', $live->data_dir ]);
	gzip($log => "$today.gz", Minimal => 1, Level => 9) or die "could not compress $log";
	append_to_file("$today.txt", describe("$today.gz", 4_000_000_000));

	is( describe("$released/$level.gz", 4_000_000_001),
		slurp_file("$released/$level.txt"),
		"the pages of the released log are read as they were written, with wal_level = $level");
	next if $replay->pg_version->major != 15;    # the stored entries have its catalog rows

	$cluster->execute('replay', 'SELECT raft_stop()');
	my $last = $cluster->value('replay', 'SELECT continue_log(4000000001)');
	$cluster->execute('replay', 'SELECT raft_start()');
	$cluster->becomes(['replay'], "SELECT applied_index > $last FROM raft_state()",
		't', "the applier accepts each released entry, with wal_level = $level");

	# A new leadership leaves a gap in sequences, so both nodes must have had one.
	$live->start;
	$cluster->becomes([ $cluster->names ], 'SHOW in_hot_standby', 'off', 'both nodes take writes');
	is_deeply(effects($replay), effects($live),
		"the released entries have the effects of their statements, with wal_level = $level");
	$_->stop foreach $live, $replay;
}

done_testing();
