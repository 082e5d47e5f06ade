/*-------------------------------------------------------------------------
 *
 * listing.c
 *	  Lists the prepared transactions of this server, and replaces the function of pg_prepared_xacts.
 *
 * A transaction manager forgets its decision about a transaction that the view does not show.  So we show
 * raft.in_doubt, as of a linearizable read, whether or not this node has local prepared transactions.
 *
 *-------------------------------------------------------------------------
 */
#include "twophase/internal.h"

#include "access/htup_details.h"
#include "access/xlog.h"
#include "api/row.h"
#include "executor/executor.h"
#include "replication/apply/blockers.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/commit/fence.h"
#include "server/group/status.h"
#include "server/proposal/read.h"
#include "server/tables/node.h"
#include "server/tables/role_keys.h"
#include "utils/fmgroids.h"

RAFT_SQL_FUNCTION(raft_sql_prepared_xact);

/* Columns of pg_prepared_xact(). */
enum
{
	COLUMN_XID,
	COLUMN_GID,
	COLUMN_PREPARED,
	COLUMN_OWNER,
	COLUMN_DATABASE,
	N_COLUMNS
};

/* Returns the contents of a row that pg_prepared_xact() has returned. */
static RaftPreparedXact *
read_row(Datum row, TupleDesc descriptor)
{
	RaftPreparedXact *prepared = palloc(sizeof(RaftPreparedXact));
	HeapTupleData tuple = {.t_data = DatumGetHeapTupleHeader(row)};
	Datum		values[N_COLUMNS];
	bool		nulls[N_COLUMNS];

	heap_deform_tuple(&tuple, descriptor, values, nulls);
	prepared->xid = DatumGetTransactionId(values[COLUMN_XID]);
	prepared->gid = TextDatumGetCString(values[COLUMN_GID]);
	prepared->prepared = DatumGetTimestampTz(values[COLUMN_PREPARED]);
	prepared->owner = DatumGetObjectId(values[COLUMN_OWNER]);
	prepared->database = DatumGetObjectId(values[COLUMN_DATABASE]);
	return prepared;
}

/*
 * Returns all of PostgreSQL's prepared transactions on this server.  twophase.c shows its list only through
 * a set-returning function, which we call as the executor does.
 */
List *
raft_prepared_xacts(void)
{
	LOCAL_FCINFO(call, 0);
	ReturnSetInfo set = {.type = T_ReturnSetInfo,.allowedModes = SFRM_ValuePerCall};
	FmgrInfo	function;
	List	   *all = NIL;

	set.econtext = CreateStandaloneExprContext();
	fmgr_info(F_PG_PREPARED_XACT, &function);
	InitFunctionCallInfoData(*call, &function, 0, InvalidOid, NULL, (Node *) &set);
	for (Datum row = pg_prepared_xact(call); set.isDone != ExprEndResult; row = pg_prepared_xact(call))
		all = lappend(all, read_row(row, per_MultiFuncCall(call)->tuple_desc));
	FreeExprContext(set.econtext, true);
	return all;
}

const RaftPreparedXact *
raft_prepared_xact_find(const char *gid)
{
	foreach_ptr(const RaftPreparedXact, prepared, raft_prepared_xacts())
	{
		if (strcmp(prepared->gid, gid) == 0)
			return prepared;
	}
	return NULL;
}

bool
raft_twophase_is_replicated(void)
{
	return raft_preloaded && !IsBinaryUpgrade && !RecoveryInProgress() && !raft_is_worker() &&
		raft_replicates_database() && raft_adoption_stage() != RAFT_ADOPTION_PREPARING;
}

/* An error context callback that says why we wait.  The write fence's own messages speak of a commit. */
static void
explain_wait(void *arg)
{
	errcontext("waiting for the complete list of the group's prepared transactions");
}

/*
 * Waits until raft.in_doubt has all that the group has prepared, or raises an ERROR.  A leader also
 * waits for its write fence, and so for each PREPARE TRANSACTION whose session has ended.
 *
 * Monitoring tools read the view on all servers.  So a node that neither leads nor allows prepared
 * transactions answers at once.
 */
static void
await_complete(void)
{
	ErrorContextCallback context = {error_context_stack, explain_wait, NULL};
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	bool		leads = group != NULL && raft_group_role(group) == RAFT_LEADER;

	if (raft_writes_are_local() || (max_prepared_xacts == 0 && !leads))
		return;
	group = raft_group_require_data("pg_prepared_xact()");
	error_context_stack = &context;
	if (leads && raft_fence_holds_writers(group))
		raft_fence_await(group);
	(void) raft_read_barrier_with_locks(group, raft_deadline_in(raft_wait_timeout_ms),
										raft_check_not_blocking_applier);
	error_context_stack = context.previous;
}

static void
show_transaction(FunctionCallInfo fcinfo, const RaftPreparedXact *prepared)
{
	Row			row = {0};

	add(&row, TransactionIdGetDatum(prepared->xid), !TransactionIdIsValid(prepared->xid));
	add(&row, CStringGetTextDatum(prepared->gid), false);
	add_time(&row, prepared->prepared);
	add(&row, ObjectIdGetDatum(prepared->owner), false);
	add(&row, ObjectIdGetDatum(prepared->database), false);
	put_row(fcinfo, &row);
}

/*
 * Replaces pg_prepared_xact().  Returns the group's transactions, and then the server's other prepared
 * transactions.  The xid of a group's transaction is that of its local prepared transaction, or null.
 */
Datum
raft_sql_prepared_xact(PG_FUNCTION_ARGS)
{
	List	   *rows = NIL;
	List	   *gids = NIL;

	(void) raft_builtin_original(fcinfo);	/* checks the privilege */
	InitMaterializedSRF(fcinfo, 0);
	if (raft_twophase_is_replicated())
	{
		await_complete();
		rows = raft_in_doubt_list();
	}
	foreach_ptr(const RaftInDoubt, row, rows)
	{
		RaftPreparedXact prepared = {
			row->local_prepared, row->gid, row->prepared, raft_role_by_key(row->owner, NULL), MyDatabaseId
		};

		show_transaction(fcinfo, &prepared);
		gids = lappend(gids, makeString(pstrdup(row->gid)));
	}
	foreach_ptr(const RaftPreparedXact, prepared, raft_prepared_xacts())
	{
		if (prepared->database != MyDatabaseId ||
			!list_member(gids, makeString(pstrdup(prepared->gid))))
			show_transaction(fcinfo, prepared);
	}
	return (Datum) 0;
}
