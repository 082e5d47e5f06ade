# Followers whose connections to the leader are reset elect another one without waiting for the
# election timeout.  So that leader must not wait for it either before it ends its sessions.  But it
# keeps them for as long as the others cannot elect anybody.

use strict;
use warnings;

use RaftDatabases;
use Test::More;

my $cluster = RaftDatabases->new(proxy => 1);
my $leader  = $cluster->start;
my ($one, $other) = $cluster->others($leader);
my $locks = q{SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'};

$cluster->define(
	'CREATE ROLE shop LOGIN; CREATE TABLE price AS SELECT 1 AS n; GRANT ALL ON price TO shop');

# Nothing that this script waits for may be the result of that timeout.
$cluster->configure([ $cluster->names ], election_timeout => '10min');
$cluster->becomes(
	[ $cluster->names ],
	'SHOW raft_pg.election_timeout',
	'10min', 'the election timeout outlasts the script');

# Returns an application's session on the leader, which holds an advisory lock.
sub lock_holder
{
	my $client = $cluster->client($leader, user => 'shop', ordinary => 1);

	$client->run('SELECT pg_advisory_lock(7)');
	return $client;
}

# Tests that the leader gives up, after its last stream was reset.
sub gives_up
{
	my ($holder, $when) = @_;

	$cluster->becomes([$leader], $locks, 0, "a leader releases its advisory locks $when");
	ok($holder->query('SELECT n FROM price')->{lost}, "a leader's session reads nothing $when");
	is($cluster->value($leader, 'SELECT raft_is_leader()'), 'f', "raft_is_leader() is false $when");
	return;
}

my $holder = lock_holder();
$cluster->proxy->reset([$leader], [$one]);
$cluster->becomes([$leader],
	q{SELECT count(*) FROM pg_stat_raft_replication WHERE link = 'streaming'},
	1, 'the leader notices that one stream was reset');
is($holder->value('UPDATE price SET n = 2 FROM pg_sleep(0.5) RETURNING n'),
	2, 'a leader keeps its sessions while only one follower is cut off');

$cluster->proxy->reset([$leader], [$other]);
gives_up($holder, 'when its streams are reset');

# The successor's stream to the former leader has been down since before its election.
$leader = $cluster->settle($one, $other) && $cluster->leader;
$holder = lock_holder();
is($holder->value('SELECT n FROM price'), 2, 'the others elect a leader without the timeout');
$cluster->proxy->reset([$one], [$other]);
gives_up($holder, 'when a new leader loses its only stream');

done_testing();
