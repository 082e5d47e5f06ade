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
#include "catalog/pg_inherits.h"
#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/install.h"
#include "replication/snapshot/missing.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/replaced.h"
#include "replication/snapshot/shared.h"
#include "replication/snapshot/source.h"
#include "server/catalog/own_rows.h"
#include "server/catalog/skips.h"
#include "storage/latch.h"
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

static char *
column_list(List *columns)
{
	StringInfoData text;
	ListCell   *cell;

	initStringInfo(&text);
	foreach(cell, columns)
		appendStringInfo(&text, "%s%s", text.len > 0 ? ", " : "",
						 quote_identifier(strVal(lfirst(cell))));
	return text.len > 0 ? psprintf("(%s)", text.data) : "";
}

/* Copies a table's rows.  A new table gets its indexes later, from the source's definitions. */
static void
copy_table(const RaftSnapshotItem *item)
{
	Relation	table = table_open(item->oid, ExclusiveLock);
	bool		blocks_readers = CheckRelationLockedByMe(table, AccessExclusiveLock, false);

	raft_assert(SessionReplicationRole == SESSION_REPLICATION_ROLE_REPLICA);
	raft_progress_set_phase(RAFT_SNAPSHOT_COPYING);
	if (!item->is_new)
		raft_storage_renew(table);
	raft_assert(blocks_readers || !CheckRelationLockedByMe(table, AccessExclusiveLock, false));
	raft_remote_copy(psprintf("COPY %s%s TO STDOUT%s", item->qualified, column_list(item->columns),
							  item->is_binary ? " (FORMAT binary)" : ""));
	(void) raft_storage_load(table, item->columns, item->is_binary, raft_remote_read);
	raft_injection_point("snapshot_rows");
	if (!item->is_new)
	{
		raft_progress_set_phase(RAFT_SNAPSHOT_INDEXING);
		raft_storage_index(table);
	}
	table_close(table, NoLock);
	raft_progress_table_done(item->bytes);
}

/* Sets a sequence and its options.  RESTART gives it a new file, so a rollback undoes setval(). */
static void
copy_sequence(const RaftSnapshotItem *item)
{
	char	   *name = quote_literal_cstr(item->qualified);

	SPI_connect();
	if (SPI_execute(psprintf("ALTER SEQUENCE %s %s RESTART", item->qualified, item->shape), false,
					0) != SPI_OK_UTILITY ||
		SPI_execute(psprintf("SELECT setval(%s, %s)", name, item->position), false,
					0) != SPI_OK_SELECT)
		elog(ERROR, "could not set sequence %s", item->qualified);
	SPI_finish();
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
	uint32		wait_event = raft_wait_event_new("RaftSnapshotLog");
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
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
						 raft_remaining_ms(deadline), wait_event);
		ResetLatch(MyLatch);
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

		if (item->has_rows && !item->is_new)
			raft_storage_lock(item->oid);
	}
	raft_replaced_drop();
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

		if (raft_item_is_table(item) && OidIsValid(item->oid))
			LockRelationOid(item->oid, ExclusiveLock);
	}
	SetConfigOption("deadlock_timeout", "1h", PGC_SUSET, PGC_S_OVERRIDE);
}

/*
 * Waits for committing sessions, and keeps others from committing.  On a leader, lock their tables
 * first, or they would wait for us while holding locks that we need.
 */
static void
lock_commits_out(RaftGroup *group)
{
	if (raft_group_role(group) == RAFT_LEADER)
	{
		SPI_connect();
		if (SPI_execute("SELECT to_regclass(format('%I.%I', schema_name, table_name))"
						" FROM " RAFT_SCHEMA ".tables WHERE table_name <> ''", true,
						0) != SPI_OK_SELECT)
			elog(ERROR, "could not read table \"%s.tables\"", RAFT_SCHEMA);
		for (uint64 i = 0; i < SPI_processed; i++)
		{
			bool		null;
			Datum		table = SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1,
											  &null);

			if (null)
				continue;
			LockRelationOid(DatumGetObjectId(table), ExclusiveLock);
			if (get_rel_relkind(DatumGetObjectId(table)) == RELKIND_PARTITIONED_TABLE)
				(void) find_all_inheritors(DatumGetObjectId(table), ExclusiveLock, NULL);
		}
		SPI_finish();
	}
	raft_applied_lock(ExclusiveLock);

	/* see what they have committed */
	PopActiveSnapshot();
	PushActiveSnapshot(GetTransactionSnapshot());
}

