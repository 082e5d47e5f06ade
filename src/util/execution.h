/*-------------------------------------------------------------------------
 *
 * execution.h
 *	  Who is executing: which kind of process this is, and whether its writes are replicated.
 *
 * Our hooks run in every process of the server, but most of them have work only for a session whose
 * writes must go through the Raft log.  They ask the functions here, which are inline because some
 * hooks run for every row.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_EXECUTION_H
#define RAFT_EXECUTION_H

#include "miscadmin.h"

typedef enum RaftProcessKind
{
	/* a client's backend, or any other process that is not a worker of raft_pg */
	RAFT_PROCESS_SESSION,
	/* a background worker of raft_pg; what it writes is never proposed to the Raft log */
	RAFT_PROCESS_WORKER,
	/* a worker of raft_pg that executes log entries: an applier, or one of its index workers */
	RAFT_PROCESS_APPLIER
} RaftProcessKind;

typedef enum RaftWriteMode
{
	/* the default: a session's writes go through the log */
	RAFT_WRITES_REPLICATED,
	/* raft_pg.local_writes is on: what is written while it is stays on this node */
	RAFT_WRITES_LOCAL,

	/*
	 * The whole current transaction stays on this node, including what it has already written,
	 * whatever raft_pg.local_writes says.  This is for transactions that commit before the Raft
	 * log is in use, as while an existing database is being adopted.  See
	 * raft_force_local_writes().
	 */
	RAFT_WRITES_FORCED_LOCAL
} RaftWriteMode;

/* Which kind of process this is, and whether its writes are replicated. */
typedef struct RaftExecution
{
	RaftProcessKind process;	/* kind of this process; a worker of raft_pg sets it at its start */
	RaftWriteMode writes;		/* whether writes are replicated; settings.c keeps it up to date */
} RaftExecution;

extern RaftExecution raft_execution;

/*
 * Returns true if MyProcPort describes a client.  It is not enough to compare that with NULL: a background worker
 * may make up an empty Port, as those of pglogical do.
 */
static inline bool
raft_has_client(void)
{
	return MyProcPort != NULL && MyBackendType != B_BG_WORKER;
}

/* Returns true in each of raft_pg's background workers, including the appliers. */
static inline bool
raft_is_worker(void)
{
	return raft_execution.process != RAFT_PROCESS_SESSION;
}

/* Returns true in a process that executes entries of the log.  It cannot propose anything. */
static inline bool
raft_is_applier(void)
{
	return raft_execution.process == RAFT_PROCESS_APPLIER;
}

/*
 * Returns true if writes stay on this node, by raft_pg.local_writes or raft_force_local_writes().
 */
static inline bool
raft_writes_are_local(void)
{
	return raft_execution.writes != RAFT_WRITES_REPLICATED;
}

/* Returns true if the whole current transaction stays on this node. */
static inline bool
raft_writes_are_forced_local(void)
{
	return raft_execution.writes == RAFT_WRITES_FORCED_LOCAL;
}

/*
 * Returns true unless this process is a worker of raft_pg or its writes are local.  The caller must
 * still check whether the database is replicated at all.
 */
static inline bool
raft_is_replicating_session(void)
{
	return !raft_is_worker() && !raft_writes_are_local();
}

#endif							/* RAFT_EXECUTION_H */
