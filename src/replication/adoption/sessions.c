/*-------------------------------------------------------------------------
 *
 * sessions.c
 *	  Decides which transactions commit without a log entry while their database is being adopted.
 *
 * A transaction decides before its first write, and keeps to that decision.  Otherwise its entry
 * would contain only some of its changes, and only those would be replayed after a crash.  A
 * transaction that "stays local", that is, commits without an entry, holds a heavyweight lock in a
 * mode that conflicts with no other session.  The adopter waits for the owners of that lock with
 * WaitForLockers(), without ever queuing for the lock.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/adoption/adoption.h"

#include "access/transam.h"
#include "access/xlog.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_proc.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "server/tables/node.h"
#include "server/tables/protection.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/resowner.h"

/*
 * The modes for the adoption's locks (RaftAdoptionLock). Transactions that the adopter must wait
 * for hold LOCKER_MODE, which does not conflict with itself. The adopter waits for the owners of
 * modes that conflict with WAITER_MODE, which includes LOCKER_MODE.
 */
#define LOCKER_MODE		RowExclusiveLock
#define WAITER_MODE		ShareLock

/*
 * True while execute_holding() runs a top-level DDL statement outside a transaction block. Such a
 * statement may commit several transactions, as CREATE INDEX CONCURRENTLY does. A decision to
 * commit without a log entry then carries over from one transaction to the next.
 */
static bool may_continue = false;

/* --- the locks --- */

/*
 * Returns the tag of the lock "which", by which the adopter finds transactions that it must wait
 * for. It is an object lock on pg_extension with InvalidOid, which no extension has. pg_locks shows
 * "which" as "objsubid".
 */
static LOCKTAG
tag_of(RaftAdoptionLock which)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, MyDatabaseId, ExtensionRelationId, InvalidOid, which);
	return tag;
}

/*
 * Acquires the lock "which", so that the adopter waits for this session. The lock belongs to the
 * session if "for_session" is true, and otherwise to the top-level transaction, so ROLLBACK TO
 * never releases it. Then processes pending invalidations, so that the caller sees a change of the
 * adoption stage that was committed before.
 */
static void
hold_lock(RaftAdoptionLock which, bool for_session)
{
	LOCKTAG		tag = tag_of(which);
	ResourceOwner owner = CurrentResourceOwner;

	CurrentResourceOwner = TopTransactionResourceOwner;
	(void) LockAcquire(&tag, LOCKER_MODE, for_session, false);
	CurrentResourceOwner = owner;
	AcceptInvalidationMessages();
}

/*
 * Waits until no transaction holds one of the adoption's locks.  WaitForLockers() waits only for the
 * current transaction of each owner, but CREATE INDEX CONCURRENTLY keeps the lock through several.  So we
 * repeat that until the lock is free.  We never queue for it, which would block DDL.
 */
void
raft_adoption_await(RaftAdoptionLock which)
{
	LOCKTAG		tag = tag_of(which);

	while (LockAcquire(&tag, WAITER_MODE, false, true) == LOCKACQUIRE_NOT_AVAIL)
	{
		WaitForLockers(tag, WAITER_MODE, false);
		CHECK_FOR_INTERRUPTS();
	}
	(void) LockRelease(&tag, WAITER_MODE, false);
}

bool
raft_adoption_exclude_ddl(void)
{
	LOCKTAG		tag = tag_of(RAFT_EARLIER_DDL);

	return LockAcquire(&tag, WAITER_MODE, false, true) != LOCKACQUIRE_NOT_AVAIL;
}

/* --- deciding whether a transaction stays local --- */

void
raft_adoption_stay_local(void)
{
	hold_lock(RAFT_LOCAL_WRITER, false);
	raft_force_local_writes(true);
}

/*
 * Returns true if the current transaction may still have to decide whether it commits without a log
 * entry because of an adoption. Returns false if that is already decided, outside a transaction or
 * database, in parallel mode, during recovery or pg_upgrade, and in raft_pg's own workers.
 */
static bool
has_to_decide(void)
{
	return !raft_writes_are_forced_local() && !raft_is_worker() && !IsBinaryUpgrade &&
		OidIsValid(MyDatabaseId) && IsTransactionState() && !IsInParallelMode() &&
		!RecoveryInProgress();
}

/*
 * Makes the transaction commit without a log entry if the adoption is in its first stage
 * (RAFT_ADOPTION_PREPARING). Does nothing if has_to_decide() is false, as in raft_pg's workers.
 *
 * Such a transaction holds the lock RAFT_LOCAL_WRITER, and the adopter commits the next stage
 * before it waits for the owners of that lock. So we check the stage again after taking the lock:
 * either we see the new stage, or the adopter sees our lock.
 */
