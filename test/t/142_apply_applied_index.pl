# The applied index never goes back, although a restarted applier resumes at the stored index, which
# may be lower than the one shown before.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a'], commands_only => 1);
$cluster->start;
my $stop = RaftInjection->new($cluster, 'a');
my ($shown, $stored);

sub figures
{
	return
	  map { $cluster->value('a', "SELECT $_ FROM pg_stat_raft") }
	  qw(applied_index durable_applied_index);
}

# Without an apply function, the applied index need not be stored at once, and raft.applied lags by
# a moment.  Here it lags for as long as the test needs.
ok($cluster->on_leader('SELECT raft_set_apply(NULL)'), 'nothing is applied by a function');
$stop->set('store_late', 'on');
my $pid =
  $cluster->value('a', q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'});
$cluster->client('a', timeout => 90)
  ->value(
	q{DO $$ BEGIN FOR i IN 1..2000 LOOP PERFORM raft_propose('a command'::text); END LOOP; END $$});
$stop->set('applied', 'wait');
kill 'TERM', $pid;
ok( $cluster->wait_until(
		'the end of the applier',
		sub {
			(   $cluster->value('a',
					q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'})
				  // $pid) != $pid;
		}),
	'the applier is started anew');
$shown  = $cluster->value('a', 'SELECT applied_index FROM raft_state()');
$stored = $cluster->value('a', 'SELECT applied_index FROM raft.applied');
cmp_ok($stored + 600, '<', $shown, 'it has to continue far behind what was shown');
ok($stop->wait_reached('applied'), 'and does so');

# The new applier is held after it has published its first batch.
cmp_ok((figures())[0], '>=', $shown, 'its successor does not show less');
$stop->clear('applied', 'store_late');
ok($cluster->propose('a', 'one more'), 'and continues');
ok( $cluster->wait_until(
		'the last command',
		sub { my ($applied, $durable) = figures(); $durable >= $shown }),
	'and stores');

done_testing();
