/*-------------------------------------------------------------------------
 *
 * merge.h
 *	  Exports all replicated catalog rows of one node, and replaces those of another node by them,
 *	  for a Raft snapshot or after pg_upgrade.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_MERGE_H
#define RAFT_CATALOG_MERGE_H

#include "raft_pg.h"

#include "replication/catalog/store.h"

/* --- the export, on the node that sends its catalogs --- */

typedef struct RaftExport RaftExport;

/*
 * Begins an export of all replicated catalog rows that the MVCC snapshot shows.  Some names are
 * looked up in the syscaches, which must therefore show the same state as the snapshot.
 */
extern RaftExport *raft_export_begin(Snapshot snapshot);

/*
 * Appends the next batch of exported rows to "out", for raft_merge_add() on the other node.
 * Returns false, and appends nothing, if all batches have been returned.
 */
extern bool raft_export_next(RaftExport *export, StringInfo out);

/* --- the merge, on the node that receives the catalogs --- */

typedef struct RaftMerge RaftMerge;

/*
 * Begins to replace this node's catalog rows by those that another node exports.  The caller must
 * have created the roles that the rows name, and dropped all temporary objects.  raft_pg's own
 * tables keep their contents, even if they get other OIDs.
 *
 * If keeps_files is true, a user's relation keeps the file of this node's user relation with the
 * same OID, if there is one.  Otherwise all relations get empty files, except the system's tables
 * and raft_pg's own.  after_relation, if not NULL, is called whenever the file or the indexes of
 * one relation have been dealt with, and may release the locks taken for it.
 */
extern RaftMerge *raft_merge_begin(bool keeps_files, void (*after_relation) (Oid));

/*
 * Processes one batch of catalog rows that raft_export_next() has produced on the other node.
 * Pass the batches in their order.  This node's rows of a catalog are replaced only once all rows
 * of that catalog have arrived, at the latest in raft_merge_end().
 */
extern void raft_merge_add(RaftMerge *merge, const char *data, Size size);

/*
 * Returns true if replacing this node's catalogs changes the OID of schema "raft", or of a
 * relation that keeps its contents, such as one of raft_pg's own tables or indexes.  Existing
 * sessions have cached the old OIDs, and so must not continue after the commit.
 */
extern bool raft_merge_renumbers(const RaftMerge *merge);

/*
 * Finishes the merge after the last batch, and makes the new catalogs visible with
 * raft_store_end().  Returns the RaftStore, which the caller must pass to
 * raft_store_build_indexes() once the tables have their rows.
 */
extern RaftStore *raft_merge_end(RaftMerge *merge);

#endif							/* RAFT_CATALOG_MERGE_H */
