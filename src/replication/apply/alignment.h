/*-------------------------------------------------------------------------
 *
 * alignment.h
 *	  The "alignment": the log entry that gives all members the leader's OIDs again after
 *	  pg_upgrade.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_ALIGNMENT_H
#define RAFT_APPLY_ALIGNMENT_H

#include "replication/writeset/segments.h"
#include "server/group/group.h"

/* --- the leader --- */

/*
 * pg_upgrade gives many objects new OIDs, which differ between the nodes.  If this node leads and
 * must still send its OIDs to the other members (an "alignment"), asks the launcher to start the
 * maintenance worker, which does that.  Must be called in a transaction.
 */
extern void raft_alignment_request(RaftGroup *group);

/*
 * Appends all replicated catalog rows to "stream", which holds the current transaction's entry, so
 * that the other members can take over this node's OIDs after pg_upgrade. Called during the commit
 * that the maintenance worker starts for this purpose.
 */
extern void raft_alignment_encode(RaftStream *stream);

/* --- the applier --- */

/*
 * The applier's state between the segments of an alignment, the entry that gives all members the
 * leader's OIDs after pg_upgrade.
 */
typedef struct RaftAlignment RaftAlignment;

/*
 * Applies one segment of an alignment, the entry that gives all members the leader's OIDs after
 * pg_upgrade. *state must be NULL for the entry's first segment, and is passed again for the
 * following ones.
 *
 * If this node has to take over the OIDs, raises ERROR 55000 if the entry is from another major
 * version of PostgreSQL, and 55R02 if this node's tables are not the same as the leader's.
 */
extern void raft_alignment_apply(RaftAlignment **state, const char *data, Size size);

/*
 * Returns true if this process has replaced this node's OIDs by the leader's, after pg_upgrade. The
 * process must then exit, because its caches still contain the old OIDs.
 */
extern bool raft_alignment_has_renumbered(void);

#endif							/* RAFT_APPLY_ALIGNMENT_H */
