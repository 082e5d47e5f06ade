/*-------------------------------------------------------------------------
 *
 * statement.c
 *	  DDL that creates, alters or drops a permanent object.
 *
 * It runs here as usual.  Its text becomes a step of the transaction, between the write sets before
 * and after it, and the other nodes replay it there.  So a transaction can mix DDL and writes.
 *
 * We refuse what replay could not reproduce, since a node that fails at it stops applying.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/ddl.h"

#include "access/xact.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_largeobject.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "commands/defrem.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "replication/ddl/computed.h"
#include "replication/ddl/concurrent.h"
#include "replication/ddl/conflicts.h"
#include "replication/ddl/copied.h"
#include "replication/ddl/digest.h"
#include "replication/ddl/extensions.h"
#include "replication/ddl/fate.h"
#include "replication/ddl/folded.h"
#include "replication/ddl/functions.h"
#include "replication/ddl/grants.h"
#include "replication/ddl/objects.h"
#include "replication/ddl/replay.h"
#include "replication/ddl/rewrite.h"
#include "replication/ddl/roles.h"
#include "replication/ddl/session.h"
#include "replication/ddl/session_bound.h"
#include "replication/ddl/temporary.h"
#include "replication/ddl/text.h"
#include "replication/ddl/views.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/writeset.h"
#include "server/catalog/guard.h"
#include "server/catalog/node.h"
#include "util/assert.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

typedef struct Statement
{
	const RaftUtility *call;
	Node	   *node;
	MemoryContext context;		/* lives longer than the statement */
	RaftDdlLocks locks;			/* if it is logged */
	List	   *objects;		/* ObjectAddress: created or altered */
	List	   *created;		/* OIDs of the relations among them that are new */
	RaftComputing computing;
	Oid			relogged;		/* table of SET LOGGED or UNLOGGED: a trigger can rename it */
	List	   *filled;			/* OIDs, among which is a view whose rows are yet to be sent */
	int			copied_indexes; /* by LIKE a temporary table; -1 = no such table awaits its steps */
	StringInfoData session;		/* the role and settings that were sent with its text */
	bool		is_logged;		/* its text becomes a step */
	int			step;			/* position of its text */
	int			steps;			/* how many there were when an event trigger began */
	CommandId	command;		/* in which it began, or continued after an event trigger */
	bool		has_written;	/* before that command */
} Statement;

/* The one that is being executed; NULL = none that concerns a permanent object. */
static Statement *current = NULL;

/* The innermost utility statement of any kind that is not a subcommand; NULL = none. */
static Node *running = NULL;

/*
 * Is that local by nature?  REINDEX and REPACK CONCURRENTLY create and drop relations, but only for
 * this node.  We decide it beforehand: CLUSTER runs as an owner, who may not find its table.
 */
static bool is_local = false;

/* How many that concern a permanent object are being executed. */
static int	depth = 0;

/* --- what it touches --- */

/* A statement that seemed to concern nothing permanent, or a function in C. */
static void
check_unexpected(const ObjectAddress *object, bool is_dropped)
{
	const char *description;

	/* triggers and constraints also appear on the table to which a foreign key refers */
	if (raft_is_worker || raft_local_writes || object->classId == TriggerRelationId ||
		object->classId == ConstraintRelationId || !raft_replicates_database() ||
		is_local || !raft_is_permanent_object(object) ||
		raft_is_session_bound(object) || (is_dropped && raft_was_session_bound(object)))
		return;
	description = getObjectDescription(object, true);	/* NULL if just created */
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 description != NULL ? errmsg("this statement cannot change %s", description) :
			 errmsg("this statement cannot create a permanent object"),
			 errdetail("The object is replicated, but other nodes would not replay this statement."),
			 errhint("Use a statement that concerns nothing else.")));
}

/* REFRESH reports its view only as altered internally. */
static void
note_filled(Oid relation)
{
	MemoryContext context;

	if (current == NULL || !current->is_logged || !raft_fills_view(current->node))
		return;
	context = MemoryContextSwitchTo(current->context);
	current->filled = list_append_unique_oid(current->filled, relation);
	MemoryContextSwitchTo(context);
}

