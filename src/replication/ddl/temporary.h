/*-------------------------------------------------------------------------
 *
 * temporary.h
 *	  Does a statement concern temporary objects, which are not replicated?
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_TEMPORARY_H
#define RAFT_DDL_TEMPORARY_H

#include "raft_pg.h"

#include "catalog/objectaddress.h"

typedef enum RaftConcern
{
	RAFT_CONCERNS_PERMANENT,	/* or nothing that exists */
	RAFT_CONCERNS_TEMPORARY,
	RAFT_CONCERNS_BOTH
} RaftConcern;

/* What does this statement define, alter or drop?  Call this before it is executed. */
extern RaftConcern raft_ddl_concern(Node *statement);

/* Is it in a temporary schema, or bound to a session (session_bound.h)? */
extern bool raft_is_temporary_object(const ObjectAddress *object);

/* These only look at the schema: of the object, or of its table.  Both are false without one. */
extern bool raft_is_in_temporary_schema(const ObjectAddress *object);
extern bool raft_is_permanent_object(const ObjectAddress *object);

/* Is it temporary, or for another reason unknown to other nodes by its name? */
extern bool raft_is_local_relation(Oid relation);

#endif							/* RAFT_DDL_TEMPORARY_H */
