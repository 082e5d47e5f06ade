/*-------------------------------------------------------------------------
 *
 * definitions.c
 *	  Replaces this node's catalog rows with those of the source of a Raft snapshot.
 *
 * catalog/merge.c stores the rows; this file deals with the other sessions.  Until we commit they
 * see the old catalog rows, and therefore read the old files, which only the commit deletes.
 *
 * Usually each OID means the same object after the snapshot as before, and invalidation messages
 * are all that a session needs.  That may not be so after a node's first snapshot, or after
 * pg_upgrade.  Neither PostgreSQL's caches nor those of drivers expect an OID to change its
 * meaning, so in these cases we terminate the sessions.  The node worker can continue, because it
 * finds its tables by name.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/definitions.h"

#include "access/transam.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_database.h"
#include "commands/extension.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/catalog/merge.h"
#include "replication/catalog/temporary_objects.h"
#include "replication/catalog/upgrade.h"
#include "replication/snapshot/locks.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/source_connection.h"
#include "server/net/peer.h"
#include "server/tables/index_rows.h"
#include "server/tables/preexisting_data.h"
#include "server/tables/task_rows.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

struct RaftDefinitions
{
	List	   *tables;			/* OIDs of users' non-index relations before the snapshot */
	List	   *indexes;		/* OIDs of the users' indexes before the snapshot */
	List	   *internal;		/* OIDs of raft_pg's internal relations, before the copy */
	bool		renumbers;		/* true if an OID may mean another object after the commit */
	RaftIndex	upgraded_at;	/* raft_upgraded_at() before the snapshot */
	RaftIndex	aligned_at;		/* raft_aligned_at() before the snapshot */
	int			requester;		/* PID of the process that asked for the snapshot */
	RaftStore  *store;			/* result of raft_merge_end(); lists the indexes to build */
};

/*
 * Adds a relation that exists before the snapshot to the appropriate list in "definitions".  A
 * user's relation other than an index is locked in EXCLUSIVE mode, which keeps out writers, and
 * also VACUUM, which would update its row of pg_class.  That lock is soon released again if the
 * relations are too many for the lock table.
 */
