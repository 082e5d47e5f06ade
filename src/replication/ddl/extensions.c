/*-------------------------------------------------------------------------
 *
 * extensions.c
 *	  CREATE EXTENSION and ALTER EXTENSION .. UPDATE: statements that execute scripts.
 *
 * Each node executes its own copy of the scripts, so their DDL makes no steps.  Afterwards the
 * catalog says which versions are where, and that becomes the step: other nodes may have other
 * defaults.  A script's rows may differ between nodes, so the leader's rows then replace all rows
 * of each table that it has created, altered or written.  Likewise, other nodes remove the large
 * objects that their scripts have created, and get the leader's.
 *
 * The statement's own event triggers are no part of the scripts.  They fire only on the leader, and
 * what they do makes steps before and after ours.
 *
 * A segment contains names and values of custom settings, and an empty name; the session user, or
 * an empty name if the scripts could not change the role; the value of session_replication_role;
 * and what raft_ddl_encode() appends.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/extensions.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_largeobject.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_type.h"
#include "commands/extension.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "replication/ddl/custom_settings.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/dependencies.h"
#include "replication/ddl/files.h"
#include "replication/ddl/replay.h"
#include "replication/ddl/roles.h"
#include "replication/ddl/unlogged.h"
#include "replication/ddl/views.h"
#include "replication/writeset/large_objects.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/touched.h"
#include "replication/writeset/writeset.h"
#include "server/catalog/large_objects.h"
#include "storage/lmgr.h"
#include "tcop/tcopprot.h"
#include "util/assert.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

typedef struct Execution
{
	MemoryContext context;		/* lives longer than the statement */
	int			triggers;		/* its own event triggers that are running, with nested ones */

	/* since the statement began, or continued after such a trigger */
	StringInfoData segment;		/* all but the text */
	int			step;			/* an empty one, into which it goes */
	Oid			role;
	RaftCustomSettings settings;
	List	   *order;			/* OIDs of extensions, in the order of their last scripts */
	List	   *extensions;		/* RaftExtension: as they were then */
	List	   *schemas;		/* OIDs of those that existed */
	List	   *relations;		/* OIDs of those that scripts have created or altered */
	List	   *types;			/* likewise */
	List	   *large_objects;	/* OIDs of those that they have created */
} Execution;

static Execution *current = NULL;

bool
raft_extension_has_scripts(Node *statement)
{
	return IsA(statement, CreateExtensionStmt) || IsA(statement, AlterExtensionStmt);
}

/* --- before the scripts --- */

