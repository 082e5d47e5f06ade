/*-------------------------------------------------------------------------
 *
 * store.h
 *	  Stores the catalog rows of another node, with all that follows from them.
 *
 * The order of calls is: begin; for each catalog all deletions, then all insertions; end; the rows
 * of tables; indexes.  The command counter must not advance between begin and end, so that caches
 * show the old state until the new one is complete.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_STORE_H
#define RAFT_CATALOG_STORE_H

#include "replication/catalog/rows.h"

typedef struct RaftStore RaftStore;

/*
 * Begins, in the current memory context, which must last until the indexes are built.  It grows
 * with the number of relations, but keeps no rows.  The caller needs an active snapshot, and must
 * lock out the users of relations that change, at the latest before the commit.
 *
 * is_unrelated: a new row may be another object than the old one with its key, as in a snapshot.
 * after_relation: if not NULL, is called whenever we need none of the locks that we have taken.
 */
extern RaftStore *raft_store_begin(bool is_unrelated, void (*after_relation) (void));

/* Deletes a row that was read from this node's catalog. */
extern void raft_store_delete(RaftStore *store, const RaftCatalog *catalog, HeapTuple row);

/*
 * Inserts a row, with the local columns of the deleted row that has its key, if there is one.  A
 * relation can get the file only of one whose row was deleted; otherwise raises ERROR XX001.
 */
extern void raft_store_insert(RaftStore *store, const RaftRow *row);

/*
 * Makes the new state visible to this transaction.  Afterwards files that nobody has taken are
 * dropped at the commit, a new sequence is at its start, and TOAST tables can be written.  Indexes
 * that lack entries, among them all of a table with an empty file, are invalid and get no rows.
 */
extern void raft_store_end(RaftStore *store);

/* Builds those indexes, or leaves them to the builder: see raft_index_provide(). */
extern void raft_store_build_indexes(RaftStore *store);

#endif							/* RAFT_CATALOG_STORE_H */
