/*-------------------------------------------------------------------------
 *
 * node.c
 *	  The row of raft.node: the identity that raft_start() or raft_join() gave this database.
 *
 * Users who may call the extension's functions can access the row through them,
 * without any privilege on the table.
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/node.h"

#include "access/heapam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "catalog/pg_type.h"
#include "server/tables/table.h"
#include "util/relcache_callbacks.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/uuid.h"

/* Columns of raft.node (raft_node_table). */
enum
{
	NODE_NAME,
	NODE_ID,
	NODE_GROUP,
	NODE_BOOTSTRAP,
	NODE_MEMBERS,
	NODE_CREATED_AT,
	NODE_LOG_ID,
	NODE_REMOVED_AT,
	NODE_FORMER_GROUP,
	NODE_WITNESS,
	NODE_KEPT_INDEX,
	NODE_OVERWRITE,
	NODE_ADOPTION
};

/* The values of the column raft.node.adoption, indexed by RaftAdoptionStage. */
static const char *const stage_names[] = {"done", "preparing", "finishing"};

void
raft_node_row_lock(void)
{
	table_close(raft_table_open(&raft_node_table, ShareRowExclusiveLock), NoLock);
}

static RaftAdoptionStage
stage_by_name(const char *name)
{
	for (int i = 0; i < (int) lengthof(stage_names); i++)
	{
		if (strcmp(name, stage_names[i]) == 0)
			return (RaftAdoptionStage) i;
	}
	elog(ERROR, "unrecognized stage of adoption: \"%s\"", name);
}

static void
fill_row(Relation relation, HeapTuple tuple, RaftNodeRow *row)
{
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS];

	raft_table_deform(&raft_node_table, relation, tuple, values, nulls);
	row->node = TextDatumGetCString(values[NODE_NAME]);
	row->node_id = (RaftNodeId) DatumGetInt32(values[NODE_ID]);
	memcpy(row->group_id, DatumGetUUIDP(values[NODE_GROUP])->data, RAFT_GROUP_ID_BYTES);
	row->bootstrap = DatumGetByteaPCopy(values[NODE_BOOTSTRAP]);
	row->log_id = nulls[NODE_LOG_ID] ? 0 : (uint64) DatumGetInt64(values[NODE_LOG_ID]);
	if (nulls[NODE_FORMER_GROUP])
		memset(row->former_group, 0, RAFT_GROUP_ID_BYTES);
	else
		memcpy(row->former_group, DatumGetUUIDP(values[NODE_FORMER_GROUP])->data,
			   RAFT_GROUP_ID_BYTES);
	row->is_witness = DatumGetBool(values[NODE_WITNESS]);
	row->kept_index = nulls[NODE_KEPT_INDEX] ? 0 :
		(RaftIndex) DatumGetInt64(values[NODE_KEPT_INDEX]);
	row->overwrite = DatumGetBool(values[NODE_OVERWRITE]);
	row->adoption = stage_by_name(TextDatumGetCString(values[NODE_ADOPTION]));
	row->removed_at = nulls[NODE_REMOVED_AT] ? 0 : DatumGetTimestampTz(values[NODE_REMOVED_AT]);
}

/*
 * Reads the row of raft.node by a new MVCC snapshot, since the caller may have waited for a lock.
 */
bool
raft_node_row_read(RaftNodeRow *row)
{
	Relation	relation = raft_table_open(&raft_node_table, AccessShareLock);
	Snapshot	snapshot = RegisterSnapshot(raft_latest_snapshot());
	HeapTuple	tuple = raft_only_row(relation, snapshot);

	if (tuple != NULL)
		fill_row(relation, tuple, row);
	UnregisterSnapshot(snapshot);
	table_close(relation, AccessShareLock);
	return tuple != NULL;
}

/*
 * Each writing statement calls raft_replicates_database(), so we cache its answer and the stage of
 * adoption.  cached_table is the OID of raft.node, or InvalidOid once that table has been
 * invalidated.
 */
static Oid	cached_table = InvalidOid;
static bool cached_answer;
static RaftAdoptionStage cached_stage;

/*
 * The fact that raft.node does not exist is cached too.  "invalidations" counts relcache
 * invalidations, and absent_at is that count when the table was found missing.  The finding holds
 * while the two are equal, since creating any relation causes an invalidation.
 */
static uint64 invalidations = 1;
static uint64 absent_at = 0;

/* Relcache callback: counts the invalidation, and resets the cache if it concerns raft.node. */
static void
invalidate_cache(Datum arg, Oid relation)
{
	invalidations++;
	if (relation == cached_table || !OidIsValid(relation))
		cached_table = InvalidOid;
}

