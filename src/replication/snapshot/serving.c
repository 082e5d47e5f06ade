/*-------------------------------------------------------------------------
 *
 * serving.c
 *	  The functions that another member's snapshot worker calls on this node, the source.
 *
 * The snapshot is what one transaction sees from raft.snapshot_position() on (historic.c).
 * raft_position_read() tells that transaction its position in the log, so nothing has to stop
 * meanwhile.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/relation.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_class.h"
#include "funcapi.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/catalog/merge.h"
#include "replication/order/applying.h"
#include "replication/order/position.h"
#include "replication/roles/roles.h"
#include "replication/snapshot/historic.h"
#include "replication/snapshot/rows.h"
#include "replication/snapshot/shared.h"
#include "replication/writeset/layout.h"
#include "replication/writeset/xids.h"
#include "server/catalog/applied.h"
#include "server/log/log.h"
#include "storage/ipc.h"
#include "util/pg_private.h"
#include "util/result.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/uuid.h"

RAFT_SQL_FUNCTION(raft_sql_offer_snapshot);
RAFT_SQL_FUNCTION(raft_sql_snapshot_position);
RAFT_SQL_FUNCTION(raft_sql_snapshot_roles);
RAFT_SQL_FUNCTION(raft_sql_sequence_value);
RAFT_SQL_FUNCTION(raft_sql_stored_rows);
RAFT_SQL_FUNCTION(raft_sql_catalog_rows);
RAFT_SQL_FUNCTION(raft_sql_log_position);

/* --- snapshots in progress --- */

/* That of this process; NULL = none. */
static RaftServed *own_slot = NULL;
static RaftSnapshots *own_snapshots = NULL;

static void
release_slot(int code, Datum arg)
{
	SpinLockAcquire(&own_snapshots->mutex);
	own_slot->pid = 0;
	SpinLockRelease(&own_snapshots->mutex);
}

static void
take_slot(RaftGroup *group, const char *reader)
{
	RaftSnapshots *snapshots = group->snapshots;
	TimestampTz now = GetCurrentTimestamp();

	if (own_slot != NULL)
		return;
	SpinLockAcquire(&snapshots->mutex);
	for (int i = 0; own_slot == NULL && i < RAFT_MAX_SERVED; i++)
	{
		if (snapshots->served[i].pid == 0)
			own_slot = &snapshots->served[i];
	}
	if (own_slot != NULL)
	{
		own_slot->pid = MyProcPid;
		strlcpy(own_slot->reader, reader, sizeof(own_slot->reader));
		own_slot->index = 0;
		own_slot->since = now;
	}
	SpinLockRelease(&snapshots->mutex);
	if (own_slot == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("too many snapshots of this node are in progress")));
	own_snapshots = snapshots;
	before_shmem_exit(release_slot, (Datum) 0);
}

static void
set_index(RaftIndex index)
{
	if (own_slot == NULL)
		return;
	SpinLockAcquire(&own_snapshots->mutex);
	own_slot->index = index;
	SpinLockRelease(&own_snapshots->mutex);
}

void
raft_snapshot_get_served(RaftGroup *group, RaftServed *served)
{
	for (int i = 0; i < RAFT_MAX_SERVED; i++)
	{
		SpinLockAcquire(&group->snapshots->mutex);
		served[i] = group->snapshots->served[i];
		SpinLockRelease(&group->snapshots->mutex);
	}
}

/* --- raft.offer_snapshot() --- */

void
raft_snapshot_check_reader(Oid role)
{
	char	   *name;

	if (superuser_arg(role) ||
		(has_rolreplication(role) && has_bypassrls_privilege(role) &&
		 has_privs_of_role(role, ROLE_PG_READ_ALL_DATA)))
		return;
	name = GetUserNameFromId(role, false);
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("permission denied to take a snapshot of this node"),
			 errdetail("Role \"%s\" must have REPLICATION and be able to read all data.", name),
			 errhint("GRANT pg_read_all_data TO %s; ALTER ROLE %s REPLICATION BYPASSRLS;",
					 quote_identifier(name), quote_identifier(name))));
}

static void
check_role(void)
{
	raft_snapshot_check_reader(GetUserId());
}

/* The address of a former member can lead to the node that has replaced it. */
static void
check_reader(const RaftGroup *group, const char *reader)
{
	if (strcmp(reader, group->node_name) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("node \"%s\" cannot take a snapshot of itself", reader)));
}

