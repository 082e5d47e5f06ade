/*-------------------------------------------------------------------------
 *
 * old_rows.h
 *	  Deletes the oldest rows of a table, a few with each new one.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_OLD_ROWS_H
#define RAFT_OLD_ROWS_H

#include "access/xact.h"
#include "server/catalog/table.h"

/* One for each table, static, since it is used at the end of each transaction. */
typedef struct RaftOldRows
{
	const RaftTable *table;
	int			key;			/* a column with an index; newer rows have higher values */
	int			age;			/* the column that says which rows are old */

	/* All rows with lower keys were deleted: in the last transaction, and in the current one. */
	int64		committed_below;
	int64		deleted_below;
	bool		is_used;
	struct RaftOldRows *next_used;
} RaftOldRows;

/*
 * Deletes up to max rows whose age is at most "last", the first ones in the order of the index.
 * Leaves those that another transaction has locked for the next time.
 */
extern void raft_old_rows_delete(RaftOldRows *rows, Relation relation, Oid index, int64 last,
								 int max);

/* Call this when a snapshot may have replaced the table. */
extern void raft_old_rows_reset(RaftOldRows *rows);

/* For hooks.c. */
extern void raft_old_rows_xact_event(XactEvent event);

#endif							/* RAFT_OLD_ROWS_H */
