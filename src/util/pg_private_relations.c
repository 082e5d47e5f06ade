/*-------------------------------------------------------------------------
 *
 * pg_private_relations.c
 *	  Uses of PostgreSQL's private state of relations, their triggers and their columns.
 *
 * The rules at the top of pg_private.c apply.
 *
 *-------------------------------------------------------------------------
 */
#include "util/pg_private.h"

#include "access/htup_details.h"
#include "access/nbtree.h"
#include "access/xact.h"
#include "access/xloginsert.h"
#include "catalog/catalog.h"
#include "catalog/pg_sequence.h"
#include "catalog/storage.h"
#include "catalog/storage_xlog.h"
#include "commands/sequence.h"
#include "miscadmin.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/table_storage.h"
#include "utils/pgstat_internal.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* --- relations --- */

/*
 * Turns on track_counts in this process, without going through the setting.  Relies on
 * pgstat_init_relation(), which looks at the variable whenever a relation is opened.
 */
void
raft_force_write_counts(void)
{
	pgstat_track_counts = true;
}

/*
 * Returns how many rows of a relation the current transaction has written, by its pending
 * statistics.
 *
 * Relies on add_tabstat_xact_level(), which gives a relation one PgStat_TableXactStatus for each
 * open subtransaction that writes it, and on pgstat_count_truncate(), which resets the innermost
 * one.
 */
RaftWriteCounts
raft_write_counts(Oid relation)
{
	Oid			database = IsSharedRelation(relation) ? InvalidOid : MyDatabaseId;
	PgStat_EntryRef *entry = pgstat_fetch_pending_entry(PGSTAT_KIND_RELATION, database, relation);
	const PgStat_TableXactStatus *level =
		entry == NULL ? NULL : ((const PgStat_TableStatus *) entry->pending)->trans;
	RaftWriteCounts counts = {0};

	for (; level != NULL; level = level->truncdropped ? NULL : level->upper)
	{
		counts.rows += level->tuples_inserted + level->tuples_updated + level->tuples_deleted;
		counts.versions += level->tuples_updated;
		counts.deleted += level->tuples_deleted;
	}
	counts.versions += counts.rows;
	return counts;
}

/*
 * Returns the relations that have pending statistics of writes in the current transaction.  Relies
 * on the stack of PgStat_SubXactStatus, which AtEOXact_PgStat_Relations() walks, too.
 */
List *
raft_written_relations(void)
{
	const PgStat_SubXactStatus *level = pgstat_get_xact_stack_level(GetCurrentTransactionNestLevel());
	List	   *relations = NIL;

	for (; level != NULL; level = level->prev)
	{
		for (const PgStat_TableXactStatus *table = level->first; table != NULL; table = table->next)
			relations = lappend_oid(relations, raft_counted_relation(table->parent));
	}
	return relations;
}

/*
 * Schedules a relation's file for deletion at commit.  Relies on RelationDropStorage(), which reads
 * only the file's identity, rd_backend and rd_smgr, so that a fake relcache entry will do.
 */
void
raft_drop_file_at_commit(RaftRelFile file)
{
	RelationData placeholder_role = {.rd_backend = RAFT_NO_BACKEND};

	raft_rel_file(&placeholder_role) = file;
	RelationDropStorage(&placeholder_role);
}

/*
 * Schedules a relation's cumulative statistics for removal at commit.  pgstat_drop_relation() makes
 * the same call, but needs a relcache entry, to forget the transaction's own counts as well.
 */
void
raft_drop_relation_counters(Oid relation)
{
	pgstat_drop_transactional(PGSTAT_KIND_RELATION, MyDatabaseId, relation);
}

/* The number that sequence.c keeps in a page's special space.  It is part of the format on disk. */
#define SEQUENCE_MAGIC		0x1717

