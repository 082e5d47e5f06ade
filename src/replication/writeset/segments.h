/*-------------------------------------------------------------------------
 *
 * segments.h
 *	  Writes and reads the segments of a log entry of kind RAFT_ENTRY_TRANSACTION.
 *
 * Such an entry is a series of segments.  Each segment consists of its type (one byte), the length
 * of its data (uint32, big-endian), and the data.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_SEGMENTS_H
#define RAFT_WRITESET_SEGMENTS_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "raft/wire/chunk.h"

/* The first byte of a segment, which says what its data are. */
typedef enum RaftSegmentType
{
	/* The transaction's raft_pg.request_id; precedes all other segments (raft/wire/request.h). */
	RAFT_SEGMENT_REQUEST = 'R',

	/*
	 * The first and the last segment of PREPARE TRANSACTION, and the first one of COMMIT PREPARED
	 * or ROLLBACK PREPARED (twophase/entries.c).
	 */
	RAFT_SEGMENT_PREPARE = 'Q',
	RAFT_SEGMENT_LOCKS = 'K',
	RAFT_SEGMENT_DECISION = 'X',

	RAFT_SEGMENT_WRITESET = 'C',	/* changed rows of tables (writeset.h) */

	/*
	 * Changed rows of tables, like RAFT_SEGMENT_WRITESET, but sent while the transaction was still
	 * running.  A follower may begin to apply them before the transaction's commit arrives.
	 */
	RAFT_SEGMENT_STREAMED = 'E',

	/*
	 * The DDL that precedes streamed rows (catalog/steps.c).  Its data are segments of the types
	 * RAFT_SEGMENT_CATALOG and RAFT_SEGMENT_PLACEHOLDER_ROLES.
	 */
	RAFT_SEGMENT_STEP = 'H',

	RAFT_SEGMENT_LOGICAL = 'M', /* a message or a TRUNCATE record for logical decoding (events.c) */
	RAFT_SEGMENT_SEQUENCE = 'S',	/* the position of a sequence: see sequences.h */
	RAFT_SEGMENT_NEXT_XID = 'Z',	/* the leader's next transaction id: see xids.h */
	RAFT_SEGMENT_XID = 'I',		/* the transaction's own ids: see xid_segment.c */

	/*
	 * With wal_level = logical or track_commit_timestamp: the transaction's replication origin
	 * (logical/subscriptions/commit_origins.c).  Such an entry never shares a commit group.
	 */
	RAFT_SEGMENT_ORIGIN = 'O',

	/* With wal_level = logical: the number of RAFT_ENTRY_PADDING before its commit (padding.h). */
	RAFT_SEGMENT_PADDING = 'N',

	/* What the transaction has vacuumed, analyzed or reindexed (maintenance/tasks.h). */
	RAFT_SEGMENT_MAINTENANCE = 'T',

	RAFT_SEGMENT_LARGE_OBJECTS = 'L',	/* changes of large objects (large_objects.h) */
	RAFT_SEGMENT_CATALOG = 'D', /* catalog rows written by DDL (catalog/entry.h) */

	/*
	 * Refreshed materialized views, sent in place of catalog rows during a rolling upgrade
	 * (catalog/refresh.c).
	 */
	RAFT_SEGMENT_REFRESH = 'F',

	/* All of the leader's catalog rows, sent after a rolling upgrade (apply/alignment.c). */
	RAFT_SEGMENT_ALIGNMENT = 'G',

	/* Changes of roles and of the database's properties (roles/records.h). */
	RAFT_SEGMENT_ROLES = 'A',

	/*
	 * Roles that the following segments refer to but that the group does not replicate, so that
	 * other nodes may be missing them.  The format is that of RAFT_SEGMENT_ROLES.
	 */
	RAFT_SEGMENT_PLACEHOLDER_ROLES = 'U',

	/* The settings with which DDL has built indexes (indexes/creators.c). */
	RAFT_SEGMENT_INDEX_SETTINGS = 'B',

	/*
	 * The tables that the transaction has dropped or truncated, or whose files it has given to
	 * other tables: for each, its OID (4 bytes), and whether its old rows are gone (1).  This
	 * segment is never in a chunk, and only serves an applier that looks ahead (apply/discard.c).
	 */
	RAFT_SEGMENT_OLD_TABLES = 'V',

	/*
	 * Says that the transaction's segments are in earlier entries, its chunks (raft/wire/chunk.h).
	 */
	RAFT_SEGMENT_CHUNKS = 'P'
} RaftSegmentType;

