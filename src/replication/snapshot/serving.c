/*-------------------------------------------------------------------------
 *
 * serving.c
 *	  The SQL functions that another member's snapshot worker calls on this node, the source of a
 *	  Raft snapshot.
 *
 * The snapshot consists of what one read-only transaction sees from its call of raft.begin_snapshot() on
 * (see historic_read.c).  raft_applied_index_read() works out up to which entry of the log that transaction
 * sees the effects, so neither the applier nor any session has to pause while the snapshot is sent.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/* Avoid needing GSSAPI's headers: struct Port has the same layout without ENABLE_GSS. */
#undef ENABLE_GSS

#include "access/relation.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_class.h"
#include "catalog/pg_largeobject_metadata.h"
#include "funcapi.h"
#include "libpq/libpq.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/builtins/xids.h"
#include "replication/catalog/merge.h"
#include "replication/order/applied_index.h"
#include "replication/order/apply_state.h"
#include "replication/roles/roles.h"
#include "replication/roles/member_roles.h"
#include "replication/snapshot/historic_read.h"
#include "replication/snapshot/table_rows.h"
#include "replication/snapshot/shared.h"
#include "replication/writeset/layout.h"
#include "server/log/log.h"
#include "server/net/callers.h"
#include "server/tables/applied.h"
#include "server/tables/large_object_rows.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "util/result.h"
#include "util/threshold.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/uuid.h"

RAFT_SQL_FUNCTION(raft_sql_offer_snapshot);
RAFT_SQL_FUNCTION(raft_sql_begin_snapshot);
RAFT_SQL_FUNCTION(raft_sql_snapshot_roles);
RAFT_SQL_FUNCTION(raft_sql_large_object_roles);
RAFT_SQL_FUNCTION(raft_sql_sequence_value);
RAFT_SQL_FUNCTION(raft_sql_stored_rows);
RAFT_SQL_FUNCTION(raft_sql_catalog_rows);
RAFT_SQL_FUNCTION(raft_sql_log_base);

/* --- snapshots in progress --- */

/*
 * The element of RaftSnapshots.served in which this backend shows that it is sending a Raft
 * snapshot, and the shared struct that contains the element.  Both are NULL until take_slot() has
 * succeeded.
 */
static RaftServed *own_slot = NULL;
static RaftSnapshots *own_snapshots = NULL;

/* before_shmem_exit() callback that frees this backend's element of RaftSnapshots.served. */
static void
release_slot(int code, Datum arg)
{
	SpinLockAcquire(&own_snapshots->mutex);
	own_slot->pid = 0;
	SpinLockRelease(&own_snapshots->mutex);
}

/*
 * Records in shared memory that this backend sends a snapshot to the node named "reader", so that
 * the views can show it.  The record lasts until the backend exits.  Does nothing if this backend
 * has a record already.  Otherwise raises an error if RAFT_MAX_SERVED snapshots are in progress
 * already.
 */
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

/*
 * Stores the log index of the Raft snapshot that this backend is sending in shared memory, for the
 * views.  Does nothing unless take_slot() has registered this backend.
 */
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

	if (raft_role_may_copy(role))
		return;
	name = GetUserNameFromId(role, false);
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("permission denied to take a snapshot of this node"),
			 errdetail("Role \"%s\" must have REPLICATION and be able to read all data.", name),
			 errhint("GRANT pg_read_all_data TO %s; ALTER ROLE %s REPLICATION BYPASSRLS;",
					 quote_identifier(name), quote_identifier(name))));
}

/*
 * Raises an error unless the current user may take a Raft snapshot of this node: the user must be
 * a superuser, or the members' role with BYPASSRLS and the privileges of pg_read_all_data.
 */
static void
check_role(void)
{
	raft_snapshot_check_reader(GetUserId());
	raft_require_member_role(GetUserId());
}

/*
 * Raises an error if the node that asks for a snapshot is this node itself.  That can happen when
 * it connects to the address of a former member, which this node has taken over.
 */
static void
check_reader(const RaftGroup *group, const char *reader)
{
	if (strcmp(reader, group->node_name) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("node \"%s\" cannot take a snapshot of itself", reader)));
}

