/*-------------------------------------------------------------------------
 *
 * applied.c
 *	  The table raft.applied, and three more tables that say how far this node has executed the
 *	  log.
 *
 * raft.applied has one row.  The applier updates it in the same transaction that contains the
 * effects of the entries, which is why each entry takes effect exactly once.  We update the row
 * directly, at a quarter of the cost of an UPDATE through SPI, and find it by its TID, so the table
 * needs no index. Sessions do not update the row when they commit: see
 * replication/order/applied_index.c.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "port/pg_bitutils.h"
#include "server/tables/applied.h"
#include "server/tables/committed_xids.h"
#include "server/tables/table.h"
#include "storage/bufmgr.h"
#include "utils/builtins.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

/* Columns of raft.applied (raft_applied_table). */
enum
{
	APPLIED_INDEX,
	APPLIED_FAILURES,
	APPLIED_FUNCTION,
	APPLIED_TERM,
	APPLIED_CLOCK,
	APPLIED_AHEAD,
	APPLIED_NEXT_XID,
	APPLIED_XID_EPOCHS,
	APPLIED_OLDEST_CHUNK,
	APPLIED_XID_HORIZON,
	APPLIED_XIDS_COMPLETE,
	APPLIED_RECENT_XIDS,
	APPLIED_ROLES_INDEX,
	APPLIED_XMIN_VALID_FROM
};

/*
 * The last known TID of raft.applied's row, and the OID that the table had then.  With them, the
 * row can be fetched without scanning the table.
 */
static ItemPointerData applied_tid;
static Oid	applied_tid_relation = InvalidOid;

/*
 * Returns a copy of raft.applied's row at its cached TID.  Returns NULL if no TID is cached for
 * this relation, or if the snapshot sees no row there.
 */
static HeapTuple
fetch_applied(Relation relation, Snapshot snapshot)
{
	if (applied_tid_relation != RelationGetRelid(relation))
		return NULL;
	return raft_table_fetch(relation, applied_tid, snapshot);
}

/*
 * Returns a copy of raft.applied's row as the snapshot sees it.  Tries the cached TID first, and
 * then scans the table.  Raises an ERROR if there is no row.
 */
static HeapTuple
get_applied(Relation relation, Snapshot snapshot)
{
	HeapTuple	tuple = fetch_applied(relation, snapshot);

	if (tuple == NULL && (tuple = raft_only_row(relation, snapshot)) == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("table \"%s.applied\" has no row", RAFT_SCHEMA)));
	return tuple;
}

/* Returns a bigint column that ALTER EXTENSION UPDATE adds, with 0 for null. */
static uint64
added_number(const Datum *values, const bool *nulls, int column)
{
	return nulls[column] ? 0 : DatumGetUInt64(values[column]);
}

void
raft_applied_read_as_of(RaftApplied *applied, Snapshot snapshot)
{
	Relation	relation = raft_table_open(&raft_applied_table, AccessShareLock);
	HeapTuple	tuple = get_applied(relation, snapshot);
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS];

	raft_table_deform(&raft_applied_table, relation, tuple, values, nulls);
	applied->index = (RaftIndex) DatumGetInt64(values[APPLIED_INDEX]);
	applied->failures = (uint64) DatumGetInt64(values[APPLIED_FAILURES]);
	applied->function = nulls[APPLIED_FUNCTION] ? NULL :
		TextDatumGetCString(values[APPLIED_FUNCTION]);
	applied->term = (RaftTerm) DatumGetInt64(values[APPLIED_TERM]);
	applied->clock = (uint64) DatumGetInt64(values[APPLIED_CLOCK]);
	applied->ahead = (uint64) DatumGetInt64(values[APPLIED_AHEAD]);
	applied->next_xid = DatumGetUInt64(values[APPLIED_NEXT_XID]);
	applied->xid_epochs = DatumGetUInt64(values[APPLIED_XID_EPOCHS]);
	applied->oldest_chunk = DatumGetUInt64(values[APPLIED_OLDEST_CHUNK]);
	applied->xid_horizon = added_number(values, nulls, APPLIED_XID_HORIZON);
	applied->xids_complete = added_number(values, nulls, APPLIED_XIDS_COMPLETE);
	applied->recent_xids = (const bytea *) DatumGetPointer(values[APPLIED_RECENT_XIDS]);
	applied->roles_index = added_number(values, nulls, APPLIED_ROLES_INDEX);
	applied->xmin_valid_from = added_number(values, nulls, APPLIED_XMIN_VALID_FROM);
	applied->seen = NULL;
	table_close(relation, AccessShareLock);
}

