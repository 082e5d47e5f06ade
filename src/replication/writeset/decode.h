/*-------------------------------------------------------------------------
 *
 * decode.h
 *	  Reads a write set.
 *
 * All functions raise ERROR XX001 if it is corrupted.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_DECODE_H
#define RAFT_WRITESET_DECODE_H

#include "raft_pg.h"

#include "replication/writeset/bytes.h"
#include "replication/writeset/values.h"
#include "utils/relcache.h"

typedef struct RaftDecodedColumn
{
	int			index;			/* in this node's tuple descriptor */
	bool		is_key;
	const RaftCodec *codec;
} RaftDecodedColumn;

/* The columns of a table, as another node has sent them. */
typedef struct RaftDecodedColumns
{
	int			n;
	RaftDecodedColumn *of;
	int			natts;
	char	   *bytes;			/* a copy of what they were read from */
	Size		size;
} RaftDecodedColumns;

typedef struct RaftDecoder
{
	const char *next;
	const char *end;
	bool		has_events;		/* its form is RAFT_WRITESET_EVENTS */
	const RaftDecodedColumns *columns;	/* of the current table */
} RaftDecoder;

typedef struct RaftDecodedTable
{
	bool		is_emptied;
	bool		is_frozen;
	Oid			oid;
	const char *settings;		/* of the writer; NULL = no index needs any */
} RaftDecodedTable;

pg_noreturn extern void raft_report_corrupted(const char *what);

extern void raft_decode_begin(RaftDecoder *decoder, const char *data, Size size);

/* Returns false at the end. */
extern bool raft_decode_table(RaftDecoder *decoder, RaftDecodedTable *table);

/* Raises ERROR 55R02 unless the local table has the same columns and types. */
extern RaftDecodedColumns *raft_decode_columns(RaftDecoder *decoder, Relation table);

/* Reuses an earlier result of that.  Returns false, and reads nothing, if the columns differ. */
extern bool raft_decode_same_columns(RaftDecoder *decoder, const RaftDecodedColumns *columns);

/*
 * Reads a row of the current table; false at its end.  A deleted row has only its key set.  The key
 * of an updated one is set, and unchanged.
 */
extern bool raft_decode_row(RaftDecoder *decoder, RaftRowOperation *operation, Datum *values,
							bool *nulls, bool *unchanged);

/* Does a row of the current table with this operation follow? */
extern bool raft_decode_is_next(const RaftDecoder *decoder, RaftRowOperation operation);

/* Call this after a table's last row: does the next segment have more? */
extern bool raft_decode_continuation(RaftDecoder *decoder);

#endif							/* RAFT_WRITESET_DECODE_H */
