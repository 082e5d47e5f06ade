/*-------------------------------------------------------------------------
 *
 * capture.c
 *	  Records the TIDs of the rows that a transaction writes in replicated tables.
 *
 * Only TIDs are recorded.  At commit, encode_rows.c reads the headers of these tuples to see what has
 * become of them, and PostgreSQL knows which subtransactions have aborted.  So nothing has to be
 * undone here when a subtransaction aborts.
 *
 * An AFTER trigger fires at the end of its statement.  By then other triggers and functions may
 * have changed the same rows again, and executed DDL.  But AfterTriggerSaveEvent() evaluates the
 * trigger's WHEN condition as soon as the row is written.  So it is the condition of a capture
 * trigger that records the TIDs.  It always returns false, and the trigger never fires.  Most
 * statements do not even parse the condition: see raft_capture_executor_start().
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/relation.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/partition.h"
#include "common/hashfn.h"
#include "replication/indexes/writers.h"
#include "replication/writeset/events.h"
#include "replication/writeset/layout.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/table_order.h"
#include "replication/writeset/uncaptured_writes.h"
#include "replication/writeset/writeset.h"
#include "storage/lmgr.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/resowner.h"

RAFT_SQL_FUNCTION(raft_capture);
RAFT_SQL_FUNCTION(raft_note_write);

/* An entry of file_hash, which maps a table's file to what the transaction has written in it. */
typedef struct WritesSlot
{
	RaftFile	file;
	RaftTableWrites *writes;
	char		status;			/* used by simplehash.h */
} WritesSlot;

#define SH_PREFIX			writes
#define SH_ELEMENT_TYPE		WritesSlot
#define SH_KEY_TYPE			RaftFile
#define SH_KEY				file
#define SH_HASH_KEY(hash, key)	hash_combine(murmurhash32((key).table), murmurhash32((key).file))
#define SH_EQUAL(hash, a, b)	((a).table == (b).table && (a).file == (b).file)
#define SH_SCOPE			static inline
#define SH_DECLARE
#define SH_DEFINE
#include "lib/simplehash.h"

/*
 * The RaftTableWrites of all files that the current transaction has written, as a list and as a
 * hash table.  Both are in TopTransactionContext.  The hash table is NULL until there is a second
 * file.
 */
static slist_head files = SLIST_STATIC_INIT(files);
static writes_hash * file_hash = NULL;

/*
 * The record of the table file that the transaction wrote last, or NULL.  It saves a lookup in
 * file_hash, as most statements write only one table.
 */
static RaftTableWrites *recent = NULL;

/*
 * The xids of the (sub)transactions that have contributed to the write set, in ascending order,
 * stored as a list of OIDs.  An xid is omitted if one of its committed subtransactions is already
 * listed.  A subtransaction that got its xid while another one was open is nested in that one.  So
 * the xids that have been rolled back are always at the end of the list.
 */
static List *writers = NIL;

/* The value that was last assigned to a RaftTableWrites.order or RaftStage.order. */
static uint64 last_order = 0;

/* The xid that raft_capture_register_xid() saw last; invalid if nothing has been captured. */
static TransactionId recent_writer = InvalidTransactionId;

/*
 * True while the current transaction may send rows ahead of its commit; cleared by
 * raft_capture_end_streaming().
 */
static bool can_stream = true;

/*
 * A range of consecutive offsets in a heap page whose tuples were written with the same values of
 * the settings on which the table's indexes depend.
 */
typedef struct SettingsRun
{
	OffsetNumber first;
	OffsetNumber last;
	const char *settings;		/* result of raft_index_settings_get() */
	struct SettingsRun *older;	/* the range recorded before in this page, or NULL */
} SettingsRun;

/*
 * An entry of the hash table settings_pages.  For one heap page, it records which values of the
 * settings that affect the table's indexes were in effect when the transaction wrote each tuple.
 */
typedef struct SettingsPage
{
	Oid			key[3];			/* table OID, relfilenode, block number */

	/* The page's ranges of offsets with their settings, as a list with the newest first. */
	SettingsRun *newest;
} SettingsPage;

/*
 * Hash table of SettingsPage, for the pages that the transaction has written in tables whose
 * indexes depend on settings.  NULL until it is needed.
 */
static HTAB *settings_pages = NULL;

