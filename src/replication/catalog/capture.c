/*-------------------------------------------------------------------------
 *
 * capture.c
 *	  Puts the catalog rows that a transaction has written into its log entry.
 *
 * We look for these rows at the commit.  Other nodes then go from the catalogs before the transaction to
 * those after it in one step, and get the write set under the final table definitions.  We take no lock to
 * serialize concurrent DDL: PostgreSQL's own locks prevent two transactions from writing the same catalog
 * row.
 *
 * A transaction whose rows are streamed sends its catalog changes in several steps instead: see steps.c.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/relation.h"
#include "access/table.h"
#include "catalog/catalog.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_partitioned_table.h"
#include "catalog/pg_shdepend.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/catalog/entry.h"
#include "replication/catalog/files.h"
#include "replication/catalog/privileges.h"
#include "replication/catalog/refresh.h"
#include "replication/catalog/rows.h"
#include "replication/catalog/upgrade.h"
#include "replication/indexes/creators.h"
#include "replication/roles/role_oids.h"
#include "replication/roles/roles.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/oid_columns.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/uncaptured_writes.h"
#include "server/log/log.h"
#include "server/tables/format_0.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "storage/sinval.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/*
 * The catalog changes of the transaction that is committing, in TopTransactionContext; NULL if it
 * has no catalog rows to send.
 */
static RaftChanges *captured = NULL;
static bool needs_entry = false;	/* true if the committing transaction needs a log entry for
									 * catalog rows, a rewritten relation or a rebuilt index */
static List *reindexed = NIL;	/* OIDs of the indexes that other nodes rebuild in the background */

/* True if record_first_writer() has changed rows of raft.indexes, which the entry must carry. */
static bool is_first_writer = false;

/*
 * The encoded description of the materialized views that the committing transaction has refreshed
 * (refresh.c).  It is sent in place of catalog rows, which cannot be sent during a rolling
 * upgrade.  NULL outside an upgrade, and if there is nothing to describe.
 */
static StringInfo refreshes = NULL;

/* The data for the entry's RAFT_SEGMENT_OLD_TABLES, or NULL. */
static StringInfo old_tables = NULL;

/* --- deciding whether the changes are sent, stay local, or are refused --- */

/*
 * Raises the error for a transaction that has changed permanent objects, although
 * raft_pg.local_writes is on or was switched after the transaction's first write.
 */
static void
refuse_local(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot change permanent objects with \"raft_pg.local_writes\" on"),
			 errdetail("An object must have the same definition and the same OID on all nodes."),
			 errhint("Execute the statement on the leader, in a transaction without that setting.")));
}

/* A RaftOidVisitor for values that a column gets by a change of its type. */
static void
note_converted(const List *oids, void *table)
{
	raft_role_oids_note(oids, RelationGetRelid((Relation) table), false);
}

/*
 * Checks a column of an ordinary table whose type ALTER TABLE may have changed without a rewrite.
 * "old" is the column's former row of pg_attribute.  Does nothing if the old type no longer exists.
 *
 * Each server has its own OIDs for roles.  So we refuse the changes if the column is converted from
 * regrole (or another type that contains OIDs of roles or databases) to a plain number, or the
 * reverse.  If it is converted from another number to oid, we check its values like new ones.
 */
static void
check_conversion(RaftChanges *changes, Form_pg_attribute old)
{
	Oid			type = get_atttype(old->attrelid, old->attnum);

	if (!OidIsValid(type) || type == old->atttypid ||
		get_rel_relkind(old->attrelid) != RELKIND_RELATION ||
		!SearchSysCacheExists1(TYPEOID, ObjectIdGetDatum(old->atttypid)))
		return;
	foreach_ptr(const RaftFileChange, change, changes->relations)
	{
		if (change->oid == old->attrelid && change->file_source != change->oid)
			return;
	}
	if (raft_type_has_oid_aliases(type) == raft_type_has_oid_aliases(old->atttypid))
	{
		if (changes->is_final && raft_is_replicated(old->attrelid) &&
			!raft_codec_has_oids(raft_codec_make(old->atttypid)))
		{
			Relation	table = table_open(old->attrelid, AccessShareLock);

			raft_column_visit_oids(table, old->attnum, note_converted, table);
			table_close(table, NoLock);
		}
		return;
	}
	ereport(raft_changes_refuse(changes),
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot replicate the conversion of column \"%s\" of table \"%s\"",
					NameStr(old->attname), get_rel_name(old->attrelid)),
			 errdetail("It keeps the stored OIDs of roles or databases, which differ between nodes."),
			 errhint("Convert it with a USING clause that rewrites the table, such as a cast to bigint.")));
}

