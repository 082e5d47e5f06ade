/*-------------------------------------------------------------------------
 *
 * triggers.c
 *	  Keeps DDL away from the capture triggers.
 *
 * Without them, only this node would have the writes to a table.  They are internal triggers, like
 * those of foreign keys, but DISABLE TRIGGER ALL must behave as if they were not there.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/triggers.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_trigger.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "replication/writeset/replicated.h"
#include "server/catalog/node.h"
#include "server/catalog/table.h"
#include "tcop/utility.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"

/* Returns the table's internal triggers (Form_pg_trigger), without locking the table. */
static List *
internal_triggers(Oid table)
{
	List	   *triggers = NIL;
	ListCell   *cell;

	foreach(cell, raft_catalog_rows(TriggerRelationId, TriggerRelidNameIndexId,
									Anum_pg_trigger_tgrelid, table, NULL))
	{
		Form_pg_trigger trigger = (Form_pg_trigger) GETSTRUCT((HeapTuple) lfirst(cell));

		if (trigger->tgisinternal)
			triggers = lappend(triggers, trigger);
	}
	return triggers;
}

/* --- statements that name a trigger --- */

/* The name of an internal trigger contains its OID, so other nodes could not replay this. */
static void
check_name(RangeVar *table, const char *name)
{
	ListCell   *cell;

	foreach(cell, internal_triggers(RangeVarGetRelid(table, NoLock, true)))
	{
		const FormData_pg_trigger *trigger = lfirst(cell);

		if (strcmp(NameStr(trigger->tgname), name) == 0 &&
			get_rel_persistence(trigger->tgrelid) != RELPERSISTENCE_TEMP &&
			(raft_is_capture(trigger->tgfoid) || !raft_local_writes))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("cannot change an internal trigger of table \"%s\"", table->relname),
					 raft_is_capture(trigger->tgfoid) ?
					 errdetail("Without this trigger, writes would reach only this node.") :
					 errdetail("It has another name on each node."),
					 errhint("ENABLE TRIGGER ALL and DISABLE TRIGGER ALL are possible.")));
	}
}

static void
check_qualified_name(List *name)
{
	if (list_length(name) > 1)
		check_name(makeRangeVarFromNameList(list_delete_last(list_copy(name))),
				   strVal(llast(name)));
}

static bool
names_trigger(const AlterTableCmd *command)
{
	return command->subtype == AT_EnableTrig || command->subtype == AT_EnableAlwaysTrig ||
		command->subtype == AT_EnableReplicaTrig || command->subtype == AT_DisableTrig;
}

static void
check_statement(Node *node)
{
	ListCell   *cell;

	if (IsA(node, CommentStmt) && ((CommentStmt *) node)->objtype == OBJECT_TRIGGER)
		check_qualified_name((List *) ((CommentStmt *) node)->object);
	else if (IsA(node, DropStmt) && ((DropStmt *) node)->removeType == OBJECT_TRIGGER)
		check_qualified_name(linitial(((DropStmt *) node)->objects));
	else if (IsA(node, RenameStmt) && ((RenameStmt *) node)->renameType == OBJECT_TRIGGER)
		check_name(((RenameStmt *) node)->relation, ((RenameStmt *) node)->subname);
	else if (IsA(node, AlterObjectDependsStmt) &&
			 ((AlterObjectDependsStmt *) node)->objectType == OBJECT_TRIGGER)
		check_name(((AlterObjectDependsStmt *) node)->relation,
				   strVal(llast((List *) ((AlterObjectDependsStmt *) node)->object)));
	foreach(cell, IsA(node, AlterTableStmt) ? ((AlterTableStmt *) node)->cmds : NIL)
	{
		if (names_trigger(lfirst(cell)))
			check_name(((AlterTableStmt *) node)->relation, ((AlterTableCmd *) lfirst(cell))->name);
	}
}

/* --- statements that switch all triggers --- */

static bool
switches_all(const AlterTableCmd *command)
{
	return command->subtype == AT_EnableTrigAll || command->subtype == AT_DisableTrigAll;
}

/*
 * Only superusers may switch internal triggers.  If ours are the only ones, ALL means USER.
 * Otherwise PostgreSQL refuses the statement as it would without ours.
 */
static bool
must_spare_capture(Node *statement)
{
	bool		found = false;
	ListCell   *cell;

	foreach(cell, IsA(statement, AlterTableStmt) ? ((AlterTableStmt *) statement)->cmds : NIL)
		found |= switches_all(lfirst(cell));
	if (!found || superuser())
		return false;
	foreach(cell, internal_triggers(RangeVarGetRelid(((AlterTableStmt *) statement)->relation,
													 NoLock, true)))
	{
		if (!raft_is_capture(((Form_pg_trigger) lfirst(cell))->tgfoid))
			return false;
	}
	return true;
}

static PlannedStmt *
switch_user_triggers(const PlannedStmt *original)
{
	PlannedStmt *planned = (PlannedStmt *) copyObjectImpl(original);
	ListCell   *cell;

	foreach(cell, ((AlterTableStmt *) planned->utilityStmt)->cmds)
	{
		AlterTableCmd *command = lfirst(cell);

		if (switches_all(command))
			command->subtype =
				command->subtype == AT_EnableTrigAll ? AT_EnableTrigUser : AT_DisableTrigUser;
	}
	return planned;
}

void
raft_triggers_utility(const RaftUtility *call)
{
	RaftUtility changed = *call;
	Node	   *statement = call->planned->utilityStmt;

	if (GetCommandLogLevel(statement) == LOGSTMT_DDL && raft_replicates_database())
	{
		check_statement(statement);
		if (must_spare_capture(statement))
			changed.planned = switch_user_triggers(call->planned);
	}
	raft_utility_next(&changed);
}

/*
 * A superuser has switched all triggers.  Switch ours on at once: a later part of the statement can
 * call a function that writes rows.  PostgreSQL invalidates the table's cache entry afterwards.
 */
static void
keep_enabled(HeapTuple copy)
{
	Relation	catalog;

	CommandCounterIncrement();
	catalog = table_open(TriggerRelationId, RowExclusiveLock);
	((Form_pg_trigger) GETSTRUCT(copy))->tgenabled = TRIGGER_FIRES_ALWAYS;
	CatalogTupleUpdate(catalog, &copy->t_self, copy);
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
}

void
raft_triggers_object_access(ObjectAccessType access, Oid class_id, Oid object_id, bool is_internal)
{
	HeapTuple	tuple;

	if (class_id != TriggerRelationId || is_internal ||
		(access != OAT_POST_CREATE && access != OAT_POST_ALTER))
		return;
	tuple = raft_altered_tuple(TriggerRelationId, object_id);
	if (!HeapTupleIsValid(tuple) || !raft_is_capture(((Form_pg_trigger) GETSTRUCT(tuple))->tgfoid))
		return;
	if (access == OAT_POST_CREATE)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot create a trigger with function %s.capture()", RAFT_SCHEMA),
				 errdetail("raft_pg creates the capture triggers itself.")));
	if (((Form_pg_trigger) GETSTRUCT(tuple))->tgenabled != TRIGGER_FIRES_ALWAYS)
		keep_enabled(tuple);
}
