/*-------------------------------------------------------------------------
 *
 * pg_private_slots.c
 *	  Uses of PostgreSQL's private state for replication slots and WAL senders.  See pg_private.c.
 *
 *-------------------------------------------------------------------------
 */
#include "util/pg_private.h"

#include "replication/slot.h"
#include "replication/walsender_private.h"
#include "storage/proc.h"
#include "utils/timestamp.h"

/*
 * Drops the acquired replication slot.  Relies on ReplicationSlotRelease(), which drops an ephemeral slot.  Before
 * PostgreSQL 17 we could otherwise only release the slot first, and another process might take it.
 */
void
raft_replication_slot_drop(void)
{
	SpinLockAcquire(&MyReplicationSlot->mutex);
	MyReplicationSlot->data.persistency = RS_EPHEMERAL;
	SpinLockRelease(&MyReplicationSlot->mutex);
	ReplicationSlotRelease();
}

/*
 * Invalidates the acquired replication slot, by setting the fields that InvalidatePossiblyObsoleteSlot() sets for
 * max_slot_wal_keep_size.
 */
void
raft_replication_slot_invalidate(void)
{
	ReplicationSlotPersistentData *data = &MyReplicationSlot->data;

	SpinLockAcquire(&MyReplicationSlot->mutex);
#if PG_VERSION_NUM >= 160000
	data->invalidated = RS_INVAL_WAL_REMOVED;
#else
	data->invalidated_at = data->confirmed_flush;
#endif
	data->restart_lsn = InvalidXLogRecPtr;
	SpinLockRelease(&MyReplicationSlot->mutex);
	ReplicationSlotMarkDirty();
	ReplicationSlotSave();
	ReplicationSlotsComputeRequiredXmin(false);
	ReplicationSlotsComputeRequiredLSN();
}

/*
 * Starts or stops the clock of idle_replication_slot_timeout for a slot.  Relies on CanInvalidateIdleSlot(), which
 * spares a slot whose inactive_since is 0, as while it is acquired.
 */
void
raft_replication_slot_count_idle(ReplicationSlot *slot, bool counts)
{
#if PG_VERSION_NUM >= 180000
	TimestampTz now = GetCurrentTimestamp();

	SpinLockAcquire(&slot->mutex);
	if (!counts)
		slot->inactive_since = 0;
	else if (slot->inactive_since == 0 && raft_replication_slot_pid(slot) == 0)
		slot->inactive_since = now;
	SpinLockRelease(&slot->mutex);
#endif
}

/* Calls the parser of walsender_private.h, as exec_replication_command() does. */
Node *
raft_parse_replication_command(const char *text)
{
	Node	   *command = NULL;
#if PG_VERSION_NUM >= 180000
	yyscan_t	scanner;

	replication_scanner_init(text, &scanner);
	(void) replication_yyparse(&command, scanner);
	replication_scanner_finish(scanner);
#else
	replication_scanner_init(text);
	if (replication_yyparse() == 0)
		command = replication_parse_result;
	replication_scanner_finish();
#endif
	if (command == NULL)
		elog(ERROR, "could not parse a replication command");
	return command;
}

/*
 * Writes MyWalSnd, as ProcessStandbyReplyMessage() does.  Relies on SyncRepGetCandidateStandbys(),
 * which ignores a WAL sender that has never called SyncRepInitConfig(), so that no commit is
 * released by a position.
 */
void
raft_report_sender_progress(const RaftSenderProgress *progress)
{
#define LAG(stage)	(progress->lag[stage] > 0 ? progress->lag[stage] : -1)

	WalSndSetState(progress == NULL ? WALSNDSTATE_STARTUP :
				   progress->has_caught_up ? WALSNDSTATE_STREAMING : WALSNDSTATE_CATCHUP);
	if (progress == NULL)
		return;
	SpinLockAcquire(&MyWalSnd->mutex);
	MyWalSnd->sentPtr = progress->sent;
	MyWalSnd->write = progress->reached[RAFT_SENDER_WRITTEN];
	MyWalSnd->flush = progress->reached[RAFT_SENDER_FLUSHED];
	MyWalSnd->apply = progress->reached[RAFT_SENDER_APPLIED];
	MyWalSnd->writeLag = LAG(RAFT_SENDER_WRITTEN);
	MyWalSnd->flushLag = LAG(RAFT_SENDER_FLUSHED);
	MyWalSnd->applyLag = LAG(RAFT_SENDER_APPLIED);
	MyWalSnd->replyTime = progress->reply_time;
	SpinLockRelease(&MyWalSnd->mutex);
}
