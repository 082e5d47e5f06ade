/*-------------------------------------------------------------------------
 *
 * session/guard.h
 *	  Protects the extension's objects against changes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GUARD_H
#define RAFT_GUARD_H

#include "catalog/objectaccess.h"

/* Installs ProcessUtility_hook and ExecutorCheckPerms_hook; called in the postmaster. */
extern void raft_guard_init(void);

/* Called by the object access hook; raises an ERROR if a member of the extension is altered. */
extern void raft_guard_object_access(ObjectAccessType access, Oid class_id, Oid object_id,
									 int sub_id, const void *arg);

#endif							/* RAFT_GUARD_H */
