/*-------------------------------------------------------------------------
 *
 * shared_rows.c
 *	  Finds the rows that the transaction has written in the catalogs of roles and databases.
 *
 * PostgreSQL does not report changes of memberships or privileges to hooks, and a statement can
 * change more than it names (CASCADE, DROP OWNED).  So we find the rows as for DDL: the statistics
 * counters say how many there are in each catalog, and their xmin and xmax say which
 * (writeset/row_versions.c).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/shared_rows.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_auth_members.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "catalog/pg_db_role_setting.h"
#include "catalog/pg_parameter_acl.h"
#include "catalog/pg_shdescription.h"
#include "catalog/pg_shseclabel.h"
#include "catalog/pg_tablespace.h"
#include "pgstat.h"
#include "replication/writeset/row_versions.h"
#include "util/pg_private.h"

/* The catalogs, and the adjacent OID columns of each that make up RaftSharedRow.key. */
static const struct
{
	Oid			oid;
	int			n_keys;
	Size		offset;			/* offset of the first of these columns */
}			catalogs[RAFT_SHARED_CATALOGS] = {
	[RAFT_SHARED_ROLES] = {AuthIdRelationId, 1, 0},
	[RAFT_SHARED_MEMBERSHIPS] = {AuthMemRelationId, 2, offsetof(FormData_pg_auth_members, roleid)},
	[RAFT_SHARED_SETTINGS] = {DbRoleSettingRelationId, 2, 0},
	[RAFT_SHARED_PARAMETERS] = {ParameterAclRelationId, 1, 0},
	[RAFT_SHARED_COMMENTS] = {SharedDescriptionRelationId, 2, 0},
	[RAFT_SHARED_LABELS] = {SharedSecLabelRelationId, 2, 0},
	[RAFT_SHARED_TABLESPACES] = {TableSpaceRelationId, 1, 0},
	[RAFT_SHARED_DATABASES] = {DatabaseRelationId, 1, 0},
};

/* The state of the search in one catalog. */
typedef struct Search
{
	RaftSharedCatalog catalog;
	HTAB	   *by_key;			/* the RaftSharedRow for each key */
	List	   *rows;			/* the RaftSharedRows of "by_key", in the order in which they were
								 * found */
} Search;

/* RaftVersionVisitor that stores a copy of the tuple in the RaftSharedRow for its key. */
static void
add_version(HeapTuple tuple, bool is_new, void *arg)
{
	Search	   *search = arg;
	RaftSharedRow empty = {0};
	RaftSharedRow *row;
	bool		found;

	memcpy(empty.key, (char *) GETSTRUCT(tuple) + catalogs[search->catalog].offset,
		   catalogs[search->catalog].n_keys * sizeof(Oid));
	row = hash_search(search->by_key, empty.key, HASH_ENTER, &found);
	if (!found)
	{
		*row = empty;
		search->rows = lappend(search->rows, row);
	}
	*(is_new ? &row->new : &row->old) = heap_copytuple(tuple);
}

RaftSharedMark
raft_shared_rows_mark(void)
{
	RaftSharedMark mark;

	CommandCounterIncrement();
	mark.command = GetCurrentCommandId(false);
	for (int i = 0; i < RAFT_SHARED_CATALOGS; i++)
		mark.versions[i] = raft_write_counts(catalogs[i].oid).versions;
	return mark;
}

RaftSharedRows *
raft_shared_rows_find(const RaftSharedMark *mark)
{
	RaftSharedRows *rows = palloc0(sizeof(RaftSharedRows));
	RaftSharedMark now = raft_shared_rows_mark();

	rows->since = mark->command;
	for (int i = 0; i < RAFT_SHARED_CATALOGS; i++)
	{
		/* track_counts can be off in a database without a node.  Then we read all pages. */
		int64		n = pgstat_track_counts ? now.versions[i] - mark->versions[i] : PG_INT64_MAX;
		Search		search = {.catalog = i};
		Relation	catalog;

		if (n == 0)
			continue;
		search.by_key = raft_hash_create("raft_pg shared rows", 16, 2 * sizeof(Oid),
										 sizeof(RaftSharedRow), CurrentMemoryContext);
		catalog = table_open(catalogs[i].oid, AccessShareLock);
		raft_versions_visit_recent(catalog, mark->command, n, add_version, &search);
		table_close(catalog, AccessShareLock);
		rows->of[i] = search.rows;
	}
	return rows;
}
