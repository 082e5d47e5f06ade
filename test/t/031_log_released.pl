# This library reads the pages of a log that 1.0rc3 has written, and its entries have the effects that their
# statements have today.  See test/released/README.md.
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

plan skip_all => 'the stored pages are little-endian, with 8-byte alignment' if $Config{byteorder} ne '12345678';

my $released = 'test/released';
my $cluster  = RaftCluster->new(
	nodes    => [qw(live replay)],
	presets  => {},
	settings => {
		'wal_level'                 => 'logical',
		'max_prepared_transactions' => 3,
		'raft_pg.keep_session'      => 'on',        # for those that call raft_stop()
		'raft_pg.replication_roles' => 'shop' });
my ($live, $replay) = map { $cluster->node($_) } $cluster->names;

# Two starts of the node, so that its term, its id and the numbers of its starts are not all 1.
foreach my $name ($cluster->names)
{
	$cluster->node($name)->start;
	$cluster->execute(
		$name, q{CREATE EXTENSION raft_pg;
		CREATE FUNCTION describe_log(oid) RETURNS text LANGUAGE c AS 'raft_pg', 'raft_test_describe_log';
		CREATE FUNCTION continue_log(oid) RETURNS bigint LANGUAGE c AS 'raft_pg', 'raft_test_continue_log';
		CREATE FUNCTION next_oid(oid) RETURNS oid LANGUAGE c AS 'raft_pg', 'raft_test_next_oid'});
	foreach my $call (qw(raft_start raft_stop raft_start))
	{
		$cluster->execute($name, "SELECT $call()");
		$cluster->becomes([$name], 'SELECT raft_barrier() > 0', 't', "$name leads") if $call eq 'raft_start';
	}
	$cluster->execute($name, 'SELECT next_oid(100000)');
}
my $log_file = $live->data_dir . '/' . $cluster->value('live', q{SELECT pg_relation_filepath('raft.log')});

# Puts a log where a session of "replay" can read it, as the file with this number.
sub place
{
	my ($compressed, $number) = @_;
	my $path = $cluster->value('replay', q{SELECT pg_relation_filepath('raft.log')}) =~ s/\d+$/$number/r;

	return gunzip($compressed => $replay->data_dir . "/$path") || die "could not read $compressed";
}

# Returns all that the workload has made on a node, as sorted lines.
sub effects
{
	my ($node) = @_;
	my ($dump, $errors) = run_command([ qw(pg_dump --create), $node->connstr('postgres') ]);
	my $rest = $node->safe_psql(
		'postgres', q{SELECT rolname, rolcanlogin, rolconnlimit, rolconfig, pg_has_role(oid, 'shop', 'MEMBER') FROM pg_roles;
		SELECT * FROM totals; SELECT name, value FROM raft.settings; SELECT name, plugin FROM raft.feeds;
		SELECT request_id, sqlstate FROM raft.requests; SELECT apply_function FROM raft.applied;
		SELECT table_name FROM raft.tables; SELECT gid, owner FROM pg_prepared_xacts});

	die "pg_dump: $errors" if $errors ne '';
	return [ sort grep { !/^(\\(un)?restrict|SECURITY LABEL FOR raft_pg) / } split /\n/, "$dump\n$rest" ];
}

$live->safe_psql('postgres', slurp_file("$released/workload.sql"));

# Leave today's log and its description beside the servers' logs, for a release that changes a format.
my $today = "$ENV{TESTLOGDIR}/log";
$live->stop;
run_log([ 'pg_checksums', '--enable', '--no-sync', $live->data_dir ]);
gzip($log_file => "$today.gz", Minimal => 1, Level => 9) or die "could not compress $log_file";
place("$today.gz", 4_000_000_000);
append_to_file("$today.txt", $cluster->value('replay', 'SELECT describe_log(4000000000)') . "\n");

place("$released/log.gz", 4_000_000_001);
my $description = $replay->safe_psql('postgres', 'SELECT describe_log(4000000001)');
is("$description\n", slurp_file("$released/log.txt"), 'the pages of the released log are read as they were written');

SKIP:
{
	skip 'the stored entries have catalog rows of PostgreSQL 15', 3 if $replay->pg_version->major != 15;
	$cluster->execute('replay', 'SELECT raft_stop()');
	my $last = $cluster->value('replay', 'SELECT continue_log(4000000001)');

	$cluster->execute('replay', 'SELECT raft_start()');
	$cluster->becomes(['replay'], "SELECT applied_index > $last FROM raft_state()", 't', 'the applier accepts each released entry');

	# Both nodes now have a new leadership behind them, which leaves a gap in sequences.
	$live->start;
	$cluster->becomes([ $cluster->names ], 'SHOW in_hot_standby', 'off', 'both nodes take writes');
	is_deeply(effects($replay), effects($live), 'the released entries have the effects of their statements');
}

done_testing();
