/*-------------------------------------------------------------------------
 *
 * contents.h
 *	  The schemas, tables and sequences of a snapshot, compared with those of this node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_CONTENTS_H
#define RAFT_SNAPSHOT_CONTENTS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/* A replicated schema, a table or a sequence, as described by the source. */
typedef struct RaftSnapshotItem
{
	bool		is_schema;		/* its tables and sequences are separate items, which follow it */
	bool		is_sequence;
	bool		has_rows;		/* false if partitioned: partitions are separate items */
	bool		is_own;			/* belongs to the extension */
	char	   *schema;
	char	   *name;			/* of a schema: "" */
	char	   *qualified;		/* schema and name, quoted if necessary */
	char	   *shape;			/* raft.describe_table(); of a sequence: its options */
	char	   *rules;
	List	   *columns;		/* of String: the columns to copy */
	bool		is_binary;
	uint64		bytes;
	char	   *position;		/* of a sequence: the last two arguments of setval() */

	Oid			oid;			/* OID on this node; InvalidOid: must be created */
	bool		is_other;		/* a table whose definition differs on this node */
	bool		is_new;			/* created in this transaction, without indexes */
	Oid			replaced;		/* the one on this node that it replaces; InvalidOid: none */
	bool		is_inside;		/* created and replaced together with its schema */
} RaftSnapshotItem;

static inline bool
raft_item_is_table(const RaftSnapshotItem *item)
{
	return !item->is_schema && !item->is_sequence;
}

/* Gets the items from the source, in its current transaction.  Raises an error if it lacks one. */
extern List *raft_contents_read(void);

/* Returns true if both lists name the same items. */
extern bool raft_contents_equal(List *items, List *others);

/*
 * Finds each item on this node.  One that is missing will be created; one whose definition differs,
 * replaced.  redefine: this node may have missed DDL, so replace schemas even if their tables
 * match.
 */
extern void raft_contents_compare(List *items, bool redefine);

/* Returns the local object of this name; InvalidOid if there is none. */
extern Oid	raft_item_find(const RaftSnapshotItem *item);

#endif							/* RAFT_SNAPSHOT_CONTENTS_H */
