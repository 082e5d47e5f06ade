/*-------------------------------------------------------------------------
 *
 * format_0.c
 *	  Recognizes the data of the candidates before 1.0, which move into a new group by adoption.
 *
 * They call their SQL version 1.0 too, but have other functions and messages.  Their log may hold
 * the only copy of acknowledged transactions, and raft.in_doubt that of prepared ones.  So we run
 * such a node, but only as a group of one and without DDL, until raft_leave() has made it a plain
 * database.  Three things differ for that:
 *
 * - raft.failover_slots has another name, and no index (table.c);
 * - there is no raft.leaders (leaders.c);
 * - an entry deletes all rows of pg_shdepend for an object (replication/catalog/privileges.c).
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/format_0.h"

#include "access/transam.h"
#include "catalog/namespace.h"
#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "server/tables/table.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

/* The functions in schema "raft" that are gone, have other columns, or would talk to members. */
static const char *const refused_functions[] = {
	"ask_facts", "ask_findings", "ask_templates", "cluster", "founder", "may_have_rows", "snapshots",
	"standing", "stream", "transfer_for_member"
};

bool
raft_is_format_0(void)
{
	Oid			schema;

	return !raft_has_version_1_1() && OidIsValid(schema = get_namespace_oid(RAFT_SCHEMA, true)) &&
		OidIsValid(get_relname_relid(RAFT_FORMAT_0_SLOTS, schema)) &&
		OidIsValid(get_relname_relid("applied", schema));
}

void
raft_report_format_0(int level)
{
	if (raft_is_format_0())
		ereport(level,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("database \"%s\" was made by a release candidate from before version 1.0 of raft_pg",
						get_database_name(MyDatabaseId)),
				 errdetail("Its group cannot be updated in place.  No data is lost."),
				 errhint("Stop the other servers.  On the last leader, call raft_recover() and raft_leave(), and adopt the data: see \"Coming from a release candidate\" in the manual's page on upgrades.")));
}

HeapTuple
raft_format_0_last_slot(Relation table, ScanKey keys, int n_keys, Snapshot snapshot)
{
	HeapTuple	last = NULL;

	/* Each row begins with the slot's name. */
	foreach_tuple(row, raft_catalog_scan(RelationGetRelid(table), InvalidOid, keys, n_keys, snapshot))
	{
		if (last == NULL || strcmp(GETSTRUCT(row), GETSTRUCT(last)) > 0)
			last = row;
	}
	return last;
}

void
raft_format_0_before_call(Oid function)
{
	if (function < FirstNormalObjectId || !raft_is_format_0() ||
		get_func_namespace(function) != get_namespace_oid(RAFT_SCHEMA, false))
		return;
	for (size_t i = 0; i < lengthof(refused_functions); i++)
	{
		if (strcmp(get_func_name(function), refused_functions[i]) == 0)
			raft_report_format_0(ERROR);
	}
}
