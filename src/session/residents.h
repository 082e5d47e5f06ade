/*-------------------------------------------------------------------------
 *
 * residents.h
 *	  Background workers of other extensions work only on the leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_RESIDENTS_H
#define RAFT_RESIDENTS_H

#include "raft_pg.h"

#include "access/xact.h"
#include "server/group/group.h"

/* Called by the shared memory hooks, the second one with AddinShmemInitLock held. */
extern void raft_residents_shmem_request(void);
extern void raft_residents_shmem_startup(void);

/* Holds such a worker in the transaction that connects it to its database, until it may work. */
extern void raft_residents_xact_event(XactEvent event);

/* Called by the launcher for the n-th slot of a group, whenever it wakes up. */
extern void raft_watch_residents(RaftGroup *group, int n);

#endif							/* RAFT_RESIDENTS_H */
