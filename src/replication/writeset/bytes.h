/*-------------------------------------------------------------------------
 *
 * bytes.h
 *	  The format of a write set.
 *
 * Numbers in parentheses are sizes in bytes.  Integers are in network byte order, and strings end
 * with a zero byte.
 *
 *	  write set	RaftWriteSetForm (1), name of the database's encoding, tables, and
 *				optionally RAFT_TABLE_CONTINUED
 *	  table		table header, rows
 *	  header	optionally RAFT_TABLE_SETTINGS and the writer's settings (indexes/function_settings.h);
 *				RaftTableOperation (1), the table's OID (4), columns
 *	  columns	their number (2), each column
 *	  column	name, OID of its base type (4), whether it belongs to the key (1)
 *	  row		RaftRowOperation (1), and a value for each column; a deleted row has
 *				values only for the columns of the key; if the row changes a stored one, a
 *				checksum (4) of that one's other columns follows: see raft_value_checksum()
 *	  digest	follows the checksum of a replaced row that has RAFT_MARK_UNCHANGED for values of
 *				the key, since SQL version 1.1: the fields of their RaftKeyDigest (4, 4, 32)
 *	  value		see codec.h; or a RaftMark
 *
 * The key consists of the columns by which the receiver finds a row.  Either they are unique, or
 * they are all of the table's columns; in the latter case any equal row may be changed.
 *
 * A write set normally has the transaction's net effect.  Tables appear in the order in which they
 * were first written.  Within a table, deletions and updates precede insertions, and updates
 * change no column of a unique index, so applying the rows cannot violate a unique constraint.  If
 * a table's indexes depend on settings, and the writing session has changed these between two
 * rows, the table header is repeated.
 *
 * A row that keeps large values is the exception: a change of its unique columns is sent among the
 * updates, as a RAFT_ROW_REPLACED row and its successor.  It may collide until they are all applied.
 *
 * If a table has no unique index at all, a deleted row may be followed by its "successor": the new
 * version of that row, which omits the unchanged values and may be inserted at any time.
 *
 * With wal_level = logical, a write set instead has each change (an "event", see events.c) in the
 * leader's order, and a table header is repeated as often as needed.  Single tables may still be
 * sent as their net effect.  An event that updates a row is sent as a RAFT_ROW_REPLACED row and
 * its successor.  TRUNCATE is reported to logical decoding by a separate segment.
 *
 * A large write set is split into several segments, each of which has the format above.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_BYTES_H
#define RAFT_WRITESET_BYTES_H

#include "raft_pg.h"

#include "catalog/pg_attribute.h"
#include "lib/stringinfo.h"
#include "utils/builtins.h"

/* The first byte of a write set, which says how the transaction's changes are represented. */
typedef enum RaftWriteSetForm
{
	RAFT_WRITESET_NET = 1,		/* only the net effect on each table */

	/* Each change, in the leader's order; single tables may still be sent as their net effect. */
	RAFT_WRITESET_EVENTS = 'e'
} RaftWriteSetForm;

/*
 * The number of sequential scans of a table that a follower accepts in order to apply a
 * transaction's changes in their original order, when no index finds the rows.  Beyond that, the
 * follower builds the table's unbuilt unique indexes, and lets consecutive deletions share one
 * scan.  If the scans would read too many pages, the leader sends the table's net effect instead;
 * see raft_events_are_repeatable().
 */
#define RAFT_EVENT_SCANS	16

/* The bytes that begin a table header, or end a segment. */
typedef enum RaftTableOperation
{
	RAFT_TABLE = 'T',			/* apply the following rows to the table */

	/*
	 * A string follows with the writing session's values of the settings on which the table's
	 * indexes depend.  The rest of the table header comes after that string.
	 */
	RAFT_TABLE_SETTINGS = 'P',

	RAFT_TABLE_EMPTIED = 'E',	/* empty the table, then apply the rows */
	RAFT_TABLE_REWRITTEN = 'F', /* empty the table, then insert the rows frozen */

	/* Last byte of a segment: the next segment begins with more rows of the same table. */
	RAFT_TABLE_CONTINUED = '+'
} RaftTableOperation;

/* The first byte of a row, which says what the receiver does with the row. */
typedef enum RaftRowOperation
{
	RAFT_ROW_DELETED = 'D',		/* delete the row with this key */

	/* The new version of the preceding deleted or replaced row, without the unchanged values. */
	RAFT_ROW_SUCCESSOR = 'S',

	/* Update the row with this key.  The new values are in the next row, a RAFT_ROW_SUCCESSOR. */
	RAFT_ROW_REPLACED = 'R',

	/* Insert the row, but hide it from logical decoding, like the rows of a table rewrite. */
	RAFT_ROW_COPIED = 'C',

	/* Find the row by its key columns, and update its non-key columns. */
	RAFT_ROW_UPDATED = 'U',
	RAFT_ROW_INSERTED = 'I'		/* insert the row */
} RaftRowOperation;

/*
 * Returns true if a row with this operation may have RAFT_MARK_UNCHANGED in place of a column's
 * value.  is_key says whether the column belongs to the key by which the receiver finds rows.
 */
static inline bool
raft_may_omit(RaftRowOperation operation, bool is_key)
{
	return operation == RAFT_ROW_SUCCESSOR || (operation == RAFT_ROW_UPDATED && !is_key);
}

/*
 * Returns true if an encoded row with this operation contains anything (a value or a RaftMark) for
 * a column.  is_key says whether the column belongs to the key by which the receiver finds rows.
 * RAFT_ROW_DELETED and RAFT_ROW_REPLACED contain only the key's columns.
 */
static inline bool
raft_has_value(RaftRowOperation operation, bool is_key)
{
	return is_key || (operation != RAFT_ROW_DELETED && operation != RAFT_ROW_REPLACED);
}

/* Returns true if a row with this operation changes a stored row, and so ends with a checksum. */
#define raft_has_checksum(operation) \
	((operation) == RAFT_ROW_UPDATED || (operation) == RAFT_ROW_DELETED || (operation) == RAFT_ROW_REPLACED)

/*
 * Returns true if a column is sent to other nodes, as all but dropped and virtual columns are.
 * That includes stored generated columns, since another version of PostgreSQL might compute other
 * values.
 */
static inline bool
raft_column_is_sent(Form_pg_attribute column)
{
	return !column->attisdropped && !raft_is_virtual(column);
}

/*
 * Appends a string and its terminating zero byte.  Unlike pq_sendstring(), this converts no
 * encoding.
 */
static inline void
raft_send_string(StringInfo out, const char *string)
{
	appendBinaryStringInfo(out, string, (int) strlen(string) + 1);
}

#endif							/* RAFT_WRITESET_BYTES_H */
