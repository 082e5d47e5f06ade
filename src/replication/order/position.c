/*-------------------------------------------------------------------------
 *
 * position.c
 *	  Which entries of the log the tables contain, including those that sessions have committed.
 *
 * A session commits its own entry without updating raft.applied: that would make each commit
 * slower, and leave a dead row for as long as any old MVCC snapshot is open.  Instead, the node
 * worker stores the session's xid with the entry, in this node's log only.  The entry has taken
 * effect if that transaction has committed.  The applier brings the row up to date a few times a
 * second, and the log keeps the entries until it has done so.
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
 * pg_xact, this raises an error; or, if is_exact is not NULL, clears *is_exact and returns false.
 * pg_xact_status() takes the lock that makes this check safe.
 */
static bool
has_committed(RaftIndex index, uint64 xid, bool *is_exact)
{
	LOCAL_FCINFO(call, 1);
	Datum		status;

	InitFunctionCallInfoData(*call, NULL, 1, InvalidOid, NULL, NULL);
	call->args[0] = (NullableDatum) {UInt64GetDatum(xid), false};
	status = pg_xact_status(call);
	if (!call->isnull)
		return strcmp(TextDatumGetCString(status), "committed") == 0;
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
 * Looks at an entry after the stored index, and adds it to *applied if the snapshot contains its
 * transaction.  Returns false if no later entry can have taken effect.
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

/* Adds the entries after the stored index that the snapshot contains.  See raft_position_read(). */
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

	/* since the snapshot was taken, the applier may have stored a later index */
	raft_log_reader_range(reader, &first, &last, NULL);
	if (index < first && upper_bound == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("entry %llu is no longer in the log of this node",
						(unsigned long long) index),
				 errdetail("Without it, the position of this transaction's snapshot is unknown.")));
	if (index < first || !is_exact)
		*upper_bound = last;
	raft_log_reader_free(reader);
}

/*
 * A node that has followed other leaders since its last commit does not read its log here, so a
 * damaged entry does not keep it from installing the snapshot that replaces that entry.
 */
RaftIndex
raft_position_read(RaftApplied *applied, RaftIndex *upper_bound)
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
	if (upper_bound != NULL)
		*upper_bound = Max(*upper_bound, raft_applied_last(applied));
	UnregisterSnapshot(snapshot);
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
	if (!has_committed(index, xid, NULL))
		XactLockTableWait((TransactionId) xid, NULL, NULL, XLTW_None);
	if (has_committed(index, xid, NULL))
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("entry %llu has been committed by its own session",
						(unsigned long long) index)));
}
