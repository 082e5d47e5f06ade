/*-------------------------------------------------------------------------
 *
 * missing.h
 *	  Creates what a snapshot needs and this node lacks, as on the source.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_MISSING_H
#define RAFT_SNAPSHOT_MISSING_H

#include "raft_pg.h"
#include "server/group/group.h"
#include "nodes/pg_list.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/grants.h"

/*
 * Gets the definitions of the items that must be created here.  A database that is replicated or
 * empty gets those of all objects.
 */
extern void raft_missing_read(const RaftGroupMember *source, List *items,
							  RaftDefinitions *definitions);

/* Executes the definitions that precede the rows. */
extern void raft_create_missing(const RaftDefinitions *definitions, const RaftGrants *grants);

/* Creates the apply function if this node has none with this name. */
extern void raft_create_apply_function(const char *function, char *definition);

#endif							/* RAFT_SNAPSHOT_MISSING_H */
