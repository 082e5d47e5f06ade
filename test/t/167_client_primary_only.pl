# A background worker that another extension keeps running, as pg_cron does, works only on the
# leader, and starts again with each leadership.
#
# Not the README's set-up, because its workers must be running before the group begins.

use strict;
use warnings;

use File::Basename qw(dirname);
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftPreload;
use Test::More;

my $cluster = RaftCluster->new(
	settings => {
		'raft_pg.election_timeout' => '2s',
		shared_preload_libraries   => 'raft_pg, primary_only',
		dynamic_library_path       => '$libdir:' . dirname(RaftPreload::compile_module('primary_only'))
	});
my $leader = $cluster->start;
my ($next, $third) = $cluster->others($leader);
my $worker = q{FROM pg_stat_activity WHERE backend_type = 'primary_only'};

# Each question has its own connection: PostgreSQL 15's postmaster can overlook until the next one
# that a worker is to be restarted.
sub becomes
{
	my ($name, $condition) = @_;
	return $cluster->wait_for($name, "SELECT $condition $worker", timeout => 20);
}

sub waits { return becomes($_[0], q{wait_event_type = 'Extension'}); }
sub works { return becomes($_[0], 'pid IN (TABLE started)'); }

ok(waits($next) && waits($third), 'workers that ran before the group began wait on the followers');
ok(becomes($next, 'backend_xmin IS NULL'),
	'a worker that waits on a follower does not hold back VACUUM');
ok(becomes($next, q{pid NOT IN (SELECT pid FROM pg_locks WHERE locktype <> 'virtualxid')}),
	'a worker that waits on a follower holds no locks');

my $supervisor = q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'supervisor'};
my %supervisor = map { $_ => $cluster->value($_, $supervisor) } $cluster->names;

$cluster->value($leader, 'CREATE TABLE started (pid int)');
$cluster->value($leader, "SELECT raft_transfer_leadership('$next')");
ok(works($next),   'the worker of a new leader writes');
ok(waits($leader), 'the worker of a former leader is started again, and waits');
ok( becomes($next, "($supervisor) <> $supervisor{$next}"),
	'a worker without a database is started again on a new leader');
is($cluster->value($third, $supervisor),
	$supervisor{$third}, 'a worker without a database is not started again on a follower');
$cluster->value($next, "SELECT raft_transfer_leadership('$leader')");
ok(works($leader), 'a worker works again when its node leads again');

my $pid = $cluster->value($third, "SELECT pid $worker");
$cluster->value($third, "SELECT pg_terminate_backend($pid)");
ok(becomes($third, "pid <> $pid"), 'a worker that waits can be terminated');
ok( waits($third) && $cluster->node($third)->stop('fast'),
	'a worker that waits does not delay a shutdown');
$cluster->node($third)->start;
ok(waits($third), "a follower's worker waits after a restart of the server");
is($cluster->value($leader, 'SELECT count(*) FROM started'),
	2, "another extension's worker starts once for each leadership");

$cluster->value($third, 'SELECT raft_stop()');
ok(waits($third), 'a worker waits while its node is stopped');
$cluster->value($third, 'SELECT raft_leave()');
ok(works($third), 'a worker works when its database has left the group');

unlike(
	slurp_file($cluster->node($_)->logfile),
	qr/SQL statement "INSERT INTO started/,
	"no write failed on $_") foreach $cluster->names;

done_testing();
