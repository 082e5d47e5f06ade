/*-------------------------------------------------------------------------
 *
 * identity.h
 *	  The key by which every node finds the same row.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_IDENTITY_H
#define RAFT_WRITESET_IDENTITY_H

#include "raft_pg.h"

#include "nodes/bitmapset.h"
#include "utils/relcache.h"

/*
 * The index of the replica identity, which is the primary key by default.  InvalidOid: the whole row is the key (REPLICA
 * IDENTITY FULL), or there is none.
 */
extern Oid	raft_identity_index(Relation table);

/* Raises ERROR 55000 if there is no key. */
extern void raft_identity_check(Relation table);

/* Numbers of its columns; NULL if there is no key. */
extern Bitmapset *raft_identity_columns(Relation table);

/*
 * Numbers of the columns on which a unique or exclusion index, or the key, depends in any way.  If none of them
 * changes, a row cannot collide with another one.
 */
extern Bitmapset *raft_identity_unique_columns(Relation table);

#endif							/* RAFT_WRITESET_IDENTITY_H */
