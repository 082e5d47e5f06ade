# The log refuses what it cannot do, and damaged entries cause errors: test/unit/host/refusals_test.c.
# The script starts a group of one in SQL, so that it can fill the disk at that moment.

use strict;
use warnings;

use RaftCluster;
use RaftDatabases;
use RaftDisk;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a'], presets => {});
my $disk    = RaftDisk->new($cluster);
my $points  = RaftInjection->new($cluster, 'a');

$disk->start_servers;
$cluster->create_state;
my $client = $cluster->client('a');

sub outcome { return RaftDatabases::describe($client->query(@_)) }

$points->set('opening', 'wait');
$client->send_query(q{SELECT raft_start('a')});
$points->wait_reached('opening');
$disk->fill('a');
$points->clear('opening');
ok( $cluster->wait_state('a', reason => qr/No space left/),
	'a node says that it has no room for its log');
$disk->go_on('a');
$client->answer;
$client->query('SELECT raft_start()');
ok($cluster->wait_leader, 'a node creates its log once there is room');

$cluster->define(
	join ';',
	map   { "CREATE FUNCTION $_ RETURNS boolean LANGUAGE c AS 'raft_pg'" }
	  map { "raft_test_$_" }
	  qw{log_callback(text) decode_roles(bytea) short_chunk(bigint) read_chunks(bigint)});

# --- the table raft.log ---

is( $client->value(
		q{SELECT array_agg((SELECT index FROM raft.log WHERE index = i)) FROM unnest('{2,1}'::int[]) i}
	),
	'{2,1}',
	'a subquery reads the log from its start each time');
is( $client->value(
		q{SET LOCAL enable_seqscan = off; SELECT index FROM raft.log
		WHERE ctid = (SELECT currtid2('raft.log', ctid) FROM raft.log WHERE index = 2)}),
	2,
	'an entry is found by its ctid');
like(outcome('SELECT FROM raft.log TABLESAMPLE system (100)'),
	qr/^0A000/, 'the log refuses TABLESAMPLE');
like(outcome("SELECT raft_test_log_callback('$_')"), qr/^0A000/, "the log refuses the callback $_")
  foreach qw(index_fetch_begin index_fetch_end index_fetch_tuple index_delete_tuples
  index_validate_scan tuple_insert_speculative tuple_complete_speculative relation_copy_data
  relation_copy_for_cluster);
is($client->value("SELECT raft_test_log_callback('$_')"), 'f', "the log has no row for $_")
  foreach qw(scan_analyze_next_tuple scan_sample_next_tuple);
is($client->value(q{SELECT raft_test_log_callback('tuple_satisfies_snapshot')}),
	't', 'entries are visible to a snapshot');

# --- damaged entries ---

my %roles = (
	'an unknown kind'      => '?a\000\000\000\000',
	'an unterminated name' => 'Ralice');
like(outcome("SELECT raft_test_decode_roles('$roles{$_}')"),
	qr/^XX001/, "a role with $_ is refused")
  foreach sort keys %roles;
like(
	outcome('SELECT raft_test_short_chunk(7)'),
	qr/^XX001: entry 7 /,
	'a chunk without a header is refused');
like(
	outcome('SELECT raft_test_read_chunks(1)'),
	qr/^XX001: the chunks/,
	'a transaction whose chunks are not in the log is refused');

done_testing();