/*
 * The string of settings that record_settings() stored last, or NULL.  Further rows that are
 * written with equal settings share this copy.
 */
static const char *recent_settings = NULL;

void		(*raft_streaming_hook) (Relation table, RaftTableWrites *writes) = NULL;

/* Resets this file's variables when TopTransactionContext, into which they point, is reset. */
static void
forget_writes(void)
{
	file_hash = NULL;
	slist_init(&files);
	recent = NULL;
	writers = NIL;
	recent_writer = InvalidTransactionId;
	can_stream = true;
	settings_pages = NULL;
	recent_settings = NULL;
}

TransactionId
raft_capture_innermost_xid(void)
{
	while (writers != NIL && !raft_is_current_xid(llast_oid(writers)))
		writers = list_delete_last(writers);
	return writers == NIL ? InvalidTransactionId : llast_oid(writers);
}

void
raft_capture_register_xid(void)
{
	TransactionId xid = GetCurrentTransactionId();
	MemoryContext context;

	if (xid == recent_writer)
		return;
	raft_forget_at_xact_end(forget_writes);
	context = MemoryContextSwitchTo(TopTransactionContext);

	/*
	 * If "writers" ends with a higher xid, that subtransaction has been committed into the current
	 * one.  Rolling back the current one undoes it too, so the current xid need not be added.
	 */
	if (!TransactionIdIsValid(raft_capture_innermost_xid()) ||
		TransactionIdPrecedes(llast_oid(writers), xid))
		writers = lappend_oid(writers, xid);
	MemoryContextSwitchTo(context);
	recent_writer = xid;
}

void
raft_capture_end_streaming(void)
{
	raft_forget_at_xact_end(forget_writes);
	can_stream = false;
}

void
raft_capture_restart_streaming(void)
{
	slist_iter	item;

	slist_foreach(item, &files)
	{
		RaftTableWrites *writes = slist_container(RaftTableWrites, link, item.cur);

		writes->is_streamed = false;
		writes->old.n_passed = writes->new.n_passed = 0;
	}
	raft_events_restart_streaming();
}

bool
raft_capture_can_stream(void)
{
	return can_stream;
}

/*
 * Stores the current (sub)transaction's xid in *mark, unless *mark already holds an xid of this
 * transaction that has not been rolled back.  That earlier xid is kept because any rollback that
 * undoes it also undoes the later one.
 */
static void
set_first_xid(TransactionId *mark)
{
	if (!raft_is_current_xid(*mark))
		*mark = GetCurrentTransactionId();
}

/*
 * Returns what the transaction has written in a file, or NULL if nothing is recorded.  While there
 * is only one file, "recent" points to it and there is no hash table.
 */
static RaftTableWrites *
find_file(RaftFile file)
{
	WritesSlot *slot;

	if (recent != NULL && recent->file.table == file.table && recent->file.file == file.file)
		return recent;
	slot = file_hash == NULL ? NULL : writes_lookup(file_hash, file);
	return slot == NULL ? NULL : slot->writes;
}

/*
 * Adds a file to file_hash.
 *
 * Before PostgreSQL 17, a simplehash table that runs out of memory while growing is left with the
 * new size but the old array.  A savepoint can survive that error, so we restore the old state.
 */
static void
insert_file(RaftTableWrites *writes)
{
	bool		found;
#if PG_VERSION_NUM >= 170000
	writes_insert(file_hash, writes->file, &found)->writes = writes;
#else
	writes_hash before = *file_hash;

	PG_TRY();
	{
		writes_insert(file_hash, writes->file, &found)->writes = writes;
	}
	PG_CATCH();
	{
		if (file_hash->data == before.data)
			*file_hash = before;
		PG_RE_THROW();
	}
	PG_END_TRY();
#endif
}

/*
 * Returns the RaftTableWrites of a file, creating an empty one at the transaction's first write.
 */
static RaftTableWrites *
enter_file(RaftFile file)
{
	RaftTableWrites *writes = find_file(file);

	if (writes != NULL)
		return recent = writes;
	writes = MemoryContextAllocZero(TopTransactionContext, sizeof(RaftTableWrites));
	writes->file = file;
	writes->stream_at = raft_streamed_rows();
	if (recent != NULL && file_hash == NULL)
	{
		file_hash = writes_create(TopTransactionContext, 2, NULL);
		insert_file(recent);
	}
	if (file_hash != NULL)
		insert_file(writes);
	slist_push_head(&files, &writes->link);
	return recent = writes;
}

