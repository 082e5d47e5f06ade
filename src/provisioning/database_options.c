/*-------------------------------------------------------------------------
 *
 * database_options.c
 *	  Replicates IS_TEMPLATE and ALLOW_CONNECTIONS if they are set by UPDATE pg_database.
 *
 * ALTER DATABASE got these options only in PostgreSQL 9.5, so many tools still update the catalog.  Either
 * way, they are replicated like the database's owner (replication/ddl/role_statements.c).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "catalog/pg_database.h"
#include "miscadmin.h"
#include "provisioning/provisioning.h"
#include "replication/commit/fence.h"
#include "replication/ddl/role_statements.h"
#include "server/instance/node_label.h"
#include "util/privileges.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

bool
raft_sets_database_options(const RaftPermissions *wanted)
{
	Bitmapset  *others;

	if (wanted->relid != DatabaseRelationId || (wanted->requiredPerms & (ACL_INSERT | ACL_DELETE)) != 0 ||
		!raft_is_replicating_session() || raft_is_restricted_read_only())
		return false;
	others = bms_copy(wanted->updatedCols);
	others = bms_del_member(others, Anum_pg_database_datistemplate - FirstLowInvalidHeapAttributeNumber);
	others = bms_del_member(others, Anum_pg_database_datallowconn - FirstLowInvalidHeapAttributeNumber);
	return bms_is_empty(others);
}

void
raft_databases_after_query(EState *estate)
{
	bool		has_written = false;
	RaftGroup  *group;

	foreach_ptr(const ResultRelInfo, result, estate->es_opened_result_relations)
		has_written |= RelationGetRelid(result->ri_RelationDesc) == DatabaseRelationId;
	if (!has_written || !raft_is_replicating_session())
		return;
	group = raft_group_find(MyDatabaseId);
	CommandCounterIncrement();

	/* The query's own snapshot still sees the rows as they were. */
	foreach_tuple(old, raft_catalog_all(DatabaseRelationId, estate->es_snapshot))
	{
		Oid			database = RAFT_FORM(pg_database, old)->oid;
		HeapTuple	new = SearchSysCacheCopy1(DATABASEOID, ObjectIdGetDatum(database));

		if (new == NULL || !raft_database_is_replicated(database))
			continue;
		if (group != NULL &&
			(RAFT_FORM(pg_database, old)->datistemplate != RAFT_FORM(pg_database, new)->datistemplate ||
			 RAFT_FORM(pg_database, old)->datallowconn != RAFT_FORM(pg_database, new)->datallowconn))
			raft_refuse_on_follower(group);
	}
	raft_roles_after_update(estate->es_output_cid);
}
