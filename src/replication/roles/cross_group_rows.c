/*-------------------------------------------------------------------------
 *
 * cross_group_rows.c
 *	  The participant's side of the two-phase commit in cross_group.c: the table raft.cross_group_changes.
 *
 * Only the applier writes the table.  Sessions of other databases cannot read it, so the applier also
 * keeps a summary of each row in shared memory.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/cross_group.h"

#include "access/table.h"
#include "common/hashfn.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/roles/roles.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "server/instance/database_label.h"
#include "server/tables/table.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/threshold.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

/* Columns of raft.cross_group_changes (raft_cross_group_table). */
enum
{
	COLUMN_ID, COLUMN_COORDINATOR, COLUMN_DATABASE, COLUMN_DATABASE_ID, COLUMN_PREPARED,
	COLUMN_IS_ABANDONED, COLUMN_OBJECTS, COLUMN_RECORDS, N_COLUMNS
};

/*
 * Returns the records (RaftRecord) in the values of a row, or NIL if it does not have all their
 * pieces.  Until then, the row names no objects, and its transaction cannot commit.
 */
static List *
records_of(const Datum *values)
{
	bytea	   *records;

	if (TextDatumGetCString(values[COLUMN_OBJECTS])[0] == '\0')
		return NIL;
	records = DatumGetByteaP(values[COLUMN_RECORDS]);
	return raft_records_decode(VARDATA(records), VARSIZE(records) - VARHDRSZ);
}

bool
raft_cross_group_exist(void)
{
	return raft_table_read_row(&raft_cross_group_table, (Datum[N_COLUMNS]) {0});
}

/* --- shared memory --- */

/*
 * Returns the byte of a Bloom filter that stands for a name, and stores the name's bits in *mask.
 * PostgreSQL's bloomfilter.c needs at least 1 MB.
 */
static int
filter_position(const RaftCrossGroupChange *change, const char *name, uint8 *mask)
{
	uint32		hash = string_hash(name, NAMEDATALEN);

	*mask = 1 << (hash & 7) | 1 << (hash >> 3 & 7) | 1 << (hash >> 6 & 7);
	return (hash >> 9) % sizeof(change->roles);
}

/* Adds a role's name or key to the Bloom filter. */
static void
add_role(RaftCrossGroupChange *change, const char *name)
{
	uint8		mask;
	int			position = filter_position(change, name, &mask);

	change->roles[position] |= mask;
}

bool
raft_cross_group_has_role(const RaftCrossGroupChange *change, const char *name)
{
	uint8		mask;
	int			position = filter_position(change, name, &mask);

	return (change->roles[position] & mask) == mask;
}

bool
raft_cross_group_need_role(const char *name)
{
	bool		is_needed = false;

	foreach_ptr(const RaftCrossGroupChange, change, raft_cross_group_list(MyDatabaseId))
		is_needed |= raft_cross_group_has_role(change, name);
	return is_needed;
}

/* Makes *change describe the row with these values, but keeps the objects that it has already. */
static void
summarize_row(RaftCrossGroupChange *change, const Datum *values)
{
	change->participant = MyDatabaseId;
	memcpy(change->id, DatumGetPointer(values[COLUMN_ID]), UUID_LEN);
	memcpy(change->coordinator, DatumGetPointer(values[COLUMN_COORDINATOR]), UUID_LEN);
	change->database = *DatumGetName(values[COLUMN_DATABASE]);
	change->database_id = DatumGetInt64(values[COLUMN_DATABASE_ID]);
	change->is_abandoned = DatumGetBool(values[COLUMN_IS_ABANDONED]);
	foreach_ptr(const RaftRecord, record, records_of(values))
	{
		Oid			role = record->kind == RAFT_RECORD_ROLE || record->kind == RAFT_RECORD_RENAME ||
			record->kind == RAFT_RECORD_DROP ? get_role_oid(record->name, true) : InvalidOid;

		if (OidIsValid(role) && !change->is_abandoned &&
			!raft_exceeds((Size) ++change->n_changed, lengthof(change->changed)))
			change->changed[change->n_changed - 1] = role;
		change->has_database |= record->kind == RAFT_RECORD_DATABASE;
		change->has_roles |= record->kind == RAFT_RECORD_ROLE || record->kind == RAFT_RECORD_DROP;
		change->needs_full |= raft_record_needs_full(record);
		add_role(change, record->name);
		if (record->value[0] != '\0')
			add_role(change, record->value);
	}
}

/*
 * If there are more rows than shared memory has room for, the last element gets the objects of all
 * remaining rows.
 */
