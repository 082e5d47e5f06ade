/*-------------------------------------------------------------------------
 *
 * identity.h
 *	  Chooses a table's key: the columns by which every node finds the same row.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_IDENTITY_H
#define RAFT_WRITESET_IDENTITY_H

#include "raft_pg.h"

#include "nodes/bitmapset.h"
#include "utils/relcache.h"

/*
 * Returns the attribute numbers of the table's key, the columns by which other nodes find a row.
 * These are the columns of the primary key or another unique index if one is suitable (see
 * is_suitable()), and otherwise all columns that are sent.  *is_unique is set to true in the first
 * case.
 */
extern Bitmapset *raft_identity_columns(Relation table, bool *is_unique);

/* Returns the attribute numbers of the table's columns that are key columns of an index. */
extern Bitmapset *raft_identity_index_columns(Oid oid);

/*
 * Returns the attribute numbers of the columns that any unique or exclusion index uses as key
 * columns, in expressions or in its predicate; 0 stands for the whole row.  An update that changes
 * none of these columns cannot collide with another row.
 *
 * Sets *allows_duplicates to true if the table has no unique or exclusion index at all.
 */
extern Bitmapset *raft_identity_unique_columns(Relation table, bool *allows_duplicates);

/*
 * Returns true if the current transaction may have added an index or a NOT NULL constraint to the
 * table, in command "since" or later.  Any change to the catalog row of an index or of a NOT NULL
 * column counts.
 */
extern bool raft_identity_is_stricter(Relation table, CommandId since);

#endif							/* RAFT_WRITESET_IDENTITY_H */