/*
 * A snapshot worker waits for the readers of its tables.  Nodes that take snapshots of each other
 * would wait in a cycle, and no server could see that deadlock.
 */
static void
check_not_installing(RaftGroup *group)
{
	RaftSnapshotStatus status;

	raft_snapshot_get_status(group, &status);
	if (status.database == MyDatabaseId && status.is_running)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("node \"%s\" is installing a snapshot itself", group->node_name),
				 errhint("Wait until it has finished, or choose another source.")));
}

static int32
choose_format(int32 lowest, int32 highest)
{
	if (lowest > RAFT_SNAPSHOT_FORMAT || highest < RAFT_SNAPSHOT_FORMAT)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("the versions of raft_pg on the two nodes cannot exchange snapshots"),
				 errdetail("This node offers format %d; the other one reads %d to %d.",
						   RAFT_SNAPSHOT_FORMAT, lowest, highest),
				 errhint("Update raft_pg on the older one.")));
	return RAFT_SNAPSHOT_FORMAT;
}

/* Returns the index that the tables have.  A snapshot that is taken later has at least that. */
static RaftIndex
applied_index(void)
{
	RaftApplied applied;
	RaftIndex	upper_bound;

	(void) raft_position_read(&applied, &upper_bound);
	return applied.index;
}

/* Waits until a snapshot would have this index.  Entries without effects take a moment. */
static void
await_applied(RaftGroup *group, RaftIndex least, long timeout_ms)
{
	uint32		wait_event = raft_wait_event("RaftSnapshotOffer");
	RaftTime	deadline = raft_deadline_in(timeout_ms);
	RaftIndex	applied;

	ConditionVariablePrepareToSleep(&group->applied_cv);
	while ((applied = applied_index()) < least)
	{
		long		remaining_ms = raft_remaining_ms(deadline);

		(void) raft_group_check_failed(group);
		if (raft_group_find(MyDatabaseId) != group || remaining_ms == 0 ||
			(raft_group_visible(group) < least &&
			 raft_applying_is_stuck(group, raft_group_visible(group) + 1)))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("this node has not applied enough of the log to serve a snapshot"),
					 errdetail("It has applied the log up to index %llu; the snapshot must reach %llu.",
							   (unsigned long long) applied, (unsigned long long) least)));
		ConditionVariableTimedSleep(&group->applied_cv, remaining_ms, wait_event);
	}
	ConditionVariableCancelSleep();
}

/* Arguments: lowest and highest format, group, name of the reader, least index, milliseconds. */
Datum
raft_sql_offer_snapshot(PG_FUNCTION_ARGS)
{
	RaftGroup  *group;
	int32		format;
	char	   *reader = text_to_cstring(PG_GETARG_TEXT_PP(3));

	check_role();
	group = raft_group_require_data("raft.offer_snapshot()");
	format = choose_format(PG_GETARG_INT32(0), PG_GETARG_INT32(1));
	raft_group_check_id(group, PG_GETARG_UUID_P(2)->data);
	check_reader(group, reader);
	check_not_installing(group);
	take_slot(group, reader);

	/* until then, transactions commit that are neither in the snapshot nor in the log after it */
	raft_group_await_adopted(group, raft_deadline_in(PG_GETARG_INT32(5)));
	await_applied(group, (RaftIndex) PG_GETARG_INT64(4), PG_GETARG_INT32(5));
	PG_RETURN_INT32(format);
}

/* --- raft.snapshot_position() --- */

enum
{
	POSITION_INDEX, POSITION_TERM, POSITION_CLOCK, POSITION_FAILURES, POSITION_FUNCTION,
	POSITION_CONFIG_INDEX, POSITION_CONFIG, POSITION_SOURCE_TERM, POSITION_AHEAD, POSITION_NEXT_XID,
	POSITION_NEXT_OID, POSITION_OLDEST_CHUNK, POSITION_COLUMNS
};

/*
 * No leader of an earlier term can replace the entries in the snapshot.  The node worker may not
 * have seen yet that this state is itself a snapshot, from a node in a newer term.
 */
static RaftTerm
known_term(RaftGroup *group, const RaftApplied *applied)
{
	RaftTerm	term = Max(raft_group_term(group), applied->term);
	RaftInstalled installed;

	return raft_installed_read(&installed) ? Max(term, installed.source_term) : term;
}

