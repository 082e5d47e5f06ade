/*-------------------------------------------------------------------------
 *
 * identity.h
 *	  Replica identity: the key by which every node finds the same row.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_IDENTITY_H
#define RAFT_WRITESET_IDENTITY_H

#include "raft_pg.h"

#include "nodes/bitmapset.h"
#include "utils/relcache.h"

/* The replica identity's index.  InvalidOid for REPLICA IDENTITY FULL, or if there is none. */
extern Oid	raft_identity_index(Relation table);

/* Raises ERROR 55000 if the table has no replica identity. */
extern void raft_identity_check(Relation table);

/* Its column numbers; NULL if there is none. */
extern Bitmapset *raft_identity_columns(Relation table);

/*
 * Numbers of the columns on which the replica identity, or a unique or exclusion index, depends.
 * An update that changes none of them cannot collide with another row.
 */
extern Bitmapset *raft_identity_unique_columns(Relation table);

#endif							/* RAFT_WRITESET_IDENTITY_H */