/* Other nodes do not execute the query of CREATE TABLE AS. */
static bool
sends_calls(const Statement *statement)
{
	return statement != NULL && statement->computing.context != NULL &&
		!raft_ddl_is_filled(statement->node);
}

bool
raft_ddl_shares_calls(void)
{
	return sends_calls(current) || raft_computed_results() != NIL;
}

void
raft_ddl_note_object(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id,
					 bool is_internal)
{
	ObjectAddress object = {class_id, object_id, sub_id};
	MemoryContext context;

	if ((access == OAT_POST_CREATE || access == OAT_POST_ALTER) && class_id == RelationRelationId)
		note_filled(object_id);
	if (access == OAT_FUNCTION_EXECUTE)
		raft_folded_announce(object_id, raft_ddl_shares_calls());
	else if (current != NULL && current->is_logged)
		raft_computed_note(&current->computing, access, class_id, object_id, sub_id);
	if ((access != OAT_DROP && access != OAT_POST_CREATE && access != OAT_POST_ALTER) ||
		is_internal || object_id < FirstNormalObjectId || class_id == LargeObjectRelationId)
		return;
	if (current == NULL)
	{
		if (!creating_extension)
			check_unexpected(&object, access == OAT_DROP);
		return;
	}
	if (current->is_logged && access != OAT_POST_CREATE)
		raft_ddl_lock_object(&current->locks, &object, access == OAT_DROP);
	if (access == OAT_DROP && sub_id == 0)
		return;
	context = MemoryContextSwitchTo(current->context);
	current->objects = lappend(current->objects,
							   memcpy(palloc(sizeof(object)), &object, sizeof(object)));
	if (access == OAT_POST_CREATE && class_id == RelationRelationId && sub_id == 0)
		current->created = lappend_oid(current->created, object_id);
	MemoryContextSwitchTo(context);
}

/* Other nodes plan no query that fills a relation. */
void
raft_ddl_note_function(Oid function)
{
	if (current != NULL && current->is_logged && !raft_ddl_is_filled(current->node) &&
		!raft_fills_view(current->node))
		raft_ddl_lock_function(&current->locks, function);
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

static void
refuse_mixed(Node *statement)
{
	raft_ddl_refuse(statement, "It concerns both permanent and temporary objects.",
					"Use a statement for each of them.");
}

/* Returns false if what it names has become temporary while we waited for the names. */
static bool
check_statement(Node *statement)
{
	RaftConcern concern = raft_ddl_concern(statement);

	if (concern == RAFT_CONCERNS_BOTH && !raft_ddl_drops_relations(statement))
		refuse_mixed(statement);
	return concern != RAFT_CONCERNS_TEMPORARY;
}

/*
 * The names in an element of CREATE SCHEMA have their meaning only once the schema exists.
 * PostgreSQL itself refuses to create a temporary relation there.
 */
static void
check_part(Node *part)
{
	if (current == NULL || !current->is_logged || !IsA(current->node, CreateSchemaStmt) ||
		IsA(part, ViewStmt) || IsA(part, CreateSeqStmt))
		return;
	if (IsA(part, CreateStmt) ? raft_copied_count_indexes(part) >= 0 :
		raft_ddl_concern(part) != RAFT_CONCERNS_PERMANENT)
		refuse_mixed(current->node);
}

/* --- after the statement --- */

/* Before a cut finds the rows one by one, and before an event trigger changes them. */
static void
send_view(Statement *statement)
{
	CommandCounterIncrement();
	raft_views_send(statement->filled);
	statement->filled = NIL;
}

/* Before an event trigger alters the new table. */
static void
send_copied(Statement *statement)
{
	if (!statement->is_logged || statement->copied_indexes < 0 || statement->created == NIL)
		return;
	raft_copied_send(statement->node, statement->created, statement->copied_indexes,
					 statement->computing.calls);
	statement->copied_indexes = -1;
}

/* --- the hook --- */

/* EXPLAIN ANALYZE executes CREATE TABLE AS without passing it to our hook. */
static Node *
executed_statement(Node *statement)
{
	Node	   *query = IsA(statement, ExplainStmt) ? ((ExplainStmt *) statement)->query : NULL;
	Node	   *inner = query != NULL && IsA(query, Query) ? ((Query *) query)->utilityStmt : NULL;
	bool		analyzes = false;
	ListCell   *cell;

	if (inner == NULL || !IsA(inner, CreateTableAsStmt))
		return statement;
	foreach(cell, ((ExplainStmt *) statement)->options)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "analyze") == 0)
			analyzes = defGetBoolean(lfirst(cell));
	}
	return analyzes ? inner : statement;
}

