/*-------------------------------------------------------------------------
 *
 * propose.h
 *	  Proposes a command from a backend and waits for its outcome.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PROPOSE_H
#define RAFT_PROPOSE_H

#include "server/proposal/outcome.h"
#include "server/proposal/slots.h"

/*
 * Hands a command to the node worker and waits for its outcome, on the backend's latch and
 * processing interrupts.  If the group is starting or no leader is known, waits for that first.
 * timeout_ms applies to the whole call; 0 waits forever.  Caller must not hold an MVCC snapshot
 * while waiting.  With RAFT_WAIT_FORWARDED any node can propose.
 *
 * Raises an ERROR only if the command is certainly not in any log.  Later errors, such as a query
 * cancel, are stored in result->interrupted, and raft_proposal_check() reports them as 08007.
 */
extern void raft_propose(RaftGroup *group, uint8 kind, const char *data, Size size,
						 RaftWaitMode mode, long timeout_ms, RaftProposalResult *result);

/*
 * Like raft_propose(), but for an entry that cannot fail, and has no result.  Returns its index as
 * soon as it is committed, even if the wait was interrupted.  Otherwise raises an ERROR.
 */
extern RaftIndex raft_propose_committed(RaftGroup *group, uint8 kind, const char *data, Size size);

/*
 * Like raft_propose(), but for the group of any database of this server.  Forwards the entry if
 * necessary, and waits for at most raft_pg.wait_timeout until it is applied here.  Gives up as soon
 * as that group has no leader, so that its trouble does not hold up the caller's database.
 */
extern RaftProposalResult raft_propose_to(Oid database, uint8 kind, const char *data, Size size);

/*
 * Waits until a leader is known, and returns its ID.  Raises an ERROR if the deadline (0 = none)
 * passes, or the group stops, before that.
 */
extern RaftNodeId raft_require_known_leader(RaftGroup *group, RaftTime deadline);

/*
 * Waits until a leader is known, and raises ERROR 25006 if that is not this node.  Also raises an
 * ERROR if the deadline (0 = none) passes, or the group stops, before a leader is known.
 */
extern void raft_require_leader(RaftGroup *group, RaftTime deadline);

#endif							/* RAFT_PROPOSE_H */
