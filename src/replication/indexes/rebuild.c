/*-------------------------------------------------------------------------
 *
 * rebuild.c
 *	  Rebuilds a valid index on this node alone, while queries and writers go on using it.
 *
 * Neither of PostgreSQL's ways suits a follower.  REINDEX locks the applier out for the whole build.
 * REINDEX CONCURRENTLY creates a second index, but an object must have the same OID on all nodes.
 * So we give the index a new file, which no other process sees until we commit:
 *
 *	1	Fill the file from an MVCC snapshot.
 *	2	Take another snapshot, and add the rows that it sees and the previous one did not.  The first
 *		such pass reads the whole table.  Later ones read only the pages that were written since,
 *		which we learn from the WAL, so that no kind of writer can be overlooked.
 *	3	When few pages are left, lock the table, make a last pass, and commit.
 *
 * ShareUpdateExclusiveLock prevents VACUUM from freeing the TIDs that the new file points to.  And since
 * the index stays valid, no HOT update changes its columns.  So each HOT chain needs one entry, which it
 * gets in the first pass that sees any of its row versions.  The exception is a summarizing index (BRIN)
 * from PostgreSQL 16 on, which does not prevent HOT updates, and gets each new version.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/rebuild.h"

#include "access/amapi.h"
#include "access/genam.h"
#include "access/heapam.h"
#include "access/table.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xloginsert.h"
#include "access/xlogutils.h"
#include "catalog/catalog.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_control.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_namespace.h"
#include "commands/progress.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/indexes/build.h"
#include "replication/indexes/insert.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "server/group/group.h"
#include "server/group/workers.h"
#include "server/tables/node.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "storage/predicate.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "util/injection_point.h"
#include "util/threshold.h"
#include "util/utility_handler.h"
#include "utils/acl.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/*
 * The last pass, for which the table is locked, may read this many pages, and we wait this many
 * milliseconds for that lock, while others queue behind us.  Both limits grow with each attempt, so
 * that a busy table gets its turn; the wait only up to MAX_LOCK_MS.
 */
#define LOCKED_PAGES	256
#define LOCK_MS			100
#define LOCK_STEP_MS	400
#define MAX_LOCK_MS		900

/*
 * A session gives up after this many attempts, since its transaction prevents VACUUM from removing rows.
 * The maintenance worker is canceled instead, and begins again later (maintenance/schedule.c).
 */
#define SESSION_ATTEMPTS	6

/* A long pass reads the WAL after this many pages, before a checkpoint recycles it. */
#define WAL_STEP		8192

typedef struct Rebuild
{
	Relation	table;
	ResultRelInfo *result;		/* has only the index that is being rebuilt */
	EState	   *estate;
	TupleTableSlot *slot;
	Snapshot	indexed;		/* the new file has all rows that this snapshot sees */
	Bitmapset  *pages;			/* the table's pages that may have rows that "indexed" does not see */
	XLogRecPtr	lsn;			/* "pages" covers the WAL up to here; 0 at first */
} Rebuild;

/* --- the pages that were written --- */

/* Adds the table's pages that the WAL from rebuild->lsn up to "end" changes to rebuild->pages. */
static void
read_wal(Rebuild *rebuild, XLogReaderState *reader, XLogRecPtr end)
{
	raft_begin_wal_read(reader, rebuild->lsn);
	while (reader->EndRecPtr < end)
	{
		char	   *error;
		RaftRelFile file;
		ForkNumber	fork;
		BlockNumber page;

		CHECK_FOR_INTERRUPTS();
		if (XLogReadRecord(reader, &error) == NULL)
			elog(ERROR, "could not read WAL: %s", error != NULL ? error : "unknown error");
		for (int i = 0; i <= XLogRecMaxBlockId(reader); i++)
		{
			if (XLogRecGetBlockTagExtended(reader, i, &file, &fork, &page, NULL) &&
				fork == MAIN_FORKNUM && XLogRecGetRmid(reader) != RM_XLOG_ID &&
				memcmp(&file, &raft_rel_file(rebuild->table), sizeof(file)) == 0)
				rebuild->pages = bms_add_member(rebuild->pages, page);
		}
	}
}

/*
 * Adds the pages that were written since the last call to rebuild->pages.  Adds all pages at the
 * first call, and if that WAL is gone.  An empty record gives us a position that is the end of a
 * record, and that we can flush; read_local_xlog_page() reads only what is flushed.
 */
