/*-------------------------------------------------------------------------
 *
 * constants.h
 *	  What differs between nodes within the values of shared columns.
 *
 * A stored expression or a fast default can contain the OID of a role, or a composite value.
 * Recent minor releases stamp the latter with a WAL position, which they also keep in attoptions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_CONSTANTS_H
#define RAFT_CATALOG_CONSTANTS_H

#include "raft_pg.h"

#include "access/xlogdefs.h"
#include "lib/stringinfo.h"
#include "replication/catalog/catalogs.h"

/*
 * Returns a pg_node_tree without the values of the constants that may differ between nodes.  Reads
 * no catalog, since their types may have been dropped.
 */
extern Datum raft_tree_mask(Datum tree);

/*
 * Appends the constants of a row that other nodes must build anew, from its trees and from
 * attmissingval.  Appends nothing if there are none.
 */
extern void raft_constants_send(StringInfo out, const RaftCatalog *catalog, HeapTuple row);

/*
 * Appends what raft_tree_mask() removes from the trees of a row, as bytes that are equal on all
 * nodes.  Needs an active snapshot.
 */
extern void raft_constants_describe(StringInfo out, const RaftCatalog *catalog, HeapTuple row);

/*
 * Returns a copy of the stored row with these constants as this node needs them.  All types must be
 * visible.  Raises ERROR XX001 if the bytes are corrupted.
 */
extern HeapTuple raft_constants_receive(StringInfo in, const RaftCatalog *catalog, HeapTuple row);

/* Returns attoptions without the column's version.  Sets *isnull if nothing is left. */
extern Datum raft_attoptions_strip(Datum options, bool *isnull);

/* The state of the next two functions while one set of rows is stored.  Initialize it to zero. */
typedef struct RaftAttributeVersions
{
	XLogRecPtr	version;		/* of all new columns */
	Oid			relation;		/* that of the last row */
	bool		is_versioned;	/* do its columns have versions? */
	List	   *retyped;		/* the columns (ObjectAddress) that have changed their type */
} RaftAttributeVersions;

/*
 * Returns a row of pg_attribute, which has no version yet, with this node's version.  "old" is the
 * deleted row with the same key, or NULL.  The relation's new row of pg_class must be stored.
 * The result may be "row" itself.
 */
extern HeapTuple raft_attribute_set_version(RaftAttributeVersions *versions, HeapTuple row,
											HeapTuple old);

/*
 * Gives a new version to the columns that have changed their type, and ends the command if there
 * are any.  Call it once all rows are visible, before any composite value is built.
 */
extern void raft_attribute_versions_finish(RaftAttributeVersions *versions);

#endif							/* RAFT_CATALOG_CONSTANTS_H */
