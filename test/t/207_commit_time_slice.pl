# A session has short time slices while it waits behind many others in the commit order, and only
# then.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use List::Util qw(min);
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftInjection;
use Test::More;

my $short        = 100_000;
my $PRIO_PROCESS = 0;
my $nice         = min(getpriority($PRIO_PROCESS, $$) + 1, 19);

# In ns; 0 if the system does not tell.
sub slice_of
{
	my $file = "/proc/$_[0]/sched";
	return -r $file && slurp_file($file) =~ /^se\.slice\s*:\s*(\d+)/m ? $1 : 0;
}

my $usual          = slice_of($$);
my $expected_slice = $usual && slurp_file("/proc/$$/status") =~ /^Seccomp:\s*0/m ? $short : $usual;
note('sessions cannot be seen to get short time slices on this system')
  if $expected_slice == $usual;

my $cluster = RaftCluster->new(database => 1);
my $leader  = $cluster->start;
my $stop    = RaftInjection->new($cluster, $leader);

$cluster->on_leader('CREATE TABLE item (id int PRIMARY KEY)');
$cluster->catch_up;

# Returns a new session whose entry is committed.
sub committing
{
	my $client = $cluster->client($leader);
	my $pid    = $client->value('SELECT pg_backend_pid()');
	my $before = $cluster->value($leader, 'SELECT commit_index FROM pg_stat_raft');

	setpriority($PRIO_PROCESS, $pid, $nice) or die "setpriority: $!\n";
	$client->send_query("INSERT INTO item VALUES ($pid)");
	$cluster->wait_until('its entry',
		sub { $cluster->value($leader, 'SELECT commit_index FROM pg_stat_raft') > $before });
	return { client => $client, pid => $pid };
}

$stop->set('commit_is_next', 'wait');
my @sessions = map { committing() } 1 .. 16;
my $canceled = pop @sessions;
my $last     = $sessions[-1];

is(slice_of($sessions[1]{pid}), $usual, 'a session behind one other keeps its time slice');
ok( $cluster->wait_until(
		'its slice',
		sub {
			slice_of($last->{pid}) == $expected_slice
			  && slice_of($canceled->{pid}) == $expected_slice;
		}),
	'those behind many get short ones');

$cluster->value($leader, "SELECT pg_cancel_backend($canceled->{pid})");
is($canceled->{client}->answer->{error}{C}, '08007', 'one of them is canceled');
is(slice_of($canceled->{pid}),              $usual,  'and is scheduled as before');

$stop->clear('commit_is_next');
is(scalar(grep { $_->{client}->answer->{error} } @sessions), 0,      'the others commit');
is(slice_of($last->{pid}),                                   $usual, 'and are scheduled as before');
is(getpriority($PRIO_PROCESS, $last->{pid}), $nice, 'with the priority that they were given');
is($cluster->differences($leader),           '',    'all nodes have the same rows');

done_testing();