void
raft_catalog_check_oid_aliases(RaftChanges *changes)
{
	foreach_ptr(const RaftChange, change, changes->rows)
	{
		if (change->catalog->oid == PartitionedRelationId && change->is_new)
		{
			Oid			table = RAFT_FORM(pg_partitioned_table, change->row)->partrelid;

			if (changes->is_final)
				raft_check_partition_key(table);
			else if (raft_partition_key_has_oid_aliases(table))
				changes->is_refused = true;
		}
		else if (change->catalog->oid == AttributeRelationId && !change->is_new)
			check_conversion(changes, RAFT_FORM(pg_attribute, change->row));
	}
}

/* Returns true if this node has no log yet, or was removed from its group. */
static bool
allows_local_ddl(void)
{
	RaftNodeRow node;

	return !raft_log_exists() || (raft_node_row_read(&node) && node.removed_at != 0);
}

void
raft_catalog_check_ddl(void)
{
	if (raft_writes_are_local() && !raft_writes_are_forced_local() && !allows_local_ddl())
		refuse_local();
	if (!raft_writes_are_local() && !raft_upgrade_allows_ddl())
		raft_upgrade_refuse_ddl();
}

/*
 * Decides whether the transaction's catalog changes are sent to other nodes, stay on this node, or
 * are refused with an ERROR, and sets "captured", "refreshes" and "needs_entry" accordingly.
 *
 * Changes of permanent objects are allowed to stay on this node in two cases: if raft_pg itself
 * forces local writes, as while the database is being adopted, and if raft_pg.local_writes was on
 * for all writes of the transaction and the node has no log yet.  In both cases, a later snapshot
 * (or the alignment after pg_upgrade) copies the changes to other nodes, or replaces them here.  The
 * setting also works on a node that was removed from its group, since that never runs again.
 */
static void
decide_replication(RaftChanges *changes)
{
	bool		has_rows = changes->rows != NIL;

	raft_catalog_check_oid_aliases(changes);
	if (raft_writes_are_forced_local())
		return;
	if (raft_writes_are_local() && !raft_local_writes_toggled() &&
		(!has_rows || allows_local_ddl()))
		return;
	if ((raft_writes_are_local() || raft_local_writes_toggled()) &&
		(has_rows || raft_files_need_contents(changes->relations, false)))
		refuse_local();
	foreach_ptr(const RaftFileChange, change, changes->relations)
	{
		if (change->is_reindexed)
			reindexed = lappend_oid(reindexed, change->oid);
	}
	needs_entry = raft_files_need_contents(changes->relations, true) || has_rows || reindexed != NIL;
	old_tables = raft_files_old_tables(changes->relations);
	if (has_rows && !raft_upgrade_allows_ddl())
	{
		if ((refreshes = raft_refresh_encode(changes)) == NULL)
			raft_upgrade_refuse_ddl();
	}
	else if (has_rows)
	{
		raft_report_format_0(ERROR);	/* its applier could not read the entry */
		captured = changes;
	}

	/* If catalog rows give a table an empty file, its indexes are built last (relations.c). */
	foreach_ptr(const RaftFileChange, change, captured != NULL ? changes->relations : NIL)
	{
		if (!OidIsValid(change->file_source))
			raft_capture_defer_indexes((RaftFile) {change->oid, change->file});
	}

	/* At this point, any changed catalog rows must be on their way into the log entry. */
	raft_assert(!has_rows || (needs_entry && raft_catalog_is_changed()));
}

/*
 * Finds the transaction's catalog changes, and has decide_replication() keep them for the log
 * entry, leave them local, or refuse them.  Does nothing if the transaction has written no
 * replicated catalog.
 */
static void
capture_changes(bool will_prepare)
{
	MemoryContext context;

	if (raft_changes_catalogs() == NIL)
		return;
	context = MemoryContextSwitchTo(TopTransactionContext);
	PushActiveSnapshot(GetTransactionSnapshot());
	decide_replication(raft_changes_find(FirstCommandId, true, will_prepare));
	PopActiveSnapshot();
	MemoryContextSwitchTo(context);
}