void
raft_adoption_before_write(void)
{
	if (!has_to_decide())
		return;
	AcceptInvalidationMessages();
	if (raft_adoption_stage() != RAFT_ADOPTION_PREPARING)
		return;
	hold_lock(RAFT_LOCAL_WRITER, false);
	raft_force_local_writes(raft_adoption_stage() == RAFT_ADOPTION_PREPARING);
}

/*
 * Makes a session's transaction that changes a catalog object commit without a log entry, if the
 * adoption is in its first stage (RAFT_ADOPTION_PREPARING), unless an extension is being created or
 * raft_pg is being dropped. The check at the start of the statement is not enough, since
 * raft_start() may have committed in the meantime.
 */
void
raft_adoption_before_change(void)
{
	if (has_to_decide() && !creating_extension && !raft_extension_is_being_dropped() &&
		raft_adoption_stage() == RAFT_ADOPTION_PREPARING)
		raft_adoption_before_write();
}

/*
 * Makes a session's transaction commit without a log entry if it is about to call a volatile
 * built-in function while the adoption is in its first stage (RAFT_ADOPTION_PREPARING). Functions
 * such as nextval() and lo_put() write even when they are called from a plain SELECT.
 */
void
raft_adoption_before_call(Oid function)
{
	if (function < FirstNormalObjectId && has_to_decide() &&
		raft_adoption_stage() == RAFT_ADOPTION_PREPARING &&
		func_volatile(function) == PROVOLATILE_VOLATILE)
		raft_adoption_before_write();
}

/* --- statements and transactions --- */

/*
 * Executes a DDL statement while holding the lock "which", for whose owners the adopter waits, at
 * session level, so that the lock survives any commits within the statement. Afterwards, the
 * statement's last transaction keeps the lock until it ends. An abort releases session-level locks,
 * too, so errors need no cleanup.
 */
static void
execute_holding(const RaftUtility *call, RaftAdoptionLock which)
{
	LOCKTAG		tag = tag_of(which);

	hold_lock(which, true);
	may_continue = true;
	raft_utility_next(call);
	may_continue = false;
	hold_lock(which, false);
	(void) LockRelease(&tag, LOCKER_MODE, true);
}

/*
 * Returns true if the utility statement may write, or the transaction already has an xid. "level"
 * is the result of GetCommandLogLevel(). That function does not count VACUUM and ANALYZE as writes,
 * but ANALYZE can produce a log entry.
 */
static bool
may_write(Node *statement, LogStmtLevel level)
{
	return level <= LOGSTMT_MOD || IsA(statement, VacuumStmt) ||
		TransactionIdIsValid(GetTopTransactionIdIfAny());
}

void
raft_adoption_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;
	LogStmtLevel level = LOGSTMT_ALL;
	bool		is_earlier = false;

	if (IsTransactionState())
		level = GetCommandLogLevel(statement);
	if (level == LOGSTMT_DDL && has_to_decide() && !raft_replicates_database())
	{
		hold_lock(RAFT_EARLIER_DDL, false);
		is_earlier = !raft_replicates_database();
	}
	if (may_write(statement, level))
		raft_adoption_before_write();

	if (level == LOGSTMT_DDL && (is_earlier || raft_writes_are_forced_local()) &&
		call->context == PROCESS_UTILITY_TOPLEVEL && !IsTransactionBlock())
		execute_holding(call, is_earlier ? RAFT_EARLIER_DDL : RAFT_LOCAL_WRITER);
	else
		raft_utility_next(call);
}

void
raft_adoption_xact_event(XactEvent event)
{
	switch (event)
	{
		case XACT_EVENT_PRE_COMMIT:
		case XACT_EVENT_PRE_PREPARE:

			/*
			 * If the adoption is still in its first stage, make a transaction with an xid commit
			 * without a log entry. This catches one that wrote before raft_start(), or in a way
			 * that no hook has seen.
			 */
			if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
				raft_adoption_before_write();
			break;
		case XACT_EVENT_ABORT:
			may_continue = false;
			raft_force_local_writes(false);
			break;
		case XACT_EVENT_COMMIT:
		case XACT_EVENT_PREPARE:
			raft_force_local_writes(raft_writes_are_forced_local() && may_continue);
			break;
		default:
			break;
	}
}