/*
 * Returns the value of a NOT NULL column (numbered from 0) in raft.node's row.  Raises an ERROR if
 * this column does not have the expected type; the table's other columns are not checked.
 */
static Datum
get_column(Relation relation, HeapTuple tuple, int column, Oid type)
{
	TupleDesc	descriptor = RelationGetDescr(relation);
	bool		isnull;

	/* if the column is not as expected, let raft_table_open() raise the error that explains it */
	if (column >= descriptor->natts || TupleDescAttr(descriptor, column)->atttypid != type ||
		!TupleDescAttr(descriptor, column)->attnotnull)
		table_close(raft_table_open(&raft_node_table, AccessShareLock), AccessShareLock);
	return heap_getattr(tuple, column + 1, descriptor, &isnull);
}

/*
 * Sets cached_answer (whether the database is replicated) and cached_stage from the row of
 * raft.node.  Only the two columns read here have to be as this library expects, so that ALTER
 * EXTENSION UPDATE can still run when other columns differ.
 */
static void
fill_cache(Relation relation, Snapshot snapshot)
{
	HeapTuple	tuple = raft_only_row(relation, snapshot);

	cached_answer = tuple != NULL &&
		!DatumGetBool(get_column(relation, tuple, NODE_WITNESS, BOOLOID));
	cached_stage = !cached_answer ? RAFT_ADOPTION_NONE :
		stage_by_name(TextDatumGetCString(get_column(relation, tuple, NODE_ADOPTION, TEXTOID)));
}

/*
 * Returns true if this database is replicated.  Reads by the catalog snapshot, because taking the
 * transaction's first snapshot here would decide what the caller's transaction sees.
 */
bool
raft_replicates_database(void)
{
	static bool registered = false;
	uint64		seen = invalidations;	/* the lookup below may process more invalidations */
	Oid			table;
	Relation	relation;
	Snapshot	snapshot;

	/*
	 * While the extension's script runs, raft.node may be half altered, so do not read it.  This
	 * function is called again when the script's transaction commits.
	 */
	if (creating_extension && CurrentExtensionObject == get_extension_oid(RAFT_EXTENSION, true))
		return false;
	if (OidIsValid(cached_table) || absent_at == seen)
		return OidIsValid(cached_table) && cached_answer;
	if (!registered)
		raft_register_relcache_callback(invalidate_cache);
	registered = true;
	table = get_relname_relid(raft_node_table.name, get_namespace_oid(RAFT_SCHEMA, true));

	/*
	 * Cache that raft.node does not exist, except in a background worker, which may be in the
	 * middle of replacing the catalogs.
	 */
	if (!OidIsValid(table) && !raft_is_worker())
		absent_at = seen;
	if (!OidIsValid(table) || IsBinaryUpgrade ||
		!OidIsValid(get_extension_oid(RAFT_EXTENSION, true)))
		return false;

	relation = table_open(table, AccessShareLock);
	InvalidateCatalogSnapshot();
	snapshot = RegisterSnapshot(GetCatalogSnapshot(table));
	fill_cache(relation, snapshot);
	cached_table = table;
	UnregisterSnapshot(snapshot);
	table_close(relation, AccessShareLock);
	return cached_answer;
}

RaftAdoptionStage
raft_adoption_stage(void)
{
	return raft_replicates_database() ? cached_stage : RAFT_ADOPTION_NONE;
}

void
raft_node_row_insert(const RaftNodeRow *row, Datum members)
{
	Relation	relation = raft_table_open(&raft_node_table, RowExclusiveLock);
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS] = {false};
	pg_uuid_t	group_id;

	memcpy(group_id.data, row->group_id, UUID_LEN);
	values[NODE_NAME] = CStringGetTextDatum(row->node);
	values[NODE_ID] = Int32GetDatum((int32) row->node_id);
	values[NODE_GROUP] = UUIDPGetDatum(&group_id);
	values[NODE_BOOTSTRAP] = PointerGetDatum(row->bootstrap);
	values[NODE_MEMBERS] = members;
	values[NODE_CREATED_AT] = TimestampTzGetDatum(GetCurrentTransactionStartTimestamp());
	values[NODE_LOG_ID] = Int64GetDatum((int64) row->log_id);
	nulls[NODE_LOG_ID] = row->log_id == 0;
	nulls[NODE_REMOVED_AT] = true;
	nulls[NODE_FORMER_GROUP] = true;
	values[NODE_WITNESS] = BoolGetDatum(row->is_witness);
	nulls[NODE_KEPT_INDEX] = true;
	values[NODE_OVERWRITE] = BoolGetDatum(row->overwrite);
	values[NODE_ADOPTION] = CStringGetTextDatum(stage_names[row->adoption]);
	raft_table_insert(relation, values, nulls);
	CacheInvalidateRelcache(relation);
	CommandCounterIncrement();	/* make the new row visible */
	table_close(relation, NoLock);
}

