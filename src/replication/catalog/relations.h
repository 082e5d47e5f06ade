/*-------------------------------------------------------------------------
 *
 * relations.h
 *	  The files and indexes of the relations whose catalog rows store.c replaces.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_RELATIONS_H
#define RAFT_CATALOG_RELATIONS_H

#include "replication/catalog/catalogs.h"

typedef struct RaftRelations RaftRelations;

/* Begins in the current memory context.  For after_relation see raft_store_begin(). */
extern RaftRelations *raft_relations_begin(void (*after_relation) (void));

/* --- while the caches show the old state --- */

/* Notes that this row of pg_class has been deleted. */
extern void raft_relations_note_deleted(RaftRelations *relations, HeapTuple row);

/*
 * Returns a new row of pg_class (see RaftRow) with this node's local columns, after it has got its
 * file.  "old" is the row with the same OID, or NULL.  Raises ERROR XX001 if it cannot get that
 * file.
 */
extern HeapTuple raft_relations_complete_class(RaftRelations *relations, HeapTuple row,
											   HeapTuple old);

/* Likewise sets the flags in a new row of pg_index.  All rows of pg_class must have come before. */
extern void raft_relations_complete_index(RaftRelations *relations, HeapTuple row, HeapTuple old);

/* Returns true if the relation has got an empty file. */
extern bool raft_relations_is_emptied(RaftRelations *relations, Oid relation);

/* Drops the files that no relation has any more, and all that this node knows of dropped ones. */
extern void raft_relations_drop(RaftRelations *relations);

/* --- once the new state is visible --- */

/* Initializes sequences and the indexes of TOAST tables, and switches incomplete indexes off. */
extern void raft_relations_prepare(RaftRelations *relations);

/* See raft_store_build_indexes(). */
extern void raft_relations_build_indexes(RaftRelations *relations);

#endif							/* RAFT_CATALOG_RELATIONS_H */
