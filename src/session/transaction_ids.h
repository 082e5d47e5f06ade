/*-------------------------------------------------------------------------
 *
 * transaction_ids.h
 *	  Whether a session can go by this server's own record of transactions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_TRANSACTION_IDS_H
#define RAFT_SESSION_TRANSACTION_IDS_H

#include "server/group/group.h"

/* Returns true if the session is to see the group's transactions, rather than this server's. */
extern bool raft_sees_group_xids(void);

/*
 * Returns the lowest full xid from which on this server's own pg_xact and MVCC snapshots hold for
 * the group, or RAFT_FENCE_RAISED if they do not: on a follower, or while the applier may still
 * commit a transaction that has aborted here.  Call this after reading them.  Allows NULL.
 */
extern uint64 raft_first_reliable_xid(RaftGroup *group);

#endif							/* RAFT_SESSION_TRANSACTION_IDS_H */
