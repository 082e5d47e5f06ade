/*-------------------------------------------------------------------------
 *
 * old_rows.h
 *	  Deletes the oldest rows of raft.failures and raft.requests, a few with each new row.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_OLD_ROWS_H
#define RAFT_OLD_ROWS_H

#include "access/xact.h"
#include "server/tables/table.h"

/*
 * Remembers how far the old rows of one table have been deleted.  Variables of this type must be
 * static, because a transaction callback accesses them.
 */
typedef struct RaftOldRows
{
	const RaftTable *table;
	int			key;			/* number (from 0) of an indexed bigint column that is higher in
								 * newer rows */
	int			age;			/* number (from 0) of the bigint column that decides whether a row
								 * is old */

	/*
	 * All rows whose key column is below this value have been deleted: committed_below as of this
	 * process's last commit, deleted_below including the current transaction.
	 */
	int64		committed_below;
	int64		deleted_below;

	/*
	 * whether this struct is in the list that raft_old_rows_xact_event() walks, and its successor
	 * in that list
	 */
	bool		is_used;
	struct RaftOldRows *next_used;
} RaftOldRows;

/*
 * Deletes up to "max" rows in the order of "index", the index on column rows->key, and stops at the
 * first row whose column rows->age exceeds "last".  Rows that another transaction has locked are
 * left for the next call.
 */
extern void raft_old_rows_delete(RaftOldRows *rows, Relation relation, Oid index, int64 last,
								 int max);

/*
 * Resets the position up to which rows are known to be deleted, so that the next deletion searches from the
 * beginning of the index.  Call this when a Raft snapshot may have replaced the table.
 */
extern void raft_old_rows_reset(RaftOldRows *rows);

/*
 * Transaction callback: for each table, keeps the position up to which old rows are deleted at
 * commit, and sets it back at abort, when the rows reappear.
 */
extern void raft_old_rows_xact_event(XactEvent event);

#endif							/* RAFT_OLD_ROWS_H */