/* Writes the only page of a sequence, containing this tuple, into an empty fork. */
static void
write_sequence_page(Relation sequence, ForkNumber fork, HeapTuple tuple)
{
	Buffer		buffer = ReadBufferExtended(sequence, fork, P_NEW, RBM_ZERO_AND_LOCK, NULL);
	Page		page = BufferGetPage(buffer);

	raft_assert(BufferGetBlockNumber(buffer) == 0);
	START_CRIT_SECTION();
	PageInit(page, BLCKSZ, sizeof(uint32));
	*(uint32 *) PageGetSpecialPointer(page) = SEQUENCE_MAGIC;
	(void) PageAddItem(page, (void *) tuple->t_data, tuple->t_len, InvalidOffsetNumber, false, false);
	MarkBufferDirty(buffer);
	if (RelationNeedsWAL(sequence) || fork == INIT_FORKNUM)
		(void) log_newpage_buffer(buffer, true);
	END_CRIT_SECTION();
	UnlockReleaseBuffer(buffer);
}

/*
 * Initializes the new file of a sequence, and its init fork if it is unlogged.  Relies on the
 * format of the page that fill_seq_with_data() makes: one frozen tuple, and the magic number.
 */
void
raft_sequence_initialize(Relation sequence)
{
	HeapTuple	definition = SearchSysCacheCopy1(SEQRELID, ObjectIdGetDatum(sequence->rd_id));
	Datum		values[] = {Int64GetDatum(0), Int64GetDatum(0), BoolGetDatum(false)};
	bool		nulls[lengthof(values)] = {false};
	HeapTuple	tuple;

	if (definition == NULL || RelationGetNumberOfAttributes(sequence) != lengthof(values))
		elog(ERROR, "cache lookup failed for sequence %u", sequence->rd_id);
	values[0] = Int64GetDatum(((Form_pg_sequence) GETSTRUCT(definition))->seqstart);
	tuple = heap_form_tuple(RelationGetDescr(sequence), values, nulls);
	tuple->t_data->t_infomask &= ~HEAP_XACT_MASK;	/* it is no longer a datum */
	tuple->t_data->t_infomask2 &= ~HEAP2_XACT_MASK;
	HeapTupleHeaderSetXmin(tuple->t_data, FrozenTransactionId);
	HeapTupleHeaderSetXmax(tuple->t_data, InvalidTransactionId);
	HeapTupleHeaderSetCmin(tuple->t_data, FirstCommandId);
	tuple->t_data->t_infomask |= HEAP_XMIN_FROZEN | HEAP_XMAX_INVALID;
	ItemPointerSet(&tuple->t_data->t_ctid, 0, FirstOffsetNumber);
	write_sequence_page(sequence, MAIN_FORKNUM, tuple);
	if (sequence->rd_rel->relpersistence != RELPERSISTENCE_UNLOGGED)
		return;
	smgrcreate(RelationGetSmgr(sequence), INIT_FORKNUM, false);
	log_smgrcreate(&raft_rel_file(sequence), INIT_FORKNUM);
	write_sequence_page(sequence, INIT_FORKNUM, tuple);
	FlushRelationBuffers(sequence);
}

/* Returns a pointer to the data of a sequence in its locked buffer, as read_seq_tuple() does. */
static Form_pg_sequence_data
sequence_position(Buffer buffer)
{
	Page		page = BufferGetPage(buffer);
	HeapTupleHeader row = (HeapTupleHeader) PageGetItem(page, PageGetItemId(page, FirstOffsetNumber));

	return (Form_pg_sequence_data) ((char *) row + row->t_hoff);
}

/*
 * Copies last_value, log_cnt and is_called of a sequence.  Relies on nextval_internal(), which
 * changes them only while it has locked the buffer.
 */
void
raft_sequence_read(Relation sequence, FormData_pg_sequence_data *value)
{
	static Buffer recent = InvalidBuffer;
	Buffer		buffer = raft_read_buffer(sequence, 0, &recent);

	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	memcpy(value, sequence_position(buffer), sizeof(*value));
	UnlockReleaseBuffer(buffer);
}

