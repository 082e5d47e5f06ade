/*-------------------------------------------------------------------------
 *
 * applied_index.c
 *	  Determines the applied index: which log entries have taken effect in this node's tables,
 *	  including entries that were committed by their own sessions.
 *
 * A session commits its entry without updating raft.applied.  An update would make each commit
 * slower, and leave a dead row for as long as any old MVCC snapshot is open.  Instead, the node
 * worker stores the session's xid with the entry, in this node's log only.  The entry has taken
 * effect if that transaction has committed.  The applier brings the row of raft.applied up to date
 * a few times a second, and the log keeps the entries until it has done so.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/order/applied_index.h"

#include "access/relation.h"
#include "access/xlog.h"
#include "access/xloginsert.h"
#include "catalog/pg_control.h"
#include "miscadmin.h"
#include "replication/order/order.h"
#include "server/group/group.h"
#include "server/log/reader.h"
#include "storage/lmgr.h"
#include "util/result.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

/*
 * Makes sure that some WAL record carries the current xid, ahead of the record that stores the
 * entry in the Raft log.
 *
 * Crash recovery resumes xid assignment after the highest xid in the WAL, so the xid stored with an
 * entry is then never given to another transaction.  XLogInsert() puts the xid into every record,
 * so nothing is needed if the transaction has written rows and WAL. Otherwise we write an XLOG_NOOP
 * record.
 */
void
raft_applied_index_log_xid(bool has_written_rows)
{
	if (has_written_rows && XactLastRecEnd != InvalidXLogRecPtr)
		return;
	XLogBeginInsert();
	XLogRegisterData("", 1);	/* a record must not be empty */
	(void) XLogInsert(RM_XLOG_ID, XLOG_NOOP);
}

/*
 * Returns true if the transaction "xid", which proposed entry "index", has committed.
 *
 * If VACUUM has truncated that part of pg_xact, this raises an ERROR, or, if is_exact is not NULL,
 * sets *is_exact to false and returns false. We go through pg_xact_status() because it takes the
 * lock that protects against a concurrent truncation.
 */
static bool
has_committed(RaftIndex index, uint64 xid, bool *is_exact)
{
	const char *status = raft_call_for_text(pg_xact_status, UInt64GetDatum(xid));

	if (status != NULL)
		return strcmp(status, "committed") == 0;
	if (is_exact == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("could not determine whether entry %llu has taken effect on this node",
						(unsigned long long) index),
				 errdetail("PostgreSQL no longer has the status of its transaction %llu.",
						   (unsigned long long) xid),
				 errhint("This node needs a snapshot from another member.  If there is none, call raft_leave() and start a new group.")));
	*is_exact = false;
	return false;
}

/*
 * Examines the log entry at "index", and advances the applied index *applied to include it if a
 * local session has committed the entry and the MVCC snapshot sees that commit. Returns true if the
 * caller must go on to the next entry; returns false if this entry is not in the log, or no later
 * one can have taken effect.
 *
 * If pg_xact no longer has the status of the session's transaction, sets *is_exact to false, or
 * raises an ERROR if is_exact is NULL.
 */
static bool
add_entry(RaftLogReader *reader, RaftIndex index, Snapshot snapshot, RaftApplied *applied,
		  bool *is_exact)
{
	StringInfoData record;
	RaftEntry	entry;
	uint64		xid;
	bool		is_visible;

	initStringInfo(&record);
	if (!raft_log_read_entry(reader, index, &record, &entry))
		return false;
	xid = raft_record_xid((uint8 *) record.data);
	pfree(record.data);
	is_visible = xid != 0 && has_committed(index, xid, is_exact) &&
		!XidInMVCCSnapshot((TransactionId) xid, snapshot);
	if (is_visible)
	{
		applied->term = entry.term;
		applied->clock = entry.clock;
	}
	return raft_commit_order_recover(&applied->index, &applied->ahead, index,
									 entry.kind == RAFT_ENTRY_GROUPED, is_visible);
}

/*
 * Advances *applied, which was read from raft.applied, over the following entries whose
 * transactions are visible to the MVCC snapshot. "file" is the Raft log. If an entry or the status
 * of its transaction is no longer available, sets *upper_bound to the log's last index, or raises
 * an ERROR if upper_bound is NULL.
 */
static void
add_entries(RaftRelFile file, Snapshot snapshot, RaftApplied *applied, RaftIndex *upper_bound)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	RaftLogReader *reader = raft_log_reader_create(group ? group->log : NULL, file);
	RaftIndex	index = applied->index + 1;
	bool		is_exact = true;
	RaftIndex	first;
	RaftIndex	last;

	for (; add_entry(reader, index, snapshot, applied, upper_bound ? &is_exact : NULL); index++)
		CHECK_FOR_INTERRUPTS();

	/*
	 * Check whether the loop above has ended only because the log has dropped the entry at
	 * "index". That can happen if the applier has stored a later index in raft.applied since the
	 * MVCC snapshot was taken.
	 */
	raft_log_reader_range(reader, &first, &last, NULL);
	if (index < first && upper_bound == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("entry %llu is no longer in the log of this node",
						(unsigned long long) index),
				 errdetail("Without it, the applied index of this transaction's snapshot is unknown.")));
	if (index < first || !is_exact)
		*upper_bound = last;
	raft_log_reader_free(reader);
}

/*
 * Determines which entries have taken effect as of the transaction's MVCC snapshot, from
 * raft.applied and from the xids that the log stores for the entries of local sessions.
 *
 * The log's entries are read only if they can have such xids in the term of raft.applied or later.  So a
 * node that has followed other leaders since its sessions last committed reads none, and a damaged entry
 * cannot prevent it from installing the Raft snapshot that would replace that entry.
 */
RaftIndex
raft_applied_index_read(RaftApplied *applied, RaftIndex *upper_bound)
{
	Relation	log = relation_open(raft_log_find_relation(), AccessShareLock);
	Snapshot	snapshot = RegisterSnapshot(GetTransactionSnapshot());
	RaftIndex	stored;

	raft_applied_read_as_of(applied, snapshot);
	stored = applied->index;
	if (upper_bound != NULL)
		*upper_bound = 0;
	if (raft_log_may_have_xids(raft_rel_file(log), applied->term))
		add_entries(raft_rel_file(log), snapshot, applied, upper_bound);
	Assert(applied->index >= stored);	/* the commits of sessions only add to it */
	if (upper_bound != NULL)
		*upper_bound = Max(*upper_bound, raft_applied_last(applied));
	UnregisterSnapshot(snapshot);
	relation_close(log, AccessShareLock);
	return stored;
}

/*
 * Waits for the end of the transaction "xid", which proposed entry "index", and raises an ERROR
 * unless it has aborted.
 *
 * Normally the commit order keeps the applier away from the entry of a session that is still
 * committing.  But raft_stop() followed by raft_start() creates a new commit order, which knows
 * nothing of that session.
 */
void
raft_applied_index_check_aborted(RaftIndex index, uint64 xid)
{
	if (!has_committed(index, xid, NULL))
		XactLockTableWait((TransactionId) xid, NULL, NULL, XLTW_None);
	if (has_committed(index, xid, NULL))
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("entry %llu has been committed by its own session",
						(unsigned long long) index)));
}
