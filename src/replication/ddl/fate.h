/*-------------------------------------------------------------------------
 *
 * fate.h
 *	  What becomes of each kind of statement in a replicated database.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_FATE_H
#define RAFT_DDL_FATE_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

typedef enum RaftStatementFate
{
	RAFT_STATEMENT_UNKNOWN,		/* of a newer PostgreSQL, and so refused */
	RAFT_STATEMENT_REPLAYED,	/* other nodes execute its text */
	RAFT_STATEMENT_CAPTURED,	/* other nodes get what it writes */
	RAFT_STATEMENT_LOCAL,		/* it concerns one session or server by nature */
	RAFT_STATEMENT_REFUSED
} RaftStatementFate;

/* The fate of a utility statement, unless it concerns temporary objects (temporary.h). */
extern RaftStatementFate raft_statement_fate(Node *statement);

#endif							/* RAFT_DDL_FATE_H */
