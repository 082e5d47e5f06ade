/*-------------------------------------------------------------------------
 *
 * definitions.c
 *	  Replaces this node's catalog rows with those of the source.
 *
 * catalog/merge.c stores the rows; this file deals with the other sessions.  They see the old rows
 * until we commit, and so the old files, which only the commit deletes.
 *
 * Usually each OID means the same object afterwards, and invalidation messages are all that a
 * session needs.  That is not so after a node's first snapshot, or after pg_upgrade.  Neither
 * PostgreSQL's caches nor those of drivers expect an OID to change its meaning, so we end the
 * sessions then.  The node worker goes on: it finds its tables by name.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/definitions.h"

#include "access/transam.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_database.h"
#include "commands/extension.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/catalog/merge.h"
#include "replication/catalog/temporary.h"
#include "replication/catalog/upgrade.h"
#include "replication/snapshot/locks.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/remote.h"
#include "server/catalog/indexes.h"
#include "server/catalog/own_rows.h"
#include "server/net/peer.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

struct RaftDefinitions
{
	List	   *tables;			/* OIDs of the users' old relations, other than indexes */
	List	   *indexes;		/* of their indexes */
	List	   *own;			/* of raft_pg's old relations */
	bool		renumbers;		/* an OID may mean another object after the commit */
	RaftIndex	upgraded_at;	/* these two as before the snapshot: see catalog/upgrade.h */
	RaftIndex	aligned_at;
	int			requester;
	RaftStore  *store;
};

/* Notes an old relation.  Locks out its writers, and VACUUM, which would change its row. */
static void
add_relation(RaftDefinitions *definitions, Form_pg_class form)
{
	if (form->relnamespace == get_namespace_oid(RAFT_SCHEMA, false) ||
		(form->relkind == RELKIND_VIEW && getExtensionOfObject(RelationRelationId, form->oid) ==
		 get_extension_oid(RAFT_EXTENSION, false)))
		definitions->own = lappend_oid(definitions->own, form->oid);
	else if (form->relkind == RELKIND_INDEX || form->relkind == RELKIND_PARTITIONED_INDEX)
		definitions->indexes = lappend_oid(definitions->indexes, form->oid);
	else
	{
		definitions->tables = lappend_oid(definitions->tables, form->oid);
		LockRelationOid(form->oid, ExclusiveLock);
		raft_locks_shed();
	}
}

RaftDefinitions *
raft_definitions_begin(bool is_first, int requester)
{
	RaftDefinitions *definitions = palloc0(sizeof(RaftDefinitions));
	List	   *rows;

	definitions->requester = requester;
	definitions->upgraded_at = raft_upgraded_at();
	definitions->aligned_at = raft_aligned_at();
	definitions->renumbers = is_first && raft_find_user_object() != NULL;
	raft_temporary_evict_all();
	rows = raft_catalog_all(RelationRelationId, NULL);
	if (!raft_locks_fit(list_length(rows)))
		raft_locks_give_up();
	foreach_tuple(tuple, rows)
	{
		if (RAFT_FORM(pg_class, tuple)->oid >= FirstNormalObjectId)
			add_relation(definitions, RAFT_FORM(pg_class, tuple));
	}
	list_free_deep(rows);
	return definitions;
}

void
raft_definitions_copy(RaftDefinitions *definitions)
{
	RaftMerge  *merge = raft_merge_begin(false, raft_locks_shed);
	StringInfoData batch;

	raft_progress_set_phase(RAFT_SNAPSHOT_DEFINING);
	raft_remote_copy("SELECT " RAFT_SCHEMA ".catalog_rows()");
	while (raft_remote_copy_row(&batch, 1))
		raft_merge_add(merge, batch.data, Max(batch.len, 0));
	definitions->renumbers |= raft_merge_renumbers(merge);
	definitions->store = raft_merge_end(merge);
}

/* raft.indexes has the source's rows.  Its settings hold here, too, but not what it has built. */
void
raft_definitions_build_indexes(RaftDefinitions *definitions)
{
	raft_progress_set_phase(RAFT_SNAPSHOT_INDEXING);
	foreach_ptr(RaftIndexRow, row, raft_index_rows(SnapshotSelf))
	{
		if (get_rel_relkind(row->index) == '\0')
			raft_index_row_delete(row->index);	/* a temporary one */
		else if (row->is_unbuilt || row->error != NULL)
		{
			row->is_unbuilt = false;
			row->error = NULL;
			raft_index_row_store(row);
		}
	}
	raft_store_build_indexes(definitions->store);
}

/*
 * New sessions wait for our commit, since InitPostgres() locks the database, as it does for CREATE
 * DATABASE.  Some caches are never invalidated, such as that of LookupOpclassInfo().
 */
void
raft_definitions_end_sessions(int requester, bool is_upgrade)
{
	const char *spared = !is_upgrade ? "backend_type ~ '^raft_pg '" :
		"backend_type ~ '^raft_pg (node|snapshot)'"
		" OR application_name ~ '^" RAFT_APPLICATION_NAME "'";

	LockSharedObject(DatabaseRelationId, MyDatabaseId, 0, ShareLock);
	SPI_connect();
	if (SPI_execute(psprintf("SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL)"
							 " WHERE datid = %u AND pid <> %d AND NOT (%s)",
							 MyDatabaseId, requester, spared), false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not terminate the sessions of this database");
	if (SPI_processed > 0)
		ereport(LOG,
				(errmsg("terminating the sessions of this database because its objects get the OIDs of the Raft group")));
	SPI_finish();
}

void
raft_definitions_lock(const RaftDefinitions *definitions)
{
	bool		is_upgrade = definitions->upgraded_at != 0 || raft_upgraded_at() != 0 ||
		definitions->aligned_at != raft_aligned_at();
	List	   *relations =
		raft_locks_are_shed() ? NIL : list_concat_copy(definitions->tables, definitions->indexes);

	if (definitions->renumbers || is_upgrade)
	{
		raft_definitions_end_sessions(definitions->requester, is_upgrade);
		relations = list_concat(relations, definitions->own);
	}
	foreach_oid(relation, relations)
		raft_locks_exclude(relation);
}