void
raft_applied_read(RaftApplied *applied)
{
	Snapshot	snapshot =
		RegisterSnapshot(IsInParallelMode() ? GetActiveSnapshot() : GetTransactionSnapshot());

	raft_applied_read_as_of(applied, snapshot);
	UnregisterSnapshot(snapshot);
}

RaftIndex
raft_applied_last(const RaftApplied *applied)
{
	return applied->index + (applied->ahead == 0 ? 0 : pg_leftmost_one_pos64(applied->ahead) + 1);
}

/* Raises an ERROR unless the index stored in raft.applied is the one that the caller expects. */
static void
check_before(RaftIndex stored, RaftIndex before)
{
	if (stored != before)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("table \"%s.applied\" contains index %llu instead of %llu", RAFT_SCHEMA,
						(unsigned long long) stored, (unsigned long long) before),
				 errdetail("The table was modified outside raft_pg.")));
}

/* Changes the columns of the old row of raft.applied by what entries have said of their ids. */
static void
store_seen_xids(const RaftSeenXids *seen, Datum *values, bool *nulls)
{
	uint64		next = DatumGetUInt64(values[APPLIED_NEXT_XID]);
	uint64		horizon = Max(added_number(values, nulls, APPLIED_XID_HORIZON), seen->horizon);
	uint64		complete = added_number(values, nulls, APPLIED_XIDS_COMPLETE);
	const bytea *recent = (const bytea *) DatumGetPointer(values[APPLIED_RECENT_XIDS]);

	/*
	 * As long as nobody asks for an id in this database, one that we are asked about is probably
	 * another database's.  So we claim no completeness until then.
	 */
	if (complete == 0 && seen->first_shown != 0)
		complete = Max(seen->first_shown, next);
	complete = complete == 0 || seen->has_gap ? 0 : Max(complete, seen->unnamed_below);
	if (seen->committed.len > 0)
		recent = raft_committed_xids_add(recent, &seen->committed);
	values[APPLIED_NEXT_XID] = UInt64GetDatum(Max(next, seen->own_next));
	values[APPLIED_XID_HORIZON] = UInt64GetDatum(horizon);
	values[APPLIED_XIDS_COMPLETE] = UInt64GetDatum(complete);
	values[APPLIED_RECENT_XIDS] = PointerGetDatum(recent);
	nulls[APPLIED_XID_HORIZON] = nulls[APPLIED_XIDS_COMPLETE] = false;
	nulls[APPLIED_RECENT_XIDS] = recent == NULL;
}

/* Returns the new raft.applied.xmin_valid_from.  "values" is the rest of the new row. */
static uint64
xmin_valid_from(const RaftApplied *applied, const Datum *values, const bool *nulls)
{
	uint64		id = U64FromFullTransactionId(GetTopFullTransactionId()) +
		(DatumGetUInt64(values[APPLIED_XID_EPOCHS]) << 32);
	bool		has_all_rows = applied->seen != NULL && applied->seen->has_all_rows;
	uint64		recent = applied->seen == NULL || has_all_rows ? 0 : applied->seen->horizon;

	/* This transaction's rows get a lower xmin than they had on the leader. */
	if (raft_xid_is_behind(id, added_number(values, nulls, APPLIED_XID_HORIZON)) ||
		(recent != 0 && raft_xid_precedes(id + RAFT_XID_FOLLOW_DISTANCE, recent)))
		return DatumGetUInt64(values[APPLIED_NEXT_XID]);
	if (has_all_rows)
		return 0;
	return Max(applied->xmin_valid_from, added_number(values, nulls, APPLIED_XMIN_VALID_FROM));
}

