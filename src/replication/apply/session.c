/*-------------------------------------------------------------------------
 *
 * session.c
 *	  The environment in which the applier and its helper workers run: their settings, their
 *	  transactions, and the cleanup after user-defined functions.
 *
 * Entries are applied exactly once only if everything that is published as applied has really
 * committed.  So we check that no transaction is open when one begins, and that each has committed
 * before its results are published.  After an error, raft_session_abort() aborts the whole
 * transaction, including all subtransactions.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "command/execute/scope.h"
#include "commands/async.h"
#include "commands/prepare.h"
#include "commands/sequence.h"
#include "replication/apply/apply.h"
#include "storage/condition_variable.h"
#include "storage/lock.h"
#include "storage/lwlock.h"
#include "util/forced_settings.h"
#include "util/injection_point.h"
#include "utils/portal.h"

/* --- settings --- */

/*
 * Settings that are forced in the applier and its helper workers on every node, in addition to
 * those of util/forced_settings.c, so that a command has the same effect everywhere.  They override
 * the configuration file and the settings of the database and the role.  A function's own SET
 * clause still takes precedence, but that is part of the function's definition.
 */
static const RaftSetting applier_settings[] = {
	{"synchronous_commit", "off"},
	{"event_triggers", "on"},
	{"synchronize_seqscans", "off"},

	/* settings that affect what an SQL statement means */
	{"search_path", "\"$user\", public"},
	{"default_text_search_config", "pg_catalog.simple"},
	{"check_function_bodies", "on"},
	{"plpgsql.variable_conflict", "error"},
	{"plpgsql.check_asserts", "on"},
	{"plpgsql.extra_errors", "none"},

	/* settings for the input and output of values, and for the messages in raft.failures */
	{"lc_messages", "C"},
	{"lc_numeric", "C"},
	{"lc_time", "C"},
	{"timezone", "UTC"},
	{"timezone_abbreviations", "Default"},
	{NULL}
};

void
raft_session_force_settings(void)
{
	raft_force_settings(applier_settings, PGC_S_OVERRIDE);
}

/* --- transactions --- */

/*
 * Starts a transaction, after checking that none is open.
 *
 * A failure of this check, or of the one in raft_session_commit(), is FATAL because we could not
 * recover from it.  The exit rolls back whatever is open, and the next applier continues from what
 * raft.applied contains.
 */
void
raft_session_begin(void)
{
	if (IsTransactionOrTransactionBlock())
		ereport(FATAL,
				(errcode(ERRCODE_INTERNAL_ERROR),
				 errmsg("a transaction is open where the applier begins one")));
	StartTransactionCommand();
}

void
raft_session_commit(void)
{
	TransactionId xid = GetTopTransactionIdIfAny();

	CommitTransactionCommand();
	if (TransactionIdIsValid(xid))
		raft_injection_point("committed");
	if (IsTransactionOrTransactionBlock() ||
		(TransactionIdIsValid(xid) && !TransactionIdDidCommit(xid)))
		ereport(FATAL,
				(errcode(ERRCODE_INTERNAL_ERROR),
				 errmsg("a transaction of the applier did not commit")));
}

void
raft_session_abort(void)
{
	AbortOutOfAnyTransaction();
	raft_scope_forget();		/* the cached set of replicated tables may include a rolled-back
								 * raft_add_command_table() */
	LWLockReleaseAll();
	ConditionVariableCancelSleep();
	LockReleaseSession(USER_LOCKMETHOD);
}

/* --- cleaning up after user-defined functions --- */

/*
 * Discards session state that would outlive the current transaction.  An apply function written in
 * SQL is prevented from creating most of it (command/execute/function.c), but a C function can do
 * anything.
 */
void
raft_session_discard(void)
{
	PortalHashTableDeleteAll();
	DropAllPreparedStatements();
	Async_UnlistenAll();
	ResetTempTableNamespace();
	ResetSequenceCaches();
	LockReleaseSession(USER_LOCKMETHOD);
}
