/*-------------------------------------------------------------------------
 *
 * apply_rows.c
 *	  Applies the rows of a write set to one open table.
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
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/heapam.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/pg_class.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "replication/index_workers/index_workers.h"
#include "replication/indexes/build.h"
#include "replication/indexes/insert.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/function_settings.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/writeset/apply.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/divergence.h"
#include "replication/writeset/events.h"
#include "replication/writeset/prefetch.h"
#include "replication/writeset/search.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/writeset.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/disk_reserve.h"
#include "util/privileges.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* --- differences between the nodes --- */

/* Raises ERROR 55R02, which says that the table's rows differ from those on the other nodes. */
static void
report_difference(RaftTarget *target, const char *detail)
{
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_DIFFERS),
			 errmsg("table \"%s\" differs from that of the other nodes",
					RelationGetRelationName(target->table)),
			 errdetail_internal("%s", detail)));
}

/* Raises ERROR 55R02 for a row that was not found.  "key" describes the row, or is NULL. */
static void
report_missing(RaftTarget *target, const char *key)
{
	report_difference(target, key == NULL ? "A row is missing, or has other values." :
					  psprintf("There is no row with %s, or it has other values.", key));
}

/* Raises ERROR 55R02 for twins (search.h).  After a repair, this node has the leader's choice. */
static void
report_twins(RaftTarget *target)
{
	report_difference(target, "Two rows have the same key, and it is not known which one has changed.");
}

/* --- rows --- */

/*
 * Raises ERROR 55R02 if the row has a null in a NOT NULL column.  Virtual generated columns are
 * exempt: they are not sent, and are null in every stored row.
 */
static void
check_nulls(RaftTarget *target, const TupleTableSlot *row)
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
add_to_batch(RaftTarget *target, RaftDecoder *decoder)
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
insert_batch(RaftTarget *target, int options)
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
expects_garbage(const RaftTarget *target)
{
	HeapTuple	old = ExecFetchSlotHeapTuple(target->found, false, NULL);

	return target->bulk == NULL || (old->t_data->t_infomask & HEAP_UPDATED) != 0;
}

/*
 * Updates the row in target->found, and its index entries, to the values in "wanted".  Columns
 * that are marked as unchanged keep their stored values.
 */
static void
update_found(RaftTarget *target, const RaftWanted *wanted)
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
	if (target->decoder->has_events)
		raft_inserter_recheck(target->inserter);
	if (target->delegation != NULL && which == TU_All)
		raft_delegation_insert(target->delegation, target->row, expects_garbage(target));
}

/* Decodes the row that follows a replaced one.  Raises ERROR XX001 unless it is a successor. */
static RaftWanted
decode_successor(RaftDecoder *decoder, Datum *values, bool *nulls, bool *unchanged)
{
	RaftWanted	new = {.values = values,.nulls = nulls,.unchanged = unchanged};

	if (!raft_decode_is_next(decoder, RAFT_ROW_SUCCESSOR))
		raft_report_corrupted("a replaced row without a successor");
	(void) raft_decode_row(decoder, &new.operation, values, nulls, unchanged);
	return new;
}

/*
 * Skips the successor of a replaced row in a net effect, and records its bytes in "wanted".  Unlike an
 * event, such a change may stay postponed while we decode further rows.
 */
static void
set_successor_aside(RaftDecoder *decoder, RaftWanted *wanted)
{
	int			n = decoder->columns->natts;

	wanted->successor = decoder->next;
	(void) decode_successor(decoder, palloc(n * sizeof(Datum)), palloc(n), palloc(n));
	wanted->successor_size = decoder->next - wanted->successor;
}

/*
 * Applies an update that was sent as two rows: the old key (RAFT_ROW_REPLACED), by which
 * target->found has been found, and the new values (RAFT_ROW_SUCCESSOR).  Decodes the second row,
 * and updates target->found to its values.
 */
