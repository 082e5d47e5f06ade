/*-------------------------------------------------------------------------
 *
 * xids.h
 *	  Prevents the transaction ids that SQL sees from going back when another node becomes the leader.
 *
 * A "visible id" is a 64-bit transaction id as pg_current_xact_id() returns it in the replicated
 * database: the server's own full xid, plus RaftApplied.xid_epochs times 2^32.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_BUILTINS_XIDS_H
#define RAFT_BUILTINS_XIDS_H

#include "replication/writeset/segments.h"
#include "server/group/group.h"
#include "server/tables/applied.h"

/* Describes this module's part of a group's shared memory. */
extern const RaftGroupPart raft_xids_part;

/* Sets that part up from raft.applied.  The applier calls this after raft_xids_resume(). */
extern void raft_xids_load(RaftGroup *group, const RaftApplied *applied);

/* Records that an entry's transaction has asked for its id. */
extern void raft_xids_note_use(void);

/* Returns true if the group's applier has seen no such entry.  Returns false for NULL. */
extern bool raft_xids_were_never_shown(RaftGroup *group);

/*
 * Appends a RAFT_SEGMENT_NEXT_XID to the entry of the current transaction.  It holds the id that
 * pg_current_xact_id() would return for the leader's next transaction, so that later leaders can
 * continue beyond it.  Then appends its RAFT_SEGMENT_XID.
 */
extern void raft_xids_encode(RaftGroup *group, StringInfo out);

/* Returns the visible id of the current transaction, which gets an xid if it has none. */
extern uint64 raft_xids_own_id(RaftGroup *group);

/*
 * Records that the current transaction has asked for its id, as by pg_current_xact_id().  Does
 * nothing unless the database and the session's writes are replicated, and raft_xids_take_over()
 * has prepared this node to lead in the current term.
 */
extern void raft_xids_set_requested(void);

/*
 * Returns true if the current transaction has an xid, and has asked for it.  It then needs a log
 * entry even if it changes nothing, so that all nodes know of its commit.
 */
extern bool raft_xids_are_requested(void);

/*
 * Call this after raft_xids_set_requested(), before SQL gets the id.  If a later leader could give
 * the same id to another transaction, first commits an entry that prevents that.
 */
extern void raft_xids_show(uint64 id);

/*
 * Call this before SQL learns that all ids below "bound" are used, from an MVCC snapshot.  Pass 0
 * before it sees the xmin of rows that this node may have stored as a follower.  On the leader,
 * this makes sure that no later leader gives out such an id, for which it may commit an entry.
 */
extern void raft_xids_show_bound(uint64 bound);

/* Call this at the end of each transaction.  "has_committed" says that its entry has. */
extern void raft_xids_end(bool has_committed);

/* Returns true if the entries that this node has applied allow a leader to show this id. */
extern bool raft_xids_may_be_shown(uint64 id, const RaftApplied *applied);

/* Returns true if this node has led in the current term since before this id.  Allows NULL. */
extern bool raft_xids_is_of_this_term(RaftGroup *group, uint64 id);

/* Returns the horizon that the followers' readers are waiting for, or 0 unless this node leads. */
extern uint64 raft_xids_awaited(RaftGroup *group);

/*
 * Returns the leader's next transaction id from a RAFT_SEGMENT_NEXT_XID.  Raises ERROR XX001 if
 * the segment has the wrong size.
 */
extern uint64 raft_xids_decode(const RaftSegment *segment);

/*
 * Returns a transaction id that is higher than any result of pg_current_xact_id() that this node's
 * tables can contain, from whichever leader.  "applied" is the current row of raft.applied.
 */
extern uint64 raft_xids_bound(const RaftApplied *applied);

/*
 * Returns true if this node has not been able to follow the leader's xid counter.  The xmin of its rows is
 * then lower than their transactions' ids.
 */
extern bool raft_xids_are_out_of_reach(const RaftApplied *applied);

/* Returns true if this node leads, and no row has too low an xmin.  It is cheap, and allows NULL. */
extern bool raft_xids_leads_with_valid_xmin(RaftGroup *group);

/*
 * Uses up xids and adds epochs, so that this server's next transaction has at least this visible
 * id.  That takes a minute or two for each billion xids, of which there can be four.  Returns false
 * if it has to stop, because wraparound comes too close, a disk is nearly full, or the node leads.
 * Call this outside a transaction.  "is_recent" says that the id is not billions of transactions
 * old.  0 stands for no id.
 */
extern bool raft_xids_reach(uint64 id, bool is_recent);

/* Returns true if raft_xids_reach(id, false) would take at most a second. */
extern bool raft_xids_are_near(uint64 id);

/*
 * Loads the stored epochs.  Then catches up with the ids of the applied entries, if this node has
 * fallen far behind them, as version 1.0 could.  The applier calls this outside a transaction when
 * it starts, since no further entry may come.
 */
extern void raft_xids_resume(RaftGroup *group);

/*
 * Takes a step towards RaftGroup.xid_target, outside a transaction.  Returns the milliseconds after
 * which to call this again, or -1 if there is no need.
 */
extern long raft_xids_approach_target(RaftGroup *group);

/*
 * Calls raft_xids_reach() for the leader's next id, from an entry that does not name its own ids,
 * unless this server is less than RAFT_XID_FOLLOW_DISTANCE behind.
 */
extern void raft_xids_follow(uint64 next);

/* Returns the number of added epochs, for the next version of the row of raft.applied. */
extern uint64 raft_xids_epochs(RaftGroup *group);

/*
 * Prepares this node to lead in a term, by making sure that pg_current_xact_id() returns higher
 * ids than on earlier leaders.  The applier calls this outside a transaction, before the node
 * accepts writes.
 */
extern void raft_xids_take_over(RaftGroup *group, RaftTerm term);

/*
 * Returns true if raft_xids_take_over() has finished in the group's current term.  Returns false
 * if the group is NULL.
 */
extern bool raft_xids_are_ready(RaftGroup *group);

/*
 * Returns the number, a multiple of 2^32, that is added to this server's full xids before SQL sees
 * them, so that ids do not go back after a failover.  Unless "floor" is NULL, *floor is set to an
 * id, as SQL sees them, beyond those of all transactions that other nodes have committed.
 */
extern uint64 raft_xids_offset(uint64 *floor);

#endif							/* RAFT_BUILTINS_XIDS_H */
