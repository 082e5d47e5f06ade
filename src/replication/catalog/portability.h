/*-------------------------------------------------------------------------
 *
 * portability.h
 *	  Keeps what depends on the processor architecture out of a group that has several.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_PORTABILITY_H
#define RAFT_CATALOG_PORTABILITY_H

#include "raft_pg.h"

#include "replication/catalog/changes.h"

/*
 * These raise ERROR 0A000 if another member has another architecture, and the catalog changes, or
 * this choice of the apply function, would make nodes differ.
 */
extern void raft_portability_check_changes(const RaftChanges *changes);
extern void raft_portability_check_function(const char *name);

/*
 * Raises ERROR 0A000 if the database, which this node is copying from one of another architecture,
 * has any such thing.  "function" is its apply function, or NULL.
 */
extern void raft_portability_check_copy(const char *function);

#endif							/* RAFT_CATALOG_PORTABILITY_H */
