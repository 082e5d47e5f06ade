/*-------------------------------------------------------------------------
 *
 * install.c
 *	  Replaces this node's state with a snapshot, in one transaction.
 *
 * Other sessions see the old state until the commit, and a crash or an error at any point leaves it
 * unchanged.  The applied index, the apply function, the configuration, failures, skipped commands
 * and the list of tables also belong to the state, and are copied with the tables.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/install.h"

#include "access/table.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/partition.h"
#include "commands/sequence.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/indexes/build.h"
#include "replication/indexes/unbuilt.h"
#include "replication/order/commit_locks.h"
#include "replication/order/position.h"
#include "replication/roles/roles.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/locks.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/rows.h"
#include "replication/snapshot/shared.h"
#include "replication/snapshot/source.h"
#include "replication/writeset/origin.h"
#include "replication/writeset/replicated.h"
#include "server/catalog/node.h"
#include "server/catalog/own_rows.h"
#include "server/catalog/skips.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "util/storage.h"
#include "utils/fmgrprotos.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/* If the log stalls this long, a snapshot is installed without the entries that it lacks. */
#define LOG_PATIENCE_MS		5000

/* --- rows --- */

/*
 * Copies a table's rows.  is_new: the table has got an empty file with its catalog rows, and its
 * indexes are built later.  Otherwise it gets such a file here, and we build them.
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
		if (!item->is_own)
			raft_invalid_switch_off(table);
		raft_storage_renew(table);
	}
	raft_rows_copy(table, item);
	raft_assert(!CheckRelationLockedByMe(table, AccessExclusiveLock, false));
	raft_injection_point("snapshot_rows");
	if (item->is_own)
		raft_storage_index(table);
	else if (!is_new)
	{
		raft_progress_set_phase(RAFT_SNAPSHOT_INDEXING);
		raft_indexes_provide(table);
	}
	table_close(table, NoLock);
	raft_progress_table_done(item->bytes);
}

/* Sets the position of a sequence.  It needs a new file, or a rollback would not undo setval(). */
static void
copy_sequence(const RaftSnapshotItem *item, bool is_new)
{
	if (!is_new)
		ResetSequence(item->oid);
	(void) DirectFunctionCall3(setval3_oid, ObjectIdGetDatum(item->oid),
							   Int64GetDatum(item->last_value), BoolGetDatum(item->is_called));
}

/*
 * Tells logical decoding that all tables are emptied, in one event: a subscriber could not empty a
 * table without those that refer to it.  A publication may know partitions only by their root.
 */
static void
announce_tables(const List *items)
{
	List	   *tables = NIL;

	foreach_ptr(const RaftSnapshotItem, item, items)
	{
		if (item->kind != RELKIND_RELATION || item->is_own ||
			get_rel_persistence(item->oid) != RELPERSISTENCE_PERMANENT)
			continue;
		tables = lappend_oid(tables, item->oid);
		if (raft_replicates_database() && get_rel_relispartition(item->oid))
			tables = list_concat(tables, get_partition_ancestors(item->oid));
	}
	list_sort(tables, list_oid_cmp);
	list_deduplicate_oid(tables);
	raft_storage_log_truncate(tables, 0);
}

/* Copies the rows or the position of each item. */
static void
copy_items(const RaftSourceState *state)
{
	announce_tables(state->items);
	foreach_ptr(const RaftSnapshotItem, item, state->items)
	{
		if (raft_item_has_rows(item))
			copy_table(item, state->has_catalogs && !item->is_own);
		else if (item->kind == RELKIND_SEQUENCE)
			copy_sequence(item, state->has_catalogs);
		raft_locks_shed();
	}
	if (raft_replicates_database())
		raft_rows_copy_large_objects();
	raft_source_release();
	raft_injection_point("snapshot_copied");
}

/* --- the end --- */

/* Collects what the node worker needs to continue its log after this snapshot. */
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

/* Publishes this when it is durable. */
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
 * Waits until the log contains the entries up to the snapshot's index, so that it can continue.
 *
 * They may never come: the log may be full of entries that are applied only after this snapshot, or
 * the leader may have dropped them.  If no more arrive, install the snapshot, and the log restarts
 * after it, or before its open chunks.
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

/* Prevents other sessions from reading what is replaced, from now until the commit. */
static void
lock_readers_out(const RaftSourceState *state, const RaftDefinitions *definitions)
{
	foreach_ptr(const RaftSnapshotItem, item, state->items)
	{
		if (!item->is_own && (state->has_catalogs || raft_locks_are_shed()))
			continue;
		raft_locks_exclude(item->oid);
		if (raft_item_has_rows(item))
			raft_storage_lock(item->oid);
	}
	if (state->has_catalogs)
		raft_definitions_lock(definitions);
	if (raft_locks_are_shed())
		raft_locks_close_database();
}

