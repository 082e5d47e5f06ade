/*-------------------------------------------------------------------------
 *
 * replicated.c
 *	  Which tables are replicated: those with the capture triggers.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_trigger.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "partitioning/partdesc.h"
#include "replication/writeset/replicated.h"
#include "server/group/workers.h"
#include "storage/lmgr.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

#define ROWS_TRIGGER		"raft_capture"
#define TRUNCATE_TRIGGER	"raft_capture_truncate"

#define ROWS_TYPE \
	(TRIGGER_TYPE_ROW | TRIGGER_TYPE_INSERT | TRIGGER_TYPE_UPDATE | TRIGGER_TYPE_DELETE)
#define TRUNCATE_TYPE		TRIGGER_TYPE_TRUNCATE

static bool ending = false;		/* raft_replicated_end() is running */

bool
raft_is_capture(Oid function)
{
	char	   *name = get_func_name(function);

	return name != NULL && strcmp(name, "capture") == 0 &&
		get_func_namespace(function) == get_namespace_oid(RAFT_SCHEMA, true);
}

bool
raft_is_replicated(Oid table)
{
	static Oid	capture = InvalidOid;	/* saves three lookups in each writing statement */
	Relation	relation = RelationIdGetRelation(table);
	bool		found = false;

	if (!RelationIsValid(relation))
		return false;
	for (int i = 0; relation->trigdesc != NULL && i < relation->trigdesc->numtriggers &&
		 !found; i++)
	{
		const Trigger *trigger = &relation->trigdesc->triggers[i];

		found = strcmp(trigger->tgname, ROWS_TRIGGER) == 0 &&
			(trigger->tgfoid == capture || raft_is_capture(trigger->tgfoid));
		if (found)
			capture = relation->trigdesc->triggers[i].tgfoid;
	}
	RelationClose(relation);
	return found;
}

List *
raft_replicated_tables(void)
{
	Oid			function = GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid,
										   CStringGetDatum("capture"),
										   PointerGetDatum(buildoidvector(NULL, 0)),
										   ObjectIdGetDatum(get_namespace_oid(RAFT_SCHEMA, true)));
	Relation	catalog;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;
	List	   *tables = NIL;

	if (!OidIsValid(function))
		return NIL;
	catalog = table_open(TriggerRelationId, AccessShareLock);
	ScanKeyInit(&key, Anum_pg_trigger_tgfoid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(function));
	scan = systable_beginscan(catalog, InvalidOid, false, NULL, 1, &key);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
		tables = list_append_unique_oid(tables, ((Form_pg_trigger) GETSTRUCT(tuple))->tgrelid);
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return tables;
}

/* They also fire if session_replication_role is "replica". */
static void
create_trigger(Oid table, char *name, int16 events, bool for_rows)
{
	CreateTrigStmt *statement = makeNode(CreateTrigStmt);

	statement->trigname = name;
	statement->relation = makeRangeVar(get_namespace_name(get_rel_namespace(table)),
									   get_rel_name(table), -1);
	statement->funcname = list_make2(makeString(RAFT_SCHEMA), makeString("capture"));
	statement->row = for_rows;
	statement->timing = TRIGGER_TYPE_AFTER;
	statement->events = events;
	(void) CreateTriggerFiringOn(statement, NULL, table, InvalidOid, InvalidOid, InvalidOid,
								 InvalidOid, InvalidOid, NULL, false, false, TRIGGER_FIRES_ALWAYS);
	CommandCounterIncrement();
}

static void
drop_trigger(Oid table, const char *name)
{
	ObjectAddress address;

	ObjectAddressSet(address, TriggerRelationId, get_trigger_oid(table, name, true));
	if (!OidIsValid(address.objectId))
		return;
	performDeletion(&address, DROP_RESTRICT, PERFORM_DELETION_INTERNAL);
	CommandCounterIncrement();
}

/*
 * Loading a partition key folds constants, which calls the owner's functions, so do it as the owner
 * for the whole tree.  Returns the tables, which keep their keys while they are open.
 */
