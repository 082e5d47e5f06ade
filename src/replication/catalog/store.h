/*-------------------------------------------------------------------------
 *
 * store.h
 *	  Stores the catalog rows of another node, and performs the side effects of the DDL that wrote
 *	  them.
 *
 * Call raft_store_begin().  For each catalog, call raft_store_delete() for all old rows before
 * raft_store_insert() for the new rows.  Then call raft_store_end(), write the rows of user tables,
 * and finally call raft_store_build_indexes().
 *
 * The command counter must not advance between raft_store_begin() and raft_store_end(), so that
 * the caches show the old catalogs until the new ones are complete.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_STORE_H
#define RAFT_CATALOG_STORE_H

#include "replication/catalog/rows.h"

typedef struct RaftStore RaftStore;

/*
 * Begins to store a set of catalog rows.  The state is allocated in the current memory context,
 * which must last until the indexes are built.  It does not hold all rows, only an entry for each
 * affected relation, some lists of OIDs, and copies of the rows whose constants must be rebuilt
 * for this node.  The caller needs an active snapshot, and must lock out the users of the
 * relations that change, at the latest before the commit.
 *
 * is_unrelated means that a new row may belong to a different object than the old row with the
 * same key, as when a Raft snapshot is installed; the old row's statistics and collversion are
 * then discarded.
 *
 * after_relation, if not NULL, is called whenever raft_store_end() or raft_store_build_indexes()
 * has dealt with the file or the indexes of one relation.  The callback may release the relation
 * locks taken for that, so that the lock table does not overflow.
 */
extern RaftStore *raft_store_begin(bool is_unrelated, void (*after_relation) (Oid));

/*
 * Prevents the cost of cache invalidation from growing with the square of the number of relations, by
 * invalidating all relations.  Call this right after raft_store_begin(), if thousands of rows may follow.
 */
extern void raft_store_expect_many_rows(void);

/* Deletes a row that the caller has read from this node's catalog, identified by row->t_self. */
extern void raft_store_delete(RaftStore *store, const RaftCatalog *catalog, HeapTuple row);

/*
 * Inserts a catalog row received from another node, after filling in this node's values for its
 * local columns, mostly from this node's previous row with the same key.  For a row of pg_class,
 * this creates a file or takes over an existing one, if the relation has storage.  Raises ERROR
 * XX001 if the row asks for the file of a relation whose pg_class row has not been deleted with
 * raft_store_delete().
 */
extern void raft_store_insert(RaftStore *store, const RaftRow *row);

/*
 * Makes the new catalog rows visible to this transaction, and does what the original DDL did
 * besides writing rows, such as removing obsolete statistics.
 *
 * Afterwards, the files that no relation has taken over are scheduled for removal at commit, new
 * sequences are at their start value, and TOAST tables can be written.  Indexes whose files do not
 * cover their tables, such as those of an ordinary table with a new, empty file, are invalid and
 * not ready for inserts.
 */
extern void raft_store_end(RaftStore *store);

/*
 * Builds the indexes that raft_store_end() has left invalid because their files on this node are
 * empty or incomplete, or leaves them to the maintenance worker: see raft_index_provide().
 */
extern void raft_store_build_indexes(RaftStore *store);

/* Builds some of these indexes before all rows are written: see raft_relations_build_early(). */
extern void raft_store_build_early(RaftStore *store);

#endif							/* RAFT_CATALOG_STORE_H */
