/*-------------------------------------------------------------------------
 *
 * snapshot.h
 *	  Snapshots of a node's state: how to request one from another member, and how to observe it.
 *
 * In this folder a "snapshot" is a Raft snapshot: the whole replicated state of a node at one
 * index of the log.  PostgreSQL's snapshots are called MVCC snapshots.  The "source" is the member
 * whose state is copied.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_H
#define RAFT_SNAPSHOT_H

#include "raft_pg.h"

#include "server/group/status.h"

/*
 * The version of the protocol by which snapshots are sent: the SQL functions that the snapshot
 * worker calls on the source, and the data that they return.  See README.md.
 */
#define RAFT_SNAPSHOT_FORMAT	1

/* What raft_snapshot_request() passes to the snapshot worker. */
typedef struct RaftSnapshotRequest
{
	char		source[RAFT_MAX_NODE_NAME + 1]; /* the source's name; "" = any member */

	/* how to connect to the source; "" = look it up in the group's configuration */
	char		conninfo[RAFT_MAX_CONNINFO + 1];

	/*
	 * The snapshot must include the entries up to this index.  The node worker never passes 0, and
	 * raft_repair() always does, so 0 also identifies a request of raft_repair().
	 */
	RaftIndex	least;
	int			pid;			/* PID of the process that asked for the Raft snapshot */
} RaftSnapshotRequest;

/* What the snapshot worker is doing, as the monitoring views show it. */
typedef enum RaftSnapshotPhase
{
	RAFT_SNAPSHOT_CONNECTING,	/* connecting to the source */
	RAFT_SNAPSHOT_ADVANCING,	/* using up transaction ids, to catch up with the source's */
	RAFT_SNAPSHOT_WAITING,		/* waiting for local locks, and until the source has applied the
								 * entries that the Raft snapshot must include */
	RAFT_SNAPSHOT_DEFINING,		/* copying the rows of the catalogs */
	RAFT_SNAPSHOT_COPYING,		/* copying the rows of the tables */
	RAFT_SNAPSHOT_INDEXING,		/* building indexes */
	RAFT_SNAPSHOT_INSTALLING	/* storing the Raft snapshot's log index, waiting for readers of
								 * the old tables, and committing */
} RaftSnapshotPhase;

/* Returns the text by which the monitoring views show a phase of the snapshot worker. */
extern const char *raft_snapshot_phase_name(RaftSnapshotPhase phase);

/*
 * The error with which the snapshot worker has failed, kept in shared memory.  Texts that do not
 * fit into the arrays are truncated.
 */
typedef struct RaftSnapshotError
{
	int			sqlstate;		/* as in ErrorData.sqlerrcode; 0 = there was no error */
	char		message[256];
	char		detail[512];
	char		hint[256];
} RaftSnapshotError;

/*
 * The progress of the current or last attempt to install a snapshot, as the snapshot worker
 * publishes it in shared memory.
 */
typedef struct RaftSnapshotStatus
{
	Oid			database;		/* database of the group */
	uint64		attempt;		/* number of the snapshot request that this describes */
	RaftIndex	least;			/* RaftSnapshotRequest.least of that request */
	int			sources_tried;	/* earlier attempts for that request, each with another source */
	bool		is_running;
	int			pid;
	char		source[RAFT_MAX_NODE_NAME + 1];
	RaftSnapshotPhase phase;
	RaftIndex	index;			/* last log entry in the snapshot; 0 = not known yet */
	uint32		tables;			/* number of tables to copy */
	uint32		tables_done;
	uint64		bytes;			/* size of the tables and indexes on the source's disk */
	uint64		bytes_done;		/* the part of "bytes" that has been copied or built */
	TimestampTz started;
	TimestampTz copying;		/* when the copying of tables began; 0 = not yet */

	uint64		failed;			/* snapshot workers that failed since the last success */
	TimestampTz failed_at;		/* when a snapshot worker last failed */
	RaftSnapshotError error;	/* why the last request has failed; all zeroes after a success */
} RaftSnapshotStatus;

/* Describes a snapshot that this node, as the source, is sending to another member. */
typedef struct RaftServed
{
	int			pid;			/* backend that serves the snapshot; 0 = unused */
	char		reader[RAFT_MAX_NODE_NAME + 1]; /* name of the receiving node */
	RaftIndex	index;			/* last log entry in the snapshot; 0 = not known yet */
	TimestampTz since;			/* when the receiver asked for the snapshot */
} RaftServed;

/* The maximum number of snapshots that a node sends at the same time. */
#define RAFT_MAX_SERVED		RAFT_MAX_MEMBERS

/*
 * Describes the last snapshot that was installed on this node.  The node worker reads this to make
 * its log continue after the snapshot.
 */
