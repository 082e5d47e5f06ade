/*-------------------------------------------------------------------------
 *
 * apply.c
 *	  Applies the write set of another node's transaction.
 *
 * The leader has checked everything, and the write set includes the effects of its triggers and
 * foreign keys.  So we fire no trigger, and evaluate no CHECK constraint, default or generated
 * column.  We do check NOT NULL, since a violation reveals that the nodes differ.  For unique
 * indexes, see indexes/insert.c.
 *
 * search.c finds the rows to update or delete.  If that would be slow, it "postpones" a change: it
 * keeps a copy of the change, and later finds the rows for all such changes in one scan of the
 * table.
 *
 * Opening a table takes longer than writing a row, so tables stay open from one segment to the
 * next, until raft_targets_close().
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
#include "miscadmin.h"
#include "replication/index_workers/index_workers.h"
#include "replication/indexes/build.h"
#include "replication/indexes/insert.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/function_settings.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/order/pressure.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/events.h"
#include "replication/writeset/prefetch.h"
#include "replication/writeset/search.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/uncaptured_writes.h"
#include "replication/writeset/writeset.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/privileges.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* The most tables that stay open at a time.  Each of them may keep some buffers pinned. */
#define MAX_OPEN_TARGETS	16

/* The most rows passed to one table_multi_insert(), which writes one WAL record for each page. */
#define BATCH_ROWS			128

/* An open table to which rows are applied, with its executor state. */
typedef struct Target
{
	Relation	table;

	/*
	 * The settings on which the table's indexes depend, as the leader's session had them and as
	 * they were in effect when the indexes were opened; "" if the table header had none.
	 */
	char	   *settings;
	char	   *search_path;	/* what raft_index_settings_use() has made of them, or NULL */

	/*
	 * True if an index of the table calls a user-defined function.  Rows are then inserted singly,
	 * so that the function sees all earlier rows.
	 */
	bool		calls_functions;

	RaftDecodedColumns *columns;	/* the columns as the sender has described them */
	RaftSearch *search;			/* finds rows; NULL until the first update or deletion */
	EState	   *estate;
	ResultRelInfo *result;
	RaftInserter *inserter;		/* makes the index entries for new row versions */
	RaftDelegation *delegation; /* makes those that index workers may; NULL = none */
	TupleTableSlot *found;		/* the stored row that is to be updated or deleted */
	TupleTableSlot *row;		/* the decoded row of an update or deletion */
	bool	   *unchanged;		/* for each column: the last decoded row keeps the old value */
	int			options;		/* TABLE_INSERT_* flags for all insertions */
	bool		will_prepare;	/* as in RaftTargets */

	/* Decoded rows that await insertion; each slot is NULL until it is first needed. */
	TupleTableSlot *batch[BATCH_ROWS];

	int			n_batched;		/* number of rows in "batch" */
	RaftDecoder *decoder;		/* reads the segment that is being applied */

	/*
	 * In a write set of events, the number of updates and deletions whose rows no index has helped
	 * to find.  When it exceeds RAFT_EVENT_SCANS, end_unindexed() calls build_keys() to build the
	 * table's unbuilt unique indexes.
	 */
	int64		n_unindexed;

	/*
	 * The replica identity's index, if provide_replica_identity() has marked it valid although it
	 * is still empty; otherwise InvalidOid.  end_target() marks the index invalid again.
	 */
	Oid			empty_identity;

	/*
	 * State for bulk insertion; NULL unless the caller has said that the transaction is large
	 * (RaftTargets.are_many), or the table's rows span several segments.
	 */
	BulkInsertState bulk;
	MemoryContext context;		/* lives as long as the table is open */
} Target;

/* --- differences between the nodes --- */

/* Raises ERROR 55R02, which says that the table's rows differ from those on the other nodes. */
static void
report_difference(Target *target, const char *detail)
{
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_DIFFERS),
			 errmsg("table \"%s\" differs from that of the other nodes",
					RelationGetRelationName(target->table)),
			 errdetail_internal("%s", detail)));
}

