/*-------------------------------------------------------------------------
 *
 * replaced.h
 *	  What this node has and the source defines in another way, or no longer has.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_REPLACED_H
#define RAFT_SNAPSHOT_REPLACED_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/*
 * Moves aside what the copy replaces, so that its names are available.  Raises an error that lists everything that
 * depends on it.  redefine: see raft_contents_compare().
 */
extern void raft_replaced_move(List *parts, bool redefine);

/* Drops it.  Waits until no other session uses it. */
extern void raft_replaced_drop(void);

#endif							/* RAFT_SNAPSHOT_REPLACED_H */
