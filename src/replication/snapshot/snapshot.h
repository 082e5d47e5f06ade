/*-------------------------------------------------------------------------
 *
 * snapshot.h
 *	  Copies of a node's state: this node gets one from another member, or provides
 *	  one to it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_H
#define RAFT_SNAPSHOT_H

#include "raft_pg.h"

#include "commands/sequence.h"
#include "server/group/group.h"
#include "utils/relcache.h"

/* Version of the data that is copied, and of the queries for it; see README.md. */
#define RAFT_SNAPSHOT_FORMAT	1

/* A request for a copy. */
typedef struct RaftSnapshotRequest
{
	char		source[RAFT_MAX_NODE_NAME + 1]; /* "" = any member */
	char		conninfo[RAFT_MAX_CONNINFO + 1];	/* of the source; "" = as in the configuration */
	RaftIndex	least;			/* the copy must contain the entries up to here, and may contain more */
} RaftSnapshotRequest;

typedef enum RaftSnapshotPhase
{
	RAFT_SNAPSHOT_CONNECTING,
	RAFT_SNAPSHOT_WAITING,		/* waiting until the source has applied enough entries */
	RAFT_SNAPSHOT_DEFINING,		/* creating tables that are missing here */
	RAFT_SNAPSHOT_COPYING,
	RAFT_SNAPSHOT_INDEXING,
	RAFT_SNAPSHOT_INSTALLING	/* waiting for readers, then committing */
} RaftSnapshotPhase;
extern const char *raft_snapshot_phase_name(RaftSnapshotPhase phase);

/* An error, truncated to these sizes. */
typedef struct RaftSnapshotError
{
	int			sqlstate;		/* 0 = none */
	char		message[256];
	char		detail[512];
	char		hint[256];
} RaftSnapshotError;

/* The status that the snapshot worker publishes. */
typedef struct RaftSnapshotStatus
{
	Oid			database;		/* database of the group */
	uint64		attempt;		/* number of the current or last request */
	bool		is_running;
	int			pid;
	char		source[RAFT_MAX_NODE_NAME + 1];
	RaftSnapshotPhase phase;
	RaftIndex	index;			/* of the copy; 0 = not known yet */
	uint32		tables;
	uint32		tables_done;
	uint64		bytes;			/* size of the tables on the source's disk */
	uint64		bytes_done;
	TimestampTz started;
	TimestampTz copying;		/* when the first rows were copied; 0 = not yet */

	uint64		failed;			/* number of failed attempts since the last success */
	TimestampTz failed_at;		/* time of the last failure */
	RaftSnapshotError error;	/* of the last failure; sqlstate 0 after a success */
} RaftSnapshotStatus;

/* A member that gets a copy from this node. */
typedef struct RaftServed
{
	int			pid;			/* backend that provides the copy; 0 = unused */
	char		reader[RAFT_MAX_NODE_NAME + 1];
	RaftIndex	index;			/* of the copy; 0 = not taken yet */
	TimestampTz since;
} RaftServed;

/* --- set-up, for raft_pg.c --- */

extern Size raft_snapshots_shmem_size(void);
extern void raft_snapshots_shmem_init(void *memory);

/* --- any process --- */

/*
 * Requests a copy from this node (NULL: any member) that contains the effects of all entries
 * up to least.  conninfo leads to a source that need not be in our configuration; else it is NULL.  Returns the number of the request, or 0 if another one is in progress.
 * This takes no lock for which it might have to wait, so the node worker may call it as
 * often as it likes.  After a failure, the next attempt is delayed.
 */
extern uint64 raft_snapshot_request(RaftGroup *group, const char *source, const char *conninfo, RaftIndex least);

/* Is a request waiting, or being served? */
extern bool raft_snapshot_is_requested(RaftGroup *group);

/* Waits for the end of a request of the node worker, whatever its result.  False if there is none. */
extern bool raft_snapshot_await_automatic(RaftGroup *group);

/* Returns the number of the last request of any process. */
extern uint64 raft_snapshot_last_request(RaftGroup *group);

/*
 * Waits until the request is finished.  Raises an error if it fails or the group stops.
 * Returns the copy's index.
 */
extern RaftIndex raft_snapshot_await(RaftGroup *group, uint64 request);

/* Ends the worker, because the copy is no longer needed. */
extern void raft_snapshot_cancel(RaftGroup *group, uint64 request);

extern void raft_snapshot_get_status(RaftGroup *group, RaftSnapshotStatus *status);

/* Copies the RAFT_MAX_MEMBERS entries about members that get a copy from this node. */
extern void raft_snapshot_get_served(RaftGroup *group, RaftServed *served);

/* Reads the position of a sequence. */
extern void raft_sequence_read(Relation sequence, FormData_pg_sequence_data *value);

#endif							/* RAFT_SNAPSHOT_H */
