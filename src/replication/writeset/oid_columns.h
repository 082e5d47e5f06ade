/*-------------------------------------------------------------------------
 *
 * oid_columns.h
 *	  Finds the values of type oid in a table's rows.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_OID_COLUMNS_H
#define RAFT_WRITESET_OID_COLUMNS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "utils/relcache.h"

/* Is called with the values of type oid in one row's column.  What it allocates is freed. */
typedef void (*RaftOidVisitor) (const List *oids, void *arg);

/*
 * Calls a function for each row of a locked table that has such values in a column, also within
 * arrays and composite values.  Reads nothing if the column's type has none, or if it is dropped.
 */
extern void raft_column_visit_oids(Relation table, AttrNumber column, RaftOidVisitor visit,
								   void *arg);

#endif							/* RAFT_WRITESET_OID_COLUMNS_H */
