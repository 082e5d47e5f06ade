# Many clients prepare and decide transactions at once, on a slow disk and with commit_delay, as the
# manual recommends.  A session that hangs meanwhile holds up nobody, and a crash loses nothing.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use RaftPreload;
use RaftShorthand qw(everywhere);
use Test::More;

local $ENV{LD_PRELOAD} = RaftPreload::compile('../../bench/slow_disk', '-DDELAY_US=8000');
my $cluster = RaftCluster->new(
	settings => {
		max_prepared_transactions  => 10,
		commit_delay               => 4000,
		'raft_pg.election_timeout' => '3s',
		recovery_init_sync_method  => 'syncfs' });
my $leader = $cluster->start;
my $points = RaftInjection->new($cluster, $leader);
my ($rounds, $errors) = (0, '');

# This change also locks raft.node, to record that the group governs the server's roles.
is( $cluster->client($leader)
	  ->errors("BEGIN; CREATE ROLE joe LOGIN; PREPARE TRANSACTION 'joe'", "COMMIT PREPARED 'joe'"),
	'',
	"a group's first change of roles can be prepared");
$cluster->define('CREATE TABLE item (round int); GRANT ALL ON item TO joe');
$cluster->client($leader)->run('ALTER SYSTEM SET fsync = on', 'SELECT pg_reload_conf()');

my @clients = map { $cluster->client($leader, user => 'joe') } 0 .. 7;

# Lets each client prepare and decide five transactions without a pause.  One of the 40 is rolled back.
sub send_round
{
	$rounds++;
	foreach my $i (0 .. 39)
	{
		$clients[ $i % 8 ]->send_query($_)
		  foreach "BEGIN; INSERT INTO item VALUES ($rounds); PREPARE TRANSACTION '$i'",
		  ($i == 20 ? 'ROLLBACK' : 'COMMIT') . " PREPARED '$i'";
	}
	return;
}

sub round
{
	send_round();
	$errors .= RaftClient::code_of($_->answer) foreach (@clients) x 10;
	return;
}

round();
is($errors, '', 'eight clients prepare and decide transactions on a slow disk');

my $late = $cluster->client($leader, user => 'joe');

$points->set('local_prepared_preparing', 'wait ' . $late->value('SELECT pg_backend_pid()'));
$late->send_query("BEGIN; INSERT INTO item VALUES (0); PREPARE TRANSACTION 'late'");
$points->wait_reached('local_prepared_preparing');
round() foreach 1 .. 2;
is($errors, '', 'a session that does not come to its flush does not stop the others');
$points->clear('local_prepared_preparing');
is(RaftClient::code_of($late->answer),
	'', 'a session that was late for its flush prepares its transaction');

send_round();
$_->answer foreach @clients;
$cluster->crash($leader);
$cluster->start_again($leader);
$cluster->on_leader("COMMIT PREPARED 'late'");
is( everywhere("SELECT count(*) FROM item WHERE round < $rounds"),
	39 * ($rounds - 1) + 1,
	'after a crash, all nodes have each committed transaction once');
is($cluster->differences($leader), '', 'all nodes have the same rows');

done_testing();
