/*-------------------------------------------------------------------------
 *
 * triggers.h
 *	  Keeps DDL away from the capture triggers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_TRIGGERS_H
#define RAFT_DDL_TRIGGERS_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"
#include "util/utility.h"

/* For hooks.c.  Raise an ERROR if a statement would stop the capture of a table's writes. */
extern void raft_triggers_utility(const RaftUtility *call);
extern void raft_triggers_object_access(ObjectAccessType access, Oid class_id, Oid object_id,
										bool is_internal);

#endif							/* RAFT_DDL_TRIGGERS_H */
