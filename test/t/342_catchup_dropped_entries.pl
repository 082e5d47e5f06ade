# A member is away while the log of the others wraps several times.  Their logs do not grow,
# commands go on, and when it is back it gets a snapshot of the state of another member and follows.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(
	settings => {
		'raft_pg.max_log_size'     => '1MB',
		'raft_pg.election_timeout' => '2s' });
my $leader = $cluster->start;
my ($away, $other) = $cluster->others($leader);
my $large  = "SELECT raft_propose(convert_to(repeat('0123456789', 5000), 'UTF8'))";
my $client = $cluster->client($leader);
my $size   = $cluster->value($leader, q{SELECT pg_relation_size('raft.log')});

sub fill_logs
{
	my ($times) = @_;
	my $failed = 0;

	foreach (1 .. 20 * $times)
	{
		my $result = $client->query($large);
		$failed++ if $result->{error} || $result->{lost};
	}
	return $failed;
}

ok($cluster->kill9($away), 'a member goes away');
$client->run('CREATE TABLE missed (id int PRIMARY KEY); INSERT INTO missed VALUES (1)');
is(fill_logs(4), 0, 'the log takes four times its capacity while a member is away');
foreach my $name ($leader, $other)
{
	is($cluster->value($name, q{SELECT pg_relation_size('raft.log')}),
		$size, "the log of $name has not grown");
}
cmp_ok($cluster->value($leader, 'SELECT first_index FROM pg_stat_raft'),
	'>', 20, 'the entries that an absent member does not have are dropped');

$cluster->start_again($away);
ok($cluster->wait_same_state, 'a member whose entries were dropped gets the state of the others');
ok( $cluster->value($away, 'SELECT count(*) FROM raft.installed'),
	'a member whose entries were dropped installs a snapshot');
$client->run('ALTER TABLE missed ADD n int; UPDATE missed SET n = id');
is(fill_logs(2), 0, 'commands continue after a member has installed a snapshot');
ok($cluster->wait_same_state, 'a member follows the log after its snapshot');
is($cluster->differences($leader),
	'', 'a member applies changes of a table whose creation it has missed');

# A snapshot does not wait for a log that stands still.
my $stop = RaftInjection->new($cluster, $away);
$stop->set('iteration', 'wait');
$stop->wait_reached('iteration');
ok($cluster->propose($leader, 'not in its log'), 'a command does not reach the log of a member');
is($cluster->client($away)->query("SELECT raft_repair('$leader')")->{error},
	undef, 'a member gets a snapshot with a command that its log does not have');
$stop->clear('iteration');
ok($cluster->wait_same_state, 'a member follows after a snapshot that is ahead of its log');

# The server dies when the snapshot is committed and the log does not know of it: it continues
# behind the snapshot all the same.
ok($cluster->kill9($away), 'a member is killed, so that it will need another snapshot');
is(fill_logs(4), 0, 'the logs wrap once more');
$stop->set('snapshot_committed', 'crash');
$cluster->start_again($away);
ok($stop->wait_reached('snapshot_committed'),
	'a server dies right after the commit of its snapshot');
$stop->clear('snapshot_committed');
ok($cluster->wait_same_state,
	'a server follows again that died right after the commit of its snapshot');
like(
	PostgreSQL::Test::Utils::slurp_file($cluster->node($away)->logfile),
	qr/is running in term \d+ with an empty log that begins at entry (?!1\b)\d+/,
	'after a crash right behind its snapshot, a log begins there');

done_testing();
