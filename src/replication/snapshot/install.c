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
#include "raft_pg.h"

#include "access/table.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/partition.h"
#include "catalog/pg_type.h"
#include "commands/matview.h"
#include "commands/trigger.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/indexes/build.h"
#include "replication/indexes/invalid.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/corrections.h"
#include "replication/snapshot/ddl_lock.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/install.h"
#include "replication/snapshot/large_objects.h"
#include "replication/snapshot/many_locks.h"
#include "replication/snapshot/missing.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/replaced.h"
#include "replication/snapshot/roles.h"
#include "replication/snapshot/rows.h"
#include "replication/snapshot/shared.h"
#include "replication/snapshot/source.h"
#include "replication/snapshot/spool.h"
#include "replication/snapshot/trees.h"
#include "replication/snapshot/unfinished.h"
#include "replication/writeset/origin.h"
#include "replication/writeset/replicated.h"
#include "server/catalog/node.h"
#include "server/catalog/own_rows.h"
#include "server/catalog/skips.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "util/privileges.h"
#include "util/storage.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* If the log stalls this long, a snapshot is installed without the entries that it lacks. */
#define LOG_PATIENCE_MS		5000

/* --- rows --- */

/* Copies a table's rows.  In a group for commands, an extension's script can fill a new table. */
static void
copy_table(const RaftSnapshotItem *item)
{
	Relation	table = table_open(item->oid, ExclusiveLock);
	bool		blocks_readers;

	raft_invalid_switch_off(table);
	blocks_readers = CheckRelationLockedByMe(table, AccessExclusiveLock, false);
	raft_assert(SessionReplicationRole == SESSION_REPLICATION_ROLE_REPLICA);
	raft_progress_set_phase(RAFT_SNAPSHOT_COPYING);
	if (!item->is_new || RelationGetNumberOfBlocks(table) > 0 || RelationIsLogicallyLogged(table))
		raft_storage_renew(table);
	raft_assert(blocks_readers || !CheckRelationLockedByMe(table, AccessExclusiveLock, false));
	raft_rows_copy(table, item);
	raft_injection_point("snapshot_rows");
	raft_progress_set_phase(RAFT_SNAPSHOT_INDEXING);
	raft_indexes_provide(table);
	if (item->kind == RAFT_ITEM_MATERIALIZED && !RelationIsPopulated(table))
		SetMatViewPopulatedState(table, true);
	table_close(table, NoLock);
	raft_progress_table_done(item->bytes);
}

/* Looks for an item that definitions may have created.  Returns false if it is not there yet. */
static bool
find_created(RaftSnapshotItem *item, bool must_exist)
{
	if (!OidIsValid(item->oid))
	{
		item->oid = raft_item_find(item);
		item->is_new = true;
	}
	if (must_exist && !OidIsValid(item->oid))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("the definitions of the source have not created relation \"%s.%s\"",
						item->schema, item->name),
				 errdetail("On the source it belongs to an extension, whose script does not create it."),
				 errhint("Take it from the extension with ALTER EXTENSION ... DROP.")));
	return OidIsValid(item->oid);
}

/*
 * Returns the items whose rows must wait for the remaining definitions: a materialized view can
 * depend on a primary key, and a value of regclass can name an index.  In a group for commands
 * only, these definitions check foreign keys, and so need the rows.
 */
static List *
copy_tables(List *items, bool must_exist)
{
	List	   *waiting = NIL;
	ListCell   *cell;

	foreach(cell, items)
	{
		RaftSnapshotItem *item = lfirst(cell);

		if (!find_created(item, must_exist) ||
			(!must_exist && raft_item_has_rows(item) && raft_replicates_database() &&
			 raft_rows_have_references(item->oid)))
			waiting = lappend(waiting, item);
		else if (raft_item_has_rows(item))
			copy_table(item);
		raft_locks_shed();
	}
	return waiting;
}

/* Sets positions and options.  RESTART makes a new file, so a rollback undoes setval(). */
static void
copy_sequences(List *items)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (item->kind != RAFT_ITEM_SEQUENCE)
			continue;
		raft_definitions_execute(list_make1(psprintf("ALTER SEQUENCE %s %s RESTART",
													 item->qualified, item->shape)));
		SPI_connect();
		if (SPI_execute(psprintf("SELECT setval(%s, %s)", quote_literal_cstr(item->qualified),
								 item->position), false, 0) != SPI_OK_SELECT)
			elog(ERROR, "could not set sequence %s", item->qualified);
		SPI_finish();
	}
}

/* --- foreign keys --- */

/* Foreign keys from outside the snapshot to tables in it: the referenced rows may be gone. */
#define REFERENCES_FROM_OTHERS \
	"SELECT c.oid, c.conname, c.conrelid, c.confrelid, c.conindid FROM pg_constraint c" \
	" WHERE c.contype = 'f' AND c.convalidated AND c.conparentid = 0" \
	" AND c.confrelid = ANY ($1) AND c.conrelid <> ALL ($1)"

