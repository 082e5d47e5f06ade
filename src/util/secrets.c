/*-------------------------------------------------------------------------
 *
 * secrets.c
 *	  Keeps from other roles what one server would show only to superusers.
 *
 * The status views repeat the errors of our workers.  One server would have these only in its log,
 * which pg_monitor cannot read, and they can quote a key or any other value.
 *
 *-------------------------------------------------------------------------
 */
#include "util/secrets.h"

#include "miscadmin.h"

static bool is_hiding = false;

bool
raft_shows_secrets(void)
{
	/* Most status functions are SECURITY DEFINER, so the current user says nothing. */
	return !is_hiding && !InSecurityRestrictedOperation() && superuser_arg(GetOuterUserId());
}

void
raft_hide_secrets(void)
{
	is_hiding = true;
}

bool
raft_error_may_quote_rows(int sqlstate)
{
	/* Users' functions can raise any code, so list the classes that are about something else. */
	switch (ERRCODE_TO_CATEGORY(sqlstate))
	{
		case ERRCODE_SUCCESSFUL_COMPLETION:
		case ERRCODE_CONNECTION_EXCEPTION:
		case ERRCODE_FEATURE_NOT_SUPPORTED:
		case ERRCODE_INVALID_TRANSACTION_STATE:
		case ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION:
		case ERRCODE_INVALID_CATALOG_NAME:
		case ERRCODE_INVALID_SCHEMA_NAME:
		case ERRCODE_TRANSACTION_ROLLBACK:
		case ERRCODE_SYNTAX_ERROR_OR_ACCESS_RULE_VIOLATION:
		case ERRCODE_INSUFFICIENT_RESOURCES:
		case ERRCODE_PROGRAM_LIMIT_EXCEEDED:
		case ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE:
		case ERRCODE_OPERATOR_INTERVENTION:
		case ERRCODE_SYSTEM_ERROR:
			return false;
		default:
			return true;
	}
}

const char *
raft_shown_error(int sqlstate, const char *message)
{
	return message[0] != '\0' && raft_error_may_quote_rows(sqlstate) && !raft_shows_secrets() ?
		RAFT_HIDDEN_ERROR : message;
}
