/*-------------------------------------------------------------------------
 *
 * invalid.c
 *	  An invalid index never rejects a row that the leader has accepted.
 *
 * PostgreSQL inserts into an index, and checks its uniqueness and expressions, as soon as it is
 * ready.  A node that has begun to build or drop one concurrently may have it ready, while the
 * leader has not.  So the applier marks it as not ready first.  Its lock waits until that statement
 * has ended, which therefore never makes an index valid that lacks rows.
 *
 * The copy that REINDEX CONCURRENTLY makes of a valid index rejects nothing, and stays ready.
 * So does an unbuilt index, which is valid on the leader.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/invalid.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "catalog/pg_index.h"
#include "commands/defrem.h"
#include "commands/tablespace.h"
#include "parser/parse_utilcmd.h"
#include "replication/indexes/path.h"
#include "replication/indexes/unbuilt.h"
#include "storage/lmgr.h"
#include "tcop/tcopprot.h"
#include "util/assert.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

bool
raft_index_is_invalid(Oid relation)
{
	return get_rel_relkind(relation) == RELKIND_INDEX && !get_index_isvalid(relation);
}

/* "_ccnew" or "_ccold", and perhaps a number. */
bool
raft_is_name_of_copy(const char *name)
{
	const char *suffix = strrchr(name, '_');

	return suffix != NULL &&
		(strncmp(suffix, "_ccnew", 6) == 0 || strncmp(suffix, "_ccold", 6) == 0) &&
		strspn(suffix + 6, "0123456789") == strlen(suffix + 6);
}

HeapTuple
raft_index_tuple_copy(Oid index)
{
	HeapTuple	tuple = SearchSysCacheCopy1(INDEXRELID, ObjectIdGetDatum(index));

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for index %u", index);
	return tuple;
}

void
raft_index_tuple_update(HeapTuple tuple)
{
	Relation	catalog = table_open(IndexRelationId, RowExclusiveLock);

	CatalogTupleUpdate(catalog, &tuple->t_self, tuple);
	table_close(catalog, RowExclusiveLock);
	CacheInvalidateRelcacheByRelid(((Form_pg_index) GETSTRUCT(tuple))->indrelid);
	CommandCounterIncrement();
}

void
raft_invalid_set(Oid index)
{
	HeapTuple	tuple = raft_index_tuple_copy(index);
	Form_pg_index form = (Form_pg_index) GETSTRUCT(tuple);

	if (form->indisvalid || raft_is_unbuilt(index))
		form->indisclustered = form->indisreplident = false;
	form->indisvalid = form->indisready = false;
	raft_index_tuple_update(tuple);
	raft_unbuilt_end(index);
}

Oid
raft_invalid_define(Oid table, const char *name, const char *text)
{
	return raft_invalid_define_parsed(table, name, text,
									  linitial_node(RawStmt, pg_parse_query(text))->stmt);
}

/* The tablespace may be a default of the other node's. */
Oid
raft_invalid_define_parsed(Oid table, const char *name, const char *text, Node *parsed)
{
	IndexStmt  *statement;
	Oid			index;

	raft_assert(IsA(parsed, IndexStmt));
	statement = transformIndexStmt(table, (IndexStmt *) parsed, text);
	statement->idxname = pstrdup(name);
	statement->concurrent = statement->if_not_exists = false;
	if (statement->tableSpace != NULL &&
		!OidIsValid(get_tablespace_oid(statement->tableSpace, true)))
		statement->tableSpace = NULL;
	index = raft_define_unbuilt_index(table, statement).objectId;
	CommandCounterIncrement();
	raft_invalid_set(index);
	return index;
}

Node *
raft_index_tree(Relation index, AttrNumber column)
{
	bool		isnull;
	Datum		tree = SysCacheGetAttr(INDEXRELID, index->rd_indextuple, column, &isnull);

	return isnull ? NULL : stringToNode(TextDatumGetCString(tree));
}

/* Returns InvalidOid if there is none. */
static Oid
find_risky(Relation table)
{
	List	   *indexes = RelationGetIndexList(table);
	Oid			risky = InvalidOid;
	ListCell   *cell;

	foreach(cell, indexes)
	{
		Relation	index = index_open(lfirst_oid(cell), RowExclusiveLock);

		if (!index->rd_index->indisvalid && index->rd_index->indisready &&
			!raft_is_unbuilt(lfirst_oid(cell)))
			risky = lfirst_oid(cell);
		index_close(index, NoLock);
	}
	list_free(indexes);
	return risky;
}

/* While we wait for the lock, the index can become valid or be dropped. */
void
raft_invalid_switch_off(Relation table)
{
	Oid			index;

	if (!OidIsValid(find_risky(table)))
		return;
	LockRelation(table, AccessExclusiveLock);
	while (OidIsValid(index = find_risky(table)))
		raft_index_set_flags(index, RAFT_FLAGS_OFF);
}
