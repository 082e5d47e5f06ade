/*-------------------------------------------------------------------------
 *
 * catalogs.h
 *	  Defines which system catalogs are replicated, and which of their columns.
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

/* Says how the value of a catalog's column on one node relates to its value on other nodes. */
typedef enum RaftColumnClass
{
	RAFT_COLUMN_SHARED,			/* the column has the same value on all nodes */
	RAFT_COLUMN_MAPPED,			/* the column has OIDs of roles or tablespaces, which differ
								 * between servers and are sent as names */
	RAFT_COLUMN_LOCAL			/* each node has its own value, as in relfilenode */
} RaftColumnClass;

/* Describes a system catalog whose rows are replicated.  Lives as long as the process. */
typedef struct RaftCatalog
{
	Oid			oid;
	const char *name;
	TupleDesc	descriptor;
	RaftColumnClass *classes;	/* for each column, whether it is equal on all nodes, contains role
								 * or tablespace OIDs, or is local */
	bool	   *is_sent;		/* for each column, whether its value is sent to other nodes; true
								 * also for those local columns from which the receiver derives its
								 * own value (see RaftRow) */
	const RaftCodec **codecs;	/* for each column, how its values are encoded; NULL for
								 * attmissingval, whose type is anyarray */
	Oid			index;			/* OID of the index used to look up a row: the primary key, except
								 * in pg_depend and pg_shdepend, which have none */
	int			n_keys;			/* number of key columns of the catalog's lookup index (field
								 * "index") */
	ScanKeyData *keys;			/* one equality scan key for each key column of the lookup index,
								 * with the heap's column numbers; sk_argument is not set */
	bool		has_objects;	/* true if each row is an object of its own, with its OID in the
								 * first column, as in pg_proc */

	/*
	 * How raft_catalog_row_object() finds the object to which a row belongs.  The object's OID is
	 * in column owner_column.  The OID of the object's catalog is in column class_column; if
	 * class_column is 0, that OID is owner_class.  Columns are numbered from 1.
	 */
	Oid			owner_class;
	AttrNumber	owner_column;
	AttrNumber	class_column;
} RaftCatalog;

/*
 * Returns the description of the replicated catalog with this OID, or NULL if the relation is not
 * a replicated catalog.  Raises ERROR 0A000 for a system catalog that is unknown to catalogs.c, or
 * that has an unknown column.  Must be called in a transaction.
 */
extern const RaftCatalog *raft_catalog_get(Oid relation);

/* Returns a list of all replicated catalogs (RaftCatalog) of this server, with pg_class first. */
extern List *raft_catalogs_all(void);

/*
 * Returns the address of the object to which a catalog row belongs; for a row of pg_attribute, for
 * example, that is its relation.  objectSubId is always 0.
 */
extern ObjectAddress raft_catalog_row_object(const RaftCatalog *catalog, HeapTuple row);

/* Returns the value of a column, numbered from 1, in a row of the catalog, like heap_getattr(). */
extern Datum raft_row_value(const RaftCatalog *catalog, HeapTuple row, int column, bool *isnull);

/*
 * Returns a copy of a catalog row in which one column, numbered from 1, has the given value.
 * (Datum) 0 sets the column to null.
 */
extern HeapTuple raft_row_replace(const RaftCatalog *catalog, HeapTuple row, int column,
								  Datum value);

/*
 * Returns copies of the stored rows (HeapTuple) of a catalog that have the same values as the
 * tuple "key" in the columns of catalog->index.  "key" need not be stored itself.
 *
 * The scan uses the given snapshot.  With NULL it uses the catalog snapshot, which does not show
 * the changes of the current command.
 */
extern List *raft_catalog_find(const RaftCatalog *catalog, HeapTuple key, Snapshot snapshot);

/* Like raft_catalog_find(), but stops after "limit" rows. */
extern List *raft_catalog_find_first(const RaftCatalog *catalog, HeapTuple key, Snapshot snapshot, int limit);

/*
 * Deletes all rows whose column number "column" contains the OID "value" from a catalog, on this
 * node only, as for pg_statistic_ext_data.  "index" is the OID of an index of that catalog
 * whose first column is "column".
 */
extern void raft_catalog_delete_local_rows(Oid catalog, Oid index, AttrNumber column, Oid value);

/* Raises ERROR 55R02, which reports that the named catalog differs from that of the other nodes. */
pg_noreturn extern void raft_catalog_report_difference(const char *catalog, const char *detail);

#endif							/* RAFT_CATALOG_CATALOGS_H */
