/*-------------------------------------------------------------------------
 *
 * catalog_rows.h
 *	  Convenience functions that return copies of the rows of system catalogs.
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

/* Returns the fixed part of a catalog tuple, as in RAFT_FORM(pg_class, tuple)->relname. */
#define RAFT_FORM(catalog, tuple)	((Form_##catalog) GETSTRUCT(tuple))

/*
 * Locks an object of a shared catalog until the transaction ends, or returns false if that would wait.
 * Unlike LockSharedObject(), this does not process invalidation messages.
 */
extern bool raft_try_lock_shared_object(Oid catalog, Oid object, uint16 sub_id, LOCKMODE mode);

/*
 * Returns a list of copies (HeapTuple) of the catalog's rows that match the scan keys, or of all
 * its rows if there are no keys.  "index" is the OID of the index to use, or InvalidOid for a
 * sequential scan.  As for systable_beginscan(), a NULL snapshot stands for the catalog snapshot.
 */
extern List *raft_catalog_scan(Oid catalog, Oid index, ScanKey keys, int n_keys, Snapshot snapshot);

/* Is like raft_catalog_scan(), but stops after "limit" rows. */
extern List *raft_catalog_scan_first(Oid catalog, Oid index, ScanKey keys, int n_keys, Snapshot snapshot,
									 int limit);

/*
 * Returns a list of copies (HeapTuple) of the catalog's rows that have the OID "value" in
 * "column", which must be the first column of the index.  If "index" is InvalidOid, returns all
 * rows.  A NULL snapshot stands for the catalog snapshot.
 */
extern List *raft_catalog_rows(Oid catalog, Oid index, AttrNumber column, Oid value,
							   Snapshot snapshot);

/* Returns a list of copies of all rows of a catalog. */
#define raft_catalog_all(oid, snapshot)	raft_catalog_scan(oid, InvalidOid, NULL, 0, snapshot)

/*
 * Returns a copy of an object's row, or NULL if there is none.  The catalog must be one that
 * get_object_oid_index() knows; a NULL snapshot stands for the catalog snapshot.
 */
extern HeapTuple raft_catalog_object(Oid catalog, Oid object, Snapshot snapshot);

/*
 * Returns a copy of an object's row from a syscache.  Raises an ERROR if there is none, and "kind"
 * names the type of object in the message.
 */
extern HeapTuple raft_catalog_cached(int cache, Oid object, const char *kind);

/* Returns the value of a column in a row of this catalog, or (Datum) 0 if it is null. */
extern Datum raft_catalog_value(Oid catalog, HeapTuple row, AttrNumber column);

/* Updates the catalog row at row->t_self, of which "row" is a modified copy. */
extern void raft_catalog_update(Oid catalog, HeapTuple row);

/*
 * Like raft_catalog_update(), but for a row from SearchSysCacheLockedCopy1().  Also releases its tuple lock, and
 * makes the change visible.  In pg_class and pg_database, heap_update() requires that lock, which keeps out
 * in-place updates.
 */
extern void raft_catalog_update_locked(Oid catalog, HeapTuple row);

/*
 * Returns the current rows of pg_depend (Form_pg_depend) whose referenced object is this object or
 * one of its columns.
 */
extern List *raft_catalog_dependents(Oid class_id, Oid object);

/*
 * Returns the rows of pg_depend (Form_pg_depend) whose dependent object is this object or one of
 * its columns, as the snapshot sees them.
 */
extern List *raft_catalog_dependencies(Oid class_id, Oid object, Snapshot snapshot);

/* Returns the rows of pg_subscription (HeapTuple) that belong to a database. */
extern List *raft_catalog_subscriptions(Oid database, Snapshot snapshot);

/* Returns pg_shdepend.dbid for the current database's objects in this catalog. */
extern Oid	raft_shdepend_database(Oid class_id);

/*
 * Returns the current rows of pg_shdepend (HeapTuple) whose dependent object is this object or
 * column of the current database.
 */
extern List *raft_catalog_shared_dependencies(const ObjectAddress *object);

/* Returns the current rows of pg_shdepend (HeapTuple) that refer to a role, from all databases. */
extern List *raft_catalog_role_dependents(Oid role);

/*
 * Returns the OID of the database with this name, or InvalidOid.  Unlike get_database_oid(), this
 * also works before the shared relcache entries are built, when the index cannot be used yet: in
 * the launcher, and during the authentication of the first session after the server's start.
 */
extern Oid	raft_find_database(const char *name);

/*
 * Returns a list with a copy of this database's row of pg_database (HeapTuple), or NIL if there is none.  Like
 * raft_find_database(), this also works before the shared relcache entries are built.
 */
extern List *raft_database_rows(Oid database);

#endif							/* RAFT_CATALOG_ROWS_H */
