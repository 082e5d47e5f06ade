/*-------------------------------------------------------------------------
 *
 * table_storage.h
 *	  Replaces the rows of a table, while the old ones can be read until the commit.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLE_STORAGE_H
#define RAFT_TABLE_STORAGE_H

#include "raft_pg.h"

#include "access/htup_details.h"
#include "commands/sequence.h"
#include "executor/tuptable.h"
#include "storage/bufmgr.h"
#include "utils/rel.h"

/*
 * Pins a block as ReadBuffer() does, but saves the lookup if the block is still in *recent, which
 * is the buffer of the previous call, or InvalidBuffer.  That buffer may hold any other page by
 * now: ReadRecentBuffer() checks its tag.
 */
static inline Buffer
raft_read_buffer(Relation relation, BlockNumber block, Buffer *recent)
{
	if (!BufferIsValid(*recent) || RelationUsesLocalBuffers(relation) || BufferIsLocal(*recent) ||
		!ReadRecentBuffer(raft_rel_file(relation), MAIN_FORKNUM, block, *recent))
		*recent = ReadBuffer(relation, block);
	return *recent;
}

/* Points *row to the tuple at an offset of a locked heap page.  Returns false if there is none. */
static inline bool
raft_page_row(Relation table, Buffer buffer, OffsetNumber at, HeapTuple row)
{
	Page		page = BufferGetPage(buffer);
	ItemId		item = PageGetItemId(page, at);

	if (!ItemIdIsNormal(item))
		return false;
	row->t_len = ItemIdGetLength(item);
	row->t_tableOid = RelationGetRelid(table);
	row->t_data = (HeapTupleHeader) PageGetItem(page, item);
	ItemPointerSet(&row->t_self, BufferGetBlockNumber(buffer), at);
	return true;
}

/*
 * Returns true if the table's file has at least one page.  The caller must have locked the table.
 */
extern bool raft_storage_has_pages(Oid table);

/*
 * If set, this is called for each relation file that raft_pg has just created.  "is_filled_next" is
 * false for the files of received catalog rows, which are all created before any is filled.
 */
extern void (*raft_new_file_hook) (RaftRelFile file, bool is_filled_next);

/* Gives one relation a new, empty file in this transaction, and calls raft_new_file_hook. */
extern void raft_storage_new_file(Relation relation);

/*
 * Gives a table a new, empty file in this transaction.  Its TOAST table gets one too, but its
 * indexes do not.  Other sessions read the old files until the commit.  The caller must have locked
 * out writers.
 */
extern void raft_storage_renew(Relation table);

/*
 * The value of pg_class.relrewrite for a table that does not have its rows on this node, because the group has
 * since dropped or truncated it (snapshot/discarded_tables.c).  No relation has this OID.  We use that column
 * because VACUUM leaves it alone, and each session has it in its relcache.
 */
#define RAFT_DISCARDED	((Oid) 1)

#define raft_storage_is_discarded(form)	((form)->relrewrite == RAFT_DISCARDED)

/*
 * Sets or clears the mark RAFT_DISCARDED of a table.  The update is made in place, so it needs no
 * room on disk, and a rollback undoes it only if this transaction has written the row of pg_class.
 */
extern void raft_storage_mark_discarded(Relation table, bool is_discarded);

/* Returns true if some table of this database has the mark RAFT_DISCARDED.  This reads all of pg_class. */
extern bool raft_storage_any_discarded(void);

/* Raises ERROR 40001 if the table has the mark RAFT_DISCARDED. */
extern void raft_storage_check_complete(Relation table);

/*
 * Writes the WAL record by which logical decoding learns that these tables (OIDs) were truncated.
 * "flags" is as in xl_heap_truncate.  Does nothing unless wal_level is logical.
 */
extern void raft_storage_log_truncate(const List *tables, uint8 flags);

/*
 * Call these before and after storing rows that come from another node.
 *
 * A column that was changed to STORAGE PLAIN keeps the toasted values that it had before, so such a
 * row may not fit into a page here.  If one of the n rows does not, raft_storage_loosen() allows
 * toasting in those columns, and returns the list of them that raft_storage_tighten() needs to undo
 * that.
 */
extern List *raft_storage_loosen(Relation table, TupleTableSlot **rows, int n);
extern void raft_storage_tighten(Relation table, const List *columns);

/*
 * Lets a worker compress large keys of an index, whatever storage the catalog has for its columns;
 * does nothing in other processes.  Call this before building the index: on another node, the index
 * may have keys that were compressed before a SET STORAGE, and would be too large otherwise.
 */
extern void raft_storage_loosen_keys(Relation index);

/*
 * Produces the next row for raft_storage_load(), in the current memory context.  Returns false if
 * there are no more rows.
 */
typedef bool (*RaftRowSource) (void *argument, Datum *values, bool *nulls);

/* Inserts all rows of "source" into a table after raft_storage_renew(), without index entries. */
extern void raft_storage_load(Relation table, RaftRowSource source, void *argument);

/*
 * Rebuilds the indexes of a table in new files, after its rows have been loaded.  Indexes that are
 * not ready (indisready) are skipped.
 */
extern void raft_storage_index(Relation table);

/*
 * Returns true for an unlogged table without pages, as on a follower.  An index of such a table
 * cannot be left unbuilt, so its build must not fail.  The caller should therefore use
 * BuildDummyIndexInfo(), as TRUNCATE does: BuildIndexInfo() evaluates function calls with constant
 * arguments, which may raise errors.
 */
extern bool raft_storage_is_empty_unlogged(Relation table);

/*
 * Locks a table, its TOAST table and their indexes against readers.  Call this just before the
 * commit, which deletes the old files, so that no session is still reading them.
 */
extern void raft_storage_lock(Oid table);

/*
 * Makes all TOAST pointers in a table name its current TOAST table.  A rollback does not undo that,
 * so the table's file must be new in this transaction.
 */
extern void raft_storage_repoint(Relation table);

#endif							/* RAFT_TABLE_STORAGE_H */