static void
replace_found(RaftTarget *target, const RaftWanted *wanted)
{
	MemoryContext old_context = MemoryContextSwitchTo(GetPerTupleMemoryContext(target->estate));
	RaftDecoder aside = {wanted->successor, wanted->successor + wanted->successor_size,.columns = target->columns};
	RaftWanted	new = decode_successor(wanted->successor_size > 0 ? &aside : target->decoder,
									   target->row->tts_values, target->row->tts_isnull, target->unchanged);

	MemoryContextSwitchTo(old_context);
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
change_found(RaftTarget *target, const RaftWanted *wanted)
{
	HeapTupleHeader row = ExecFetchSlotHeapTuple(target->found, false, NULL)->t_data;

	if (raft_is_current_xid(HeapTupleHeaderGetXmin(row)) &&
		HeapTupleHeaderGetCmin(row) == GetCurrentCommandId(false))
		CommandCounterIncrement();
	if (!raft_search_note_change(target->search, wanted, target->found))
		report_twins(target);
	if (wanted->operation == RAFT_ROW_REPLACED)
		replace_found(target, wanted);
	else if (wanted->operation == RAFT_ROW_UPDATED)
		update_found(target, wanted);
	else
		simple_table_tuple_delete(target->table, &target->found->tts_tid,
								  target->estate->es_snapshot);
}

void
raft_target_change_postponed(RaftTarget *target)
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
reopen_indexes(RaftTarget *target)
{
	MemoryContext old_context = MemoryContextSwitchTo(target->context);

	raft_index_workers_wait();
	target->delegation = NULL;
	raft_search_restart(target->search, target->found);
	raft_search_end(target->search);
	ExecCloseIndices(target->result);
	target->result->ri_NumIndices = 0;
	if (target->settings[0] != '\0')
		raft_index_settings_use(target->settings, target->table, NULL); /* the build has changed
																		 * the settings */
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
build_keys(RaftTarget *target)
{
	raft_index_workers_wait();
	foreach_ptr(const RaftUnbuilt, unbuilt, raft_unbuilt_of(target->table))
	{
		if (!unbuilt->is_constraint || raft_index_calls_functions(unbuilt->index, NULL))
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
provide_replica_identity(RaftTarget *target)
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
 * raft_target_change_postponed() applies later.
 */
static void
change_row(RaftTarget *target, RaftRowOperation operation)
{
	RaftWanted	wanted = {
		operation, target->row->tts_values, target->row->tts_isnull, target->unchanged,
		.checksum = target->decoder->checksum,
		.digest = target->decoder->has_digest ? &target->decoder->digest : NULL
	};
	bool		is_found;

	if (operation == RAFT_ROW_REPLACED && !target->decoder->has_events)
		set_successor_aside(target->decoder, &wanted);
	if (target->search == NULL)
	{
		MemoryContext old_context = MemoryContextSwitchTo(target->context);

		target->search = raft_search_begin(target->result, target->columns);
		MemoryContextSwitchTo(old_context);

		/*
		 * Consider building an index for the search, but not in a large transaction, which needs
		 * only one scan, and may be running in the parallel applier.
		 */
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
end_unindexed(RaftTarget *target, RaftRowOperation operation)
{
	if (raft_search_postponed(target->search) > 0 &&
		(!raft_exceeds(target->n_unindexed, RAFT_EVENT_SCANS) || operation == RAFT_ROW_REPLACED))
	{
		raft_target_change_postponed(target);
		raft_search_restart(target->search, target->found);
	}
	if (target->n_unindexed++ == raft_threshold(RAFT_EVENT_SCANS))
		build_keys(target);
}

void
raft_target_end_search(RaftTarget *target)
{
	if (raft_search_has_twins(target->search))
		report_twins(target);
	raft_search_restart(target->search, target->found);

	/*
	 * change_row() expects that a large transaction needs only one scan.  But a table whose
	 * indexes call a user's function, and so have settings, may come in any number of stages.
	 */
	if (target->bulk != NULL && target->settings[0] != '\0' && !target->will_prepare &&
		!target->decoder->has_events && !OidIsValid(raft_search_index(target->search)) &&
		target->n_unindexed++ == raft_threshold(RAFT_EVENT_SCANS))
		build_keys(target);
}

/*
 * Raises ERROR 53100 if there is too little disk space for another row of this table.  Our own tables are
 * exempt: they are small, and DROP DATABASE needs a row of raft.databases.
 */
static void
require_room(const RaftTarget *target)
{
	if (!target->is_ours)
		raft_disk_require(RAFT_RESERVE_LAST);
}

/*
 * Decodes the next row of the current table and applies it.  An insertion is usually just added to
 * the batch of rows to insert, and an update or deletion may be postponed until a scan of the
 * table.  Returns false if the table has no more rows in this segment.
 */
static bool
write_row(RaftTarget *target, RaftDecoder *decoder)
{
	bool		is_copied = raft_decode_is_next(decoder, RAFT_ROW_COPIED);
	RaftRowOperation operation;

	raft_prefetch(decoder, RelationGetRelid(target->table));
	if (is_copied || raft_decode_is_next(decoder, RAFT_ROW_INSERTED))
	{
		require_room(target);
		raft_target_change_postponed(target);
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
	if (decoder->has_events && raft_decode_is_next(decoder, RAFT_ROW_REPLACED))
		raft_target_change_postponed(target);
	ExecClearTuple(target->row);
	if (!raft_decode_row(decoder, &operation, target->row->tts_values, target->row->tts_isnull,
						 target->unchanged))
		return false;
	if (operation == RAFT_ROW_SUCCESSOR)
		raft_report_corrupted("a successor without a deleted row");
	require_room(target);
	change_row(target, operation);
	if (operation == RAFT_ROW_DELETED && raft_decode_is_next(decoder, RAFT_ROW_SUCCESSOR))
		add_to_batch(target, decoder);
	if (decoder->has_events &&
		(raft_search_postponed(target->search) > 0 || !OidIsValid(raft_search_index(target->search))))
		end_unindexed(target, operation);
	if (raft_search_postponed(target->search) > 0)
		raft_divergence_mark(); /* the scan will change these rows in the order of our heap */
	if (raft_search_is_full(target->search))
		raft_target_change_postponed(target);
	return true;
}

/*
 * Skips the next row of a table whose rows this node has discarded (apply/discard.c).  Returns false if the
 * table has no more rows in this segment.
 */
static bool
skip_row(RaftTarget *target, RaftDecoder *decoder)
{
	RaftRowOperation operation;

	/* A logical slot that was created since we discarded the table would silently miss the row. */
	if (raft_has_logical_slot())
		raft_storage_check_complete(target->table);
	return raft_decode_row(decoder, &operation, target->row->tts_values, target->row->tts_isnull,
						   target->unchanged);
}

int
raft_target_write_rows(RaftTarget *target, RaftDecoder *decoder)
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
