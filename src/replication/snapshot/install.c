/*-------------------------------------------------------------------------
 *
 * install.c
 *	  Replaces this node's replicated state with a Raft snapshot, in one transaction.
 *
 * Other sessions see the old state until the commit, and a crash or an error before the commit
 * leaves the old state intact.  Besides the users' data, the state includes what raft_pg's
 * internal tables say: the applied index, the apply function, the configuration, the failed and
 * the skipped commands, and the list of replicated tables.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/install.h"

#include "access/commit_ts.h"
#include "access/table.h"
#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/partition.h"
#include "catalog/pg_am.h"
#include "commands/sequence.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgwriter.h"
#include "replication/builtins/xids.h"
#include "replication/catalog/portability.h"
#include "replication/indexes/build.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/order/applied_index.h"
#include "replication/order/commit_locks.h"
#include "replication/order/twophase_hooks.h"
#include "replication/roles/roles.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/disk_space.h"
#include "replication/snapshot/items.h"
#include "replication/snapshot/locks.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/role_oids.h"
#include "replication/snapshot/shared.h"
#include "replication/snapshot/source.h"
#include "replication/snapshot/table_rows.h"
#include "replication/writeset/replicated_tables.h"
#include "server/instance/node_label.h"
#include "server/tables/node.h"
#include "server/tables/preexisting_data.h"
#include "server/tables/skips.h"
#include "server/tables/table.h"
#include "server/tables/write_permission.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/architecture.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/injection_point.h"
#include "util/table_storage.h"
#include "utils/fmgrprotos.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/* await_log() stops waiting if no new entry has arrived for this many milliseconds. */
#define LOG_PATIENCE_MS		5000

/* lock_together() gives way to writers at most this many times. */
#define LOCK_ATTEMPTS		10

/* --- copying tables and sequences --- */

/*
 * Replaces the rows of the table that "item" describes with those of the source.
 *
 * "is_new" says that the table has already been given an empty file, when its catalog rows were
 * copied; raft_definitions_build_indexes() then deals with its indexes later.  Otherwise this
 * function gives the table a new file, and rebuilds its indexes; those of a user's table may be
 * left to the maintenance worker instead.
 */
static void
copy_table(const RaftSnapshotItem *item, bool is_new)
{
	Relation	table = table_open(item->oid, ExclusiveLock);

	raft_assert(SessionReplicationRole == SESSION_REPLICATION_ROLE_REPLICA);
	raft_progress_set_phase(RAFT_SNAPSHOT_COPYING);
	if (is_new)
		pgstat_count_truncate(table);
	else
	{
		if (!item->is_existing_internal)
			raft_invalid_switch_off(table);
		raft_storage_renew(table);
	}
	raft_assert(table->rd_rel->relam != HEAP_TABLE_AM_OID || RelationGetNumberOfBlocks(table) == 0);
	if (raft_table_find(RelationGetRelid(table)) != NULL)
		raft_permit_all_writes(RelationGetRelid(table));
	raft_rows_copy(table, item);
	raft_assert(!CheckRelationLockedByMe(table, AccessExclusiveLock, false));
	raft_injection_point("snapshot_rows");
	if (item->is_existing_internal)
		raft_storage_index(table);
	else if (!is_new)
	{
		raft_progress_set_phase(RAFT_SNAPSHOT_INDEXING);
		raft_indexes_provide(table);
	}
	table_close(table, NoLock);
	raft_progress_table_done(item->bytes);
}

/*
 * Sets a sequence to the source's value.  setval() is not undone by a rollback, so the sequence
 * must have a file that is new in this transaction.  ResetSequence() provides one, unless "is_new"
 * says that copying the catalogs has done so.
 */
static void
copy_sequence(const RaftSnapshotItem *item, bool is_new)
{
	if (!is_new)
		ResetSequence(item->oid);
	(void) DirectFunctionCall3(setval3_oid, ObjectIdGetDatum(item->oid),
							   Int64GetDatum(item->last_value), BoolGetDatum(item->is_called));
}

/*
 * Writes a WAL record that tells logical decoding that the users' permanent tables among "items",
 * the relations of a Raft snapshot, have been truncated.
 *
 * One record covers all tables, because a subscriber could not truncate a table without those whose
 * foreign keys refer to it.  The ancestors of partitions are included, because a publication may
 * publish changes under the name of the partition root.
 */
