/*-------------------------------------------------------------------------
 *
 * catalog_rows.c
 *	  Copies of the rows of a system catalog.
 *
 *-------------------------------------------------------------------------
 */
#include "util/catalog_rows.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_depend.h"
#include "utils/fmgroids.h"

List *
raft_catalog_scan(Oid catalog, Oid index, ScanKey keys, int n_keys, Snapshot snapshot)
{
	Relation	relation = table_open(catalog, AccessShareLock);
	SysScanDesc scan = systable_beginscan(relation, index, n_keys > 0, snapshot, n_keys, keys);
	List	   *rows = NIL;
	HeapTuple	row;

	while (HeapTupleIsValid(row = systable_getnext(scan)))
		rows = lappend(rows, heap_copytuple(row));
	systable_endscan(scan);
	table_close(relation, AccessShareLock);
	return rows;
}

List *
raft_catalog_rows(Oid catalog, Oid index, AttrNumber column, Oid value, Snapshot snapshot)
{
	ScanKeyData key;

	ScanKeyInit(&key, column, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(value));
	return raft_catalog_scan(catalog, index, &key, OidIsValid(index) ? 1 : 0, snapshot);
}

List *
raft_catalog_dependents(Oid class_id, Oid object)
{
	List	   *rows;
	ScanKeyData keys[2];
	ListCell   *cell;

	ScanKeyInit(&keys[0], Anum_pg_depend_refclassid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(class_id));
	ScanKeyInit(&keys[1], Anum_pg_depend_refobjid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(object));
	rows = raft_catalog_scan(DependRelationId, DependReferenceIndexId, keys, 2, NULL);
	foreach(cell, rows)
		lfirst(cell) = GETSTRUCT((HeapTuple) lfirst(cell));
	return rows;
}
