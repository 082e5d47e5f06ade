/*-------------------------------------------------------------------------
 *
 * merge.h
 *	  Makes this node's catalogs equal to those of another node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_MERGE_H
#define RAFT_CATALOG_MERGE_H

#include "replication/catalog/store.h"

/* --- the node that has the rows --- */

typedef struct RaftExport RaftExport;

/* Begins to read all rows that are not local, as the snapshot shows them. */
extern RaftExport *raft_export_begin(Snapshot snapshot);

/* Appends the next batch of rows.  Returns false, and appends nothing, after the last one. */
extern bool raft_export_next(RaftExport *export, StringInfo out);

/* --- the node that gets them --- */

typedef struct RaftMerge RaftMerge;

/*
 * Begins, after the roles that the rows name exist, and no temporary objects do.  raft_pg's own
 * tables keep their rows, even if they get other OIDs.
 *
 * keeps_files: a relation keeps its file if this node has one with its OID.  Otherwise each one
 * whose row differs gets an empty file.  after_relation: see raft_store_begin().
 */
extern RaftMerge *raft_merge_begin(bool keeps_files, void (*after_relation) (void));

/* Takes one batch of raft_export_next(). */
extern void raft_merge_add(RaftMerge *merge, const char *data, Size size);

/* Calls raft_store_end(), and returns the store, whose indexes are yet to be built. */
extern RaftStore *raft_merge_end(RaftMerge *merge);

#endif							/* RAFT_CATALOG_MERGE_H */