static void
log_truncation(const List *items)
{
	List	   *tables = NIL;

	foreach_ptr(const RaftSnapshotItem, item, items)
	{
		if (item->kind != RELKIND_RELATION || raft_table_find(item->oid) != NULL ||
			get_rel_persistence(item->oid) != RELPERSISTENCE_PERMANENT)
			continue;
		tables = lappend_oid(tables, item->oid);
		if (get_rel_relispartition(item->oid))
			tables = list_concat(tables, get_partition_ancestors(item->oid));
	}
	list_sort(tables, list_oid_cmp);
	list_deduplicate_oid(tables);
	raft_storage_log_truncate(tables, 0);
}

/*
 * Copies the data of all tables and sequences in the Raft snapshot from the source, and also the
 * large objects.  Then ends the transaction on the source, which is no longer needed.
 */
static void
copy_items(const RaftSourceState *state)
{
	log_truncation(state->items);
	foreach_ptr(const RaftSnapshotItem, item, state->items)
	{
		if (raft_item_has_rows(item))
			copy_table(item, state->has_catalogs && !item->is_existing_internal);
		else if (item->kind == RELKIND_SEQUENCE)
			copy_sequence(item, state->has_catalogs);
		raft_locks_release_early();
	}
	raft_rows_copy_large_objects();
	raft_source_release();
	raft_injection_point("snapshot_copied");
}

/* --- continuing the log after the snapshot --- */

/*
 * Returns what the node worker needs to know to continue its log after the Raft snapshot that
 * "installed" describes.  The result is allocated in TopMemoryContext, so that it survives the
 * commit, after which publish_installed() puts it into shared memory.
 */
static RaftGroupInstalled *
describe_installed(const RaftInstalled *installed)
{
	RaftGroupInstalled *out = MemoryContextAllocZero(TopMemoryContext, sizeof(RaftGroupInstalled));

	out->index = installed->index;
	out->term = installed->term;
	out->clock = installed->clock;
	out->known_in = installed->source_term;
	out->config.index = installed->configuration.index;
	out->config.size = installed->configuration.size;
	memcpy(out->config.data, installed->configuration.data, installed->configuration.size);
	return out;
}

/*
 * Publishes "out", the description of the Raft snapshot that has just been committed, in shared
 * memory, wakes the node worker, and frees "out".  Flushes the commit record first: the node
 * worker may discard its log when it gets this news, so a crash must not be able to undo the
 * snapshot.
 */
static void
publish_installed(RaftGroup *group, RaftGroupInstalled *out)
{
	XLogFlush(XactLastCommitEnd);
	raft_assert(!IsTransactionState() && !XLogNeedsFlush(XactLastCommitEnd));
	raft_publish(&group->snapshots->installed, out);
	pg_write_barrier();
	pg_atomic_write_u64(&group->snapshots->installed_index, out->index);
	(void) pg_atomic_fetch_add_u64(&group->snapshots->n_installed, 1);
	raft_group_wake_node(group);
	pfree(out);
}

/*
 * Waits until this node's log has the entries up to "index", the last entry of the Raft snapshot,
 * so that the log can be kept when the snapshot is installed.
 *
 * These entries may never arrive: the log may be full of entries that are applied only after this
 * snapshot, or the leader may have dropped them.  So we return without an error if none arrives for
 * LOG_PATIENCE_MS.  The log is then discarded, and restarts after the snapshot, or before the first
 * chunk of any transaction that is unfinished at "index".
 */
static void
await_log(RaftGroup *group, RaftIndex index)
{
	uint32		wait_event = raft_wait_event("RaftSnapshotLog");
	RaftIndex	ready = 0;
	RaftTime	deadline = raft_deadline_in(LOG_PATIENCE_MS);

	for (;;)
	{
		RaftIndex	reached = raft_group_ready(group);

		if (reached > ready)
			deadline = raft_deadline_in(LOG_PATIENCE_MS);
		ready = reached;
		if (ready >= index || raft_now() >= deadline)
			return;
		raft_wait_latch(raft_remaining_ms(deadline), wait_event);
		CHECK_FOR_INTERRUPTS();
	}
}

/* --- locks --- */

/*
 * Takes ACCESS EXCLUSIVE locks on the relations that the Raft snapshot replaces, just before the
 * commit deletes their old files.  If there are too many to lock, raft_locks_close_database()
 * keeps other sessions away from the users' relations instead.  If the snapshot may change the
 * meaning of OIDs, raft_definitions_lock() also terminates the database's sessions.
 */
static void
lock_readers_out(const RaftSourceState *state, const RaftDefinitions *definitions)
{
	foreach_ptr(const RaftSnapshotItem, item, state->items)
	{
		if (!item->is_existing_internal && (state->has_catalogs || raft_locks_are_too_many()))
			continue;
		raft_locks_exclude(item->oid);
		if (raft_item_has_rows(item))
			raft_storage_lock(item->oid);
	}
	if (state->has_catalogs)
		raft_definitions_lock(definitions);
	if (raft_locks_are_too_many())
		raft_locks_close_database();
}

