/*-------------------------------------------------------------------------
 *
 * functions.c
 *	  Replacements of pg_create_logical_replication_slot() and the other SQL functions for slots.
 *
 * The planner substitutes these functions for every role (builtins/builtin_functions.c).  Unless
 * the call concerns a failover slot (choice.c), they call the original function.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "access/htup_details.h"
#include "access/xlog_internal.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "replication/builtins/builtin_functions.h"
#include "server/proposal/read.h"
#include "session/termination.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/pg_lsn.h"
#include "utils/resowner.h"

RAFT_SQL_FUNCTION(raft_sql_create_slot);
RAFT_SQL_FUNCTION(raft_sql_copy_slot);
RAFT_SQL_FUNCTION(raft_sql_drop_slot);
RAFT_SQL_FUNCTION(raft_sql_advance_slot);
RAFT_SQL_FUNCTION(raft_sql_get_changes);
RAFT_SQL_FUNCTION(raft_sql_peek_changes);

/*
 * Releases the acquired slot, and returns the function's result: a row with the slot's name and the
 * given position.
 */
static Datum
release_slot(FunctionCallInfo fcinfo, Datum name, XLogRecPtr position)
{
	Datum		values[] = {name, LSNGetDatum(position)};
	bool		nulls[lengthof(values)] = {false};
	TupleDesc	type;

	ReplicationSlotRelease();
	(void) get_call_result_type(fcinfo, NULL, &type);
	return HeapTupleGetDatum(heap_form_tuple(type, values, nulls));
}

/* Replaces pg_create_logical_replication_slot().  A failover slot ignores "twophase" and "failover". */
Datum
raft_sql_create_slot(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);
	const char *name = NameStr(*PG_GETARG_NAME(0));
	XLogRecPtr	position;

	if (!raft_failover_slot_is_wanted(name, PG_GETARG_BOOL(2)))
	{
		Datum		result = original(fcinfo);

		raft_failover_slot_check_local(name);
		return result;
	}
	CheckSlotPermissions();
	FreeDecodingContext(raft_failover_slot_create(name, NameStr(*PG_GETARG_NAME(1)), PG_GETARG_BOOL(2),
												  false, &position));
	return release_slot(fcinfo, PG_GETARG_DATUM(0), position);
}

/*
 * Replaces the three forms of pg_copy_logical_replication_slot(); an omitted argument is null.  The
 * copy is a failover slot if its source is one, since it has the same LSNs or positions.
 */
Datum
raft_sql_copy_slot(PG_FUNCTION_ARGS)
{
	Oid			original = PG_ARGISNULL(2) ? F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME :
		PG_ARGISNULL(3) ? F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME_BOOL :
		F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME_BOOL_NAME;
	Datum		source = PG_GETARG_DATUM(0);
	Datum		name = PG_GETARG_DATUM(1);
	Datum		result;

	if (raft_function_aclcheck(original, GetUserId(), ACL_EXECUTE) != ACLCHECK_OK)
		aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_FUNCTION, get_func_name(original));
	if (PG_ARGISNULL(0) || PG_ARGISNULL(1))
		PG_RETURN_NULL();
	CheckSlotPermissions();
	if (raft_failover_slot_is_meant(NameStr(*DatumGetName(source))))
	{
		XLogRecPtr	position;

		position = raft_failover_slot_copy(DatumGetName(source), DatumGetName(name),
										   fcinfo->args[2],
										   PG_ARGISNULL(3) ? NULL : PG_GETARG_NAME(3));
		return release_slot(fcinfo, name, position);
	}
	result = PG_ARGISNULL(2) ? OidFunctionCall2(original, source, name) :
		PG_ARGISNULL(3) ? OidFunctionCall3(original, source, name, PG_GETARG_DATUM(2)) :
		OidFunctionCall4(original, source, name, PG_GETARG_DATUM(2), PG_GETARG_DATUM(3));
	raft_failover_slot_check_local(NameStr(*DatumGetName(name)));
	return result;
}

/* Replaces pg_drop_replication_slot(). */
Datum
raft_sql_drop_slot(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);

	if (!raft_preloaded)
		return original(fcinfo);
	CheckSlotPermissions();
	raft_failover_slot_drop(NameStr(*PG_GETARG_NAME(0)), false);
	PG_RETURN_VOID();
}