static void
find_written_pages(Rebuild *rebuild)
{
	XLogRecPtr	end;

	XLogBeginInsert();
	XLogRegisterData("", 1);
	end = XLogInsert(RM_XLOG_ID, XLOG_NOOP);
	if (rebuild->lsn / wal_segment_size <= XLogGetLastRemovedSegno())
		rebuild->pages = bms_add_range(rebuild->pages, 0,
									   (int) RelationGetNumberOfBlocks(rebuild->table) - 1);
	else
	{
		XLogReaderRoutine routine = {read_local_xlog_page, wal_segment_open, wal_segment_close};
		XLogReaderState *reader = XLogReaderAllocate(wal_segment_size, NULL, &routine, NULL);

		if (reader == NULL)
			ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
		XLogFlush(end);
		PG_TRY();
		{
			read_wal(rebuild, reader, end);
		}
		PG_FINALLY();
		{
			XLogReaderFree(reader); /* an abort would not close its file */
		}
		PG_END_TRY();
	}
	rebuild->lsn = end;
}

/* --- adding their rows --- */

/*
 * Adds an index entry for each HOT chain in a page that the active snapshot sees, and that
 * rebuild->indexed does not.  If the page has a row whose transaction had not ended for the active
 * snapshot, the next pass reads the page again, since a commit leaves no trace of it in the WAL.
 */
static void
index_page(Rebuild *rebuild, BlockNumber number, BufferAccessStrategy strategy)
{
	Relation	table = rebuild->table;
	Buffer		buffer = ReadBufferExtended(table, MAIN_FORKNUM, number, RBM_NORMAL, strategy);
	Page		page = BufferGetPage(buffer);
	Snapshot	now = GetActiveSnapshot();
	HeapTupleData rows[MaxHeapTuplesPerPage];
	int			n = 0;

	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	for (OffsetNumber i = FirstOffsetNumber; i <= PageGetMaxOffsetNumber(page); i++)
	{
		ItemId		item = PageGetItemId(page, i);
		ItemPointerData old;
		ItemPointerData new;
		bool		has_entry;

		if (ItemIdIsNormal(item) &&
			XidInMVCCSnapshot(HeapTupleHeaderGetXmin((HeapTupleHeader) PageGetItem(page, item)), now))
			rebuild->pages = bms_add_member(rebuild->pages, number);
		ItemPointerSet(&old, number, i);
		new = old;
		has_entry = heap_hot_search_buffer(&old, table, buffer, rebuild->indexed, &rows[n], NULL, true);
		if ((!has_entry || raft_index_summarizes(rebuild->result->ri_IndexRelationDescs[0])) &&
			heap_hot_search_buffer(&new, table, buffer, now, &rows[n], NULL, true) &&
			!(has_entry && ItemPointerEquals(&old, &new)))
			rows[n++].t_self.ip_posid = i;	/* entries point to the chain's root */
	}
	LockBuffer(buffer, BUFFER_LOCK_UNLOCK);
	for (int i = 0; i < n; i++)
	{
		MemoryContext context = MemoryContextSwitchTo(GetPerTupleMemoryContext(rebuild->estate));

		ExecStoreHeapTuple(&rows[i], rebuild->slot, false);
		rebuild->slot->tts_tableOid = RelationGetRelid(table);
		raft_index_insert(rebuild->result, 0, rebuild->estate, rebuild->slot, false);
		MemoryContextSwitchTo(context);
		ResetPerTupleExprContext(rebuild->estate);
	}
	ReleaseBuffer(buffer);
}

/* Makes one pass, after which the new file has all rows that were committed when it began. */
static void
catch_up(Rebuild *rebuild)
{
	BufferAccessStrategy strategy = GetAccessStrategy(BAS_BULKREAD);
	Bitmapset  *pages;

	PushActiveSnapshot(GetLatestSnapshot());
	find_written_pages(rebuild);	/* after taking the MVCC snapshot, so as to cover all that it
									 * sees */
	pages = rebuild->pages;
	rebuild->pages = NULL;
	for (int page = -1, n = 1; (page = bms_next_member(pages, page)) >= 0; n++)
	{
		CHECK_FOR_INTERRUPTS();
		index_page(rebuild, page, strategy);
		if (raft_crosses(WAL_STEP, n % raft_threshold(WAL_STEP) == 0))
			find_written_pages(rebuild);
	}
	UnregisterSnapshot(rebuild->indexed);
	rebuild->indexed = RegisterSnapshot(GetActiveSnapshot());
	PopActiveSnapshot();
	bms_free(pages);
	FreeAccessStrategy(strategy);
}

/* --- exchanging the files --- */

/* Locks all others out of a relation, and returns true if that succeeds within timeout_ms. */
static bool
lock_exclusively(Relation relation, int timeout_ms)
{
	LOCKTAG		tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, RelationGetRelid(relation));
	return raft_lock_within(&tag, AccessExclusiveLock, timeout_ms);
}

/*
 * Tries to lock the table for the last pass, within the limits of this attempt (counted from 1).
 * Returns false, without the lock, if it is not granted in time or too many pages are left.
 */
