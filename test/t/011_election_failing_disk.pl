# A leader that cannot write, because the disk of a directory that its database needs is full, fails
# or hangs, transfers the leadership to a member that can.  While none can, it remains the leader.
#
# Needs a real file system: test/run does not put its servers into memory.

use strict;
use warnings;

use Errno qw(EIO ENOSPC EROFS);
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftHttp;
use RaftPreload;
use Test::More;

use constant HANGS => 0;

my $cluster = RaftCluster->new(settings => { 'raft_pg.election_timeout' => '2s' });
my $http    = RaftHttp->new($cluster);
my $first   = do { local $ENV{LD_PRELOAD} = RaftPreload::compile('trouble'); $cluster->start };
my ($second, $third) = $cluster->others($first);

# Replaces the troubles of a node's disks: {part of a path => errno}.
sub trouble
{
	my ($name, %errors) = @_;
	my $path = $cluster->node($name)->data_dir . '/trouble';

	append_to_file("$path.new", join('', map { "$errors{$_} $_\n" } keys %errors));
	rename "$path.new", $path or die "$path: $!";
	return;
}

foreach my $name ($cluster->names)
{
	foreach my $space (qw(busy idle))
	{
		my $location = PostgreSQL::Test::Utils::tempdir() . "/$space.disk";

		mkdir $location or die "$location: $!";
		$cluster->node($name)
		  ->safe_psql('postgres', "CREATE TABLESPACE $space LOCATION '$location'");
	}
}
$cluster->on_leader('CREATE TABLE item (id int) TABLESPACE busy; CREATE TABLE junk AS SELECT 1');
$cluster->catch_up;
my $term = $cluster->state($first)->{term};

# --- all members have the same trouble ---

trouble($_, 'busy.disk' => ENOSPC) foreach $first, $third;
trouble($second, 'busy.disk' => ENOSPC, 'idle.disk' => HANGS);
is($cluster->client($first)->query('INSERT INTO item VALUES (1)')->{error}{C},
	'53100', 'a write fails on a leader whose tablespace is full');
ok( $cluster->wait_for(
		$third, q{SELECT count(*) = 3 FROM raft_check() WHERE problem = 'unavailable'
			AND detail ~ 'could not write to directory "pg_tblspc/.*": No space left on device'}),
	'raft_check() names each member with a full disk, and the directory');
is( $cluster->value(
		$first,
		q{SELECT string_agg(state || ' ' || can_take_over, ', ') FROM pg_stat_raft_replication}),
	'unavailable false, unavailable false',
	'the leader knows that no follower could take over');
$http->becomes(
	sub { join ', ', map { $http->passes($_) } $first, $third },
	'leader read-only readiness health liveness, replica read-only readiness health liveness',
	'load balancers still send readers to servers with full disks, but no writers');
ok($cluster->on_leader('DROP TABLE junk', $first),
	'a leader with a full disk and no successor still takes statements that make room');

# --- one of them recovers ---

trouble($second, 'idle.disk' => HANGS);
ok($cluster->wait_for($second, 'SELECT raft_is_leader()'),
	'the first member with room takes over, although a tablespace hangs that it does not use');
is($cluster->state($second)->{term}, $term + 1, 'the leadership has moved only once');
like(
	$cluster->value($first, q{SELECT reason FROM pg_stat_raft_history WHERE event = 'transfer'}),
	qr/No space left on device/,
	'pg_stat_raft_history gives a full disk as the reason of a transfer');

# --- a disk hangs ---

trouble($third);
trouble($first,  '/base/'    => EROFS);
trouble($second, 'busy.disk' => HANGS);
ok( $cluster->wait_for(
		$first, q{SELECT reason ~ 'directory "base/\d+": Read-only' FROM raft_state()}),
	'a member notices that the directory of its database is read-only');
trouble($first, 'pg_wal/pgsql_tmp' => EIO);
ok( $cluster->wait_for(
		$first, q{SELECT reason ~ 'directory "pg_wal": Input/output' FROM raft_state()}),
	'a member notices errors of its WAL directory');
ok( $cluster->wait_for($third, 'SELECT raft_is_leader()'),
	'a leader whose disk hangs transfers the leadership to the healthy member');
like(
	$cluster->state($second)->{reason},
	qr/the disk of directory "pg_tblspc.*" does not answer/,
	'a node whose disk hangs names the directory in its state');
is($cluster->state($third)->{term}, $term + 2, 'the unavailable member has not led in between');
ok( $cluster->on_leader('INSERT INTO item VALUES (2)', $third),
	'clients write on the successor of a leader whose disk hangs');

trouble($_) foreach $cluster->names;
is(scalar(() = slurp_file($cluster->node($third)->logfile) =~ /WARNING: .*cannot serve clients: /g),
	1, 'a lasting fault of a disk is logged once');
is($cluster->node($third)->psql('postgres', 'DROP TABLESPACE idle'),
	0, 'the probes leave nothing in an unused tablespace');

done_testing();
