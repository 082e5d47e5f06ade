/*-------------------------------------------------------------------------
 *
 * build.h
 *	  Builds an index within the current transaction, or leaves it to the builder.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_BUILD_H
#define RAFT_INDEXES_BUILD_H

#include "raft_pg.h"

#include "access/attnum.h"
#include "access/htup.h"
#include "util/privileges.h"
#include "utils/relcache.h"

/* As raft_become_user() for the table's owner, with the settings that the index needs. */
extern void raft_index_become_owner(Relation table, Oid index, RaftSelf *self);

/* Returns the expressions or the predicate in that column of a row of pg_index, or NULL. */
extern Node *raft_index_stored_tree(HeapTuple row, AttrNumber column);

/*
 * As BuildIndexInfo(), but with the expressions as they are stored: in the relcache's copies, calls
 * with constant arguments have been folded under some earlier settings.  Call this as the owner.
 */
extern struct IndexInfo *raft_index_info(Relation index);

/* Fills the empty file of an index with the rows that exist now.  Call this as the owner. */
extern void raft_index_fill(Relation table, Oid index);

/* May a worker leave this index unbuilt? */
extern bool raft_index_can_wait(Relation index);

/*
 * The index, which no query uses, is to be valid.  Builds it if that works and, in the applier, is
 * quick; otherwise it is unbuilt.  The caller has locked out writers.  If the index's file is not
 * empty, it must lock out readers before the commit.
 */
extern void raft_index_provide(Relation table, Oid index);

/* The same for an unbuilt index, however long it takes.  Returns false if it fails. */
extern bool raft_index_provide_now(Relation table, Oid index);

/* Builds all indexes of a table that has got a new file, likewise. */
extern void raft_indexes_provide(Relation table);

/* Counts time that the applier's transaction has spent on indexes.  False if that is too much. */
extern bool raft_index_spend(RaftTime time);

#endif							/* RAFT_INDEXES_BUILD_H */
