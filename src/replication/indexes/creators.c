/*-------------------------------------------------------------------------
 *
 * creators.c
 *	  Records in raft.indexes, on all nodes, the settings under which an index was created.
 *
 * A follower builds an index later than the leader and in another process, so if the index's
 * contents may depend on settings, it needs those that the creating session had (see
 * function_settings.c).  Every node keeps them, since any node may have to rebuild the index, or
 * become the source of a snapshot.  The leader's session stores the row, and the transaction's log
 * entry carries a copy.  The columns is_unbuilt and error describe only the local node, and are not
 * sent.
 *
 * An index is often created on an empty table, by a tool whose settings differ from those of the
 * application.  So the writer of a table's first rows takes the creator's place.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/creators.h"

#include "access/heapam.h"
#include "access/relation.h"
#include "access/tableam.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/function_settings.h"
#include "server/tables/node.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/varlena.h"

/*
 * The OIDs of the indexes for which this transaction has recorded build settings in raft.indexes.
 * raft_creators_encode() puts these rows into its log entry, if it has one.  The list is in
 * TopTransactionContext.
 */
static List *stored = NIL;

/* The index on which this transaction has begun DROP INDEX CONCURRENTLY, or InvalidOid. */
static Oid	dropping = InvalidOid;

/* Stores a row in raft.indexes, and remembers to send it with the transaction's log entry. */
static void
store_row(const RaftIndexRow *row)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

	stored = list_append_unique_oid(stored, row->index);
	MemoryContextSwitchTo(context);
	raft_index_row_store(row);
}

/*
 * Records this session's settings in raft.indexes as those with which to build the index, unless
 * its contents cannot depend on any setting.  If the index has a row already, because it is being
 * rebuilt, the original search path is kept: search_path.c regards the schemas in that path as ones
 * on which the table's owner has relied.
 */
void
raft_creator_record(Oid index)
{
	RaftIndexRow row = {.index = index,.memory = maintenance_work_mem};
	RaftIndexNeeds needs = {0};

	if (!raft_index_needs_add(&needs, index))
		return;
	if (!raft_index_row_read(index, &row))
		row.search_path = raft_search_path();
	needs.path = false;
	raft_index_settings_check(&needs);
	row.settings = raft_index_settings_get(&needs);
	store_row(&row);
}

/* Returns true if another transaction has committed a row in the first n pages of a table. */
static bool
has_others_rows(Relation table, BlockNumber n)
{
	/* This snapshot takes no predicate locks. */
	TableScanDesc scan = table_beginscan_strat(table, SnapshotSelf, 0, NULL, true, false);
	HeapTuple	row;

	heap_setscanlimits(scan, 0, n);
	while ((row = heap_getnext(scan, ForwardScanDirection)) != NULL &&
		   TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetRawXmin(row->t_data)))
		continue;
	table_endscan(scan);
	return row != NULL;
}

bool
raft_creator_record_writer(Relation table, const char *settings)
{
	bool		has_stored = false;

	if (has_others_rows(table, 1))
		return false;
	settings = raft_index_settings_for_build(settings);
	foreach_oid(index, RelationGetIndexList(table))
	{
		RaftIndexRow row;

		if (list_member_oid(stored, index) || !raft_index_row_read(index, &row) ||
			(row.settings != NULL && strcmp(row.settings, settings) == 0))
			continue;

		/* We do not wait for DDL, the maintenance worker, or another first writer. */
		if (!has_stored && (has_others_rows(table, RelationGetNumberOfBlocks(table)) ||
							!ConditionalLockRelation(table, ShareUpdateExclusiveLock) ||
							!raft_index_row_read(index, &row)))
			break;
		row.settings = settings;
		store_row(&row);
		has_stored = true;
	}
	return has_stored;
}

/*
 * Returns a copy of the search path in which schema old_name is replaced by new_name, or NULL if
 * the path does not contain that schema.
 */
static char *
rename_in_path(const char *path, const char *old_name, const char *new_name)
{
	StringInfoData renamed;
	bool		found = false;
	List	   *names;

	if (!SplitIdentifierString(pstrdup(path), ',', &names))
		return NULL;
	initStringInfo(&renamed);
	foreach_ptr(char, schema, names)
	{
		bool		is_old = strcmp(schema, old_name) == 0;

		found |= is_old;
		appendStringInfo(&renamed, "%s%s", renamed.len > 0 ? ", " : "",
						 quote_identifier(is_old ? new_name : schema));
	}
	return found ? renamed.data : NULL;
}

/*
 * Renames a schema in all search paths that are recorded in raft.indexes.  These paths contain
 * names rather than OIDs because pg_upgrade does not preserve the OIDs of schemas.
 */
void
raft_creators_rename_schema(const char *old_name, const char *new_name)
{
	foreach_ptr(RaftIndexRow, row, raft_index_rows(SnapshotSelf))
	{
		const char *path = rename_in_path(row->search_path, old_name, new_name);

		if (path == NULL)
			continue;
		if (row->is_unbuilt)	/* lock out the maintenance worker's update of the row */
			LockRelationOid(IndexGetRelation(row->index, true), ShareUpdateExclusiveLock);
		if (!raft_index_row_read(row->index, row))
			continue;
		row->search_path = path;
		store_row(row);
	}
}

