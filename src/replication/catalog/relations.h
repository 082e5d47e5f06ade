/*-------------------------------------------------------------------------
 *
 * relations.h
 *	  Creates, reassigns and drops the files of the relations whose catalog rows store.c replaces, and
 *	  builds their indexes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_RELATIONS_H
#define RAFT_CATALOG_RELATIONS_H

#include "replication/catalog/catalogs.h"

typedef struct RaftRelations RaftRelations;

/*
 * Allocates, in the current memory context, the state that tracks which relations get other files
 * or need index builds while received catalog rows are stored.  after_relation, if not NULL, is
 * called whenever the file or the indexes of one relation have been dealt with, and may release
 * the locks taken for it.
 */
extern RaftRelations *raft_relations_begin(void (*after_relation) (Oid));

/* --- while the caches still show the old catalog rows --- */

/*
 * Records that this row of pg_class has been deleted.  The relation's file will be dropped, unless
 * a new row takes it over or the relation is a system catalog.
 */
extern void raft_relations_note_deleted(RaftRelations *relations, HeapTuple row);

/*
 * Assigns a file to the relation in a received row of pg_class.  The received relfilenode is the
 * OID of the relation whose old file is to be taken over, or InvalidOid, for which an empty file
 * is created.  A system catalog always keeps its file, and a relation without storage gets none.
 * Returns a copy of the row with this node's values in the local columns.
 *
 * "old" is this node's previous row with the same OID, or NULL.  Raises ERROR XX001 if the
 * relation cannot have the requested file.
 */
extern HeapTuple raft_relations_complete_class(RaftRelations *relations, HeapTuple row,
											   HeapTuple old);

/*
 * Sets indisvalid, indisready and indcheckxmin in a received row of pg_index to this node's
 * values, in place, and records whether the index must be built.  A partitioned index or the index
 * of a system catalog keeps the received indisvalid, and is marked ready.  "old" is this node's
 * previous row of the index, or NULL.  All new rows of pg_class must have been passed to
 * raft_relations_complete_class() before.
 */
extern void raft_relations_complete_index(RaftRelations *relations, HeapTuple row, HeapTuple old);

/*
 * Returns true if the received catalog rows leave the relation without any old contents: it has
 * got a new, empty file, or its row of pg_class was stored and it has no storage.
 */
extern bool raft_relations_is_emptied(RaftRelations *relations, Oid relation);

/*
 * Schedules for removal at commit the files of the deleted pg_class rows, except those that a new
 * row has taken over.  For dropped relations, also removes the cumulative statistics and
 * relcache entries.
 */
extern void raft_relations_drop(RaftRelations *relations);

/* --- once the new catalog rows are visible --- */

/*
 * Prepares the relations for the rows of the write set: initializes sequences that have new, empty
 * files, builds the indexes of new TOAST tables, and marks the other indexes whose files do not
 * match their tables' contents as invalid and not ready.  Also deletes the pg_statistic and
 * raft.indexes rows of dropped relations.
 */
extern void raft_relations_prepare(RaftRelations *relations);

/*
 * Builds the indexes that are valid for the group but whose files on this node are empty or
 * incomplete after the received DDL, or leaves them to the maintenance worker.  Call this after
 * the tables have got their rows.
 */
extern void raft_relations_build_indexes(RaftRelations *relations);

/*
 * Like raft_relations_build_indexes(), but builds only the plain indexes of tables that have got an empty
 * file.  That is safe at any point of the write set: such a table has no old rows that might violate a new
 * index.
 */
extern void raft_relations_build_early(RaftRelations *relations);

#endif							/* RAFT_CATALOG_RELATIONS_H */
