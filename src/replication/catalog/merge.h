/*-------------------------------------------------------------------------
 *
 * merge.h
 *	  Makes this node's catalogs equal to those of another node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_MERGE_H
#define RAFT_CATALOG_MERGE_H

#include "raft_pg.h"

#include "replication/catalog/store.h"

/* --- the node that has the rows --- */

typedef struct RaftExport RaftExport;

/* Begins to read all rows that are not local, as the snapshot and the caches show them. */
extern RaftExport *raft_export_begin(Snapshot snapshot);

/* Appends the next batch of rows.  Returns false, and appends nothing, after the last one. */
extern bool raft_export_next(RaftExport *export, StringInfo out);

/* --- the node that gets them --- */

typedef struct RaftMerge RaftMerge;

/*
 * Begins, after the roles that the rows name exist, and no temporary objects do.  raft_pg's own
 * tables keep their rows, even if they get other OIDs.
 *
 * keeps_files: a relation keeps its file if this node has one with its OID.  Otherwise all but
 * the catalogs and our own tables get empty files.  after_relation: see raft_store_begin().
 */
extern RaftMerge *raft_merge_begin(bool keeps_files, void (*after_relation) (void));

/* Takes one batch of raft_export_next(). */
extern void raft_merge_add(RaftMerge *merge, const char *data, Size size);

/* Do raft_pg's own objects get other OIDs?  Then sessions must not go on after the commit. */
extern bool raft_merge_renumbers(const RaftMerge *merge);

/* Calls raft_store_end(), and returns the store, whose indexes are yet to be built. */
extern RaftStore *raft_merge_end(RaftMerge *merge);

#endif							/* RAFT_CATALOG_MERGE_H */