void
raft_cross_group_publish(RaftGroup *group)
{
	Relation	table = raft_table_open(&raft_cross_group_table, AccessShareLock);
	RaftCrossGroupChange *rows = palloc0(sizeof(group->cross_group));
	bool		has_abandoned = false;
	int			n = 0;

	PushActiveSnapshot(GetTransactionSnapshot());
	foreach_tuple(tuple, raft_catalog_all(RelationGetRelid(table), GetActiveSnapshot()))
	{
		Datum		values[N_COLUMNS];
		bool		nulls[N_COLUMNS];

		raft_table_deform(&raft_cross_group_table, table, tuple, values, nulls);
		n = Min(n + 1, RAFT_MAX_CROSS_GROUP);
		summarize_row(&rows[n - 1], values);
		has_abandoned |= rows[n - 1].is_abandoned;
	}
	PopActiveSnapshot();
	table_close(table, AccessShareLock);

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	memcpy(group->cross_group, rows, n * sizeof(RaftCrossGroupChange));
	group->n_cross_group = n;
	LWLockRelease(raft_shared->lock);

	/* One of these workers must finish what a session has abandoned. */
	if (has_abandoned && raft_group_role(group) == RAFT_LEADER)
		raft_group_want_maintenance(group);
	if (has_abandoned)
		raft_reconciler_wake();
}

List *
raft_cross_group_list(Oid database)
{
	List	   *list = NIL;

	if (raft_shared == NULL)
		return NIL;
	LWLockAcquire(raft_shared->lock, LW_SHARED);
	foreach_group(group)
	{
		for (int i = 0; i < group->n_cross_group && (!OidIsValid(database) || group->database == database); i++)
			list = lappend(list, memcpy(palloc(sizeof(RaftCrossGroupChange)), &group->cross_group[i], sizeof(RaftCrossGroupChange)));
	}
	LWLockRelease(raft_shared->lock);
	return list;
}

/* --- logins --- */

/*
 * Returns true if a transaction may have been acknowledged, and may decide whether this role (InvalidOid =
 * any) can log in.  The logins of other roles must not have to wait for a coordinator that has no leader.
 * No replicated property of a database can keep a superuser out.
 */
static bool
concerns_login(const RaftCrossGroupChange *change, Oid database, Oid user)
{
	bool		found = change->n_changed > (int) lengthof(change->changed);

	if (!change->is_abandoned)
		found |= !OidIsValid(user) ||
			(change->has_database && change->participant == database && !superuser_arg(user));
	for (int i = 0; i < change->n_changed && !found; i++)
		found = is_member_of_role_nosuper(user, change->changed[i]);
	return found;
}

/* Returns true if the participant still has this transaction's row, and it is not abandoned. */
static bool
is_unfinished(const RaftCrossGroupChange *change)
{
	bool		found = false;

	foreach_ptr(const RaftCrossGroupChange, row, raft_cross_group_list(change->participant))
		found |= memcmp(row->id, change->id, UUID_LEN) == 0 && !row->is_abandoned;
	return found;
}

bool
raft_cross_group_await(Oid participant, Oid database, Oid user, RaftTime deadline)
{
	RaftGroup  *group = raft_group_find(participant);

	foreach_ptr(const RaftCrossGroupChange, change, raft_cross_group_list(participant))
	{
		if (!concerns_login(change, database, user))
			continue;
		while (group != NULL && is_unfinished(change) && raft_remaining_ms(deadline) != 0)
			ConditionVariableTimedSleep(&group->applied_cv, raft_remaining_ms(deadline),
										raft_wait_event("RaftRoles"));
		ConditionVariableCancelSleep();
		if (is_unfinished(change) || raft_group_find(participant) == NULL)
			return false;
	}
	return true;
}

/* --- log entries --- */

/* Returns the objects that these records change, in words for raft_check(). */
static char *
name_objects(const List *records)
{
	StringInfo	words = makeStringInfo();

	foreach_ptr(const RaftRecord, record, records)
	{
		const char *separator = words->len > 0 ? ", " : "";

		if (record->kind == RAFT_RECORD_DATABASE)
			appendStringInfo(words, "%sthis database", separator);
		else if (record->kind == RAFT_RECORD_ROLE || record->kind == RAFT_RECORD_DROP)
			appendStringInfo(words, "%srole \"%s\"", separator, record->name[0] ? record->name : "public");
	}
	return words->data;
}

/*
 * Returns the row with this request id, and stores its columns in "values".  Returns NULL if there
 * is none.
 */