/*
 * Returns the RaftTableWrites of the table's current file, ready for recording a write.
 *
 * The recorded TIDs are valid only while the table is locked.  The writer's lock may belong to a
 * cursor, which loses it if a later FETCH fails in a savepoint.  So if the first write finds
 * RowExclusiveLock held, we take that lock once more, for the resource owner of the
 * (sub)transaction.
 */
static RaftTableWrites *
begin_write(Relation table)
{
	ResourceOwner owner = CurrentResourceOwner;
	RaftTableWrites *writes;

	raft_capture_register_xid();
	writes = enter_file((RaftFile) {RelationGetRelid(table), table->rd_rel->relfilenode});
	if (raft_is_current_xid(writes->first_xid))
		return writes;
	CurrentResourceOwner = CurTransactionResourceOwner;
	writes->is_locked = CheckRelationLockedByMe(table, RowExclusiveLock, false);
	if (writes->is_locked)
		LockRelation(table, RowExclusiveLock);
	CurrentResourceOwner = owner;
	writes->first_xid = GetCurrentTransactionId();
	writes->order = ++last_order;
	if (raft_keeps_events())
		writes->since = GetCurrentCommandId(false);
	return writes;
}

/*
 * Returns the RaftTableWrites of the table's current file, ready for recording a change that the
 * trigger does not capture row by row, such as TRUNCATE.  Such a change may invalidate rows that
 * were sent ahead of the commit.  So if rows of this file were sent ahead, the transaction sends
 * no more rows ahead, and its commit sends the whole write set again.
 */
static RaftTableWrites *
begin_unstreamable_write(Relation table)
{
	RaftTableWrites *writes = begin_write(table);

	if (writes->is_streamed)
		raft_capture_end_streaming();
	return writes;
}

/*
 * Calls hash_search() on settings_pages, for the page of a TID.  A NULL TID stands for all rows of
 * the table (see raft_writeset_replace()), which get an entry with InvalidBlockNumber.
 */
static SettingsPage *
search_page(Relation table, ItemPointer tid, HASHACTION action, bool *found)
{
	Oid			key[3] = {RelationGetRelid(table), table->rd_rel->relfilenode,
	tid == NULL ? InvalidBlockNumber : ItemPointerGetBlockNumber(tid)};

	if (settings_pages == NULL)
		settings_pages = raft_hash_create("raft_pg settings of rows", 8, sizeof(key),
										  sizeof(SettingsPage), TopTransactionContext);
	return hash_search(settings_pages, key, action, found);
}

/*
 * Records the current values of the settings on which the table's indexes depend, for a row
 * version, or for all rows if the TID is NULL.  "is_writer" says that the current user has just
 * made the index entries.
 *
 * We read the settings for each row, since even a trigger can change them.  If a TID is reused
 * after ROLLBACK TO, it is recorded twice, and raft_capture_settings() finds the newer record
 * first.
 */
static void
record_settings(Relation table, ItemPointer tid, bool is_writer)
{
	const RaftIndexNeeds *needs = &raft_layout_of(table)->needs;
	char	   *settings = is_writer ? raft_index_settings_of_writer(needs) :
		raft_index_settings_get(needs);
	OffsetNumber offset = tid == NULL ? InvalidOffsetNumber : ItemPointerGetOffsetNumber(tid);
	bool		found;
	SettingsPage *page = search_page(table, tid, HASH_ENTER, &found);
	SettingsRun *run = page->newest = found ? page->newest : NULL;

	if (run != NULL && strcmp(run->settings, settings) == 0)
		recent_settings = run->settings;
	else if (recent_settings == NULL || strcmp(recent_settings, settings) != 0)
		recent_settings = MemoryContextStrdup(TopTransactionContext, settings);
	pfree(settings);
	if (run == NULL || run->settings != recent_settings || run->last + 1 != offset)
	{
		run = MemoryContextAlloc(TopTransactionContext, sizeof(SettingsRun));
		*run = (SettingsRun) {offset, offset, recent_settings, page->newest};
		page->newest = run;
	}
	run->last = offset;
}

