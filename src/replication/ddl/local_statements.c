/*-------------------------------------------------------------------------
 *
 * local_statements.c
 *	  Checks statements that change only this server, but matter to its groups.
 *
 * Installation guides of other extensions have two of these.  One replaces shared_preload_libraries
 * by ALTER SYSTEM; after its next restart, the server would no longer work for its groups.  The
 * other creates objects in template1, which only the databases that this server creates would get.
 * And guides to backups give all servers the same archive_command.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/local_statements.h"

#include "access/xlog.h"
#include "catalog/pg_database.h"
#include "commands/event_trigger.h"
#include "miscadmin.h"
#include "replication/ddl/ddl_statements.h"
#include "replication/ddl/libraries.h"
#include "server/group/group.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/net/archives.h"
#include "util/catalog_rows.h"
#include "util/setting_files.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#define PRELOAD_SETTING		"shared_preload_libraries"

/* --- shared_preload_libraries --- */

/* Returns true if a file's shared_preload_libraries lists raft_pg, or "otherwise" if it has none. */
static bool
file_preloads(const char *file, bool otherwise)
{
	const char *value = raft_setting_in_file(file, PRELOAD_SETTING);

	return value != NULL ? raft_lists_library(value, RAFT_EXTENSION) : otherwise;
}

bool
raft_files_preload_library(void)
{
	return file_preloads(PG_AUTOCONF_FILENAME, file_preloads(ConfigFileName, false));
}

/*
 * Returns true if this ALTER SYSTEM gives shared_preload_libraries a value without raft_pg, or resets
 * it while only postgresql.auto.conf lists raft_pg.
 */
static bool
unloads_library(VariableSetStmt *set)
{
	if (set->kind != VAR_RESET_ALL && pg_strcasecmp(set->name, PRELOAD_SETTING) != 0)
		return false;
	if (set->kind == VAR_SET_VALUE)
		return !raft_lists_library(ExtractSetVariableArgs(set), RAFT_EXTENSION);
	return raft_files_preload_library() && !file_preloads(ConfigFileName, false);
}

/*
 * Raises an ERROR if this ALTER SYSTEM would unload raft_pg, and a database has a node, even a stopped
 * one.  A user without the privilege is left to AlterSystemSetConfigFile().
 */
static void
check_preload(VariableSetStmt *set)
{
	if (pg_parameter_aclcheck(PRELOAD_SETTING, GetUserId(), ACL_ALTER_SYSTEM) != ACLCHECK_OK ||
		!unloads_library(set))
		return;
	foreach_tuple(tuple, raft_catalog_all(DatabaseRelationId, NULL))
	{
		Form_pg_database form = RAFT_FORM(pg_database, tuple);

		if (raft_database_is_member(form->oid))
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("cannot remove raft_pg from \"%s\"", PRELOAD_SETTING),
					 errdetail("Database \"%s\" is a node of a Raft group.  After a restart, that node would not run.",
							   NameStr(form->datname)),
					 errhint("List each library in quotes of its own, as in 'raft_pg', 'pg_stat_statements'.  To uninstall raft_pg, call raft_leave() first.")));
	}
}

/* --- the WAL archive --- */

void
raft_check_archive_setting(const char *name, const char *value)
{
	bool		is_command = pg_strcasecmp(name, "archive_command") == 0;
	RaftGroup  *main_group = raft_server_group();
	bool		is_on;

	if ((!is_command && pg_strcasecmp(name, "archive_mode") != 0) ||
		(value == NULL && (value = raft_setting_in_file(ConfigFileName, name)) == NULL))
		return;

	/* Members may share an archive already.  Refuse only what would begin that. */
	if (is_command ? strcmp(value, XLogArchiveCommand) == 0 :
		XLogArchivingActive() || (parse_bool(value, &is_on) && !is_on))
		return;
	foreach_tuple(tuple, raft_catalog_all(DatabaseRelationId, NULL))
	{
		RaftGroup  *group = raft_group_find(RAFT_FORM(pg_database, tuple)->oid);
		RaftGroupMember *members;
		int			n;

		/* If the whole server is replicated, all groups have the servers of the main group. */
		if (group == NULL || (main_group != NULL && group != main_group))
			continue;
		n = raft_group_get_members(group, &members);
		raft_check_own_archive(is_command ? value : XLogArchiveCommand, group->node_name,
							   members, n, group);
	}
}

/* Checks an ALTER SYSTEM by raft_check_archive_setting(), if the user has the privilege for it. */
static void
check_archive(VariableSetStmt *set)
{
	const char *name = set->kind == VAR_RESET_ALL ? "archive_command" : set->name;

	if (pg_parameter_aclcheck(name, GetUserId(), ACL_ALTER_SYSTEM) == ACLCHECK_OK)
		raft_check_archive_setting(name, ExtractSetVariableArgs(set));
}

/* --- template1 --- */

/*
 * Returns true for DDL that may change a permanent object of the current database.  Tools also
 * connect to template1 to change roles and other databases.  Those are the statements for which
 * standard_ProcessUtility() fires no event triggers.
 */
static bool
changes_this_database(Node *statement)
{
	/* Tools execute these in every database, to maintain it or before they drop a role. */
	if (IsA(statement, ReindexStmt) || IsA(statement, DropOwnedStmt))
		return false;
	if (IsA(statement, GrantStmt))
		return EventTriggerSupportsObjectType(((GrantStmt *) statement)->objtype);
	if (IsA(statement, CommentStmt))
		return EventTriggerSupportsObjectType(((CommentStmt *) statement)->objtype);
	if (IsA(statement, SecLabelStmt))
		return EventTriggerSupportsObjectType(((SecLabelStmt *) statement)->objtype);
	return command_tag_event_trigger_ok(CreateCommandTag(statement)) &&
		raft_statement_scope(statement) != RAFT_SCOPE_TEMPORARY;
}

/* Refuses DDL in this server's own template1, unless the session has asked for local writes. */
static void
check_template(Node *statement)
{
	if (raft_writes_are_local() || raft_group_find_unlocked(MyDatabaseId) != NULL ||
		!changes_this_database(statement) || raft_find_database("template1") != MyDatabaseId)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot change database \"template1\", which is not replicated"),
			 errdetail("A new database is a copy of the template of the server that leads then."),
			 errhint("Rename a replicated database to template1, as \"Copying a database\" in the "
					 "manual shows.  Or make the change on each server, as a superuser with "
					 "\"raft_pg.local_writes\" on.")));
}

void
raft_check_local_statement(Node *statement)
{
	if (IsA(statement, AlterSystemStmt))
	{
		check_preload(((AlterSystemStmt *) statement)->setstmt);
		check_archive(((AlterSystemStmt *) statement)->setstmt);
	}
	else if (raft_replicates_server())
		check_template(statement);
}
