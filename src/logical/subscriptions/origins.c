/*-------------------------------------------------------------------------
 *
 * origins.c
 *	  Keeps the progress of replication origins in the replicated table raft.origins.
 *
 * A subscription, or a program such as pgcopydb, applies each transaction once because the commit record
 * also advances its origin (RecordTransactionCommit()).  But only one server has that record, and for an
 * orphan no server does.  So the transaction also writes its position to raft.origins, which is in write
 * sets and Raft snapshots.  The server's own origins are only a copy of that table, which the leader brings
 * up to date before they are used.
 *
 * PostgreSQL names a subscription's origins after its OID, which pg_upgrade changes on one node at
 * a time.  So their rows have the subscription's name instead.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/subscriptions/origins.h"

#include "access/heapam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_replication_origin.h"
#include "catalog/pg_subscription.h"
#include "catalog/pg_subscription_rel.h"
#include "logical/subscriptions/subscriptions.h"
#include "miscadmin.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/commit/fence.h"
#include "replication/origin.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/pg_lsn.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

RAFT_SQL_FUNCTION(raft_sql_change_origin);

bool
raft_origins_are_replicated(void)
{
	return !raft_is_worker() && (!raft_writes_are_local() || raft_writes_are_forced_local()) &&
		raft_replicates_database();
}

/* --- the table --- */

/* Columns of raft.origins (raft_origins_table). */
enum
{
	COLUMN_NAME,
	COLUMN_IS_SUBSCRIPTION,
	COLUMN_RELID,
	COLUMN_REMOTE_LSN,
	COLUMN_IS_DROPPED,
	COLUMN_SYSTEM_ID,
	COLUMN_GROUP_ID
};

/*
 * The TID of the row that this process has updated last.  A subscription's worker updates the same row in
 * each transaction, so we try that TID first.
 */
static ItemPointerData last_updated;

/* Returns the contents of a tuple of raft.origins.  The tuple must outlive the result. */
static RaftOriginRow *
deform_origin(Relation relation, HeapTuple tuple)
{
	RaftOriginRow *origin = palloc(sizeof(RaftOriginRow));
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS];

	raft_table_deform(&raft_origins_table, relation, tuple, values, nulls);
	*origin = (RaftOriginRow) {
		TextDatumGetCString(values[COLUMN_NAME]), DatumGetBool(values[COLUMN_IS_SUBSCRIPTION]),
		DatumGetObjectId(values[COLUMN_RELID]), DatumGetLSN(values[COLUMN_REMOTE_LSN]),
		DatumGetBool(values[COLUMN_IS_DROPPED]), DatumGetUInt64(values[COLUMN_SYSTEM_ID]),
		values[COLUMN_GROUP_ID], tuple->t_self
	};
	return origin;
}

/* Returns the row version at last_updated if it is current and has this primary key, or else NULL. */
static HeapTuple
fetch_last_updated(Relation relation, const RaftOriginRow *key)
{
	HeapTuple	tuple = raft_table_fetch(relation, last_updated, GetActiveSnapshot());
	const RaftOriginRow *row = tuple == NULL ? NULL : deform_origin(relation, tuple);

	return row != NULL && strcmp(row->name, key->name) == 0 &&
		row->is_subscription == key->is_subscription && row->table == key->table ? tuple : NULL;
}

/*
 * Returns the rows that match the first n_keys columns of the primary key.  We use the latest MVCC
 * snapshot: SnapshotSelf could miss a row that is being updated, and the transaction's snapshot could be
 * too old.
 */
static List *
search_origins(const RaftOriginRow *key, int n_keys)
{
	Relation	relation = raft_table_open(&raft_origins_table, AccessShareLock);
	List	   *origins = NIL;
	List	   *tuples = NIL;
	HeapTuple	only;
	ScanKeyData keys[3];

	ScanKeyInit(&keys[0], COLUMN_NAME + 1, BTEqualStrategyNumber, F_TEXTEQ,
				CStringGetTextDatum(key->name));
	ScanKeyInit(&keys[1], COLUMN_IS_SUBSCRIPTION + 1, BTEqualStrategyNumber, F_BOOLEQ,
				BoolGetDatum(key->is_subscription));
	ScanKeyInit(&keys[2], COLUMN_RELID + 1, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(key->table));
	PushActiveSnapshot(GetLatestSnapshot());
	if (n_keys < (int) lengthof(keys))
		tuples = raft_catalog_scan(RelationGetRelid(relation), raft_primary_key(relation), keys, n_keys,
								   GetActiveSnapshot());
	else if ((only = fetch_last_updated(relation, key)) != NULL ||
			 (only = raft_table_last_row(relation, keys, n_keys, GetActiveSnapshot())) != NULL)
		tuples = list_make1(only);
	foreach_tuple(tuple, tuples)
		origins = lappend(origins, deform_origin(relation, tuple));
	PopActiveSnapshot();
	table_close(relation, AccessShareLock);
	return origins;
}

