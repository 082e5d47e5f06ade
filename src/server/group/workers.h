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

/* Sets the launcher's latch. */
extern void raft_launcher_wake(void);

/* Makes the reconciler worker, if there is one, look at all databases again. Never fails. */
extern void raft_reconciler_wake(void);

/* Flags for raft_worker_run(). */
#define RAFT_RUN_RESTARTS			0x01	/* after SIGTERM, exit with code 1 instead of 0 */
#define RAFT_RUN_KEEP_SQL_SETTINGS	0x02	/* do not force raft_standard_sql_settings */

/*
 * Sets up signal handlers, connects to the database (to none for InvalidOid), and calls body(arg).
 * The database need not allow connections.  If the worker gets SIGTERM, it exits without a message.
 */
extern void raft_worker_run(Oid database, int flags, void (*body) (void *arg), void *arg);

/*
 * Attaches this process to the database's group as its worker of this kind, and calls body(group)
 * through raft_worker_run().  Exits at once if no such worker is wanted.
 */
extern void raft_group_worker_run(Oid database, RaftWorkerKind kind, void (*body) (void *group));

/*
 * Returns the group to which this worker is attached.  Unlike raft_my_group(), it does so while the
 * node is stopping too: the launcher frees the group only when all its workers have exited.
 */
extern RaftGroup *raft_worker_group(void);

/*
 * Marks this process as belonging to the database's group, so that its crash counts towards the
 * delay before the group is restarted.  Replaces the SIGQUIT handler.  raft_group_attach() calls
 * this for workers.
 */
extern void raft_crashloop_enter(Oid database);

/* Exits if SIGTERM has arrived; call it in main loops, and wherever an ERROR is caught. */
extern void raft_worker_end_if_asked(void);

/*
 * Returns true if a signal has left work for raft_worker_end_if_asked() or
 * raft_handle_interrupts().  Its handler has set the latch, but any wait since may have reset that.
 */
extern bool raft_worker_has_pending_signal(void);

/*
 * Returns true if the support functions of an operator class may have changed since this worker
 * started, as by ALTER EXTENSION UPDATE.  LookupOpclassInfo() never refreshes its cache, so a
 * worker that opens users' indexes should then exit.
 */
extern bool raft_worker_has_stale_caches(void);

/*
 * Handles interrupts, reloads the configuration after SIGHUP, and catches up with the queue of
 * invalidation messages, for which other processes may be waiting.  For the main loops of workers.
 */
extern void raft_handle_interrupts(void);

extern PGDLLEXPORT void raft_launcher_main(Datum arg);
extern PGDLLEXPORT void raft_disk_watcher_main(Datum arg);

/* The entry points of the other workers.  Their argument is the OID of the database. */
extern PGDLLEXPORT void raft_node_main(Datum arg);
extern PGDLLEXPORT void raft_flusher_main(Datum arg);
extern PGDLLEXPORT void raft_snapshot_main(Datum arg);	/* in replication/snapshot */
extern PGDLLEXPORT void raft_adopter_main(Datum arg);	/* in replication/adoption */
extern PGDLLEXPORT void raft_applier_main(Datum arg);	/* in replication/apply */
extern PGDLLEXPORT void raft_parallel_main(Datum arg);	/* in replication/apply */
extern PGDLLEXPORT void raft_maintenance_main(Datum arg);	/* in replication/maintenance */
extern PGDLLEXPORT void raft_starter_main(Datum arg);	/* in membership */
extern PGDLLEXPORT void raft_reconciler_main(Datum arg);	/* in membership */
extern PGDLLEXPORT void raft_dropper_main(Datum arg);	/* in membership */
extern PGDLLEXPORT void raft_notifier_main(Datum arg);	/* in session */

#endif							/* RAFT_GROUP_WORKERS_H */
