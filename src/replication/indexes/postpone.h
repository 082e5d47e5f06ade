/*-------------------------------------------------------------------------
 *
 * postpone.h
 *	  DDL beside unbuilt indexes, and DDL whose indexes are built later.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_POSTPONE_H
#define RAFT_INDEXES_POSTPONE_H

#include "raft_pg.h"

#include "catalog/objectaccess.h"
#include "util/utility.h"

/* Around CREATE INDEX and ALTER TABLE, also as parts of other statements. */
extern void raft_postpone_utility(const RaftUtility *call);

/* Sees relations come and go.  It may make a new one visible, so call it last. */
extern void raft_postpone_object_access(ObjectAccessType access, Oid relation, const void *arg);

#endif							/* RAFT_INDEXES_POSTPONE_H */