/* Raises ERROR 55R02 for a row that was not found.  "key" describes the row, or is NULL. */
static void
report_missing(Target *target, const char *key)
{
	report_difference(target, key == NULL ? "A row is missing, or has other values." :
					  psprintf("There is no row with %s, or it has other values.", key));
}

/* --- rows --- */

/*
 * Raises ERROR 55R02 if the row has a null in a NOT NULL column.  Virtual generated columns are
 * exempt: they are not sent, and are null in every stored row.
 */
static void
check_nulls(Target *target, const TupleTableSlot *row)
{
	TupleDesc	descriptor = RelationGetDescr(target->table);

	for (int i = 0; i < descriptor->natts; i++)
	{
		if (row->tts_isnull[i] && raft_has_no_nulls(descriptor, i) &&
			raft_column_is_sent(TupleDescAttr(descriptor, i)))
			report_difference(target, psprintf("Column \"%s\" is NOT NULL only on this node.",
											   NameStr(TupleDescAttr(descriptor, i)->attname)));
	}
}

/*
 * Decodes the next row and adds it to the batch of rows to insert.  If the row is a
 * RAFT_ROW_SUCCESSOR (the new version of the deleted row that precedes it), its unchanged values
 * are taken from that deleted row, which is still in target->row.
 */
static void
add_to_batch(Target *target, RaftDecoder *decoder)
{
	TupleTableSlot *row = target->batch[target->n_batched];
	RaftRowOperation operation;

	if (row == NULL)
	{
		MemoryContext old_context = MemoryContextSwitchTo(target->context);

		row = target->batch[target->n_batched] = table_slot_create(target->table, NULL);
		MemoryContextSwitchTo(old_context);
	}
	(void) raft_decode_row(decoder, &operation, row->tts_values, row->tts_isnull,
						   target->unchanged);
	for (int i = 0; operation == RAFT_ROW_SUCCESSOR && i < row->tts_tupleDescriptor->natts; i++)
	{
		if (!target->unchanged[i])
			continue;
		row->tts_values[i] = target->row->tts_values[i];
		row->tts_isnull[i] = target->row->tts_isnull[i];
	}
	check_nulls(target, ExecStoreVirtualTuple(row));
	target->n_batched++;
}

/*
 * Inserts the batched rows into the table and its indexes.  "options" are additional
 * TABLE_INSERT_* flags, which take effect only if the batch has a single row.
 */
static void
insert_batch(Target *target, int options)
{
	int			n = target->n_batched;
	List	   *loosened;

	if (n == 0)
		return;
	loosened = raft_storage_loosen(target->table, target->batch, n);
	if (n == 1)
		table_tuple_insert(target->table, target->batch[0], GetCurrentCommandId(true),
						   target->options | options, NULL);
	else
		table_multi_insert(target->table, target->batch, n, GetCurrentCommandId(true),
						   target->options, target->bulk);
	raft_storage_tighten(target->table, loosened);
	for (int i = 0; i < n; i++)
	{
		raft_inserter_insert(target->inserter, target->batch[i], target->search != NULL);
		if (target->delegation != NULL)
			raft_delegation_insert(target->delegation, target->batch[i], false);
		ExecClearTuple(target->batch[i]);
	}
	target->n_batched = 0;
}

/*
 * Returns true if, when the row in target->found is updated, a full index page is worth searching
 * for dead entries before it is split (bottom-up index deletion).
 *
 * A large update fills index pages with entries for row versions that it has replaced itself,
 * which are not dead yet.  So in a large transaction (target->bulk is set) we return true only if
 * the row had been updated before.
 */
static bool
expects_garbage(const Target *target)
{
	HeapTuple	old = ExecFetchSlotHeapTuple(target->found, false, NULL);

	return target->bulk == NULL || (old->t_data->t_infomask & HEAP_UPDATED) != 0;
}

/*
 * Updates the row in target->found, and its index entries, to the values in "wanted".  Columns
 * that are marked as unchanged keep their stored values.
 */
