/*-------------------------------------------------------------------------
 *
 * not_preloaded.h
 *	  Makes a member read-only if its server was started without the library.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_NOT_PRELOADED_H
#define RAFT_SESSION_NOT_PRELOADED_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"
#include "nodes/nodes.h"

/*
 * Returns true if the current database must look like a standby, because it belongs to a group.
 * Call this only in a server that has not preloaded the library.
 */
extern bool raft_misses_preload(void);

/* Call this if a login loads the library.  Until then, the functions below do nothing. */
extern void raft_not_preloaded_login(void);

/* Hooks, which hooks.c calls if the library is not preloaded.  They refuse writes, and say why. */
extern void raft_not_preloaded_before_query(void);
extern void raft_not_preloaded_before_statement(Node *statement);
extern void raft_not_preloaded_object_access(ObjectAccessType access, Oid object);
extern void raft_not_preloaded_explain(ErrorData *edata);

#endif							/* RAFT_SESSION_NOT_PRELOADED_H */
