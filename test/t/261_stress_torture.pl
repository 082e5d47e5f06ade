# Rounds of random operations under load: members join, leave and are replaced, a disk is lost,
# leadership is transferred, servers are restarted one after the other, a member is away until the
# log has wrapped.  Meanwhile servers are killed at random moments, with all of their processes.
# After each round all acknowledged commands and transactions are there once, and all members hold
# the same.  Transaction ids and sequences only advance.  No transaction that was prepared in two
# groups is split: see RaftManager.pm.  Two more databases swap their names and are copied, while clients
# write them: see RaftSwaps.pm.
#
# Each round begins by stalling or ending one worker of one group, during which ordinary roles must
# write.  Then come slow builds of random indexes and a change of leader.  An eager autovacuum,
# updates, REINDEX and VACUUM run beside the faults, and every member's indexes are compared with their
# tables.
# With INDEX_WORKERS=1, index workers get every row, and are killed too: see RaftIndexWorkers.pm.
#
# "make check" runs a few rounds, "make torture ROUNDS=50" many of them, with busier clients and a
# larger log.  SEED is the number of the first round, and decides on everything that is chosen at
# random; only the moments at which it happens are not exactly the same again.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftTorture;
use Test::More;

RaftTorture::create_cluster();
RaftTorture::start();
RaftTorture::check_the_checks()
  if RaftTorture::each_round(
	sub { RaftTorture::endure(RaftTorture::choose_round($_[0], @RaftTorture::operations)) });

done_testing();
