/*-------------------------------------------------------------------------
 *
 * statement.c
 *	  DDL that creates, alters or drops a replicated object.
 *
 * It runs here as usual.  Its text becomes a step of the transaction, between the write sets before
 * and after it, and the other nodes replay it there.  So a transaction can mix DDL and writes.
 *
 * We refuse what replay could not reproduce, since a node that fails at it stops applying.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/ddl.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "replication/ddl/dependencies.h"
#include "replication/ddl/grants.h"
#include "replication/ddl/rewrite.h"
#include "replication/ddl/rows.h"
#include "replication/ddl/session.h"
#include "replication/writeset/defaults.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/writeset.h"
#include "server/catalog/named.h"
#include "server/catalog/node.h"
#include "server/catalog/table.h"
#include "server/group/workers.h"
#include "util/assert.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

/* A relation that the statement has touched, as it was before. */
typedef struct Touched
{
	Oid			relation;
	char	   *schema;
	char	   *name;			/* NULL if the statement has created it */
	bool		is_named;		/* in raft.tables */
	bool		is_replicated;	/* or belongs to one that is */
	List	   *needed;			/* ObjectAddress: what it has depended on */
} Touched;

typedef struct Statement
{
	Node	   *node;
	MemoryContext context;		/* lives longer than the statement */
	List	   *relations;		/* Touched */
	List	   *objects;		/* ObjectAddress: created or altered */
	List	   *bounds;			/* of partitions, if they are computed */
	List	   *dropped_schemas;	/* names of replicated ones */
	bool		is_logged;		/* raft_pg.replicate_ddl, which its functions could change */
	int			step;			/* position of its text */
	CommandId	command;		/* in which it began, or continued after an event trigger */
	bool		has_written;	/* before that command */
} Statement;

/* The one that is being executed; NULL = none that concerns a replicated object. */
static Statement *current = NULL;

/* The innermost utility statement of any kind that is not a subcommand; NULL = none. */
static Node *running = NULL;

/* REINDEX and REPACK CONCURRENTLY create and drop relations, but only for this node. */
static bool
is_reindexing(void)
{
	return running != NULL && (IsA(running, ReindexStmt) || IsA(running, RaftClusterStmt));
}

/* DROP TRIGGER itself is no such statement. */
bool
raft_ddl_may_drop_triggers(void)
{
	return (current != NULL || (raft_is_worker && running != NULL)) &&
		!(IsA(running, DropStmt) && ((DropStmt *) running)->removeType == OBJECT_TRIGGER);
}

/* Does a statement switch all triggers of a table on or off?  Ours are switched on again. */
static bool
is_switch(Node *statement)
{
	ListCell   *cell;

	foreach(cell, IsA(statement, AlterTableStmt) ? ((AlterTableStmt *) statement)->cmds : NIL)
	{
		switch (lfirst_node(AlterTableCmd, cell)->subtype)
		{
			case AT_EnableTrigAll:
			case AT_EnableTrigUser:
			case AT_DisableTrigAll:
			case AT_DisableTrigUser:
				return true;
			default:
				break;
		}
	}
	return false;
}

bool
raft_ddl_may_alter_triggers(void)
{
	return running != NULL && is_switch(running);
}

/* A dump that is being restored has our triggers, but no node: its DDL concerns no other node. */
static bool
has_node(void)
{
	RaftNodeRow row;

	return raft_node_row_read(&row);
}

/* --- what it touches --- */

/* Until the next command, the catalogs show a relation as it was before this one. */
static void
note_relation(Oid relation)
{
	MemoryContext context = MemoryContextSwitchTo(current->context);
	Touched    *touched = palloc0(sizeof(Touched));

	touched->relation = relation;
	touched->name = get_rel_name(relation);
	if (touched->name != NULL)
	{
		touched->schema = get_namespace_name(get_rel_namespace(relation));
		touched->is_named = raft_named_contains(touched->schema, touched->name);
		touched->is_replicated = raft_is_replicated(relation);
		touched->needed = raft_needed_objects(RelationRelationId, relation);
	}
	current->relations = lappend(current->relations, touched);
	MemoryContextSwitchTo(context);
}

static const Touched *
find_noted(const Statement *statement, Oid relation)
{
	ListCell   *cell;

	foreach(cell, statement->relations)
	{
		if (((const Touched *) lfirst(cell))->relation == relation)
			return lfirst(cell);
	}
	return NULL;
}