static List *
open_with_partition_keys(Oid root)
{
	List	   *tables = NIL;
	ListCell   *cell;

	if (get_rel_relkind(root) != RELKIND_PARTITIONED_TABLE)
		return NIL;
	LockRelationOid(root, ShareRowExclusiveLock);
	foreach(cell, find_all_inheritors(root, ShareRowExclusiveLock, NULL))
	{
		Relation	table;
		RaftSelf	self;

		if (get_rel_relkind(lfirst_oid(cell)) != RELKIND_PARTITIONED_TABLE)
			continue;
		table = table_open(lfirst_oid(cell), NoLock);
		raft_become_user(table->rd_rel->relowner, RAFT_INERT, &self);
		(void) RelationGetPartitionDesc(table, true);
		raft_become_self(&self);
		tables = lappend(tables, table);
	}
	return tables;
}

/* As a superuser, because an owner may lack the privilege TRIGGER, above all on partitions. */
void
raft_replicated_begin(Oid table)
{
	List	   *partitioned = open_with_partition_keys(table);
	RaftSelf	self;
	ListCell   *cell;

	raft_become_user(BOOTSTRAP_SUPERUSERID, RAFT_INERT, &self);
	create_trigger(table, ROWS_TRIGGER, ROWS_TYPE & ~TRIGGER_TYPE_ROW, true);
	create_trigger(table, TRUNCATE_TRIGGER, TRUNCATE_TYPE, false);
	raft_become_self(&self);
	foreach(cell, partitioned)
		table_close(lfirst(cell), NoLock);
}

void
raft_replicated_end(Oid table)
{
	ending = true;
	PG_TRY();
	{
		drop_trigger(table, ROWS_TRIGGER);
		drop_trigger(table, TRUNCATE_TRIGGER);
	}
	PG_FINALLY();
	{
		ending = false;
	}
	PG_END_TRY();
}

/* PostgreSQL invalidates the table's cache entry afterwards, for its own change. */
void
raft_replicated_keep(HeapTuple copy)
{
	Form_pg_trigger trigger = (Form_pg_trigger) GETSTRUCT(copy);
	Relation	catalog;

	if (!raft_is_capture(trigger->tgfoid) || trigger->tgenabled == TRIGGER_FIRES_ALWAYS)
		return;
	CommandCounterIncrement();
	catalog = table_open(TriggerRelationId, RowExclusiveLock);
	trigger->tgenabled = TRIGGER_FIRES_ALWAYS;
	CatalogTupleUpdate(catalog, &copy->t_self, copy);
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
}

bool
raft_is_capture_name(const char *name)
{
	return strcmp(name, ROWS_TRIGGER) == 0 || strcmp(name, TRUNCATE_TRIGGER) == 0;
}

/* --- guards --- */

static void
refuse(Oid table, const char *detail, const char *hint)
{
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("table \"%s\" is replicated", get_rel_name(table)),
			 errdetail_internal("%s", detail),
			 errhint("%s", hint)));
}

/* pg_dump creates a trigger first, and lets it fire always afterwards. */
static bool
is_intact(const FormData_pg_trigger *trigger, ObjectAccessType access)
{
	const char *name = NameStr(trigger->tgname);

	return access != OAT_DROP &&
		(access == OAT_POST_CREATE || trigger->tgenabled == TRIGGER_FIRES_ALWAYS) &&
		((strcmp(name, ROWS_TRIGGER) == 0 && trigger->tgtype == ROWS_TYPE) ||
		 (strcmp(name, TRUNCATE_TRIGGER) == 0 && trigger->tgtype == TRUNCATE_TYPE));
}

void
raft_replicated_check_trigger(const FormData_pg_trigger *trigger, ObjectAccessType access)
{
	const char *name = NameStr(trigger->tgname);

	if (ending || (raft_is_worker && !InSecurityRestrictedOperation()))
		return;					/* the snapshot worker replaces tables as a whole */
	if (raft_is_capture(trigger->tgfoid))
	{
		/* the role that creates a partition also clones its parent's triggers */
		if (access == OAT_POST_CREATE && !OidIsValid(trigger->tgparentid) && !superuser())
			ereport(ERROR,
					(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
					 errmsg("must be superuser to create a capture trigger"),
					 errhint("Use raft_replicate_table().")));
		if (!is_intact(trigger, access))
			refuse(trigger->tgrelid,
				   "Without its capture trigger, writes would reach only this node.",
				   "Call raft_unreplicate_table() first.");
	}
	else if (access != OAT_DROP && raft_is_capture_name(name))
		ereport(ERROR,
				(errcode(ERRCODE_RESERVED_NAME),
				 errmsg("trigger name \"%s\" is reserved", name),
				 errdetail("The capture triggers of replicated tables have this name.")));
}