/* Locks the items of a snapshot without catalog rows against writers. */
static void
lock_writers_out(List *items)
{
	foreach_ptr(RaftSnapshotItem, item, items)
	{
		LockRelationOid(item->oid, ExclusiveLock);
		raft_locks_shed();
	}
}

/* A writer locks a partitioned table before its partitions. */
static void
lock_with_ancestors(Oid table)
{
	if (get_rel_relispartition(table))
		lock_with_ancestors(get_partition_parent(table, true));
	LockRelationOid(table, ExclusiveLock);
}

/*
 * Waits for committing sessions, and keeps others from committing.  On a leader, lock their tables
 * first, or they would wait for us while holding locks that we need.  If the tables are too many,
 * the launcher has to end such sessions.
 */
static void
lock_commits_out(RaftGroup *group)
{
	List	   *tables;

	if (raft_replicates_database())
		raft_ddl_exclude();
	tables = raft_group_role(group) == RAFT_LEADER ? raft_replicated_tables() : NIL;
	foreach_oid(table, raft_locks_fit(list_length(tables)) ? tables : NIL)
		lock_with_ancestors(table);
	raft_commit_locks_acquire(0, RAFT_COMMIT_LOCKS_ALL);

	/* see what they have committed */
	PopActiveSnapshot();
	PushActiveSnapshot(GetTransactionSnapshot());
}

/* --- the transaction --- */

/* Publishes how much there is to copy. */
static void
set_size(RaftIndex index, List *items)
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
 * Our log has to begin before the snapshot's open chunks.  Raises an error if that would not get it
 * to "least", which it lacks.  Open chunks are of one term, so another term means that the source
 * has just installed a snapshot itself, and has yet to restart its log.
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

/* A first snapshot must not overwrite what was written after raft_start() had found nothing. */
static void
check_own_rows(const RaftApplied *before)
{
	RaftNodeRow row;

	if (before->index == 0 && raft_node_row_read(&row) && (row.log_id != 0 || !row.commands_only) &&
		!row.overwrite)
		raft_check_database_is_empty("Save what is there, and remove it with \"raft_pg.local_writes\" on.  This node then continues by itself.");
}

/*
 * Gives this database the source's definitions and rows.  Returns what must be locked for the
 * former, or NULL if the snapshot has none.
 *
 * Tables are locked before anything is copied, because a deadlock costs nothing then.  Later we do
 * not check for deadlocks, so that the other session is canceled instead.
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
	copy_items(state);
	if (state->has_catalogs)
		raft_definitions_build_indexes(definitions);
	if (!raft_replicates_database())
		raft_contents_check_references(state->items);
	return definitions;
}

RaftIndex
raft_install(RaftGroup *group, const RaftGroupMember *source, const RaftSnapshotRequest *request)
{
	RaftSourceState *state;
	RaftDefinitions *definitions;
	RaftApplied before;
	RaftIndex	stored;
	RaftIndex	least;
	RaftIndex	index;
	bool		is_repair = request->least == 0;	/* otherwise the node worker has requested it */
	List	   *roles;
	RaftGroupInstalled *description;

	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	lock_commits_out(group);
	stored = raft_position_read(&before, &least);
	least = Max(request->least, Max(least, raft_group_visible(group)));

	/* a source that is not past our decisions to skip entries may have executed these */
	least = Max(least, raft_skips_last_decision());
	state = raft_source_take(group, source, least);
	index = state->applied.index;
	raft_assert(index >= least);
	check_open_chunks(group, state, request->least);
	set_size(index, state->items);
	raft_injection_point("snapshot_taken");
	if (!is_repair)
		check_own_rows(&before);
	roles = raft_replicates_database() ? raft_source_copy_roles() : NIL;
	definitions = replace_contents(state, before.index == 0, request->pid);
	raft_roles_install_drops(roles, before.index == 0);

	raft_progress_set_phase(RAFT_SNAPSHOT_INSTALLING);
	if (raft_replicates_database())
		raft_origin_disable_subscriptions();
	raft_applied_store(stored, &state->applied);
	raft_configuration_store(&state->configuration);
	raft_installed_store(&state->installed);
	description = describe_installed(&state->installed);
	if (is_repair)				/* the log continues */
		await_log(group, index);
	lock_readers_out(state, definitions);
	raft_injection_point("snapshot_commit");
	PopActiveSnapshot();
	CommitTransactionCommand();
	raft_injection_point("snapshot_committed");
	publish_installed(group, description);
	return index;
}

/* --- a witness --- */

/*
 * A witness that joins, or was away while entries were dropped, has no log to continue, but no
 * state that needs those entries either.  It needs only the last of them, and the configuration at
 * that point.  Its log starts no later than the source's, because it may have to send the following
 * entries to a node with data.
 */
RaftIndex
raft_install_position(RaftGroup *group, const RaftGroupMember *source, RaftIndex least)
{
	RaftInstalled installed = {.source = source->name};

	raft_source_log_position(group, 0, &installed);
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
