# Servers are updated one at a time to a version of raft_pg with another protocol version, and then
# the leader runs its update script for all.  The group keeps its quorum, and loses no command or
# transaction that it has acknowledged.  Two servers speak the highest version that both know.  Then
# one server goes back to the old library.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use File::Basename;
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftLoad;
use Test::More;

my $next_bin = $ENV{NEXT_BIN} or BAIL_OUT('NEXT_BIN is not set: run this with test/run');
my $cluster  = RaftCluster->new(settings => { 'raft_pg.election_timeout' => '1s' });
my $leader   = $cluster->start;
my %highest;    # protocol version that each server knows

# The version of each stream, by "from to".
sub versions
{
	my %version;

	foreach my $name ($cluster->names)
	{
		foreach my $peer ($cluster->others($name))
		{
			$version{"$name $peer"} =
			  $cluster->value($name,
				"SELECT protocol FROM pg_stat_raft_replication WHERE node = '$peer'") // 'none';
		}
	}
	return \%version;
}

sub expected_versions
{
	my %version;

	foreach my $name ($cluster->names)
	{
		$version{"$name $_"} = $highest{$name} < $highest{$_} ? $highest{$name} : $highest{$_}
		  foreach $cluster->others($name);
	}
	return \%version;
}

sub streams_are_as_expected
{
	my $wanted = expected_versions();
	return $cluster->wait_until(
		'the streams',
		sub {
			my $now = versions();
			!grep { $now->{$_} ne $wanted->{$_} } keys %$wanted;
		});
}

my $first = $cluster->value($leader, 'SELECT min(protocol) FROM pg_stat_raft_replication');
$highest{$_} = $first foreach $cluster->names;
ok(streams_are_as_expected(), "all servers speak version $first");
my $load = RaftLoad->start($cluster, clients => 3);
$cluster->on_leader('CREATE TABLE done (command text PRIMARY KEY)');
my $writes = RaftLoad->start($cluster, clients => 2, statement => "INSERT INTO done VALUES ('%s')");
ok($load->wait_progress(30), 'the group takes commands');

# Such a script may replace views and add functions, and touch a table that the workers write.
my ($shared) = run_command([ "$next_bin/pg_config", '--sharedir' ]);
append_to_file(
	"$shared/extension/raft_pg--1.0--trial.sql",
	q{CREATE FUNCTION raft.trial() RETURNS text RETURN 'new';
	CREATE OR REPLACE VIEW raft.members AS SELECT *, raft.trial() FROM raft.member_list();
	ALTER TABLE raft.applied SET (fillfactor = 20);});

# Restarts a server with the programs in this directory, or the usual ones.
sub update
{
	my ($name, $bin) = @_;
	my $node = $cluster->node($name);

	$node->stop('fast');
	ok($load->wait_progress(10), "$name is stopped, and the group takes commands");
	if ($bin) { $node->{_install_path} = dirname($bin); }
	else      { delete $node->{_install_path}; }
	$node->start;
	return $cluster->wait_leader;
}

# The leader is the last one.
foreach my $name ($cluster->others($leader), $leader)
{
	ok(update($name, $next_bin), "$name is updated, and all follow one leader");
	$highest{$name} = $first + 1;
	ok(streams_are_as_expected(), 'each pair of servers speaks the highest version that both know');
	ok($load->wait_progress(30),  'the group takes commands');
	ok($writes->wait_progress(10), 'and transactions');
}
is_deeply(
	[ sort { $a <=> $b } values %{ versions() } ],
	[ ($first + 1) x 6 ],
	'all servers speak the new version');

$leader = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);
is($cluster->client($follower)->query('ALTER EXTENSION raft_pg UPDATE TO trial')->{error}{C},
	'25006', 'a follower does not update the extension');
ok($cluster->define('ALTER EXTENSION raft_pg UPDATE TO trial'), 'the leader updates the extension');
is( $cluster->value(
		$_, q{SELECT min(extversion || ' ' || trial) FROM pg_extension, raft.members
		WHERE extname = 'raft_pg'}),
	'trial new',
	"which reaches $_") foreach $cluster->names;
ok($load->wait_progress(30),   'the group takes commands');
ok($writes->wait_progress(10), 'and transactions');

ok(update($leader), "$leader goes back to the old version");
$highest{$leader} = $first;
ok(streams_are_as_expected(), 'and the others speak it with this one');
ok($load->wait_progress(30),  'the group takes commands');

my $history = $load->stop;
my $written = $writes->stop;
ok($cluster->wait_same_state, 'all three hold the same');
RaftLoad::check($cluster, $history);
ok($cluster->catch_up, 'and have applied everything');
is( join("\n",
		map { RaftLoad::violations($cluster, $_, $written, q{SELECT '-', command FROM done}) }
		  $cluster->names),
	'',
	'acknowledged transactions are there once on every node, and failed ones are not');
is($cluster->value($leader, 'SELECT count(*) FROM raft_verify() WHERE equal IS NOT true'),
	0, 'no node differs');
my %count;
$count{ $_->{verdict} }++ foreach values %$history;
note(join ', ', map { "$count{$_} $_" } sort keys %count);

done_testing();