static void
update_found(Target *target, const RaftWanted *wanted)
{
	TU_UpdateIndexes which;
	List	   *loosened;

	slot_getallattrs(target->found);
	for (int i = 0; i < target->row->tts_tupleDescriptor->natts; i++)
	{
		bool		is_kept = wanted->unchanged[i];

		target->row->tts_values[i] = is_kept ? target->found->tts_values[i] : wanted->values[i];
		target->row->tts_isnull[i] = is_kept ? target->found->tts_isnull[i] : wanted->nulls[i];
	}
	ExecStoreVirtualTuple(target->row);
	check_nulls(target, target->row);
	loosened = raft_storage_loosen(target->table, &target->row, 1);
	simple_table_tuple_update(target->table, &target->found->tts_tid, target->row,
							  target->estate->es_snapshot, &which);
	raft_storage_tighten(target->table, loosened);
	raft_inserter_update(target->inserter, target->row, which, wanted->unchanged,
						 expects_garbage(target));
	if (target->delegation != NULL && which == TU_All)
		raft_delegation_insert(target->delegation, target->row, expects_garbage(target));
}

/*
 * Applies an update that was sent as two rows: the old key (RAFT_ROW_REPLACED), by which
 * target->found has been found, and the new values (RAFT_ROW_SUCCESSOR).  Decodes the second row,
 * and updates target->found to its values.  Raises ERROR XX001 if the second row is missing.
 */
static void
replace_found(Target *target)
{
	RaftWanted	new = {0, target->row->tts_values, target->row->tts_isnull, target->unchanged, 0};

	if (!raft_decode_is_next(target->decoder, RAFT_ROW_SUCCESSOR))
		raft_report_corrupted("a replaced row without a successor");
	(void) raft_decode_row(target->decoder, &new.operation, new.values, new.nulls, new.unchanged);
	update_found(target, &new);
}

/*
 * Updates or deletes the row in target->found, as wanted->operation says.
 *
 * The current command may have written that row itself: an earlier event may have, and even in a
 * net effect, one row's new version can equal another row's old one.  Either of two equal rows
 * will do, but we must increment the command counter, or heap_update() and heap_delete() would
 * refuse the row as invisible.
 */
static void
change_found(Target *target, const RaftWanted *wanted)
{
	HeapTupleHeader row = ExecFetchSlotHeapTuple(target->found, false, NULL)->t_data;

	if (raft_is_current_xid(HeapTupleHeaderGetXmin(row)) &&
		HeapTupleHeaderGetCmin(row) == GetCurrentCommandId(false))
		CommandCounterIncrement();
	if (wanted->operation == RAFT_ROW_REPLACED)
		replace_found(target);
	else if (wanted->operation == RAFT_ROW_UPDATED)
		update_found(target, wanted);
	else
		simple_table_tuple_delete(target->table, &target->found->tts_tid,
								  target->estate->es_snapshot);
}

/*
 * Applies the updates and deletions that raft_search_find() has postponed because finding their
 * rows one by one would be slow.  One scan of the table finds all these rows.  Raises ERROR 55R02
 * if a row is missing.
 */
static void
change_postponed(Target *target)
{
	const RaftWanted *wanted;

	if (target->search == NULL || raft_search_postponed(target->search) == 0)
		return;

	/* Insert the batched rows first, because the loop below frees their values. */
	insert_batch(target, 0);
	while ((wanted = raft_search_next(target->search, target->found)) != NULL)
	{
		ExecClearTuple(target->row);
		ResetPerTupleExprContext(target->estate);
		change_found(target, wanted);
	}
	if (raft_search_postponed(target->search) > 0)
		report_missing(target, raft_search_missed_key(target->search));
}

/* Recreates target->search and target->inserter, so that they use the indexes just built. */
static void
reopen_indexes(Target *target)
{
	MemoryContext old_context = MemoryContextSwitchTo(target->context);

	raft_index_workers_wait();
	target->delegation = NULL;
	raft_search_restart(target->search, target->found);
	raft_search_end(target->search);
	ExecCloseIndices(target->result);
	target->result->ri_NumIndices = 0;
	if (target->settings[0] != '\0')
		raft_index_settings_use(target->settings, target->table, NULL); /* a build has its own */
	target->inserter = raft_inserter_begin(target->result, target->estate, RelationGetIndexList(target->table));
	target->search = raft_search_begin(target->result, target->columns);
	MemoryContextSwitchTo(old_context);
}

