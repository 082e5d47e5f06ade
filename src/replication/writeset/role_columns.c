/*-------------------------------------------------------------------------
 *
 * role_columns.c
 *	  Tells whether any database of this server has a column that can name roles.
 *
 * DROP ROLE leaves the values of regrole and aclitem in users' tables, so the key of a dropped role
 * must not be used again where these exist (../roles/README.md).  CREATE ROLE cannot read the
 * catalogs of other databases, so each group has the answer for its own in shared memory.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/role_columns.h"

#include "access/genam.h"
#include "access/table.h"
#include "access/transam.h"
#include "catalog/pg_attribute.h"
#include "miscadmin.h"
#include "server/group/shared.h"
#include "util/catalog_rows.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

/* Returns true if a user's table in this database has a column that can name roles. */
static bool
find_column(void)
{
	Relation	catalog = table_open(AttributeRelationId, AccessShareLock);
	HTAB	   *types = raft_hash_create("raft_pg column types", 64, sizeof(Oid), sizeof(Oid),
										 CurrentMemoryContext);
	bool		is_found = false;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	row;

	ScanKeyInit(&key, Anum_pg_attribute_attrelid, BTGreaterEqualStrategyNumber, F_OIDGE,
				ObjectIdGetDatum(FirstNormalObjectId));
	scan = systable_beginscan(catalog, AttributeRelidNumIndexId, true, NULL, 1, &key);
	while (!is_found && HeapTupleIsValid(row = systable_getnext(scan)))
	{
		Form_pg_attribute column = RAFT_FORM(pg_attribute, row);
		char		kind;

		if (column->attisdropped || hash_search(types, &column->atttypid, HASH_FIND, NULL) != NULL)
			continue;
		kind = get_rel_relkind(column->attrelid);
		is_found = (kind == RELKIND_RELATION || kind == RELKIND_MATVIEW) &&
			raft_hash_add(types, &column->atttypid) && raft_type_has_oid_aliases(column->atttypid);
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return is_found;
}

void
raft_role_columns_load(RaftGroup *group)
{
	if (!raft_group_knows_role_columns(group) && find_column())
		raft_group_set_has_role_columns(group, true);
	pg_write_barrier();
	raft_group_set_knows_role_columns(group, true);
}

void
raft_role_columns_note(Oid table, const RaftCodec *codec)
{
	RaftGroup  *group;

	if (table >= FirstNormalObjectId && raft_codec_has_oid_aliases(codec) &&
		(group = raft_group_find_unlocked(MyDatabaseId)) != NULL)
		raft_group_set_has_role_columns(group, true);
}

bool
raft_role_columns_may_exist(void)
{
	foreach_group(group)
	{
		if (group->state == RAFT_GROUP_FREE)
			continue;
		if (!raft_group_knows_role_columns(group))
			return true;
		pg_read_barrier();
		if (raft_group_has_role_columns(group))
			return true;
	}

	/* A stopped node has no group to say so. */
	return raft_shared->has_stopped_node;
}
