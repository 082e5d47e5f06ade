/*-------------------------------------------------------------------------
 *
 * index_rows.h
 *	  The table raft.indexes: how to build an index, and whether this node still has to.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLES_INDEX_ROWS_H
#define RAFT_TABLES_INDEX_ROWS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "utils/snapshot.h"

/* A row of raft.indexes. */
typedef struct RaftIndexRow
{
	Oid			index;
	const char *search_path;	/* search_path of the session that created the index */
	int			memory;			/* maintenance_work_mem of the session that created the index, in
								 * kB */
	const char *settings;		/* other settings of the session that created the index
								 * (replication/indexes/function_settings.h); NULL = unknown */

	/* the index is valid for the group, but this node has yet to build it */
	bool		is_unbuilt;
	const char *error;			/* why the last build of the index failed; NULL = none */
} RaftIndexRow;

/* Reads the row of an index.  Returns false, and leaves *row as it is, if the index has none. */
extern bool raft_index_row_read(Oid index, RaftIndexRow *row);

/*
 * These insert or update, and delete, an index's row in raft.indexes.  The caller must hold a lock
 * on the indexed table that prevents other processes from changing the same row concurrently.
 */
extern void raft_index_row_store(const RaftIndexRow *row);
extern void raft_index_row_delete(Oid index);

/* Returns a list of all rows of raft.indexes (RaftIndexRow) that the snapshot sees. */
extern List *raft_index_rows(Snapshot snapshot);

/*
 * Returns the OIDs of the unbuilt indexes as the MVCC snapshot sees them.  If "snapshot" is NULL,
 * returns the indexes that are unbuilt now, from a cache.
 */
extern List *raft_index_rows_unbuilt(Snapshot snapshot);

#endif							/* RAFT_TABLES_INDEX_ROWS_H */