/*
 * Builds the table's unique and exclusion indexes that are still unbuilt on this node, under
 * AccessExclusiveLock.
 *
 * We cannot leave the builds to the maintenance worker, which would wait for our transaction.
 * Indexes that call a user's function are skipped, since the function might hang.
 */
static void
build_keys(Target *target)
{
	raft_index_workers_wait();
	foreach_ptr(const RaftUnbuilt, unbuilt, raft_unbuilt_list())
	{
		if (unbuilt->table != RelationGetRelid(target->table) || !unbuilt->is_constraint ||
			raft_index_calls_functions(unbuilt->index, NULL))
			continue;
		LockRelation(target->table, AccessExclusiveLock);
		if (raft_is_unbuilt(unbuilt->index))
			(void) raft_index_provide_now(target->table, unbuilt->index);
	}
	reopen_indexes(target);
}

/*
 * Tries to make the index of the table's replica identity valid, because ExtractReplicaIdentity()
 * otherwise does not log the old keys that logical decoding needs.  If it is an unbuilt index, we
 * call build_keys(), which builds it unless it calls a user's function.
 *
 * If the index is invalid for another reason, we assume that the current log entry has created it.
 * It cannot be built yet, since the rows that the entry deletes may be duplicates.  But
 * ExtractReplicaIdentity() needs only the index's definition.  So we mark the index valid,
 * although it is empty, until end_target(); no other transaction can see that state.
 */
static void
provide_replica_identity(Target *target)
{
	char		kind = target->table->rd_rel->relreplident;

	foreach_oid(oid, RelationGetIndexList(target->table))
	{
		Form_pg_index index = (Form_pg_index) GETSTRUCT(raft_index_tuple_copy(oid));

		if (!index->indimmediate || !((kind == REPLICA_IDENTITY_DEFAULT && index->indisprimary) ||
									  (kind == REPLICA_IDENTITY_INDEX && index->indisreplident)))
			continue;
		if (raft_is_unbuilt(oid))
			build_keys(target);
		else if (!index->indisvalid)
			raft_index_set_flags(target->empty_identity = oid, RAFT_FLAGS_IDENTITY);
	}
}

/*
 * Finds the row whose key has been decoded into target->row, and updates or deletes it.  If
 * finding the row would be slow, raft_search_find() only keeps a copy of the change, which
 * change_postponed() applies later.
 */
static void
change_row(Target *target, RaftRowOperation operation)
{
	RaftWanted	wanted = {
		operation, target->row->tts_values, target->row->tts_isnull, target->unchanged,
		target->decoder->checksum
	};
	bool		is_found;

	if (target->search == NULL)
	{
		MemoryContext old_context = MemoryContextSwitchTo(target->context);

		target->search = raft_search_begin(target->result, target->columns);
		MemoryContextSwitchTo(old_context);

		/* A large transaction needs only one scan, and may be in the parallel applier. */
		if (target->bulk == NULL && !target->will_prepare && raft_search_improve(target->search))
			reopen_indexes(target);
		if (raft_keeps_events() && !raft_has_replica_identity(target->table))
			provide_replica_identity(target);
		if (target->delegation != NULL)
			raft_delegation_exclude(target->delegation, raft_search_index(target->search));
	}
	if (!target->decoder->has_events)
		raft_search_skip_new_rows(target->search);

	/*
	 * The index may be corrupt, or call a user's function in an operator class.  Record which
	 * index is searched, so that an error can be attributed to that index.
	 */
	raft_inserter_suspect(target->inserter, raft_search_index(target->search));
	is_found = raft_search_find(target->search, &wanted, target->found);
	raft_inserter_suspect(target->inserter, InvalidOid);
	if (is_found)
		change_found(target, &wanted);
}

/*
 * Called after an event (an update or deletion) whose row was searched for without an index, or
 * whose search was postponed until a scan of the table.
 *
 * If the change was postponed, we apply it now, at the cost of that scan, to keep the order of the
 * events.  Once this has been called more than RAFT_EVENT_SCANS times for the table, we build its
 * unbuilt unique indexes (build_keys()), and from then on leave deletions postponed, so that
 * consecutive ones share a scan.  An update never stays postponed, since it may take or free
 * unique values.
 */
