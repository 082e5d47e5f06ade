# The preferred server lacks a database, so the transfer to it stays pending.  That must not keep the
# other databases from building indexes.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftDatabases;
use Test::More;

my $cluster     = RaftDatabases->new(settings => { 'raft_pg.election_timeout' => '1s' });
my $leader      = $cluster->start;
my ($preferred) = $cluster->others($leader);

$cluster->define(
	q{CREATE FUNCTION slow(id int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
		PERFORM pg_sleep(0.003) FROM pg_stat_get_activity(pg_backend_pid()) WHERE backend_type ~ '^raft_pg';
		RETURN id; END$$;
	CREATE TABLE item AS SELECT generate_series(1, 300) id});
$cluster->outcome($preferred, 'CREATE DATABASE twin', options => '-c raft_pg.local_databases=on');
$cluster->configure([$preferred], priority => 200);
is($cluster->outcome($leader, 'CREATE DATABASE twin'), 'ok', 'one server cannot join a database');

# These builds alone outlast the probation of the preferred server.
my @outcomes;
foreach (1 .. 8)
{
	push @outcomes, $cluster->outcome($cluster->wait_leader, 'CREATE INDEX ON item (slow(id))');
	$cluster->catch_up;
	$cluster->wait_until(
		'the builds',
		sub {
			!grep { $cluster->value($_, 'SELECT count(*) FROM raft.indexes WHERE is_unbuilt') }
			  $cluster->names;
		});
}
is(join(' ', grep { $_ ne 'ok' } @outcomes), '', 'a transfer that cannot happen refuses no index');

done_testing();