const char *
raft_capture_settings(Relation table, ItemPointer tid)
{
	OffsetNumber offset = tid == NULL ? InvalidOffsetNumber : ItemPointerGetOffsetNumber(tid);
	const SettingsPage *page = search_page(table, tid, HASH_FIND, NULL);

	for (const SettingsRun *run = page == NULL ? NULL : page->newest; run != NULL; run = run->older)
	{
		if (offset >= run->first && offset <= run->last)
			return run->settings;
	}
	return tid == NULL ? NULL : raft_capture_settings(table, NULL);
}

/*
 * Called before the first new row version in a table's file is recorded.  Raises an error if a
 * constraint of the table was not checked because its index is unbuilt
 * (raft_indexes_check_written()), or if the table is a partition and a partition key above it
 * depends on OIDs of roles or databases.  Records in *writes whether the table's indexes depend on
 * settings or call a user's function.
 */
static void
check_first_new(Relation table, RaftTableWrites *writes)
{
	raft_indexes_check_written(RelationGetRelid(table));
	writes->needs_settings = !IsCatalogRelation(table) && raft_layout_of(table)->needs_settings;
	writes->calls_functions =
		writes->needs_settings && raft_layout_of(table)->needs.calls_functions;
	writes->names_relations = writes->calls_functions && raft_layout_of(table)->needs.relations != NIL;
	if (table->rd_rel->relispartition && raft_layout_of(table)->has_oid_aliases)
	{
		/*
		 * The partition keys were checked when they were created, but a composite type in one of
		 * them may since have gained a field that holds the OID of a role or database.
		 */
		foreach_oid(ancestor, get_partition_ancestors(RelationGetRelid(table)))
			raft_check_partition_key(ancestor);
	}

	/* Order the tables as they are loaded, not as TRUNCATE has named them. */
	if (raft_is_current_xid(writes->truncated))
		writes->order = ++last_order;
	writes->has_new = true;
}

/*
 * Adds a TID to the file's set of new row versions (is_new), or to its set of updated or deleted
 * ones.  For a new version, also records the current values of any settings on which the table's
 * indexes depend; see record_settings() for "is_writer".
 */
static void
record_version(Relation table, RaftTableWrites *writes, ItemPointer tid, bool is_new,
			   bool is_writer)
{
	if (is_new && !writes->has_new)
		check_first_new(table, writes);
	if (is_new && writes->needs_settings)
	{
		record_settings(table, tid, is_writer);
		if (writes->first_settings == NULL)
		{
			writes->first_settings = recent_settings;
			writes->may_be_first = ItemPointerGetBlockNumber(tid) == 0;
		}
		writes->settings_vary |= strcmp(writes->first_settings, recent_settings) != 0;
	}
	raft_tids_add(is_new ? &writes->new : &writes->old, tid);
}

/* Ends the file's last stage, and begins one for the writes of this (sub)transaction. */
static void
begin_stage(RaftTableWrites *writes, TransactionId xid)
{
	RaftStage  *stage = MemoryContextAlloc(TopTransactionContext, sizeof(RaftStage));

	*stage = (RaftStage) {
		.writes = writes,.order = ++last_order,.xid = xid,.command = GetCurrentCommandId(false),
		.first_old = raft_tids_cut(&writes->old),.first_new = raft_tids_cut(&writes->new)
	};
	*(writes->stages == NULL ? &writes->stages : &writes->last_stage->next) = stage;
	writes->last_stage = stage;
	ItemPointerSet(&writes->highest, 0, FirstOffsetNumber);
}

/* Returns true if a write can be sent as a part of the file's last stage. */
static bool
continues_stage(RaftTableWrites *writes, ItemPointer old, ItemPointer new)
{
	const RaftStage *stage = writes->last_stage;

	if (stage == NULL || stage->xid != GetCurrentTransactionId() || raft_stage_is_streamed(stage))
		return false;

	/* No function can see what was written since the command id last advanced. */
	if (stage->command == GetCurrentCommandId(false))
		return true;

	/* A net effect ends with its insertions, in the order of their TIDs. */
	return stage->order == last_order && old == NULL &&
		ItemPointerCompare(new, &writes->highest) > 0;
}