static void
end_unindexed(Target *target, RaftRowOperation operation)
{
	if (raft_search_postponed(target->search) > 0 &&
		(!raft_exceeds(target->n_unindexed, RAFT_EVENT_SCANS) || operation == RAFT_ROW_REPLACED))
	{
		change_postponed(target);
		raft_search_restart(target->search, target->found);
	}
	if (target->n_unindexed++ == raft_threshold(RAFT_EVENT_SCANS))
		build_keys(target);
}

/*
 * Decodes the next row of the current table and applies it.  An insertion is usually just added to
 * the batch of rows to insert, and an update or deletion may be postponed until a scan of the
 * table.  Returns false if the table has no more rows in this segment.
 */
static bool
write_row(Target *target, RaftDecoder *decoder)
{
	bool		is_copied = raft_decode_is_next(decoder, RAFT_ROW_COPIED);
	RaftRowOperation operation;

	raft_prefetch(decoder, RelationGetRelid(target->table));
	if (is_copied || raft_decode_is_next(decoder, RAFT_ROW_INSERTED))
	{
		change_postponed(target);
		add_to_batch(target, decoder);

		/*
		 * Insert a RAFT_ROW_COPIED row by itself, since heap_multi_insert() ignores the flag that
		 * hides a row from logical decoding.
		 */
		if (is_copied)
			insert_batch(target, TABLE_INSERT_NO_LOGICAL);
		return true;
	}
	if (decoder->has_events)
		insert_batch(target, 0);
	if (raft_decode_is_next(decoder, RAFT_ROW_REPLACED))
		change_postponed(target);
	ExecClearTuple(target->row);
	if (!raft_decode_row(decoder, &operation, target->row->tts_values, target->row->tts_isnull,
						 target->unchanged))
		return false;
	if (operation == RAFT_ROW_SUCCESSOR)
		raft_report_corrupted("a successor without a deleted row");
	change_row(target, operation);
	if (operation == RAFT_ROW_DELETED && raft_decode_is_next(decoder, RAFT_ROW_SUCCESSOR))
		add_to_batch(target, decoder);
	if (decoder->has_events &&
		(raft_search_postponed(target->search) > 0 || !OidIsValid(raft_search_index(target->search))))
		end_unindexed(target, operation);
	if (raft_search_is_full(target->search))
		change_postponed(target);
	return true;
}

/*
 * Passes over the next row of a table whose rows this node has discarded (apply/discard.c).  Returns
 * false if the table has no more rows in this segment.
 */
static bool
skip_row(Target *target, RaftDecoder *decoder)
{
	RaftRowOperation operation;

	/* A slot that was created meanwhile would silently miss the row. */
	if (raft_has_logical_slot())
		raft_storage_check_complete(target->table);
	return raft_decode_row(decoder, &operation, target->row->tts_values, target->row->tts_isnull,
						   target->unchanged);
}

/*
 * Applies the rows that follow a table header, except for the updates and deletions that are
 * postponed until a scan of the table; end_rows() handles these.  No batched insertion is left on
 * return.  Returns the number of rows.
 *
 * An immutable function reads with the active MVCC snapshot.  If an index calls a user's function,
 * we advance that snapshot after each row.  So the function sees all earlier rows, as it did on
 * the leader if they came from earlier statements.
 */
static int
write_rows(Target *target, RaftDecoder *decoder)
{
	MemoryContext old_context = MemoryContextSwitchTo(GetPerTupleMemoryContext(target->estate));
	bool		is_discarded = raft_storage_is_discarded(target->table->rd_rel);
	int			n = 0;

	raft_assert(GetUserId() == target->table->rd_rel->relowner && raft_is_restricted_read_only());
	target->decoder = decoder;
	for (; is_discarded ? skip_row(target, decoder) : write_row(target, decoder); n++)
	{
		if (raft_reaches(target->n_batched, BATCH_ROWS) || target->calls_functions)
			insert_batch(target, 0);
		if (target->calls_functions)
		{
			CommandCounterIncrement();
			UpdateActiveSnapshotCommandId();
		}
		if (target->n_batched == 0)
			ResetPerTupleExprContext(target->estate);
		CHECK_FOR_INTERRUPTS();
	}
	insert_batch(target, 0);
	MemoryContextSwitchTo(old_context);
	ResetPerTupleExprContext(target->estate);
	return n;
}