/* Returns true if a segment of this type changes neither rows nor definitions of users' tables. */
#define raft_segment_leaves_tables(type) \
	((type) == RAFT_SEGMENT_SEQUENCE || (type) == RAFT_SEGMENT_REQUEST || \
	 (type) == RAFT_SEGMENT_NEXT_XID || (type) == RAFT_SEGMENT_LOGICAL || \
	 (type) == RAFT_SEGMENT_ORIGIN || (type) == RAFT_SEGMENT_PADDING || \
	 (type) == RAFT_SEGMENT_OLD_TABLES || (type) == RAFT_SEGMENT_XID || \
	 (type) == RAFT_SEGMENT_INDEX_SETTINGS)

/* Returns true if an entry that begins with such a segment is a step of two-phase commit. */
#define raft_segment_is_two_phase(type) \
	((type) == RAFT_SEGMENT_PREPARE || (type) == RAFT_SEGMENT_DECISION)

/* The number of bytes that precede a segment's data: its type and its length. */
#define RAFT_SEGMENT_HEADER	(1 + sizeof(uint32))

/* A segment that has been read. */
typedef struct RaftSegment
{
	uint8		type;			/* a RaftSegmentType, unless the entry is corrupted */
	uint32		size;			/* length of the data, in bytes */
	const char *data;			/* points into the buffer that was read */
} RaftSegment;

/* Returns true if back pressure counts each segment of this type as a row (order/pressure.h). */
#define raft_segment_is_costed(type) \
	((type) == RAFT_SEGMENT_CATALOG || (type) == RAFT_SEGMENT_LARGE_OBJECTS)

/* Appends a segment with a copy of the data to "out".  Appends nothing if size is 0. */
extern void raft_segment_append(StringInfo out, RaftSegmentType type, const char *data, Size size);

/*
 * These two build a segment in place.  The caller appends the data between the calls, and passes
 * the result of raft_segment_begin(), which is the offset of the data, to raft_segment_end().  A
 * segment without data is removed again.
 */
extern int	raft_segment_begin(StringInfo out, RaftSegmentType type);
extern void raft_segment_end(StringInfo out, int begin);

/* A segment of rows or of large objects is ended once it has reached this many bytes. */
#define RAFT_SEGMENT_BYTES	(256 * 1024)

/*
 * The destination of a transaction's segments.  The writer calls drain() from time to time, so
 * that no process needs memory for all segments at once.
 */
typedef struct RaftStream
{
	StringInfoData data;		/* the buffer to which segments are appended */

	/*
	 * Called between segments.  It may send bytes from the start of "data" on their way to the
	 * log, and remove them from the buffer.  That invalidates offsets, so it must not be called
	 * between raft_segment_begin() and raft_segment_end().
	 */
	void		(*drain) (struct RaftStream *stream);
} RaftStream;

/*
 * Fills in *segment from the RAFT_SEGMENT_HEADER bytes at "header".  It assumes, without checking,
 * that the segment's data follow them.
 */
extern void raft_segment_read_header(const char *header, RaftSegment *segment);

/*
 * Reads the segment at *offset in an entry's data, and advances *offset past it.  Returns false at
 * the end of the data.  Raises ERROR XX001 if the data end within the segment.
 */
extern bool raft_segment_next(const char *data, Size size, Size *offset, RaftSegment *segment);

/* Reads the first segment of this type in an entry's data, or returns false if there is none. */
extern bool raft_segment_find(const uint8 *data, Size size, RaftSegmentType type, RaftSegment *segment);

/*
 * Decodes a segment of type RAFT_SEGMENT_CHUNKS, which identifies the chunks that hold a
 * transaction's segments.  Raises ERROR XX001 if it has the wrong size.
 */
extern RaftChunkHead raft_segment_chunks(const RaftSegment *segment);

#endif							/* RAFT_WRITESET_SEGMENTS_H */
