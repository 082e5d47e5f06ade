/*-------------------------------------------------------------------------
 *
 * apply.c
 *	  Applies the write set of another node's transaction.
 *
 * Opening a table takes longer than writing a row, so tables stay open from one segment to the
 * next, until raft_targets_close().  apply_rows.c writes the rows.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/heapam.h"
#include "access/relation.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "executor/executor.h"
#include "replication/index_workers/index_workers.h"
#include "replication/indexes/build.h"
#include "replication/indexes/insert.h"
#include "replication/indexes/function_settings.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/order/apply_state.h"
#include "replication/order/pressure.h"
#include "replication/writeset/apply.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/events.h"
#include "replication/writeset/search.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/sequences.h"
#include "replication/writeset/uncaptured_writes.h"
#include "replication/writeset/writeset.h"
#include "server/tables/table.h"
#include "server/tables/write_permission.h"
#include "util/assert.h"
#include "util/privileges.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* The most tables that stay open at a time.  Each of them may keep some buffers pinned. */
#define MAX_OPEN_TARGETS	16

/* Returns true if a table is in the schema of raft_pg. */
static bool
is_own_table(Relation table)
{
	return RelationGetNamespace(table) == get_namespace_oid(RAFT_SCHEMA, true);
}

/*
 * Opens and locks the table that a table header names.  Raises ERROR 55R02 if it does not exist,
 * and XX001 if it is a relation that no write set may change, such as a system catalog.
 */
static Relation
open_table(const RaftDecodedTable *decoded)
{
	Relation	table = try_relation_open(decoded->oid, decoded->is_emptied ? AccessExclusiveLock :
										  RowExclusiveLock);
	bool		is_ours;

	if (table == NULL)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("replicated table with OID %u does not exist on this node", decoded->oid)));
	is_ours = is_own_table(table);
	if ((table->rd_rel->relkind != RELKIND_RELATION && table->rd_rel->relkind != RELKIND_MATVIEW) ||
		!RelationIsPermanent(table) || IsSystemRelation(table) ||
		(is_ours && !raft_note_own_table(decoded->oid)))
		raft_report_corrupted("a table that cannot be replicated");
	if (is_ours)
		raft_permit_all_writes(decoded->oid);
	return table;
}

/*
 * Sets up the executor state, indexes and slots for writing a table, in the current memory
 * context.
 */
static void
begin_target(RaftTarget *target, Relation table)
{
	target->table = table;
	target->is_ours = is_own_table(table);
	target->context = CurrentMemoryContext;
	target->estate = CreateExecutorState();
	target->estate->es_snapshot = GetActiveSnapshot();
	target->result = makeNode(ResultRelInfo);
	InitResultRelInfo(target->result, table, 0, NULL, 0);
	target->inserter = raft_inserter_begin(target->result, target->estate, RelationGetIndexList(target->table));
	target->delegation = raft_delegation_begin(target->result, target->inserter, target->settings);
	target->calls_functions = raft_inserter_calls_functions(target->inserter);
	target->found = table_slot_create(table, NULL);
	target->row = table_slot_create(table, NULL);
	target->unchanged = palloc(RelationGetNumberOfAttributes(table) * sizeof(bool));
}

/* Releases what a Target holds, and closes its table and indexes.  The table stays locked. */
static void
end_target(RaftTarget *target)
{
	for (int i = 0; i < BATCH_ROWS && target->batch[i] != NULL; i++)
		ExecDropSingleTupleTableSlot(target->batch[i]);
	if (target->bulk != NULL)
		FreeBulkInsertState(target->bulk);
	ExecDropSingleTupleTableSlot(target->row);
	ExecDropSingleTupleTableSlot(target->found);
	if (target->search != NULL)
		raft_search_end(target->search);
	ExecCloseIndices(target->result);
	FreeExecutorState(target->estate);
	if (OidIsValid(target->empty_identity))
		raft_index_set_flags(target->empty_identity, RAFT_FLAGS_OFF);
	table_close(target->table, NoLock);
}

