/*-------------------------------------------------------------------------
 *
 * peers.c
 *	  The table raft.peers: what this node knows about the logs of the other members.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_extension.h"
#include "commands/extension.h"
#include "executor/tuptable.h"
#include "miscadmin.h"
#include "server/tables/peers.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "storage/procarray.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

/* Columns of raft.peers (raft_peers_table). */
enum
{
	PEER_NODE_ID,
	PEER_LOG_ID,
	PEER_FIRST_SEEN,
	PEER_INCARNATION,
	PEER_BOOT_COUNT,
	PEER_START_SEEN,
	PEER_ACKNOWLEDGED,
	PEER_TERM,
	PEER_MAJOR_VERSION,
	PEER_UPGRADED_AT,
	PEER_ARCHITECTURE,
	PEER_COLUMNS
};

/* --- locks --- */

/*
 * Error context callback: if lock_timeout has expired, replaces the message by one that names
 * raft.peers.  "locker" points to the pid of the process that has locked the row, or to 0.
 */
static void
lock_error_context(void *locker)
{
	if (geterrcode() != ERRCODE_LOCK_NOT_AVAILABLE)
		return;
	errmsg("table \"%s.peers\" is locked", RAFT_SCHEMA);
	if (*(int *) locker != 0)
		errdetail("Process %d holds the row of this node.", *(int *) locker);
	else
		errdetail("A stream must be recorded in this table before it is accepted.");
}

/*
 * Locks the extension against DROP EXTENSION until the transaction ends.  With nowait, returns
 * false instead of waiting.
 *
 * The drop locks the extension first, and then all our tables.  Without this lock, the backend of a
 * peer's stream could deadlock with it, since its commit may read raft.node while it has locked
 * raft.peers.
 */
static bool
lock_extension(bool nowait)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, MyDatabaseId, ExtensionRelationId,
					   get_extension_oid(RAFT_EXTENSION, true), 0);
	return LockAcquire(&tag, AccessShareLock, false, nowait) != LOCKACQUIRE_NOT_AVAIL;
}

bool
raft_peers_lock(bool nowait)
{
	int			locker = 0;
	ErrorContextCallback locked = {error_context_stack, lock_error_context, &locker};
	Oid			table;

	if (!lock_extension(nowait))
		return false;
	if (nowait)
	{
		table = get_relname_relid("peers", get_namespace_oid(RAFT_SCHEMA, false));
		return OidIsValid(table) && ConditionalLockRelationOid(table, RowExclusiveLock);
	}
	error_context_stack = &locked;
	table_close(raft_table_open(&raft_peers_table, RowExclusiveLock), NoLock);
	error_context_stack = locked.previous;
	return true;
}

/*
 * Tries to lock a row of raft.peers for an update.  Returns false if the row has changed, or if it is
 * locked and we are not to wait.  Sets *locker to the pid that has locked it, or to 0 if that is
 * unknown, as for a prepared transaction or a subtransaction.
 */
static bool
try_lock_row(Relation relation, ItemPointerData tid, LockWaitPolicy policy, int *locker)
{
	TupleTableSlot *slot = table_slot_create(relation, NULL);
	Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
	TM_FailureData failure;
	TM_Result	result;

	result = table_tuple_lock(relation, &tid, snapshot, slot, GetCurrentCommandId(true),
							  LockTupleNoKeyExclusive, policy, 0, &failure);
	*locker = 0;
	if (result == TM_WouldBlock && TransactionIdIsNormal(failure.xmax))
		*locker = BackendXidGetPid(failure.xmax);
	UnregisterSnapshot(snapshot);
	ExecDropSingleTupleTableSlot(slot);
	return result == TM_Ok;
}

/* --- rows --- */

