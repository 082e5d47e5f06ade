/*-------------------------------------------------------------------------
 *
 * ddl_statements.h
 *	  Classifies DDL statements before they run, and makes them wait while a Raft snapshot is
 *	  being installed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_STATEMENTS_H
#define RAFT_DDL_STATEMENTS_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"
#include "util/utility_handler.h"

/* Which definitions a utility statement is going to change, as far as its parse tree tells. */
typedef enum RaftStatementScope
{
	RAFT_SCOPE_NONE,			/* the statement is not DDL, or changes no replicated definition,
								 * like ALTER SYSTEM or CREATE TABLESPACE */
	RAFT_SCOPE_TEMPORARY,		/* the statement names only temporary relations, or is a DROP of
								 * relations that do not exist */
	RAFT_SCOPE_PERMANENT,		/* the statement changes a permanent or unlogged relation, unless
								 * it fails or finds nothing to do */
	RAFT_SCOPE_UNKNOWN			/* DDL whose parse tree does not tell whether it changes permanent
								 * objects; only the commit finds that out */
} RaftStatementScope;

/*
 * Returns whether a utility statement is expected to change permanent objects, temporary ones or
 * none, judging by its parse tree before it runs.  Callers use this, for example, to make DDL wait
 * or fail early.  What is replicated does not depend on the result, but on the catalog rows found
 * at commit.
 */
extern RaftStatementScope raft_statement_scope(Node *statement);

/*
 * Returns true if the committing transaction sends changes of catalogs or of roles to other nodes.
 */
extern bool raft_changes_definitions(void);

/*
 * Executes a utility statement, as one of the handlers of the ProcessUtility hook in hooks.c.  In
 * a node's database, DDL whose scope is not RAFT_SCOPE_NONE first waits while the node installs a
 * Raft snapshot of the whole database.  Such DDL is silently skipped within a user's function that
 * raft_pg runs as restricted and read-only, such as an index expression in the applier.  Raises an
 * ERROR for CREATE DATABASE with a node as its template.
 */
extern void raft_ddl_utility(const RaftUtility *call);

/*
 * Returns true during DDL and maintenance statements, including the triggers and functions that
 * they call.  The catalogs may then be in an intermediate state.
 */
extern bool raft_ddl_is_running(void);

/* Returns the name of the template of CREATE DATABASE, which may be the default one. */
extern const char *raft_template_name(const CreatedbStmt *statement);

#endif							/* RAFT_DDL_STATEMENTS_H */