/*
 * Locks the relations of a Raft snapshot ("items") in EXCLUSIVE mode, which blocks writers but not
 * readers.  The locks are released again if there are too many for the lock table.  For a snapshot
 * with catalog rows, raft_definitions_begin() takes the locks instead.
 */
static void
lock_writers_out(List *items)
{
	foreach_ptr(RaftSnapshotItem, item, items)
	{
		LockRelationOid(item->oid, ExclusiveLock);
		raft_locks_release_early();
	}
}

/*
 * Locks a table against writers, and before it the partitioned tables above it.  Writers lock them
 * in that order, too, so this avoids deadlocks.
 */
static void
lock_with_ancestors(Oid table)
{
	if (get_rel_relispartition(table))
		lock_with_ancestors(get_partition_parent(table, true));
	LockRelationOid(table, ExclusiveLock);
}

/*
 * Returns the OIDs of the relations that a writer may lock, with views and partitioned tables first.  If
 * they are too many for the lock table, returns only the replicated tables, or else none.
 */
static List *
writable_relations(void)
{
	List	   *tables = raft_replicated_tables();
	List	   *all = list_copy(tables);

	foreach_tuple(tuple, raft_catalog_all(RelationRelationId, NULL))
	{
		Form_pg_class form = RAFT_FORM(pg_class, tuple);

		if (form->oid < FirstNormalObjectId || form->relpersistence == RELPERSISTENCE_TEMP)
			continue;
		if (form->relkind == RELKIND_VIEW || form->relkind == RELKIND_PARTITIONED_TABLE)
			all = lcons_oid(form->oid, all);
		else if (form->relkind == RELKIND_SEQUENCE || form->relkind == RELKIND_FOREIGN_TABLE ||
				 (form->relkind == RELKIND_RELATION && form->relpersistence == RELPERSISTENCE_UNLOGGED))
			all = lappend_oid(all, form->oid);
	}
	if (raft_locks_fit(list_length(all)))
		return all;
	return raft_locks_fit(list_length(tables)) ? tables : NIL;
}

/*
 * Locks these relations against writers.  A writer for which we wait may go on to any other of them, so
 * we give up our locks before we wait.  Busy writers might never leave them all alone, so after
 * LOCK_ATTEMPTS we risk a deadlock.
 */
static void
lock_together(const List *relations)
{
	for (int attempt = 0; attempt < LOCK_ATTEMPTS; attempt++)
	{
		int			n = 0;

		while (n < list_length(relations) && ConditionalLockRelationOid(list_nth_oid(relations, n), ExclusiveLock))
			n++;
		if (n == list_length(relations))
			break;
		for (int i = 0; i < n; i++)
			UnlockRelationOid(list_nth_oid(relations, i), ExclusiveLock);
		LockRelationOid(list_nth_oid(relations, n), ExclusiveLock);
		UnlockRelationOid(list_nth_oid(relations, n), ExclusiveLock);
	}
	foreach_oid(relation, relations)
		lock_with_ancestors(relation);
}

/*
 * Waits for the sessions that are committing replicated transactions, and blocks further ones
 * until our transaction ends.  Also waits for and blocks DDL and maintenance.  Finally replaces the
 * active MVCC snapshot with one that sees those commits.
 *
 * On a leader we lock whatever can be written before we block commits.  Otherwise a writer could wait
 * for us, while it holds a lock that replace_contents() needs.  If the relations are too many to
 * lock, we rely on the launcher to terminate such sessions.
 */
static void
lock_commits_out(RaftGroup *group)
{
	raft_ddl_exclude();
	raft_locks_acquire_maintenance(false);
	if (raft_group_role(group) == RAFT_LEADER)
		lock_together(writable_relations());
	raft_commit_locks_acquire(0, RAFT_COMMIT_LOCKS_ALL);

	/* Take a new MVCC snapshot, which sees the commits for which we have waited. */
	PopActiveSnapshot();
	PushActiveSnapshot(GetTransactionSnapshot());
}

/* --- the transaction --- */

/* We first allow for this many transactions of the leader until the source takes its snapshot. */
#define XID_MARGIN		20000

/*
 * Publishes the Raft snapshot's log index, the number of its tables, and the total size of its
 * relations ("items") in shared memory, for the monitoring views.
 */