/*
 * Changes one column in the row of raft.node, if there is a row, and sends a relcache invalidation,
 * so that all processes discard what they have cached of the row.
 */
static void
set_column(int column, Datum value, bool isnull)
{
	Relation	relation = raft_table_open(&raft_node_table, RowExclusiveLock);
	Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
	HeapTuple	tuple = raft_only_row(relation, snapshot);
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS];

	if (tuple != NULL)
	{
		raft_table_deform(&raft_node_table, relation, tuple, values, nulls);
		values[column] = value;
		nulls[column] = isnull;
		(void) raft_table_update(relation, tuple->t_self, values, nulls);
	}
	UnregisterSnapshot(snapshot);
	CacheInvalidateRelcache(relation);
	CommandCounterIncrement();
	table_close(relation, NoLock);
}

void
raft_node_row_delete(void)
{
	Relation	relation = raft_table_open(&raft_node_table, RowExclusiveLock);
	Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
	HeapTuple	tuple = raft_only_row(relation, snapshot);

	if (tuple != NULL)
		raft_table_delete(relation, &tuple->t_self);
	UnregisterSnapshot(snapshot);
	CommandCounterIncrement();
	table_close(relation, NoLock);
}

void
raft_node_row_set_adoption(RaftAdoptionStage stage)
{
	set_column(NODE_ADOPTION, CStringGetTextDatum(stage_names[stage]), false);
}

void
raft_node_row_set_removed(void)
{
	set_column(NODE_REMOVED_AT, TimestampTzGetDatum(GetCurrentTimestamp()), false);
}

void
raft_node_row_clear_log_id(void)
{
	set_column(NODE_LOG_ID, (Datum) 0, true);
}

void
raft_node_row_leave_group(const RaftNodeRow *row, const uint8 *group_id, Datum members)
{
	pg_uuid_t  *former = palloc(sizeof(pg_uuid_t));
	pg_uuid_t  *group = palloc(sizeof(pg_uuid_t));

	memcpy(former->data, row->former_group, UUID_LEN);
	memcpy(group->data, group_id, UUID_LEN);
	set_column(NODE_FORMER_GROUP, UUIDPGetDatum(former), false);
	set_column(NODE_GROUP, UUIDPGetDatum(group), false);
	set_column(NODE_BOOTSTRAP, PointerGetDatum(row->bootstrap), false);
	set_column(NODE_MEMBERS, members, false);
	set_column(NODE_KEPT_INDEX, Int64GetDatum((int64) row->kept_index), row->kept_index == 0);
}

/* --- raft.confirmations: what raft_confirm_identity() has allowed --- */

/*
 * Each start of the node draws a random number, its incarnation.  A row of raft.confirmations
 * contains the incarnation of the last start before the call.  The next start makes use of the row,
 * and draws a new incarnation.  So each row works only once, and not for a copy of the node's files
 * that has been started since.
 */

/* Columns of raft.confirmations (raft_confirmations_table). */
enum
{
	CONFIRMATION_INCARNATION,
	CONFIRMATION_AT,
	CONFIRMATION_BY,
	CONFIRMATION_COLUMNS
};

void
raft_confirmations_add(uint64 incarnation)
{
	Relation	relation = raft_table_open(&raft_confirmations_table, RowExclusiveLock);
	NameData	user;
	Datum		values[CONFIRMATION_COLUMNS];
	bool		nulls[CONFIRMATION_COLUMNS] = {false};

	namestrcpy(&user, GetUserNameFromId(GetUserId(), false));
	values[CONFIRMATION_INCARNATION] = Int64GetDatum((int64) incarnation);
	values[CONFIRMATION_AT] = TimestampTzGetDatum(GetCurrentTimestamp());
	values[CONFIRMATION_BY] = NameGetDatum(&user);

	raft_table_insert(relation, values, nulls);
	table_close(relation, NoLock);
}

bool
raft_confirmations_contain(uint64 incarnation)
{
	return raft_table_contains(&raft_confirmations_table, CONFIRMATION_INCARNATION,
							   (int64) incarnation);
}
