/*-------------------------------------------------------------------------
 *
 * rows.h
 *	  The rows of tables and materialized views in a snapshot, and the large objects.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_ROWS_H
#define RAFT_SNAPSHOT_ROWS_H

#include "raft_pg.h"

#include "executor/tuptable.h"
#include "replication/snapshot/contents.h"
#include "replication/writeset/values.h"
#include "utils/relcache.h"

/* On the source: appends a row to a batch.  The codecs are those of raft_layout_columns(). */
extern void raft_rows_put(StringInfo batch, const RaftCodec **codecs, TupleTableSlot *row);

/* Fills an empty table, but not its indexes, with the source's rows of that item. */
extern void raft_rows_copy(Relation table, const RaftSnapshotItem *item);

/* Replaces all large objects of this node with those of the source. */
extern void raft_rows_copy_large_objects(void);

#endif							/* RAFT_SNAPSHOT_ROWS_H */
