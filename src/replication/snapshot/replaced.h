/*-------------------------------------------------------------------------
 *
 * replaced.h
 *	  Local objects that the source defines differently, or no longer has.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_REPLACED_H
#define RAFT_SNAPSHOT_REPLACED_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/*
 * Moves aside what the snapshot replaces, to free its names.  Raises an error that lists any
 * dependent objects.  redefine: see raft_contents_compare().
 */
extern void raft_replaced_move(List *items, bool redefine);

/* Drops it.  Waits until no other session uses it. */
extern void raft_replaced_drop(void);

#endif							/* RAFT_SNAPSHOT_REPLACED_H */