static void
note_object(const ObjectAddress *object)
{
	MemoryContext context = MemoryContextSwitchTo(current->context);
	ObjectAddress *copy = palloc(sizeof(ObjectAddress));

	*copy = *object;
	current->objects = lappend(current->objects, copy);
	MemoryContextSwitchTo(context);
}

/* A statement that names nothing replicated, such as DROP OWNED or DROP TYPE .. CASCADE. */
static void
refuse_unexpected(const ObjectAddress *object)
{
	const char *description = getObjectDescription(object, true);	/* NULL if just created */

	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("this statement cannot change %s",
					description != NULL ? description : "a replicated schema"),
			 errdetail("The object is replicated, but other nodes would not replay this statement."),
			 errhint("Use a statement that concerns nothing else.")));
}

/* The schema of a relation as the current command has left it. */
static Oid
new_schema(Oid relation)
{
	HeapTuple	tuple = raft_altered_tuple(RelationRelationId, relation);

	return HeapTupleIsValid(tuple) ? ((Form_pg_class) GETSTRUCT(tuple))->relnamespace : InvalidOid;
}

/* Triggers and constraints also appear when another table refers to a replicated one. */
static bool
is_unexpected(const ObjectAddress *object, ObjectAccessType access)
{
	if (object->classId == TriggerRelationId || object->classId == ConstraintRelationId)
		return false;
	if (access != OAT_DROP && object->classId == RelationRelationId && object->objectSubId == 0)
		return raft_is_replicated_schema(new_schema(object->objectId));
	return access != OAT_POST_CREATE && raft_is_replicated_object(object);
}

static void
note_dropped_schema(Oid schema)
{
	MemoryContext context = MemoryContextSwitchTo(current->context);
	char	   *name = get_namespace_name(schema);

	if (name != NULL && raft_named_contains(name, RAFT_NAMED_SCHEMA))
		current->dropped_schemas = lappend(current->dropped_schemas, name);
	MemoryContextSwitchTo(context);
}

void
raft_ddl_note_object(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id,
					 bool is_internal)
{
	ObjectAddress object;

	if ((access != OAT_DROP && access != OAT_POST_CREATE && access != OAT_POST_ALTER) ||
		is_internal || raft_is_worker || object_id < FirstNormalObjectId)
		return;
	ObjectAddressSubSet(object, class_id, object_id, sub_id);
	if (current == NULL)
	{
		if (raft_ddl_is_replicated && !is_reindexing() &&
			OidIsValid(get_extension_oid(RAFT_EXTENSION, true)) &&
			is_unexpected(&object, access) && has_node())
			refuse_unexpected(&object);
		return;
	}
	if (class_id == RelationRelationId && find_noted(current, object_id) == NULL)
		note_relation(object_id);
	if (access != OAT_DROP)
		note_object(&object);
	else if (class_id == NamespaceRelationId)
		note_dropped_schema(object_id);
}

/* --- what cannot be replayed --- */

void
raft_ddl_refuse(Node *statement, const char *detail, const char *hint)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot execute %s on all nodes", CreateCommandName(statement)),
			 errdetail_internal("%s", detail),
			 errhint("%s", hint)));
}

/* Does it consist of several transactions? */
static bool
is_concurrent(Node *statement)
{
	ListCell   *cell;

	if (IsA(statement, IndexStmt))
		return ((IndexStmt *) statement)->concurrent;
	if (IsA(statement, DropStmt))
		return ((DropStmt *) statement)->concurrent;
	if (!IsA(statement, AlterTableStmt))
		return false;
	foreach(cell, ((AlterTableStmt *) statement)->cmds)
	{
		Node	   *definition = lfirst_node(AlterTableCmd, cell)->def;

		if (definition != NULL && IsA(definition, PartitionCmd) &&
			((PartitionCmd *) definition)->concurrent)
			return true;
	}
	return false;
}

/* DROP OWNED could drop the extension, and the trigger with it. */
static bool
ties_capture_to_extension(Node *statement)
{
	const AlterObjectDependsStmt *tie = (const AlterObjectDependsStmt *) statement;

	return IsA(statement, AlterObjectDependsStmt) && tie->objectType == OBJECT_TRIGGER &&
		raft_is_capture_name(strVal(llast((List *) tie->object)));
}