/* --- hooks --- */

/*
 * Returns true if the relation is an index, other than a partitioned one, and is not in a temporary
 * schema, a TOAST schema or raft_pg's own schema.
 */
static bool
is_replicated_index(Oid relation)
{
	Oid			schema = get_rel_namespace(relation);

	return get_rel_relkind(relation) == RELKIND_INDEX && !IsToastNamespace(schema) &&
		!isAnyTempNamespace(schema) && schema != get_namespace_oid(RAFT_SCHEMA, true);
}

/*
 * Records this session's settings in raft.indexes, with raft_creator_record(), for the indexes that
 * are built because the relation "oid" has just been created.  Ignores temporary relations.
 *
 * If the relation is a replicated index, its own settings are recorded.  A new table may be the
 * transient one that make_new_heap() creates for a rewrite.  In that case finish_heap_swap() will
 * rebuild all indexes of the original table (relrewrite) under the current settings.
 */
static void
record_new_relation(Oid oid)
{
	Relation	relation = RelationIdGetRelation(oid);	/* not in the syscache yet */
	FormData_pg_class form = *relation->rd_rel;

	RelationClose(relation);
	if (form.relpersistence == RELPERSISTENCE_TEMP)
		return;
	if (form.relkind == RELKIND_INDEX)
	{
		/* Make the index's catalog rows visible.  index_create() is about to do the same. */
		CommandCounterIncrement();
		if (is_replicated_index(oid))
			raft_creator_record(oid);
	}
	else if (form.relrewrite >= FirstNormalObjectId && form.relkind != RELKIND_TOASTVALUE)
	{
		relation = relation_open(form.relrewrite, NoLock);
		foreach_oid(index, RelationGetIndexList(relation))
			raft_creator_record(index);
		relation_close(relation, NoLock);
	}
}

/*
 * In a replicated database, records in raft.indexes the settings for the indexes that are built
 * because a relation has been created, and deletes the row of a dropped index.  For DROP INDEX
 * CONCURRENTLY that row is deleted only when the statement's first transaction commits, because
 * index_drop() refuses a transaction that has written.
 */
void
raft_creators_object_access(ObjectAccessType access, Oid relation, const void *arg)
{
	if ((access != OAT_POST_CREATE && access != OAT_DROP) || !raft_replicates_database())
		return;
	if (access == OAT_POST_CREATE)
		record_new_relation(relation);
	else if (!is_replicated_index(relation))
		return;
	else if ((((const ObjectAccessDrop *) arg)->dropflags & PERFORM_DELETION_CONCURRENTLY) != 0)
		dropping = relation;
	else
		raft_index_row_delete(relation);
}

/*
 * Transaction callback.  During DROP INDEX CONCURRENTLY, deletes the index's row of raft.indexes
 * just before the first transaction of that statement commits.  If the index is unbuilt here,
 * pg_index already shows it as invalid, so only the removal of the row marks it as invalid for the
 * whole group.  At the end of a transaction, also resets the list of the rows of raft.indexes that
 * were to be sent with its log entry.
 */
void
raft_creators_xact_event(XactEvent event)
{
	if (event == XACT_EVENT_PRE_COMMIT && OidIsValid(dropping))
	{
		PushActiveSnapshot(GetTransactionSnapshot());
		raft_index_row_delete(dropping);
		PopActiveSnapshot();
	}
	if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT || event == XACT_EVENT_PREPARE)
		stored = NIL;
	dropping = InvalidOid;
}

/* --- the rows in a log entry --- */

/*
 * Appends the rows of raft.indexes in which this transaction has recorded build settings to "out",
 * for its log entry.  Each consists of the index's OID and maintenance_work_mem (4 bytes each), the
 * search path, a byte that says whether the other settings are known, and if so, these settings.
 * Strings end with a zero byte.
 */
void
raft_creators_encode(StringInfo out)
{
	RaftIndexRow row;

	foreach_oid(index, stored)
	{
		if (!raft_index_row_read(index, &row))
			continue;			/* the index was dropped, or its creation rolled back */
		pq_sendint32(out, row.index);
		pq_sendint32(out, row.memory);
		appendBinaryStringInfo(out, row.search_path, (int) strlen(row.search_path) + 1);
		pq_sendbyte(out, row.settings != NULL);
		if (row.settings != NULL)
			appendBinaryStringInfo(out, row.settings, (int) strlen(row.settings) + 1);
	}
}

void
raft_creators_apply(const char *data, Size size)
{
	StringInfoData in = {.data = unconstify(char *, data),.len = (int) size};

	while (in.cursor < in.len)
	{
		RaftIndexRow row = {.index = pq_getmsgint(&in, 4)};
		Oid			table = IndexGetRelation(row.index, true);

		if (OidIsValid(table))
			LockRelationOid(table, ShareUpdateExclusiveLock);	/* blocks the maintenance worker */
		(void) raft_index_row_read(row.index, &row);
		row.memory = (int) pq_getmsgint(&in, 4);
		row.search_path = pq_getmsgrawstring(&in);
		row.settings = pq_getmsgbyte(&in) != 0 ? pq_getmsgrawstring(&in) : NULL;
		if (OidIsValid(table))
			raft_index_row_store(&row);
	}
}
