/*-------------------------------------------------------------------------
 *
 * snapshot.h
 *	  Snapshots of a node's state: this node gets one from another member, or serves one.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_H
#define RAFT_SNAPSHOT_H

#include "raft_pg.h"

#include "server/group/group.h"

/* Version of a snapshot's data, and of the queries for it; see README.md. */
#define RAFT_SNAPSHOT_FORMAT	1

typedef struct RaftSnapshotRequest
{
	char		source[RAFT_MAX_NODE_NAME + 1]; /* "" = any member */
	char		conninfo[RAFT_MAX_CONNINFO + 1];	/* of the source; "" = as configured */
	RaftIndex	least;			/* it must contain at least the entries up to here */
	int			pid;			/* of the process that has made the request */
} RaftSnapshotRequest;

typedef enum RaftSnapshotPhase
{
	RAFT_SNAPSHOT_CONNECTING,
	RAFT_SNAPSHOT_WAITING,		/* waiting until the source has applied enough entries */
	RAFT_SNAPSHOT_DEFINING,		/* copying the rows of the catalogs */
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
	RaftIndex	index;			/* of the snapshot; 0 = not known yet */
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

/* A member that gets a snapshot from this node. */
typedef struct RaftServed
{
	int			pid;			/* backend that serves the snapshot; 0 = unused */
	char		reader[RAFT_MAX_NODE_NAME + 1];
	RaftIndex	index;			/* of the snapshot; 0 = not taken yet */
	TimestampTz since;
} RaftServed;

/* The number of snapshots that a node serves at a time. */
#define RAFT_MAX_SERVED		RAFT_MAX_MEMBERS

/* The last snapshot that was installed, which the log has to continue. */
typedef struct RaftGroupInstalled
{
	RaftIndex	index;			/* 0 = none since the server started */
	RaftTerm	term;			/* of that entry */
	uint64		clock;			/* likewise */
	RaftTerm	known_in;		/* current term of the source */
	RaftGroupConfig config;		/* active at that index */
} RaftGroupInstalled;

extern const RaftGroupPart raft_snapshots_part;

/* --- any process --- */

/*
 * Requests a snapshot of "source" (NULL: any member) that covers the entries up to "least".
 * conninfo, if not NULL, leads to a source that need not be in our configuration.  Returns the
 * request's number, or 0 if another is in progress.  Never waits for a lock, so the node worker may
 * call it at will.  After a failure, the next attempt is delayed.  The history gets the reason.
 */
extern uint64 raft_snapshot_request(RaftGroup *group, const char *source, const char *conninfo,
									RaftIndex least, const char *reason);

/* Has this request ended, successfully or not? */
extern bool raft_snapshot_is_finished(RaftGroup *group, uint64 request);

/* Waits until the node worker's request ends, whatever its result.  False if there is none. */
extern bool raft_snapshot_await_automatic(RaftGroup *group);

/* Returns the number of the last request of any process. */
extern uint64 raft_snapshot_last_request(RaftGroup *group);

/* Waits for the snapshot, and returns its index.  Raises an error if it fails or Raft stops. */
extern RaftIndex raft_snapshot_await(RaftGroup *group, uint64 request);

/* Ends the worker, because the snapshot is no longer needed. */
extern void raft_snapshot_cancel(RaftGroup *group, uint64 request);

/* Return the index of the last snapshot installed here (0 = none), and read the rest about it. */
extern RaftIndex raft_snapshot_installed_index(RaftGroup *group);
extern void raft_snapshot_get_installed(RaftGroup *group, RaftGroupInstalled *installed);

/*
 * Returns how many snapshots were installed since the group was started.  Unlike the index, this
 * changes with each one, even if two repairs follow each other in an idle group.
 */
extern uint64 raft_snapshot_count(RaftGroup *group);

extern void raft_snapshot_get_status(RaftGroup *group, RaftSnapshotStatus *status);

/* Raises ERROR 42501 if a member that connects as this role could take no snapshot here. */
extern void raft_snapshot_check_reader(Oid role);

/* Copies the RAFT_MAX_SERVED entries about members that get a snapshot from this node. */
extern void raft_snapshot_get_served(RaftGroup *group, RaftServed *served);

#endif							/* RAFT_SNAPSHOT_H */
