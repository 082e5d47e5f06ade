/*-------------------------------------------------------------------------
 *
 * progress.h
 *	  Publishes the snapshot worker's progress and result in shared memory, for the monitoring
 *	  views and for the process that asked for the Raft snapshot.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_PROGRESS_H
#define RAFT_SNAPSHOT_PROGRESS_H

#include "replication/snapshot/snapshot.h"

/*
 * Copies the pending request for a Raft snapshot into *request, and publishes in shared memory that
 * the snapshot worker has begun to work on it.  Returns false if no request is pending.  If it
 * returns true and the process exits without calling raft_progress_end(), the request is reported
 * as failed.
 */
extern bool raft_progress_begin(RaftGroup *group, RaftSnapshotRequest *request);

/*
 * These three functions update the snapshot worker's status in shared memory, for the views.  They
 * set the name of the source; the current phase; and the Raft snapshot's log index, with the number
 * of its tables and their total size in bytes.
 */
extern void raft_progress_set_source(const char *name);
extern void raft_progress_set_phase(RaftSnapshotPhase phase);
extern void raft_progress_set_size(RaftIndex index, uint32 tables, uint64 bytes);

/*
 * Adds bytes that have arrived from the source to the progress of the table being copied.  Does
 * nothing outside the phase RAFT_SNAPSHOT_COPYING.  Shared memory is updated about once per
 * megabyte.
 */
extern void raft_progress_received(uint64 bytes);

/* Publishes the value of raft_snapshot_blocks().  A signal handler may call this. */
extern void raft_progress_count_blocks(void);

/*
 * Publishes that the snapshot worker has copied one more table.  "size" is that table's size
 * on the source's disk, by which the progress in bytes advances.
 */
extern void raft_progress_table_done(uint64 size);

/* Adds the size of indexes on the source's disk to the total.  The next phase publishes it. */
extern void raft_progress_add_indexes(uint64 bytes);

/* In the phase RAFT_SNAPSHOT_INDEXING, advances the progress by the size of an index just built. */
extern void raft_progress_index_done(Oid oid);

/*
 * Publishes in shared memory that the snapshot worker has succeeded ("error" is NULL) or failed.
 * If "tries_again" is true, its request stays pending, so that the launcher starts another worker.
 * Otherwise marks the request as finished, and wakes the process that waits for it.
 */
extern void raft_progress_end(const ErrorData *error, bool tries_again);

#endif							/* RAFT_SNAPSHOT_PROGRESS_H */
