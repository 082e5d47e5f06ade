# Commits slow down if no follower can keep up, and only then.  test/unit/order has the arithmetic.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	settings => {
		fsync                      => 'off',
		'raft_pg.election_timeout' => '2s',
		'raft_pg.max_replay_lag'   => '500ms' });
my $leader = $cluster->start;
my ($slow, $other) = $cluster->others($leader);
my $client  = $cluster->client($leader);
my $watcher = $cluster->client($leader);
my $waiting = q{SELECT pid FROM pg_stat_raft_sessions WHERE waiting_for = 'replay lag'};

# A row then takes this node's applier so many seconds.
sub slow_down
{
	my ($name, $seconds) = @_;

	$cluster->value($name, $_)
	  foreach "ALTER SYSTEM SET geqo_seed = $seconds", 'SELECT pg_reload_conf()';
	return;
}

sub begin_writing
{
	$client->send_query(
		"DO 'BEGIN FOR i IN 1 .. $_[0] LOOP INSERT INTO item VALUES (i); COMMIT; PERFORM pg_sleep(0.01); END LOOP; END'"
	);
	return;
}

$cluster->on_leader(
	q{CREATE FUNCTION slowly(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS $$BEGIN PERFORM pg_sleep(current_setting('geqo' || '_seed')::float8); RETURN $1; END$$;
	CREATE TABLE item (id int); CREATE INDEX ON item (slowly(id))});
$cluster->catch_up;

slow_down($slow, 0.2);
begin_writing(100);
is($client->answer->{error}{M}, undef, 'commits go on beside one slow follower');
cmp_ok($cluster->value($slow, 'SELECT count(*) FROM item'), '<', 90, 'and leave it far behind');
slow_down($slow, 0);
$cluster->catch_up;

slow_down($_, 0.05) foreach $slow, $other;
begin_writing(1_000_000);
my $pid = $cluster->wait_until('a wait', sub { $watcher->value($waiting) });
ok($pid, 'if both are slow, a commit waits');
$cluster->wait_until('more rows',
	sub { $cluster->value($other, 'SELECT count(*) FROM item') > 180 });
cmp_ok(
	$watcher->value('SELECT min(replay_lag) FROM pg_stat_raft_replication'),
	'<', 40, 'and they stay close');

slow_down($_, 0) foreach $slow, $other;
$watcher->value("SELECT pg_cancel_backend($pid)");
is($client->answer->{error}{C}, '57014', 'the writer can be canceled');
$cluster->catch_up;
is($cluster->differences($leader), '', 'all nodes are alike');

done_testing();
