/*-------------------------------------------------------------------------
 *
 * padding.h
 *	  Counts a transaction's events, so that logical decoding has a position for each.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_PADDING_H
#define RAFT_WRITESET_PADDING_H

#include "raft_pg.h"

#include "replication/writeset/segments.h"

/* One log entry has positions for this many events, of which a few are needed for BEGIN and COMMIT. */
#define RAFT_EVENTS_PER_ENTRY	4096

/* Counts an event of this node, which is the change of a row or a RaftLogicalRecord. */
extern void raft_padding_count_event(bool is_record);

/* Returns how many rows the transaction has written in a relation, or 0 if logical decoding hides them. */
extern int64 raft_count_decoded_rows(Oid oid);

/*
 * Call this before a relation is truncated or dropped, when PostgreSQL forgets how many of its rows the
 * transaction has written.  raft_padding_has_dropped_rows() returns true if a logical slot delivers such
 * rows.
 */
extern void raft_padding_before_emptying(Oid relation);
extern bool raft_padding_has_dropped_rows(void);

/* Counts a row or a RaftLogicalRecord that is sent, and may become an event on other nodes. */
extern void raft_padding_count_sent(void);

/*
 * Decides how many entries of kind RAFT_ENTRY_PADDING must precede the transaction's commit, so that each
 * of its events has a position of its own on any node.  Call this when all rows are encoded.
 * raft_padding_length() then returns the number.
 *
 * Appends the number to "out" as a RAFT_SEGMENT_PADDING, unless it is 0.  But if "is_empty" says that
 * nothing was encoded, this node's logical slots may still have events, and then the segment causes an
 * entry.
 */
extern void raft_padding_encode(StringInfo out, bool is_empty);
extern uint32 raft_padding_length(void);

/* Returns the number in a RAFT_SEGMENT_PADDING.  Raises an ERROR if the segment is too short. */
extern uint32 raft_padding_decode(const RaftSegment *segment);

#endif							/* RAFT_WRITESET_PADDING_H */