/* --- tables --- */

/*
 * Opens and locks the table that a table header names.  Raises ERROR 55R02 if it does not exist,
 * and XX001 if it is a relation that no write set may change, such as a system catalog.
 */
static Relation
open_table(const RaftDecodedTable *decoded)
{
	Relation	table = try_relation_open(decoded->oid, decoded->is_emptied ? AccessExclusiveLock :
										  RowExclusiveLock);

	if (table == NULL)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("replicated table with OID %u does not exist on this node", decoded->oid)));
	if ((table->rd_rel->relkind != RELKIND_RELATION && table->rd_rel->relkind != RELKIND_MATVIEW) ||
		!RelationIsPermanent(table) || IsSystemRelation(table) ||
		(RelationGetNamespace(table) == get_namespace_oid(RAFT_SCHEMA, true) &&
		 !raft_note_own_table(decoded->oid)))
		raft_report_corrupted("a table that cannot be replicated");
	return table;
}

/*
 * Sets up the executor state, indexes and slots for writing a table, in the current memory
 * context.
 */
static void
begin_target(Target *target, Relation table)
{
	target->table = table;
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
end_target(Target *target)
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
	if (targets->context == NULL)
		return;
	if (targets->continued != NULL)
		raft_report_corrupted("a table whose rows do not continue");
	raft_index_workers_wait();
	foreach_ptr(Target, target, targets->open)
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
static Target *
find_target(RaftTargets *targets, RaftDecoder *decoder, const RaftDecodedTable *decoded)
{
	foreach_ptr(Target, target, targets->open)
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
static Target *
add_target(RaftTargets *targets, RaftDecoder *decoder, const RaftDecodedTable *decoded,
		   Relation table)
{
	MemoryContext old_context;
	Target	   *target;

	if (targets->context == NULL)
		targets->context = AllocSetContextCreate(CurTransactionContext, "raft_pg targets",
												 ALLOCSET_DEFAULT_SIZES);
	old_context = MemoryContextSwitchTo(targets->context);
	target = palloc0(sizeof(Target));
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
	target->will_prepare = targets->will_prepare;
	begin_target(target, table);
	targets->open = lappend(targets->open, target);
	MemoryContextSwitchTo(old_context);
	return target;
}

/*
 * Called after a table's last row in this segment.  Applies the updates and deletions whose rows
 * are still to be found by a scan of the table.  If the table continues in the next segment, we
 * only record that in targets->continued, so that one scan serves both segments.
 */
static void
end_rows(RaftTargets *targets, Target *target, RaftDecoder *decoder)
{
	targets->continued = raft_decode_continuation(decoder) ? target : NULL;
	if (targets->continued == NULL)
	{
		change_postponed(target);
		if (target->search != NULL)
			raft_search_restart(target->search, target->found);
	}
}

/*
 * Applies the rows that follow one table header, opening the table if necessary.  This runs as the
 * table's owner, in a security-restricted operation.  If the header has settings of the leader's
 * session, on which the table's indexes depend, these are in effect meanwhile.
 */
static void
apply_table(RaftTargets *targets, RaftDecoder *decoder, const RaftDecodedTable *decoded)
{
	Target	   *target = decoded->is_emptied ? NULL : find_target(targets, decoder, decoded);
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
		PushActiveSnapshot(GetTransactionSnapshot());	/* for write_rows() to advance */
	}
	first_row = decoder->next;
	n_rows = write_rows(target, decoder);
	end_rows(targets, target, decoder);
	raft_pressure_measure(decoded->oid, n_rows, decoder->next - first_row);
	if (target->calls_functions)
		PopActiveSnapshot();

	/*
	 * Release the row that was last found for an update or deletion: its buffer pin would keep the
	 * page from being pruned.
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
			raft_index_workers_forbid();	/* our exclusive lock would be in their way */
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