typedef struct RaftGroupInstalled
{
	RaftIndex	index;			/* entry after which the log continues; 0 = no snapshot */
	RaftTerm	term;			/* term of the entry at "index" */
	uint64		clock;			/* group's running time at entry "index", in microseconds */
	RaftTerm	known_in;		/* a term in which the source knew "index" to be committed */
	RaftGroupConfig config;		/* the configuration that is in effect at "index" */
} RaftGroupInstalled;

/*
 * The callbacks that size, initialize and reset the struct RaftSnapshots (shared.h), which is a
 * part of each group's shared memory.
 */
extern const RaftGroupPart raft_snapshots_part;

/* --- functions that any process may call --- */

/*
 * Returns how many blocks the current or last snapshot worker has accessed.  Unlike the bytes in its status,
 * that also grows while it stores catalog rows, and within the build of an index.
 */
extern uint64 raft_snapshot_blocks(RaftGroup *group);

/* Returns the other member that has this name.  Raises ERROR 42704 if there is none. */
extern const RaftGroupMember *raft_snapshot_find_source(RaftGroup *group, const char *name);

/*
 * Asks the launcher to start the snapshot worker, which will install a snapshot that includes the
 * entries up to index "least".  Returns the number of the request, or 0 if another request is still
 * in progress.
 *
 * "source" names the member to copy; NULL lets the worker choose.  If "conninfo" is not NULL, the
 * worker connects with that string, so the source need not be in this node's configuration.  If
 * that source fails, the other members are tried, unless only "source" is given.  "reason" is
 * recorded in the group's history of events.
 *
 * Never waits for a lock, so the node worker, which must not block, may call it.  If the previous
 * snapshot worker has failed, the launcher waits a while before it starts the next.
 */
extern uint64 raft_snapshot_request(RaftGroup *group, const char *source, const char *conninfo,
									RaftIndex least, const char *reason);

/*
 * Returns true if the request for a Raft snapshot with this number has ended, successfully or not.
 */
extern bool raft_snapshot_is_finished(RaftGroup *group, uint64 request);

/*
 * If the last request for a Raft snapshot was made by the node worker rather than by raft_repair(),
 * waits until that request has ended, successfully or not, and returns true.  Otherwise returns
 * false at once.  Raises an error if Raft stops or fails during the wait, or if the snapshot worker
 * does not start.
 */
extern bool raft_snapshot_await_automatic(RaftGroup *group);

/*
 * Returns the number of the most recent request for a Raft snapshot, whichever process made it, or
 * 0 if there has been none.
 */
extern uint64 raft_snapshot_last_request(RaftGroup *group);

/*
 * Waits until the request for a Raft snapshot with this number has ended, and returns the log
 * index of the installed snapshot.  Raises the snapshot worker's error if it failed, and an error
 * if Raft stops or fails, or if the worker has not started after 90 seconds.
 */
extern RaftIndex raft_snapshot_await(RaftGroup *group, uint64 request);

/*
 * Marks a snapshot request that is no longer needed as finished, and asks for the snapshot worker
 * to be terminated, without waiting for that.  Does nothing if the request has ended already.
 */
extern void raft_snapshot_cancel(RaftGroup *group, uint64 request);

/*
 * Returns RaftGroupInstalled.index of the last snapshot that was installed on this node, or 0 if
 * there was none since the group was started.  Cheap enough to be polled.
 */
extern RaftIndex raft_snapshot_installed_index(RaftGroup *group);

/*
 * Copies the description of the last Raft snapshot that was installed on this node from shared
 * memory into *installed.  Its index is 0 if there was none since the group was started.
 */
extern void raft_snapshot_get_installed(RaftGroup *group, RaftGroupInstalled *installed);

/*
 * Returns how many snapshots were installed since the group was started.  Unlike
 * raft_snapshot_installed_index(), the count changes with each snapshot, even if raft_repair()
 * installs two at the same log index.
 */
extern uint64 raft_snapshot_count(RaftGroup *group);

/* Describes the failure of a Raft snapshot for raft_state(), with its detail and hint. */
extern char *raft_snapshot_error_text(const RaftSnapshotError *error);

/* Copies the status that the snapshot worker has last published into *status. */
extern void raft_snapshot_get_status(RaftGroup *group, RaftSnapshotStatus *status);

/* Returns the microseconds that a running snapshot still needs at its speed so far, or -1 if that is unknown. */
extern int64 raft_snapshot_time_left(const RaftSnapshotStatus *status);

/*
 * Raises ERROR 42501 unless the role may take a snapshot of this node: it must be a superuser, or
 * have REPLICATION, BYPASSRLS and the privileges of pg_read_all_data.
 */
extern void raft_snapshot_check_reader(Oid role);

/*
 * Lists the snapshots that this node is sending to other members.  "served" must have room for
 * RAFT_MAX_SERVED elements; unused ones get a pid of 0.
 */
extern void raft_snapshot_get_served(RaftGroup *group, RaftServed *served);

#endif							/* RAFT_SNAPSHOT_H */
