/*-------------------------------------------------------------------------
 *
 * replicated_tables.c
 *	  Decides which tables are replicated, and creates and drops the internal triggers ("capture
 *	  triggers") that record a transaction's writes to them.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/replicated_tables.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/sysattr.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/pg_am.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "nodes/makefuncs.h"
#include "replication/writeset/values.h"
#include "server/tables/node.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* The name of a capture trigger is this prefix followed by the trigger's OID. */
#define NAME_PREFIX		"raft_capture_"

/*
 * Returns the OID of the function in schema "raft" with this name and these n argument types, or
 * InvalidOid if there is none, as when the extension does not exist.
 */
static Oid
extension_function(const char *name, const Oid *types, int n)
{
	oidvector  *arguments = buildoidvector(types, n);
	Oid			function = GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid,
										   CStringGetDatum(name), PointerGetDatum(arguments),
										   ObjectIdGetDatum(get_namespace_oid(RAFT_SCHEMA, true)));

	pfree(arguments);
	return function;
}

/* Returns the OID of raft.capture(), the capture triggers' function, or InvalidOid. */
static Oid
capture_function(void)
{
	return extension_function("capture", NULL, 0);
}

bool
raft_is_capture(Oid function)
{
	return function == capture_function();
}

/*
 * Recognizes a row-level capture trigger without reading a catalog.  No SQL statement creates an
 * internal trigger that has a condition, and ddl/trigger_protection.c refuses to rename ours.  So an
 * internal row-level trigger with a condition is ours if its name begins with NAME_PREFIX.
 */
bool
raft_is_row_capture(const Trigger *trigger)
{
	return trigger->tgisinternal && trigger->tgqual != NULL && TRIGGER_FOR_ROW(trigger->tgtype) &&
		strncmp(trigger->tgname, NAME_PREFIX, strlen(NAME_PREFIX)) == 0;
}

/* Returns true for a relation whose rows are replicated if its database is. */
static bool
is_users_table(Form_pg_class form)
{
	return form->oid >= FirstNormalObjectId &&
		(form->relkind == RELKIND_RELATION || form->relkind == RELKIND_PARTITIONED_TABLE ||
		 form->relkind == RELKIND_MATVIEW) &&
		form->relpersistence == RELPERSISTENCE_PERMANENT &&
		form->relnamespace != get_namespace_oid(RAFT_SCHEMA, true);
}

bool
raft_is_replicated(Oid table)
{
	HeapTuple	tuple;
	bool		is_replicated;

	if (table < FirstNormalObjectId || !raft_replicates_database())
		return false;
	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(table));
	if (!HeapTupleIsValid(tuple))
		return false;
	is_replicated = is_users_table((Form_pg_class) GETSTRUCT(tuple));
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
	ScanKeyData key;
	List	   *tables = NIL;

	ScanKeyInit(&key, Anum_pg_trigger_tgfoid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(capture_function()));
	foreach_tuple(tuple, raft_catalog_scan(TriggerRelationId, InvalidOid, &key, 1, NULL))
	{
		if (TRIGGER_FOR_INSERT(RAFT_FORM(pg_trigger, tuple)->tgtype))
			tables = lappend_oid(tables, RAFT_FORM(pg_trigger, tuple)->tgrelid);
	}
	return tables;
}

/* --- creating the triggers --- */

/*
 * Builds the expression OLD.ctid or NEW.ctid, for varno "number".  Builds a null constant instead
 * if the trigger's event has no such row version ("exists" is false).
 */
static Node *
version_expression(int number, bool exists)
{
	return exists ?
		(Node *) makeVar(number, SelfItemPointerAttributeNumber, TIDOID, -1, InvalidOid, 0) :
		(Node *) makeNullConst(TIDOID, -1, InvalidOid);
}

/*
 * Returns the WHEN condition for a capture trigger with these TRIGGER_TYPE_* bits, as text for
 * pg_trigger.tgqual.  It is a call of raft.note_write(), which records the write for the write set
 * (see capture.c).  The format COERCE_SQL_SYNTAX lets check_is_condition() tell this call from one
 * in a query.
 */
