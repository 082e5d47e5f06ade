# With the default timing, one second of silence ends no session and fails no COMMIT.
#
# Needs a real file system

use strict;
use warnings;

use RaftCluster;
use RaftDisk;
use Test::More;
use Time::HiRes qw(sleep);

my $cluster = RaftCluster->new(proxy => 1, settings => { 'raft_pg.relay_roles' => 'app' });
my $disk    = RaftDisk->new($cluster);

$disk->start;
$cluster->define('CREATE ROLE app LOGIN; CREATE TABLE note (); GRANT ALL ON note TO app');

# The group has formed with the tests' short timeouts, to save time.
foreach my $name ($cluster->names)
{
	$cluster->node($name)->adjust_conf('postgresql.conf', "raft_pg.$_", undef)
	  foreach qw(election_timeout heartbeat_interval max_replay_lag);
	$cluster->node($name)->reload;
	$cluster->node($name)
	  ->poll_query_until('postgres',
		q{SELECT setting = boot_val FROM pg_settings WHERE name = 'raft_pg.election_timeout'})
	  or die 'the default settings are not in effect';
}

# Calls $begin and, a second later, $end, both with the leader and the followers as arguments.
sub outlasts
{
	my ($what, $begin, $end) = @_;
	my $leader  = $cluster->wait_leader;
	my @names   = ($leader, $cluster->others($leader));
	my @clients = map { $cluster->client($_, user => 'app', ordinary => 1) } @names;

	$_->value('BEGIN; INSERT INTO note DEFAULT VALUES') foreach @clients;
	$begin->(@names);
	$_->send_query('COMMIT') foreach @clients;
	sleep 1;
	$end->(@names);
	is_deeply(
		[   grep { $_->{error} || $_->{lost} }
			map  { ($_->answer, $_->query('INSERT INTO note DEFAULT VALUES')) } @clients ],
		[],
		"direct and relayed sessions commit and continue if $what for a second");
	return;
}

outlasts(
	'the followers are frozen',
	sub { $cluster->pause($_)  foreach @_[ 1, 2 ] },
	sub { $cluster->resume($_) foreach @_[ 1, 2 ] });
outlasts('the leader is frozen', sub { $cluster->pause(shift) }, sub { $cluster->resume(shift) });
outlasts(
	'the leader is cut off',
	sub { $cluster->proxy->cut([ $_[0] ], [ @_[ 1, 2 ] ]) },
	sub { $cluster->proxy->heal_all });
outlasts("the leader's disk stalls", sub { $disk->stop(shift) }, sub { $disk->go_on(shift) });
outlasts('all disks stall', sub { $disk->stop($_) foreach @_ },
	sub { $disk->go_on($_) foreach @_ });

done_testing();
