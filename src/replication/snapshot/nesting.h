/*-------------------------------------------------------------------------
 *
 * nesting.h
 *	  Parses definitions that are nested too deeply for PostgreSQL's grammar.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_NESTING_H
#define RAFT_SNAPSHOT_NESTING_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/* Like pg_parse_query(), for DDL as PostgreSQL prints it. */
extern List *raft_nesting_parse(const char *statement);

/* Likewise for any statements, but the innermost parts of deep expressions are left out. */
extern List *raft_nesting_outline(const char *script);

/* Executes a statement of DDL if it has such an expression; otherwise returns false. */
extern bool raft_nesting_execute(const char *statement);

#endif							/* RAFT_SNAPSHOT_NESTING_H */
