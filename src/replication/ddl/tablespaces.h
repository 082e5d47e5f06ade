/*-------------------------------------------------------------------------
 *
 * tablespaces.h
 *	  Keeps the tablespaces of the members alike, although each server creates its own.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_TABLESPACES_H
#define RAFT_DDL_TABLESPACES_H

#include "raft_pg.h"

#include "replication/catalog/changes.h"
#include "server/group/group.h"
#include "util/utility_handler.h"

/* Raises ERROR 55000 if another member of the group answers that it has no such tablespace. */
extern void raft_tablespace_require(RaftGroup *group, const char *name);

/* Calls raft_tablespace_require() for each tablespace that these changes are the first to use. */
extern void raft_tablespaces_require(const RaftChanges *changes);

/*
 * Executes any utility statement.  A new tablespace gets the owner and privileges that it has on
 * the other members; if "sets_owner" is true, the statement's OWNER clause then changes that owner.
 * Raises an ERROR if the statement would rename or drop a tablespace that a group needs.
 */
extern void raft_tablespaces_execute(const RaftUtility *call, bool sets_owner);

#endif							/* RAFT_DDL_TABLESPACES_H */
