/*-------------------------------------------------------------------------
 *
 * search.h
 *	  Finds the rows that a write set updates or deletes, with the indexes that this node has.
 *
 * If finding each row by itself would be slow, its change is "postponed": RaftSearch keeps a copy
 * of the update or deletion, and finds the rows of all such changes later, in one scan of the
 * table.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_SEARCH_H
#define RAFT_WRITESET_SEARCH_H

#include "raft_pg.h"

#include "nodes/execnodes.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/postponed_rows.h"

typedef struct RaftSearch RaftSearch;

/*
 * Prepares to find the rows that a write set updates or deletes in a table, by the key columns in
 * "columns", and chooses an index for that if one is usable.  The table's indexes must be open.
 * The result is allocated in the current memory context.
 */
extern RaftSearch *raft_search_begin(ResultRelInfo *table, const RaftDecodedColumns *columns);

/*
 * Builds an unbuilt index if this search would be slow without it.  If the result is true, the
 * caller must open the table's indexes again, and begin another search.
 */
extern bool raft_search_improve(const RaftSearch *search);

/*
 * Ends the search's index scan, if it has one.  The caller must first have ended any sequential
 * scan, by raft_search_restart().
 */
extern void raft_search_end(RaftSearch *search);

/*
 * Ends any sequential scan, and forgets the cost of earlier searches.  So raft_search_find() again
 * looks for each row at once, even if it had begun to leave all rows to raft_search_next().
 * Changes that are postponed already stay so.  Call this at least after a table's last row in a
 * write set.  "found" is the slot that was passed to raft_search_find(); it may be cleared.
 */
extern void raft_search_restart(RaftSearch *search, TupleTableSlot *found);

/*
 * Declares that no row which is written from the current command on is wanted again, as in a net
 * effect.  That holds until raft_search_restart(); further calls before that change nothing.
 */
extern void raft_search_skip_new_rows(RaftSearch *search);

/*
 * Searches for a row with the key and the checksum of "wanted", and returns true with the row in
 * the slot "found".  If the index does not find it, or finding it now would be slow, returns false
 * and postpones the change: keeps a copy of "wanted", whose row raft_search_next() will look for.
 */
extern bool raft_search_find(RaftSearch *search, const RaftWanted *wanted, TupleTableSlot *found);

/*
 * A corrupt index may have let in "twins", rows that differ only in values whose contents are not
 * in the checksum.  We cannot know which one the leader has changed, unless it has changed all.
 *
 * Call raft_search_note_change() before changing a row that was found.  It returns false if the
 * result would depend on the choice.  After a table's last change, raft_search_has_twins() returns
 * true if some twin of a changed row is unchanged.
 */
extern bool raft_search_note_change(RaftSearch *search, const RaftWanted *wanted,
									TupleTableSlot *found);
extern bool raft_search_has_twins(const RaftSearch *search);

/* Returns the number of postponed changes whose rows raft_search_next() has not found yet. */
extern int64 raft_search_postponed(const RaftSearch *search);

/*
 * Returns true if INT_MAX changes, the most that can be kept, wait for their rows to be found by a
 * table scan.  The caller must then fetch them with raft_search_next() before it
 * searches for another row.
 */
extern bool raft_search_is_full(const RaftSearch *search);

/*
 * Scans the table for the next row that matches a postponed change.  Stores the row in "found", and
 * returns the change.  Call this until it returns NULL; if changes are still postponed then, their
 * rows are missing.  If the scan finds rows that the index has missed, the index will be rebuilt.
 */
extern const RaftWanted *raft_search_next(RaftSearch *search, TupleTableSlot *found);

/*
 * Describes the key of the first postponed row that the index has not found, for an error message,
 * as in "(id)=(1)".  Returns NULL if there is none, or if it cannot be described.
 */
extern const char *raft_search_missed_key(const RaftSearch *search);

/* Returns the OID of the index that raft_search_find() uses, or InvalidOid. */
extern Oid	raft_search_index(const RaftSearch *search);

/* Restarts the scan of that index, which must be a B-tree, for the key of "wanted"; returns it. */
extern struct IndexScanDescData *raft_search_scan(RaftSearch *search, const RaftWanted *wanted);

#endif							/* RAFT_WRITESET_SEARCH_H */