/*
 * Raises an error if this node, which is asked for a Raft snapshot, is installing one itself.
 *
 * A snapshot worker waits for the sessions that read its node's tables.  Two nodes that took
 * snapshots of each other would therefore deadlock, and neither server could detect that.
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

/*
 * Returns RAFT_SNAPSHOT_FORMAT, the only version of the snapshot protocol that this node speaks.
 * Raises an error if it is outside the range from "lowest" to "highest" that the receiver supports.
 */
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

/*
 * Waits until a snapshot of this node would include the entries up to "least".  Raises an error
 * after timeout_ms, or as soon as the group stops or the applier is stuck before that index.
 *
 * We test the index that is stored in the tables, not the one in shared memory: entries without
 * effects are recorded in the tables only a moment later.
 */
static void
await_applied(RaftGroup *group, RaftIndex least, long timeout_ms)
{
	uint32		wait_event = raft_wait_event("RaftSnapshotOffer");
	RaftTime	deadline = raft_deadline_in(timeout_ms);
	RaftApplied applied;
	RaftIndex	upper_bound;

	ConditionVariablePrepareToSleep(&group->applied_cv);
	for (;;)
	{
		long		remaining_ms;

		(void) raft_applied_index_read(&applied, &upper_bound);
		if (applied.index >= least)
			break;
		remaining_ms = raft_remaining_ms(deadline);
		(void) raft_group_check_failed(group);
		if (raft_group_find(MyDatabaseId) != group || remaining_ms == 0 ||
			(raft_group_visible(group) < least &&
			 raft_applying_is_stuck(group, raft_group_visible(group) + 1)))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("this node has not applied enough of the log to serve a snapshot"),
					 errdetail("It has applied the log up to index %llu; the snapshot must reach %llu.",
							   (unsigned long long) applied.index, (unsigned long long) least)));
		ConditionVariableTimedSleep(&group->applied_cv, remaining_ms, wait_event);
	}
	ConditionVariableCancelSleep();
}

/*
 * SQL function raft.offer_snapshot(): checks that this node can send a snapshot to the caller,
 * waits until this node has applied the log up to the requested index, and returns the version of
 * the protocol to use.
 *
 * The arguments are the lowest and the highest version that the caller supports, the group's id,
 * the name of the caller's node, the index that the snapshot must reach, and a timeout in ms.
 */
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

	/*
	 * While the database is being adopted, transactions commit without going through the log.  A
	 * snapshot taken now would miss some, and the log after it would not have them either.
	 */
	raft_group_await_adopted(group, raft_deadline_in(PG_GETARG_INT32(5)));
	await_applied(group, (RaftIndex) PG_GETARG_INT64(4), PG_GETARG_INT32(5));
	PG_RETURN_INT32(format);
}

/* --- raft.begin_snapshot() --- */

/* The result columns of raft.begin_snapshot(). */
enum
{
	COLUMN_INDEX, COLUMN_TERM, COLUMN_CLOCK, COLUMN_FAILURES, COLUMN_FUNCTION,
	COLUMN_CONFIG_INDEX, COLUMN_CONFIG, COLUMN_SOURCE_TERM, COLUMN_AHEAD, COLUMN_NEXT_XID,
	COLUMN_NEXT_OID, COLUMN_OLDEST_CHUNK, N_COLUMNS
};

/*
 * Returns a term in which all entries of the Raft snapshot that this node is sending are known to
 * be committed, so that the receiver lets no leader of an earlier term replace them.
 *
 * Normally that is this node's current term.  But our state may itself be a snapshot from a node in
 * a newer term, which the node worker has not noticed yet, so we also consult raft.installed, which
 * records that term.  The result is the greatest of these two terms and the term of the last
 * applied entry.
 */
static RaftTerm
known_term(RaftGroup *group, const RaftApplied *applied)
{
	RaftTerm	term = Max(raft_group_term(group), applied->term);
	RaftInstalled installed;

	return raft_installed_read(&installed) ? Max(term, installed.source_term) : term;
}

