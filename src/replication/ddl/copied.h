/*-------------------------------------------------------------------------
 *
 * copied.h
 *	  What a permanent object copies from a temporary one, by LIKE or %TYPE.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_COPIED_H
#define RAFT_DDL_COPIED_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/*
 * Before the statement: adds what spells out these clauses, by raft_ddl_replace().  Its own text
 * begins at this offset in the query string.
 */
extern List *raft_copied_replace(List *replacements, Node *statement, const char *text, int offset);

/* How many indexes will the clauses that are spelled out copy?  -1 = there is no such LIKE. */
extern int	raft_copied_count_indexes(Node *statement);

/*
 * Afterwards: adds the steps that complete the table, which is among the created relations.  They
 * get the results of the calls that the statement has folded (RaftComputing).
 */
extern void raft_copied_send(Node *statement, const List *created, int n_indexes, List *calls);

#endif							/* RAFT_DDL_COPIED_H */
