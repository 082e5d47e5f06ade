/*-------------------------------------------------------------------------
 *
 * synchronous_commit.c
 *	  What synchronous_commit means for a transaction that the group has committed.
 *
 * Such a transaction is durable whatever the setting says.  But on a single server, the setting also
 * promises who can read a transaction once its COMMIT has returned: logical slots, and with
 * remote_apply the standbys.  We keep those promises after the transaction has become visible here,
 * so that they do not hold up the commit order.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/synchronous_commit.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "replication/logicalworker.h"
#include "replication/roles/cross_group.h"
#include "replication/slot.h"
#include "replication/syncrep.h"
#include "replication/walsender.h"
#include "replication/writeset/events.h"
#include "server/group/status.h"
#include "server/proposal/waiting.h"
#include "util/after_commit.h"
#include "util/pg_private.h"

/* The entry that a majority must apply before this COMMIT returns; 0 = none. */
static RaftIndex awaited = 0;

/*
 * Waits for this server's synchronous standbys, if it has any and synchronous_commit asks for that,
 * after the transaction has become visible.  RecordTransactionCommit() would normally do that
 * earlier, but there an absent standby would hold up the whole commit order, and with it the
 * applier.
 */
static void
await_synchronous_standbys(void)
{
	if (!SyncRepRequested() || SyncRepStandbyNames == NULL || SyncRepStandbyNames[0] == '\0')
		return;
	XLogFlush(XactLastCommitEnd);	/* walsenders send only what is flushed */
	SyncRepWaitForLSN(XactLastCommitEnd, true);
}

/*
 * Returns true if the database has a logical slot that is not a failover slot.  The readers of failover
 * slots flush the WAL themselves.
 */
static bool
has_local_slot(void)
{
	bool		found = false;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots && !found; i++)
	{
		const ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		found = slot->in_use && slot->data.database == MyDatabaseId &&
			strcmp(NameStr(slot->data.plugin), RAFT_EXTENSION) != 0;
	}
	LWLockRelease(ReplicationSlotControlLock);
	return found;
}

void
raft_synchronous_commit_visible(RaftIndex index)
{
	if (synchronous_commit > SYNCHRONOUS_COMMIT_OFF && raft_keeps_events() && has_local_slot())
		XLogFlush(XactLastCommitEnd);	/* a slot reads only flushed WAL */
	await_synchronous_standbys();

	/*
	 * A subscription's worker confirms a transaction to its publisher once XactLastCommitEnd is
	 * flushed (get_flush_position()).  The log has already made this one durable, so instead of
	 * paying for a second flush, we name an LSN that is flushed.
	 */
	if (synchronous_commit > SYNCHRONOUS_COMMIT_OFF && IsLogicalWorker())
		raft_set_last_commit_end(Min(XactLastCommitEnd, GetFlushRecPtr(NULL)));

	/* Our workers may be the ones that replace a lost member, so they must not wait for it. */
	if (synchronous_commit == SYNCHRONOUS_COMMIT_REMOTE_APPLY && !raft_is_worker())
		awaited = index;
}

/*
 * Waits until a majority of the database's group has applied the entry, and returns true.  An index of 0
 * stands for the last entry that is committed here.  Returns false after a request to cancel or to
 * terminate, or if this node no longer leads, and so cannot learn what the others have applied.
 */
static bool
await_majority(Oid database, RaftIndex index)
{
	RaftGroup  *group = raft_group_find(database);
	RaftGroupStatus status;

	if (group == NULL)
		return false;
	index = index != 0 ? index : raft_group_ready(group);
	raft_group_await_remote_apply(group, index);
	while (raft_group_find(database) == group)
	{
		raft_group_get_status(group, &status);
		if (status.remote_applied >= index)
			return true;
		if (raft_group_role(group) != RAFT_LEADER ||
			!raft_sleep_after_commit(&group->status_cv, raft_heartbeat_interval_ms,
									 RAFT_COMMIT_WAIT_REMOTE_APPLY))
			break;
	}
	return false;
}

/*
 * Ends a wait that has not succeeded, by the rules of SyncRepWaitForLSN().  An error would say that
 * the transaction has aborted.  So a client that has canceled gets a warning and its answer.  Any
 * other client must not get an answer, and loses its connection.
 */
static void
give_up(void)
{
	bool		is_canceled = QueryCancelPending && !ProcDiePending;

	QueryCancelPending = false;
	ereport(WARNING,
			(is_canceled ? errmsg("canceling the wait for followers due to user request") :
			 errmsg("canceling the wait for followers and terminating the connection"),
			 errdetail("The transaction is committed and durable, but a majority of the voters might not show it yet.")));
	if (!is_canceled)
		raft_exit_after_commit();
}

/*
 * Implements synchronous_commit = remote_apply, in our group and in each other group that the transaction
 * has changed.  In another group, the entry that commits the transaction's changes is among those that are
 * ready, unless raft_cross_group_after_transaction() has given up waiting for it.
 */
void
raft_synchronous_commit_await_followers(const List *other_databases)
{
	bool		is_shown;

	if (awaited == 0)
		return;
	raft_waiting_begin(RAFT_WAITING_REMOTE_APPLY, awaited);
	is_shown = await_majority(MyDatabaseId, awaited);
	foreach_oid(database, other_databases)
		is_shown = is_shown && !raft_cross_group_is_prepared_in(database) && await_majority(database, 0);
	if (!is_shown)
		give_up();
	ConditionVariableCancelSleep();
	raft_waiting_end();
	awaited = 0;
}