static void
add_relation(RaftDefinitions *definitions, Form_pg_class form)
{
	if (form->relnamespace == get_namespace_oid(RAFT_SCHEMA, false) ||
		(form->relkind == RELKIND_VIEW && getExtensionOfObject(RelationRelationId, form->oid) ==
		 get_extension_oid(RAFT_EXTENSION, false)))
		definitions->internal = lappend_oid(definitions->internal, form->oid);
	else if (form->relkind == RELKIND_INDEX || form->relkind == RELKIND_PARTITIONED_INDEX)
		definitions->indexes = lappend_oid(definitions->indexes, form->oid);
	else
	{
		definitions->tables = lappend_oid(definitions->tables, form->oid);
		LockRelationOid(form->oid, ExclusiveLock);
		raft_locks_release_early();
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
		raft_locks_expect_too_many();
	foreach_tuple(tuple, rows)
	{
		if (RAFT_FORM(pg_class, tuple)->oid >= FirstNormalObjectId)
			add_relation(definitions, RAFT_FORM(pg_class, tuple));
	}
	list_free_deep(rows);
	return definitions;
}

/* Callback for raft_merge_begin(): reports a built index as progress, and may release locks. */
static void
after_relation(Oid relation)
{
	raft_progress_index_done(relation);
	raft_locks_release_early();
}

void
raft_definitions_copy(RaftDefinitions *definitions)
{
	RaftMerge  *merge = raft_merge_begin(false, after_relation);
	StringInfoData batch;

	raft_progress_set_phase(RAFT_SNAPSHOT_DEFINING);
	raft_injection_point("snapshot_defining");
	raft_remote_copy("SELECT " RAFT_SCHEMA ".catalog_rows()");
	while (raft_remote_copy_row(&batch, 1))
		raft_merge_add(merge, batch.data, Max(batch.len, 0));
	definitions->renumbers |= raft_merge_renumbers(merge);
	definitions->store = raft_merge_end(merge);
}

/*
 * Updates raft.indexes after a Raft snapshot has copied the tables, and then builds their indexes,
 * or leaves them to the maintenance worker.
 *
 * raft.indexes has the source's rows at this point.  We delete the rows of indexes that do not
 * exist here.  In the other rows we keep the settings with which to build the index, but reset the
 * columns is_unbuilt and error, which describe the source's own builds.
 */
void
raft_definitions_build_indexes(RaftDefinitions *definitions)
{
	raft_progress_set_phase(RAFT_SNAPSHOT_INDEXING);
	foreach_ptr(RaftIndexRow, row, raft_index_rows(SnapshotSelf))
	{
		if (get_rel_relkind(row->index) == '\0')
			raft_index_row_delete(row->index);	/* it was a temporary index on the source */
		else if (row->is_unbuilt || row->error != NULL)
		{
			row->is_unbuilt = false;
			row->error = NULL;
			raft_index_row_store(row);
		}
	}
	raft_store_build_indexes(definitions->store);

	/* All indexes now follow this server's collation library, as after REINDEX DATABASE. */
	raft_task_add(RAFT_TASK_REFRESH, DEFAULT_COLLATION_OID, NULL);
}

/*
 * Terminates the sessions of this database with pg_terminate_backend(), because OIDs are about to
 * change their meaning.  Spares the process "requester" and raft_pg's workers.  If "is_upgrade" is
 * true, the only workers spared are the node worker and the snapshot worker, but connections from
 * other members are spared, too.
 *
 * Invalidation messages would not be enough, because some caches are never invalidated, such as
 * that of LookupOpclassInfo().  Our lock on the database makes new sessions wait in InitPostgres()
 * until we commit, as they do while CREATE DATABASE copies a template.
 */
void
raft_definitions_end_sessions(int requester, bool is_upgrade)
{
	const char *spared = !is_upgrade ? "backend_type ~ '^raft_pg '" :
		"backend_type ~ '^raft_pg (node|snapshot)'"
		" OR application_name ~ '^" RAFT_APPLICATION_NAME "'";
	bool		has_clients = false;

	LockSharedObject(DatabaseRelationId, MyDatabaseId, 0, ShareLock);
	SPI_connect();
	if (SPI_execute(psprintf("SELECT pid, application_name ~ '^" RAFT_APPLICATION_NAME "' IS NOT TRUE"
							 " FROM pg_stat_get_activity(NULL) WHERE pid <> %d AND NOT (%s)",
							 requester, spared), false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not terminate the sessions of this database");
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		int			pid = atoi(SPI_getvalue(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1));

		if (raft_database_of_process(pid) != MyDatabaseId)
			continue;
		(void) DirectFunctionCall2(pg_terminate_backend, Int32GetDatum(pid), Int64GetDatum(0));
		has_clients |= SPI_getvalue(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 2)[0] == 't';
	}
	if (has_clients)
		ereport(LOG,
				(errmsg("terminating the sessions of this database because its objects get the OIDs of the Raft group")));
	SPI_finish();
}

void
raft_definitions_lock(const RaftDefinitions *definitions)
{
	bool		is_upgrade = definitions->upgraded_at != 0 || raft_upgraded_at() != 0 ||
		definitions->aligned_at != raft_aligned_at();
	List	   *relations = raft_locks_are_too_many() ? NIL :
		list_concat_copy(definitions->tables, definitions->indexes);

	if (definitions->renumbers || is_upgrade)
	{
		raft_definitions_end_sessions(definitions->requester, is_upgrade);
		relations = list_concat(relations, definitions->internal);
	}
	foreach_oid(relation, relations)
		raft_locks_exclude(relation);
}
