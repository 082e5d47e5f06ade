/*-------------------------------------------------------------------------
 *
 * new_values.h
 *	  Computes for single rows what ALTER TABLE will store in the columns that it adds or converts.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_NEW_VALUES_H
#define RAFT_DDL_NEW_VALUES_H

#include "raft_pg.h"

#include "access/htup.h"
#include "nodes/parsenodes.h"
#include "utils/relcache.h"

typedef struct RaftNewValues RaftNewValues;

/*
 * Call this with the table that the statement names, when PostgreSQL has checked the statement,
 * and has not changed a column yet.  The result is in the current memory context.
 */
extern RaftNewValues *raft_new_values_begin(const AlterTableStmt *statement, Relation table);

/* Call this when the columns are changed in the catalogs. */
extern void raft_new_values_prepare(RaftNewValues *values);

/*
 * Returns by how many bytes the values of variable length will grow in a row of that table or of a
 * descendant, whose old columns "stored" describes.  A column whose expression may have side
 * effects counts as unchanged.
 */
extern int64 raft_new_values_growth(RaftNewValues *values, HeapTuple row, TupleDesc stored);

#endif							/* RAFT_DDL_NEW_VALUES_H */
