/*-------------------------------------------------------------------------
 *
 * committed_xids.h
 *	  The table raft.committed_xids: which of the leaders' transaction ids have committed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLES_COMMITTED_XIDS_H
#define RAFT_TABLES_COMMITTED_XIDS_H

#include "server/tables/applied.h"

typedef enum RaftXidRecord
{
	RAFT_XID_NOT_RECORDED,
	RAFT_XID_COMMITTED,
	RAFT_XID_FORGOTTEN			/* newer ids have taken its place */
} RaftXidRecord;

/* Sorts an array of uint64, and returns the number of its elements. */
extern int	raft_sort_xids(const StringInfoData *ids);

/*
 * Records the ids in an array of uint64 as committed.  "recent" is the value of
 * raft.applied.recent_xids, or NULL; the caller must store the result there.
 */
extern bytea *raft_committed_xids_add(const bytea *recent, const StringInfoData *array);

/* Looks an id up.  "applied" must have been read with the same MVCC snapshot. */
extern RaftXidRecord raft_committed_xids_find(uint64 id, const RaftApplied *applied,
											  Snapshot snapshot);

#endif							/* RAFT_TABLES_COMMITTED_XIDS_H */
