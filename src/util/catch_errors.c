/*-------------------------------------------------------------------------
 *
 * catch_errors.c
 *	  Catches errors within a transaction.  No other file begins a subtransaction.
 *
 *-------------------------------------------------------------------------
 */
#include "util/catch_errors.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "util/assert.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/resowner.h"

/* The start time of the last statement that has called raft_allow_subtransactions(). */
static TimestampTz allowed_statement = 0;

void
raft_allow_subtransactions(void)
{
	allowed_statement = GetCurrentStatementStartTimestamp();
}

bool
raft_may_begin_subtransaction(void)
{
	return raft_is_worker() || allowed_statement == GetCurrentStatementStartTimestamp();
}

void
raft_begin_subtransaction(void)
{
	raft_assert(raft_may_begin_subtransaction());
	BeginInternalSubTransaction(NULL);
}

ErrorData *
raft_call_in_subtransaction(void (*function) (void *arg), void *arg)
{
	MemoryContext context = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	ErrorData  *volatile error = NULL;

	raft_begin_subtransaction();
	PG_TRY();
	{
		function(arg);
		ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(context);
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(context);
	CurrentResourceOwner = owner;
	return error;
}

ErrorData *
raft_call_catching_if_allowed(void (*function) (void *arg), void *arg)
{
	if (raft_may_begin_subtransaction())
		return raft_call_in_subtransaction(function, arg);
	function(arg);
	return NULL;
}

/*
 * Acquires a lock with a timeout, and returns false if that expires.
 *
 * PostgreSQL ends a wait for a lock only by an error.  We may catch that of lock_timeout without a rollback,
 * because LockAcquire() then holds nothing but its place in the queue, which LockErrorCleanup() gives up.  A lock
 * that was granted at the last moment is released again, since LockAcquire() may not have logged it for standbys.
 * If the timer has fired just before the grant, its error is still pending when LockAcquire() returns, and must
 * not hit our caller.
 */
bool
raft_lock_within(const LOCKTAG *tag, LOCKMODE mode, int timeout_ms)
{
	MemoryContext context = CurrentMemoryContext;
	int			level = NewGUCNestLevel();

	raft_set_temporarily("lock_timeout", psprintf("%d", timeout_ms));
	PG_TRY();
	{
		(void) LockAcquire(tag, mode, false, timeout_ms == 0);
		CHECK_FOR_INTERRUPTS();
	}
	PG_CATCH();
	{
		if (geterrcode() != ERRCODE_LOCK_NOT_AVAILABLE)
			PG_RE_THROW();
		MemoryContextSwitchTo(context);
		FlushErrorState();
		LockErrorCleanup();
		if (raft_lock_is_held(tag, mode))
			(void) LockRelease(tag, mode, false);
	}
	PG_END_TRY();
	AtEOXact_GUC(false, level);
	AcceptInvalidationMessages();
	return raft_lock_is_held(tag, mode);
}
