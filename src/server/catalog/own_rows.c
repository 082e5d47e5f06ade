/*-------------------------------------------------------------------------
 *
 * own_rows.c
 *	  Rows that a node had before it joined, or before their table was replicated.
 *
 * We look for them without SQL: no policy may hide a row, and no function of a user may run.
 *
 *-------------------------------------------------------------------------
 */
#include "server/catalog/own_rows.h"

#include "access/heapam.h"
#include "access/relation.h"
#include "access/tableam.h"
#include "catalog/dependency.h"
#include "catalog/pg_inherits.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

bool
raft_has_rows(Oid table, LOCKMODE mode)
{
	Relation	relation = try_relation_open(table, mode);
	bool		found = false;
	ListCell   *cell;

	if (relation == NULL)
		return false;
	if (relation->rd_rel->relkind == RELKIND_PARTITIONED_TABLE)
	{
		foreach(cell, find_inheritance_children(table, NoLock))
			found = found || raft_has_rows(lfirst_oid(cell), mode);
	}
	else if (relation->rd_rel->relkind == RELKIND_RELATION)
	{
		Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
		TupleTableSlot *slot = table_slot_create(relation, NULL);
		TableScanDesc scan = raft_beginscan(relation, snapshot);

		found = table_scan_getnextslot(scan, ForwardScanDirection, slot);
		ExecDropSingleTupleTableSlot(slot);
		table_endscan(scan);
		UnregisterSnapshot(snapshot);
	}
	relation_close(relation, NoLock);
	return found;
}

List *
raft_user_tables(Oid schema)
{
	Relation	catalog = table_open(RelationRelationId, AccessShareLock);
	TableScanDesc scan = table_beginscan_catalog(catalog, 0, NULL);
	List	   *tables = NIL;
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = heap_getnext(scan, ForwardScanDirection)))
	{
		Form_pg_class form = (Form_pg_class) GETSTRUCT(tuple);

		if (form->oid >= FirstNormalObjectId &&
			(!OidIsValid(schema) || form->relnamespace == schema) &&
			(form->relkind == RELKIND_RELATION || form->relkind == RELKIND_PARTITIONED_TABLE) &&
			!form->relispartition && form->relpersistence != RELPERSISTENCE_TEMP)
			tables = lappend_oid(tables, form->oid);
	}
	table_endscan(scan);
	table_close(catalog, AccessShareLock);
	return tables;
}

/* Tables of extensions, such as ours, have rows in a new database, too. */
void
raft_check_database_is_empty(const char *hint)
{
	ListCell   *cell;

	foreach(cell, raft_user_tables(InvalidOid))
	{
		Oid			table = lfirst_oid(cell);

		if (!OidIsValid(getExtensionOfObject(RelationRelationId, table)) &&
			raft_has_rows(table, ShareLock))
			ereport(ERROR,
					(errcode(RAFT_ERRCODE_OWN_ROWS),
					 errmsg("cannot join a Raft group while table \"%s.%s\" has rows",
							get_namespace_name(get_rel_namespace(table)), get_rel_name(table)),
					 errdetail("The tables and schemas of the group would replace those of this database."),
					 errhint("%s", hint)));
	}
}