RaftOriginRow *
raft_origin_read(const char *name, bool is_subscription, Oid table)
{
	RaftOriginRow *new = palloc(sizeof(RaftOriginRow));
	List	   *stored;

	*new = (RaftOriginRow) {name, is_subscription, table,.system_id = GetSystemIdentifier()};
	stored = search_origins(new, 3);
	return stored != NIL ? linitial(stored) : new;
}

List *
raft_origins_read(const char *subscription)
{
	RaftOriginRow key = {subscription != NULL ? subscription : "",.is_subscription = true};

	return search_origins(&key, subscription != NULL ? 2 : 0);
}

bool
raft_origin_is_inherited(const RaftOriginRow *origin)
{
	return origin->group_id != (Datum) 0 &&
		memcmp(DatumGetPointer(origin->group_id), raft_group_require()->group_id,
			   RAFT_GROUP_ID_BYTES) != 0;
}

void
raft_origin_write(const RaftOriginRow *origin)
{
	Relation	relation = raft_table_open(&raft_origins_table, RowExclusiveLock);
	Datum		values[] = {CStringGetTextDatum(origin->name),
		BoolGetDatum(origin->is_subscription),
		ObjectIdGetDatum(origin->table), LSNGetDatum(origin->position),
	BoolGetDatum(origin->is_dropped), UInt64GetDatum(origin->system_id), origin->group_id};
	bool		nulls[lengthof(values)] = {false};
	RaftNodeRow node;

	PushActiveSnapshot(GetTransactionSnapshot());
	if (origin->group_id == (Datum) 0 && raft_node_row_read(&node))
		values[COLUMN_GROUP_ID] = raft_group_id_datum(node.group_id);
	raft_assert(values[COLUMN_GROUP_ID] != (Datum) 0);
	if (ItemPointerIsValid(&origin->tid))
		last_updated = raft_table_update(relation, origin->tid, values, nulls);
	else
		raft_table_insert(relation, values, nulls);
	PopActiveSnapshot();
	table_close(relation, NoLock);
	CommandCounterIncrement();
}

void
raft_origin_delete(const RaftOriginRow *origin)
{
	Relation	relation = raft_table_open(&raft_origins_table, RowExclusiveLock);
	ItemPointerData tid = origin->tid;

	PushActiveSnapshot(GetTransactionSnapshot());
	if (ItemPointerIsValid(&tid))
		raft_table_delete(relation, &tid);
	PopActiveSnapshot();
	table_close(relation, NoLock);
	CommandCounterIncrement();
}

/* --- from the table to the server --- */

/* Returns the name that the origin of a row has on this server. */
static char *
name_of(const RaftOriginRow *origin, bool missing_ok)
{
	Oid			subscription =
		origin->is_subscription ? get_subscription_oid(origin->name, missing_ok) : 0;

	return !origin->is_subscription ? pstrdup(origin->name) :
		OidIsValid(origin->table) ? psprintf("pg_%u_%u", subscription, origin->table) :
		psprintf("pg_%u", subscription);
}

/* Returns true if this server's origin agrees with a row. */
static bool
is_restored(const RaftOriginRow *origin)
{
	uint16		id = replorigin_by_name(name_of(origin, true), true);

	return origin->is_dropped ? id == 0 : id != 0 && replorigin_get_progress(id, false) == origin->position;
}

void
raft_origin_restore(void *row)
{
	const RaftOriginRow *origin = row;
	char	   *name = name_of(origin, false);
	uint16		id = replorigin_by_name(name, true);

	if (origin->is_dropped)
	{
		if (id != 0)
			replorigin_drop_by_name(name, true, true);
		return;
	}
	PushActiveSnapshot(GetTransactionSnapshot());
	if (id == 0)
		id = replorigin_create(name);
	PopActiveSnapshot();
	if (replorigin_get_progress(id, false) != origin->position)
		(void) DirectFunctionCall2(pg_replication_origin_advance, CStringGetTextDatum(name),
								   LSNGetDatum(origin->position));
}

/*
 * Makes this server's replication origins agree with raft.origins.  A failure here must not stop the leader
 * from accepting writes, so we only warn.  That does no harm, because the origin's next user tries again,
 * and raft_origins_before_commit() stops a session whose origin is behind.
 *
 * Only an error tells us that an origin is in use.  So even a client's session needs a subtransaction here,
 * in the rare case that an origin differs from its row.
 */
void
raft_origins_restore(void)
{
	foreach_ptr(RaftOriginRow, origin, raft_origins_read(NULL))
	{
		ErrorData  *error;

		if (OidIsValid(origin->table) || is_restored(origin))
			continue;
		raft_allow_subtransactions();
		error = raft_call_in_subtransaction(raft_origin_restore, origin);
		if (error != NULL && error->sqlerrcode == ERRCODE_QUERY_CANCELED)
			ReThrowError(error);
		if (error != NULL && error->sqlerrcode != ERRCODE_OBJECT_IN_USE)
			ereport(WARNING,
					(errmsg("could not restore the replication progress of \"%s\": %s",
							origin->name, error->message)));
	}
}