/* Assigns the change of a row to a stage.  Call this before its TIDs are recorded. */
static void
add_to_stage(Relation table, RaftTableWrites *writes, ItemPointer old, ItemPointer new)
{
	raft_events_check_order(table, writes);
	if (!continues_stage(writes, old, new))
		begin_stage(writes, GetCurrentTransactionId());
	writes->last_stage->n_versions += (old != NULL) + (new != NULL);
	if (new != NULL && ItemPointerCompare(new, &writes->highest) > 0)
		writes->highest = *new;
}

void
raft_capture_add(Relation table, ItemPointer tid, bool is_new)
{
	RaftTableWrites *writes = begin_unstreamable_write(table);

	if (writes->stages != NULL && TransactionIdIsValid(writes->last_stage->xid))
		begin_stage(writes, InvalidTransactionId);
	record_version(table, writes, tid, is_new, false);
	writes->n_found++;
}

/*
 * Records the TIDs of the old and the new version of a row.  An INSERT has no old version, a
 * DELETE no new one, and for a TRUNCATE both are NULL.
 *
 * This is the WHEN condition of the capture triggers.  It always returns false, so they never
 * fire.  No TID is recorded in our background workers, for local writes, or for a table that is
 * not permanent.
 */
static bool
capture_write(Relation table, ItemPointer old, ItemPointer new)
{
	RaftTableWrites *writes;

	/* Our workers' writes are not replicated: every node executes commands itself. */
	if (raft_is_worker())
		return false;
	if (old != NULL || new != NULL)
		raft_count_captured_row(RelationGetRelid(table));
	else
		raft_count_truncate(RelationGetRelid(table));

	/*
	 * An unlogged table can still have capture triggers if an event trigger writes it right after
	 * SET UNLOGGED.
	 */
	if (raft_writes_are_local() || !RelationIsPermanent(table))
		return false;
	if (old == NULL && new == NULL)
	{
		writes = begin_unstreamable_write(table);
		set_first_xid(&writes->truncated);
		writes->is_out_of_order |= writes->stages != NULL;	/* their TIDs may be reused */
		ItemPointerSetInvalid(&writes->last_new);
	}
	else
	{
		writes = begin_write(table);
		if (writes->stages != NULL ||
			(writes->old.n + writes->new.n == 0 && !raft_keeps_events() &&
			 raft_layout_of(table)->needs.calls_functions))
			add_to_stage(table, writes, old, new);
	}
	if (old != NULL)
		record_version(table, writes, old, false, true);
	if (new != NULL)
		record_version(table, writes, new, true, true);
	if (new != NULL && writes->calls_functions)
		raft_events_check_net_order(writes, old, new);

	/* With wal_level = logical, also record the order of the changes. */
	if (raft_keeps_events())
		raft_events_add_write(table, writes, old, new);

	/* Once enough rows have been captured, the hook may send them ahead of the commit. */
	if ((old != NULL || new != NULL) &&
		raft_crosses(raft_streamed_rows(), ++writes->n_captured >= writes->stream_at) &&
		can_stream)
		raft_streaming_hook(table, writes);
	return false;
}

void
raft_capture_executor_start(EState *estate)
{
	foreach_ptr(ResultRelInfo, result, estate->es_opened_result_relations)
	{
		if (result->ri_TrigDesc != NULL)
			raft_set_trigger_condition(estate, result, raft_is_row_capture, capture_write);
	}
}

/*
 * Returns the relcache entry of the table that a capture trigger is on, cached in fn_extra.  We
 * need not hold a reference: the executor keeps the table open for as long as the condition
 * exists.
 */
static Relation
written_table(FmgrInfo *condition, Oid oid)
{
	if (condition->fn_extra == NULL)
	{
		condition->fn_extra = relation_open(oid, NoLock);
		relation_close(condition->fn_extra, NoLock);
	}
	return condition->fn_extra;
}

/*
 * Raises an error unless raft.note_write() is being called as the condition of a capture trigger.
 * Every role may execute the function, and a forged call would change the table on the other
 * nodes.
 *
 * The FuncExpr in our conditions has the format COERCE_SQL_SYNTAX, which the parser gives only to
 * built-in functions such as EXTRACT.  A call by the fast-path protocol, or on behalf of an
 * operator or an aggregate, has no such FuncExpr either.
 */