/*
 * SQL function raft.begin_snapshot(): fixes the state that the rest of this transaction sees,
 * which is the content of a Raft snapshot, and returns the index of that state in the log.  The
 * row also has the other contents of raft.applied, the configuration, and the counters of
 * transaction ids and OIDs.
 */
Datum
raft_sql_begin_snapshot(PG_FUNCTION_ARGS)
{
	RaftGroup  *group = raft_group_require();
	RaftApplied applied;
	RaftConfiguration configuration;
	Datum		values[N_COLUMNS];
	bool		nulls[N_COLUMNS] = {false};

	check_role();
	raft_historic_transaction();
	(void) raft_applied_index_read(&applied, NULL);
	if (!raft_configuration_read(&configuration))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this node has not applied any entry of the log yet")));
	set_index(applied.index);

	values[COLUMN_INDEX] = Int64GetDatum((int64) applied.index);
	values[COLUMN_TERM] = Int64GetDatum((int64) applied.term);
	values[COLUMN_CLOCK] = Int64GetDatum((int64) applied.clock);
	values[COLUMN_AHEAD] = Int64GetDatum((int64) applied.ahead);
	values[COLUMN_NEXT_XID] = UInt64GetDatum(raft_xids_bound(&applied));
	values[COLUMN_NEXT_OID] = ObjectIdGetDatum(raft_next_oid());
	values[COLUMN_OLDEST_CHUNK] = Int64GetDatum((int64) applied.oldest_chunk);
	values[COLUMN_FAILURES] = Int64GetDatum((int64) applied.failures);
	nulls[COLUMN_FUNCTION] = applied.function == NULL;
	if (applied.function != NULL)
		values[COLUMN_FUNCTION] = CStringGetTextDatum(applied.function);
	values[COLUMN_CONFIG_INDEX] = Int64GetDatum((int64) configuration.index);
	values[COLUMN_CONFIG] =
		PointerGetDatum(cstring_to_text_with_len((const char *) configuration.data,
												 configuration.size));
	values[COLUMN_SOURCE_TERM] = Int64GetDatum((int64) known_term(group, &applied));
	return raft_result_row(fcinfo, values, nulls);
}

/* --- raft.snapshot_roles() --- */

/*
 * SQL function raft.snapshot_roles(): returns the replicated roles, encoded as a bytea.  That
 * includes their password verifiers, but the caller could read these from pg_authid anyway.
 */
Datum
raft_sql_snapshot_roles(PG_FUNCTION_ARGS)
{
	StringInfo	data;

	check_role();
	data = raft_records_encode(raft_roles_for_snapshot(GetActiveSnapshot()));
	PG_RETURN_BYTEA_P(cstring_to_text_with_len(data->data, data->len));
}

/*
 * SQL function raft.large_object_roles(): returns a large object's owner and ACL, encoded as a bytea.
 * It checks no privileges, since everybody may read pg_largeobject_metadata.
 */
Datum
raft_sql_large_object_roles(PG_FUNCTION_ARGS)
{
	StringInfo	data = makeStringInfo();

	foreach_tuple(row, raft_catalog_rows(LargeObjectMetadataRelationId, LargeObjectMetadataOidIndexId,
										 Anum_pg_largeobject_metadata_oid, PG_GETARG_OID(0),
										 GetActiveSnapshot()))
		raft_large_object_send_roles(data, row);
	PG_RETURN_BYTEA_P(cstring_to_text_with_len(data->data, data->len));
}

/* --- raft.sequence_value() --- */

/*
 * SQL function raft.sequence_value(): returns last_value and is_called of a sequence.  Unlike
 * pg_sequence_last_value(), it also returns the value of a sequence that has never been used.
 */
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

/*
 * raft.stored_rows() returns a table's encoded rows in bytea values, and ends each value after the
 * row with which it reaches this many bytes.
 */
#define BATCH_BYTES		(64 * 1024)

/*
 * The state of the set-returning SQL function raft.stored_rows() between its calls.  That function
 * returns the rows of one table for a Raft snapshot.
 */
