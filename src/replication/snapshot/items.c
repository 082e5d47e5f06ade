/*-------------------------------------------------------------------------
 *
 * items.c
 *	  Fetches and checks the list of relations whose data a Raft snapshot contains.
 *
 * We call these relations the snapshot's "items".  Usually a snapshot includes the catalogs, so
 * each item exists afterwards with the source's OID and definition, and nothing needs to be
 * compared.  If the source has another major version, the snapshot has only the data of tables and
 * sequences.  This node must then have the same tables already, which this file checks.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/items.h"

#include "catalog/namespace.h"
#include "replication/snapshot/source_connection.h"
#include "server/tables/table.h"
#include "utils/lsyscache.h"

/*
 * The query that asks the source for the relations of a Raft snapshot, with those in raft_pg's own
 * schema first.  The %s stands for whether the snapshot includes the catalogs.
 */
#define CONTENTS \
	"SELECT kind, schema_name, table_name, relation, bytes, last_value, is_called" \
	" FROM " RAFT_SCHEMA ".snapshot_contents(%s)" \
	" ORDER BY schema_name <> '" RAFT_SCHEMA "', schema_name, table_name"

/* The columns of the query CONTENTS. */
enum
{
	ITEM_KIND, ITEM_SCHEMA, ITEM_NAME, ITEM_OID, ITEM_BYTES, ITEM_LAST_VALUE, ITEM_IS_CALLED
};

/* Returns the OID of this node's relation that has the schema and name in *item, or InvalidOid. */
static Oid
find_by_name(const RaftSnapshotItem *item)
{
	return get_relname_relid(item->name, get_namespace_oid(item->schema, true));
}

/* Converts a row of raft.snapshot_contents() into a palloc'd RaftSnapshotItem. */
static RaftSnapshotItem *
read_item(const PGresult *rows, int row)
{
	RaftSnapshotItem *item = palloc0(sizeof(RaftSnapshotItem));

	item->kind = PQgetvalue(rows, row, ITEM_KIND)[0];
	item->schema = raft_remote_value(rows, row, ITEM_SCHEMA);
	item->name = raft_remote_value(rows, row, ITEM_NAME);
	item->oid = (Oid) raft_remote_number(rows, row, ITEM_OID);
	item->is_existing_internal = raft_table_find(find_by_name(item)) != NULL;
	item->bytes = raft_remote_number(rows, row, ITEM_BYTES);
	item->last_value = strtoi64(PQgetvalue(rows, row, ITEM_LAST_VALUE), NULL, 10);
	item->is_called = PQgetvalue(rows, row, ITEM_IS_CALLED)[0] == 't';
	return item;
}

List *
raft_contents_read(bool has_catalogs)
{
	PGresult   *rows = raft_remote_query(psprintf(CONTENTS, has_catalogs ? "true" : "false"));
	List	   *items = NIL;

	for (int row = 0; row < PQntuples(rows); row++)
		items = lappend(items, read_item(rows, row));
	PQclear(rows);
	return items;
}

void
raft_contents_match(List *items)
{
	foreach_ptr(const RaftSnapshotItem, item, items)
	{
		if (find_by_name(item) != item->oid || get_rel_relkind(item->oid) != item->kind)
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_TABLE),
					 errmsg("relation \"%s.%s\" of the source does not exist on this node with OID %u",
							item->schema, item->name, item->oid),
					 errdetail("A snapshot from another major version of PostgreSQL has only rows."),
					 errhint("Take the snapshot from a member with this major version.")));
	}
}
