/*-------------------------------------------------------------------------
 *
 * trigger_protection.c
 *	  Prevents DDL from dropping or disabling the capture triggers, which record the writes to replicated
 *	  tables.
 *
 * Without the capture triggers (writeset/replicated_tables.h), only this node would have a table's
 * writes, so statements that would drop or disable these triggers are refused.
 *
 * They are internal triggers, like those of foreign keys, but DISABLE TRIGGER ALL must behave as
 * if they did not exist.  So must the statements that drop a table or turn it into a view; if the
 * triggers would make such a statement fail, or be reported to an event trigger, we drop them
 * beforehand.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/trigger_protection.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_trigger.h"
#include "commands/tablecmds.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/writeset.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "tcop/utility.h"
#include "util/catalog_rows.h"
#include "util/dependents.h"
#include "utils/acl.h"
#include "utils/evtcache.h"

/* The table for which the running statement's TRIGGER ALL was changed to TRIGGER USER, if any. */
static Oid	spared_table = InvalidOid;

/* Returns a list of the table's internal triggers (Form_pg_trigger), without locking the table. */
static List *
internal_triggers(Oid table)
{
	List	   *triggers = NIL;

	foreach_tuple(tuple, raft_catalog_rows(TriggerRelationId, TriggerRelidNameIndexId,
										   Anum_pg_trigger_tgrelid, table, NULL))
	{
		if (RAFT_FORM(pg_trigger, tuple)->tgisinternal)
			triggers = lappend(triggers, GETSTRUCT(tuple));
	}
	return triggers;
}

/* --- statements that name a trigger --- */

/*
 * Raises an ERROR if the trigger with this name on the given table is a capture trigger: one of
 * the internal triggers that record the table's writes for replication.
 */
static void
check_name(RangeVar *table, const char *name)
{
	foreach_ptr(FormData_pg_trigger, trigger,
				internal_triggers(RangeVarGetRelid(table, NoLock, true)))
	{
		if (strcmp(NameStr(trigger->tgname), name) == 0 && raft_is_capture(trigger->tgfoid))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("cannot change an internal trigger of table \"%s\"", table->relname),
					 errdetail("Without this trigger, writes would reach only this node."),
					 errhint("ENABLE TRIGGER ALL and DISABLE TRIGGER ALL are possible.")));
	}
}

/*
 * Raises an ERROR if the named trigger is one of raft_pg's capture triggers.  "name" has the form
 * used in DROP TRIGGER and COMMENT: a list that consists of the table's qualified name, followed
 * by the trigger's name.
 */
static void
check_qualified_name(List *name)
{
	if (list_length(name) > 1)
		check_name(makeRangeVarFromNameList(list_delete_last(list_copy(name))),
				   strVal(llast(name)));
}

/*
 * Returns true if a subcommand of ALTER TABLE enables or disables one trigger, given by its name.
 */
static bool
names_trigger(const AlterTableCmd *command)
{
	return command->subtype == AT_EnableTrig || command->subtype == AT_EnableAlwaysTrig ||
		command->subtype == AT_EnableReplicaTrig || command->subtype == AT_DisableTrig;
}

/*
 * Raises an ERROR if the statement would drop, rename, enable or disable a capture trigger that it
 * names, comment on it, or make it depend on an extension.
 */
static void
check_statement(Node *node)
{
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
	foreach_ptr(AlterTableCmd, command,
				IsA(node, AlterTableStmt) ? ((AlterTableStmt *) node)->cmds : NIL)
	{
		if (names_trigger(command))
			check_name(((AlterTableStmt *) node)->relation, command->name);
	}
}

/* --- ENABLE TRIGGER ALL and DISABLE TRIGGER ALL --- */

/* Returns true if a subcommand of ALTER TABLE is ENABLE TRIGGER ALL or DISABLE TRIGGER ALL. */
static bool
switches_all(const AlterTableCmd *command)
{
	return command->subtype == AT_EnableTrigAll || command->subtype == AT_DisableTrigAll;
}

/*
 * Returns true if ENABLE or DISABLE TRIGGER ALL in this statement must be changed to TRIGGER USER.
 *
 * Only superusers may enable or disable internal triggers, so the capture triggers would make the
 * statement fail for the table's owner.  So we return true if the user is no superuser, and the
 * table has no other internal triggers; USER then does what ALL would do without raft_pg.  If the
 * table has other internal triggers, PostgreSQL refuses the statement, as it would anyway.
 */
static bool
must_spare_capture(Node *statement)
{
	bool		found = false;

	foreach_ptr(AlterTableCmd, command,
				IsA(statement, AlterTableStmt) ? ((AlterTableStmt *) statement)->cmds : NIL)
		found |= switches_all(command);
	if (!found || superuser())
		return false;
	foreach_ptr(FormData_pg_trigger, trigger,
				internal_triggers(RangeVarGetRelid(((AlterTableStmt *) statement)->relation, NoLock,
												   true)))
	{
		if (!raft_is_capture(trigger->tgfoid))
			return false;
	}
	return true;
}

