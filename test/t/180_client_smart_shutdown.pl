# During a smart shutdown, a server works for its group until its last client has left, as a standby
# goes on replaying.  It does not lead meanwhile.

use strict;
use warnings;

use RaftDatabases;
use Test::More;

my $cluster = RaftDatabases->new(no_observers => 1, reuse_sessions => 0);

# The leadership would return to this server if it seemed healthy.
$cluster->configure(['a'], priority => 9);
$cluster->start;
$cluster->lead('a');
$cluster->define('CREATE TABLE price AS SELECT 1 AS n');

my $reader = $cluster->client('a');
kill 'TERM', $cluster->node('a')->{_pid};
$cluster->set_names(qw(b c));
$cluster->becomes([qw(b c)], q{SELECT raft_leader() <> 'a'},
	't', 'a leader hands over in a smart shutdown');
$cluster->settle;
my $leader = $cluster->leader;
my $term   = $cluster->state($leader)->{term};

# Streams notice a shutdown within a second, and would end a second later.
$reader->run('SELECT pg_sleep(4)');
$cluster->node(($cluster->others($leader))[0])->stop;
is($cluster->error($leader, 'UPDATE price SET n = 2'),
	'', 'a server that waits for a client still counts for the majority');
$cluster->eventually('its session sees new commits', sub { $reader->value('TABLE price') == 2 });
is($cluster->state($leader)->{term}, $term, 'its priority has not brought the leadership back');

$reader->close;
$cluster->eventually('the server stops when its last client has left',
	sub { !-e $cluster->node('a')->data_dir . '/postmaster.pid' });
$cluster->node('a')->_update_pid(0);

done_testing();