static void
check_statement(Node *statement, RaftConcern concern, ProcessUtilityContext context)
{
	bool		is_new;

	if (context == PROCESS_UTILITY_SUBCOMMAND)
		raft_ddl_refuse(statement, "It is a subcommand of a statement that is not replicated.",
						"Use a statement of its own.");
	if (concern == RAFT_CONCERNS_BOTH)
		raft_ddl_refuse(statement, "It concerns both replicated and local objects.",
						"Use a statement for each of them.");
	if (is_concurrent(statement))
		raft_ddl_refuse(statement, "CONCURRENTLY needs several transactions.",
						"Leave CONCURRENTLY out.");
	if (IsA(statement, CreateForeignTableStmt))
		raft_ddl_refuse(statement, "Other nodes may lack the foreign server.",
						"Create it in another schema, on each node.");
	if (raft_property_graph(statement, &is_new) != NULL)
		raft_ddl_refuse(statement, "PostgreSQL does not report what a property graph depends on.",
						"Create it in another schema, on each node.");
	if (IsA(statement, RenameStmt) && ((RenameStmt *) statement)->renameType == OBJECT_SCHEMA)
		raft_ddl_refuse(statement, "The group knows the schema by its name.",
						"Use raft_unreplicate_schema() first.");
	if (ties_capture_to_extension(statement))
		raft_ddl_refuse(statement, "It is the capture trigger of a replicated table.",
						"Leave it as it is.");
	if (IsA(statement, AlterDefaultPrivilegesStmt))
		raft_ddl_check_default_privileges((AlterDefaultPrivilegesStmt *) statement);
	raft_ddl_check_session(statement);
}

/* --- tables of the group --- */

/* Is this a table that the group must have, but does not know? */
static bool
is_new_member(const Touched *touched)
{
	char		kind = get_rel_relkind(touched->relation);

	return !touched->is_named && (kind == RELKIND_RELATION || kind == RELKIND_PARTITIONED_TABLE) &&
		!get_rel_relispartition(touched->relation) &&
		get_rel_persistence(touched->relation) == RELPERSISTENCE_PERMANENT &&
		raft_is_replicated_schema(get_rel_namespace(touched->relation));
}

static void
check_named(const Touched *touched)
{
	if (get_rel_persistence(touched->relation) != RELPERSISTENCE_PERMANENT ||
		get_rel_relispartition(touched->relation))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s\" is replicated", touched->name),
				 errhint("Remove it from the group first, with raft_unreplicate_table() or raft_unreplicate_schema().")));
}

/* The other nodes learn under which names the group now knows its tables. */
static void
follow_relation(const Touched *touched, bool is_filled)
{
	char	   *name = get_rel_name(touched->relation);
	char	   *schema = name == NULL ? NULL :
		get_namespace_name(get_rel_namespace(touched->relation));
	bool		is_gone = touched->is_named &&	/* nothing has the old name any more */
		(name == NULL || strcmp(name, touched->name) != 0 || strcmp(schema, touched->schema) != 0);

	if (name != NULL && touched->is_named)
		check_named(touched);
	if (is_gone)
		raft_step_add_table(RAFT_SEGMENT_END, touched->schema, touched->name);
	if (name == NULL || (!is_gone && !is_new_member(touched)))
		return;
	if (!raft_is_replicated(touched->relation))
		raft_replicated_begin(touched->relation);
	raft_step_add_table(RAFT_SEGMENT_BEGIN, schema, name);
	if (is_filled || (touched->name != NULL && !touched->is_named && !touched->is_replicated))
		raft_writeset_replace(touched->relation);
}

/* A table that becomes a partition gets its parent's triggers instead of its own. */
static void
give_up(Touched *touched)
{
	raft_replicated_end(touched->relation);
	raft_step_add_table(RAFT_SEGMENT_END, touched->schema, touched->name);
	touched->is_named = false;
}

/* PostgreSQL does not tell us which partitions it attaches and detaches. */
static void
note_partitions(Node *statement)
{
	ListCell   *cell;

	if (!IsA(statement, AlterTableStmt))
		return;
	foreach(cell, ((AlterTableStmt *) statement)->cmds)
	{
		const AlterTableCmd *command = lfirst_node(AlterTableCmd, cell);
		Oid			partition;

		if (command->subtype != AT_AttachPartition && command->subtype != AT_DetachPartition)
			continue;
		partition = RangeVarGetRelid(((PartitionCmd *) command->def)->name, NoLock, true);
		if (!OidIsValid(partition))
			continue;
		note_relation(partition);
		if (command->subtype == AT_AttachPartition &&
			((Touched *) llast(current->relations))->is_named)
			give_up(llast(current->relations));
	}
}

static void
follow_dropped_schemas(const List *names)
{
	ListCell   *cell;

	foreach(cell, names)
		raft_step_add(RAFT_SEGMENT_END_SCHEMA, lfirst(cell), strlen(lfirst(cell)) + 1);
}