static bool
try_lock(Rebuild *rebuild, int attempt)
{
	int			timeout = Min(LOCK_MS + (attempt - 1) * LOCK_STEP_MS, MAX_LOCK_MS);
	Relation	index = rebuild->result->ri_IndexRelationDescs[0];
	bool		has_table = lock_exclusively(rebuild->table, timeout);
	bool		has_both = has_table && lock_exclusively(index, timeout);

	if (!has_both && attempt >= SESSION_ATTEMPTS && !raft_is_worker())
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
				 errmsg("could not obtain lock on relation \"%s\"",
						RelationGetRelationName(rebuild->table)),
				 errdetail("On a follower, REINDEX CONCURRENTLY must lock the table for a moment."),
				 errhint("Retry when no long transactions use the table.")));
	if (has_both)
	{
		find_written_pages(rebuild);
		if (!raft_exceeds((double) bms_num_members(rebuild->pages) / attempt, LOCKED_PAGES))
			return true;
		UnlockRelation(index, AccessExclusiveLock);
	}
	if (has_table)
		UnlockRelation(rebuild->table, AccessExclusiveLock);
	return false;
}

/*
 * Makes passes until the table can be locked, and then the last one.  Before each attempt we wait
 * for the table's current users, without blocking anybody: the applier must not queue behind us
 * while a long report runs.  The launcher cancels the maintenance worker when it blocks the applier,
 * so we exempt it from that for the moments that the attempts take.
 */
static void
catch_up_and_lock(Rebuild *rebuild)
{
	LOCKTAG		tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, RelationGetRelid(rebuild->table));
	for (int attempt = 1;; attempt++)
	{
		catch_up(rebuild);
		WaitForLockers(tag, AccessExclusiveLock, true);
		catch_up(rebuild);
		raft_injection_point("rebuild_locking");
		if (raft_is_worker())
			raft_group_set_maintaining(raft_worker_group(), RAFT_MAINTAINING_NOTHING);
		if (try_lock(rebuild, attempt))
			break;
		if (raft_is_worker())
			raft_group_set_maintaining(raft_worker_group(), RAFT_MAINTAINING_TASK);
	}
	catch_up(rebuild);
	raft_assert(bms_is_empty(rebuild->pages));
}

/* Adds the rows that an index does not have after raft_index_fill(), and leaves the table locked. */
static void
complete_index(Relation table, Relation index)
{
	IndexInfo  *info = raft_index_info(index);
	Rebuild		rebuild = {
		table, makeNode(ResultRelInfo), CreateExecutorState(),
		MakeSingleTupleTableSlot(RelationGetDescr(table), &TTSOpsHeapTuple),
		RegisterSnapshot(GetTransactionSnapshot()), NULL, InvalidXLogRecPtr
	};

	info->ii_ExclusionOps = NULL;	/* that check could not tell a HOT chain from its own root */
	InitResultRelInfo(rebuild.result, table, 0, NULL, 0);
	rebuild.result->ri_NumIndices = 1;
	rebuild.result->ri_IndexRelationDescs = &(Relation) {index_open(index->rd_id, RowExclusiveLock)};
	rebuild.result->ri_IndexRelationInfo = &info;
	catch_up_and_lock(&rebuild);
	ExecCloseIndices(rebuild.result);
	UnregisterSnapshot(rebuild.indexed);
	ExecDropSingleTupleTableSlot(rebuild.slot);
	FreeExecutorState(rebuild.estate);
}

bool
raft_index_can_rebuild(Oid index)
{
	HeapTuple	row = raft_catalog_object(RelationRelationId, index, NULL);
	Form_pg_class form = row == NULL ? NULL : RAFT_FORM(pg_class, row);

	return form != NULL && form->relkind == RELKIND_INDEX && !IsSystemClass(index, form) &&
		form->relpersistence == RELPERSISTENCE_PERMANENT &&
		form->relnamespace != get_namespace_oid(RAFT_SCHEMA, false);
}

/*
 * Waits until no transaction of this server has an older xid than ours.  With indcheckxmin, the
 * planner ignores an index until then, even for new queries (get_relation_info()).
 */
static void
await_older_writers(void)
{
	TransactionId own = GetTopTransactionId();

	for (;;)
	{
		TransactionId oldest = GetCatalogSnapshot(IndexRelationId)->xmin;

		InvalidateCatalogSnapshot();
		if (!TransactionIdPrecedes(oldest, own))
			break;
		XactLockTableWait(oldest, NULL, NULL, XLTW_None);
	}
}

