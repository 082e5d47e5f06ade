/*-------------------------------------------------------------------------
 *
 * workers.h
 *	  Entry points of the background workers, and what they have in common.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_WORKERS_H
#define RAFT_GROUP_WORKERS_H

#include "server/group/group.h"

#include "postmaster/bgworker.h"

/*
 * Called by the launcher for the group in slot n whenever it wakes up.  Returns when to call it
 * again at the latest; 0 = no deadline.
 */
typedef RaftTime (*RaftGroupWatch) (RaftGroup *group, int n);

/* Registers the launcher; called from _PG_init. */
extern void raft_launcher_register(RaftGroupWatch watch);

/*
 * Starts a worker of the group, with this number in bgw_extra.  Its start and exit set our latch.
 * Returns its handle in TopMemoryContext, or NULL if no background worker slot is free.
 */
extern BackgroundWorkerHandle *raft_worker_start(RaftGroup *group, RaftWorkerKind kind,
												 uint64 extra);

/* The same for any worker.  The database is the argument of its function. */
extern BackgroundWorkerHandle *raft_worker_launch(const char *type, const char *function,
												  const char *database_name, Oid database,
												  bool connects, const void *extra, Size extra_size);

/* Sets the launcher's latch. */
extern void raft_launcher_wake(void);

/*
 * Runs the body of a worker, connected to a database, or to none if it is InvalidOid.  When the
 * worker is asked to exit, it does so with this exit code.
 */
extern void raft_worker_run(Oid database, int exit_code, void (*body) (void *arg), void *arg);

/* The same with exit code 0, as that worker of the database's group.  Exits if none is wanted. */
extern void raft_group_worker_run(Oid database, RaftWorkerKind kind, void (*body) (void *group));

/*
 * Declares this process a part of the database's group: if it crashes, that counts towards the delay
 * before the group is restarted.  Replaces the handler of SIGQUIT.  raft_group_attach() calls this.
 */
extern void raft_crashloop_enter(Oid database);

/* Exits if SIGTERM has arrived; call it in main loops, and wherever an ERROR is caught. */
extern void raft_worker_end_if_asked(void);

/* Handles interrupts, reloads the settings, and reads invalidations, for which others may wait. */
extern void raft_handle_interrupts(void);

extern PGDLLEXPORT void raft_launcher_main(Datum arg);

/* The argument of these is the OID of the database. */
extern PGDLLEXPORT void raft_node_main(Datum arg);
extern PGDLLEXPORT void raft_flusher_main(Datum arg);
extern PGDLLEXPORT void raft_snapshot_main(Datum arg);	/* in replication/snapshot */
extern PGDLLEXPORT void raft_adopter_main(Datum arg);	/* in replication/adoption */
extern PGDLLEXPORT void raft_applier_main(Datum arg);	/* in replication/apply */
extern PGDLLEXPORT void raft_parallel_main(Datum arg);	/* likewise */
extern PGDLLEXPORT void raft_maintenance_main(Datum arg);	/* likewise */
extern PGDLLEXPORT void raft_starter_main(Datum arg);	/* in api */
extern PGDLLEXPORT void raft_notifier_main(Datum arg);	/* in session */

#endif							/* RAFT_GROUP_WORKERS_H */