/* A table that was there before is on each node, with all that it has needed. */
static void
check_dependencies(const Statement *statement, const ObjectAddress *object)
{
	const Touched *touched = object->classId == RelationRelationId ?
		find_noted(statement, object->objectId) : NULL;

	raft_ddl_check_dependencies(object, touched == NULL ? NIL : touched->needed);
}

/* PostgreSQL alters a type without locking the tables that contain it.  A new label is harmless. */
static void
lock_users_of_types(const Statement *statement)
{
	ListCell   *cell;

	if (IsA(statement->node, AlterEnumStmt) && ((AlterEnumStmt *) statement->node)->oldVal == NULL)
		return;
	foreach(cell, statement->objects)
	{
		const ObjectAddress *object = lfirst(cell);

		if (object->classId == TypeRelationId)
			raft_ddl_lock_users(object->objectId);
	}
	foreach(cell, statement->relations)
		raft_ddl_lock_users(get_rel_type_id(((const Touched *) lfirst(cell))->relation));
}

static void
follow(Statement *statement)
{
	ListCell   *cell;

	raft_assert(statement->is_logged && statement->step < raft_steps_count());
	raft_ddl_check_bounds(statement->bounds);
	foreach(cell, statement->objects)
	{
		const ObjectAddress *object = lfirst(cell);

		check_dependencies(statement, object);
		if (object->classId == ConstraintRelationId &&
			(IsA(statement->node, AlterTableStmt) || IsA(statement->node, AlterDomainStmt)))
			raft_ddl_check_constraint(object->objectId);
	}
	foreach(cell, statement->relations)
		follow_relation(lfirst(cell), raft_ddl_is_filled(statement->node));
	follow_dropped_schemas(statement->dropped_schemas);
	lock_users_of_types(statement);
}

/* --- the hook --- */

/* Extensions must be installed on each node, and their scripts are a matter of that node. */
static bool
may_be_replicated(Node *statement, ProcessUtilityContext context)
{
	return (context != PROCESS_UTILITY_SUBCOMMAND || current == NULL) && !raft_is_worker &&
		!creating_extension && !IsBinaryUpgrade && GetCommandLogLevel(statement) == LOGSTMT_DDL &&
		OidIsValid(get_extension_oid(RAFT_EXTENSION, true));
}

bool
raft_ddl_needs_replay(Node *statement, ProcessUtilityContext context)
{
	return raft_ddl_is_replicated && may_be_replicated(statement, context) &&
		raft_ddl_concern(statement) != RAFT_CONCERNS_OTHERS;
}

static void
add_text(const char *text, int length)
{
	StringInfoData data;

	initStringInfo(&data);
	raft_ddl_encode(&data, text, length);
	raft_step_add(RAFT_SEGMENT_STATEMENT, data.data, data.len);
	pfree(data.data);
}

static void
prepare(Statement *statement, const PlannedStmt *planned, const char *text)
{
	const char *rewritten;

	note_partitions(statement->node);
	statement->bounds = raft_ddl_computed_bounds(statement->node);
	if (!statement->is_logged)
		return;
	raft_assert(!is_concurrent(statement->node));
	raft_assert(!raft_is_worker && !raft_is_inert());
	raft_assert(!raft_writeset_exist());	/* our own rows precede the statement */
	rewritten = raft_ddl_rewrite(statement->node);
	statement->step = raft_steps_count();
	if (rewritten != NULL)
		add_text(rewritten, strlen(rewritten));
	else
	{
		int			location = planned->stmt_location;
		int			length = planned->stmt_len;

		text = CleanQuerytext(text, &location, &length);
		add_text(text, length);
	}
	CommandCounterIncrement();
	statement->command = GetCurrentCommandId(false);
}

static void
execute_truncate(const RaftUtility *call)
{
	List	   *outer = raft_writeset_begin_truncate();

	PG_TRY();
	{
		raft_utility_next(call);
	}
	PG_CATCH();
	{
		raft_writeset_end_truncate(outer, true);
		PG_RE_THROW();
	}
	PG_END_TRY();
	raft_writeset_end_truncate(outer, false);
}

static void
execute(const RaftUtility *call)
{
	if (IsA(call->planned->utilityStmt, TruncateStmt))
		execute_truncate(call);
	else
		raft_utility_next(call);
}

/*
 * Replay cannot change the role, so neither may we: a function that the statement calls, such as a
 * domain's check, must not succeed here and fail there.  An abort restores the user.
 */
