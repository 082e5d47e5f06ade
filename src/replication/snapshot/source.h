/*-------------------------------------------------------------------------
 *
 * source.h
 *	  Takes a snapshot of the state on the source.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_SOURCE_H
#define RAFT_SNAPSHOT_SOURCE_H

#include "raft_pg.h"
#include "server/group/group.h"
#include "nodes/pg_list.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/grants.h"
#include "server/catalog/applied.h"

/* Everything of a snapshot except the rows. */
typedef struct RaftSourceState
{
	RaftInstalled installed;
	RaftApplied applied;
	List	   *items;			/* RaftSnapshotItem, compared with those of this node */
	bool		is_alike;		/* only rows are replaced: see raft_contents_compare() */
	RaftDefinitions definitions;	/* of what must be created otherwise */
	char	   *function;		/* definition of the apply function; NULL = none */
	RaftGrants *grants;
} RaftSourceState;

/*
 * Waits until the source has applied the log up to "least", and starts a transaction there that
 * sees this state.  redefine: replace all of a replicated database, even if it has missed no DDL.
 */
extern RaftSourceState *raft_source_take(RaftGroup *group, const RaftGroupMember *source,
										 RaftIndex least, bool redefine);

/* Ends that transaction, for which the source keeps old rows and files. */
extern void raft_source_release(void);

#endif							/* RAFT_SNAPSHOT_SOURCE_H */
