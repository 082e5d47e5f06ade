/*-------------------------------------------------------------------------
 *
 * catalog_rows.h
 *	  Copies of the rows of a system catalog.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_ROWS_H
#define RAFT_CATALOG_ROWS_H

#include "raft_pg.h"

#include "access/htup.h"
#include "access/htup_details.h"
#include "access/skey.h"
#include "catalog/objectaddress.h"
#include "nodes/pg_list.h"
#include "utils/relcache.h"
#include "utils/snapshot.h"

/* The form of a catalog's row, as in RAFT_FORM(pg_class, tuple)->relname. */
#define RAFT_FORM(catalog, tuple)	((Form_##catalog) GETSTRUCT(tuple))

/*
 * The rows (HeapTuple) that match the keys, by the index if there is one, or all if there are no
 * keys.  Sees what the MVCC snapshot shows, or the newest state if that is NULL.
 */
extern List *raft_catalog_scan(Oid catalog, Oid index, ScanKey keys, int n_keys, Snapshot snapshot);

/* Likewise, those with this OID in the index's first column, or all if there is no index. */
extern List *raft_catalog_rows(Oid catalog, Oid index, AttrNumber column, Oid value,
							   Snapshot snapshot);

/* Likewise, all rows. */
#define raft_catalog_all(oid, snapshot)	raft_catalog_scan(oid, InvalidOid, NULL, 0, snapshot)

/* Likewise, the row of an object that an ObjectAddress can name; NULL if there is none. */
extern HeapTuple raft_catalog_object(Oid catalog, Oid object, Snapshot snapshot);

/* A copy of an object's row from this syscache.  It must exist; "kind" is for the error. */
extern HeapTuple raft_catalog_cached(int cache, Oid object, const char *kind);

/* A column of a catalog's row; 0 if it is null. */
extern Datum raft_catalog_value(Oid catalog, HeapTuple row, AttrNumber column);

/* Stores a changed copy of a row in place of its original. */
extern void raft_catalog_update(Oid catalog, HeapTuple row);

/* The rows of pg_depend (Form_pg_depend) about what depends on an object or on its columns, now. */
extern List *raft_catalog_dependents(Oid class_id, Oid object);

/* Likewise, those about what the object or its columns depend on, as the snapshot shows it. */
extern List *raft_catalog_dependencies(Oid class_id, Oid object, Snapshot snapshot);

/* The rows (HeapTuple) of pg_shdepend about an object or a column of this database, now. */
extern List *raft_catalog_shared_dependencies(const ObjectAddress *object);

/*
 * Like get_database_oid(), but also works in the launcher, and during authentication in the first
 * session after the server's start, where the index cannot be used yet.
 */
extern Oid	raft_find_database(const char *name);

#endif							/* RAFT_CATALOG_ROWS_H */
