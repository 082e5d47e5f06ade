/*-------------------------------------------------------------------------
 *
 * primary_only.h
 *	  Lets the permanent background workers of other extensions ("primary-only workers") run only on the
 *	  leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PRIMARY_ONLY_H
#define RAFT_PRIMARY_ONLY_H

#include "raft_pg.h"

#include "access/xact.h"
#include "server/group/group.h"

/*
 * Request and initialize the shared memory that tracks other extensions' permanent background
 * workers.  Call them from shmem_request_hook and shmem_startup_hook; the caller of the second must
 * hold AddinShmemInitLock.
 */
extern void raft_primary_only_shmem_request(void);
extern void raft_primary_only_shmem_startup(void);

/*
 * Transaction callback that acts only in a permanent background worker of another extension, such
 * as pg_cron's scheduler, or of a subscription.  When the transaction of InitPostgres() commits, it
 * registers the worker in shared memory.  If the worker's database is replicated, it then waits
 * until this node is a leader that accepts writes.
 */
extern void raft_primary_only_xact_event(XactEvent event);

/*
 * Looks after the permanent background workers of other extensions.  Wakes those that are waiting
 * for their node to lead, and terminates those that must restart because the role of this group's
 * node has changed.  The launcher calls this for each group whenever it wakes up; n is the number
 * of the group's slot in shared memory.
 */
extern void raft_watch_primary_only_workers(RaftGroup *group, int n);

#endif							/* RAFT_PRIMARY_ONLY_H */
