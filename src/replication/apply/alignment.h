/*-------------------------------------------------------------------------
 *
 * alignment.h
 *	  The entry that gives all members the leader's OIDs again after pg_upgrade.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_ALIGNMENT_H
#define RAFT_APPLY_ALIGNMENT_H

#include "replication/writeset/segments.h"
#include "server/group/group.h"

/* --- the leader --- */

/* Requests the maintenance worker if an alignment is due.  Needs a transaction. */
extern void raft_alignment_request(RaftGroup *group);

/* In the maintenance worker, outside a transaction: commits an alignment if one is due. */
extern void raft_alignment_run(RaftGroup *group);

/* Appends its segments, at its commit. */
extern void raft_alignment_encode(RaftStream *stream);

/* --- the applier --- */

/* What the earlier segments of an entry have left. */
typedef struct RaftAlignment RaftAlignment;

/*
 * Applies one segment of type RAFT_SEGMENT_ALIGNMENT.  *state is NULL before the first one.  Raises
 * ERROR 55000 if it is from another major version, and 55R02 if this node has other tables.
 */
extern void raft_alignment_apply(RaftAlignment **state, const char *data, Size size);

/* Has this process applied an alignment that has changed OIDs?  Then it must exit. */
extern bool raft_alignment_has_renumbered(void);

#endif							/* RAFT_APPLY_ALIGNMENT_H */
