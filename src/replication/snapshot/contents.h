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

#include "nodes/pg_list.h"

typedef enum RaftItemKind
{
	RAFT_ITEM_TABLE,
	RAFT_ITEM_PARTITIONED,		/* has no rows: its partitions are separate items */
	RAFT_ITEM_MATERIALIZED,		/* a materialized view that is populated */
	RAFT_ITEM_SEQUENCE
} RaftItemKind;

/* A relation whose rows or position a snapshot contains, as described by the source. */
typedef struct RaftSnapshotItem
{
	RaftItemKind kind;
	bool		is_own;			/* belongs to raft_pg */
	char	   *schema;
	char	   *name;
	char	   *qualified;		/* schema and name, quoted if necessary */
	char	   *shape;			/* raft.describe_table(); of a sequence: its options */
	char	   *rules;
	uint64		bytes;
	char	   *position;		/* of a sequence: the last two arguments of setval() */

	Oid			oid;			/* OID on this node; InvalidOid: must be created */
	Oid			replaced;		/* the one on this node that it replaces; InvalidOid: none */
	bool		is_new;			/* created in this transaction */
} RaftSnapshotItem;

static inline bool
raft_item_is_table(const RaftSnapshotItem *item)
{
	return item->kind == RAFT_ITEM_TABLE || item->kind == RAFT_ITEM_PARTITIONED;
}

static inline bool
raft_item_has_rows(const RaftSnapshotItem *item)
{
	return item->kind == RAFT_ITEM_TABLE || item->kind == RAFT_ITEM_MATERIALIZED;
}

/* Gets the items from the source, in its current transaction.  Raises an error if it lacks one. */
extern List *raft_contents_read(void);

/*
 * Finds each item on this node.  Returns false if any must be created, because it is missing or has
 * another definition.  In a replicated database that means all of them, and so does "redefine".
 */
extern bool raft_contents_compare(List *items, bool redefine);

/* Returns the local relation of this name; InvalidOid if there is none. */
extern Oid	raft_item_find(const RaftSnapshotItem *item);

#endif							/* RAFT_SNAPSHOT_CONTENTS_H */
