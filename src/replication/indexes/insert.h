/*-------------------------------------------------------------------------
 *
 * insert.h
 *	  The applier inserts a row into the indexes of its table.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_INSERT_H
#define RAFT_INDEXES_INSERT_H

#include "raft_pg.h"

#include "access/tableam.h"
#include "nodes/execnodes.h"

typedef struct RaftInserter RaftInserter;

/* In place of ExecOpenIndices(), as the table's owner.  ExecCloseIndices() ends it. */
extern RaftInserter *raft_inserter_begin(ResultRelInfo *table, EState *estate);

/* Does one of the indexes that it maintains call a function of a user? */
extern bool raft_inserter_calls_functions(const RaftInserter *inserter);

/* For a new row.  is_searched: an index is used to find rows. */
extern void raft_inserter_insert(RaftInserter *inserter, TupleTableSlot *row, bool is_searched);

/*
 * For a new version of a row, with a flag for each column.  expects_garbage: before a page splits,
 * it is worth looking for entries of dead versions there.
 */
extern void raft_inserter_update(RaftInserter *inserter, TupleTableSlot *row,
								 TU_UpdateIndexes which, const bool *unchanged,
								 bool expects_garbage);

/* The caller is about to evaluate these indexes (OIDs) itself; NIL when it has done so. */
extern void raft_inserter_suspect(RaftInserter *inserter, const List *indexes);

/*
 * Call this in the PG_CATCH block around the above.  If an index is to blame, the next attempt does
 * without it.  The second function says, once, whether that was so; the third is for the commit.
 */
extern void raft_inserter_blame(void);
extern bool raft_inserter_has_blamed(void);
extern void raft_inserter_forget(void);

#endif							/* RAFT_INDEXES_INSERT_H */
