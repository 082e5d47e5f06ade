/*-------------------------------------------------------------------------
 *
 * replicated.h
 *	  Which tables are replicated: those with the capture triggers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_REPLICATED_H
#define RAFT_WRITESET_REPLICATED_H

#include "raft_pg.h"

#include "access/htup.h"
#include "catalog/objectaccess.h"
#include "catalog/pg_trigger.h"
#include "nodes/parsenodes.h"

/* Is this table, or one that it is a partition of, replicated? */
extern bool raft_is_replicated(Oid table);

/* All of them, also partitions: a list of OIDs. */
extern List *raft_replicated_tables(void);

/* Create and drop the triggers, on partitions too.  Locks out writers; checks no privileges. */
extern void raft_replicated_begin(Oid table);
extern void raft_replicated_end(Oid table);

/* The current command has enabled or disabled this row of pg_trigger.  Ours still fire always. */
extern void raft_replicated_keep(HeapTuple copy);

/* Is this the function of these triggers? */
extern bool raft_is_capture(Oid function);

/* Is this the name of one of these triggers? */
extern bool raft_is_capture_name(const char *name);

/* A session drops, or has created or altered, this trigger.  Raises an ERROR if capture stops. */
extern void raft_replicated_check_trigger(const FormData_pg_trigger *trigger,
										  ObjectAccessType access);

#endif							/* RAFT_WRITESET_REPLICATED_H */
