/*-------------------------------------------------------------------------
 *
 * contents.h
 *	  The items of a snapshot, compared with those of this node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_CONTENTS_H
#define RAFT_SNAPSHOT_CONTENTS_H

#include "raft_pg.h"

#include "catalog/pg_class.h"
#include "nodes/pg_list.h"

/* A relation whose rows or position a snapshot contains, as described by the source. */
typedef struct RaftSnapshotItem
{
	char		kind;			/* pg_class.relkind */
	char	   *schema;
	char	   *name;
	Oid			source_oid;
	Oid			oid;			/* on this node, once the catalogs have been copied */
	bool		is_own;			/* belongs to raft_pg */
	uint64		bytes;			/* on the source's disk */
	int64		last_value;		/* of a sequence */
	bool		is_called;		/* likewise */
	char	   *shape;			/* of raft.describe_table(), in a group for commands only */
	char	   *rules;			/* likewise */
} RaftSnapshotItem;

/* Is the item a table or materialized view with a file? */
static inline bool
raft_item_has_rows(const RaftSnapshotItem *item)
{
	return item->kind == RELKIND_RELATION || item->kind == RELKIND_MATVIEW;
}

/*
 * Gets the items from the source, in its current transaction, with raft_pg's own tables first.
 * Raises an error if it lacks a table that raft_add_table() has named.
 */
extern List *raft_contents_read(void);

/*
 * For a snapshot without catalog rows: finds each item on this node.  Raises ERROR 42P01 if one is
 * missing, 55000 if it differs, and 0A000 if its rows would mean something else here.
 */
extern void raft_contents_match(List *items);

/* After the rows have been copied: checks the foreign keys by which other tables refer to them. */
extern void raft_contents_check_references(List *items);

#endif							/* RAFT_SNAPSHOT_CONTENTS_H */
