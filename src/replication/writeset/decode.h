/*-------------------------------------------------------------------------
 *
 * decode.h
 *	  Reads the bytes that encode.c has written.
 *
 * All functions raise ERROR XX001 if the bytes are damaged.  Functions of the columns' types can raise
 * other errors.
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
	int			place;			/* in a row of this node */
	bool		is_key;
	RaftReceiver receiver;
} RaftDecodedColumn;

/* The columns of a table, as another node has sent them. */
typedef struct RaftDecodedColumns
{
	int			n;
	RaftDecodedColumn *of;
	int			n_places;
	int			encoding;
	char	   *bytes;			/* a copy of what they were read from */
	Size		size;
} RaftDecodedColumns;

typedef struct RaftDecoder
{
	const char *next;
	const char *end;
	int			encoding;
	const RaftDecodedColumns *columns;	/* of the current table */
	bool		in_binary;		/* a function of a type is reading binary data */
} RaftDecoder;

typedef struct RaftDecodedTable
{
	bool		is_emptied;
	const char *schema;
	const char *name;
} RaftDecodedTable;

pg_noreturn extern void raft_refuse_damage(const char *what);

extern void raft_decode_begin(RaftDecoder *decoder, const char *data, Size size);

/* Returns false at the end. */
extern bool raft_decode_table(RaftDecoder *decoder, RaftDecodedTable *table);

/* Raises ERROR 55R02 unless this node's table has the same columns with the same types and the same key. */
extern RaftDecodedColumns *raft_decode_columns(RaftDecoder *decoder, const RaftDecodedTable *decoded, Relation table);

/* Instead of that, with what it has returned for this table before.  Returns false, and reads nothing, if these are others. */
extern bool raft_decode_same_columns(RaftDecoder *decoder, const RaftDecodedColumns *columns);

/*
 * Reads a row of the current table.  Returns false if there are no more.  Of a deleted row, only the columns of
 * the key are set; the others are null.
 */
extern bool raft_decode_row(RaftDecoder *decoder, RaftRowOperation *operation, Datum *values, bool *nulls, bool *unchanged);

#endif							/* RAFT_WRITESET_DECODE_H */
