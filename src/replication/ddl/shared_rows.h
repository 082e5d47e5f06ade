/*-------------------------------------------------------------------------
 *
 * shared_rows.h
 *	  Finds the rows that the transaction has written in the catalogs of roles and databases.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_SHARED_ROWS_H
#define RAFT_DDL_SHARED_ROWS_H

#include "replication/roles/changes.h"

/* A point in the current transaction.  Zeroes stand for its beginning. */
typedef struct RaftSharedMark
{
	CommandId	command;		/* the first command after that point */
	int64		versions[RAFT_SHARED_CATALOGS]; /* how many row versions of each catalog the
												 * transaction had created or deleted by then; if
												 * too low, the search only takes longer */
} RaftSharedMark;

/* Calls CommandCounterIncrement(), and returns the current point in the transaction. */
extern RaftSharedMark raft_shared_rows_mark(void);

/*
 * Calls CommandCounterIncrement(), and returns the net effect on these catalogs of what the
 * transaction has done since the mark.  Allocates in the current memory context.
 */
extern RaftSharedRows *raft_shared_rows_find(const RaftSharedMark *mark);

#endif							/* RAFT_DDL_SHARED_ROWS_H */
