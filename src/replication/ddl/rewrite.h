/*-------------------------------------------------------------------------
 *
 * rewrite.h
 *	  What other nodes execute instead of some statements.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_REWRITE_H
#define RAFT_DDL_REWRITE_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/* NULL: the text of the statement itself.  Call this before it is executed. */
extern const char *raft_ddl_rewrite(Node *statement);

/* Does a query fill a new table?  Then the others get its rows. */
extern bool raft_ddl_is_filled(Node *statement);

#endif							/* RAFT_DDL_REWRITE_H */
