/*-------------------------------------------------------------------------
 *
 * requests.c
 *	  The table raft.requests: results of commands and transactions that have a request id.
 *
 * The table belongs to the replicated state, so all nodes must find the same results in it.
 * Therefore a result expires by the clock that the log's entries carry, not by the server's.  When
 * an expired row is actually deleted does not matter.
 *
 * The table is written in the order of the log: by the applier, and by sessions that commit a
 * transaction.  Those of one commit group may insert their rows at the same time, since their ids differ,
 * but two processes never delete at once.  Such a transaction may be SERIALIZABLE and must not
 * fail any more, so the table is read with SnapshotSelf, for which PostgreSQL checks no conflicts.
 *
 * That an id has no row proves nothing once the row could have expired.  A UUID of version 7 says
 * when it was made, so we refuse an old one.  Any other id that has expired looks like a new one.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_index.h"
#include "raft/wire/request.h"
#include "server/tables/failures.h"
#include "server/tables/old_rows.h"
#include "server/tables/requests.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

/* Columns of raft.requests (raft_requests_table). */
enum
{
	REQUEST_ID,
	REQUEST_INDEX,
	REQUEST_SQLSTATE,
	REQUEST_MESSAGE,
	REQUEST_KEPT_UNTIL,
	REQUEST_COLUMNS
};

/*
 * Maximum number of expired rows deleted for each new row of raft.requests.  It exceeds 1 so that
 * the table shrinks again after a burst of requests.
 */
#define MAX_DELETED		4

static RaftOldRows old_rows = {
	.table = &raft_requests_table,.key = REQUEST_KEPT_UNTIL,.age = REQUEST_KEPT_UNTIL
};

/*
 * The start of 2026, in milliseconds since 1970.  No request of raft_pg is older, whereas a hash
 * that is cast to uuid can look like a UUID of version 7 from any time.
 */
#define FIRST_ID_MS		INT64CONST(1767225600000)

/*
 * Stores in *age how many microseconds ago the id was made, by this server's clock.  Returns false
 * if the id does not tell.  A client's clock may be ahead, but hardly by more than a time zone.
 */
static bool
get_age(const pg_uuid_t *id, int64 *age)
{
	int64		made = 0;

	for (int i = 0; i < 6; i++)
		made = made << 8 | id->data[i];
	*age = GetCurrentTimestamp() - time_t_to_timestamptz(0) - made * 1000;
	return id->data[6] >> 4 == 7 && id->data[8] >> 6 == 2 && made >= FIRST_ID_MS &&
		*age > -2 * USECS_PER_DAY;
}

uint64
raft_request_choose_retention(const pg_uuid_t *id)
{
	int64		retention = raft_request_retention_s * USECS_PER_SEC;
	int64		age;

	/* The row must outlast raft_request_check_age() on a server whose clock is behind ours. */
	return get_age(id, &age) && age < retention ? 2 * retention + Max(-age, 0) : retention;
}

static void
read_row(Relation relation, HeapTuple tuple, RaftRequest *request)
{
	Datum		values[REQUEST_COLUMNS];
	bool		nulls[REQUEST_COLUMNS];

	raft_table_deform(&raft_requests_table, relation, tuple, values, nulls);
	request->id = *DatumGetUUIDP(values[REQUEST_ID]);
	request->index = (RaftIndex) DatumGetInt64(values[REQUEST_INDEX]);
	request->sqlstate = nulls[REQUEST_SQLSTATE] ? 0 :
		raft_sqlstate(TextDatumGetCString(values[REQUEST_SQLSTATE]));
	request->message = nulls[REQUEST_MESSAGE] ? NULL : TextDatumGetCString(values[REQUEST_MESSAGE]);
	request->kept_until = DatumGetUInt64(values[REQUEST_KEPT_UNTIL]);
}

/* Returns the row of a request, even if it has expired, and fills in *request; NULL if none. */
static HeapTuple
find_row(Relation relation, const pg_uuid_t *id, RaftRequest *request)
{
	ScanKeyData key;
	HeapTuple	tuple;

	ScanKeyInit(&key, REQUEST_ID + 1, BTEqualStrategyNumber, F_UUID_EQ, UUIDPGetDatum(id));
	if ((tuple = raft_table_lookup(relation, &key, 1)) != NULL)
		read_row(relation, tuple, request);
	return tuple;
}

bool
raft_request_peek(const pg_uuid_t *id, RaftRequest *request)
{
	Relation	relation = raft_table_open(&raft_requests_table, AccessShareLock);
	bool		found = find_row(relation, id, request) != NULL;

	table_close(relation, AccessShareLock);
	return found;
}

bool
raft_request_find(const pg_uuid_t *id, uint64 now, RaftRequest *request)
{
	Relation	relation = raft_table_open(&raft_requests_table, RowExclusiveLock);
	HeapTuple	tuple = find_row(relation, id, request);

	if (tuple != NULL && request->kept_until <= now)
	{
		raft_table_delete(relation, &tuple->t_self);
		CommandCounterIncrement();
		tuple = NULL;
	}
	table_close(relation, NoLock);
	return tuple != NULL;
}

