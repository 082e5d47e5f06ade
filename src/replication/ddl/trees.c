/*-------------------------------------------------------------------------
 *
 * trees.c
 *	  The stored expressions of a table that was replayed from text that we have printed.
 *
 * What PostgreSQL parses is not always what it has printed: casts move, and an XML constant loses
 * its declaration.  So the leader's trees follow the text, as they do in a snapshot.
 *
 *	  uint32	major version
 *	  schema and name of the table
 *	  for each tree: its object's identity, and the portable tree, as strings
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/trees.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_attrdef.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_index.h"
#include "catalog/pg_statistic_ext.h"
#include "catalog/pg_type.h"
#include "libpq/pqformat.h"
#include "replication/ddl/replay.h"
#include "replication/snapshot/covers.h"
#include "replication/snapshot/portable_tree.h"
#include "replication/writeset/steps.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#define MAJOR_VERSION	(PG_VERSION_NUM / 100)

/* A column of type pg_node_tree.  The first column of each catalog has the object's OID. */
typedef struct Column
{
	Oid			catalog;
	Oid			index;
	AttrNumber	table;			/* the first column of that */
	AttrNumber	tree;
} Column;

/* The catalogs with the parts of a table that LIKE copies. */
static const Column catalogs[] = {
	{AttrDefaultRelationId, AttrDefaultIndexId, Anum_pg_attrdef_adrelid, 0},
	{ConstraintRelationId, ConstraintRelidTypidNameIndexId, Anum_pg_constraint_conrelid, 0},
	{IndexRelationId, IndexIndrelidIndexId, Anum_pg_index_indrelid, 0},
	{StatisticExtRelationId, StatisticExtRelidIndexId, Anum_pg_statistic_ext_stxrelid, 0}
};

static List *
columns_with_trees(void)
{
	List	   *columns = NIL;

	for (int i = 0; i < (int) lengthof(catalogs); i++)
	{
		Column		next = catalogs[i];

		for (next.tree = 1; OidIsValid(get_atttype(next.catalog, next.tree)); next.tree++)
		{
			if (get_atttype(next.catalog, next.tree) == PG_NODE_TREEOID)
				columns = lappend(columns, memcpy(palloc(sizeof(next)), &next, sizeof(next)));
		}
	}
	return columns;
}

static List *
rows_of(const Column *column, Relation table)
{
	return raft_catalog_rows(column->catalog, column->index, column->table, table->rd_id, NULL);
}

static char *
identity_of(const Column *column, HeapTuple row)
{
	ObjectAddress object = {
		column->catalog == IndexRelationId ? RelationRelationId : column->catalog,
		*(Oid *) GETSTRUCT(row), 0
	};

	return psprintf("%u %d %s", column->catalog, column->tree, getObjectIdentity(&object, false));
}

/* NULL if the row has none. */
static char *
tree_of(const Column *column, Relation catalog, HeapTuple row)
{
	bool		is_null;
	Datum		tree = heap_getattr(row, column->tree, RelationGetDescr(catalog), &is_null);

	return is_null ? NULL : TextDatumGetCString(tree);
}

static void
put_column(StringInfo out, const Column *column, Relation table)
{
	Relation	catalog = table_open(column->catalog, AccessShareLock);
	ListCell   *cell;

	foreach(cell, rows_of(column, table))
	{
		const char *tree = tree_of(column, catalog, lfirst(cell));

		if (tree == NULL)
			continue;
		raft_ddl_put_string(out, identity_of(column, lfirst(cell)));
		raft_ddl_put_string(out, raft_tree_translate(tree));
	}
	table_close(catalog, AccessShareLock);
}

void
raft_table_trees_send(Relation table)
{
	StringInfoData data;
	ListCell   *cell;

	initStringInfo(&data);
	pq_sendint32(&data, MAJOR_VERSION);
	raft_segment_put_relation(&data, RelationGetRelid(table));
	foreach(cell, columns_with_trees())
		put_column(&data, lfirst(cell), table);
	raft_step_add(RAFT_SEGMENT_TREES, data.data, data.len);
}

/* Returns NULL if the rest of the segment has no tree of this object. */
static char *
find_tree(StringInfoData in, const char *identity)
{
	while (in.cursor < in.len)
	{
		bool		is_wanted = strcmp(pq_getmsgrawstring(&in), identity) == 0;
		const char *tree = pq_getmsgrawstring(&in);

		if (is_wanted)
			return raft_tree_translate(tree);
	}
	return NULL;
}

static void
store_column(const StringInfoData *in, const Column *column, Relation table)
{
	Relation	catalog = table_open(column->catalog, RowExclusiveLock);
	ListCell   *cell;

	foreach(cell, rows_of(column, table))
	{
		const char *own = tree_of(column, catalog, lfirst(cell));
		char	   *tree = find_tree(*in, identity_of(column, lfirst(cell)));

		if (tree == NULL && own != NULL)
			tree = raft_uncover(own);
		if (tree != NULL)
			raft_catalog_set(catalog, lfirst(cell), column->tree, CStringGetTextDatum(tree));
	}
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
}

void
raft_table_trees_replay(const char *data, Size size)
{
	StringInfoData in = {.data = unconstify(char *, data),.len = (int) size};
	bool		is_alike = pq_getmsgint(&in, 4) == MAJOR_VERSION;
	Relation	table = relation_openrv(raft_segment_get_relation(&in), AccessExclusiveLock);
	ListCell   *cell;

	if (!is_alike)
		in.cursor = in.len;
	foreach(cell, columns_with_trees())
		store_column(&in, lfirst(cell), table);
	CacheInvalidateRelcache(table);
	relation_close(table, NoLock);
	CommandCounterIncrement();
}
