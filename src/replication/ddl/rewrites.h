/*-------------------------------------------------------------------------
 *
 * rewrites.h
 *	  Refuses a table rewrite by ALTER TABLE before it begins, if the log could not hold the rows.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_REWRITES_H
#define RAFT_DDL_REWRITES_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"
#include "util/utility_handler.h"

/* A utility handler.  Enables raft_rewrites_object_access() for the duration of ALTER TABLE. */
extern void raft_rewrites_utility(const RaftUtility *call);

/*
 * Call this from the object access hook for a relation or a column.  Raises ERROR 54000 if the
 * relation is the transient table of a rewrite that is too large for the log.
 */
extern void raft_rewrites_object_access(ObjectAccessType access, Oid relation, int column);

#endif							/* RAFT_DDL_REWRITES_H */