/*
 * Returns a copy of an ALTER TABLE statement in which each ENABLE or DISABLE TRIGGER ALL is
 * changed to TRIGGER USER, so that the statement leaves the capture triggers as they are.
 */
static PlannedStmt *
switch_user_triggers(const PlannedStmt *original)
{
	PlannedStmt *planned = (PlannedStmt *) copyObjectImpl(original);

	foreach_ptr(AlterTableCmd, command, ((AlterTableStmt *) planned->utilityStmt)->cmds)
	{
		if (switches_all(command))
			command->subtype =
				command->subtype == AT_EnableTrigAll ? AT_EnableTrigUser : AT_DisableTrigUser;
	}
	return planned;
}

/*
 * Raises an ERROR if a new internal trigger, such as that of a foreign key, is on spared_table.
 * ALTER TABLE adds constraints first, so EnableDisableTrigger() would have raised this error.
 */
static void
check_not_spared(Oid trigger)
{
	Form_pg_trigger form = RAFT_FORM(pg_trigger, raft_altered_tuple(TriggerRelationId, trigger));

	if (form->tgrelid == spared_table && !raft_is_capture(form->tgfoid))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied: \"%s\" is a system trigger", NameStr(form->tgname))));
}

/* Executes the result of switch_user_triggers(). */
static void
run_sparing(const RaftUtility *call)
{
	AlterTableStmt *statement = (AlterTableStmt *) call->planned->utilityStmt;
	Oid			outer_table = spared_table;

	spared_table = RangeVarGetRelid(statement->relation, NoLock, true);
	PG_TRY();
	{
		raft_utility_next(call);
	}
	PG_FINALLY();
	{
		spared_table = outer_table;
	}
	PG_END_TRY();
}

/* --- statements that drop a table, or turn it into a view --- */

/*
 * If this CREATE RULE statement may turn a table into a view, locks the table and returns a list
 * with its OID; otherwise returns NIL.  Only an ON SELECT rule before PostgreSQL 16 can do that.
 * The caller must drop the table's capture triggers, since DefineQueryRewrite() refuses to convert
 * a table with triggers.
 */
static List *
converted_tables(const RuleStmt *statement)
{
	if (PG_VERSION_NUM >= 160000 || statement->event != CMD_SELECT)
		return NIL;
	return list_make1_oid(RangeVarGetRelidExtended(statement->relation, AccessExclusiveLock, 0,
												   RangeVarCallbackOwnsRelation, NULL));
}

/*
 * Appends the object's ObjectAddress to the list, if it is a schema or a replicated table, and the
 * current user has its owner's rights.  Returns the list.  The listed tables get locked ahead of a
 * DROP, and we must not lock objects that the user may not drop.
 */
static List *
add_if_owned(List *objects, Oid class_id, Oid object_id)
{
	bool		is_owned = class_id == NamespaceRelationId ?
		OidIsValid(object_id) && raft_schema_ownercheck(object_id, GetUserId()) :
		raft_is_replicated(object_id) && raft_table_ownercheck(object_id, GetUserId());

	return is_owned ? raft_append_object(objects, class_id, object_id) : objects;
}

/*
 * Returns the schemas or replicated tables (ObjectAddress) that DROP SCHEMA or DROP TABLE names,
 * leaving out those that the current user does not own.
 */
static List *
named_objects(const DropStmt *statement)
{
	List	   *objects = NIL;

	foreach_ptr(void, name, statement->objects)
	{
		if (statement->removeType == OBJECT_SCHEMA)
			objects = add_if_owned(objects, NamespaceRelationId,
								   get_namespace_oid(strVal(name), true));
		else if (statement->removeType == OBJECT_TABLE)
			objects = add_if_owned(objects, RelationRelationId,
								   RangeVarGetRelid(makeRangeVarFromNameList(name), NoLock,
													true));
	}
	return objects;
}

/*
 * Returns the schemas and replicated tables (ObjectAddress) of this database that belong to the roles in
 * DROP OWNED according to pg_shdepend, leaving out those for which the current user does not have the
 * owner's rights.
 */
static List *
owned_objects(const DropOwnedStmt *statement)
{
	List	   *objects = NIL;

	foreach_ptr(RoleSpec, owner, statement->roles)
	{
		foreach_tuple(tuple, raft_catalog_role_dependents(get_rolespec_oid(owner, false)))
		{
			Form_pg_shdepend row = RAFT_FORM(pg_shdepend, tuple);

			if (row->dbid == MyDatabaseId && row->deptype == SHARED_DEPENDENCY_OWNER &&
				(row->classid == NamespaceRelationId || row->classid == RelationRelationId))
				objects = add_if_owned(objects, row->classid, row->objid);
		}
	}
	return objects;
}

/*
 * Returns the OIDs of the replicated tables that a DROP or DROP OWNED statement is expected to
 * drop, directly or by CASCADE.  The caller drops their capture triggers first, so that these are
 * not reported to event triggers among the dropped objects.  Hence we return NIL if there is no
 * event trigger on sql_drop, and also in raft_pg's workers.
 */