/*
 * Returns the OID of the index on kept_until.  REINDEX CONCURRENTLY may have given the table invalid
 * copies of that index and of the primary key.
 */
static Oid
index_on_time(Relation relation)
{
	foreach_oid(index, RelationGetIndexList(relation))
	{
		HeapTuple	row = SearchSysCacheCopy1(INDEXRELID, ObjectIdGetDatum(index));
		Form_pg_index form = row == NULL ? NULL : RAFT_FORM(pg_index, row);

		if (form != NULL && form->indisvalid && form->indkey.values[0] == REQUEST_KEPT_UNTIL + 1)
			return index;
	}
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("table \"%s.requests\" does not have an index", RAFT_SCHEMA)));
}

/*
 * Returns true if the row that expires last has a UUID of version 7.  That row is there as long as
 * no other is stored, since only a new row makes us delete expired ones.
 */
static bool
is_version_7_in_use(void)
{
	Relation	relation = raft_table_open(&raft_requests_table, AccessShareLock);
	Relation	index = index_open(index_on_time(relation), AccessShareLock);
	SysScanDesc scan = systable_beginscan_ordered(relation, index, SnapshotSelf, 0, NULL);
	HeapTuple	tuple = systable_getnext_ordered(scan, BackwardScanDirection);
	RaftRequest request = {0};
	int64		age;

	if (tuple != NULL)
		read_row(relation, tuple, &request);
	systable_endscan_ordered(scan);
	index_close(index, AccessShareLock);
	table_close(relation, AccessShareLock);
	return get_age(&request.id, &age);
}

void
raft_request_check_age(const pg_uuid_t *id)
{
	int64		age;

	/* Where the ids are hashes, a few in a million look like old UUIDs of version 7. */
	if (get_age(id, &age) && age >= raft_request_retention_s * USECS_PER_SEC &&
		is_version_7_in_use())
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("request id \"%s\" has expired",
						DatumGetCString(DirectFunctionCall1(uuid_out, UUIDPGetDatum(id)))),
				 errdetail("It was made %lld s ago, and \"raft_pg.request_retention\" is %d s.  A request with this id may have been committed.",
						   (long long) (age / USECS_PER_SEC), raft_request_retention_s),
				 errhint("Look for its effects in your tables.  If the id is new, check the clocks of the client and the server.")));
}

void
raft_requests_reset(void)
{
	raft_old_rows_reset(&old_rows);
}

void
raft_request_store(const RaftRequest *request)
{
	Relation	relation = raft_table_open(&raft_requests_table, RowExclusiveLock);
	Datum		values[REQUEST_COLUMNS] = {0};
	bool		nulls[REQUEST_COLUMNS] = {false};

	values[REQUEST_ID] = UUIDPGetDatum(&request->id);
	values[REQUEST_INDEX] = Int64GetDatum((int64) request->index);
	nulls[REQUEST_SQLSTATE] = nulls[REQUEST_MESSAGE] = request->sqlstate == 0;
	if (request->sqlstate != 0)
	{
		values[REQUEST_SQLSTATE] = CStringGetTextDatum(unpack_sql_state(request->sqlstate));
		values[REQUEST_MESSAGE] = PointerGetDatum(raft_clipped_message(request->message));
	}
	values[REQUEST_KEPT_UNTIL] = UInt64GetDatum(request->kept_until);
	raft_table_insert(relation, values, nulls);
	CommandCounterIncrement();
	table_close(relation, NoLock);
}

void
raft_requests_delete_expired(uint64 now, int n_new)
{
	Relation	relation;

	if (n_new == 0)
		return;
	relation = raft_table_open(&raft_requests_table, RowExclusiveLock);
	raft_old_rows_delete(&old_rows, relation, index_on_time(relation), now, n_new * MAX_DELETED);
	CommandCounterIncrement();
	table_close(relation, NoLock);
}

/* Returns the row that says that the transaction with this request header has taken effect. */
static RaftRequest
success_of(const uint8 *head, RaftIndex index, uint64 now)
{
	RaftRequest request = {.index = index,.kept_until = now + raft_request_retention(head)};

	memcpy(request.id.data, head, UUID_LEN);
	return request;
}

bool
raft_request_begin(const uint8 *head, RaftIndex index, uint64 now, RaftRequest *request)
{
	RaftRequest success = success_of(head, index, now);

	if (raft_request_find(&success.id, now, request))
		return false;
	raft_request_store(&success);
	return true;
}

bool
raft_request_begin_if_new(const uint8 *head, RaftIndex index, uint64 now)
{
	RaftRequest success = success_of(head, index, now);
	Relation	relation = raft_table_open(&raft_requests_table, RowExclusiveLock);
	bool		is_new = find_row(relation, &success.id, &(RaftRequest) {0}) == NULL;

	table_close(relation, NoLock);
	if (is_new)
		raft_request_store(&success);
	return is_new;
}
