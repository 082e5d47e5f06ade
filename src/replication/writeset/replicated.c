/*-------------------------------------------------------------------------
 *
 * replicated.c
 *	  Which tables are replicated, and their capture triggers.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/replicated.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_trigger.h"
#include "commands/trigger.h"
#include "replication/writeset/unseen.h"
#include "server/catalog/node.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* InvalidOid if the extension does not exist. */
static Oid
capture_function(void)
{
	oidvector  *arguments = buildoidvector(NULL, 0);
	Oid			function = GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid,
										   CStringGetDatum("capture"), PointerGetDatum(arguments),
										   ObjectIdGetDatum(get_namespace_oid(RAFT_SCHEMA, true)));

	pfree(arguments);
	return function;
}

bool
raft_is_capture(Oid function)
{
	return function == capture_function();
}

bool
raft_is_replicated(Oid table)
{
	HeapTuple	tuple;
	Form_pg_class form;
	bool		is_replicated;

	if (table < FirstNormalObjectId || !raft_replicates_database())
		return false;
	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(table));
	if (!HeapTupleIsValid(tuple))
		return false;
	form = (Form_pg_class) GETSTRUCT(tuple);
	is_replicated =
		(form->relkind == RELKIND_RELATION || form->relkind == RELKIND_PARTITIONED_TABLE) &&
		form->relpersistence == RELPERSISTENCE_PERMANENT &&
		form->relnamespace != get_namespace_oid(RAFT_SCHEMA, true);
	ReleaseSysCache(tuple);
	return is_replicated;
}

/* Returns the OIDs of the table's capture triggers. */
static List *
triggers_of(Oid table)
{
	Oid			function = capture_function();
	Relation	relation = RelationIdGetRelation(table);
	List	   *triggers = NIL;

	if (!RelationIsValid(relation))
		return NIL;
	for (int i = 0; relation->trigdesc != NULL && i < relation->trigdesc->numtriggers; i++)
	{
		if (relation->trigdesc->triggers[i].tgfoid == function)
			triggers = lappend_oid(triggers, relation->trigdesc->triggers[i].tgoid);
	}
	RelationClose(relation);
	return triggers;
}

bool
raft_is_captured(Oid table)
{
	return triggers_of(table) != NIL;
}

List *
raft_replicated_tables(void)
{
	Relation	catalog = table_open(TriggerRelationId, AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;
	List	   *tables = NIL;

	ScanKeyInit(&key, Anum_pg_trigger_tgfoid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(capture_function()));
	scan = systable_beginscan(catalog, InvalidOid, false, NULL, 1, &key);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		if (TRIGGER_FOR_ROW(((Form_pg_trigger) GETSTRUCT(tuple))->tgtype))
			tables = lappend_oid(tables, ((Form_pg_trigger) GETSTRUCT(tuple))->tgrelid);
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return tables;
}

/* It also fires if session_replication_role is "replica".  PostgreSQL adds its OID to the name. */
static void
create_trigger(Oid table, int16 events, bool for_rows)
{
	CreateTrigStmt *statement = makeNode(CreateTrigStmt);

	statement->trigname = "raft_capture";
	statement->row = for_rows;
	statement->timing = TRIGGER_TYPE_AFTER;
	statement->events = events;
	(void) CreateTriggerFiringOn(statement, NULL, table, InvalidOid, InvalidOid, InvalidOid,
								 capture_function(), InvalidOid, NULL, true, false,
								 TRIGGER_FIRES_ALWAYS);
	CommandCounterIncrement();
}

static bool
lacks_triggers(Oid table)
{
	return raft_is_replicated(table) && get_rel_relkind(table) == RELKIND_RELATION &&
		!raft_is_captured(table);
}

bool
raft_replicated_begin(Oid oid)
{
	Relation	table = lacks_triggers(oid) ? try_relation_open(oid, ShareRowExclusiveLock) : NULL;
	bool		is_needed = table != NULL && lacks_triggers(oid);

	if (is_needed && table->rd_tableam != GetHeapamTableAmRoutine())
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot replicate table \"%s\"", RelationGetRelationName(table)),
				 errdetail("Its access method does not store rows as a heap."),
				 errhint("Use access method \"heap\", or another database.")));
	if (is_needed)
		raft_unseen_accept_table(table);
	if (table != NULL)
		relation_close(table, NoLock);
	if (is_needed)
	{
		create_trigger(oid, TRIGGER_TYPE_INSERT | TRIGGER_TYPE_UPDATE | TRIGGER_TYPE_DELETE, true);
		create_trigger(oid, TRIGGER_TYPE_TRUNCATE, false);
	}
	return is_needed;
}

void
raft_replicated_begin_all(void)
{
	Relation	catalog = table_open(RelationRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	List	   *relations = NIL;
	HeapTuple	tuple;
	ListCell   *cell;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
		relations = lappend_oid(relations, ((Form_pg_class) GETSTRUCT(tuple))->oid);
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	foreach(cell, relations)
		(void) raft_replicated_begin(lfirst_oid(cell));
}

void
raft_replicated_end(Oid table)
{
	ListCell   *cell;

	foreach(cell, triggers_of(table))
	{
		ObjectAddress address;

		ObjectAddressSet(address, TriggerRelationId, lfirst_oid(cell));
		raft_unseen_accept_catalogs();
		performDeletion(&address, DROP_RESTRICT, PERFORM_DELETION_INTERNAL);
		CommandCounterIncrement();
	}
}
