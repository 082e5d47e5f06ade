# Rounds of random operations under load: members join, leave and are replaced, a disk is lost,
# leadership is transferred, servers are restarted one after the other, a member is away until the
# log has wrapped.  Meanwhile servers are killed at random moments, with all of their processes.
# After each round all acknowledged commands and transactions are there once, and all members hold
# the same.  Transaction ids and sequences only advance, and /primary agrees with who takes writes.
#
# Before any fault of a round, an ordinary owner copies, closes, renames and grants, and no leader may change.
# The faults begin with stalling or ending one worker of one group, during which ordinary roles must
# write.  Then come random indexes and a change of leader.  An eager autovacuum, updates, REINDEX and
# VACUUM run beside the faults, and every member's indexes are compared with their tables.
#
# The short form has two rounds, with slow builds, prepared transactions, and databases that are swapped
# and copied.  In the long form (RAFT_LONG) the seed chooses among all features, and each round also has
# incidents, migrations, a switchover, and faults of links, processes and disks: see "The torture" in ../README.md.

use strict;
use warnings;

use RaftFeatures;
use RaftTorture;
use Test::More;

RaftFeatures::force('slow builds', 'prepared', 'copies', '-all') if !$ENV{RAFT_LONG};
RaftTorture::run(
	$ENV{RAFT_LONG}
	? ( operations => sub { @RaftTorture::operations, 'repair' },
		faults     => sub { RaftFaults::choose($_[0], 3) })
	: (operations => sub { @RaftTorture::operations }));

done_testing();