/* Calls raft_creator_record_writer() for each table that this transaction may have found empty. */
static void
record_first_writer(void)
{
	slist_iter	iter;

	slist_foreach(iter, raft_capture_files())
	{
		const RaftTableWrites *writes = slist_container(RaftTableWrites, link, iter.cur);
		Relation	table;

		if (!writes->may_be_first || writes->settings_vary ||
			!raft_is_current_xid(writes->first_xid) ||
			(table = try_relation_open(writes->file.table, AccessShareLock)) == NULL)
			continue;
		PushActiveSnapshot(GetTransactionSnapshot());
		if (table->rd_rel->relfilenode == writes->file.file)
			is_first_writer |= raft_creator_record_writer(table, writes->first_settings);
		PopActiveSnapshot();
		relation_close(table, AccessShareLock);
	}
}

void
raft_catalog_xact_event(XactEvent event)
{
	captured = NULL;
	refreshes = NULL;
	reindexed = NIL;
	old_tables = NULL;
	needs_entry = is_first_writer = false;
	if (event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE)
		return;
	record_first_writer();
	capture_changes(event == XACT_EVENT_PRE_PREPARE);
}

const RaftChanges *
raft_catalog_changes(void)
{
	return captured;
}

void
raft_catalog_assume_changed(void)
{
	raft_assert(refreshes == NULL);
	if (captured == NULL)
		captured = MemoryContextAllocZero(TopTransactionContext, sizeof(RaftChanges));
	needs_entry = true;
}

bool
raft_catalog_is_changed(void)
{
	return captured != NULL || refreshes != NULL;
}

bool
raft_catalog_needs_entry(void)
{
	return needs_entry;
}

List *
raft_catalog_reindexed(void)
{
	return reindexed;
}

/* If the segment does not fit, other nodes only miss the chance to free their disks early. */
void
raft_catalog_encode_old_tables(StringInfo entry, Size limit)
{
	if (old_tables != NULL && entry->len + RAFT_SEGMENT_HEADER + old_tables->len <= limit)
		raft_segment_append(entry, RAFT_SEGMENT_OLD_TABLES, old_tables->data, old_tables->len);
}

/* --- records --- */

/* The catalog segment that is being appended to the transaction's entry. */
typedef struct Output
{
	RaftStream *stream;
	int			segment;		/* offset in stream->data at which the segment's records begin */
} Output;

/* Begins a segment of type RAFT_SEGMENT_CATALOG in the stream. */
static Output
begin_output(RaftStream *stream)
{
	return (Output) {stream, raft_segment_begin(&stream->data, RAFT_SEGMENT_CATALOG)};
}

/*
 * Ends a catalog segment by appending the checksum of its records; a segment without records is
 * removed instead.  Then calls the stream's drain callback, which may send the accumulated data as
 * chunks.
 */
static void
end_output(Output *output)
{
	StringInfo	out = &output->stream->data;

	if (out->len > output->segment)
		pq_sendint32(out, raft_catalog_checksum(out->data + output->segment,
												out->len - output->segment));
	raft_segment_end(out, output->segment);
	output->stream->drain(output->stream);
}

/*
 * Begins a record by appending its type, and returns the buffer to which the caller must append
 * the record's data.  Starts a new segment first if the current one has reached
 * RAFT_SEGMENT_BYTES.
 */
static StringInfo
begin_record(Output *output, RaftCatalogRecord type)
{
	CHECK_FOR_INTERRUPTS();
	if (raft_reaches(output->stream->data.len - output->segment, RAFT_SEGMENT_BYTES))
	{
		end_output(output);
		*output = begin_output(output->stream);
	}
	pq_sendint8(&output->stream->data, type);
	return &output->stream->data;
}

/* --- locks and invalidations --- */

/*
 * Returns the OIDs of the relations for which the transaction has queued an invalidation message
 * of the given type, such as SHAREDINVALRELCACHE_ID, sorted and without duplicates.  InvalidOid in
 * the list stands for all relations.  Relies on xactGetCommittedInvalidationMessages().
 */
static List *
invalidated_relations(int8 type)
{
	SharedInvalidationMessage *messages;
	bool		init_file;
	int			n = xactGetCommittedInvalidationMessages(&messages, &init_file);
	List	   *relations = NIL;

	for (int i = 0; i < n; i++)
	{
		/* SharedInvalRelSyncMsg has the same layout as SharedInvalRelcacheMsg, so "rc" fits both */
		if (messages[i].id == type)
			relations = lappend_oid(relations, messages[i].rc.relId);
	}
	list_sort(relations, list_oid_cmp);
	list_deduplicate_oid(relations);
	return relations;
}

