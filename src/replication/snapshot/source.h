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

#include "nodes/pg_list.h"
#include "server/catalog/applied.h"
#include "server/group/group.h"

/* Everything of a snapshot except the rows. */
typedef struct RaftSourceState
{
	RaftInstalled installed;	/* the entry after which this node needs the log */
	RaftApplied applied;
	RaftConfiguration configuration;	/* active at the applied index */
	List	   *items;			/* RaftSnapshotItem */
	bool		has_catalogs;	/* otherwise this node has been found to have all items */
} RaftSourceState;

/*
 * Waits until the source has applied the log up to "least", and starts a transaction there that
 * sees this state.  Raises an error if this node needs definitions that the source cannot give.
 */
extern RaftSourceState *raft_source_take(RaftGroup *group, const RaftGroupMember *source,
										 RaftIndex least);

/* Asks the source about an entry after which our log can begin; 0 = where its own begins. */
extern void raft_source_log_position(RaftGroup *group, RaftIndex index, RaftInstalled *installed);

/*
 * Gives this server the source's roles, and the database its owner, privileges and settings.
 * Returns the records for raft_roles_install_drops().
 */
extern List *raft_source_copy_roles(void);

/* Ends that transaction, for which the source keeps old rows and files. */
extern void raft_source_release(void);

#endif							/* RAFT_SNAPSHOT_SOURCE_H */
