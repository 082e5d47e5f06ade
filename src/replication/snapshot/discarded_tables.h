/*-------------------------------------------------------------------------
 *
 * discarded_tables.h
 *	  Empties tables that the group has dropped or truncated, before this node has applied that.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_DISCARDED_TABLES_H
#define RAFT_SNAPSHOT_DISCARDED_TABLES_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "server/group/status.h"

/*
 * Returns OIDs from a transaction's RAFT_SEGMENT_OLD_TABLES: those of the tables whose old rows are gone
 * if "are_gone" is true, and otherwise those of the tables that have given their files to others.
 */
extern List *raft_entry_old_tables(const RaftEntry *entry, bool are_gone);

/*
 * Returns false if this node must keep all rows, because a logical slot or the apply function
 * (NULL = none) may still read them.
 */
extern bool raft_may_discard(const char *apply_function);

/*
 * Marks and empties those of these tables (OIDs) that exist.  A committed entry that this node has not
 * applied must drop or truncate each of them.  Call this outside a transaction.
 */
extern void raft_discard_tables(const List *tables);

/*
 * If the applier is failing because the disk is full, and this node's log is missing entries that the
 * source has applied, discards the tables that the source no longer has.  The snapshot worker calls this
 * before raft_install(), outside a transaction.
 */
extern void raft_discard_dropped_tables(RaftGroup *group, const RaftGroupMember *source);

#endif							/* RAFT_SNAPSHOT_DISCARDED_TABLES_H */
