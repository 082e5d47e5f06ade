/*-------------------------------------------------------------------------
 *
 * xact_status.c
 *	  Replaces pg_xact_status(), so that it answers for the group.
 *
 * replication/builtins/README.md explains the ids, the horizon and the rules.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "membership/remote.h"
#include "miscadmin.h"
#include "replication/builtins/xids.h"
#include "replication/order/order_shmem.h"
#include "replication/order/twophase_hooks.h"
#include "server/net/ask_databases.h"
#include "server/tables/committed_xids.h"
#include "server/tables/table.h"
#include "session/transaction_ids.h"
#include "status/cluster.h"
#include "util/execution.h"
#include "util/result.h"
#include "util/settings.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

RAFT_SQL_FUNCTION(raft_sql_xact_status);

/* Returns what this server's pg_xact_status() says of a full xid, which may be NULL. */
static const char *
local_status(uint64 xid)
{
	return raft_call_for_text(pg_xact_status, UInt64GetDatum(xid));
}

/* Returns true if a status, which may be NULL, is "aborted". */
static bool
is_aborted(const char *status)
{
	return status != NULL && strcmp(status, "aborted") == 0;
}

/* Returns true if the id belongs to one of the group's prepared transactions. */
static bool
is_prepared(uint64 id, Snapshot snapshot)
{
	StringInfo	ids = makeStringInfo();

	raft_in_doubt_hooks->add_ids(snapshot, ids);
	for (int i = 0; i < ids->len / (int) sizeof(uint64); i++)
	{
		if (((uint64 *) ids->data)[i] == id)
			return true;
	}
	return false;
}

/*
 * Returns the status of an id by the entries that this node has applied, or NULL.  "has_ended" says
 * that no later entry can commit it.
 */
static const char *
recorded_status(uint64 id, bool has_ended, Snapshot snapshot)
{
	RaftApplied applied;
	RaftXidRecord record;

	raft_applied_read_as_of(&applied, snapshot);
	record = raft_committed_xids_find(id, &applied, snapshot);
	if (record == RAFT_XID_COMMITTED)
		return "committed";
	if (is_prepared(id, snapshot))
		return "in progress";
	if (record == RAFT_XID_FORGOTTEN || applied.xids_complete == 0 || id < applied.xids_complete)
		return NULL;
	if (has_ended || id < applied.xid_horizon)
		return "aborted";
	return raft_xids_may_be_shown(id, &applied) ? "in progress" : NULL;
}

/* Returns the status of an id if it is one of the current database, or NULL if this node cannot know. */
static const char *
group_status(uint64 id)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	uint64		offset = raft_xids_offset(NULL);
	const char *status = NULL;
	uint64		reliable;
	Snapshot	snapshot;

	if (raft_xids_is_of_this_term(group, id))
	{
		status = local_status(id - offset);
		if (!is_aborted(status))
			return status;
	}
	reliable = raft_first_reliable_xid(group);
	if (status != NULL && id - offset >= reliable)
		return status;
	if (!raft_has_version_1_1())
		return NULL;

	/* This takes a new MVCC snapshot, which GetLatestSnapshot() refuses in a parallel query. */
	snapshot = RegisterSnapshot(GetCatalogSnapshot(InvalidOid));
	status = recorded_status(id, reliable != RAFT_FENCE_RAISED, snapshot);
	UnregisterSnapshot(snapshot);
	return status;
}

/* A RaftDatabaseTask that answers with a row if the id may be that of a commit in its database. */
static void
claim_id(RaftAnswer *answer, void *argument)
{
	RaftApplied applied;

	raft_applied_read(&applied);
	if (applied.xids_complete != 0 && !is_aborted(group_status(strtou64(argument, NULL, 10))))
		(void) raft_answer_add_row(answer, 1);
}

/*
 * Returns true if the id, which has not committed in this database, may have in another.  Even if it has, that
 * may be another transaction with the same id, since the groups can have had different leaders.
 */
static bool
may_be_of_other_database(uint64 id)
{
	bool		is_ours = raft_xids_is_of_this_term(raft_group_find_unlocked(MyDatabaseId), id);
	List	   *databases = NIL;
	RaftAnswer *answers;

	foreach_oid(database, raft_all_other_node_databases())
	{
		RaftGroup  *group = raft_group_find_unlocked(database);

		/* If this server has led both groups all along, its pg_xact has answered for both. */
		if (!raft_xids_were_never_shown(group) &&
			!(is_ours && raft_first_reliable_xid(group) <= id &&
			  raft_xids_is_of_this_term(group, id)))
			databases = lappend_oid(databases, database);
	}
	answers = raft_ask_databases(databases, claim_id, psprintf(UINT64_FORMAT, id), RAFT_STATUS_WORKERS,
								 raft_deadline_in(raft_connect_timeout_ms));
	for (int i = 0; i < list_length(databases); i++)
	{
		if (answers[i].error != NULL || answers[i].n_rows > 0)
			return true;
	}
	return false;
}

/* Replaces pg_xact_status(). */
Datum
raft_sql_xact_status(PG_FUNCTION_ARGS)
{
	uint64		id = DatumGetUInt64(PG_GETARG_DATUM(0));
	uint64		offset = raft_xids_offset(NULL);
	const char *status;

	/* The special xids, such as FrozenTransactionId, are the same on every node. */
	if (id < FirstNormalTransactionId)
		status = local_status(id);
	else if (raft_my_group() != NULL && raft_my_group()->is_witness)
		status = NULL;
	else if (!raft_sees_group_xids())
		status = id < offset ? NULL : local_status(id - offset);
	else
	{
		status = group_status(id);
		if (is_aborted(status) && may_be_of_other_database(id))
			status = NULL;
	}
	if (status == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(status));
}
