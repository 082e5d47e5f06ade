/*-------------------------------------------------------------------------
 *
 * position.c
 *	  Which entries of the log the tables contain, including those that sessions have committed.
 *
 * A session commits its own entry without updating raft.applied: that would make each commit slower,
 * and leave a dead row for as long as any old MVCC snapshot is open.  Instead, the node worker stores
 * the session's xid with the entry, in this node's log only.  The entry has taken effect if that
 * transaction has committed.  The applier brings the row up to date a few times a second, and the
 * log keeps the entries until it has done so.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/relation.h"
#include "access/xlog.h"
#include "access/xloginsert.h"
#include "catalog/pg_control.h"
#include "miscadmin.h"
#include "replication/order/order.h"
#include "replication/order/position.h"
#include "server/group/group.h"
#include "server/log/reader.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

/*
 * Makes sure that a WAL record has our xid, ahead of the entry's own record.  Recovery continues
 * after the highest xid in the WAL, so it then never gives the xid in an entry to another
 * transaction.  XLogInsert() puts the xid into every record, so a changed row is enough.
 */
void
raft_position_log_xid(bool has_written_rows)
{
	if (has_written_rows && XactLastRecEnd != InvalidXLogRecPtr)
		return;
	XLogBeginInsert();
	XLogRegisterData("", 1);	/* a record must not be empty */
	(void) XLogInsert(RM_XLOG_ID, XLOG_NOOP);
}

/*
 * Returns whether the transaction of an entry has committed.  If VACUUM has truncated that part of
 * pg_xact, raises an error, or returns false with "unknown_ok".  pg_xact_status() takes the lock
 * that makes this check safe.
 */
static bool
has_committed(RaftIndex index, uint64 xid, bool unknown_ok)
{
	LOCAL_FCINFO(call, 1);
	Datum		status;

	InitFunctionCallInfoData(*call, NULL, 1, InvalidOid, NULL, NULL);
	call->args[0] = (NullableDatum) {UInt64GetDatum(xid), false};
	status = pg_xact_status(call);
	if (call->isnull && !unknown_ok)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("could not determine whether entry %llu has taken effect on this node",
						(unsigned long long) index),
				 errdetail("PostgreSQL no longer has the status of its transaction %llu.",
						   (unsigned long long) xid),
				 errhint("This node needs a snapshot from another member.  If there is none, call raft_leave() and start a new group.")));
	return !call->isnull && strcmp(TextDatumGetCString(status), "committed") == 0;
}

/*
 * Looks at an entry after the stored index, and adds it to *applied if the snapshot contains its
 * transaction.  Returns false if no later entry can have taken effect.
 */
static bool
add_entry(RaftLogReader *reader, RaftIndex index, Snapshot snapshot, RaftApplied *applied,
		  bool lower_bound_ok)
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
	is_visible = xid != 0 && has_committed(index, xid, lower_bound_ok) &&
		!XidInMVCCSnapshot((TransactionId) xid, snapshot);
	if (is_visible)
	{
		applied->term = entry.term;
		applied->clock = entry.clock;
	}
	return raft_commit_order_recover(&applied->index, &applied->ahead, index,
									 entry.kind == RAFT_ENTRY_GROUPED, is_visible);
}

RaftIndex
raft_position_read(RaftApplied *applied, bool lower_bound_ok)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	Relation	log = relation_open(raft_log_find_relation(), AccessShareLock);
	RaftLogReader *reader = raft_log_reader_create(group ? group->log : NULL, raft_rel_file(log));
	Snapshot	snapshot = RegisterSnapshot(GetTransactionSnapshot());
	RaftIndex	stored;
	RaftIndex	index;
	RaftIndex	first;
	RaftIndex	last;

	raft_applied_read_as_of(applied, snapshot);
	stored = applied->index;
	for (index = stored + 1; add_entry(reader, index, snapshot, applied, lower_bound_ok); index++)
		CHECK_FOR_INTERRUPTS();

	/* since the snapshot was taken, the applier may have stored a later index */
	raft_log_reader_range(reader, &first, &last, NULL);
	if (index < first && !lower_bound_ok)
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("entry %llu is no longer in the log of this node",
						(unsigned long long) index),
				 errdetail("Without it, the position of this transaction's snapshot is unknown.")));
	UnregisterSnapshot(snapshot);
	raft_log_reader_free(reader);
	relation_close(log, AccessShareLock);
	return stored;
}

/*
 * Usually the commit order keeps the applier from executing the entry of a session that commits.
 * But raft_stop() and raft_start() begin a new commit order, which does not know that session.
 */
void
raft_position_check_aborted(RaftIndex index, uint64 xid)
{
	if (!has_committed(index, xid, false))
		XactLockTableWait((TransactionId) xid, NULL, NULL, XLTW_None);
	if (has_committed(index, xid, false))
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("entry %llu has been committed by its own session",
						(unsigned long long) index)));
}
