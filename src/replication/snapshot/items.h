/*-------------------------------------------------------------------------
 *
 * items.h
 *	  Fetches and checks the list of relations whose data a Raft snapshot contains.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_ITEMS_H
#define RAFT_SNAPSHOT_ITEMS_H

#include "raft_pg.h"

#include "catalog/pg_class.h"
#include "nodes/pg_list.h"

/*
 * Describes one relation whose data a Raft snapshot contains: a table, materialized view or
 * sequence.  The source reports it in a row of raft.snapshot_contents().
 */
typedef struct RaftSnapshotItem
{
	char		kind;			/* pg_class.relkind */
	char	   *schema;
	char	   *name;
	Oid			oid;			/* the relation's OID on the source */
	bool		is_existing_internal;	/* true for one of raft_pg's internal tables that this node
										 * has already; one that an update has added on the source
										 * is created and filled like a user's table */
	uint64		bytes;			/* size on the source's disk, including TOAST */
	int64		last_value;		/* for a sequence, its last_value on the source */
	bool		is_called;		/* for a sequence, whether last_value has been used */
} RaftSnapshotItem;

/*
 * Returns true if this relation of a Raft snapshot stores rows, that is, if it is an ordinary table
 * or a materialized view, and not a sequence.
 */
static inline bool
raft_item_has_rows(const RaftSnapshotItem *item)
{
	return item->kind == RELKIND_RELATION || item->kind == RELKIND_MATVIEW;
}

/*
 * Fetches the relations that the Raft snapshot contains from the source, as a list of
 * RaftSnapshotItem, within the transaction that is open there.  raft_pg's internal tables come
 * first.  "has_catalogs" says whether the catalogs are copied, too.
 */
extern List *raft_contents_read(bool has_catalogs);

/*
 * Raises ERROR 42P01 unless each relation of a Raft snapshot ("items") exists on this node, with
 * the source's name and OID.  This is for a snapshot that copies no catalog rows.
 */
extern void raft_contents_match(List *items);

#endif							/* RAFT_SNAPSHOT_ITEMS_H */
