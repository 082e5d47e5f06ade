/*-------------------------------------------------------------------------
 *
 * writers.c
 *	  No statement writes a table while one of its constraints is unbuilt.
 *
 * A follower can do without a unique index, since the leader has checked the rows.  But it may
 * become the leader before the index is built.
 *
 * A writer waits here with its lock on the table.  So the builder of such a table does not wait for
 * writers, as CREATE INDEX CONCURRENTLY would: there are none (apply/builder.c).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/writers.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "parser/parsetree.h"
#include "replication/indexes/build.h"
#include "replication/indexes/unbuilt.h"
#include "server/catalog/indexes.h"
#include "server/group/group.h"
#include "server/proposal/waiting.h"
#include "storage/proc.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"

/* Longest chain of lock waits that we follow from the builder. */
#define MAX_CHAIN		4

static bool
is_within(Oid table, Oid root)
{
	return table == root ||
		(has_subclass(root) && typeInheritsFrom(get_rel_type_id(table), get_rel_type_id(root)));
}

/* --- the applier --- */

/* A command must have the same result on each node, so its error is a transient one. */
static void
build_all(Oid root)
{
	ListCell   *cell;

	foreach(cell, raft_unbuilt_list())
	{
		const RaftUnbuilt *unbuilt = lfirst(cell);
		Relation	table;

		if (!is_within(unbuilt->table, root))
			continue;
		table = table_open(unbuilt->table, AccessExclusiveLock);
		if (raft_is_unbuilt(unbuilt->index) && !raft_index_provide_now(table, unbuilt->index))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_IN_USE),
					 errmsg("could not build index \"%s\" on this node",
							get_rel_name(unbuilt->index)),
					 errhint("raft_check() shows the cause.")));
		table_close(table, NoLock);
	}
}

/* --- sessions --- */

/* Returns NULL if the statement need not wait. */
static const RaftUnbuilt *
find_awaited(Oid root)
{
	ListCell   *cell;

	foreach(cell, raft_unbuilt_list())
	{
		const RaftUnbuilt *unbuilt = lfirst(cell);

		if (unbuilt->is_constraint && is_within(unbuilt->table, root))
			return unbuilt;
	}
	return NULL;
}

/* Does this process wait for one of our locks, within "depth" lock waits? */
static bool
waits_for_us(int pid, int depth)
{
	Datum		array = DirectFunctionCall1(pg_blocking_pids, Int32GetDatum(pid));
	Datum	   *pids;
	int			n;

	deconstruct_array(DatumGetArrayTypeP(array), INT4OID, sizeof(int32), true, TYPALIGN_INT, &pids,
					  NULL, &n);
	for (int i = 0; i < n; i++)
	{
		if (DatumGetInt32(pids[i]) == MyProcPid ||
			(depth > 1 && waits_for_us(DatumGetInt32(pids[i]), depth - 1)))
			return true;
	}
	return false;
}

static void
refuse(const RaftUnbuilt *unbuilt, int code, const char *detail, const char *hint)
{
	ereport(ERROR,
			(errcode(code),
			 errmsg("cannot write table \"%s\" until index \"%s\" is built on this node",
					get_rel_name(unbuilt->table), get_rel_name(unbuilt->index)),
			 errdetail_internal("%s", detail),
			 errhint("%s", hint)));
}

static void
check_prospects(RaftGroup *group, const RaftUnbuilt *unbuilt, RaftTime waited)
{
	RaftIndexRow row;

	if (raft_index_row_read(unbuilt->index, &row) && row.error != NULL)
		refuse(unbuilt, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
			   psprintf("The last attempt to build it has failed: %s", row.error),
			   "Remove the cause, drop the index, or transfer the leadership.");
	if (group == NULL || !raft_group_is_running(group))
		refuse(unbuilt, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, "The node is not running.",
			   "Call raft_start(), or use REINDEX.");
	if (LockTimeout > 0 && waited >= (RaftTime) LockTimeout * 1000)
		refuse(unbuilt, ERRCODE_LOCK_NOT_AVAILABLE, "The wait has exceeded \"lock_timeout\".",
			   "Retry the transaction.");
	if (waited >= (RaftTime) DeadlockTimeout * 1000 &&
		waits_for_us((int) raft_group_worker_pid(group, RAFT_WORKER_MAINTENANCE), MAX_CHAIN))
		refuse(unbuilt, ERRCODE_T_R_DEADLOCK_DETECTED,
			   "The worker that builds it waits for this transaction.", "Retry the transaction.");
}

/* The lock manager does not know of this wait, so we look for deadlocks as often as it would. */
static void
await_builder(RaftGroup *group, Oid root)
{
	RaftTime	start = raft_now();
	long		timeout = LockTimeout > 0 ? Min(LockTimeout, DeadlockTimeout) : DeadlockTimeout;

	if (group != NULL)
		ConditionVariablePrepareToSleep(&group->state_cv);
	for (;;)
	{
		const RaftUnbuilt *unbuilt;

		AcceptInvalidationMessages();
		if ((unbuilt = find_awaited(root)) == NULL)
			break;
		check_prospects(group, unbuilt, raft_now() - start);
		(void) ConditionVariableTimedSleep(&group->state_cv, timeout,
										   raft_wait_event("RaftIndexBuild"));
	}
	ConditionVariableCancelSleep();
}

void
raft_indexes_await(Oid table)
{
	if (raft_is_applier)
		build_all(table);
	if (raft_is_worker || !OidIsValid(table) || XactReadOnly || find_awaited(table) == NULL)
		return;
	raft_waiting_begin(RAFT_WAITING_INDEX, 0);
	PG_TRY();
	{
		await_builder(raft_group_find(MyDatabaseId), table);
	}
	PG_FINALLY();
	{
		raft_waiting_end();
	}
	PG_END_TRY();
}

void
raft_indexes_await_query(const Query *query)
{
	ListCell   *cell;

	if (query->onConflict != NULL)
		raft_indexes_await(rt_fetch(query->resultRelation, query->rtable)->relid);
	foreach(cell, query->hasModifyingCTE ? query->cteList : NIL)
		raft_indexes_await_query(castNode(Query, lfirst_node(CommonTableExpr, cell)->ctequery));
}

void
raft_indexes_check_written(Oid table)
{
	RaftUnbuilt unbuilt = {raft_unbuilt_constraint(table), table, true};

	if (OidIsValid(unbuilt.index))
		refuse(&unbuilt, ERRCODE_T_R_SERIALIZATION_FAILURE,
			   "Rows were written without a check of its constraint.", "Retry the transaction.");
}