static List *
list_schemas(void)
{
	Relation	catalog = table_open(NamespaceRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	HeapTuple	tuple;
	List	   *schemas = NIL;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
		schemas = lappend_oid(schemas, ((Form_pg_namespace) GETSTRUCT(tuple))->oid);
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return schemas;
}

/* Anyone else would regain the privileges of the applier, on replay. */
static bool
may_change_role(void)
{
	return superuser() && superuser_arg(GetSessionUserId()) && !InLocalUserIdChange() &&
		!InSecurityRestrictedOperation();
}

/* A script can do anything, so it keeps the DDL of other sessions out. */
static void
begin_scripts(Execution *execution)
{
	MemoryContext context = MemoryContextSwitchTo(execution->context);

	raft_steps_lock(RAFT_LOCK_ALL_DDL);
	raft_steps_cut();
	execution->step = raft_steps_count();
	raft_steps_cut();
	execution->role = GetUserId();
	execution->settings = raft_custom_settings_read();
	execution->extensions = raft_list_extensions();
	execution->schemas = list_schemas();
	execution->order = execution->relations = execution->types = NIL;
	initStringInfo(&execution->segment);
	raft_ddl_put_string(&execution->segment,
						may_change_role() ? GetUserNameFromId(GetSessionUserId(), false) : "");
	raft_ddl_put_string(&execution->segment,
						GetConfigOption("session_replication_role", false, false));
	raft_ddl_encode_session(&execution->segment);
	MemoryContextSwitchTo(context);
}

void
raft_extension_note_object(ObjectAccessType access, Oid class_id, Oid object_id)
{
	MemoryContext context;

	if (current == NULL || current->triggers > 0 ||
		(access != OAT_POST_CREATE && access != OAT_POST_ALTER))
		return;
	context = MemoryContextSwitchTo(current->context);
	if (class_id == ExtensionRelationId)
		current->order = lappend_oid(list_delete_oid(current->order, object_id), object_id);
	else if (class_id == RelationRelationId)
		current->relations = list_append_unique_oid(current->relations, object_id);
	else if (class_id == TypeRelationId && access == OAT_POST_ALTER)
		current->types = list_append_unique_oid(current->types, object_id);
	else if (class_id == LargeObjectRelationId && access == OAT_POST_CREATE)
		current->large_objects = lappend_oid(current->large_objects, object_id);
	MemoryContextSwitchTo(context);
}

void
raft_extension_note_query(const Query *query, const char *text)
{
	int			location = query->stmt_location;
	int			length = query->stmt_len;

	if (current == NULL || current->triggers > 0 || current->settings.unmentioned == NIL ||
		text == NULL)
		return;
	text = CleanQuerytext(text, &location, &length);
	raft_custom_settings_note(&current->settings, text, length);
}

/* --- after them --- */

static RaftExtension *
find_extension(const List *extensions, Oid oid)
{
	ListCell   *cell;

	foreach(cell, extensions)
	{
		if (((RaftExtension *) lfirst(cell))->oid == oid)
			return lfirst(cell);
	}
	return NULL;
}

/* Those that were created or updated, each after those it requires.  A temporary one is local. */
static List *
changed_extensions(const Execution *execution)
{
	List	   *extensions = raft_list_extensions();
	List	   *changed = NIL;
	ListCell   *cell;

	foreach(cell, execution->order)
	{
		RaftExtension *extension = find_extension(extensions, lfirst_oid(cell));
		const RaftExtension *old = find_extension(execution->extensions, lfirst_oid(cell));

		if (extension == NULL || isAnyTempNamespace(extension->schema) ||
			(old != NULL && strcmp(old->version, extension->version) == 0))
			continue;
		extension->old_version = old != NULL ? old->version : NULL;
		changed = lappend(changed, extension);
	}
	return changed;
}

/* A schema that was not there is named by the control file, and PostgreSQL creates it. */
static void
append_statement(Execution *execution, const RaftExtension *extension)
{
	StringInfo	text = &execution->segment;
	const char *name = quote_identifier(extension->name);
	const char *version = quote_identifier(extension->version);

	if (strlen(extension->version) >= NAMEDATALEN)	/* an identifier would be truncated */
		version = quote_literal_cstr(extension->version);
	if (extension->old_version != NULL)
		appendStringInfo(text, "ALTER EXTENSION %s UPDATE TO %s;", name, version);
	else if (!list_member_oid(execution->schemas, extension->schema))
		appendStringInfo(text, "CREATE EXTENSION %s VERSION %s;", name, version);
	else
		appendStringInfo(text, "CREATE EXTENSION %s VERSION %s SCHEMA %s;", name, version,
						 quote_identifier(get_namespace_name(extension->schema)));
}

/* It precedes the steps that say what the scripts have done to roles. */
static void
add_step(Execution *execution, const List *changed)
{
	RoleSpec	session_user = {.type = T_RoleSpec,.roletype = ROLESPEC_SESSION_USER};
	StringInfo	data = &execution->settings.mentioned;
	RaftSelf	self;
	ListCell   *cell;

	foreach(cell, changed)
		append_statement(execution, lfirst(cell));
	raft_ddl_put_string(data, "");
	appendBinaryStringInfo(data, execution->segment.data, execution->segment.len + 1);
	raft_step_prepend(execution->step, RAFT_SEGMENT_EXTENSION, data->data, data->len);
	raft_become_user(execution->role, RAFT_ROLE_FIXED, &self);	/* a script can change it */
	raft_roles_require(execution->step, list_make1(&session_user));
	raft_become_self(&self);
}

/* Forgets the rows that the capture triggers have noted, and returns their tables. */
static List *
take_written_tables(void)
{
	RaftTouchedFiles files;
	List	   *tables = NIL;
	slist_mutable_iter iter;

	raft_touched_take(&files);
	slist_foreach_modify(iter, &files.list)
	{
		Oid			table = slist_container(RaftTouched, link, iter.cur)->file.table;

		if (raft_holds_large_objects(table))
			continue;
		tables = list_append_unique_oid(tables, table);
		slist_delete_current(&iter);
	}
	raft_touched_give_back(&files);
	return tables;
}

/* A script can also make a table unlogged. */
static void
follow_tables(const Execution *execution)
{
	ListCell   *cell;

	foreach(cell, execution->relations)
	{
		if (raft_is_replicated(lfirst_oid(cell)))
			(void) raft_replicated_begin(lfirst_oid(cell));
		else if (get_rel_relkind(lfirst_oid(cell)) == RELKIND_RELATION)
		{
			raft_replicated_end(lfirst_oid(cell));
			if (raft_is_applier && get_rel_persistence(lfirst_oid(cell)) == RELPERSISTENCE_UNLOGGED)
				raft_unlogged_reset(lfirst_oid(cell));
		}
	}
}

static void
send_rows(const Execution *execution)
{
	ListCell   *cell;

	foreach(cell, list_concat_unique_oid(take_written_tables(), execution->relations))
	{
		Oid			table = lfirst_oid(cell);

		if (get_rel_relkind(table) == RELKIND_MATVIEW)
			raft_views_send(list_make1_oid(table));
		if (get_rel_relkind(table) != RELKIND_RELATION || !raft_is_replicated(table))
			continue;
		LockRelationOid(table, ShareRowExclusiveLock);
		raft_writeset_replace(table);
	}
	raft_steps_cut();
}

static void
lock_users_of_types(const Execution *execution)
{
	ListCell   *cell;

	foreach(cell, execution->types)
		raft_ddl_lock_users(lfirst_oid(cell));
	foreach(cell, execution->relations)
		raft_ddl_lock_users(get_rel_type_id(lfirst_oid(cell)));
}

static void
end_scripts(Execution *execution)
{
	List	   *changed;

	CommandCounterIncrement();
	changed = changed_extensions(execution);
	if (changed == NIL)
	{
		raft_steps_unlock(RAFT_LOCK_ALL_DDL);
		return;
	}
	raft_files_require(changed);
	add_step(execution, changed);
	lock_users_of_types(execution);
	follow_tables(execution);
	send_rows(execution);
}

/* One that a script's statement fires belongs to the script. */
void
raft_extension_event_trigger(FmgrHookEventType event)
{
	if (current == NULL || creating_extension)
		return;
	if (event == FHET_START && current->triggers++ == 0)
		end_scripts(current);
	else if (event != FHET_START && --current->triggers == 0 && event == FHET_END)
		begin_scripts(current);
}

/* The other nodes replay under the same restriction.  An abort restores the user. */
static void
execute_restricted(const RaftUtility *call)
{
	bool		is_fixed = !may_change_role();
	RaftSelf	self;

	if (is_fixed)
		raft_become_user(GetUserId(), RAFT_ROLE_FIXED, &self);
	raft_utility_next(call);
	if (is_fixed)
		raft_become_self(&self);
}

static void
execute(const RaftUtility *call)
{
	Execution	execution = {.context = CurrentMemoryContext};
	Execution  *outer = current;

	begin_scripts(&execution);
	PG_TRY();
	{
		current = &execution;
		execute_restricted(call);
	}
	PG_FINALLY();
	{
		current = outer;
	}
	PG_END_TRY();
	end_scripts(&execution);
}

void
raft_extension_utility(const RaftUtility *call)
{
	if (raft_extension_has_scripts(call->planned->utilityStmt) &&
		raft_ddl_needs_replay(call->planned->utilityStmt, call->context))
		execute(call);
	else
		raft_utility_next(call);
}

/* --- replay --- */

typedef struct Session
{
	List	   *settings;
	const char *user;
	const char *replication_role;
} Session;

/* The leader has fired deferred triggers at its commit, and sends what they have done. */
static void
discard_pending_work(void)
{
	raft_assert(!IsSubTransaction());
	AfterTriggerEndXact(false);
	AfterTriggerBeginXact();
	(void) take_written_tables();
}

/* As a subcommand, which fires no event triggers. */
static void
replay_statement(const RawStmt *parsed, const char *text)
{
	PlannedStmt *planned = makeNode(PlannedStmt);

	raft_assert(raft_extension_has_scripts(parsed->stmt));
	planned->commandType = CMD_UTILITY;
	planned->utilityStmt = parsed->stmt;
	planned->stmt_location = parsed->stmt_location;
	planned->stmt_len = parsed->stmt_len;
	ProcessUtility(planned, text, false, PROCESS_UTILITY_SUBCOMMAND, NULL, NULL, None_Receiver,
				   NULL);
}

/* Scripts must find what they found on the leader.  So they are not inert, and fire triggers. */
static void
replay_scripts(const char *role_name, const char *text, const void *arg)
{
	const Session *session = arg;
	Oid			role = get_role_oid(role_name, false);
	RaftSelf	self;
	ListCell   *cell;

	(void) set_config_option("session_replication_role", session->replication_role, PGC_SUSET,
							 PGC_S_SESSION, GUC_ACTION_SAVE, true, ERROR, false);
	if (session->user[0] == '\0')
		raft_become_user(role, RAFT_ROLE_FIXED, &self);
	else
		raft_become_session(get_role_oid(session->user, false), role, &self);
	raft_custom_settings_set(session->settings);
	foreach(cell, pg_parse_query(text))
		replay_statement(lfirst_node(RawStmt, cell), text);
	discard_pending_work();
	raft_become_self(&self);
}

static void
remove_large_objects(const Execution *execution)
{
	ListCell   *cell;

	CommandCounterIncrement();
	foreach(cell, execution->large_objects)
	{
		if (LargeObjectExists(lfirst_oid(cell)))
			raft_large_object_remove(lfirst_oid(cell));
	}
}

void
raft_extension_replay(const char *data, Size size)
{
	const char *end = data + size;
	Execution	execution = {.context = CurrentMemoryContext};
	Session		session;

	session.settings = raft_custom_settings_take(&data, end);
	session.user = raft_ddl_take_string(&data, end);
	session.replication_role = raft_ddl_take_string(&data, end);
	PG_TRY();
	{
		current = &execution;
		raft_ddl_replay_with(data, end - data, replay_scripts, &session);
	}
	PG_FINALLY();
	{
		current = NULL;
	}
	PG_END_TRY();
	follow_tables(&execution);
	remove_large_objects(&execution);
}