void
raft_targets_close(RaftTargets *targets)
{
	raft_sequences_store_deferred(&targets->positions);
	if (targets->context == NULL)
		return;
	if (targets->continued != NULL)
		raft_report_corrupted("a table whose rows do not continue");
	raft_index_workers_wait();
	foreach_ptr(RaftTarget, target, targets->open)
		end_target(target);
	MemoryContextDelete(targets->context);
	targets->context = NULL;
	targets->open = NIL;
}

/*
 * Returns the Target of the table that a table header names, if the table is open already and was
 * opened with the same description of its columns.  In that case the decoder skips that
 * description.  Otherwise returns NULL.
 *
 * If the table is open but the header has different settings, we close all targets and return
 * NULL: the prepared expressions of the table's indexes contain constants that were folded under
 * the old settings.  We do the same if it has another key, since of two Targets for one table, one
 * would not notice an index that the other has built.
 */
static RaftTarget *
find_target(RaftTargets *targets, RaftDecoder *decoder, const RaftDecodedTable *decoded)
{
	foreach_ptr(RaftTarget, target, targets->open)
	{
		if (RelationGetRelid(target->table) != decoded->oid)
			continue;
		if ((decoded->settings == NULL || strcmp(target->settings, decoded->settings) == 0) &&
			raft_decode_same_columns(decoder, target->columns))
			return target;
		raft_targets_close(targets);
		break;
	}
	return NULL;
}

/*
 * Creates the Target for a table that has just been opened.  Reads the columns from the table
 * header, and empties the table if the header says so.
 */
static RaftTarget *
add_target(RaftTargets *targets, RaftDecoder *decoder, const RaftDecodedTable *decoded,
		   Relation table)
{
	MemoryContext old_context;
	RaftTarget *target;

	if (targets->context == NULL)
		targets->context = AllocSetContextCreate(CurTransactionContext, "raft_pg targets",
												 ALLOCSET_DEFAULT_SIZES);
	old_context = MemoryContextSwitchTo(targets->context);
	target = palloc0(sizeof(RaftTarget));
	target->settings = pstrdup(decoded->settings != NULL ? decoded->settings : "");
	target->columns = raft_decode_columns(decoder, table);
	raft_invalid_switch_off(table);
	if (decoded->is_emptied)
	{
		raft_storage_renew(table);
		if (!decoder->has_events)
			raft_storage_log_truncate(list_make1_oid(decoded->oid), 0);
		raft_indexes_provide(table);
		if (list_member_oid(targets->emptied_later, decoded->oid) && !raft_has_logical_slot())
			raft_storage_mark_discarded(table, true);

		/*
		 * Building the indexes has changed the settings, so put those of the table header back
		 * into effect.
		 */
		if (decoded->settings != NULL)
			raft_index_settings_use(decoded->settings, table, NULL);
	}
	target->options = decoded->is_frozen ? TABLE_INSERT_FROZEN : 0;

	/* REFRESH MATERIALIZED VIEW shows its rows to older snapshots on any server. */
	if (decoded->is_frozen && table->rd_rel->relkind != RELKIND_MATVIEW)
		raft_applying_note_frozen();
	target->will_prepare = targets->will_prepare;
	begin_target(target, table);
	targets->open = lappend(targets->open, target);
	MemoryContextSwitchTo(old_context);
	return target;
}

/*
 * Called after a table's last row in this segment.  Applies the updates and deletions whose rows
 * are still to be found by a scan of the table, and reports the duplicates that updates have left.  If
 * the table continues in the next segment, we only record that in targets->continued, so that one scan
 * serves both segments.
 */
static void
end_rows(RaftTargets *targets, RaftTarget *target, RaftDecoder *decoder)
{
	targets->continued = raft_decode_continuation(decoder) ? target : NULL;
	if (targets->continued == NULL)
	{
		raft_target_change_postponed(target);
		raft_inserter_recheck(target->inserter);
		if (target->search != NULL)
			raft_target_end_search(target);
	}
}

/*
 * Applies the rows that follow one table header, opening the table if necessary.  This runs as the table's
 * owner, in a security-restricted operation.  If the header has settings of the leader's session, on which
 * the table's indexes depend, these are in effect while we apply the rows.
 */