/*
 * Is it executed as a part of another statement?  An extension's script is a part of CREATE
 * EXTENSION.  But other nodes replay each table of IMPORT FOREIGN SCHEMA, and do not import.
 */
static bool
is_part(ProcessUtilityContext context)
{
	return creating_extension || (context == PROCESS_UTILITY_SUBCOMMAND &&
								  !(running != NULL && IsA(running, ImportForeignSchemaStmt)));
}

/* Does it define something that all nodes must have?  The snapshot worker sees to that itself. */
static bool
is_permanent_ddl(Node *statement, ProcessUtilityContext context)
{
	return raft_statement_fate(statement) == RAFT_STATEMENT_REPLAYED && !is_part(context) &&
		(!raft_is_worker || raft_is_applier) && raft_replicates_database() &&
		raft_ddl_concern(statement) != RAFT_CONCERNS_TEMPORARY;
}

bool
raft_ddl_needs_replay(Node *statement, ProcessUtilityContext context)
{
	return !raft_is_worker && !raft_local_writes &&
		is_permanent_ddl(executed_statement(statement), context);
}

static void
add_text(const RaftUtility *call, const char *rewritten)
{
	StringInfoData data;

	initStringInfo(&data);
	if (rewritten != NULL)
		raft_ddl_encode(&data, rewritten, strlen(rewritten));
	else
		raft_ddl_encode_text(&data, call);
	raft_step_add(RAFT_SEGMENT_STATEMENT, data.data, data.len);
	pfree(data.data);
}

static void
prepare(Statement *statement)
{
	const char *rewritten;

	raft_assert(!raft_is_concurrent(statement->node));
	raft_assert(!raft_is_worker && !raft_is_inert());
	raft_assert(!raft_writeset_exist());	/* our own rows precede the statement */
	rewritten = raft_ddl_rewrite(statement->node);
	statement->step = raft_steps_count();
	if (rewritten != NULL)
		raft_ddl_lock_text(&statement->locks, rewritten);
	add_text(statement->call, rewritten);
	statement->copied_indexes = raft_copied_count_indexes(statement->node);
	initStringInfo(&statement->session);
	raft_ddl_encode_session(&statement->session);
	CommandCounterIncrement();
	statement->command = GetCurrentCommandId(false);
}

/*
 * Replay cannot change the role, so neither may we: a function that the statement calls, such as a
 * domain's check, must not succeed here and fail there.  An abort restores the user.
 */
static void
execute_restricted(const Statement *statement, const RaftUtility *call)
{
	RaftUtility kept = *call;
	RaftSelf	self;
	bool		is_replayed = statement != NULL && statement->is_logged &&
		!raft_ddl_is_filled(statement->node) && !raft_function_sets_role(statement->node);

	if (is_replayed)
		raft_become_user(GetUserId(), RAFT_ROLE_FIXED, &self);
	kept.read_only_tree |= is_replayed; /* we look for LIKE in it afterwards */
	raft_utility_next(&kept);
	if (is_replayed)
		raft_become_self(&self);
}

void
raft_ddl_send_calls(void)
{
	if (sends_calls(current))
		raft_computed_send(&current->computing, raft_steps_count() - 1);
}

