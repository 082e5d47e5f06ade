/*-------------------------------------------------------------------------
 *
 * preconditions.c
 *	  Checks that the current session may call one of raft_pg's SQL functions.
 *
 * An entry in the Raft log cannot be rolled back.  So the functions that propose an entry are
 * refused where a rollback would seem to undo the entry: inside a transaction block, inside a
 * subtransaction, or after the statement itself has written something.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_authid.h"
#include "miscadmin.h"
#include "server/instance/node_label.h"
#include "server/net/callers.h"
#include "session/termination.h"
#include "session/preconditions.h"
#include "session/read_only.h"
#include "utils/acl.h"

/*
 * Raises an ERROR inside a transaction block or a subtransaction.  This is like
 * PreventInTransactionBlock(), but adds a detail and a hint, because most users who see the error
 * have a driver that opens a transaction block implicitly.
 */
static void
check_no_block(const char *function)
{
	if (IsTransactionBlock() || IsSubTransaction())
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 IsTransactionBlock() ?
				 errmsg("%s cannot run inside a transaction block", function) :
				 errmsg("%s cannot run inside a subtransaction", function),
				 errdetail("A command in the log cannot be rolled back."),
				 errhint("Send it as a statement of its own, in the autocommit mode of the driver.")));
	PreventInTransactionBlock(true, function);
}

void
raft_check_superuser(const char *function)
{
	if (!superuser())
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("must be superuser to call %s", function)));
}

void
raft_check_not_applier(const char *function)
{
	if (raft_is_applier())
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("%s cannot run while a command is being applied", function)));
}

void
raft_check_may_change_node(const char *function)
{
	raft_require_preload();
	PreventCommandDuringRecovery(function);
	raft_prevent_if_read_only(function);
}

void
raft_check_may_propose(const char *function)
{
	raft_check_not_applier(function);
	PreventCommandDuringRecovery(function);
	raft_prevent_if_read_only(function);
	check_no_block(function);

	/*
	 * Refuse if the transaction has already written, as a function or DO block may have.  Check
	 * the command id, not the transaction id, which may have been assigned by a mere nextval() in
	 * the argument of our SQL function.
	 */
	if (GetCurrentCommandId(false) != FirstCommandId)
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("%s cannot run in a transaction that has already written", function),
				 errdetail("The proposed command would remain if the transaction were rolled back.")));

	/* If this node loses the leadership, keep the session open until the client has its result. */
	raft_client_protect_result();
}

/*
 * Raises an ERROR unless the session's role may ask for the state of this node.
 *
 * raft.report() is a security-definer function, so we check the outer user, not the current user.
 * In a security-restricted operation, such as the evaluation of an index expression, the call was
 * made by somebody else's code, so the outer user's privileges must not count.
 */
void
raft_check_may_ask(void)
{
	Oid			role = GetOuterUserId();

	/* A database without a node cannot know the members' role, and has only that to report. */
	if (!InSecurityRestrictedOperation() && has_rolreplication(role) &&
		!raft_database_is_member(MyDatabaseId))
		return;
	if (InSecurityRestrictedOperation() ||
		(!has_privs_of_role(role, ROLE_PG_MONITOR) && !raft_role_has_proved(role) &&
		 !raft_may_be_member_role(role, MyDatabaseId)))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied to ask for the state of a Raft node"),
				 errdetail("Only superusers, the members' role and members of pg_monitor may.")));
}

void
raft_check_member_asks(void)
{
	raft_check_may_ask();
	raft_require_member_role(GetOuterUserId());
}
