/*-------------------------------------------------------------------------
 *
 * session.h
 *	  What a statement takes from the session that executes it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_SESSION_H
#define RAFT_DDL_SESSION_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/* Raises an ERROR if a statement would mean something else in the session of another node's applier. */
extern void raft_ddl_check_session(Node *statement);

/* Does an expression, as the parser has transformed it, depend on who is connected, and how? */
extern bool raft_ddl_depends_on_session(Node *expression, void *context);

#endif							/* RAFT_DDL_SESSION_H */