static void
apply_table(RaftTargets *targets, RaftDecoder *decoder, const RaftDecodedTable *decoded)
{
	RaftTarget *target = decoded->is_emptied ? NULL : find_target(targets, decoder, decoded);
	Relation	table = target != NULL ? target->table : open_table(decoded);
	RaftSelf	self;
	const char *path = NULL;
	const char *first_row;
	int			n_rows;

	if (targets->continued != NULL && target != targets->continued)
		raft_report_corrupted("a table whose rows do not continue");
	if (target == NULL &&
		(decoded->is_emptied || raft_reaches(list_length(targets->open), MAX_OPEN_TARGETS)))
		raft_targets_close(targets);
	raft_become_user(table->rd_rel->relowner, RAFT_RESTRICTED_READ_ONLY, &self);
	if (decoded->settings != NULL)
		path = raft_index_settings_use(decoded->settings, table, target != NULL ? target->search_path : NULL);
	if (target == NULL)
		target = add_target(targets, decoder, decoded, table);
	if (path != NULL && target->search_path == NULL)
		target->search_path = MemoryContextStrdup(target->context, path);
	if ((targets->are_many || targets->continued != NULL) && target->bulk == NULL)
	{
		MemoryContext old_context = MemoryContextSwitchTo(target->context);

		target->bulk = GetBulkInsertState();
		MemoryContextSwitchTo(old_context);
	}
	if (target->calls_functions)
	{
		CommandCounterIncrement();
		PushActiveSnapshot(GetTransactionSnapshot());	/* for raft_target_write_rows() to advance */
	}
	first_row = decoder->next;
	n_rows = raft_target_write_rows(target, decoder);
	end_rows(targets, target, decoder);
	raft_pressure_measure(decoded->oid, n_rows, decoder->next - first_row);
	if (target->calls_functions)
		PopActiveSnapshot();

	/*
	 * Release the row that was last found for an update or deletion: its buffer pin would prevent
	 * the page from being pruned.
	 */
	ExecClearTuple(target->found);
	raft_become_self(&self);
}

/*
 * Applies the rows of all tables in one segment of a write set.
 *
 * If this server has wal_level = logical but the leader sent only the net effect, this raises a
 * WARNING.  It is not repeated until a write set with events has arrived in between.
 */
static void
apply_all(RaftTargets *targets, RaftDecoder *decoder, const char *data, Size size)
{
	static bool had_events = true;
	RaftDecodedTable table;

	raft_decode_begin(decoder, data, size);
	if (raft_keeps_events() && had_events && !decoder->has_events)
		ereport(WARNING,
				(errmsg("logical decoding on this node shows only the net effect of transactions"),
				 errdetail("They come from a leader whose \"wal_level\" is not \"logical\"."),
				 errhint("Give all servers the same value.")));
	had_events = decoder->has_events;
	while (raft_decode_table(decoder, &table))
	{
		/* A table whose indexes call a user's function always comes with settings. */
		if (targets->build_indexes != NULL && table.settings != NULL && !table.is_emptied &&
			targets->continued == NULL)
		{
			raft_targets_close(targets);
			targets->build_indexes(targets->build_arg);
			targets->build_indexes = NULL;
		}
		if (table.is_emptied)
			raft_index_workers_forbid();	/* our exclusive lock would block the index workers */
		apply_table(targets, decoder, &table);
	}
}

void
raft_writeset_apply(RaftTargets *targets, const char *data, Size size)
{
	MemoryContext context = raft_context_enter("raft_pg write set");
	const void *captured = raft_capture_files()->head.next;
	RaftDecoder *decoder = palloc(sizeof(RaftDecoder));

	PG_TRY();
	{
		apply_all(targets, decoder, data, size);
	}
	PG_CATCH();
	{
		raft_inserter_blame();
		PG_RE_THROW();
	}
	PG_END_TRY();

	/* Applying rows must not have added a table to this transaction's own write set. */
	raft_assert(raft_capture_files()->head.next == captured);

	/*
	 * Make the applied rows visible to this transaction, since later segments may change them
	 * again.
	 */
	CommandCounterIncrement();
	raft_context_leave(context);
}