/*
 * Returns the LSN up to which an ordinary logical slot has the entries up to a position.  That is
 * the end of the last of their commits, or the slot's own LSN if it has passed them.
 */
static XLogRecPtr
find_lsn(const RaftLocalSlot *slot, XLogRecPtr position)
{
	RaftIndex	index = raft_index_at(position);
	XLogRecPtr	lsn = slot->confirmed;
	RaftMarker	marker = {0};
	XLogReaderState *wal;
	XLogRecPtr	end;

	/* pg_replication_slots shows other values, whose distance from a position counts bytes. */
	if (position != raft_position_of(index) ||
		!raft_await_applied(raft_group_require(), index, raft_deadline_in(raft_wait_timeout_ms)))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("%X/%X is neither an LSN of this server nor a position that it has reached",
						LSN_FORMAT_ARGS(position))));
	XLogFlush(end = raft_wal_end());
	if ((wal = XLogReaderAllocate(wal_segment_size, NULL, &raft_local_wal, NULL)) == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	raft_begin_wal_read(wal, slot->restart);
	while (wal->EndRecPtr < end && marker.last <= index)
	{
		if (raft_marker_read(wal, &marker) == RAFT_WAL_ENTRY_COMMIT)
			lsn = Max(lsn, wal->EndRecPtr);
	}
	XLogReaderFree(wal);
	return lsn;
}

/*
 * Calls the original of a function whose first arguments are an ordinary slot and upto_lsn.  That
 * may be a position from pg_current_wal_lsn(), which the original would take for the end of the
 * WAL.  A consumer that peeks and then advances would lose what has committed in between.
 */
static Datum
call_with_lsn(PGFunction original, FunctionCallInfo fcinfo)
{
	const RaftLocalSlot *slot = raft_local_slot_find(NameStr(*PG_GETARG_NAME(0)));
	NullableDatum limit = fcinfo->args[1];
	Datum		result;

	/* A value such as FFFFFFFF/FFFFFFFF does stand for the end. */
	if (!limit.isnull && !raft_is_server_lsn(PG_GETARG_LSN(1)) && PG_GETARG_LSN(1) < PG_INT64_MAX &&
		slot != NULL && slot->database == MyDatabaseId && !slot->is_invalid &&
		slot->confirmed != InvalidXLogRecPtr && raft_replicates_database())
		fcinfo->args[1].value = LSNGetDatum(find_lsn(slot, PG_GETARG_LSN(1)));
	result = original(fcinfo);
	fcinfo->args[1] = limit;	/* the executor sets a constant argument only once */
	return result;
}

/* Replaces pg_replication_slot_advance(). */
Datum
raft_sql_advance_slot(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);
	const char *name = NameStr(*PG_GETARG_NAME(0));
	const RaftFailoverSlot *failover_slot;
	XLogRecPtr	target;

	CheckSlotPermissions();
	if (!raft_failover_slot_is_meant(name))
		return call_with_lsn(original, fcinfo);
	failover_slot = raft_failover_slot_acquire(name);
	target = raft_current_position();
	target = Min(target, PG_GETARG_LSN(1));
	if (target < failover_slot->confirmed)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot advance replication slot to %X/%X, minimum is %X/%X",
						LSN_FORMAT_ARGS(target), LSN_FORMAT_ARGS(failover_slot->confirmed))));
	if (target > failover_slot->confirmed)
		(void) raft_failover_slot_change(failover_slot, RAFT_FAILOVER_SLOT_ADVANCE, target);
	return release_slot(fcinfo, PG_GETARG_DATUM(0), target);
}

/* --- reading changes --- */

/* A reader whose output is the result of an SQL function. */
typedef struct RowReader
{
	RaftSlotReader reader;
	ReturnSetInfo *result;
	int64		rows_left;		/* we begin no further transaction once this drops to zero */
} RowReader;

static void
write_row(RaftSlotReader *reader, StringInfo data, TransactionId xid, bool is_last)
{
	RowReader  *rows = (RowReader *) reader;
	text	   *copy = cstring_to_text_with_len(data->data, data->len);
	Datum		values[] = {
		LSNGetDatum(reader->position), TransactionIdGetDatum(xid), PointerGetDatum(copy)
	};
	bool		nulls[lengthof(values)] = {false};

	tuplestore_putvalues(rows->result->setResult, rows->result->setDesc, values, nulls);
	pfree(copy);
	rows->rows_left--;
}

