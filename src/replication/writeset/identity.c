/*-------------------------------------------------------------------------
 *
 * identity.c
 *	  Replica identity: the key by which every node finds the same row.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/identity.h"

#include "access/genam.h"
#include "access/sysattr.h"
#include "access/table.h"
#include "catalog/pg_am.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "optimizer/optimizer.h"
#include "replication/writeset/bytes.h"
#include "replication/writeset/writeset.h"
#include "utils/builtins.h"
#include "utils/rel.h"
#include "utils/syscache.h"

static const char *
missing_because(Relation table)
{
	switch (table->rd_rel->relreplident)
	{
		case REPLICA_IDENTITY_NOTHING:
			return "Its replica identity is NOTHING.";
		case REPLICA_IDENTITY_INDEX:
			return "The index of its replica identity cannot be used.";
		default:
			return "It has no primary key, or one that is deferrable.";
	}
}

/* Since 18 a primary key may be WITHOUT OVERLAPS.  Then several rows can have the same one. */
static bool
is_btree(Oid oid)
{
	Relation	index = index_open(oid, AccessShareLock);
	bool		is_btree = index->rd_rel->relam == BTREE_AM_OID;

	index_close(index, AccessShareLock);
	return is_btree;
}

Oid
raft_identity_index(Relation table)
{
	Oid			index = RelationGetReplicaIndex(table);

	return OidIsValid(index) && is_btree(index) ? index : InvalidOid;
}

void
raft_identity_check(Relation table)
{
	if (table->rd_rel->relreplident == REPLICA_IDENTITY_FULL ||
		OidIsValid(raft_identity_index(table)))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("table \"%s\" has no replica identity", RelationGetRelationName(table)),
			 errdetail_internal("%s", missing_because(table)),
			 errhint("Add a primary key, or set REPLICA IDENTITY using ALTER TABLE.  With FULL, each update or delete may scan the whole table.")));
}

void
raft_writeset_check_table(Oid table)
{
	List	   *members = find_all_inheritors(table, AccessShareLock, NULL);
	ListCell   *cell;

	foreach(cell, members)
	{
		Relation	member = table_open(lfirst_oid(cell), NoLock);

		if (member->rd_rel->relkind == RELKIND_RELATION)
			raft_identity_check(member);
		table_close(member, NoLock);
	}
	list_free(members);
}

static Bitmapset *
all_columns(Relation table)
{
	TupleDesc	descriptor = RelationGetDescr(table);
	Bitmapset  *columns = NULL;

	for (int i = 0; i < descriptor->natts; i++)
	{
		if (raft_column_travels(TupleDescAttr(descriptor, i)))
			columns = bms_add_member(columns, i + 1);
	}
	return columns;
}

Bitmapset *
raft_identity_columns(Relation table)
{
	Oid			oid = raft_identity_index(table);
	Bitmapset  *columns = NULL;
	Relation	index;

	if (table->rd_rel->relreplident == REPLICA_IDENTITY_FULL)
		return all_columns(table);
	if (!OidIsValid(oid))
		return NULL;
	index = index_open(oid, AccessShareLock);
	for (int i = 0; i < index->rd_index->indnkeyatts; i++)
		columns = bms_add_member(columns, index->rd_index->indkey.values[i]);
	index_close(index, AccessShareLock);
	return columns;
}

/* As stored: RelationGetIndexExpressions() folds constants, calling the owner's functions. */
static Node *
stored_expression(Relation index, AttrNumber column)
{
	bool		isnull;
	Datum		tree = SysCacheGetAttr(INDEXRELID, index->rd_indextuple, column, &isnull);

	return isnull ? NULL : stringToNode(TextDatumGetCString(tree));
}

static Bitmapset *
add_columns(Bitmapset *columns, Relation index)
{
	Bitmapset  *used = NULL;
	int			member = -1;

	for (int i = 0; i < index->rd_index->indnkeyatts; i++)
	{
		if (index->rd_index->indkey.values[i] > 0)
			columns = bms_add_member(columns, index->rd_index->indkey.values[i]);
	}
	pull_varattnos(stored_expression(index, Anum_pg_index_indexprs), 1, &used);
	pull_varattnos(stored_expression(index, Anum_pg_index_indpred), 1, &used);
	while ((member = bms_next_member(used, member)) >= 0)
	{
		/* a reference to the whole row has number 0 */
		if (member + FirstLowInvalidHeapAttributeNumber >= 0)
			columns = bms_add_member(columns, member + FirstLowInvalidHeapAttributeNumber);
	}
	bms_free(used);
	return columns;
}

Bitmapset *
raft_identity_unique_columns(Relation table)
{
	List	   *indexes = RelationGetIndexList(table);
	Bitmapset  *columns = raft_identity_columns(table);
	ListCell   *cell;

	foreach(cell, indexes)
	{
		Relation	index = index_open(lfirst_oid(cell), AccessShareLock);

		if (index->rd_index->indisunique || index->rd_index->indisexclusion)
			columns = add_columns(columns, index);
		index_close(index, AccessShareLock);
	}
	list_free(indexes);
	return columns;
}