static HeapTuple
find_row(Relation table, const char *id, Datum *values)
{
	foreach_tuple(tuple, raft_catalog_all(RelationGetRelid(table), SnapshotSelf))
	{
		raft_table_deform(&raft_cross_group_table, table, tuple, values, (bool[N_COLUMNS]) {0});
		if (memcmp(DatumGetPointer(values[COLUMN_ID]), id, UUID_LEN) == 0)
			return tuple;
	}
	return NULL;
}

/*
 * Stores the rest of a RAFT_ENTRY_PREPARE, as raft_cross_group_prepare() has encoded it.  A piece
 * at offset 0 replaces the transaction's records, and any other is appended.  We discard the
 * transaction's row instead if the records were made in an earlier term than the entry's, and so
 * may be outdated.
 *
 * Another row may have the same objects.  The proposer has not seen it under raft_roles_lock(), so that
 * row's session had given up before it was stored, and has never proposed its transaction.
 */
static void
apply_prepare(Relation table, const char *id, StringInfo in, RaftTerm term)
{
	Datum		values[N_COLUMNS];
	HeapTuple	row = find_row(table, id, values);
	bytea	   *earlier = row == NULL ? cstring_to_text("") : DatumGetByteaPCopy(values[COLUMN_RECORDS]);
	StringInfo	records = makeStringInfo();
	int			size;
	int			offset;

	if (row != NULL)
		raft_table_delete(table, &row->t_self);
	values[COLUMN_ID] = PointerGetDatum(id);
	values[COLUMN_COORDINATOR] = PointerGetDatum(pq_getmsgbytes(in, UUID_LEN));
	if ((RaftTerm) pq_getmsgint64(in) != term)
		return;
	values[COLUMN_DATABASE] = DirectFunctionCall1(namein, CStringGetDatum(pq_getmsgrawstring(in)));
	values[COLUMN_DATABASE_ID] = Int64GetDatum(pq_getmsgint64(in));
	values[COLUMN_PREPARED] = TimestampTzGetDatum(pq_getmsgint64(in));
	values[COLUMN_IS_ABANDONED] = BoolGetDatum(false);
	size = (int) pq_getmsgint(in, sizeof(int32));
	offset = (int) pq_getmsgint(in, sizeof(int32));
	if (offset != 0 && offset != (int) VARSIZE(earlier) - VARHDRSZ)
		return;					/* an administrator has discarded the earlier pieces */
	appendBinaryStringInfo(records, VARDATA(earlier), offset);
	appendBinaryStringInfo(records, in->data + in->cursor, in->len - in->cursor);
	values[COLUMN_RECORDS] = PointerGetDatum(cstring_to_text_with_len(records->data, records->len));
	values[COLUMN_OBJECTS] =
		CStringGetTextDatum(records->len < size ? "" :
							name_objects(raft_records_decode(records->data, records->len)));
	raft_table_insert(table, values, (bool[N_COLUMNS]) {0});
}

/*
 * Marks the row with this id as abandoned, or deletes it and, for a commit, applies its records.  Does
 * nothing if there is no such row, since several processes may have proposed the outcome.
 */
static void
apply_finish(Relation table, const char *id, RaftFinishKind kind, RaftIndex index)
{
	Datum		values[N_COLUMNS];
	HeapTuple	row = find_row(table, id, values);

	if (row == NULL)
		return;
	if (kind == RAFT_FINISH_ABANDONED)
	{
		values[COLUMN_IS_ABANDONED] = BoolGetDatum(true);
		(void) raft_table_update(table, row->t_self, values, (bool[N_COLUMNS]) {0});
		return;
	}
	raft_assert(kind == RAFT_FINISH_COMMITTED || kind == RAFT_FINISH_ABORTED);
	raft_roles_apply(kind == RAFT_FINISH_COMMITTED ? records_of(values) : NIL, index);
	raft_table_delete(table, &row->t_self);
}

void
raft_cross_group_apply(const RaftEntry *entry, RaftIndex index)
{
	StringInfoData in = {.data = (char *) unconstify(uint8 *, entry->data),.len = entry->size};
	const char *id = pq_getmsgbytes(&in, UUID_LEN);
	Relation	table = raft_table_open(&raft_cross_group_table, RowExclusiveLock);

	raft_assert(raft_is_applier());
	PushActiveSnapshot(GetTransactionSnapshot());	/* access to TOAST needs a snapshot */
	if (entry->kind == RAFT_ENTRY_PREPARE)
		apply_prepare(table, id, &in, entry->term);
	else
		apply_finish(table, id, (RaftFinishKind) pq_getmsgbyte(&in), index);
	PopActiveSnapshot();
	table_close(table, NoLock);
}
