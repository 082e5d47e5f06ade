/*-------------------------------------------------------------------------
 *
 * segments.h
 *	  The segments of which an entry of kind RAFT_ENTRY_TRANSACTION consists.
 *
 * Each has a type, the length of its data (uint32, big-endian), and the data.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_SEGMENTS_H
#define RAFT_WRITESET_SEGMENTS_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "nodes/primnodes.h"
#include "raft/wire/chunk.h"

typedef enum RaftSegmentType
{
	RAFT_SEGMENT_REQUEST = 'R', /* comes first: see raft/wire/request.h */
	RAFT_SEGMENT_WRITESET = 'C', /* see writeset.h */
	RAFT_SEGMENT_SEQUENCE = 'S',	/* the position of a sequence: see sequences.h */
	RAFT_SEGMENT_BEGIN = 'B',	/* a table is replicated from here on; its qualified name */
	RAFT_SEGMENT_END = 'E',		/* it is no longer */
	RAFT_SEGMENT_EMPTY = 'Y',	/* a table must be empty on other nodes; its qualified name */
	RAFT_SEGMENT_BEGIN_SCHEMA = 'N',	/* a schema and its tables, from here on; name, owner */
	RAFT_SEGMENT_END_SCHEMA = 'O',	/* no longer; its name */
	RAFT_SEGMENT_STATEMENT = 'D',	/* DDL: see ddl.h */
	RAFT_SEGMENT_CHUNKS = 'P'	/* the segments are in earlier entries: see raft/wire/chunk.h */
} RaftSegmentType;

typedef struct RaftSegment
{
	uint8		type;
	uint32		size;
	const char *data;
} RaftSegment;

extern void raft_segment_append(StringInfo out, RaftSegmentType type, const char *data, Size size);

/* The same without copying: the caller appends the data in between.  Drops an empty segment. */
extern int	raft_segment_begin(StringInfo out, RaftSegmentType type);
extern void raft_segment_end(StringInfo out, int begin);

/* Reads the segment at *offset and advances; false at the end.  ERROR XX001 if it is corrupted. */
extern bool raft_segment_next(const char *data, Size size, Size *offset, RaftSegment *segment);

/*
 * Records in raft.tables which tables and schemas the segment adds or removes, and in raft.defined
 * that the entry at this index contains DDL.  Index 0 = not known yet.
 */
extern void raft_segment_store(const RaftSegment *segment, RaftIndex index);

/* The table that such a segment names. */
extern RangeVar *raft_segment_table(const RaftSegment *segment);

/* Reads a segment of type RAFT_SEGMENT_CHUNKS.  Raises ERROR XX001 if it is corrupted. */
extern RaftChunks raft_segment_chunks(const RaftSegment *segment);

#endif							/* RAFT_WRITESET_SEGMENTS_H */
