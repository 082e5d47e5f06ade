/*-------------------------------------------------------------------------
 *
 * creators.c
 *	  Keeps the settings of each index's creator in raft.indexes, on all nodes.
 *
 * A follower builds an index later, and in another process, so it needs the settings that the
 * leader's build had (see settings.c).  Each node keeps them, since any node may have to build the
 * index again, or become the source of a snapshot.  The leader stores the row, and its entry
 * carries a copy.  The columns is_unbuilt and error are local, and are not sent.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/creators.h"

#include "access/relation.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/indexes/path.h"
#include "replication/indexes/settings.h"
#include "server/catalog/node.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/varlena.h"

/* The OIDs of the indexes whose rows this transaction has stored, in TopTransactionContext. */
static List *stored = NIL;

/* The index that this transaction has begun to drop concurrently. */
static Oid	dropping = InvalidOid;

/* Stores a row, and remembers it for the transaction's entry. */
static void
store_row(const RaftIndexRow *row)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

	stored = list_append_unique_oid(stored, row->index);
	MemoryContextSwitchTo(context);
	raft_index_row_store(row);
}

/* A rebuild keeps the first creator's search path, on which path.c bases its trust. */
void
raft_creator_note(Oid index)
{
	RaftIndexRow row = {.index = index,.memory = maintenance_work_mem};
	RaftIndexNeeds needs = {0};

	if (!raft_index_needs_add(&needs, index))
		return;
	if (!raft_index_row_read(index, &row))
		row.search_path = raft_search_path();
	needs.path = false;
	row.settings = raft_index_settings_get(&needs);
	store_row(&row);
}

/* Returns the search path with a schema's new name, or NULL if it does not have that schema. */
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

/* The paths have names, because pg_upgrade does not keep the OIDs of schemas. */
void
raft_creators_rename_schema(const char *old_name, const char *new_name)
{
	foreach_ptr(RaftIndexRow, row, raft_index_rows(SnapshotSelf))
	{
		const char *path = rename_in_path(row->search_path, old_name, new_name);

		if (path == NULL)
			continue;
		if (row->is_unbuilt)	/* the builder changes such a row */
			LockRelationOid(IndexGetRelation(row->index, true), ShareUpdateExclusiveLock);
		if (!raft_index_row_read(row->index, row))
			continue;
		row->search_path = path;
		store_row(row);
	}
}

/* --- hooks --- */

/* Is this an index of a user's table that all nodes have? */
static bool
is_replicated_index(Oid relation)
{
	Oid			schema = get_rel_namespace(relation);

	return get_rel_relkind(relation) == RELKIND_INDEX && !IsToastNamespace(schema) &&
		!isAnyTempNamespace(schema) && schema != get_namespace_oid(RAFT_SCHEMA, true);
}

/*
 * Notes the settings for a new index.  A new table may be the one that make_new_heap() creates for
 * a rewrite, after which finish_heap_swap() builds all indexes with the current settings.
 */
static void
note_new_relation(Oid oid)
{
	Relation	relation = RelationIdGetRelation(oid);	/* its row is not visible yet */
	FormData_pg_class form = *relation->rd_rel;

	RelationClose(relation);
	if (form.relpersistence == RELPERSISTENCE_TEMP)
		return;
	if (form.relkind == RELKIND_INDEX)
	{
		CommandCounterIncrement();	/* as index_create() does next */
		if (is_replicated_index(oid))
			raft_creator_note(oid);
	}
	else if (form.relrewrite >= FirstNormalObjectId && form.relkind != RELKIND_TOASTVALUE)
	{
		relation = relation_open(form.relrewrite, NoLock);
		foreach_oid(index, RelationGetIndexList(relation))
			raft_creator_note(index);
		relation_close(relation, NoLock);
	}
}

/* With CONCURRENTLY, index_drop() refuses a transaction that has written, so the row goes later. */
void
raft_creators_object_access(ObjectAccessType access, Oid relation, const void *arg)
{
	if ((access != OAT_POST_CREATE && access != OAT_DROP) || !raft_replicates_database())
		return;
	if (access == OAT_POST_CREATE)
		note_new_relation(relation);
	else if (!is_replicated_index(relation))
		return;
	else if ((((const ObjectAccessDrop *) arg)->dropflags & PERFORM_DELETION_CONCURRENTLY) != 0)
		dropping = relation;
	else
		raft_index_row_delete(relation);
}

/* For an unbuilt index, the loss of its row is what makes it invalid for the group. */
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

/* --- the segment: for each row the OID, the memory, the path, and the settings if known --- */

void
raft_creators_encode(StringInfo out)
{
	RaftIndexRow row;

	foreach_oid(index, stored)
	{
		if (!raft_index_row_read(index, &row))
			continue;			/* dropped, or rolled back */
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
			LockRelationOid(table, ShareUpdateExclusiveLock);	/* the builder's lock */
		(void) raft_index_row_read(row.index, &row);
		row.memory = (int) pq_getmsgint(&in, 4);
		row.search_path = pq_getmsgrawstring(&in);
		row.settings = pq_getmsgbyte(&in) != 0 ? pq_getmsgrawstring(&in) : NULL;
		if (OidIsValid(table))
			raft_index_row_store(&row);
	}
}
