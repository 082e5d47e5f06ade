/*-------------------------------------------------------------------------
 *
 * commit_locks.h
 *	  The heavyweight locks that a replicated transaction holds while it commits.
 *
 * These "commit locks" have two purposes.  First, the snapshot worker takes all of them, so that no
 * Raft snapshot is installed while a session waits in the commit order.  Second, each sequence is
 * mapped to one of them.  A commit that may move a sequence backwards, after setval(), takes that
 * sequence's lock exclusively (writeset/sequences.c).  A commit that holds the lock of a sequence
 * needs no other for the first purpose.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_COMMIT_LOCKS_H
#define RAFT_ORDER_COMMIT_LOCKS_H

#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "storage/lmgr.h"
#include "storage/lock.h"

/*
 * A set of the 32 heavyweight locks that replicated transactions take while they commit, one bit
 * per lock. Bit 0 is for commits that need no sequence's lock; each sequence maps to one of the
 * others.
 */
typedef uint32 RaftCommitLocks;

#define RAFT_COMMIT_LOCKS				32
#define RAFT_COMMIT_LOCK_PLAIN			((RaftCommitLocks) 1)
#define RAFT_COMMIT_LOCK_OF(sequence)	((RaftCommitLocks) 2 << (sequence) % (RAFT_COMMIT_LOCKS - 1))
#define RAFT_COMMIT_LOCKS_ALL			PG_UINT32_MAX

/*
 * The OID that lock_for_others() in writeset/sequences.c locks.  Like the commit locks, this is a
 * relation lock for the sake of the fast path: most commits take it after INSERT ... RETURNING.
 */
#define RAFT_SEQUENCES_LOCK				(RAFT_COMMIT_LOCKS + 1)

/*
 * Acquires the heavyweight "commit locks" whose bits are set in "shared" or "exclusive", in that
 * mode (exclusive if set in both), until the end of the transaction. Call this only once per
 * transaction: it takes the locks in ascending order to avoid deadlocks.
 *
 * LockAcquire() uses its fast path, which avoids the shared lock table, only for weak locks on
 * relations.  So the commit locks are relation locks on the OIDs 1 to 32, which no relation in
 * PostgreSQL has, and pg_locks shows them as such.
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

/* Returns true if this transaction holds all commit locks exclusively. */
static inline bool
raft_commit_locks_exclude_all(void)
{
	for (int bit = 0; bit < RAFT_COMMIT_LOCKS; bit++)
	{
		LOCKTAG		tag;

		SET_LOCKTAG_RELATION(tag, MyDatabaseId, bit + 1);
		if (!raft_lock_is_held(&tag, ExclusiveLock))
			return false;
	}
	return true;
}

#endif							/* RAFT_ORDER_COMMIT_LOCKS_H */
