/*-------------------------------------------------------------------------
 *
 * session_bound.h
 *	  Objects in permanent schemas that end with a session, and so belong to one node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_SESSION_BOUND_H
#define RAFT_DDL_SESSION_BOUND_H

#include "raft_pg.h"

#include "catalog/objectaddress.h"
#include "utils/snapshot.h"

/* Is it one, or a part of one, as the current command has left it? */
extern bool raft_is_session_bound(const ObjectAddress *object);

/* Was it one before the current statement, which is dropping it? */
extern bool raft_was_session_bound(const ObjectAddress *object);

/* Can this statement create one? */
extern bool raft_may_bind_to_session(const Node *statement);

/*
 * Has such a statement defined only those?  "before" shows the catalogs without its effects.
 * Raises ERROR 0A000 if an object has become or ceased to be one.
 */
extern bool raft_has_bound_to_session(const List *objects, Snapshot before);

/* Drops all of them on this node, of whichever session.  Waits for their locks. */
extern void raft_drop_session_bound(void);

#endif							/* RAFT_DDL_SESSION_BOUND_H */