static void
execute_restricted(const Statement *statement, const RaftUtility *call)
{
	RaftSelf	self;
	bool		is_replayed = statement != NULL && statement->is_logged &&
		!raft_ddl_is_filled(statement->node);

	if (is_replayed)
		raft_become_user(GetUserId(), RAFT_ROLE_FIXED, &self);
	execute(call);
	if (is_replayed)
		raft_become_self(&self);
}

/* What a trigger or function does during a statement, for example, is no part of it. */
static void
execute_within(Statement *statement, const RaftUtility *call)
{
	Statement  *outer = current;
	Node	   *outer_running = running;

	PG_TRY();
	{
		current = statement;
		running = call->planned->utilityStmt;
		if (statement != NULL)
			prepare(statement, call->planned, call->text);
		execute_restricted(statement, call);
	}
	PG_FINALLY();
	{
		current = outer;
		running = outer_running;
	}
	PG_END_TRY();
}

/* A statement that concerns no replicated object. */
static void
execute_other(const RaftUtility *call)
{
	/* the rows that the transaction has written will have other TIDs */
	if (IsA(call->planned->utilityStmt, RaftClusterStmt) && raft_writeset_exist())
		raft_steps_cut();
	if (call->context == PROCESS_UTILITY_SUBCOMMAND)
		execute(call);
	else
		execute_within(NULL, call);
}

/* A command that has written nothing keeps its number. */
static bool
has_written(const Statement *statement)
{
	CommandCounterIncrement();
	return statement->has_written || GetCurrentCommandId(false) != statement->command;
}

/* Many statements that find nothing to do check no privileges: keep them out of the log. */
static bool
has_had_effect(const Statement *statement, bool was_powerless)
{
	return has_written(statement) &&
		!(was_powerless && raft_ddl_is_powerless_grant(statement->node));
}

bool
raft_ddl_is_event_trigger(Oid function)
{
	return current != NULL &&
		GetSysCacheOid1(PROCOID, Anum_pg_proc_prorettype,
						ObjectIdGetDatum(function)) == EVENT_TRIGGEROID;
}

/* Event triggers fire for such statements, too.  What they write is not the statement's effect. */
void
raft_ddl_fmgr_event(FmgrHookEventType event, FmgrInfo *function)
{
	if (event == FHET_START && raft_ddl_is_event_trigger(function->fn_oid))
		current->has_written = has_written(current);
	else if (event == FHET_END && raft_ddl_is_event_trigger(function->fn_oid))
	{
		CommandCounterIncrement();
		current->command = GetCurrentCommandId(false);
	}
}

/*
 * DDL that a function executes for the client's statement is a step of its own.  So when raft_pg
 * calls the function again, on any node, its DDL is skipped.
 */
static bool
is_skipped(Node *statement, const char *text, ProcessUtilityContext context)
{
	return raft_is_inert() && context != PROCESS_UTILITY_SUBCOMMAND &&
		!raft_ddl_is_replayed(text) && GetCommandLogLevel(statement) == LOGSTMT_DDL;
}

void
raft_ddl_utility(const RaftUtility *call)
{
	Statement	statement = {.node = call->planned->utilityStmt,.context = CurrentMemoryContext,
	.is_logged = raft_ddl_is_replicated};
	ProcessUtilityContext context = call->context;
	RaftConcern concern;
	bool		sends_rows;
	bool		was_powerless;

	if (is_skipped(statement.node, call->text, context))
	{
		if (call->completion != NULL && IsA(statement.node, CreateTableAsStmt))
			SetQueryCompletion(call->completion, CMDTAG_SELECT, 0);	/* SPI expects a row count */
		return;
	}
	concern = may_be_replicated(statement.node, context) ? raft_ddl_concern(statement.node) :
		RAFT_CONCERNS_OTHERS;
	if (concern == RAFT_CONCERNS_OTHERS || !has_node())
	{
		execute_other(call);
		return;
	}
	if (statement.is_logged)
		check_statement(statement.node, concern, context);
	sends_rows = statement.is_logged && raft_ddl_computes_rows(statement.node);
	if (!is_concurrent(statement.node))
		raft_steps_cut();
	was_powerless = raft_ddl_is_powerless_grant(statement.node);
	execute_within(&statement, call);
	if (statement.is_logged && !has_had_effect(&statement, was_powerless))
	{
		raft_step_retract(statement.step);
		return;
	}
	if (!is_concurrent(statement.node))
		raft_steps_cut();
	if (!statement.is_logged)
		return;
	follow(&statement);
	if (sends_rows || raft_ddl_has_filled_columns(statement.node))
		raft_ddl_send_rows(statement.node);
}
