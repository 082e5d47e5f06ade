/*-------------------------------------------------------------------------
 *
 * xid_segment.h
 *	  The segment in which an entry names the ids of its transaction.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_BUILTINS_XID_SEGMENT_H
#define RAFT_BUILTINS_XID_SEGMENT_H

#include "replication/writeset/segments.h"
#include "server/group/group.h"
#include "server/tables/applied.h"

/* The flags of a RAFT_SEGMENT_XID. */
#define RAFT_XID_SHOWN		0x01	/* SQL has asked for the id */
#define RAFT_XID_UNDECIDED	0x02	/* the segment does not say that the id has committed */
#define RAFT_XID_ABRIDGED	0x04	/* of the subtransactions, only the last one is named */

/* Appends a RAFT_SEGMENT_XID that names no subtransaction.  Ids are as SQL sees them. */
extern void raft_xid_segment_append(StringInfo out, int flags, uint64 id, uint64 horizon);

/*
 * Appends the RAFT_SEGMENT_XID of the current transaction, from SQL version 1.1 on.  Without
 * "is_committing", it only tells followers the id that their transactions must reach.
 */
extern void raft_xid_segment_encode(RaftGroup *group, StringInfo out, bool is_committing);

/* Returns the id in a RAFT_SEGMENT_XID.  Raises ERROR 08P01 if it is too short. */
extern uint64 raft_xid_segment_id(const RaftSegment *segment);

/* Adds what a RAFT_SEGMENT_XID says to *seen.  Its entry must be taking effect. */
extern void raft_xid_segment_apply(RaftSeenXids *seen, const RaftSegment *segment);

#endif							/* RAFT_BUILTINS_XID_SEGMENT_H */