void
raft_applied_store(RaftIndex before, const RaftApplied *applied)
{
	Relation	relation = raft_table_open(&raft_applied_table, RowExclusiveLock);

	/*
	 * keep the snapshot registered during the update, which needs one if there are toasted values
	 */
	Snapshot	snapshot = RegisterSnapshot(GetTransactionSnapshot());
	HeapTuple	old = get_applied(relation, snapshot);
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS];

	raft_table_deform(&raft_applied_table, relation, old, values, nulls);
	check_before((RaftIndex) DatumGetInt64(values[APPLIED_INDEX]), before);
	store_seen_xids(applied->seen != NULL ? applied->seen :
					&(RaftSeenXids) {.has_gap = applied->index != before}, values, nulls);

	values[APPLIED_INDEX] = Int64GetDatum((int64) applied->index);
	values[APPLIED_TERM] = Int64GetDatum((int64) applied->term);
	values[APPLIED_CLOCK] = Int64GetDatum((int64) applied->clock);
	values[APPLIED_AHEAD] = Int64GetDatum((int64) applied->ahead);
	values[APPLIED_FAILURES] = Int64GetDatum((int64) applied->failures);
	values[APPLIED_OLDEST_CHUNK] = UInt64GetDatum(applied->oldest_chunk);
	if (applied->next_xid > DatumGetUInt64(values[APPLIED_NEXT_XID]))
		values[APPLIED_NEXT_XID] = UInt64GetDatum(applied->next_xid);
	if (applied->xid_epochs > DatumGetUInt64(values[APPLIED_XID_EPOCHS]))
		values[APPLIED_XID_EPOCHS] = UInt64GetDatum(applied->xid_epochs);
	values[APPLIED_XMIN_VALID_FROM] = UInt64GetDatum(xmin_valid_from(applied, values, nulls));
	nulls[APPLIED_XMIN_VALID_FROM] = false;
	values[APPLIED_ROLES_INDEX] = UInt64GetDatum(applied->roles_index);
	nulls[APPLIED_ROLES_INDEX] = false;
	nulls[APPLIED_FUNCTION] = applied->function == NULL;
	if (applied->function != NULL)
		values[APPLIED_FUNCTION] = CStringGetTextDatum(applied->function);
	applied_tid = raft_table_update(relation, old->t_self, values, nulls);
	applied_tid_relation = RelationGetRelid(relation);

	heap_freetuple(old);
	UnregisterSnapshot(snapshot);
	table_close(relation, NoLock);
}

/* --- raft.configuration: the newest configuration that this node has applied --- */

/*
 * raft.configuration holds the newest applied configuration.  The log has it too, but compaction
 * may drop that entry.  A Raft snapshot needs the configuration that is active at the applied
 * index, and can always find it in this table.
 */

/* Columns of raft.configuration (raft_configuration_table). */
enum
{
	CONFIGURATION_INDEX,
	CONFIGURATION_PAYLOAD,
	CONFIGURATION_COLUMNS
};

bool
raft_configuration_read(RaftConfiguration *configuration)
{
	Datum		values[CONFIGURATION_COLUMNS];
	bytea	   *payload;

	if (!raft_table_read_row(&raft_configuration_table, values))
		return false;
	payload = DatumGetByteaPP(values[CONFIGURATION_PAYLOAD]);
	configuration->index = (RaftIndex) DatumGetInt64(values[CONFIGURATION_INDEX]);
	configuration->data = (const uint8 *) VARDATA_ANY(payload);
	configuration->size = VARSIZE_ANY_EXHDR(payload);
	return true;
}

void
raft_configuration_store(const RaftConfiguration *configuration)
{
	Datum		values[CONFIGURATION_COLUMNS];

	values[CONFIGURATION_INDEX] = Int64GetDatum((int64) configuration->index);
	values[CONFIGURATION_PAYLOAD] =
		PointerGetDatum(cstring_to_text_with_len((const char *) configuration->data,
												 configuration->size));
	raft_table_replace_row(&raft_configuration_table, values);
}