/* Decodes as much as the function's arguments ask for. */
static void
read_rows(RaftSlotReader *reader)
{
	RowReader  *rows = (RowReader *) reader;
	ResourceOwner owner = CurrentResourceOwner;
	RaftReadResult result = RAFT_READ_RECORD;

	if (TupleDescAttr(rows->result->setDesc, 2)->atttypid == TEXTOID &&
		reader->context->options.output_type !=OUTPUT_PLUGIN_TEXTUAL_OUTPUT)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("output plugin \"%s\" produces binary output",
						NameStr(reader->failover_slot.plugin)),
				 errhint("Use the function for binary changes.")));
	while (result == RAFT_READ_RECORD && rows->rows_left > 0 && reader->done < reader->until)
		result = raft_reader_next(reader);
	CurrentResourceOwner = owner;	/* decoding uses subtransactions */
	if (result == RAFT_READ_GAP)
		raft_reader_report_gap(reader);
}

/* Converts an array of names and values into the list of DefElem that a plugin takes. */
static List *
parse_options(ArrayType *array)
{
	List	   *options = NIL;
	Datum	   *words;
	int			n;

	deconstruct_array(array, TEXTOID, -1, false, TYPALIGN_INT, &words, NULL, &n);
	if (n % 2 != 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("each option needs a name and a value")));
	for (int i = 0; i < n; i += 2)
		options = lappend(options, makeDefElem(TextDatumGetCString(words[i]),
											   (Node *) makeString(TextDatumGetCString(words[i + 1])), -1));
	return options;
}

/*
 * Advances the failover slot past the changes that we have read.  If the outcome of our proposal is
 * unknown, the client must get the rows all the same.  It may then get them again, but an error could lose
 * them.
 */
static void
consume_changes(const RaftSlotReader *reader)
{
	RaftProposalResult result;

	raft_client_protect_result();
	result = raft_failover_slot_propose(&reader->failover_slot,
										reader->done < reader->until ?
										RAFT_FAILOVER_SLOT_CONSUME : RAFT_FAILOVER_SLOT_ADVANCE,
										raft_position_of(reader->done), RAFT_WAIT_APPLIED);
	if (!raft_outcome_handed_over(result.outcome))
		raft_proposal_check(raft_group_require(), &result);
}

/* Returns a slot's changes.  The arguments are (slot_name, upto_lsn, upto_nchanges, options). */
static Datum
read_changes(FunctionCallInfo fcinfo, bool consumes)
{
	PGFunction	original = raft_builtin_original(fcinfo);
	RowReader	rows = {.reader.write = write_row,.result = (ReturnSetInfo *) fcinfo->resultinfo};

	if (PG_ARGISNULL(0) || PG_ARGISNULL(3))
		return original(fcinfo);	/* the original rejects these nulls */
	CheckSlotPermissions();
	if (!raft_failover_slot_is_meant(NameStr(*PG_GETARG_NAME(0))))
		return call_with_lsn(original, fcinfo);
	InitMaterializedSRF(fcinfo, 0);
	rows.rows_left = PG_ARGISNULL(2) || PG_GETARG_INT32(2) == 0 ? PG_INT64_MAX : PG_GETARG_INT32(2);
	rows.reader.until = PG_ARGISNULL(1) || PG_GETARG_LSN(1) == InvalidXLogRecPtr ? PG_UINT64_MAX :
		raft_index_at(PG_GETARG_LSN(1));
	rows.reader.options = parse_options(PG_GETARG_ARRAYTYPE_P(3));
	rows.reader.failover_slot = *raft_failover_slot_acquire(NameStr(*PG_GETARG_NAME(0)));
	rows.reader.done = rows.reader.failover_slot.reached;
	raft_reader_run(&rows.reader, read_rows);
	if (consumes && rows.reader.done > rows.reader.failover_slot.reached)
		consume_changes(&rows.reader);
	ReplicationSlotRelease();
	return (Datum) 0;
}

/* Replaces pg_logical_slot_get_changes() and pg_logical_slot_get_binary_changes(). */
Datum
raft_sql_get_changes(PG_FUNCTION_ARGS)
{
	return read_changes(fcinfo, true);
}

/* Replaces pg_logical_slot_peek_changes() and pg_logical_slot_peek_binary_changes(). */
Datum
raft_sql_peek_changes(PG_FUNCTION_ARGS)
{
	return read_changes(fcinfo, false);
}
