/*-------------------------------------------------------------------------
 *
 * replaced.h
 *	  Drops what a snapshot replaces, while other sessions can still read it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_REPLACED_H
#define RAFT_SNAPSHOT_REPLACED_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/*
 * In a replicated database, drops all objects; otherwise the tables that these items replace, with
 * an error if anything depends on them.  Waits for their readers, and then lets in new ones.
 */
extern void raft_replaced_drop(List *items);

/* Call just before the commit, which deletes their files: waits until no session reads them. */
extern void raft_replaced_lock(void);

#endif							/* RAFT_SNAPSHOT_REPLACED_H */
