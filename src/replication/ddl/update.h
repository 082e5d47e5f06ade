/*-------------------------------------------------------------------------
 *
 * update.h
 *	  ALTER EXTENSION raft_pg UPDATE.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_UPDATE_H
#define RAFT_DDL_UPDATE_H

#include "raft_pg.h"

#include "util/utility_handler.h"

/*
 * Utility handler that raises ERROR 55000 for an update of raft_pg, unless this server's library
 * supports the new version, and all other members have the same library.
 */
extern void raft_update_utility(const RaftUtility *call);

/*
 * If the committing transaction has updated raft_pg, weakens its locks on our tables, and returns
 * their OIDs; otherwise returns NIL.  The caller must pass them to raft_update_lock() before
 * PostgreSQL commits.
 */
extern List *raft_update_weaken_locks(void);

/* Takes AccessExclusiveLock on the tables with these OIDs. */
extern void raft_update_lock(const List *tables);

#endif							/* RAFT_DDL_UPDATE_H */
