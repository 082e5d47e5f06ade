/*-------------------------------------------------------------------------
 *
 * insert.h
 *	  Inserts the rows that the applier stores into the indexes of their table.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_INSERT_H
#define RAFT_INDEXES_INSERT_H

#include "raft_pg.h"

#include "access/tableam.h"
#include "nodes/execnodes.h"

/*
 * Inserts a row into the i-th index that "table" has open, with ExecInsertIndexTuples(), to which
 * "is_update" is passed on.  A row that violates the index's constraint is inserted anyway, and
 * reported with raft_index_check_duplicates().
 */
extern void raft_index_insert(ResultRelInfo *table, int i, EState *estate, TupleTableSlot *row,
							  bool is_update);

/* The open indexes of one table that the applier is writing. */
typedef struct RaftInserter RaftInserter;

/*
 * Opens the table's indexes with these OIDs, in place of ExecOpenIndices(); close them with ExecCloseIndices().
 * Their expressions are loaded with the privileges of the table's owner.  Skips indexes that are
 * not ready for inserts.  An index that raft_inserter_blame() has recorded as the cause of an error
 * is skipped, too, and is marked as unbuilt.
 */
extern RaftInserter *raft_inserter_begin(ResultRelInfo *table, EState *estate, List *indexes);

/*
 * Returns true if any of the open indexes may call a function that a user has written.  Only
 * indexes that raft_inserter_blame() could record as the cause of an error are considered.
 */
extern bool raft_inserter_calls_functions(const RaftInserter *inserter);

/*
 * Inserts the index entries for a newly inserted row.
 *
 * If this transaction has given the table a new file, and has used up its half second for indexes
 * (raft_index_spend()), the table's valid indexes are marked as unbuilt instead, for the
 * maintenance worker to build; except the primary key, the replica identity, and those for which
 * raft_index_can_wait() is false.  "is_searched" prevents that; pass true if the applier also uses
 * an index of this table to find rows.
 */
extern void raft_inserter_insert(RaftInserter *inserter, TupleTableSlot *row, bool is_searched);

/*
 * Inserts the index entries for the new version of an updated row.  "which" says which indexes need
 * an entry, as table_tuple_update() has reported it.  "unchanged" has an element for each column of
 * the table, which is true if the update has left that column's value as it was.  "expects_garbage"
 * is passed to index_insert() as indexUnchanged: it makes a B-tree look for entries of dead row
 * versions before it splits a page.  Possible duplicates are left to raft_inserter_recheck().
 */
extern void raft_inserter_update(RaftInserter *inserter, TupleTableSlot *row,
								 TU_UpdateIndexes which, const bool *unchanged,
								 bool expects_garbage);

/*
 * Reports those duplicates that raft_inserter_update() has met, and that still exist.  Call this after
 * a table's last update, since rows that swap their unique values collide until both have changed.
 */
extern void raft_inserter_recheck(RaftInserter *inserter);

/*
 * Makes raft_inserter_insert() and raft_inserter_update() skip exactly the indexes with these OIDs.
 * Some process must call raft_inserter_insert_delegated() for them instead, for each row version that is
 * not heap-only.
 */
extern void raft_inserter_delegate(RaftInserter *inserter, const List *indexes);
extern void raft_inserter_insert_delegated(RaftInserter *inserter, TupleTableSlot *row, bool expects_garbage);

/*
 * Declares that the caller is about to search this index, so that raft_inserter_blame() can record
 * it as the cause of an error.  Also starts a time limit if the index may call users' functions.
 * Call this again with InvalidOid after the search.
 */
extern void raft_inserter_suspect(RaftInserter *inserter, Oid index);

/*
 * Call this in a PG_CATCH block around calls of the raft_inserter_* functions.  If the error arose
 * in an index that is valid for the group, records that index as the cause, unless the worker is
 * shutting down.  If raft_index_may_fail() is false, only errors of class XX count, which report
 * corruption.  When the applier retries the failed transaction, raft_inserter_begin() marks the
 * index as unbuilt, so that no rows are inserted into it.
 */
extern void raft_inserter_blame(void);

/*
 * Returns true if raft_inserter_blame() has recorded an index as the cause of an error since the
 * last call of this function or of raft_inserter_forget().
 */
extern bool raft_inserter_has_blamed(void);

/*
 * Forgets the indexes that raft_inserter_blame() has recorded as causes of errors.  Call this when
 * the applier's transaction has committed.
 */
extern void raft_inserter_forget(void);

#endif							/* RAFT_INDEXES_INSERT_H */
