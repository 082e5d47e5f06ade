/*-------------------------------------------------------------------------
 *
 * rebuild.h
 *	  Rebuilds a valid index on this node alone, while queries and writers go on using it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_REBUILD_H
#define RAFT_INDEXES_REBUILD_H

#include "raft_pg.h"

#include "nodes/nodes.h"

/*
 * Returns true if raft_index_rebuild() handles this index: it exists, has storage, and belongs to a
 * user's permanent table or materialized view.  The index of a TOAST table does not qualify, because
 * detoasting ignores indcheckxmin.
 */
extern bool raft_index_can_rebuild(Oid index);

/*
 * Gives an index a new file with the same rows.  Does nothing unless raft_index_can_rebuild() is
 * true and the index is valid here.  "is_strict" is passed to raft_index_fill().
 *
 * Call this in a transaction that has no MVCC snapshot yet, and commit at once: the table is locked in
 * ACCESS EXCLUSIVE mode on return.  In a session, raises ERROR 55P03 if long transactions prevent it from
 * getting that lock.
 */
extern void raft_index_rebuild(Oid index, bool is_strict);

/*
 * If the statement is REINDEX CONCURRENTLY and this node does not lead, executes it with
 * raft_index_rebuild(), in one transaction for each index, and returns true.  Otherwise returns
 * false, and leaves the statement to PostgreSQL.
 */
extern bool raft_reindex_on_follower(Node *statement, bool is_top_level);

#endif							/* RAFT_INDEXES_REBUILD_H */
