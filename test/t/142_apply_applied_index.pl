# The applied index never goes back, although a restarted applier resumes at the stored index, which
# may be lower than the one shown before.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a']);
$cluster->start;
my $stop = RaftInjection->new($cluster, 'a');
my ($shown, $stored);

sub figures
{
	return
	  map { $cluster->value('a', "SELECT $_ FROM pg_stat_raft") }
	  qw(applied_index durable_applied_index);
}

# Sessions do not store the indexes of their commits, so raft.applied lags by a moment.  Here it
# lags for as long as the test needs.
$cluster->define('CREATE TABLE numbers (n int)');
$stop->set('store_late', 'on');
my $pid = $cluster->worker('a', 'applier');
$cluster->client('a', timeout => 90)
  ->value(
	q{DO $$ BEGIN FOR i IN 1..700 LOOP INSERT INTO numbers VALUES (i); COMMIT; END LOOP; END $$});
$shown  = (figures())[0];
$stored = $cluster->value('a', 'SELECT applied_index FROM raft.applied');
kill 'TERM', $pid;
$cluster->eventually('the applier is started again',
	sub { ($cluster->worker('a', 'applier') // $pid) != $pid });
cmp_ok($stored + 600, '<', $shown, 'the stored applied index is far behind the one that was shown');
$cluster->eventually('a new applier continues from the stored applied index',
	sub { (figures())[1] > $stored });
cmp_ok((figures())[0], '>=', $shown, 'a new applier does not show a lower applied index');
$stop->clear('store_late');
ok($cluster->propose('a', 'one more'), 'a new applier applies further commands');
$cluster->eventually(
	'a new applier stores its applied index',
	sub {
		my ($applied, $durable) = figures();
		$durable >= $shown;
	});

done_testing();
