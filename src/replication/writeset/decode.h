/*-------------------------------------------------------------------------
 *
 * decode.h
 *	  Parses a write set, whose format is described in bytes.h.
 *
 * The functions that consume input raise ERROR XX001 if they find it malformed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_DECODE_H
#define RAFT_WRITESET_DECODE_H

#include "raft_pg.h"

#include "replication/writeset/bytes.h"
#include "replication/writeset/key_digest.h"
#include "utils/relcache.h"

/* A column that the sender has described, matched with a column of the local table. */
typedef struct RaftDecodedColumn
{
	int			index;			/* position in this node's tuple descriptor, from 0 */
	bool		is_key;			/* is used to find the rows to update or delete */
	const RaftCodec *codec;		/* reads the column's values */
} RaftDecodedColumn;

/* The columns of a table, as another node has sent them. */
typedef struct RaftDecodedColumns
{
	int			n;				/* number of columns that were sent */
	RaftDecodedColumn *of;		/* array of these columns, in the sender's order */
	int			natts;			/* number of attributes in this node's tuple descriptor */

	/* A copy of the encoded description of the columns, for raft_decode_same_columns(). */
	char	   *bytes;

	Size		size;			/* length of "bytes" */
} RaftDecodedColumns;

/* The state of reading one segment of a write set. */
typedef struct RaftDecoder
{
	const char *next;			/* the next byte to read */
	const char *end;			/* the end of the input */
	bool		has_events;		/* the write set's form is RAFT_WRITESET_EVENTS */
	const RaftDecodedColumns *columns;	/* the columns of the current table */
	uint32		checksum;		/* checksum of the last row that had one (raft_has_checksum()) */
	bool		has_digest;		/* the last row has omitted values of its key */
	RaftKeyDigest digest;		/* of those values */
} RaftDecoder;

/* A table header, without its columns. */
typedef struct RaftDecodedTable
{
	bool		is_emptied;		/* the table must be emptied before the rows are applied */
	bool		is_frozen;		/* the rows must be inserted frozen */
	Oid			oid;

	/*
	 * The values that the leader's session had, when it wrote the rows, for the settings on which
	 * the table's indexes depend; NULL if no index depends on any.
	 */
	const char *settings;
} RaftDecodedTable;

/* Raises ERROR XX001, "write set is corrupted", with the detail "Found <what>." */
pg_noreturn extern void raft_report_corrupted(const char *what);

/*
 * Initializes a decoder for the data of one segment, and reads whether they hold events or a net
 * effect.  Raises ERROR XX001 if they hold neither, or if their character encoding is not this
 * database's.
 */
extern void raft_decode_begin(RaftDecoder *decoder, const char *data, Size size);

/*
 * Reads a table header up to its columns, which the caller must read next.  Returns false at the
 * end of the segment.
 */
extern bool raft_decode_table(RaftDecoder *decoder, RaftDecodedTable *table);

/*
 * Reads the columns of a table header, and makes them the decoder's current columns.  The result
 * is palloc'd.  Raises ERROR 55R02 unless the local table has the same columns and types.
 */
extern RaftDecodedColumns *raft_decode_columns(RaftDecoder *decoder, Relation table);

/*
 * Avoids decoding the same list of columns twice.  "columns" is an earlier result of raft_decode_columns().  If
 * the table header has exactly the same bytes, we skip these bytes, make "columns" the decoder's current
 * columns, and return true.  Otherwise returns false, and reads nothing.
 */
extern bool raft_decode_same_columns(RaftDecoder *decoder, const RaftDecodedColumns *columns);

/* Returns true if the current table has another row in this segment.  Consumes nothing. */
extern bool raft_decode_has_row(const RaftDecoder *decoder);

/*
 * Reads the next row of the current table: sets *operation, and fills three arrays that are
 * indexed like the local tuple descriptor.  Returns false if the table has no more rows in this
 * segment.
 *
 * A column for which no value was sent is set to null; a deleted or replaced row has values only
 * in the key columns by which it is found.  unchanged[] is true for the columns in which an update
 * keeps the stored value.  That includes the key columns of a RAFT_ROW_UPDATED, although these
 * have values.  In a replaced row, it marks the values that are left to the decoder's digest.
 */
extern bool raft_decode_row(RaftDecoder *decoder, RaftRowOperation *operation, Datum *values,
							bool *nulls, bool *unchanged);

/* Returns true if the unread input begins with a row that has this operation.  Consumes nothing. */
extern bool raft_decode_is_next(const RaftDecoder *decoder, RaftRowOperation operation);

/*
 * Returns true, and consumes RAFT_TABLE_CONTINUED, if the current table's rows continue in the
 * next segment.  Call this after the table's last row.
 */
extern bool raft_decode_continuation(RaftDecoder *decoder);

#endif							/* RAFT_WRITESET_DECODE_H */
