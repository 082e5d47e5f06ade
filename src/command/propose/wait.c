/*-------------------------------------------------------------------------
 *
 * wait.c
 *	  raft_wait() and raft_barrier(), which wait until this node has applied certain entries.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "command/propose/commands.h"
#include "replication/apply/blockers.h"
#include "server/group/status.h"
#include "server/proposal/read.h"
#include "session/preconditions.h"
#include "session/stale_login.h"

/*
 * Waits until this node has applied the entry at "index".  A caller of raft_propose_async() passes
 * the term, too, to learn whether a new leader has replaced its entry by another one.
 */
bool
raft_wait_applied(RaftIndex index, const RaftTerm *term, long timeout_ms)
{
	RaftGroup  *group;
	RaftEntry	entry;

	raft_check_not_applier("raft_wait()");
	group = raft_group_require_data("raft_wait()");
	if (!raft_await_applied(group, index, raft_deadline_in(timeout_ms)))
		return false;
	if (term == NULL)
		return true;
	entry = raft_read_entry(group, index);
	if (entry.term != *term)
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("another entry is at index %llu", (unsigned long long) index),
				 errdetail("Its term is %llu, not %llu: the command proposed there will never be applied.",
						   (unsigned long long) entry.term, (unsigned long long) *term),
				 errhint("The command can be proposed again.")));
	return true;
}

/*
 * Waits until this node has applied all that the group has committed so far.  Only later MVCC
 * snapshots see the result, since that of the calling statement has been taken already.  So we
 * refuse a transaction block that uses one snapshot throughout.
 */
RaftIndex
raft_barrier(long timeout_ms)
{
	RaftTime	deadline = raft_deadline_in(timeout_ms);
	RaftGroup  *group;
	RaftIndex	index;

	raft_check_not_applier("raft_barrier()");
	if (IsolationUsesXactSnapshot() && IsInTransactionBlock(true))
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("raft_barrier() has no effect in a transaction that keeps its snapshot"),
				 errdetail("The isolation level of this transaction is %s.",
						   XactIsoLevel == XACT_SERIALIZABLE ? "serializable" : "repeatable read"),
				 errhint("Call it before BEGIN.")));
	group = raft_group_require_data("raft_barrier()");

	/*
	 * Wait until any adoption of the database has finished.  A transaction whose writes are forced
	 * to be local must not wait, because the adopter is waiting for it to end.
	 */
	if (!raft_writes_are_forced_local())
		raft_group_await_adopted(group, deadline);
	index = raft_read_barrier_with_locks(group, deadline, raft_check_not_blocking_applier);
	raft_login_confirm_name_for_read(timeout_ms);
	return index;
}