static void
copy_items(List *items, bool sequences)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (sequences && item->is_sequence)
			copy_sequence(item);
		if (!sequences && item->has_rows)
			copy_table(item);
	}
}

static void
set_size(RaftIndex index, List *items)
{
	uint32		tables = 0;
	uint64		bytes = 0;
	ListCell   *cell;

	foreach(cell, items)
	{
		tables += ((RaftSnapshotItem *) lfirst(cell))->has_rows;
		bytes += ((RaftSnapshotItem *) lfirst(cell))->bytes;
	}
	raft_progress_set_size(index, tables, bytes);
}

/*
 * An automatic snapshot must not overwrite rows that only this node has: rows written after
 * raft_start() or raft_replicate_table() had found none.
 */
static void
check_own_rows(RaftGroup *group, const RaftApplied *before)
{
	const char *hint = "Save the rows and delete them.  This node then continues by itself.";
	RaftApplierStatus applier;
	RaftNodeRow row;

	if (before->index == 0 && raft_node_row_read(&row) && row.log_id != 0 && !row.overwrite)
		raft_check_database_is_empty(hint);
	raft_group_get_applier(group, &applier);
	if (applier.last_error[0] != '\0' && applier.last_error_code == RAFT_ERRCODE_OWN_ROWS)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_OWN_ROWS),
				 errmsg_internal("%s", applier.last_error),
				 errhint("%s", hint)));
}

RaftIndex
raft_install(RaftGroup *group, const RaftGroupMember *source, RaftIndex least)
{
	RaftSourceState *state;
	RaftApplied before;
	RaftIndex	index;
	List	   *items;
	bool		is_repair = least == 0; /* otherwise the node worker has requested it */
	RaftGroupInstalled *description;

	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	lock_commits_out(group);
	raft_applied_read(&before);
	least = Max(least, Max(before.index, raft_group_visible(group)));

	/* a source that is not past our decisions to skip entries may have executed these */
	least = Max(least, raft_skips_last_decision());
	state = raft_source_take(group, source, least, is_repair);
	index = state->applied.index;
	raft_assert(index >= least);
	items = state->items;
	set_size(index, items);
	raft_injection_point("snapshot_taken");
	if (!is_repair)
		check_own_rows(group, &before);
	raft_replaced_move(items, state->redefine);

	raft_create_missing(items, &state->definitions, state->grants);
	lock_writers_out(items);
	raft_grants_apply(state->grants);	/* owners need them to load their tables */
	copy_items(items, false);
	raft_source_release();
	raft_injection_point("snapshot_copied");
	if (state->definitions.after != NIL)
	{
		raft_progress_set_phase(RAFT_SNAPSHOT_INDEXING);
		raft_definitions_execute(state->definitions.after);
	}
	copy_items(items, true);	/* late, because it locks them */
	raft_create_apply_function(state->applied.function, state->function);
	raft_grants_apply(state->grants);	/* for what was created after the rows */
	raft_grants_apply_defaults(state->grants);
	check_references(items);

	raft_progress_set_phase(RAFT_SNAPSHOT_INSTALLING);
	raft_applied_store(before.index, &state->applied);
	raft_configuration_store(&state->installed.configuration);
	raft_installed_store(&state->installed);
	description = describe_installed(&state->installed);
	if (is_repair)				/* the log continues */
		await_log(group, index);
	lock_readers_out(items);
	raft_injection_point("snapshot_commit");
	PopActiveSnapshot();
	CommitTransactionCommand();
	raft_injection_point("snapshot_committed");
	publish_installed(group, description);
	return index;
}