void
raft_origins_before_call(Oid function)
{
	RaftGroup  *group;

	if (function != F_PG_REPLICATION_ORIGIN_SESSION_SETUP &&
		function != F_PG_REPLICATION_ORIGIN_OID && function != F_PG_REPLICATION_ORIGIN_PROGRESS)
		return;
	if (IsInParallelMode() || !raft_is_replicating_session() || !raft_replicates_database() ||
		(group = raft_my_group()) == NULL || raft_group_role(group) != RAFT_LEADER)
		return;
	raft_fence_await(group);
	raft_origins_restore();
}

/* --- from the server to the table --- */

/*
 * Returns the OID of the subscription that an origin's name refers to, or InvalidOid.  This is the inverse
 * of ReplicationOriginNameForLogicalRep().  Users cannot choose such names.
 */
Oid
raft_origin_subscription(const char *name, Oid *table)
{
	Oid			subscription;

	*table = InvalidOid;
	return sscanf(name, "pg_%u_%u", &subscription, table) > 0 ? subscription : InvalidOid;
}

List *
raft_origin_names(void)
{
	List	   *names = NIL;

	foreach_tuple(tuple, raft_catalog_all(ReplicationOriginRelationId, NULL))
	{
		Datum		name = raft_catalog_value(ReplicationOriginRelationId, tuple,
											  Anum_pg_replication_origin_roname);

		names = lappend(names, TextDatumGetCString(name));
	}
	return names;
}

/*
 * Returns the row for this server's origin "name", as raft_origin_read() does.  Returns NULL if the origin
 * needs no row: its subscription is not one of this database, or its table is not catching up.  Our lock
 * prevents the subscription from being renamed before the caller has committed.
 */
static RaftOriginRow *
row_of(const char *name)
{
	Oid			table;
	Oid			oid = raft_origin_subscription(name, &table);
	Form_pg_subscription subscription;

	if (!OidIsValid(oid))
		return raft_origin_read(name, false, InvalidOid);
	table_close(raft_table_open(&raft_origins_table, RowExclusiveLock), NoLock);
	subscription = raft_subscription_find(oid);
	if (subscription == NULL || subscription->subdbid != MyDatabaseId ||
		(OidIsValid(table) && raft_subscription_state(oid, table) != SUBREL_STATE_FINISHEDCOPY))
		return NULL;
	return raft_origin_read(NameStr(subscription->subname), true, table);
}

/*
 * Stores the progress of this server's origins in raft.origins when a database is adopted.  We adopt only
 * the origins of subscriptions.  Nothing says to which database a user's origin belongs, so it gets its row
 * when it is next used.
 */
void
raft_origins_adopt(void)
{
	table_close(raft_table_open(&raft_origins_table, ExclusiveLock), NoLock);
	foreach_ptr(char, name, raft_origin_names())
	{
		RaftOriginRow *origin = row_of(name);

		if (origin == NULL || !origin->is_subscription)
			continue;
		origin->position = replorigin_get_progress(replorigin_by_name(name, false), false);
		raft_origin_write(origin);
	}
}

void
raft_origins_before_commit(void)
{
	char	   *name;
	RaftOriginRow *origin;
	XLogRecPtr	progress;

	if (!raft_origins_are_replicated() || !replorigin_by_oid(raft_session_origin, true, &name))
		return;
	CommandCounterIncrement();	/* to see the new state of a table */
	if ((origin = row_of(name)) == NULL)
		return;
	progress = replorigin_get_progress(raft_session_origin, false);
	if (progress < origin->position)
		ereport(FATAL,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("replication origin \"%s\" has advanced without this session", name),
				 errdetail("The Raft group may have applied this transaction already."),
				 errhint("Connect again, and read the progress of the origin.")));

	/* The transaction that copies a table sets no LSN, but has advanced the origin beforehand. */
	progress = Max(progress, raft_session_origin_lsn);
	if (progress == origin->position)
		return;
	origin->position = progress;
	origin->is_dropped = false;
	raft_origin_write(origin);
}

/*
 * Replaces pg_replication_origin_create(), pg_replication_origin_advance() and
 * pg_replication_origin_drop(): calls the original, and stores what it has done.  A dropped origin
 * keeps its row, from which former leaders learn to drop theirs.
 */
Datum
raft_sql_change_origin(PG_FUNCTION_ARGS)
{
	PGFunction	original = raft_builtin_original(fcinfo);
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	RaftOriginRow *origin;
	Datum		result;

	raft_subscription_check_database(raft_origin_subscription(name, &(Oid) {0}));
	if (!raft_origins_are_replicated())
		return original(fcinfo);
	if (!raft_writes_are_local())
		raft_fence_await(raft_group_require());
	result = original(fcinfo);
	if ((origin = row_of(name)) != NULL)
	{
		origin->position = PG_NARGS() > 1 ? PG_GETARG_LSN(1) : InvalidXLogRecPtr;
		origin->is_dropped = !origin->is_subscription && replorigin_by_name(name, true) == 0;
		raft_origin_write(origin);
	}
	return result;
}