/* Checks such a foreign key as if it were being created.  Raises an error if it is violated. */
static void
check_reference(HeapTuple row, TupleDesc descriptor)
{
	bool		null;
	Relation	from = table_open(DatumGetObjectId(SPI_getbinval(row, descriptor, 3, &null)),
								  ShareRowExclusiveLock);
	Relation	to = table_open(DatumGetObjectId(SPI_getbinval(row, descriptor, 4, &null)), NoLock);
	Trigger		trigger = {
		.tgname = SPI_getvalue(row, descriptor, 2),
		.tgenabled = TRIGGER_FIRES_ON_ORIGIN,
		.tgisinternal = true,
		.tgconstrrelid = RelationGetRelid(to),
		.tgconstrindid = DatumGetObjectId(SPI_getbinval(row, descriptor, 5, &null)),
		.tgconstraint = DatumGetObjectId(SPI_getbinval(row, descriptor, 1, &null))
	};

	/* the query can call functions of both tables' owners, so it runs as neither */
	raft_restrict_functions(true);
	if (!RI_Initial_Check(&trigger, from, to))
		elog(ERROR, "could not check foreign key \"%s\"", trigger.tgname);
	raft_restrict_functions(false);
	table_close(to, NoLock);
	table_close(from, NoLock);
}

static void
explain_reference(void *arg)
{
	errcontext("checking foreign keys of tables outside the snapshot");
	errhint("Remove these rows or the foreign key, or name the table with raft_add_table().");
}

static void
check_references(List *items)
{
	ErrorContextCallback callback = {error_context_stack, explain_reference, NULL};
	ArrayBuildState *copied = NULL;
	Datum		argument;
	Oid			type = OIDARRAYOID;
	SPITupleTable *rows;
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (raft_item_is_table(item))
			copied = accumArrayResult(copied, ObjectIdGetDatum(item->oid), false, OIDOID,
									  CurrentMemoryContext);
	}
	argument = makeArrayResult(copied, CurrentMemoryContext);
	error_context_stack = &callback;
	SPI_connect();
	if (SPI_execute_with_args(REFERENCES_FROM_OTHERS, 1, &type, &argument, NULL, false,
							  0) != SPI_OK_SELECT)
		elog(ERROR, "could not look for foreign keys");
	rows = SPI_tuptable;
	for (uint64 i = 0; i < rows->numvals; i++)
		check_reference(rows->vals[i], rows->tupdesc);
	SPI_finish();
	error_context_stack = callback.previous;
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
	raft_group_wake_node(group);
	pfree(out);
}

void
raft_installed_publish(RaftGroup *group, const RaftInstalled *installed)
{
	publish_installed(group, describe_installed(installed));
}

/*
 * Waits until the log contains the entries up to the snapshot's index, so that it can continue.
 *
 * They may never come: the log may be full of entries that are applied only after this snapshot, or
 * the leader may have dropped them.  If no more arrive, install the snapshot, and the log restarts
 * after it.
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

/* Prevents other sessions from reading the tables from now until the commit. */
static void
lock_readers_out(List *items)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (raft_item_has_rows(item) && !item->is_new && (item->is_own || !raft_locks_are_shed()))
			raft_storage_lock(item->oid);
	}
	if (raft_locks_are_shed())
		raft_locks_close_database();
	else
		raft_replaced_lock();
}

/*
 * Locks the tables before anything is copied, because a deadlock costs nothing now.  Later we do
 * not check for deadlocks, so that the other session is canceled instead.
 */
static void
lock_writers_out(List *items)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);
		Oid			table = raft_item_find(item);

		if (item->kind != RAFT_ITEM_SEQUENCE && OidIsValid(table))
			LockRelationOid(table, ExclusiveLock);
		raft_locks_shed();
	}
	SetConfigOption("deadlock_timeout", "1h", PGC_SUSET, PGC_S_OVERRIDE);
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
 * first, or they would wait for us while holding locks that we need.  DDL could come to depend on
 * what we drop.  If the tables are too many, the launcher has to end such sessions.
 */
static void
lock_commits_out(RaftGroup *group)
{
	List	   *tables;
	ListCell   *cell;

	if (raft_replicates_database())
		raft_ddl_exclude();
	tables = raft_group_role(group) == RAFT_LEADER ? raft_replicated_tables() : NIL;
	foreach(cell, raft_locks_fit(list_length(tables)) ? tables : NIL)
		lock_with_ancestors(lfirst_oid(cell));
	raft_applied_lock(ExclusiveLock);

	/* see what they have committed */
	PopActiveSnapshot();
	PushActiveSnapshot(GetTransactionSnapshot());
}

