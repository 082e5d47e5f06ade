/*-------------------------------------------------------------------------
 *
 * large_objects.h
 *	  Replaces this node's large objects with those of the source.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_LARGE_OBJECTS_H
#define RAFT_SNAPSHOT_LARGE_OBJECTS_H

#include "raft_pg.h"

/*
 * Call this in the source's transaction that also sends the rows, when the roles exist.  Does
 * nothing unless the database is replicated.
 */
extern void raft_copy_large_objects(void);

#endif							/* RAFT_SNAPSHOT_LARGE_OBJECTS_H */
