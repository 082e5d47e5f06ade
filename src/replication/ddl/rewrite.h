/*-------------------------------------------------------------------------
 *
 * rewrite.h
 *	  Rewrites statements that cannot be replayed as they are.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_REWRITE_H
#define RAFT_DDL_REWRITE_H

#include "raft_pg.h"

#include "catalog/pg_attribute.h"
#include "nodes/parsenodes.h"

/* Returns the text to replay; NULL = the original.  Call this before the statement is executed. */
extern const char *raft_ddl_rewrite(Node *statement);

/* Is this a DROP of relations that can be temporary?  Only the others are replayed. */
extern bool raft_ddl_drops_relations(Node *statement);

/* Does a query fill a new table?  Then the write set contains its rows. */
extern bool raft_ddl_is_filled(Node *statement);

/* The beginning of a definition of such a column: name, type and collation. */
extern char *raft_ddl_column_text(const char *name, Form_pg_attribute column,
								  bool with_compression);

#endif							/* RAFT_DDL_REWRITE_H */
