# A killed leader is replaced without an election timeout, in whichever order its processes die.

use strict;
use warnings;

use RaftDatabases;
use Test::More;
use Time::HiRes qw(sleep);

# With debug1, each database logs the end of its own streams.
my $cluster   = RaftDatabases->new(settings => { log_min_messages => 'debug1' });
my $leader    = $cluster->start;
my @followers = $cluster->others($leader);

# If a follower waits for the election timeout, the script gives up.
$cluster->deviate(election_timeout => '10min');
$cluster->becomes(
	[ $cluster->names ],
	'SHOW raft_pg.election_timeout',
	'10min', 'the timeout is long');

my @receivers = split ' ',
  $cluster->value($leader,
	q{SELECT string_agg(pid::text, ' ') FROM pg_stat_activity WHERE query ^@ 'Raft stream of'});

is(scalar @receivers, 4, 'the leader has a stream from each follower, in both databases');

# The stopped postmaster neither accepts connections nor ends the processes that send heartbeats.
kill 'STOP', $cluster->node($leader)->{_pid};
kill 'KILL', @receivers;
$cluster->wait_logged($_, qr/(?:stream to Raft node "$leader" ended(?s:.*)){2}/) foreach @followers;
sleep 0.3;    # for some more heartbeats; without them, the script would merely test less
$cluster->kill9($leader);

sub has_leader
{
	my ($database) = @_;
	return
	  grep { $cluster->value($_, 'SELECT raft_is_leader() OR NULL', dbname => $database) }
	  @followers;
}

$cluster->eventually(
	'all databases get a new leader, although heartbeats arrived after the streams had broken',
	sub { has_leader('postgres') && has_leader('app') });

done_testing();
