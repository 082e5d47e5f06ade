/*-------------------------------------------------------------------------
 *
 * session.c
 *	  The environment in which the applier and its helper workers run: their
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
#include "miscadmin.h"
#include "replication/apply/apply.h"
#include "replication/index_workers/index_workers.h"
#include "server/group/workers.h"
#include "storage/condition_variable.h"
#include "storage/lock.h"
#include "storage/lwlock.h"
#include "util/cancel_timer.h"
#include "util/injection_point.h"
#include "utils/portal.h"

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

	raft_index_workers_forbid();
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
	raft_index_workers_stop();
	raft_scope_forget();		/* the cached set of replicated tables may include a rolled-back
								 * raft_add_command_table() */
	LWLockReleaseAll();
	ConditionVariableCancelSleep();
	raft_release_advisory_locks();
}

ErrorData *
raft_maintenance_attempt(RaftMaintenanceStep step, const void *arg, const ErrorData *failure)
{
	MemoryContext context = CurrentMemoryContext;
	ErrorData  *volatile error = NULL;

	PG_TRY();
	{
		step(arg, failure);
	}
	PG_CATCH();
	{
		raft_worker_end_if_asked();
		HOLD_INTERRUPTS();
		MemoryContextSwitchTo(context);
		error = CopyErrorData();
		FlushErrorState();
		raft_session_abort();
		RESUME_INTERRUPTS();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(context);
	raft_cancel_withdraw();		/* a cancel that comes too late must not hit other work */
	raft_worker_end_if_asked();
	return error;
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
	raft_release_advisory_locks();
}
