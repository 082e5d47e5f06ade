/*-------------------------------------------------------------------------
 *
 * statement.h
 *	  What must be done for DDL before its commit, which finds its catalog rows.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_STATEMENT_H
#define RAFT_DDL_STATEMENT_H

#include "raft_pg.h"

#include "util/utility.h"

/* What a statement is going to change, as far as its text tells. */
typedef enum RaftStatementScope
{
	RAFT_SCOPE_NONE,			/* it is no DDL, or concerns this server or this node alone */
	RAFT_SCOPE_TEMPORARY,		/* only temporary relations */
	RAFT_SCOPE_PERMANENT,		/* a permanent relation, unless it fails or finds nothing to do */
	RAFT_SCOPE_UNKNOWN			/* any other DDL */
} RaftStatementScope;

/* Looks at a statement before it is executed.  Only waits and early errors depend on the answer. */
extern RaftStatementScope raft_statement_scope(Node *statement);

/* Does the committing transaction have catalog rows or roles for other nodes? */
extern bool raft_changes_definitions(void);

/* For hooks.c: executes a utility statement, or skips it. */
extern void raft_ddl_utility(const RaftUtility *call);

#endif							/* RAFT_DDL_STATEMENT_H */