/*
 * Appends a record of type "record", containing the relation's OID, for each relation for which
 * this transaction has queued a shared invalidation message with the ID "type".  Temporary and
 * dropped relations are left out.
 */
static void
send_invalidations(Output *output, int8 type, RaftCatalogRecord record)
{
	foreach_oid(oid, invalidated_relations(type))
	{
		if (!OidIsValid(oid) ||
			(get_rel_relkind(oid) != '\0' && get_rel_persistence(oid) != RELPERSISTENCE_TEMP))
			pq_sendint32(begin_record(output, record), oid);
	}
}

/*
 * Appends the transaction's invalidations of the relcache and of logical decoding's cache.
 *
 * Storing the catalog rows on another node does not generate all of these invalidations.  When
 * PostgreSQL changes a trigger or a policy, for example, it invalidates the table with an explicit
 * call of CacheInvalidateRelcache().
 */
static void
send_all_invalidations(Output *output)
{
	send_invalidations(output, SHAREDINVALRELCACHE_ID, RAFT_CATALOG_INVALIDATE);
#ifdef SHAREDINVALRELSYNC_ID
	send_invalidations(output, SHAREDINVALRELSYNC_ID, RAFT_CATALOG_RESYNC);
#endif
}

void
raft_catalog_encode_invalidations(RaftStream *stream)
{
	SharedInvalidationMessage *messages;
	bool		init_file;
	Output		output;

	if (captured != NULL || xactGetCommittedInvalidationMessages(&messages, &init_file) == 0)
		return;
	output = begin_output(stream);
	send_all_invalidations(&output);
	end_output(&output);
}

/*
 * Returns the strongest lock that this backend holds on a relation.  Returns NoLock if that is
 * weaker than ShareUpdateExclusiveLock, the weakest mode that DDL takes to exclude other DDL.
 */
static LOCKMODE
strongest_lock(Oid relation)
{
	LOCKTAG		tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, relation);
	for (LOCKMODE mode = AccessExclusiveLock; mode >= ShareUpdateExclusiveLock; mode--)
	{
		if (raft_lock_is_held(&tag, mode))
			return mode;
	}
	return NoLock;
}

/* Appends a record for each object that has lost rows of pg_shdepend. */
static void
send_dependents(Output *output, const RaftChanges *changes)
{
	foreach_ptr(const List, deletions, raft_shdepend_deletions(changes))
		raft_shdepend_send_deletions(begin_record(output, RAFT_CATALOG_DEPENDENT), deletions);
}

/*
 * Appends the records that other nodes apply before the transaction's changes of roles.
 *
 * These are the header record; for each user's relation whose relcache entry we have invalidated,
 * our strongest lock if it is at least ShareUpdateExclusiveLock, which other nodes take as well;
 * and the deleted rows of pg_shdepend.  Other nodes must delete those rows this early,
 * because the transaction may also drop a role to which they refer.
 */
void
raft_catalog_encode_locks(RaftStream *stream, const RaftChanges *changes)
{
	Output		output;

	if (changes == NULL)
		return;
	output = begin_output(stream);
	raft_rows_send_header(begin_record(&output, RAFT_CATALOG_HEADER));
	foreach_oid(oid, invalidated_relations(SHAREDINVALRELCACHE_ID))
	{
		LOCKMODE	mode = IsCatalogRelationOid(oid) ? NoLock : strongest_lock(oid);

		if (mode != NoLock)
		{
			pq_sendint32(begin_record(&output, RAFT_CATALOG_LOCK), oid);
			pq_sendint32(&stream->data, mode);
		}
	}
	send_dependents(&output, changes);
	end_output(&output);
}

/* --- rows --- */

/*
 * Appends a segment that describes the roles to which new rows of pg_shdepend refer, but only those roles
 * that are not replicated and so may exist on this server alone.  A node that does not have such a role
 * creates a placeholder role, that is, a role of the same name that cannot log in.  Appends nothing if
 * there are no such roles.
 */
