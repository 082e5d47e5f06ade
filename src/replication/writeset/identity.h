/*-------------------------------------------------------------------------
 *
 * identity.h
 *	  The key: the columns by which every node finds the same row.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_IDENTITY_H
#define RAFT_WRITESET_IDENTITY_H

#include "raft_pg.h"

#include "nodes/bitmapset.h"
#include "utils/relcache.h"

/* The numbers of the key's columns: those of a unique index if one is suitable, else all. */
extern Bitmapset *raft_identity_columns(Relation table, bool *is_unique);

/*
 * Numbers of the columns on which the key, or a unique or exclusion index, depends.
 * An update that changes none of them cannot collide with another row.
 */
extern Bitmapset *raft_identity_unique_columns(Relation table, const Bitmapset *key);

/* Has the table no unique or exclusion index, so that a row's versions cannot collide? */
extern bool raft_identity_allows_duplicates(Relation table);

/* May this transaction have added an index or NOT NULL to the table, in or after this command? */
extern bool raft_identity_is_stricter(Relation table, CommandId since);

#endif							/* RAFT_WRITESET_IDENTITY_H */