/* Takes the snapshot, and returns its position. */
Datum
raft_sql_snapshot_position(PG_FUNCTION_ARGS)
{
	RaftGroup  *group = raft_group_require();
	RaftApplied applied;
	RaftConfiguration configuration;
	Datum		values[POSITION_COLUMNS];
	bool		nulls[POSITION_COLUMNS] = {false};

	check_role();
	raft_historic_transaction();
	(void) raft_position_read(&applied, NULL);
	if (!raft_configuration_read(&configuration))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this node has not applied any entry of the log yet")));
	set_index(applied.index);

	values[POSITION_INDEX] = Int64GetDatum((int64) applied.index);
	values[POSITION_TERM] = Int64GetDatum((int64) applied.term);
	values[POSITION_CLOCK] = Int64GetDatum((int64) applied.clock);
	values[POSITION_AHEAD] = Int64GetDatum((int64) applied.ahead);
	values[POSITION_NEXT_XID] = UInt64GetDatum(raft_xids_bound(&applied));
	values[POSITION_NEXT_OID] = ObjectIdGetDatum(raft_next_oid());
	values[POSITION_OLDEST_CHUNK] = Int64GetDatum((int64) applied.oldest_chunk);
	values[POSITION_FAILURES] = Int64GetDatum((int64) applied.failures);
	nulls[POSITION_FUNCTION] = applied.function == NULL;
	if (applied.function != NULL)
		values[POSITION_FUNCTION] = CStringGetTextDatum(applied.function);
	values[POSITION_CONFIG_INDEX] = Int64GetDatum((int64) configuration.index);
	values[POSITION_CONFIG] =
		PointerGetDatum(cstring_to_text_with_len((const char *) configuration.data,
												 configuration.size));
	values[POSITION_SOURCE_TERM] = Int64GetDatum((int64) known_term(group, &applied));
	return raft_result_row(fcinfo, values, nulls);
}

/* --- raft.snapshot_roles() --- */

/* The caller could read the verifiers in pg_authid, too. */
Datum
raft_sql_snapshot_roles(PG_FUNCTION_ARGS)
{
	StringInfo	data;

	check_role();
	data = raft_records_encode(raft_roles_for_snapshot(GetActiveSnapshot()));
	PG_RETURN_BYTEA_P(cstring_to_text_with_len(data->data, data->len));
}

/* --- raft.sequence_value() --- */

/* Unlike pg_sequence_last_value(), also returns the value of a sequence that was never used. */
Datum
raft_sql_sequence_value(PG_FUNCTION_ARGS)
{
	Relation	sequence;
	FormData_pg_sequence_data value;
	Datum		values[2];
	bool		nulls[2] = {false};

	check_role();
	sequence = relation_open(PG_GETARG_OID(0), AccessShareLock);
	if (sequence->rd_rel->relkind != RELKIND_SEQUENCE)
		ereport(ERROR,
				(errcode(ERRCODE_WRONG_OBJECT_TYPE),
				 errmsg("\"%s\" is not a sequence", RelationGetRelationName(sequence))));
	raft_sequence_read(sequence, &value);
	relation_close(sequence, AccessShareLock);
	values[0] = Int64GetDatum(value.last_value);
	values[1] = BoolGetDatum(value.is_called);
	return raft_result_row(fcinfo, values, nulls);
}

/* --- raft.stored_rows() --- */

/* A batch ends with the row that makes it this long. */
#define BATCH_BYTES		(64 * 1024)

typedef struct Reading
{
	RaftHistoricScan *scan;
	const RaftCodec **codecs;
	bool		has_ended;
} Reading;

static void
end_reading(Datum argument)
{
	raft_historic_scan_end(((Reading *) DatumGetPointer(argument))->scan);
}

/* Appends the columns. */
static Reading *
begin_reading(Oid oid, StringInfo batch)
{
	Reading    *reading = palloc0(sizeof(Reading));

	check_role();
	if (get_rel_relkind(oid) != RELKIND_RELATION && get_rel_relkind(oid) != RELKIND_MATVIEW)
		ereport(ERROR,
				(errcode(ERRCODE_WRONG_OBJECT_TYPE),
				 errmsg("relation %u is not a table or materialized view", oid)));
	reading->scan = raft_historic_scan_begin(oid);
	reading->codecs = raft_layout_columns(raft_historic_scan_relation(reading->scan), NULL, batch);
	return reading;
}