/*
 * Sets a sequence's log_cnt to zero and, unless it is unlogged, writes its page to the WAL.  Relies
 * on nextval_internal(), which writes a WAL record whenever log_cnt is used up.
 */
void
raft_sequence_log(Relation sequence)
{
	Buffer		buffer = ReadBuffer(sequence, 0);

	LockBuffer(buffer, BUFFER_LOCK_EXCLUSIVE);
	START_CRIT_SECTION();
	sequence_position(buffer)->log_cnt = 0;
	MarkBufferDirty(buffer);
	if (RelationNeedsWAL(sequence))
		(void) log_newpage_buffer(buffer, true);
	END_CRIT_SECTION();
	UnlockReleaseBuffer(buffer);
}

/*
 * Writes the metapage of an empty B-tree.  Relies on btbuildempty(), according to which an empty
 * B-tree consists of just the page that _bt_initmetapage() makes.
 */
void
raft_btree_initialize(Relation index)
{
	bool		can_deduplicate = _bt_allequalimage(index, false);
	Buffer		buffer = ReadBufferExtended(index, MAIN_FORKNUM, P_NEW, RBM_ZERO_AND_LOCK, NULL);

	raft_assert(BufferGetBlockNumber(buffer) == BTREE_METAPAGE);
	START_CRIT_SECTION();
	_bt_initmetapage(BufferGetPage(buffer), P_NONE, 0, can_deduplicate);
	MarkBufferDirty(buffer);
	if (RelationNeedsWAL(index))
		(void) log_newpage_buffer(buffer, true);
	END_CRIT_SECTION();
	UnlockReleaseBuffer(buffer);
}

/* --- conditions of triggers --- */

/* An ExprState that is evaluated by calling a C function, instead of by running ExprEvalSteps. */
typedef struct Condition
{
	ExprState	state;
	Relation	table;
	RaftTriggerCondition function;
} Condition;

/* Evaluates a Condition.  TriggerEnabled() passes OLD as the inner tuple, and NEW as the outer. */
static Datum
evaluate_condition(ExprState *state, ExprContext *context, bool *isnull)
{
	const Condition *condition = (const Condition *) state;
	TupleTableSlot *old = context->ecxt_innertuple;
	TupleTableSlot *new = context->ecxt_outertuple;

	*isnull = false;
	return BoolGetDatum(condition->function(condition->table, old == NULL ? NULL : &old->tts_tid,
											new == NULL ? NULL : &new->tts_tid));
}

/*
 * Replaces the WHEN condition of the matching triggers by a C function, for one result relation.
 *
 * Relies on TriggerEnabled(), which parses a condition only if its element of ri_TrigWhenExprs is
 * NULL, and on ExecQual(), which just calls evalfunc, as it does for JIT-compiled expressions.
 */
void
raft_set_trigger_condition(EState *estate, ResultRelInfo *target,
						   bool (*matches) (const Trigger *), RaftTriggerCondition function)
{
	Condition  *condition = MemoryContextAlloc(estate->es_query_cxt, sizeof(Condition));

	*condition = (Condition) {
		.state = {.type = T_ExprState,.flags = EEO_FLAG_IS_QUAL,.evalfunc = evaluate_condition},
		.table = target->ri_RelationDesc,.function = function
	};
	for (int i = 0; i < target->ri_TrigDesc->numtriggers; i++)
	{
		if (matches(&target->ri_TrigDesc->triggers[i]))
			target->ri_TrigWhenExprs[i] = &condition->state;
	}
}

/* --- the version stamps by which PostgreSQL detects outdated composite values --- */

/*
 * Copies of PostgreSQL's HEAP_IS_DATUM and VersionedDatumOffsetNumber.  A composite value with
 * these bits in t_infomask, and this offset in t_ctid, has a version stamp in its header, by which
 * PostgreSQL detects that its type was altered.
 */
