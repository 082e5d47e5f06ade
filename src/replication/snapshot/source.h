/*-------------------------------------------------------------------------
 *
 * source.h
 *	  The queries with which the snapshot worker begins and ends a read-only transaction on the
 *	  source of a Raft snapshot, and fetches the source's log index and roles.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_SOURCE_H
#define RAFT_SNAPSHOT_SOURCE_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "server/group/status.h"
#include "server/tables/applied.h"

/* The description of a Raft snapshot that is fetched from the source before any rows are copied. */
typedef struct RaftSourceState
{
	RaftInstalled installed;	/* the entry after which our log is to continue */
	RaftApplied applied;		/* the new contents of our raft.applied */
	RaftConfiguration configuration;	/* the group's configuration at applied.index */
	List	   *items;			/* the relations to copy (RaftSnapshotItem) */

	/*
	 * True if the snapshot includes the catalogs.  Otherwise raft_contents_match() has checked
	 * that all relations in "items" exist on this node.
	 */
	bool		has_catalogs;
} RaftSourceState;

/* Returns the source's raft.applied.next_xid, and sets *horizon to its xid_horizon or 0. */
extern uint64 raft_source_next_xid(uint64 *horizon);

/* Returns raft_architecture_id() of the source. */
extern uint32 raft_source_architecture(void);

/*
 * Waits until the source has applied the log up to "least", starts a transaction there that keeps
 * seeing the state of that moment, and returns a description of that state.  Raises an error if
 * the source refuses, or has not reached "least" in time.  The catalogs are not copied from another
 * major version; it is then also an error if this node does not have the same definitions already.
 */
extern RaftSourceState *raft_source_take(RaftGroup *group, const RaftGroupMember *source,
										 RaftIndex least);

/*
 * Fetches the index, term, clock value and group configuration of the source's log entry "index"
 * into *installed, so that our log can begin after that entry.  Index 0 means the index where
 * the source's log begins.
 */
extern void raft_source_log_base(RaftGroup *group, RaftIndex index, RaftInstalled *installed);

/*
 * Creates and alters roles so that they match the source's, and copies the database's owner,
 * privileges and settings.  Roles are not dropped yet: pass the result to
 * raft_roles_install_drops() once no object depends on them.  For is_first, see raft_roles_install().
 */
extern List *raft_source_copy_roles(bool is_first);

/*
 * Ends the transaction that raft_source_take() has begun on the source, so that the source can
 * remove dead rows and old files.
 */
extern void raft_source_release(void);

#endif							/* RAFT_SNAPSHOT_SOURCE_H */