static void
read_batch(Reading *reading, StringInfo batch)
{
	MemoryContext context = raft_context_create("raft_pg row");

	while (batch->len < BATCH_BYTES && !reading->has_ended)
	{
		TupleTableSlot *row = raft_historic_scan_next(reading->scan);
		MemoryContext old_context = MemoryContextSwitchTo(context);

		reading->has_ended = row == NULL;
		if (row != NULL)
			raft_rows_put(batch, reading->codecs, row);
		MemoryContextSwitchTo(old_context);
		MemoryContextReset(context);
	}
	MemoryContextDelete(context);
}

/*
 * Returns what rows.c reads.  No query could do that: the planner folds the constants in the
 * expressions of indexes, and would so run their owner's functions as the members' role.
 */
Datum
raft_sql_stored_rows(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	FuncCallContext *call;
	StringInfoData batch;

	pq_begintypsend(&batch);
	if (SRF_IS_FIRSTCALL())
	{
		MemoryContext context;

		call = SRF_FIRSTCALL_INIT();
		context = MemoryContextSwitchTo(call->multi_call_memory_ctx);
		call->user_fctx = begin_reading(PG_GETARG_OID(0), &batch);
		MemoryContextSwitchTo(context);
		RegisterExprContextCallback(result->econtext, end_reading,
									PointerGetDatum(call->user_fctx));
	}
	call = SRF_PERCALL_SETUP();
	read_batch(call->user_fctx, &batch);
	if (batch.len > VARHDRSZ)
		SRF_RETURN_NEXT(call, PointerGetDatum(pq_endtypsend(&batch)));
	UnregisterExprContextCallback(result->econtext, end_reading, PointerGetDatum(call->user_fctx));
	end_reading(PointerGetDatum(call->user_fctx));
	SRF_RETURN_DONE(call);
}

/* --- raft.catalog_rows() --- */

/* Returns the batches of raft_export_next().  The caller could read the catalogs by SQL, too. */
Datum
raft_sql_catalog_rows(PG_FUNCTION_ARGS)
{
	FuncCallContext *call;
	StringInfoData batch;

	if (SRF_IS_FIRSTCALL())
	{
		MemoryContext context;

		check_role();
		call = SRF_FIRSTCALL_INIT();
		context = MemoryContextSwitchTo(call->multi_call_memory_ctx);
		call->user_fctx = raft_export_begin(raft_historic_snapshot());
		MemoryContextSwitchTo(context);
	}
	call = SRF_PERCALL_SETUP();
	pq_begintypsend(&batch);
	if (raft_export_next(call->user_fctx, &batch))
		SRF_RETURN_NEXT(call, PointerGetDatum(pq_endtypsend(&batch)));
	SRF_RETURN_DONE(call);
}

/* --- raft.log_position() --- */

enum
{
	LOG_INDEX, LOG_TERM, LOG_CLOCK, LOG_CONFIG_INDEX, LOG_CONFIG, LOG_SOURCE_TERM, LOG_COLUMNS
};

/* Describes an entry as raft_log_read_base() does.  Arguments: the group, and the index. */
Datum
raft_sql_log_position(PG_FUNCTION_ARGS)
{
	RaftGroup  *group;
	RaftLogBase base;
	Datum		values[LOG_COLUMNS];
	bool		nulls[LOG_COLUMNS] = {false};

	/* this role gets the entries that follow, too: see server/net/stream.c */
	if (!superuser() && !has_rolreplication(GetUserId()))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied to read the position of the log"),
				 errdetail("Only superusers and roles with REPLICATION may do so.")));
	group = raft_group_require();
	raft_group_check_id(group, PG_GETARG_UUID_P(0)->data);
	if (!raft_log_read_base(group->log, group->log_file, (RaftIndex) PG_GETARG_INT64(1), &base))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("could not read the Raft log of this node")));
	values[LOG_INDEX] = Int64GetDatum((int64) base.index);
	values[LOG_TERM] = Int64GetDatum((int64) base.term);
	values[LOG_CLOCK] = Int64GetDatum((int64) base.clock);
	values[LOG_CONFIG_INDEX] = Int64GetDatum((int64) base.config_index);
	values[LOG_CONFIG] =
		PointerGetDatum(cstring_to_text_with_len((const char *) base.config, base.config_size));
	values[LOG_SOURCE_TERM] = Int64GetDatum((int64) base.known_in);
	return raft_result_row(fcinfo, values, nulls);
}
