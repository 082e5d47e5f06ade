/*-------------------------------------------------------------------------
 *
 * storage.h
 *	  Replaces the rows of a table, while the old ones can be read until the commit.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_STORAGE_H
#define RAFT_STORAGE_H

#include "raft_pg.h"

#include "commands/sequence.h"
#include "executor/tuptable.h"
#include "storage/bufmgr.h"
#include "utils/rel.h"

/*
 * Pins a block as ReadBuffer() does, but first tries *recent, the buffer of the previous call, or
 * InvalidBuffer.  ReadRecentBuffer() checks its tag, so that it may hold any other page by now.
 */
static inline Buffer
raft_read_buffer(Relation relation, BlockNumber block, Buffer *recent)
{
	if (!BufferIsValid(*recent) || RelationUsesLocalBuffers(relation) || BufferIsLocal(*recent) ||
		!ReadRecentBuffer(raft_rel_file(relation), MAIN_FORKNUM, block, *recent))
		*recent = ReadBuffer(relation, block);
	return *recent;
}

/* Does its file have any?  The caller must have locked the table. */
extern bool raft_storage_has_pages(Oid table);

/*
 * Gives a table a new, empty file in this transaction.  Other sessions read the old one.
 * The caller must have locked out writers.
 */
extern void raft_storage_renew(Relation table);

/* Tells logical decoding that these tables (OIDs) are emptied; flags as in xl_heap_truncate. */
extern void raft_storage_log_truncate(const List *tables, uint8 flags);

/*
 * A column with STORAGE PLAIN keeps the large values that it had before, so a row of another node
 * may not fit into a page.  Call these around storing such rows: then its values are toasted.
 */
extern List *raft_storage_loosen(Relation table, TupleTableSlot **rows, int n);
extern void raft_storage_tighten(Relation table, const List *columns);

/*
 * Likewise an index keeps the keys that it has compressed before SET STORAGE.  Call this before
 * building one: then a worker compresses large keys, whatever the catalog says.
 */
extern void raft_storage_loosen_keys(Relation index);

/* Gets a row, in the current memory context.  Returns false if there is none. */
typedef bool (*RaftRowSource) (void *argument, Datum *values, bool *nulls);

/* Fills the table, but not its indexes. */
extern void raft_storage_load(Relation table, RaftRowSource source, void *argument);

/* Builds the indexes of the table. */
extern void raft_storage_index(Relation table);

/*
 * Returns true for an unlogged table without pages, as on a follower.  Its indexes cannot be left
 * unbuilt, so their builds must not fail.  They use BuildDummyIndexInfo(), like TRUNCATE, since
 * BuildIndexInfo() calls the functions that have constant arguments.
 */
extern bool raft_storage_is_empty_unlogged(Relation table);

/* Call just before the commit: waits until no session reads the old file, which it deletes. */
extern void raft_storage_lock(Oid table);

#endif							/* RAFT_STORAGE_H */