void
raft_index_rebuild(Oid oid, bool is_strict)
{
	Relation	table;
	Relation	index;
	RaftSelf	self;

	await_older_writers();		/* before we lock the table, which they may need */
	table = try_table_open(IndexGetRelation(oid, true), ShareUpdateExclusiveLock);
	if (table == NULL)
		return;
	if (raft_index_can_rebuild(oid) && get_index_isvalid(oid))
	{
		/* index_build() calls GetTransactionSnapshot(), and we have to know what it gets. */
		raft_assert(!FirstSnapshotSet);
		XactIsoLevel = XACT_REPEATABLE_READ;
		index = index_open(oid, ShareUpdateExclusiveLock);
		PushActiveSnapshot(GetTransactionSnapshot());
		raft_index_report_start(table->rd_id, oid, PROGRESS_CREATEIDX_COMMAND_REINDEX_CONCURRENTLY);
		raft_set_new_file(index);
		raft_index_become_owner(table, oid, &self);
		raft_index_fill(table, oid, is_strict);
		raft_injection_point("rebuild_filled");
		complete_index(table, index);
		raft_become_self(&self);
		TransferPredicateLocksToHeapRelation(index);
		raft_index_set_flags(oid, RAFT_FLAGS_VALID);	/* valid, but not for older transactions */
		pgstat_progress_end_command();
		PopActiveSnapshot();
		index_close(index, NoLock);
	}
	table_close(table, NoLock);
}

/* --- REINDEX CONCURRENTLY on a follower --- */

/*
 * Returns the OID of the index, table, schema or database that a REINDEX names.  Returns InvalidOid
 * if PostgreSQL is to handle the statement: to raise its usual error for a wrong name, kind or
 * privilege, or because the relation is a catalog or temporary.
 */
static Oid
find_target(const ReindexStmt *statement)
{
	Oid			oid;
	Oid			table;

	if (statement->kind == REINDEX_OBJECT_SCHEMA)
	{
		oid = get_namespace_oid(statement->name, false);
		return raft_schema_ownercheck(oid, GetUserId()) ? oid : InvalidOid;
	}
	if (statement->relation == NULL)
		return statement->kind == REINDEX_OBJECT_DATABASE &&
			(statement->name == NULL || raft_find_database(statement->name) == MyDatabaseId) &&
			has_privs_of_role(GetUserId(), ROLE_PG_DATABASE_OWNER) ? MyDatabaseId : InvalidOid;
	oid = RangeVarGetRelid(statement->relation, NoLock, false);
	table = statement->kind == REINDEX_OBJECT_INDEX ? IndexGetRelation(oid, true) : oid;
	return !IsCatalogRelationOid(table) && raft_may_maintain(table, GetUserId()) &&
		strchr("rpm", get_rel_relkind(table)) != NULL &&
		get_rel_persistence(table) != RELPERSISTENCE_TEMP ? oid : InvalidOid;
}

/* Returns the OIDs of the indexes that REINDEX covers, given the result of find_target(). */
static List *
find_indexes(ReindexObjectType kind, Oid target)
{
	List	   *named = NIL;
	List	   *indexes = NIL;

	if (kind == REINDEX_OBJECT_INDEX || kind == REINDEX_OBJECT_TABLE)
		named = RELKIND_HAS_PARTITIONS(get_rel_relkind(target)) ?
			find_all_inheritors(target, NoLock, NULL) : list_make1_oid(target);
	foreach_tuple(row, raft_catalog_all(IndexRelationId, NULL))
	{
		Form_pg_index index = RAFT_FORM(pg_index, row);

		if ((list_member_oid(named, index->indexrelid) || list_member_oid(named, index->indrelid) ||
			 (kind == REINDEX_OBJECT_SCHEMA && get_rel_namespace(index->indrelid) == target) ||
			 kind == REINDEX_OBJECT_DATABASE) && raft_index_can_rebuild(index->indexrelid))
			indexes = lappend_oid(indexes, index->indexrelid);
	}
	return indexes;
}

bool
raft_reindex_on_follower(Node *node, bool is_top_level)
{
	const ReindexStmt *statement = (const ReindexStmt *) node;
	RaftGroup  *group = IsA(node, ReindexStmt) ? raft_my_group() : NULL;
	Oid			target;

	if (group == NULL || raft_group_role(group) == RAFT_LEADER || !raft_replicates_database() ||
		!raft_option_is_on(statement->params, "concurrently") ||
		!OidIsValid(target = find_target(statement)))
		return false;
	foreach_node(DefElem, option, statement->params)
	{
		if (strcmp(option->defname, "concurrently") != 0 && strcmp(option->defname, "verbose") != 0)
			return false;		/* TABLESPACE changes a definition, which is refused here */
	}
	PreventInTransactionBlock(is_top_level, "REINDEX CONCURRENTLY");
	Assert(CurrentMemoryContext == PortalContext);	/* the list must survive the commits */
	foreach_oid(index, find_indexes(statement->kind, target))
	{
		if (ActiveSnapshotSet())
			PopActiveSnapshot();
		CommitTransactionCommand();
		StartTransactionCommand();
		raft_index_rebuild(index, true);
	}
	return true;
}