bool
raft_peer_row_read(RaftNodeId node_id, RaftPeerRow *row)
{
	Relation	relation = raft_table_open(&raft_peers_table, AccessShareLock);
	Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
	ScanKeyData key;
	HeapTuple	tuple;
	Datum		values[PEER_COLUMNS];
	bool		nulls[PEER_COLUMNS];

	ScanKeyInit(&key, PEER_NODE_ID + 1, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum((int32) node_id));
	tuple = raft_table_last_row(relation, &key, 1, snapshot);
	UnregisterSnapshot(snapshot);
	memset(row, 0, sizeof(*row));
	ItemPointerSetInvalid(&row->tid);
	row->node_id = node_id;
	if (tuple != NULL)
	{
		raft_table_deform(&raft_peers_table, relation, tuple, values, nulls);
		row->tid = tuple->t_self;
		row->log_id = (uint64) DatumGetInt64(values[PEER_LOG_ID]);
		row->first_seen = DatumGetTimestampTz(values[PEER_FIRST_SEEN]);
		row->incarnation = (uint64) DatumGetInt64(values[PEER_INCARNATION]);
		row->boot = (uint64) DatumGetInt64(values[PEER_BOOT_COUNT]);
		row->start_seen = DatumGetTimestampTz(values[PEER_START_SEEN]);
		row->acknowledged = (RaftIndex) DatumGetInt64(values[PEER_ACKNOWLEDGED]);
		row->term = (RaftTerm) DatumGetInt64(values[PEER_TERM]);
		row->major_version = DatumGetInt32(values[PEER_MAJOR_VERSION]);
		row->upgraded_at = (RaftIndex) DatumGetInt64(values[PEER_UPGRADED_AT]);
		row->architecture = nulls[PEER_ARCHITECTURE] ? 0 : DatumGetUInt64(values[PEER_ARCHITECTURE]);
		heap_freetuple(tuple);
	}
	table_close(relation, AccessShareLock);
	return ItemPointerIsValid(&row->tid);
}

static void
write_row(Relation relation, const RaftPeerRow *row)
{
	Datum		values[PEER_COLUMNS];
	bool		nulls[PEER_COLUMNS] = {false};

	values[PEER_NODE_ID] = Int32GetDatum((int32) row->node_id);
	values[PEER_LOG_ID] = Int64GetDatum((int64) row->log_id);
	values[PEER_FIRST_SEEN] = TimestampTzGetDatum(row->first_seen);
	values[PEER_INCARNATION] = Int64GetDatum((int64) row->incarnation);
	values[PEER_BOOT_COUNT] = Int64GetDatum((int64) row->boot);
	values[PEER_START_SEEN] = TimestampTzGetDatum(row->start_seen);
	values[PEER_ACKNOWLEDGED] = Int64GetDatum((int64) row->acknowledged);
	values[PEER_TERM] = Int64GetDatum((int64) row->term);
	values[PEER_MAJOR_VERSION] = Int32GetDatum(row->major_version);
	values[PEER_UPGRADED_AT] = Int64GetDatum((int64) row->upgraded_at);
	values[PEER_ARCHITECTURE] = UInt64GetDatum(row->architecture);
	if (ItemPointerIsValid(&row->tid))
		(void) raft_table_update(relation, row->tid, values, nulls);
	else
		raft_table_insert(relation, values, nulls);
}

bool
raft_peer_row_store(const RaftPeerRow *row, bool nowait)
{
	int			locker = 0;
	ErrorContextCallback locked = {error_context_stack, lock_error_context, &locker};
	Relation	relation = raft_table_open(&raft_peers_table, RowExclusiveLock);
	bool		stored = !ItemPointerIsValid(&row->tid) ||
		try_lock_row(relation, row->tid, LockWaitSkip, &locker);

	error_context_stack = &locked;
	if (!stored && !nowait)
		stored = try_lock_row(relation, row->tid, LockWaitBlock, &locker);
	if (stored)
		write_row(relation, row);
	error_context_stack = locked.previous;
	table_close(relation, NoLock);
	return stored;
}
