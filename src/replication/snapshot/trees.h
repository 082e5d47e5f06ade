/*-------------------------------------------------------------------------
 *
 * trees.h
 *	  Gives the objects that a snapshot has created their final expressions and queries.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_TREES_H
#define RAFT_SNAPSHOT_TREES_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/* Reads those of the source, if this node can use them.  See own_objects.h for the argument. */
extern void raft_trees_read(const char *redefined);

/* Puts the source's expressions and predicate into a statement of pg_dump. */
extern void raft_trees_give_index(IndexStmt *statement);

/* The index that pg_dump's statement adds, for that function; NULL if we cannot use the trees. */
extern IndexStmt *raft_trees_index_of_exclusion(AlterTableStmt *statement, Constraint *constraint);

/* Stores the body and the defaults of a function that was just created: an index may call it. */
extern void raft_trees_give_function(const char *identity);

/* The source's value of relpartbound for a table of pg_dump; NULL if we cannot use its trees. */
extern char *raft_trees_bound(const RangeVar *partition);

/* The statement without the schemas of the operators that compare rows; it needs the path below. */
extern const char *raft_trees_unqualify(const char *statement);

/* The search path that this statement of pg_dump needs to be parsed; NULL if it needs none. */
extern const char *raft_trees_search_path(const char *statement);

/* Stores them, and uncovers all others.  Call this last: PostgreSQL may evaluate them from now. */
extern void raft_trees_apply(void);

#endif							/* RAFT_SNAPSHOT_TREES_H */
