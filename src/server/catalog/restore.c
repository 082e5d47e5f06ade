/*-------------------------------------------------------------------------
 *
 * restore.c
 *	  Lets a dump be restored into a database that has the extension.
 *
 * With --clean a dump drops the extension and creates it again, but it does not contain the node.
 * Executing that drop would destroy the node, and refusing it would end a restore that stops at
 * errors.  So we skip it; the CREATE EXTENSION that follows says IF NOT EXISTS.
 *
 * Anybody else who drops the extension must not be told that it has worked.  We recognize a dump by
 * the settings with which pg_dump begins every script.
 *
 *-------------------------------------------------------------------------
 */
#include "server/catalog/restore.h"

#include "catalog/namespace.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "server/catalog/guard.h"
#include "utils/guc.h"

/* Not row_security, which depends on an option of pg_restore. */
bool
raft_is_restoring(void)
{
	return !check_function_bodies && namespace_search_path[0] == '\0';
}

static bool
is_drop(Node *statement)
{
	return raft_is_drop_of_extension(statement) &&
		list_length(((DropStmt *) statement)->objects) == 1 &&
		((DropStmt *) statement)->behavior == DROP_RESTRICT;
}

/* The owner of the database may restore its dump, but does not own the extension. */
static bool
is_forbidden_comment(Node *statement)
{
	const CommentStmt *comment = (const CommentStmt *) statement;

	return IsA(statement, CommentStmt) && comment->objtype == OBJECT_EXTENSION &&
		strcmp(strVal(comment->object), RAFT_EXTENSION) == 0 && !superuser();
}

void
raft_restore_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;

	if (raft_is_restoring() && call->context == PROCESS_UTILITY_TOPLEVEL && !IsBinaryUpgrade &&
		(is_drop(statement) || is_forbidden_comment(statement)) &&
		OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))
		ereport(NOTICE,
				(errmsg("a dump does not replace extension %s, skipping", RAFT_EXTENSION)));
	else
		raft_utility_next(call);
}
