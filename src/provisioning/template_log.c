/*-------------------------------------------------------------------------
 *
 * template_log.c
 *	  Prevents createdb() from copying the template's raft.log, which can have gigabytes.
 *
 * CreateDatabaseUsingWalLog() reads the pages of the template's pg_class, and copies the file of each
 * row that our transaction sees.  It has no hook.  So we delete the log's row in our transaction, and
 * undo that in both databases before we commit.  No other process ever sees the row as deleted: after an
 * error or a crash in between, the deletion is that of an aborted transaction.
 *
 * heap_delete() cannot work in another database, so we change the tuple's header ourselves, and write the
 * whole page to the WAL.  The caller's lock keeps out every process that could change or vacuum pg_class.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/visibilitymapdefs.h"
#include "access/xact.h"
#include "access/xloginsert.h"
#include "catalog/pg_database.h"
#include "catalog/storage.h"
#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "provisioning/provisioning.h"
#include "storage/bufmgr.h"
#include "storage/smgr.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "utils/relmapper.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* The number of heap pages that one page of a visibility map describes. */
#define PAGES_PER_MAP_PAGE	((BLCKSZ - MAXALIGN(SizeOfPageHeaderData)) * BITS_PER_BYTE / BITS_PER_HEAPBLOCK)

/*
 * Returns the file with this number in a database.  A "tablespace" of InvalidOid stands for the database's
 * default tablespace.
 */
static RaftRelFile
file_in(Oid database, Oid tablespace, Oid number)
{
	return (RaftRelFile) {
		OidIsValid(tablespace) ? tablespace : raft_database_form(database)->dattablespace, database, number
	};
}

/* Returns the file of a database's pg_class. */
static RaftRelFile
classes_of(Oid database)
{
	char	   *path = GetDatabasePath(database, raft_database_form(database)->dattablespace);

	return file_in(database, InvalidOid, raft_mapped_file_number(path, RelationRelationId));
}

/* Reads a page of any database, and locks it exclusively. */
static Buffer
lock_page(RaftRelFile file, ForkNumber fork, BlockNumber block)
{
	Buffer		buffer = ReadBufferWithoutRelcache(file, fork, block, RBM_NORMAL, NULL, true);

	LockBuffer(buffer, BUFFER_LOCK_EXCLUSIVE);
	return buffer;
}

/*
 * Returns the TID of the pg_class row whose relation has the file "log".  "classes" is the file of that
 * pg_class.
 */
static ItemPointerData
find_row(RaftRelFile classes, RaftRelFile log)
{
	BlockNumber n_blocks = smgrnblocks(raft_smgropen(classes), MAIN_FORKNUM);
	ItemPointerData found = {0};

	for (BlockNumber block = 0; block < n_blocks && !ItemPointerIsValid(&found); block++)
	{
		Buffer		buffer = lock_page(classes, MAIN_FORKNUM, block);
		Page		page = BufferGetPage(buffer);

		for (OffsetNumber offset = FirstOffsetNumber; offset <= PageGetMaxOffsetNumber(page); offset++)
		{
			ItemId		item = PageGetItemId(page, offset);
			HeapTupleData row = {.t_len = ItemIdGetLength(item),.t_tableOid = RelationRelationId};
			Form_pg_class form;

			if (!ItemIdIsNormal(item))
				continue;
			row.t_data = (HeapTupleHeader) PageGetItem(page, item);
			ItemPointerSet(&row.t_self, block, offset);
			form = RAFT_FORM(pg_class, &row);
			if (form->relfilenode == raft_rel_file_number(log) && form->relpersistence == RELPERSISTENCE_PERMANENT &&
				(OidIsValid(form->reltablespace) ? form->reltablespace : raft_rel_file_tablespace(classes)) ==
				raft_rel_file_tablespace(log) && HeapTupleSatisfiesVisibility(&row, SnapshotSelf, buffer))
				found = row.t_self;
		}
		UnlockReleaseBuffer(buffer);
	}
	raft_assert(ItemPointerIsValid(&found));
	return found;
}

/*
 * Clears a heap page's bits in the visibility map.  Otherwise VACUUM might never freeze the xmax that an
 * abort leaves behind.
 */
static void
clear_map(RaftRelFile file, BlockNumber block)
{
	BlockNumber bit = block % PAGES_PER_MAP_PAGE * BITS_PER_HEAPBLOCK;
	Buffer		buffer;

	if (!smgrexists(raft_smgropen(file), VISIBILITYMAP_FORKNUM) ||
		smgrnblocks(raft_smgropen(file), VISIBILITYMAP_FORKNUM) <= block / PAGES_PER_MAP_PAGE)
		return;
	buffer = lock_page(file, VISIBILITYMAP_FORKNUM, block / PAGES_PER_MAP_PAGE);
	START_CRIT_SECTION();
	PageGetContents(BufferGetPage(buffer))[bit / BITS_PER_BYTE] &= ~(VISIBILITYMAP_VALID_BITS << bit % BITS_PER_BYTE);
	MarkBufferDirty(buffer);
	(void) log_newpage_buffer(buffer, false);
	END_CRIT_SECTION();
	UnlockReleaseBuffer(buffer);
}

/* Marks a row of pg_class as deleted by the current command, as heap_delete() does, or undoes that. */
static void
set_deleted(RaftRelFile classes, ItemPointerData tid, bool is_deleted)
{
	TransactionId xid = GetCurrentTransactionId();
	CommandId	command = GetCurrentCommandId(true);
	Buffer		buffer = lock_page(classes, MAIN_FORKNUM, ItemPointerGetBlockNumber(&tid));
	Page		page = BufferGetPage(buffer);
	HeapTupleHeader row = (HeapTupleHeader) PageGetItem(page, PageGetItemId(page, ItemPointerGetOffsetNumber(&tid)));

	raft_assert(is_deleted || HeapTupleHeaderGetRawXmax(row) == xid);
	START_CRIT_SECTION();
	PageClearAllVisible(page);
	row->t_infomask = (row->t_infomask & ~HEAP_XMAX_BITS) | (is_deleted ? 0 : HEAP_XMAX_INVALID);
	row->t_infomask2 &= ~(HEAP_HOT_UPDATED | HEAP_KEYS_UPDATED);
	row->t_ctid = tid;
	HeapTupleHeaderSetXmax(row, is_deleted ? xid : InvalidTransactionId);
	HeapTupleHeaderSetCmax(row, command, false);
	MarkBufferDirty(buffer);
	(void) log_newpage_buffer(buffer, true);
	END_CRIT_SECTION();
	UnlockReleaseBuffer(buffer);
}

void
raft_copy_without_log(const RaftUtility *call, const char *name, RaftRelFile log)
{
	Oid			template = raft_rel_file_database(log);
	Oid			tablespace = raft_rel_file_tablespace(log);
	RaftRelFile classes = classes_of(template);
	ItemPointerData tid = find_row(classes, log);
	Oid			copy;

	clear_map(classes, ItemPointerGetBlockNumber(&tid));
	set_deleted(classes, tid, true);
	CommandCounterIncrement();
	raft_utility_next(call);
	set_deleted(classes, tid, false);

	CommandCounterIncrement();
	copy = get_database_oid(name, false);
	set_deleted(classes_of(copy), tid, false);
	if (tablespace == raft_rel_file_tablespace(classes))
		tablespace = InvalidOid;
	smgrclose(RelationCreateStorage(file_in(copy, tablespace, raft_rel_file_number(log)),
									RELPERSISTENCE_PERMANENT, false));
}
