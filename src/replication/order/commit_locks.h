/*-------------------------------------------------------------------------
 *
 * commit_locks.h
 *	  The heavyweight locks that a replicated transaction holds while it commits.
 *
 * They have two purposes.  The snapshot worker takes all of them, so that no snapshot is installed
 * while a session waits in the commit order.  And each sequence is mapped to one of them, which a
 * commit that may move the sequence back takes exclusively (writeset/sequences.c).  So an ordinary
 * commit needs only one lock for both.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_COMMIT_LOCKS_H
#define RAFT_ORDER_COMMIT_LOCKS_H

#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "storage/lmgr.h"

/* A set of these locks has one bit for each.  The first is for commits that use no sequence. */
typedef uint32 RaftCommitLocks;

#define RAFT_COMMIT_LOCKS				32
#define RAFT_COMMIT_LOCK_PLAIN			((RaftCommitLocks) 1)
#define RAFT_COMMIT_LOCK_OF(sequence)	((RaftCommitLocks) 2 << (sequence) % (RAFT_COMMIT_LOCKS - 1))
#define RAFT_COMMIT_LOCKS_ALL			PG_UINT32_MAX

/*
 * Takes these locks until the transaction ends.  Call it once per transaction: the locks are taken
 * in ascending order, so that they cannot deadlock with each other.
 *
 * LockAcquire() avoids the shared lock table only for weak locks on relations.  So these are locks
 * on the OIDs 1 to 32, none of which is a relation in PostgreSQL, and pg_locks shows them as such.
 */
static inline void
raft_commit_locks_acquire(RaftCommitLocks shared, RaftCommitLocks exclusive)
{
	for (RaftCommitLocks rest = shared | exclusive; rest != 0; rest &= rest - 1)
	{
		int			bit = pg_rightmost_one_pos32(rest);
		LOCKTAG		tag;

		SET_LOCKTAG_RELATION(tag, MyDatabaseId, bit + 1);
		(void) LockAcquire(&tag, (exclusive >> bit & 1) ? ExclusiveLock : RowShareLock, false, false);
	}
}

#endif							/* RAFT_ORDER_COMMIT_LOCKS_H */
