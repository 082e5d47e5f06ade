/*-------------------------------------------------------------------------
 *
 * launcher.h
 *	  Registers the launcher, and starts background workers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INSTANCE_LAUNCHER_H
#define RAFT_INSTANCE_LAUNCHER_H

#include "server/group/workers.h"

/*
 * A function that the launcher calls whenever it wakes up.  It returns the time by which it wants to be
 * called again; 0 = no deadline.
 */
typedef RaftTime (*RaftGroupWatch) (void);

/*
 * Registers the launcher and the disk watcher as background workers.  Called from _PG_init().  The
 * launcher will call "watch" whenever it wakes up.
 */
extern void raft_launcher_register(RaftGroupWatch watch);

/*
 * Starts a worker of the group, with "extra" in bgw_extra.  The postmaster sets our latch when the
 * worker starts and exits.  Returns its handle in TopMemoryContext, or NULL if no background worker
 * slot is free.
 */
extern BackgroundWorkerHandle *raft_worker_start(RaftGroup *group, RaftWorkerKind kind,
												 uint64 extra);

/*
 * Like raft_worker_start(), for a worker of any type.  "function" is its entry point, which gets
 * "database" as its argument.  "connects" says that the worker needs a database connection.
 */
extern BackgroundWorkerHandle *raft_worker_launch(const char *type, const char *function,
												  const char *database_name, Oid database,
												  bool connects, const void *extra, Size extra_size);

/* --- starter_schedule.c --- */

/*
 * Launches a starter worker for a database, or with InvalidOid one that creates a database of this name.  Returns
 * NULL if no worker slot is free.
 */
extern BackgroundWorkerHandle *raft_starter_launch(const char *name, Oid database);

/* Makes the launcher run the starter workers again, as it does after a reload. */
extern void raft_starter_request(void);

/* Returns true if raft_pg.node, raft_pg.members and raft_pg.databases are all set, so that starter workers run. */
extern bool raft_starter_is_configured(void);

/*
 * For the launcher: launches the next starter worker if one is due.  Returns the time at which to call this again,
 * or 0 if there is no deadline.
 */
extern RaftTime raft_starter_manage(void);

#endif							/* RAFT_INSTANCE_LAUNCHER_H */
