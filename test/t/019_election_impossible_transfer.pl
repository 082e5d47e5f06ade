# The preferred server has left the group of a listed database, so the transfer to it stays pending.  That must not keep the
# other databases from building indexes.
#
# Not the README's set-up, because only the groups of listed databases can have different members.

use strict;
use warnings;

use RaftListed;
use Test::More;

my $cluster = RaftListed->new(
	settings => {
		'raft_pg.databases'        => 'first, app, third',
		'raft_pg.election_timeout' => '3s',
		'raft_pg.max_log_size'     => '64MB',
		'raft_pg.max_replay_lag'   => '1s' });

$cluster->start_servers;
foreach my $database (qw(first app third))
{
	local $cluster->{database} = $database;
	$cluster->wait_members($cluster->names) or die;
}
my ($preferred) = $cluster->others($cluster->wait_leader);

# Followers leave an index of this table unbuilt, but too briefly to lower their priority in the main group.
$cluster->define(
	'CREATE TABLE item WITH (fillfactor = 10) AS SELECT generate_series(1, 100000) id');
is($cluster->error($preferred, 'SELECT raft_leave()', dbname => 'third'),
	'', 'a server leaves one group');
$cluster->configure([$preferred], priority => 200);

# No view shows when the probation of ten election timeouts is over, and builds would restart it.
$cluster->catch_up;
sleep 34;
my @outcomes;
foreach (1 .. 3)
{
	push @outcomes, $cluster->error($cluster->wait_leader, 'CREATE INDEX ON item (id)');
	$cluster->catch_up;
	$cluster->wait_until(
		'the builds',
		sub {
			!grep { $cluster->value($_, 'SELECT count(*) FROM raft.indexes WHERE is_unbuilt') }
			  $cluster->names;
		});
}
is(join(' ', grep { $_ ne '' } @outcomes), '', 'a transfer that cannot happen refuses no index');

done_testing();
