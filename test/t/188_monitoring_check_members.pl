# raft_check() names each member that cannot take over, and forgets it once the cause is gone.

use strict;
use warnings;

use RaftCluster;
use RaftShorthand qw(run);
use Test::More;

my $cluster = RaftCluster->new(
	proxy    => 1,
	spares   => ['w'],
	settings => { 'raft_pg.election_timeout' => '2s', 'raft_pg.max_apply_delay' => -1 });
my $leader = $cluster->start;
my ($odd, $third) = $cluster->others($leader);

# Passes once the findings of a node are exactly these.
sub reports
{
	my ($name, $findings, $property) = @_;
	my $query = q{SELECT coalesce(string_agg(concat_ws(' ', node, problem, object), '; '), '')
		FROM raft_check() WHERE detail <> '' AND remedy <> ''};
	return ok($cluster->node($name)->poll_query_until('postgres', "SELECT ($query) = '$findings'"),
		$property);
}

# Passes once the leader says that so many members can take over.
sub successors
{
	return $cluster->becomes($leader,
		'SELECT count(*) FROM pg_stat_raft_replication WHERE can_take_over', @_);
}

# A reload ends the pause between attempts to connect.
sub heal
{
	$cluster->proxy->heal_all;
	$cluster->node($_)->reload foreach @_;
	return;
}

run($leader, 'CREATE TABLE item (id int)');
$cluster->catch_up;

my $reader = $cluster->client($odd);
$reader->query('BEGIN; SELECT FROM item');
run($leader, 'ALTER TABLE item ADD note text');
reports($leader, "$odd lag", 'a member whose applier waits for a reader lags');
$reader->query('COMMIT');
reports($leader, '', 'raft_check() reports no lag once the reader has ended');

$cluster->proxy->cut([$odd], [$leader]);
$cluster->eventually(
	'a member that answers but does not hear from the leader is cut off',
	sub {
		$cluster->value(($cluster->others($leader))[1],
			qq{SELECT count(*) FROM raft_check() WHERE node = '$odd' AND problem = 'cut off'});
	});
$cluster->proxy->heal_all;
reports($leader, '', 'raft_check() reports nobody as cut off once the network is whole');

foreach my $fault ([ reset => 'refused' ], [ cut => 'silent' ])
{
	successors(2, 'followers that reach each other can take over');
	$cluster->proxy->command($fault->[0], $odd, $third);
	successors(0, "no follower can take over if one stream between them is $fault->[1]");
	reports($leader, "$odd missing link $third", "raft_check() names a $fault->[1] stream");
	heal($odd);
}

run($odd, 'SELECT raft_stop()');
reports($leader, "$odd not running", 'a member that was stopped is not running');
successors(0, 'a follower cannot take over while the other one is stopped');
$cluster->start_groups($odd);
reports($leader, '', 'raft_check() reports nothing once the stopped follower is started');

SKIP:
{
	# two collations of different versions stand in for two versions of a library
	my ($usual, $other) = split /\n/, run(
		$leader, q{SELECT DISTINCT ON (collversion) oid::regcollation FROM pg_collation
			WHERE collversion IS NOT NULL AND collencoding IN (-1, pg_char_to_encoding('UTF8'))
				AND to_regcollation(quote_ident(collname)) = oid});
	skip 'the collations have fewer than two versions', 2 unless $other;

	run($leader, "CREATE COLLATION mine FROM $usual; CREATE TABLE words (word text COLLATE mine)");
	$cluster->catch_up;
	my $oid = run($leader, q{SELECT 'mine'::regcollation::oid});
	$cluster->secretly(
		$odd, "DELETE FROM pg_collation WHERE oid = $oid; CREATE COLLATION mine FROM $other;
		UPDATE pg_collation SET oid = $oid WHERE collname = 'mine'");
	reports($leader, "$odd collation public.mine", 'a collation of another version is reported');
	run($leader, 'DROP TABLE words');
	$cluster->catch_up or die "$odd cannot drop the table";
	reports($leader, '', 'raft_check() does not report a collation that is no longer in use');
}

run($leader, "SELECT raft_remove_node('$odd')");
reports($leader, 'too few voters', 'a group of two cannot fail over');
successors(0, 'the follower in a group of two cannot take over');
run($leader, "SELECT raft_transfer_leadership('$third')");
($leader, $third) = ($third, $leader);
is($cluster->wait_leader($leader, $third), $leader, 'a switchover works in a group of two');

$cluster->node('w')->start;
run('w', 'CREATE EXTENSION raft_pg');
run('w',
		"SELECT raft_join('w', '@{[ $cluster->conninfo($leader) ]}', kind => 'witness',"
	  . " conninfo => '@{[ $cluster->conninfo('w') ]}')");
successors(1, 'a follower can take over with the vote of a witness');
$cluster->proxy->command('reset', 'w', $third);
successors(0, 'a follower that the witness does not reach cannot take over');
reports($leader, "w missing link $third", "raft_check() names a witness's missing stream");

done_testing();