static char *
trigger_condition(Oid table, int16 type)
{
	static const Oid types[] = {OIDOID, TIDOID, TIDOID};
	List	   *arguments =
		list_make3(makeConst(OIDOID, -1, InvalidOid, sizeof(Oid), ObjectIdGetDatum(table), false,
							 true),
				   version_expression(PRS2_OLD_VARNO, TRIGGER_FOR_UPDATE(type) || TRIGGER_FOR_DELETE(type)),
				   version_expression(PRS2_NEW_VARNO, TRIGGER_FOR_UPDATE(type) || TRIGGER_FOR_INSERT(type)));

	return nodeToString(makeFuncExpr(extension_function("note_write", types, lengthof(types)),
									 BOOLOID, arguments, InvalidOid, InvalidOid,
									 COERCE_SQL_SYNTAX));
}

/*
 * Creates one AFTER trigger that captures a table's writes, with the TRIGGER_TYPE_* bits in
 * "type", by inserting its pg_trigger row.  We avoid CreateTrigger() because it locks out the
 * table's writers, which adopting a database that is in use must not do.
 *
 * Like that of every internal trigger, the name includes the trigger's OID.  The trigger is
 * enabled whatever session_replication_role is.
 */
static void
create_trigger(Oid table, int16 type)
{
	Relation	catalog = table_open(TriggerRelationId, RowExclusiveLock);
	Oid			oid = GetNewOidWithIndex(catalog, TriggerOidIndexId, Anum_pg_trigger_oid);
	Datum		values[Natts_pg_trigger] = {0};
	bool		nulls[Natts_pg_trigger] = {false};
	NameData	name;
	ObjectAddress trigger;
	ObjectAddress other;

	namestrcpy(&name, psprintf(NAME_PREFIX "%u", oid));
	values[Anum_pg_trigger_oid - 1] = ObjectIdGetDatum(oid);
	values[Anum_pg_trigger_tgrelid - 1] = ObjectIdGetDatum(table);
	values[Anum_pg_trigger_tgname - 1] = NameGetDatum(&name);
	values[Anum_pg_trigger_tgfoid - 1] = ObjectIdGetDatum(capture_function());
	values[Anum_pg_trigger_tgtype - 1] = Int16GetDatum(TRIGGER_TYPE_AFTER | type);
	values[Anum_pg_trigger_tgenabled - 1] = CharGetDatum(TRIGGER_FIRES_ALWAYS);
	values[Anum_pg_trigger_tgisinternal - 1] = BoolGetDatum(true);
	values[Anum_pg_trigger_tgattr - 1] = PointerGetDatum(buildint2vector(NULL, 0));
	values[Anum_pg_trigger_tgargs - 1] = CStringGetTextDatum("");
	values[Anum_pg_trigger_tgqual - 1] = CStringGetTextDatum(trigger_condition(table, type));
	nulls[Anum_pg_trigger_tgoldtable - 1] = nulls[Anum_pg_trigger_tgnewtable - 1] = true;
	CatalogTupleInsert(catalog, heap_form_tuple(RelationGetDescr(catalog), values, nulls));
	table_close(catalog, RowExclusiveLock);

	ObjectAddressSet(trigger, TriggerRelationId, oid);
	ObjectAddressSet(other, ProcedureRelationId, capture_function());
	recordDependencyOn(&trigger, &other, DEPENDENCY_AUTO);	/* so DROP EXTENSION drops it */
	ObjectAddressSet(other, RelationRelationId, table);
	recordDependencyOn(&trigger, &other, DEPENDENCY_AUTO);
}

/*
 * Sets pg_class.relhastriggers of a table.  The table's relcache entry is invalidated even if the
 * flag has that value already, so that its triggers are reloaded.
 */