static void
publish_size(RaftIndex index, List *items)
{
	uint32		tables = 0;
	uint64		bytes = 0;

	foreach_ptr(RaftSnapshotItem, item, items)
	{
		tables += raft_item_has_rows(item);
		bytes += item->bytes;
	}
	raft_progress_set_size(index, tables, bytes);
}

/*
 * Raises an error if the Raft snapshot is unusable because a large transaction is unfinished at the
 * snapshot's index.
 *
 * The chunks that such a transaction has already sent exist only in the log, so our log must
 * restart before the oldest of them, at state->installed.index.  We fail if that entry is before
 * "least", the index that the requester needs, and our log has not reached "least" either.  We also
 * fail if that entry has another term than the snapshot.  The chunks of unfinished transactions
 * all belong to one term, so this means that the source has just installed a snapshot itself, and
 * has yet to restart its log.
 */
static void
check_open_chunks(RaftGroup *group, const RaftSourceState *state, RaftIndex least)
{
	if ((state->installed.index < least && raft_group_ready(group) < least) ||
		state->installed.term != state->applied.term)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("a snapshot of node \"%s\" is of no use until a large transaction has ended",
						state->installed.source),
				 errdetail("This node cannot get the chunks from entry %llu on into its log.",
						   (unsigned long long) state->applied.oldest_chunk)));
}

/*
 * Raises an error if this node has applied no entry yet, and its database is not empty, so that
 * the first Raft snapshot would destroy data.  There is no check if the user has allowed
 * overwriting.  raft_join() has made this check too, but a user may have written something since.
 * "before" is this node's applied state before the snapshot.
 */
static void
check_not_overwriting(const RaftApplied *before)
{
	RaftNodeRow row;

	if (before->index == 0 && raft_node_row_read(&row) && !row.overwrite)
		raft_check_database_is_empty("Save what is there, and remove it with \"raft_pg.local_writes\" on.  This node then continues by itself.");
}

/*
 * Replaces this database's catalog rows, if the source sends them, and the data of the Raft
 * snapshot's relations.  Returns the state for raft_definitions_lock(), or NULL if there are no
 * catalog rows.  "is_first" and "requester" are passed to raft_definitions_begin().
 *
 * Tables are locked before anything is copied, when losing a deadlock costs us little.  After that
 * we raise deadlock_timeout, so that the other session detects a deadlock first and is the victim.
 */
static RaftDefinitions *
replace_contents(const RaftSourceState *state, bool is_first, int requester)
{
	RaftDefinitions *definitions = NULL;

	raft_locks_begin();
	if (state->has_catalogs)
		definitions = raft_definitions_begin(is_first, requester);
	else
		lock_writers_out(state->items);
	SetConfigOption("deadlock_timeout", "1h", PGC_SUSET, PGC_S_OVERRIDE);
	if (state->has_catalogs)
		raft_definitions_copy(definitions);
	if (is_first && raft_source_architecture() != raft_architecture_id(NULL))
		raft_portability_check_copy(state->applied.function);
	copy_items(state);
	if (state->has_catalogs)
		raft_definitions_build_indexes(definitions);
	return definitions;
}

/*
 * Commits the installation, and erases the commit timestamp that track_commit_timestamp has recorded for it.
 *
 * We don't know when the rows were written, nor with which replication origin.  With our own commit's data,
 * a subscription would mistake each of them for a local change, and report a conflict.  A timestamp of zero
 * makes TransactionIdGetCommitTsData() answer "unknown", as it does for frozen rows.
 */
static void
commit_without_timestamp(void)
{
	TransactionId xid = GetTopTransactionId();

	CommitTransactionCommand();
	TransactionTreeSetCommitTsData(xid, 0, NULL, 0, 0);

	/*
	 * Request a checkpoint, since crash recovery would take the timestamp from the commit record
	 * again.
	 */
	if (track_commit_timestamp)
		RequestCheckpoint(CHECKPOINT_FORCE);
}

