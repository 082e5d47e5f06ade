/*-------------------------------------------------------------------------
 *
 * rows.h
 *	  Rows that a statement such as ALTER TABLE computes.
 *
 * Other nodes would get other values from now(), random() or nextval().  So they get the rows.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_ROWS_H
#define RAFT_DDL_ROWS_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/*
 * Will the statement compute values that replay would not reproduce?  Call this before it is
 * executed.  Raises ERROR 0A000 if replay could fail because of that.
 */
extern bool raft_ddl_computes_rows(Node *statement);

/*
 * The computed bounds of partitions that the statement creates or attaches.  After execution, the
 * second function raises ERROR 0A000 if replay might compute another bound.
 */
extern List *raft_ddl_computed_bounds(Node *statement);
extern void raft_ddl_check_bounds(List *bounds);

/* Has it added columns with such values, as those of a sequence?  Call this afterwards. */
extern bool raft_ddl_has_filled_columns(Node *statement);

/* Raises ERROR 0A000 if existing rows might satisfy this new constraint now, but not on replay. */
extern void raft_ddl_check_constraint(Oid constraint);

/* The other nodes get all rows of the table that the statement has altered. */
extern void raft_ddl_send_rows(Node *statement);

#endif							/* RAFT_DDL_ROWS_H */