/* What a trigger or function does during a statement, for example, is no part of it. */
static void
execute_within(Statement *statement, const RaftUtility *call)
{
	Statement  *outer = current;
	Node	   *outer_running = running;
	bool		outer_is_local = is_local;

	depth += statement != NULL;
	PG_TRY();
	{
		current = statement;
		running = call->planned->utilityStmt;
		is_local = raft_statement_fate(running) == RAFT_STATEMENT_LOCAL;
		if (statement != NULL)
			statement->relogged = raft_ddl_relogged_table(statement->node);
		if (statement != NULL && statement->is_logged)
			prepare(statement);
		if (sends_calls(statement))
			raft_folded_prepare(statement->node);
		execute_restricted(statement, call);
	}
	PG_FINALLY();
	{
		current = outer;
		running = outer_running;
		is_local = outer_is_local;
		depth -= statement != NULL;
	}
	PG_END_TRY();
}

/* A statement that other nodes do not replay, at least not by itself. */
static void
execute_other(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;
	RaftStatementFate fate = raft_statement_fate(statement);

	if ((fate == RAFT_STATEMENT_UNKNOWN || fate == RAFT_STATEMENT_REFUSED) &&
		!is_part(call->context) && !raft_local_writes && raft_replicates_database())
		raft_ddl_refuse(statement, "This version of raft_pg cannot replicate such a statement.",
						"Execute it in another database.");
	/* the rows that the transaction has written will have other TIDs */
	if (IsA(statement, RaftClusterStmt) && !creating_extension && raft_writeset_exist())
		raft_steps_cut();
	if (is_part(call->context))
	{
		check_part(statement);
		raft_utility_next(call);
	}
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

/*
 * The entry or the snapshot contains what they did on the leader, even with ENABLE ALWAYS.  And a
 * node that drops raft_pg has stopped, so it could not commit what they write.
 */
static bool
skips_event_triggers(void)
{
	return (raft_is_worker && (!raft_is_applier || raft_is_inert())) ||
		(running != NULL && raft_is_drop_of_extension(running));
}

static Datum
do_nothing(PG_FUNCTION_ARGS)
{
	PG_RETURN_VOID();
}

bool
raft_ddl_is_event_trigger(Oid function)
{
	return (current != NULL || skips_event_triggers()) &&
		GetSysCacheOid1(PROCOID, Anum_pg_proc_prorettype,
						ObjectIdGetDatum(function)) == EVENT_TRIGGEROID;
}

static bool
has_other_settings(const Statement *statement)
{
	StringInfoData now;

	initStringInfo(&now);
	raft_ddl_encode_session(&now);
	return now.len != statement->session.len ||
		memcmp(now.data, statement->session.data, now.len) != 0;
}

/* A trigger has done something before the statement has: other nodes must keep that order. */
static void
follow_event_trigger(Statement *statement)
{
	MemoryContext context;

	if (!statement->is_logged || statement->has_written ||
		(raft_steps_count() == statement->steps && !raft_writeset_exist() &&
		 !has_other_settings(statement)))
		return;
	context = MemoryContextSwitchTo(statement->context);
	raft_steps_cut();
	raft_step_retract(statement->step);
	statement->relogged = raft_ddl_relogged_table(statement->node);
	raft_ddl_lock_text(&statement->locks, raft_ddl_own_text(statement->call));	/* by its new path */
	prepare(statement);
	MemoryContextSwitchTo(context);
}

static void
begin_call(FmgrInfo *function)
{
	if (sends_calls(current))
		raft_folded_record(function, &current->computing, current->call->text);
	else if (raft_is_applier)
		raft_folded_replay(function);
}

/* Event triggers fire for such statements, too.  What they write is not the statement's effect. */
void
raft_ddl_fmgr_event(FmgrHookEventType event, FmgrInfo *function)
{
	if (event == FHET_START)
		begin_call(function);
	if (!raft_ddl_is_event_trigger(function->fn_oid))
		return;
	if (skips_event_triggers())
	{
		function->fn_addr = do_nothing;
		return;
	}
	raft_extension_event_trigger(event);
	if (event == FHET_START)
	{
		raft_concurrent_send();
		raft_computed_collect(&current->computing);
		current->has_written = has_written(current);
		send_view(current);
		send_copied(current);
		current->steps = raft_steps_count();
	}
	else if (event == FHET_END)
	{
		follow_event_trigger(current);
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
	return raft_is_inert() && !is_part(context) && !raft_ddl_is_replayed(text) &&
		GetCommandLogLevel(statement) == LOGSTMT_DDL;
}

/* The text of an imported table has no schema, so its replay needs that one as the search path. */
static void
use_schema_of_import(void)
{
	raft_set_temporarily("search_path",
						 quote_identifier(((ImportForeignSchemaStmt *) running)->local_schema));
}

/* Returns false if all that it has defined will end with a session. */
static bool
execute_for_all(Statement *statement, const RaftUtility *call)
{
	Snapshot	before;
	bool		is_bound;

	if (!raft_may_bind_to_session(statement->node))
	{
		execute_within(statement, call);
		return true;
	}
	CommandCounterIncrement();
	before = RegisterSnapshot(GetLatestSnapshot());
	execute_within(statement, call);
	CommandCounterIncrement();
	is_bound = raft_has_bound_to_session(statement->objects, before);
	UnregisterSnapshot(before);
	return !is_bound;
}

static void
execute_logged(Statement *statement, const RaftUtility *call)
{
	bool		was_powerless;

	statement->locks.context = statement->context;
	raft_ddl_lock_statement(&statement->locks, statement->node,
							raft_ddl_has_other_strings(call) ? NULL : raft_ddl_own_text(call));
	if (!check_statement(statement->node))
	{
		execute_other(call);
		return;
	}
	statement->computing = (RaftComputing) {
		.statement = statement->node,.context = statement->context};
	raft_steps_cut();
	was_powerless = raft_ddl_is_powerless_grant(statement->node);
	if (!execute_for_all(statement, call))
	{
		raft_step_retract(statement->step); /* its names stay locked */
		return;
	}
	if (!has_had_effect(statement, was_powerless))
	{
		raft_step_retract(statement->step);
		raft_ddl_unlock(&statement->locks);
		return;
	}
	raft_ddl_lock_results(&statement->locks, statement->node, statement->objects);
	raft_computed_collect(&statement->computing);
	raft_computed_send(&statement->computing, statement->step);
	raft_roles_require(statement->step, raft_ddl_named_roles(statement->node));
	send_view(statement);
	send_copied(statement);
	raft_steps_cut();
	raft_functions_send(statement->node, statement->objects);
	raft_assert(statement->is_logged && statement->step < raft_steps_count());
	raft_ddl_check_objects(statement->node, statement->objects, statement->created);
	raft_ddl_follow_tables(statement->created, statement->relogged, true);
	/* other nodes have finished an outer statement by now */
	if (depth == 0)
		raft_digest_send(statement->node, statement->objects, statement->created);
}

void
raft_ddl_utility(const RaftUtility *call)
{
	Statement	statement = {.call = call,.node = executed_statement(call->planned->utilityStmt),
	.context = CurrentMemoryContext,.is_logged = !raft_is_worker && !raft_local_writes};

	if (is_skipped(statement.node, call->text, call->context))
	{
		if (call->completion != NULL && IsA(statement.node, CreateTableAsStmt))
			SetQueryCompletion(call->completion, CMDTAG_SELECT, 0);	/* SPI expects a row count */
	}
	else if (!is_permanent_ddl(statement.node, call->context))
		execute_other(call);
	else if (!statement.is_logged)
	{
		execute_within(&statement, call);
		raft_ddl_follow_tables(statement.created, statement.relogged, false);
	}
	else if (raft_extension_has_scripts(statement.node) || raft_is_concurrent(statement.node))
	{
		statement.is_logged = false;	/* these make their own steps */
		if (raft_is_concurrent(statement.node))
			statement.computing.context = statement.context;
		execute_within(&statement, call);
	}
	else if (call->context == PROCESS_UTILITY_SUBCOMMAND)
	{
		int			level = NewGUCNestLevel();

		use_schema_of_import();
		execute_logged(&statement, call);
		AtEOXact_GUC(true, level);
	}
	else
		execute_logged(&statement, call);
}
