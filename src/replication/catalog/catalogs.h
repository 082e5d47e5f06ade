/*-------------------------------------------------------------------------
 *
 * catalogs.h
 *	  Which system catalogs are replicated, and which of their columns.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_CATALOGS_H
#define RAFT_CATALOG_CATALOGS_H

#include "access/htup_details.h"
#include "access/skey.h"
#include "catalog/objectaddress.h"
#include "nodes/pg_list.h"
#include "replication/writeset/values.h"
#include "util/catalog_rows.h"
#include "utils/snapshot.h"

typedef enum RaftColumnClass
{
	RAFT_COLUMN_SHARED,			/* has the same value on all nodes */
	RAFT_COLUMN_MAPPED,			/* has OIDs of roles or tablespaces, and is sent by their names */
	RAFT_COLUMN_LOCAL			/* each node has its own value */
} RaftColumnClass;

/* A replicated catalog of this server.  It lives as long as the process. */
typedef struct RaftCatalog
{
	Oid			oid;
	const char *name;
	TupleDesc	descriptor;
	RaftColumnClass *classes;	/* for each column */
	bool	   *is_sent;		/* likewise; true for some local ones, too (rows.h) */
	const RaftCodec **codecs;	/* likewise; NULL for attmissingval, which has a pseudo-type */
	Oid			index;			/* finds a row; unique, except in pg_depend and pg_shdepend */
	int			n_keys;
	ScanKeyData *keys;			/* for that index, with the heap's column numbers and no values */
	bool		has_objects;	/* each row is an object, whose OID is in the first column */
	Oid			owner_class;	/* these three are for raft_catalog_owner() */
	AttrNumber	owner_column;
	AttrNumber	class_column;
} RaftCatalog;

/*
 * Returns the replicated catalog with this OID, or NULL if the relation is none.  Raises ERROR
 * 0A000 for a catalog or a column that catalogs.c does not list.  Needs a transaction.
 */
extern const RaftCatalog *raft_catalog_get(Oid relation);

/* Returns all replicated catalogs (RaftCatalog), with pg_class first. */
extern List *raft_catalogs_all(void);

/* Returns the whole object to which a row belongs: for a row of pg_attribute, its relation. */
extern ObjectAddress raft_catalog_owner(const RaftCatalog *catalog, HeapTuple row);

/* Returns the value of a column, numbered from 1, of a row. */
extern Datum raft_row_value(const RaftCatalog *catalog, HeapTuple row, int column, bool *isnull);

/* Returns a copy of a row with another value in one column.  (Datum) 0 stands for null. */
extern HeapTuple raft_row_replace(const RaftCatalog *catalog, HeapTuple row, int column,
								  Datum value);

/*
 * Returns copies of the rows (HeapTuple) that have the same key as this one, which need not be
 * stored.  Sees what the snapshot shows; with NULL, the state before the current command.
 */
extern List *raft_catalog_find(const RaftCatalog *catalog, HeapTuple key, Snapshot snapshot);

#endif							/* RAFT_CATALOG_CATALOGS_H */
