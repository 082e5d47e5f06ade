/*-------------------------------------------------------------------------
 *
 * indexes.h
 *	  The table raft.indexes: how to build an index, and whether this node still has to.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_INDEXES_H
#define RAFT_CATALOG_INDEXES_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "utils/snapshot.h"

typedef struct RaftIndexRow
{
	Oid			index;
	const char *search_path;	/* of the session that has created it */
	int			memory;			/* its maintenance_work_mem */
	const char *settings;		/* its others (replication/indexes/settings.h); NULL = unknown */
	bool		is_unbuilt;
	const char *error;			/* of the last attempt to build it; NULL = none */
} RaftIndexRow;

/* Returns false, and leaves the row as it is, if the index has none. */
extern bool raft_index_row_read(Oid index, RaftIndexRow *row);

/* The caller has a lock on the index's table that keeps others from doing the same. */
extern void raft_index_row_store(const RaftIndexRow *row);
extern void raft_index_row_delete(Oid index);

/* All rows (RaftIndexRow). */
extern List *raft_index_rows(Snapshot snapshot);

/* The OIDs in the rows with is_unbuilt.  Without an MVCC snapshot: the newest, from a cache. */
extern List *raft_index_rows_unbuilt(Snapshot snapshot);

#endif							/* RAFT_CATALOG_INDEXES_H */
