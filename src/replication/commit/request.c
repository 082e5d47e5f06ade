/*-------------------------------------------------------------------------
 *
 * request.c
 *	  Handles the request id that an application gives to a transaction in raft_pg.request_id.
 *
 * If an application does not learn whether its transaction committed, it can ask for the outcome by
 * this id, or retry the transaction with the same id.  To make that work, the id is stored in
 * raft.requests atomically with the transaction's effects, and an entry whose id is already stored
 * there has no effect.
 *
 * A transaction that spans groups gets an id from roles/cross_group.c, by which the other groups ask.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/request.h"

#include "access/xact.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "replication/apply/blockers.h"
#include "replication/commit/fence.h"
#include "replication/order/apply_state.h"
#include "replication/roles/cross_group.h"
#include "server/instance/node_label.h"
#include "server/proposal/outcome.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "utils/fmgrprotos.h"
#include "utils/snapmgr.h"

/*
 * The current transaction's raft_pg.request_id and how long raft.requests keeps it, in the format
 * of the log entry (raft/wire/request.h). Set by raft_xact_request_prepend().
 */
static uint8 head[RAFT_REQUEST_HEAD];

/* When the current transaction first set raft_pg.request_id, or 0 if it has not. */
static RaftTime set_at = 0;

/* The OID of raft.requests once raft_xact_request_check() has locked it; else InvalidOid. */
static Oid	locked_table = InvalidOid;

/* Has raft_xact_request_store_early() stored the id? */
static bool is_stored = false;

/* Has a statement of the current transaction tried to write a table, even with no rows? */
static bool has_tried_writing = false;

void
raft_xact_request_at_write(void)
{
	has_tried_writing = true;
}

void
raft_xact_request_at_set(void)
{
	if (set_at == 0)
		set_at = raft_now();
}

static bool
has_request(void)
{
	return raft_request_id[0] != '\0' || raft_cross_group_request_id() != NULL;
}

/* Returns the value of raft_pg.request_id as a UUID. */
static const pg_uuid_t *
current_id(void)
{
	return DatumGetUUIDP(DirectFunctionCall1(uuid_in, CStringGetDatum(raft_request_id)));
}

/*
 * Returns true if this transaction has set raft_pg.request_id in a database that is a member of a
 * group, and the group must store that id.
 *
 * A SET statement outside a transaction block is a transaction of its own, but not the one that the
 * id is meant for.  So we require a transaction block, an attempt to write, or an xid.
 */
bool
raft_xact_request_exists(void)
{
	if (raft_cross_group_request_id() != NULL)
		return true;
	return has_request() && set_at != 0 &&
		(IsTransactionBlock() || has_tried_writing ||
		 TransactionIdIsValid(GetTopTransactionIdIfAny())) &&
		raft_database_is_member(MyDatabaseId);
}

void
raft_xact_request_prepend(StringInfo entry)
{
	StringInfoData both;

	if (!has_request())
		return;
	if (raft_cross_group_request_id() != NULL)
		raft_request_head(head, raft_cross_group_request_id()->data, RAFT_CROSS_GROUP_RETENTION);
	else
		raft_request_head(head, current_id()->data, raft_request_choose_retention(current_id()));
	initStringInfo(&both);
	raft_segment_append(&both, RAFT_SEGMENT_REQUEST, (const char *) head, sizeof(head));
	appendBinaryStringInfo(&both, entry->data, entry->len);
	*entry = both;
}

void
raft_xact_request_refuse(const RaftRequest *request)
{
	if (raft_cross_group_request_id() != NULL)
		raft_refuse_transaction("The leader of another Raft group that it needs has changed.");
	if (request->sqlstate == 0)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_COMMITTED),
				 errmsg("transaction with request id \"%s\" has already been committed",
						raft_request_id),
				 errdetail("It is at log index %llu.  The current transaction had no effect.",
						   (unsigned long long) request->index)));
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_ABORTED),
			 errmsg("request id \"%s\" belongs to a request that has failed", raft_request_id),
			 errdetail("The current transaction had no effect.  The result of the request is \"%s\".",
					   request->message),
			 errhint("Retry the transaction with a new id, unless the client that resolved the request does so.")));
}

/*
 * Raises an ERROR if raft_pg.request_id was set longer ago than raft_pg.request_retention.
 * raft_resolve_request() may have reported this request id as aborted in the meantime.  Only the id's row
 * in raft.requests would then prevent this transaction from committing, and that row may have expired by
 * now.
 */
static void
check_duration(void)
{
	if (raft_now() - set_at >= (uint64) raft_request_retention_s * USECS_PER_SEC)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("transaction with a request id exceeds the maximum duration"),
				 errdetail("\"raft_pg.request_retention\" allows %d s.",
						   raft_request_retention_s)));
}

void
raft_xact_request_check(void)
{
	RaftRequest request;

	if (has_request())
		locked_table = raft_table_lock(&raft_requests_table, RowExclusiveLock);
	if (raft_request_id[0] == '\0')
		return;

	/*
	 * Refuse a raft_pg.request_id that is left over from an earlier transaction.  The client could
	 * mistake the commit of that transaction for the commit of this one.
	 */
	if (set_at == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("\"raft_pg.request_id\" was not set in this transaction"),
				 errdetail("Its value \"%s\" may belong to an earlier transaction.",
						   raft_request_id),
				 errhint("RESET it, and use SET LOCAL after BEGIN.")));
	check_duration();
	PushActiveSnapshot(GetTransactionSnapshot());	/* access to TOAST needs a snapshot */
	if (raft_request_peek(current_id(), &request))
		raft_xact_request_refuse(&request);
	PopActiveSnapshot();
	raft_request_check_age(current_id());
}

/*
 * Lets the applier pass if it is waiting for our lock on raft.requests.  raft_is_blocking_applier() is
 * slow, so we ask it only if the applier is slow, too.
 */
void
raft_xact_request_unblock_applier(RaftGroup *group)
{
	RaftTime	since = OidIsValid(locked_table) ? raft_applying_since(group) : 0;

	if (since == 0 || raft_now() < since + (RaftTime) raft_heartbeat_interval_ms * 1000 ||
		!raft_is_blocking_applier(group))
		return;
	UnlockRelationOid(locked_table, RowExclusiveLock);
	LockRelationOid(locked_table, RowExclusiveLock);
}

uint32
raft_xact_request_hash(void)
{
	return raft_xact_request_exists() ? hash_bytes(head, UUID_LEN) | 1 : 0;
}

/*
 * Stores the request id in raft.requests before the session has the right to commit.  No other entry of the
 * commit group has this id, so their order does not matter.  But a row that has expired must be deleted,
 * which only one process at a time may do.
 */
void
raft_xact_request_store_early(RaftIndex index, uint64 now)
{
	PushActiveSnapshot(GetTransactionSnapshot());	/* access to TOAST needs a snapshot */
	is_stored = raft_request_begin_if_new(head, index, now);
	PopActiveSnapshot();
}

bool
raft_xact_request_store(RaftIndex index, uint64 now, int n_requests, RaftRequest *request)
{
	if (has_request() && !is_stored && !raft_request_begin(head, index, now, request))
		return false;
	raft_requests_delete_expired(now, n_requests);
	return true;
}

void
raft_xact_request_forget(void)
{
	set_at = 0;
	locked_table = InvalidOid;
	is_stored = false;
	has_tried_writing = false;
}
