/*-------------------------------------------------------------------------
 *
 * protection.h
 *	  Protects the extension's objects against changes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PROTECTION_H
#define RAFT_PROTECTION_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"
#include "util/utility_handler.h"

extern bool raft_is_extension_member(Oid class_id, Oid object_id);

/* Returns true if the statement is a DROP EXTENSION that names raft_pg. */
extern bool raft_is_drop_of_extension(Node *statement);

/* Returns true while this session is executing a DROP EXTENSION that names raft_pg. */
extern bool raft_extension_is_being_dropped(void);

/*
 * These raise an ERROR if an object of the extension is being altered or locked.  hooks.c calls them
 * from object_access_hook, and as a utility handler.
 */
extern void raft_protection_object_access(ObjectAccessType access, Oid class_id, Oid object_id,
										  int sub_id, const void *arg);
extern void raft_protection_utility(const RaftUtility *call);

/* --- restoring a dump --- */

/*
 * Returns true if this session has the settings with which a script of pg_dump begins.  Any role
 * can choose these settings, so do not base privileges on the result.
 */
extern bool raft_is_restoring(void);

/*
 * Utility handler that skips, with a NOTICE, the statements of a dump that would drop the
 * extension or set a node's label, or that would fail because the restoring role may not create the
 * extension or comment on it.
 */
extern void raft_restore_utility(const RaftUtility *call);

#endif							/* RAFT_PROTECTION_H */
