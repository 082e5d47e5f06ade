/*-------------------------------------------------------------------------
 *
 * encode.h
 *	  What encode.c and encode_rows.c share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_ENCODE_H
#define RAFT_WRITESET_ENCODE_H

#include "replication/writeset/events.h"
#include "replication/writeset/writeset.h"

/* The stream to which the encoded write set is appended, and the state of its current segment. */
typedef struct RaftOutput
{
	RaftStream *stream;
	RaftSegmentType type;
	int			segment;		/* offset of the segment's data in stream->data */
	int			first_table;	/* offset at which the segment's first table begins */
	MemoryContext context;		/* memory context for all of the encoding */
	bool		has_own_old;	/* was a row changed that this transaction had written before? */
} RaftOutput;

/* --- encode.c --- */

/*
 * Begins a segment of the write set.  Writes whether it holds events or a net effect, and the name
 * of the database's encoding.
 */
extern void raft_output_begin_segment(RaftOutput *output);

/*
 * Ends the current segment, discarding it if it has no table.  Then calls the stream's "drain"
 * callback, which may send the buffered segments ahead as chunks.
 */
extern void raft_output_end_segment(RaftOutput *output);

/* Returns true if the current segment has reached RAFT_SEGMENT_BYTES, and so should end. */
extern bool raft_output_is_full(const RaftOutput *output);

/*
 * Makes sure that the names of roles in the following rows mean the same roles on other nodes.  If another
 * group governs the roles, we send that group's log index, in a segment of its own.
 */
extern void raft_output_roles_position(RaftOutput *output);

/*
 * Sends a logical decoding message or a TRUNCATE record.  It needs a segment of its own, so this
 * ends the current segment of rows and begins another.
 */
extern void raft_output_logical_record(RaftOutput *output, const RaftLogicalRecord *record);

/* --- encode_rows.c --- */

/* Encodes the net effect of those changes in a table's file that other nodes do not have yet. */
extern void raft_encode_net_effect(Relation table, RaftTableWrites *writes, RaftOutput *output);

/* Encodes the net effect of one stage. */
extern void raft_encode_stage(Relation table, const RaftStage *stage, RaftOutput *output);

/*
 * Encodes n consecutive events of one table.  If raft_events_are_sent() decides against sending
 * the table's events, one call for the table sends their net effect (or all its rows) instead, and
 * the others send nothing.
 */
extern void raft_encode_events(Relation table, const RaftRowEvent *events, int64 n, RaftOutput *output);

/*
 * Encodes the changes that were captured in a table's file and have not yet been streamed (sent
 * ahead of the commit), and marks the file as streamed.  The earlier TIDs stay recorded, in case
 * the streamed rows are discarded and the commit must send everything.
 */
extern void raft_encode_rest(Relation table, RaftTableWrites *writes, RaftOutput *output);

#endif							/* RAFT_WRITESET_ENCODE_H */
