/*-------------------------------------------------------------------------
 *
 * progress.h
 *	  Publishes the progress of the snapshot worker.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_PROGRESS_H
#define RAFT_SNAPSHOT_PROGRESS_H

#include "replication/snapshot/snapshot.h"

/* Takes the newest request; false if there is none.  It is finished when the process ends. */
extern bool raft_progress_begin(RaftGroup *group, RaftSnapshotRequest *request);

extern void raft_progress_set_source(const char *name);
extern void raft_progress_set_phase(RaftSnapshotPhase phase);
extern void raft_progress_set_size(RaftIndex index, uint32 tables, uint64 bytes);

/* Count bytes received for the current table, and the complete table. */
extern void raft_progress_received(uint64 bytes);
extern void raft_progress_table_done(uint64 table_bytes);

/* Reports the end of the attempt.  error: NULL after a success. */
extern void raft_progress_end(const ErrorData *error);

#endif							/* RAFT_SNAPSHOT_PROGRESS_H */