static void
check_is_condition(const FmgrInfo *function)
{
	const FuncExpr *call = (const FuncExpr *) function->fn_expr;

	if (call == NULL || !IsA(call, FuncExpr) || call->funcid != function->fn_oid ||
		call->funcformat != COERCE_SQL_SYNTAX)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("function \"raft.note_write\" can only be called by raft_pg's triggers")));
}

/*
 * Implements raft.note_write(relation oid, old tid, new tid), the function that the stored WHEN
 * condition of a capture trigger (pg_trigger.tgqual) calls.  See capture_write().
 *
 * The call also loads the library into a server that has not preloaded it.  No hook would replicate
 * the write there, so we refuse it.
 */
Datum
raft_note_write(PG_FUNCTION_ARGS)
{
	check_is_condition(fcinfo->flinfo);
	if (!raft_preloaded)
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot write replicated table \"%s\" on a server that was started without raft_pg",
						get_rel_name(PG_GETARG_OID(0))),
				 errdetail("The other members of the Raft group would not get the change."),
				 errhint("Add raft_pg to \"shared_preload_libraries\" and restart the server.  If this database is never to be a member again, use DROP EXTENSION raft_pg.")));
	PG_RETURN_BOOL(capture_write(written_table(fcinfo->flinfo, PG_GETARG_OID(0)),
								 PG_ARGISNULL(1) ? NULL : (ItemPointer) PG_GETARG_POINTER(1),
								 PG_ARGISNULL(2) ? NULL : (ItemPointer) PG_GETARG_POINTER(2)));
}

/*
 * Implements raft.capture(), the trigger function of the capture triggers.  They never fire, so
 * the function serves only to recognize them in pg_trigger.  It raises an error if it is called.
 */
Datum
raft_capture(PG_FUNCTION_ARGS)
{
	ereport(ERROR,
			(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
			 errmsg("function \"raft.capture\" must not be called")));
	PG_RETURN_NULL();
}

void
raft_writeset_replace(Oid oid, bool is_frozen, bool is_rewritten)
{
	Relation	table = table_open(oid, AccessShareLock);
	RaftTableWrites *writes = begin_unstreamable_write(table);

	set_first_xid(&writes->truncated);
	set_first_xid(&writes->replaced);
	writes->is_frozen = is_frozen;
	writes->is_rewritten = is_rewritten;
	writes->calls_functions |= raft_layout_of(table)->needs.calls_functions;
	writes->names_relations |= raft_layout_of(table)->needs.relations != NIL;
	if (raft_layout_of(table)->needs_settings)
		record_settings(table, NULL, false);
	table_close(table, NoLock);
}

bool
raft_writeset_exist(void)
{
	return TransactionIdIsValid(recent_writer);
}

slist_head *
raft_capture_files(void)
{
	return &files;
}

bool
raft_capture_is_truncated(RaftFile file)
{
	return find_file(file) != NULL && raft_is_current_xid(find_file(file)->truncated);
}

bool
raft_capture_is_replaced(RaftFile file)
{
	return find_file(file) != NULL && raft_is_current_xid(find_file(file)->replaced);
}

void
raft_capture_defer_indexes(RaftFile file)
{
	if (find_file(file) != NULL)
		find_file(file)->calls_functions = false;
}

void
raft_capture_follow_file(Oid file_source, Oid table)
{
	Relation	relation = table_open(table, AccessShareLock);
	RaftTableWrites *writes = find_file((RaftFile) {file_source, relation->rd_rel->relfilenode});

	if (writes != NULL)
		writes->new_table = table;
	table_close(relation, NoLock);
}

/* Returns true if any of a table's triggers is deferrable.  "triggers" may be NULL. */
static bool
has_deferrable(const TriggerDesc *triggers)
{
	for (int i = 0; triggers != NULL && i < triggers->numtriggers; i++)
	{
		if (triggers->triggers[i].tgdeferrable)
			return true;
	}
	return false;
}

bool
raft_writeset_has_deferrable(void)
{
	slist_iter	item;

	slist_foreach(item, &files)
	{
		Oid			table = slist_container(RaftTableWrites, link, item.cur)->file.table;
		Relation	relation = try_relation_open(table, AccessShareLock);
		bool		found = relation != NULL && has_deferrable(relation->trigdesc);

		if (relation != NULL)
			relation_close(relation, NoLock);
		if (found)
			return true;
	}
	return false;
}
