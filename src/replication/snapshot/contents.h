/*-------------------------------------------------------------------------
 *
 * contents.h
 *	  The schemas, tables and sequences of a copy, compared with those of this node.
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
	bool		is_schema;		/* its tables and sequences are separate parts, which follow it */
	bool		is_sequence;
	bool		has_rows;		/* false: a partitioned table; its partitions are separate parts */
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
	bool		is_other;		/* a table that is defined in another way here */
	bool		is_new;			/* created in this transaction, without indexes */
	Oid			replaced;		/* the one on this node that it replaces; InvalidOid: none */
	bool		is_inside;		/* created and replaced together with its schema */
} RaftSnapshotItem;

static inline bool
raft_item_is_table(const RaftSnapshotItem *part)
{
	return !part->is_schema && !part->is_sequence;
}

/*
 * Gets the parts from the source, in its current transaction.  Raises an error if one
 * does not exist there.
 */
extern List *raft_contents_read(void);

/* Returns true if both lists name the same parts. */
extern bool raft_contents_equal(List *parts, List *others);

/*
 * Finds each part on this node.  A part that does not exist, or is defined differently,
 * will be created.  In the latter case, the existing table will be dropped.  redefine: this
 * node may lack definitions of any kind, so schemas are replaced even if their tables are alike.
 */
extern void raft_contents_compare(List *parts, bool redefine);

/* Returns the one on this node with this name; InvalidOid if there is none. */
extern Oid	raft_item_find(const RaftSnapshotItem *part);

#endif							/* RAFT_SNAPSHOT_CONTENTS_H */