static void
set_has_triggers(Oid table, bool has_triggers)
{
	Relation	catalog = table_open(RelationRelationId, RowExclusiveLock);
	HeapTuple	tuple = raft_catalog_cached(RELOID, table, "relation");

	if (RAFT_FORM(pg_class, tuple)->relhastriggers == has_triggers)
		CacheInvalidateRelcacheByTuple(tuple);
	else
	{
		RAFT_FORM(pg_class, tuple)->relhastriggers = has_triggers;
		CatalogTupleUpdate(catalog, &tuple->t_self, tuple);
	}
	table_close(catalog, RowExclusiveLock);
}

/* Returns true for an ordinary replicated table that has no capture triggers. */
static bool
is_missing_triggers(Oid table)
{
	return raft_is_replicated(table) && get_rel_relkind(table) == RELKIND_RELATION &&
		!raft_is_captured(table);
}

void
raft_check_access_method(Oid table, Oid method)
{
	if (method != HEAP_TABLE_AM_OID &&
		GetTableAmRoutine(GetSysCacheOid1(AMOID, Anum_pg_am_amhandler, ObjectIdGetDatum(method))) !=
		GetHeapamTableAmRoutine())
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot replicate table \"%s\"", get_rel_name(table)),
				 errdetail("Its access method does not store rows as a heap."),
				 errhint("Use access method \"heap\", or a database that is not replicated.")));
}

/*
 * Locks a table in the given mode, and creates its four capture triggers if it still exists, is an ordinary
 * replicated table, and does not have them.  Returns true if it has created them.
 */
static bool
begin_locked(Oid oid, LOCKMODE mode)
{
	Relation	table = try_relation_open(oid, mode);
	bool		is_needed = table != NULL && is_missing_triggers(oid);

	if (is_needed)
	{
		raft_check_access_method(oid, table->rd_rel->relam);
		create_trigger(oid, TRIGGER_TYPE_ROW | TRIGGER_TYPE_INSERT);
		create_trigger(oid, TRIGGER_TYPE_ROW | TRIGGER_TYPE_UPDATE);
		create_trigger(oid, TRIGGER_TYPE_ROW | TRIGGER_TYPE_DELETE);
		create_trigger(oid, TRIGGER_TYPE_TRUNCATE);
		set_has_triggers(oid, true);
		CommandCounterIncrement();
	}
	if (table != NULL)
		relation_close(table, NoLock);
	return is_needed;
}

bool
raft_replicated_begin(Oid table)
{
	return is_missing_triggers(table) && begin_locked(table, ShareRowExclusiveLock);
}

void
raft_replicated_begin_concurrently(Oid table)
{
	(void) begin_locked(table, ShareUpdateExclusiveLock);
}

List *
raft_tables_to_replicate(void)
{
	List	   *tables = NIL;

	foreach_tuple(tuple, raft_catalog_all(RelationRelationId, NULL))
	{
		Form_pg_class form = (Form_pg_class) GETSTRUCT(tuple);

		if (form->relkind == RELKIND_PARTITIONED_TABLE &&
			form->relpersistence != RELPERSISTENCE_TEMP)
			raft_check_partition_key(form->oid);
		if (form->relkind != RELKIND_RELATION || !is_users_table(form))
			continue;
		raft_check_access_method(form->oid, form->relam);
		tables = lappend_oid(tables, form->oid);
	}
	return tables;
}

void
raft_replicated_end(Oid table)
{
	List	   *triggers = triggers_of(table);

	foreach_oid(trigger, triggers)
	{
		ObjectAddress address;

		ObjectAddressSet(address, TriggerRelationId, trigger);
		performDeletion(&address, DROP_RESTRICT, PERFORM_DELETION_INTERNAL);
		CommandCounterIncrement();
	}
	if (triggers == NIL || raft_catalog_rows(TriggerRelationId, TriggerRelidNameIndexId,
											 Anum_pg_trigger_tgrelid, table, NULL) != NIL)
		return;
	set_has_triggers(table, false);
	CommandCounterIncrement();
}
