/*-------------------------------------------------------------------------
 *
 * xids.h
 *	  Transaction ids never go back, whichever node leads.
 *
 * A "visible id" is a 64-bit transaction id as pg_current_xact_id() returns it in the replicated
 * database: the server's own full xid, plus RaftApplied.xid_epochs times 2^32.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_XIDS_H
#define RAFT_WRITESET_XIDS_H

#include "replication/writeset/segments.h"
#include "server/catalog/applied.h"
#include "server/group/group.h"

extern const RaftGroupPart raft_xids_part;

/* --- xids.c --- */

/* Appends a segment with the leader's next visible id to the entry of the current transaction. */
extern void raft_xids_encode(RaftGroup *group, StringInfo out);

/*
 * A client may keep its transaction's id outside the database.  So a transaction that has asked for
 * it needs an entry even if it changes nothing, unless an earlier entry of its session covers the
 * id.  Call the last function at the end of each transaction.
 */
extern void raft_xids_note_requested(void);
extern bool raft_xids_need_entry(void);
extern void raft_xids_end(bool has_committed);

/* Returns the id in a segment of raft_xids_encode().  Raises ERROR XX001 if it is corrupted. */
extern uint64 raft_xids_decode(const RaftSegment *segment);

/* Returns a visible id that is beyond all that this node's tables can contain. */
extern uint64 raft_xids_bound(const RaftApplied *applied);

/* Applier, in a transaction: lets this server's counter follow a leader that has reached "next". */
extern void raft_xids_follow(uint64 next);

/*
 * Applier, outside a transaction: prepares this node to lead in the term, before it takes writes.
 */
extern void raft_xids_take_over(RaftGroup *group, RaftTerm term);

/* Has raft_xids_take_over() ended in the group's current term?  The group may be NULL. */
extern bool raft_xids_are_ready(RaftGroup *group);

/*
 * Returns what is added to this server's full xids to get visible ids.  Unless "floor" is NULL, it
 * is set to a visible id that is beyond all that other nodes have committed.
 */
extern uint64 raft_xids_offset(uint64 *floor);

/* --- xid_functions.c --- */

/* Is this one of the built-in functions whose prosupport is each node's own? */
extern bool raft_xid_function_is_replaceable(Oid function);

/* Does this built-in function return the current transaction's id, or the ids of its snapshot? */
extern bool raft_returns_xid(Oid function);
extern bool raft_returns_snapshot(Oid function);

/*
 * Makes the planner replace the functions for ids by ours in this database, or ends that.  Those for
 * logical decoding are replaced in either case if wal_level is "logical".
 */
extern void raft_xid_functions_replace(bool replace);
extern bool raft_xid_functions_are_replaced(void);

/* The extension is about to be dropped: ends the replacement, and warns if ids then go back. */
extern void raft_xid_functions_before_drop(void);

#endif							/* RAFT_WRITESET_XIDS_H */
