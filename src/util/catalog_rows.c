/*-------------------------------------------------------------------------
 *
 * catalog_rows.c
 *	  Convenience functions that return copies of the rows of system catalogs.
 *
 *-------------------------------------------------------------------------
 */
#include "util/catalog_rows.h"

#include "access/genam.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/indexing.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_subscription.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/syscache.h"

List *
raft_catalog_scan_first(Oid catalog, Oid index, ScanKey keys, int n_keys, Snapshot snapshot, int limit)
{
	Relation	relation = table_open(catalog, AccessShareLock);
	bool		by_index = n_keys > 0 && OidIsValid(index);
	SysScanDesc scan = systable_beginscan(relation, index, by_index, snapshot, n_keys, keys);
	List	   *rows = NIL;
	HeapTuple	row;

	while (list_length(rows) < limit && HeapTupleIsValid(row = systable_getnext(scan)))
		rows = lappend(rows, heap_copytuple(row));
	systable_endscan(scan);
	table_close(relation, AccessShareLock);
	return rows;
}

List *
raft_catalog_scan(Oid catalog, Oid index, ScanKey keys, int n_keys, Snapshot snapshot)
{
	return raft_catalog_scan_first(catalog, index, keys, n_keys, snapshot, PG_INT32_MAX);
}

List *
raft_catalog_rows(Oid catalog, Oid index, AttrNumber column, Oid value, Snapshot snapshot)
{
	ScanKeyData key;

	ScanKeyInit(&key, column, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(value));
	return raft_catalog_scan(catalog, index, &key, OidIsValid(index) ? 1 : 0, snapshot);
}

HeapTuple
raft_catalog_object(Oid catalog, Oid object, Snapshot snapshot)
{
	List	   *rows = raft_catalog_rows(catalog, get_object_oid_index(catalog),
										 get_object_attnum_oid(catalog), object, snapshot);

	return rows == NIL ? NULL : linitial(rows);
}

HeapTuple
raft_catalog_cached(int cache, Oid object, const char *kind)
{
	HeapTuple	row = SearchSysCacheCopy1(cache, ObjectIdGetDatum(object));

	if (!HeapTupleIsValid(row))
		elog(ERROR, "cache lookup failed for %s %u", kind, object);
	return row;
}

Datum
raft_catalog_value(Oid catalog, HeapTuple row, AttrNumber column)
{
	Relation	relation = table_open(catalog, AccessShareLock);
	bool		isnull;
	Datum		value = heap_getattr(row, column, RelationGetDescr(relation), &isnull);

	table_close(relation, AccessShareLock);
	return isnull ? (Datum) 0 : value;
}

void
raft_catalog_update(Oid catalog, HeapTuple row)
{
	Relation	relation = table_open(catalog, RowExclusiveLock);

	CatalogTupleUpdate(relation, &row->t_self, row);
	table_close(relation, RowExclusiveLock);
}

void
raft_catalog_update_locked(Oid catalog, HeapTuple row)
{
	Relation	relation = table_open(catalog, RowExclusiveLock);
	ItemPointerData tid = row->t_self;

	CatalogTupleUpdate(relation, &tid, row);
	UnlockTuple(relation, &tid, InplaceUpdateTupleLock);
	table_close(relation, NoLock);
	CommandCounterIncrement();
}

/*
 * Returns the rows of pg_depend (Form_pg_depend) that one of its two indexes has for an object.
 * class_column is the index's first column; in both indexes, the object's OID is the next column.
 */
static List *
depend_rows(Oid index, AttrNumber class_column, Oid class_id, Oid object, Snapshot snapshot)
{
	List	   *rows;
	ScanKeyData keys[2];
	ListCell   *cell;

	ScanKeyInit(&keys[0], class_column, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(class_id));
	ScanKeyInit(&keys[1], class_column + 1, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(object));
	rows = raft_catalog_scan(DependRelationId, index, keys, 2, snapshot);
	foreach(cell, rows)
		lfirst(cell) = GETSTRUCT((HeapTuple) lfirst(cell));
	return rows;
}

List *
raft_catalog_dependents(Oid class_id, Oid object)
{
	return depend_rows(DependReferenceIndexId, Anum_pg_depend_refclassid, class_id, object, NULL);
}

List *
raft_catalog_dependencies(Oid class_id, Oid object, Snapshot snapshot)
{
	return depend_rows(DependDependerIndexId, Anum_pg_depend_classid, class_id, object, snapshot);
}

List *
raft_catalog_subscriptions(Oid database, Snapshot snapshot)
{
	return raft_catalog_rows(SubscriptionRelationId, SubscriptionNameIndexId,
							 Anum_pg_subscription_subdbid, database, snapshot);
}

Oid
raft_shdepend_database(Oid class_id)
{
	return IsSharedRelation(class_id) ? InvalidOid : MyDatabaseId;
}

List *
raft_catalog_shared_dependencies(const ObjectAddress *object)
{
	Oid			database = raft_shdepend_database(object->classId);
	Oid			values[] = {database, object->classId, object->objectId};
	ScanKeyData keys[lengthof(values) + 1];

	for (int i = 0; i < (int) lengthof(values); i++)
		ScanKeyInit(&keys[i], Anum_pg_shdepend_dbid + i, BTEqualStrategyNumber, F_OIDEQ,
					ObjectIdGetDatum(values[i]));
	ScanKeyInit(&keys[lengthof(values)], Anum_pg_shdepend_objsubid, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(object->objectSubId));
	return raft_catalog_scan(SharedDependRelationId, SharedDependDependerIndexId, keys,
							 lengthof(keys), NULL);
}

List *
raft_catalog_role_dependents(Oid role)
{
	ScanKeyData keys[2];

	ScanKeyInit(&keys[0], Anum_pg_shdepend_refclassid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(AuthIdRelationId));
	ScanKeyInit(&keys[1], Anum_pg_shdepend_refobjid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(role));
	return raft_catalog_scan(SharedDependRelationId, SharedDependReferenceIndexId, keys,
							 lengthof(keys), NULL);
}

Oid
raft_find_database(const char *name)
{
	Oid			index = criticalSharedRelcachesBuilt ? DatabaseNameIndexId : InvalidOid;
	ScanKeyData key;
	List	   *rows;

	ScanKeyInit(&key, Anum_pg_database_datname, BTEqualStrategyNumber, F_NAMEEQ,
				CStringGetDatum(name));
	rows = raft_catalog_scan(DatabaseRelationId, index, &key, 1, NULL);
	return rows == NIL ? InvalidOid : RAFT_FORM(pg_database, (HeapTuple) linitial(rows))->oid;
}

List *
raft_database_rows(Oid database)
{
	ScanKeyData key;

	ScanKeyInit(&key, Anum_pg_database_oid, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(database));
	return raft_catalog_scan(DatabaseRelationId, criticalSharedRelcachesBuilt ? DatabaseOidIndexId : InvalidOid,
							 &key, 1, NULL);
}

bool
raft_try_lock_shared_object(Oid catalog, Oid object, uint16 sub_id, LOCKMODE mode)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, InvalidOid, catalog, object, sub_id);
	return LockAcquire(&tag, mode, false, true) != LOCKACQUIRE_NOT_AVAIL;
}
