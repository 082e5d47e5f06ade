/*-------------------------------------------------------------------------
 *
 * trigger_protection.h
 *	  Prevents DDL from dropping or disabling the capture triggers, which record the writes to replicated
 *	  tables.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_TRIGGER_PROTECTION_H
#define RAFT_DDL_TRIGGER_PROTECTION_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"
#include "util/utility_handler.h"

/*
 * Executes a utility statement, as one of the handlers of the ProcessUtility hook in hooks.c.  If
 * the database is replicated, raises ERROR 0A000 if the statement drops, alters or comments on a
 * capture trigger by name.  These internal triggers record a table's writes, which would not be
 * replicated without them.
 */
extern void raft_triggers_utility(const RaftUtility *call);

/*
 * Handles the object access hook for triggers.  Raises ERROR 0A000 if a user creates a trigger
 * with the function raft.capture(), which is reserved for the capture triggers that record the
 * writes to replicated tables.  Resets a capture trigger to ENABLE ALWAYS if ENABLE or DISABLE
 * TRIGGER ALL has changed it.
 */
extern void raft_triggers_object_access(ObjectAccessType access, Oid class_id, Oid object_id,
										const void *arg);

#endif							/* RAFT_DDL_TRIGGER_PROTECTION_H */