#define RAFT_IS_DATUM			(HEAP_XMAX_COMMITTED | HEAP_XMAX_INVALID)
#define RAFT_VERSIONED_OFFSET	0xfffc

/*
 * A minor upgrade of PostgreSQL does not rebuild extensions, so the headers do not tell whether
 * the running server has column versions, by which recent minor releases detect composite values
 * of an altered type.  We therefore declare the functions for those versions as weak symbols, which
 * are null pointers in a server that does not have them.
 */
extern XLogRecPtr TupleDescGetAttrVersion(TupleDesc tupdesc,
										  AttrNumber attnum) __attribute__((weak));
extern XLogRecPtr GetNextAttributeVersion(void) __attribute__((weak));
extern void SetAttributeVersions(Relation rel, AttrNumber fromAttnum,
								 XLogRecPtr version) __attribute__((weak));
extern XLogRecPtr attoptions_get_version(Datum attoptions, bool isnull) __attribute__((weak));
extern Datum attoptions_set_version(Datum attoptions, bool isnull,
									XLogRecPtr version) __attribute__((weak));

/*
 * Returns true if the server stamps columns with versions, to detect outdated composite values.
 * Testing one weak symbol is enough, because a server has all of these functions or none.
 */
bool
raft_server_has_column_versions(void)
{
	return attoptions_set_version != NULL;
}

/* Returns a version for a new column, from GetNextAttributeVersion(), as ALTER TABLE does. */
XLogRecPtr
raft_next_column_version(void)
{
	return GetNextAttributeVersion();
}

/* Returns the version in a column's attoptions: the value of the element RAFT_VERSION_OPTION. */
XLogRecPtr
raft_attoptions_get_version(Datum options, bool isnull)
{
	return attoptions_get_version(options, isnull);
}

/* Returns a copy of a column's attoptions with another version, and the same other options. */
Datum
raft_attoptions_set_version(Datum options, bool isnull, XLogRecPtr version)
{
	return attoptions_set_version(options, isnull, version);
}

/* Gives a new version to a column and all later ones, as ALTER COLUMN TYPE does. */
void
raft_renew_column_versions(Relation relation, AttrNumber first)
{
	/* That function opens the catalog without a lock. */
	LockRelationOid(AttributeRelationId, RowExclusiveLock);
	SetAttributeVersions(relation, first, GetNextAttributeVersion());
}

/*
 * Returns true if a composite value was formed for an earlier definition of its type.
 *
 * Relies on heap_datum_check(), which requires that a value have the version of its last field. A
 * value that was stored before PostgreSQL had versions has version 0.
 */
bool
raft_composite_is_outdated(HeapTupleHeader value, TupleDesc type)
{
	int			n_fields = HeapTupleHeaderGetNatts(value);
	XLogRecPtr	version = InvalidXLogRecPtr;

	if (!raft_server_has_column_versions() || n_fields == 0 ||
		HeapTupleHeaderGetTypeId(value) != type->tdtypeid)
		return false;
	if ((value->t_infomask & RAFT_IS_DATUM) == RAFT_IS_DATUM)
	{
		if (ItemPointerGetOffsetNumberNoCheck(&value->t_ctid) != RAFT_VERSIONED_OFFSET)
			return false;
		version = (uint64) ItemPointerGetBlockNumberNoCheck(&value->t_ctid) << 32 |
			(uint32) value->t_choice.t_datum.datum_typmod;
	}
	return n_fields > type->natts ||
		version != TupleDescGetAttrVersion(type, (AttrNumber) n_fields);
}

/*
 * Marks a composite value as outdated, by giving it version 1, which is no WAL position and so
 * matches no column.  Relies on the format that HeapTupleHeaderSetVersion() writes.
 */
void
raft_composite_set_outdated(HeapTupleHeader value)
{
	if (!raft_server_has_column_versions())
		return;
	value->t_choice.t_datum.datum_typmod = 1;
	ItemPointerSet(&value->t_ctid, 0, RAFT_VERSIONED_OFFSET);
}
