# If the library is not preloaded there is no shared memory: functions fail with a clear error and a
# hint, without a crash.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a'], settings => { shared_preload_libraries => '' });
$cluster->start_servers;

my $client = $cluster->client('a');
my $result = $client->query('CREATE EXTENSION raft_pg');
ok(!$result->{error}, 'the extension can be created, so that a dump can be restored');

foreach my $call (
	'SELECT raft_start()',
	q{SELECT raft_start('a', '{"a": "host=/tmp"}')},
	q{SELECT raft_propose('x'::text)},
	q{SELECT * FROM raft_propose_async('x'::text)},
	'SELECT raft_leave()',
	'SELECT * FROM raft_check()',
	'SELECT * FROM raft_state()',
	'SELECT raft_is_leader()')
{
	$result = $client->query($call);
	is($result->{error}{C}, '55000', "$call is refused without the preloaded library");
	like($result->{error}{H} // '',
		qr/shared_preload_libraries/, 'the hint names shared_preload_libraries');
}
ok($client->query('SELECT * FROM raft.log')->{rows},   'the table of the log exists');
ok(!$client->query('DROP EXTENSION raft_pg')->{error}, 'the extension can be dropped');
is($client->value('SELECT pg_is_in_recovery()'),
	'f', 'built-in functions work after a drop without the library preloaded');

# Conversely, preloading the library without creating the extension is harmless.
$cluster->node('a')->append_conf('postgresql.conf', "shared_preload_libraries = 'raft_pg'");
$cluster->node('a')->restart;
is($cluster->value('a', 'SELECT 1'), 1, 'a server that only preloads the library works');

done_testing();
