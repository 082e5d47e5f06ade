/*-------------------------------------------------------------------------
 *
 * cached.h
 *	  Makes a session evaluate the expressions of relations anew.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_CACHED_H
#define RAFT_DDL_CACHED_H

#include "raft_pg.h"

#include "nodes/nodes.h"

/* Discards the cached key and constraint of a partitioned table, or the expressions of an index. */
extern void raft_cached_forget_relation(Oid relation);

/* Discards all of these that a statement may need. */
extern void raft_cached_forget(const Node *statement);

#endif							/* RAFT_DDL_CACHED_H */