/* --- raft.defined: the last entry that contained DDL --- */

/*
 * Returns the index of the last applied entry that contained DDL, or 0.  A Raft snapshot from
 * another major version of PostgreSQL brings only rows, not definitions.  So the installing node
 * and the source must have the same index here; otherwise they have not applied the same DDL.
 */

RaftIndex
raft_defined_read(void)
{
	Datum		value;

	return raft_table_read_row(&raft_defined_table, &value) ? (RaftIndex) DatumGetInt64(value) : 0;
}

RaftIndex
raft_defined_latest(void)
{
	Relation	relation = raft_table_open(&raft_defined_table, AccessShareLock);
	HeapTuple	row = raft_only_row(relation, SnapshotSelf);
	Datum		value = Int64GetDatum(0);
	bool		isnull;

	if (row != NULL)
		raft_table_deform(&raft_defined_table, relation, row, &value, &isnull);
	table_close(relation, AccessShareLock);
	return (RaftIndex) DatumGetInt64(value);
}

void
raft_defined_store(RaftIndex index)
{
	Datum		value = Int64GetDatum((int64) index);

	raft_table_replace_row(&raft_defined_table, &value);
}

/* --- raft.installed: the last Raft snapshot that was installed here --- */

/*
 * The row of raft.installed is written in the transaction that installs a Raft snapshot.  If the
 * log ends before the snapshot's index, it must then be reset to continue after that index.  Should
 * the server crash between the two steps, the row tells the next start of the node what is left to
 * do.
 */

/* Columns of raft.installed (raft_installed_table). */
enum
{
	INSTALLED_INDEX,
	INSTALLED_TERM,
	INSTALLED_CLOCK,
	INSTALLED_CONFIG_INDEX,
	INSTALLED_CONFIG,
	INSTALLED_SOURCE_TERM,
	INSTALLED_SOURCE,
	INSTALLED_AT,
	INSTALLED_COLUMNS
};

bool
raft_installed_read(RaftInstalled *installed)
{
	Datum		values[INSTALLED_COLUMNS];
	bytea	   *config;

	if (!raft_table_read_row(&raft_installed_table, values))
		return false;
	config = DatumGetByteaPP(values[INSTALLED_CONFIG]);
	installed->index = (RaftIndex) DatumGetInt64(values[INSTALLED_INDEX]);
	installed->term = (RaftTerm) DatumGetInt64(values[INSTALLED_TERM]);
	installed->clock = (uint64) DatumGetInt64(values[INSTALLED_CLOCK]);
	installed->configuration.index = (RaftIndex) DatumGetInt64(values[INSTALLED_CONFIG_INDEX]);
	installed->configuration.data = (const uint8 *) VARDATA_ANY(config);
	installed->configuration.size = VARSIZE_ANY_EXHDR(config);
	installed->source_term = (RaftTerm) DatumGetInt64(values[INSTALLED_SOURCE_TERM]);
	installed->source = TextDatumGetCString(values[INSTALLED_SOURCE]);
	return true;
}

void
raft_installed_store(const RaftInstalled *installed)
{
	const RaftConfiguration *configuration = &installed->configuration;
	Datum		values[INSTALLED_COLUMNS];

	values[INSTALLED_INDEX] = Int64GetDatum((int64) installed->index);
	values[INSTALLED_TERM] = Int64GetDatum((int64) installed->term);
	values[INSTALLED_CLOCK] = Int64GetDatum((int64) installed->clock);
	values[INSTALLED_CONFIG_INDEX] = Int64GetDatum((int64) configuration->index);
	values[INSTALLED_CONFIG] =
		PointerGetDatum(cstring_to_text_with_len((const char *) configuration->data,
												 configuration->size));
	values[INSTALLED_SOURCE_TERM] = Int64GetDatum((int64) installed->source_term);
	values[INSTALLED_SOURCE] = CStringGetTextDatum(installed->source);
	values[INSTALLED_AT] = TimestampTzGetDatum(GetCurrentTimestamp());
	raft_table_replace_row(&raft_installed_table, values);
}