typedef struct Reading
{
	RaftHistoricScan *scan;
	const RaftCodec **codecs;	/* how to encode each column */
	bool		has_ended;		/* has the scan returned its last row? */
} Reading;

/*
 * Ends the table scan of raft.stored_rows(); "argument" points to its state, a Reading.  Also
 * serves as the ExprContext callback that is called if the query stops before it has fetched all
 * batches.
 */
static void
end_reading(Datum argument)
{
	raft_historic_scan_end(((Reading *) DatumGetPointer(argument))->scan);
}

/*
 * Sends the client a message each second, so that it does not time out while we read pages that
 * have few visible rows.  libpq takes a ParameterStatus at any time, and does not show it.
 */
static void
show_progress(void)
{
	static RaftTime next;
	StringInfoData message;

	if (whereToSendOutput != DestRemote || raft_now() < next)
		return;
	next = raft_deadline_in(1000);
	pq_beginmessage(&message, 'S');
	pq_sendstring(&message, RAFT_EXTENSION ".is_reading");
	pq_sendstring(&message, "on");
	pq_endmessage(&message);
	(void) pq_flush();
}

/*
 * Checks that the current user may take a Raft snapshot, begins a scan of the table or materialized
 * view "oid" for raft.stored_rows(), and returns the scan's state.  Appends the description of the
 * relation's columns to "batch", the first bytea that will be returned.
 */
static Reading *
begin_reading(Oid oid, StringInfo batch)
{
	Reading    *reading = palloc0(sizeof(Reading));

	check_role();
	if (get_rel_relkind(oid) != RELKIND_RELATION && get_rel_relkind(oid) != RELKIND_MATVIEW)
		ereport(ERROR,
				(errcode(ERRCODE_WRONG_OBJECT_TYPE),
				 errmsg("relation %u is not a table or materialized view", oid)));
	reading->scan = raft_historic_scan_begin(oid, show_progress);
	reading->codecs = raft_layout_columns(raft_historic_scan_relation(reading->scan), NULL, batch);
	return reading;
}

/*
 * Appends the next encoded rows of the scanned table to the buffer "batch", until the buffer has
 * at least BATCH_BYTES, or the table has no more rows.
 */
static void
read_batch(Reading *reading, StringInfo batch)
{
	MemoryContext context = raft_context_create("raft_pg row");

	while (!raft_reaches(batch->len, BATCH_BYTES) && !reading->has_ended)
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
 * SQL function raft.stored_rows(): returns the rows of a table for a Raft snapshot, as a set of
 * bytea values, each with one or more encoded rows (the first also describes the columns, and may
 * have no row), which table_rows.c decodes on the receiving node.
 *
 * An ordinary query would be unsafe.  The planner folds the constants in a table's index
 * expressions, and would thus run functions of the table's owner with the privileges of the role as
 * which the other member has logged in.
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

/*
 * SQL function raft.catalog_rows(): returns the replicated rows of all catalogs for a Raft
 * snapshot, as a set of bytea values that raft_export_next() encodes.  This reveals nothing new:
 * the caller needs privileges with which it could read these catalogs with SQL as well.
 */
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

/* --- raft.log_base() --- */

/* The result columns of raft.log_base(). */
enum
{
	LOG_INDEX, LOG_TERM, LOG_CLOCK, LOG_CONFIG_INDEX, LOG_CONFIG, LOG_SOURCE_TERM, LOG_COLUMNS
};

/*
 * SQL function raft.log_base(): returns the index, term and clock of a log entry and the
 * configuration in effect there, so that another node's log can begin after that entry.  The
 * arguments are the group's id and the entry's index; 0 means the last entry that was dropped from
 * this node's log, or the first entry if none was.  Raises an error if the log does not have that
 * index.  See raft_log_read_base().
 */
Datum
raft_sql_log_base(PG_FUNCTION_ARGS)
{
	RaftGroup  *group;
	RaftLogBase base;
	Datum		values[LOG_COLUMNS];
	bool		nulls[LOG_COLUMNS] = {false};

	/* The role need not be able to read all data, since it receives the log's entries anyway. */
	raft_require_member_role(GetUserId());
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