static void
set_size(RaftIndex index, List *items)
{
	uint32		tables = 0;
	uint64		bytes = 0;
	ListCell   *cell;

	foreach(cell, items)
	{
		tables += raft_item_has_rows(lfirst(cell));
		bytes += ((RaftSnapshotItem *) lfirst(cell))->bytes;
	}
	raft_progress_set_size(index, tables, bytes);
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

/* If the applier cannot continue, a definition may differ in a way that no comparison finds. */
static bool
is_suspect(RaftGroup *group)
{
	RaftApplierStatus applier;

	raft_group_get_applier(group, &applier);
	return applier.last_error[0] != '\0';
}

static void
explain_missing_role(void *arg)
{
	if (geterrcode() == ERRCODE_UNDEFINED_OBJECT)
		errhint("Snapshots do not include roles in a group for commands only.  Create the missing object on this server as on the source.");
}

static void
create_capture_triggers(void)
{
	List	   *tables = raft_tables_to_replicate();
	MemoryContext context =
		AllocSetContextCreate(CurrentMemoryContext, "raft_pg triggers", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old_context = MemoryContextSwitchTo(context);
	ListCell   *cell;

	foreach(cell, tables)
	{
		(void) raft_replicated_begin(lfirst_oid(cell));
		raft_locks_shed();
		MemoryContextReset(context);
	}
	MemoryContextSwitchTo(old_context);
	MemoryContextDelete(context);
}

/* Gives this database the source's definitions, rows and privileges. */
static void
replace_objects(const RaftSourceState *state)
{
	ErrorContextCallback callback = {error_context_stack, explain_missing_role, NULL};
	List	   *waiting;

	if (!raft_replicates_database())
		error_context_stack = &callback;
	raft_locks_begin();
	lock_writers_out(state->items);
	raft_definitions_execute(state->definitions.releases);
	if (!state->is_alike)
		raft_replaced_drop(state->items);
	raft_create_missing(&state->definitions, state->grants);
	raft_grants_apply(state->grants);	/* owners need them to load their tables */

	raft_copy_large_objects();
	waiting = copy_tables(state->items, false);
	if (waiting == NIL)
		raft_source_release();
	raft_injection_point("snapshot_copied");
	raft_definitions_execute(state->definitions.after);
	(void) copy_tables(waiting, true);
	raft_source_release();
	if (state->definitions.unfinished != NULL)
		raft_unfinished_create(state->definitions.unfinished);
	raft_corrections_apply(state->definitions.corrections);
	copy_sequences(state->items);	/* late, because it locks them */

	if (raft_replicates_database())
		create_capture_triggers();
	else
	{
		raft_create_apply_function(state->applied.function, state->function);
		check_references(state->items);
	}
	raft_grants_apply(state->grants);	/* for what was created after the rows */
	raft_grants_apply_defaults(state->grants);
	raft_grants_report_missing(state->grants);
	if (raft_replicates_database() && !state->is_alike)
		raft_trees_apply();
	error_context_stack = callback.previous;
}

RaftIndex
raft_install(RaftGroup *group, const RaftGroupMember *source, RaftIndex least)
{
	RaftSourceState *state;
	RaftApplied before;
	RaftIndex	index;
	bool		is_repair = least == 0; /* otherwise the node worker has requested it */
	List	   *roles;
	RaftGroupInstalled *description;

	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	lock_commits_out(group);
	raft_applied_read(&before);
	least = Max(least, Max(raft_applied_last(&before), raft_group_visible(group)));

	/* a source that is not past our decisions to skip entries may have executed these */
	least = Max(least, raft_skips_last_decision());
	state = raft_source_take(group, source, least,
							 is_repair || before.index == 0 || is_suspect(group));
	index = state->applied.index;
	raft_assert(index >= least);
	set_size(index, state->items);
	raft_injection_point("snapshot_taken");
	if (!is_repair)
		check_own_rows(&before);
	roles = raft_replicates_database() ? raft_snapshot_copy_roles() : NIL;
	replace_objects(state);
	raft_roles_install_drops(roles, before.index == 0);

	raft_progress_set_phase(RAFT_SNAPSHOT_INSTALLING);
	if (raft_replicates_database())
		raft_origin_disable_subscriptions();
	raft_applied_store(&before, &state->applied);
	raft_configuration_store(&state->installed.configuration);
	raft_installed_store(&state->installed);
	description = describe_installed(&state->installed);
	if (is_repair)				/* the log continues */
		await_log(group, index);
	lock_readers_out(state->items);
	raft_injection_point("snapshot_commit");
	PopActiveSnapshot();
	CommitTransactionCommand();
	raft_injection_point("snapshot_committed");
	raft_spool_commit(group);
	publish_installed(group, description);
	return index;
}
