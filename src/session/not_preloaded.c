/*-------------------------------------------------------------------------
 *
 * not_preloaded.c
 *	  Makes a member read-only if its server was started without the library.
 *
 * Each login loads the library then (replication/roles/fallback_settings.c).  There is no node and
 * no shared memory, so nothing could be replicated.  The session looks like one on a standby, and
 * we make its transaction read-only before each statement, for superusers too.  So PostgreSQL
 * itself refuses nearly all writes.  It allows ALTER SYSTEM, which repairs the configuration.  We
 * also allow DROP EXTENSION raft_pg, which makes a copy of a member a plain database.
 *
 *-------------------------------------------------------------------------
 */
#include "session/not_preloaded.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "replication/ddl/role_statements.h"
#include "replication/roles/fallback_settings.h"
#include "replication/roles/fallback_workers.h"
#include "replication/writeset/large_objects.h"
#include "server/instance/node_label.h"
#include "server/tables/protection.h"
#include "session/read_only.h"
#include "tcop/utility.h"
#include "util/catalog_rows.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

/* True if the login has loaded the library. */
static bool is_active = false;

/* True if we have made the transaction of the last statement read-only. */
static bool is_forced = false;

/* Returns true if a group replicates the roles of this server. */
static bool
has_replicated_roles(void)
{
	return OidIsValid(raft_roles_database());
}

bool
raft_misses_preload(void)
{
	/* Tools connect to template1 in order to create databases and roles. */
	return !IsBinaryUpgrade &&
		(raft_database_is_member(MyDatabaseId) ||
		 (raft_find_database("template1") == MyDatabaseId && has_replicated_roles()));
}

void
raft_not_preloaded_login(void)
{
	is_active = true;
	raft_show_read_only(raft_misses_preload());

	/* Load the libraries that our settings have hidden.  PostgreSQL loads none of them twice. */
	raft_fallback_settings_undo();
	process_session_preload_libraries();
}

/*
 * Makes the transaction read-only and returns true, if the database belongs to a group.  We ask
 * each time, because DROP EXTENSION changes the answer, and so does its rollback.
 */
static bool
force_read_only(void)
{
	if (!is_active || !IsTransactionState())
		return false;
	is_forced = raft_misses_preload();
	XactReadOnly |= is_forced;
	if (!IsInParallelMode())
		raft_show_read_only(is_forced);
	return is_forced;
}

void
raft_not_preloaded_before_query(void)
{
	(void) force_read_only();
}

/* Returns true for a statement that changes what a group replicates, in whichever database. */
static bool
changes_server(Node *statement)
{
	return IsA(statement, CreatedbStmt) || IsA(statement, DropdbStmt) ||
		(IsA(statement, RenameStmt) && ((RenameStmt *) statement)->renameType == OBJECT_DATABASE) ||
		raft_roles_are_subject(statement);
}

void
raft_not_preloaded_before_statement(Node *statement)
{
	CommandTag	tag = CreateCommandTag(statement);

	/* Only the group may decide its prepared transactions, and only the leader has listeners. */
	bool		needs_leader = tag == CMDTAG_PREPARE_TRANSACTION || tag == CMDTAG_COMMIT_PREPARED ||
		tag == CMDTAG_ROLLBACK_PREPARED || tag == CMDTAG_LISTEN || tag == CMDTAG_NOTIFY;

	if (IsA(statement, AlterSystemStmt))
		raft_fallback_workers_changed();
	if (raft_is_drop_of_extension(statement) || (IsA(statement, TransactionStmt) && !needs_leader))
		return;
	if (force_read_only())
	{
		if (needs_leader)
			PreventCommandIfReadOnly(GetCommandTagName(tag));
	}
	else if (is_active && IsTransactionState() && changes_server(statement) &&
			 has_replicated_roles())
		XactReadOnly = is_forced = true;
}

void
raft_not_preloaded_object_access(ObjectAccessType access, Oid object)
{
	/*
	 * A read-only transaction can still create objects, by EXPLAIN ANALYZE or REINDEX
	 * CONCURRENTLY, and before PostgreSQL 16 it can write large objects.  A function may be called
	 * without a statement, so this also makes the transaction read-only.
	 */
	if (access == OAT_POST_CREATE && force_read_only())
		PreventCommandIfReadOnly("DDL");
	if (access == OAT_FUNCTION_EXECUTE && force_read_only() &&
		(raft_writes_large_objects(object) || object == F_PG_NOTIFY))
		PreventCommandIfReadOnly(psprintf("%s()", get_func_name(object)));
}

void
raft_not_preloaded_explain(ErrorData *edata)
{
	if (!is_forced || edata->sqlerrcode != ERRCODE_READ_ONLY_SQL_TRANSACTION)
		return;
	edata->message = psprintf("%s, on a server that was started without raft_pg", edata->message);
	edata->detail = pstrdup("The other members of the Raft group would not get the change.");
	edata->hint = pstrdup("Add raft_pg to \"shared_preload_libraries\" and restart the server.  "
						  "If it is never to be a member again, "
						  "use DROP EXTENSION raft_pg in each database.");
}