static List *
dropped_tables(Node *statement)
{
	List	   *tables = NIL;

	if ((!IsA(statement, DropStmt) && !IsA(statement, DropOwnedStmt)) || raft_is_worker() ||
		EventCacheLookup(EVT_SQLDrop) == NIL)
		return NIL;
	foreach_ptr(const ObjectAddress, object,
				raft_with_dependents(IsA(statement, DropStmt) ?
									 named_objects((DropStmt *) statement) :
									 owned_objects((DropOwnedStmt *) statement)))
	{
		if (object->classId == RelationRelationId && raft_is_replicated(object->objectId))
			tables = lappend_oid(tables, object->objectId);
	}
	return tables;
}

/*
 * Drops the capture triggers of the tables that the statement is about to drop or turn into views,
 * if these triggers would otherwise be reported to an sql_drop event trigger, or make the
 * conversion to a view fail.  Returns the OIDs of the tables whose triggers were dropped.
 */
static List *
drop_capture_triggers(Node *statement)
{
	List	   *without_triggers = NIL;

	foreach_oid(table, IsA(statement, RuleStmt) ? converted_tables((RuleStmt *) statement) :
				dropped_tables(statement))
	{
		LockRelationOid(table, AccessExclusiveLock);
		if (!raft_is_captured(table))
			continue;
		raft_replicated_end(table);
		without_triggers = lappend_oid(without_triggers, table);
	}
	return without_triggers;
}

/*
 * Executes a utility statement, but refuses it if it would drop or alter a capture trigger by
 * name.  For a user who is no superuser, may change ENABLE or DISABLE TRIGGER ALL to TRIGGER USER,
 * so that the capture triggers do not make it fail.  If the statement drops tables or turns them
 * into views, their capture triggers may be dropped in advance.  All this applies only if the
 * database is replicated.
 *
 * A table whose capture triggers we have dropped in advance may survive the statement, for example
 * through the actions of an event trigger.  Such a table gets its triggers again.  Unless we are
 * in a worker or writes are local, all its rows are then sent to the other nodes, since it may
 * have been written in the meantime.
 */
void
raft_triggers_utility(const RaftUtility *call)
{
	RaftUtility changed = *call;
	Node	   *statement = call->planned->utilityStmt;
	List	   *without_triggers = NIL;

	if (GetCommandLogLevel(statement) == LOGSTMT_DDL && raft_replicates_database())
	{
		check_statement(statement);
		if (must_spare_capture(statement))
			changed.planned = switch_user_triggers(call->planned);
		if (!XactReadOnly)
			without_triggers = drop_capture_triggers(statement);
	}
	if (changed.planned == call->planned)
		raft_utility_next(call);
	else
		run_sparing(&changed);
	if (without_triggers != NIL)
		CommandCounterIncrement();
	foreach_oid(table, without_triggers)
	{
		if (raft_replicated_begin(table) && raft_is_replicating_session())
			raft_writeset_replace(table, true, false);
	}
}

/*
 * Resets a capture trigger, which records a table's writes for replication, to
 * TRIGGER_FIRES_ALWAYS after a superuser's ENABLE or DISABLE TRIGGER ALL has changed its
 * tgenabled.  "copy" is a copy of its row of pg_trigger.
 *
 * This must happen at once, because a later part of the same statement can call a function that
 * writes rows.  EnableDisableTrigger() invalidates the table's relcache entry afterwards.
 */
static void
keep_enabled(HeapTuple copy)
{
	CommandCounterIncrement();
	RAFT_FORM(pg_trigger, copy)->tgenabled = TRIGGER_FIRES_ALWAYS;
	raft_catalog_update(TriggerRelationId, copy);
	CommandCounterIncrement();
}

void
raft_triggers_object_access(ObjectAccessType access, Oid class_id, Oid object_id, const void *arg)
{
	HeapTuple	tuple;

	if (class_id != TriggerRelationId || (access != OAT_POST_CREATE && access != OAT_POST_ALTER))
		return;
	if (OidIsValid(spared_table) && access == OAT_POST_CREATE &&
		((const ObjectAccessPostCreate *) arg)->is_internal)
		check_not_spared(object_id);
	if (access == OAT_POST_CREATE ? ((const ObjectAccessPostCreate *) arg)->is_internal :
		((const ObjectAccessPostAlter *) arg)->is_internal)
		return;
	tuple = raft_altered_tuple(TriggerRelationId, object_id);
	if (!HeapTupleIsValid(tuple) || !raft_is_capture(RAFT_FORM(pg_trigger, tuple)->tgfoid))
		return;
	if (access == OAT_POST_CREATE)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot create a trigger with function %s.capture()", RAFT_SCHEMA),
				 errdetail("raft_pg creates the capture triggers itself.")));
	if (RAFT_FORM(pg_trigger, tuple)->tgenabled != TRIGGER_FIRES_ALWAYS)
		keep_enabled(tuple);
}
