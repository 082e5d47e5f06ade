# Every command that the leader accepts is in the log of every server at the same index, and is
# applied there once and in that order.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my ($follower, $third) = $cluster->others($leader);
my $client = $cluster->client($leader);

# --- order ---

my @indexes = map { $client->value("SELECT raft_propose('command $_'::text)") } 1 .. 20;
is_deeply(\@indexes, [ sort { $a <=> $b } @indexes ], 'indexes grow in the order of proposals');
is(scalar(keys %{ { map { $_ => 1 } @indexes } }), 20, 'no two proposals get the same index');
is( $client->value(
		"SELECT string_agg(index || convert_from(command, 'UTF8'), ',' ORDER BY index)
		FROM commands"
	),
	join(',', map { $indexes[ $_ - 1 ] . "command $_" } 1 .. 20),
	'raft_propose returns once the command is applied on its own node');
ok($cluster->wait_applied($indexes[-1]), "the followers apply the leader's commands");
ok($cluster->wait_same_state,            'all three nodes have the same rows');

# --- contents ---

my $all_bytes =
  'decode(' . join(' || ', "'" . join('', map { sprintf '%02x', $_ } 0 .. 255) . "'") . ", 'hex')";
my $index = $client->value("SELECT raft_propose($all_bytes)");
ok($cluster->wait_applied($index), 'a command of every byte value is applied');
is($cluster->value($third, "SELECT command = $all_bytes FROM commands WHERE index = $index"),
	't', 'each byte value reaches a follower unchanged');
$index = $client->value("SELECT raft_propose(convert_to(repeat('0123456789', 20000), 'UTF8'))");
ok($cluster->wait_applied($index),
	'a command larger than a page, a batch and the socket is applied');
is($cluster->value($follower, "SELECT length(command) FROM commands WHERE index = $index"),
	200000, 'a large command reaches a follower whole');
$index = $client->value("SELECT raft_propose(''::bytea)");
ok($cluster->wait_applied($index), 'an empty command is applied');

# --- the log can be read ---

my $log = q{SELECT md5(string_agg(l::text, ';' ORDER BY l.index)) FROM raft.log l};
ok($cluster->wait_same_state, 'all three nodes have the same rows');
my $first =
  $cluster->value($leader, 'SELECT max(first) FROM (SELECT min(index) AS first FROM raft.log) f');
cmp_ok($first, '>=', 1, 'raft.log shows entries');
is( $cluster->value($follower, "$log WHERE index >= $indexes[0]"),
	$cluster->value($leader,   "$log WHERE index >= $indexes[0]"),
	'raft.log shows the same entries on a follower and on the leader');

is( $cluster->client($follower)->query("SELECT * FROM raft_propose_async('x'::text)")->{rows}[0][2],
	'f', 'raft_propose_async() on a follower answers that the node does not lead');

done_testing();
