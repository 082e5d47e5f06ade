/*-------------------------------------------------------------------------
 *
 * shared.h
 *	  The part of a group's shared memory that tracks the requesting, sending and installing of
 *	  Raft snapshots.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_SHARED_H
#define RAFT_SNAPSHOT_SHARED_H

#include "replication/snapshot/snapshot.h"

/*
 * The shared-memory state of the Raft snapshots that a node requests, sends and has installed.
 * There is one of these for each group.
 */
struct RaftSnapshots
{
	slock_t		mutex;			/* protects the fields before "status" */
	uint64		requested;		/* number of the last request for a Raft snapshot */
	uint64		finished;		/* number of the last finished request; <= requested */
	RaftSnapshotRequest request;	/* arguments of the last request for a Raft snapshot */
	RaftServed	served[RAFT_MAX_SERVED];	/* snapshots that this node is sending */
	RaftPublished status;		/* the snapshot worker's progress, a RaftSnapshotStatus */
	RaftPublished installed;	/* last installed Raft snapshot, a RaftGroupInstalled */
	pg_atomic_uint64 installed_index;	/* RaftGroupInstalled.index of the last installed Raft
										 * snapshot, or 0; written after "installed" */
	pg_atomic_uint64 n_installed;	/* snapshots installed since the group was started */
	pg_atomic_uint64 blocks;	/* see raft_snapshot_blocks() */

	/* nonzero asks the applier to unlink the files that are listed in raft.deferred_unlinks */
	pg_atomic_uint32 files_due;
};

/* --- requests.c --- */

/*
 * Marks the snapshot request with this number as finished, successfully or not, and wakes the
 * processes that wait for it.
 */
extern void raft_snapshot_finish(RaftGroup *group, uint64 request);

#endif							/* RAFT_SNAPSHOT_SHARED_H */