RaftIndex
raft_install(RaftGroup *group, const RaftGroupMember *source, const RaftSnapshotRequest *request)
{
	RaftSourceState *state;
	RaftDefinitions *volatile definitions;
	RaftApplied before;
	RaftIndex	stored;
	RaftIndex	least;
	RaftIndex	index;
	bool		is_repair = request->least == 0;	/* requested by raft_repair()? */
	List	   *roles;
	List	   *volatile differing_roles;
	RaftGroupInstalled *description;
	RaftSeenXids seen = {.has_gap = true,.has_all_rows = true};
	uint64		next_xid;
	bool		must_reach;

	raft_assert(!group->is_witness);
	raft_twophase_hooks->before_install(group);
	next_xid = raft_source_next_xid(&seen.horizon);

	/*
	 * If the id of the source's last entry looks far ahead, it may be billions of transactions
	 * old.
	 */
	must_reach = seen.horizon != 0 && raft_xids_are_near(next_xid);

	/*
	 * Our rows need an xmin of at least their transactions' ids on the leader.  But we must choose
	 * our xid before the source takes its snapshot, so we begin again if the leader has passed it
	 * by then.
	 */
	for (uint64 margin = XID_MARGIN;; margin *= 2)
	{
		/* Only a later attempt knows the source's counter, and not just its last entry. */
		bool		is_recent = margin > XID_MARGIN;
		bool		has_reached;

		raft_progress_set_phase(RAFT_SNAPSHOT_ADVANCING);
		has_reached = !must_reach || raft_xids_reach(next_xid + margin, is_recent);
		raft_progress_set_phase(RAFT_SNAPSHOT_WAITING);

		StartTransactionCommand();
		PushActiveSnapshot(GetTransactionSnapshot());
		lock_commits_out(group);
		stored = raft_applied_index_read(&before, &least);
		least = Max(request->least, Max(least, raft_group_visible(group)));

		/*
		 * Require the source to have applied the last raft_skip() that we know of.  Otherwise it
		 * might have executed an entry that the group has decided to skip.
		 */
		least = Max(least, raft_skips_last_entry());
		raft_injection_point("snapshot_locked");
		state = raft_source_take(group, source, least);
		next_xid = state->applied.next_xid;

		/* Without a horizon, as in a new group, only a great distance is worth another attempt. */
		if (!has_reached ||
			!raft_xid_precedes(raft_xids_own_id(group) + (seen.horizon != 0 ? 0 : XID_MARGIN),
							   next_xid))
			break;
		must_reach = true;
		raft_source_release();
		AbortCurrentTransaction();
	}
	index = state->applied.index;
	raft_assert(index >= least);
	check_open_chunks(group, state, request->least);
	publish_size(index, state->items);
	raft_injection_point("snapshot_taken");
	if (!is_repair)
		check_not_overwriting(&before);
	roles = raft_source_copy_roles(before.index == 0);
	differing_roles = raft_snapshot_differing_roles(before.index != 0);
	raft_disk_space_begin();
	PG_TRY();
	{
		definitions = replace_contents(state, before.index == 0, request->pid);
	}
	PG_FINALLY();
	{
		raft_disk_space_end();
	}
	PG_END_TRY();
	raft_roles_install_drops(roles, before.index == 0);
	raft_snapshot_check_role_oids(differing_roles);

	raft_progress_set_phase(RAFT_SNAPSHOT_INSTALLING);
	state->applied.seen = &seen;
	state->applied.xid_epochs = raft_xids_epochs(group);
	raft_applied_store(stored, &state->applied);
	raft_autostart_note_empty(false);
	raft_configuration_store(&state->configuration);
	raft_installed_store(&state->installed);
	description = describe_installed(&state->installed);
	if (is_repair)				/* raft_repair() tries to keep the log; let it catch up */
		await_log(group, index);
	lock_readers_out(state, definitions);

	/*
	 * The commit unlinks the old files, and would lose whatever a session had committed to them.
	 * So all commits must be locked out.
	 */
	raft_assert(raft_commit_locks_exclude_all());
	raft_injection_point("snapshot_commit");
	PopActiveSnapshot();
	commit_without_timestamp();
	raft_injection_point("snapshot_committed");
	raft_group_set_index_health(group, RAFT_INDEXING);	/* until the applier has checked for
														 * unbuilt indexes */
	publish_installed(group, description);
	return index;
}

/* --- a witness --- */

/*
 * Makes the log of a witness continue at the index where the source's log begins.
 *
 * A witness, a member with a log but no data, that joins, or that was away while entries were dropped, does
 * not have the beginning of the log.  It has no data to which those entries would apply, so it needs only
 * the index and term of the last of them, and the configuration at that point.  Its log must not start
 * later than the source's, because it may have to send the following entries to a node with data.
 */
RaftIndex
raft_install_base(RaftGroup *group, const RaftGroupMember *source, RaftIndex least)
{
	RaftInstalled installed = {.source = source->name};

	raft_assert(group->is_witness);
	raft_source_log_base(group, 0, &installed);
	if (installed.index < least)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the log of node \"%s\" does not begin where that of the leader begins",
						source->name),
				 errdetail("It continues after index %llu, that of the leader after index %llu.",
						   (unsigned long long) installed.index, (unsigned long long) least)));
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_installed_store(&installed);
	PopActiveSnapshot();
	CommitTransactionCommand();
	publish_installed(group, describe_installed(&installed));
	return installed.index;
}