static void
send_placeholder_roles(StringInfo out, const RaftChanges *changes)
{
	List	   *roles = NIL;
	StringInfo	data;

	foreach_ptr(const RaftChange, change, changes->rows)
	{
		Form_pg_shdepend row = RAFT_FORM(pg_shdepend, change->row);

		if (change->is_new && change->catalog->oid == SharedDependRelationId &&
			row->refclassid == AuthIdRelationId)
			roles = lappend_oid(roles, row->refobjid);
	}
	list_sort(roles, list_oid_cmp);
	list_deduplicate_oid(roles);
	data = raft_records_encode(raft_roles_placeholders(roles));
	if (data->len > 0)
		raft_segment_append(out, RAFT_SEGMENT_PLACEHOLDER_ROLES, data->data, data->len);
}

/* Appends the record for an inserted catalog row, and that for the kept items of its ACL, if any. */
static void
send_new_row(Output *output, const RaftChange *change)
{
	StringInfo	kept = change->old_acl != NULL ? makeStringInfo() : NULL;
	HeapTuple	row = kept != NULL ? raft_acl_omit_kept(change, kept) : change->row;

	/* The default tablespace may only stand in for one that this server does not have. */
	if (change->stays_in_default && raft_has_version_1_1())
	{
		row = heap_copytuple(row);
		RAFT_FORM(pg_class, row)->reltablespace = RAFT_SAME_TABLESPACE;
	}
	raft_row_send(begin_record(output, RAFT_CATALOG_NEW), change->catalog, row);
	if (kept != NULL)
		appendBinaryStringInfo(begin_record(output, RAFT_CATALOG_KEPT_ITEMS), kept->data, kept->len);
}

/*
 * If "are_new" is true, appends the records for each inserted catalog row in changes->rows.
 * Otherwise, appends a record with the key and checksum of each deleted row in that list, except
 * for those that send_dependents() has sent.
 */
static void
send_rows(Output *output, const RaftChanges *changes, bool are_new)
{
	MemoryContext context = raft_context_enter("raft_pg catalog row");

	foreach_ptr(const RaftChange, change, changes->rows)
	{
		if (change->is_new && are_new)
			send_new_row(output, change);
		else if (!change->is_new && !are_new && change->catalog->oid != SharedDependRelationId)
			raft_row_send_key(begin_record(output, RAFT_CATALOG_OLD), change->catalog, change->row);
		MemoryContextReset(context);
	}
	raft_context_leave(context);
}

/*
 * Appends the segment of send_placeholder_roles(), if any, and then the old rows, the new rows and the end
 * record.  Returns the last segment, which the caller must end.  Detoasting needs an active snapshot.
 */
static Output
send_changes(RaftStream *stream, const RaftChanges *changes)
{
	Output		output;

	send_placeholder_roles(&stream->data, changes);
	output = begin_output(stream);
	send_rows(&output, changes, false);
	send_rows(&output, changes, true);
	pq_sendint32(begin_record(&output, RAFT_CATALOG_END), raft_next_oid());
	return output;
}

void
raft_catalog_encode_step(RaftStream *stream, const RaftChanges *changes, const List *locked)
{
	Output		output = begin_output(stream);

	raft_rows_send_header(begin_record(&output, RAFT_CATALOG_HEADER));
	foreach_oid(oid, locked)
		pq_sendint32(begin_record(&output, RAFT_CATALOG_WEAK_LOCK), oid);
	send_dependents(&output, changes);
	end_output(&output);
	output = send_changes(stream, changes);
	foreach_oid(oid, locked)
		pq_sendint32(begin_record(&output, RAFT_CATALOG_INVALIDATE), oid);

	/* A change of a publication also affects the decoding of tables that it has not locked. */
	pq_sendint32(begin_record(&output, RAFT_CATALOG_RESYNC), InvalidOid);
	end_output(&output);
}

void
raft_catalog_encode_rows(RaftStream *stream, const RaftChanges *changes)
{
	Output		output;
	int			settings;

	if (refreshes != NULL)
		raft_segment_append(&stream->data, RAFT_SEGMENT_REFRESH, refreshes->data, refreshes->len);
	if (changes == NULL && !is_first_writer)
		return;
	PushActiveSnapshot(GetTransactionSnapshot());
	if (changes != NULL)
	{
		raft_role_names_lock();
		output = send_changes(stream, changes);
		send_all_invalidations(&output);
		end_output(&output);
	}
	settings = raft_segment_begin(&stream->data, RAFT_SEGMENT_INDEX_SETTINGS);
	raft_creators_encode(&stream->data);
	raft_segment_end(&stream->data, settings);
	PopActiveSnapshot();
}
