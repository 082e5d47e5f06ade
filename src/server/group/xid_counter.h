/*-------------------------------------------------------------------------
 *
 * xid_counter.h
 *	  What the members tell each other of their servers' xid counters.
 *
 * An applier must catch up with the leader's counter before it applies an entry, which takes
 * minutes if that is far ahead (replication/builtins/xids.c).  So the members compare their
 * counters all the time (worker/xid_counters.c), and catch up in the background beforehand.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_XID_COUNTER_H
#define RAFT_GROUP_XID_COUNTER_H

#include "server/group/shared.h"
#include "util/pg_private.h"

/* Using up so many xids takes about a second, and writes 64 MB each of WAL and of pg_subtrans. */
#define RAFT_XID_STEP		(1 << 24)

/*
 * Returns this server's next xid for the other members, or InvalidTransactionId if they are to
 * ignore it.  Xids compare modulo 2^32, so a counter that is far behind could pass for one that is
 * ahead.
 */
static inline TransactionId
raft_announced_xid(RaftGroup *group)
{
	RaftGroup  *other = raft_shared->catching_up;

	/* The log of an idle group does not show that the server is behind. */
	if (other != NULL && other->state == RAFT_GROUP_RUNNING &&
		raft_group_xid_state(other) == RAFT_XIDS_CATCHING_UP)
		return InvalidTransactionId;
	return raft_group_xid_state(group) == RAFT_XIDS_IN_STEP && !raft_xids_are_exhausted() ?
		raft_next_xid_unlocked() : InvalidTransactionId;
}

/* Returns true if both counters are known, and the first is more than a step ahead. */
static inline bool
raft_xid_is_far_ahead(TransactionId next, TransactionId other)
{
	return TransactionIdIsValid(next) && TransactionIdIsValid(other) &&
		(int32) (next - other) > RAFT_XID_STEP;
}

#endif							/* RAFT_GROUP_XID_COUNTER_H */
