# If the first leader dies before it has recorded the members' logs, the next leader does so.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

# Use a long timeout, so that a slow machine does not look like a lost leader.
my $cluster = RaftCluster->new(settings => { 'raft_pg.election_timeout' => '1s' });
my %points;

# Number of configurations after the first, which a member that began with a snapshot does not have.
sub configurations
{
	my ($name) = @_;
	return $cluster->value($name,
		q{SELECT count(*) FROM raft.log WHERE kind = 'configuration' AND index > 1});
}

# --- the next leader records the logs ---

$cluster->start_servers;
$cluster->create_state;
foreach my $name ($cluster->names)
{
	$points{$name} = RaftInjection->new($cluster, $name);
	$points{$name}->set('name_logs', 'wait');
}
$cluster->start_groups;
my $first;
$cluster->eventually(
	'the first leader is about to name the logs',
	sub {
		($first) = grep { -s "$points{$_}{directory}/name_logs.reached" } $cluster->names;
		$first;
	});
is(configurations($_), 0,
	"$_ has no configuration with the members' logs before the first leader writes it")
  foreach $cluster->names;
ok($points{$first}->kill_server('name_logs'),
	"the first leader's server is killed while the group is being formed");
$points{$_}->clear('name_logs') foreach $cluster->names;
my @others = $cluster->others($first);
$cluster->eventually(
	'the other initial members wait for a first leader that has died',
	sub {
		2 == grep { ($cluster->state($_)->{reason} // '') =~ /being formed: node "$first" / }
		  @others;
	});
$cluster->start_again($first);
ok($cluster->wait_leader,     'a leader is elected when the first leader is back');
ok($cluster->set_apply,       'a group whose formation was interrupted takes commands');
ok($cluster->wait_same_state, 'all hold the same');
is(configurations($_), 1, "$_ gets the configuration with the members' logs from the next leader")
  foreach $cluster->names;

done_testing();
