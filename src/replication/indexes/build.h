/*-------------------------------------------------------------------------
 *
 * build.h
 *	  Builds an index within the current transaction, or leaves it to the maintenance worker.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_BUILD_H
#define RAFT_INDEXES_BUILD_H

#include "raft_pg.h"

#include "access/attnum.h"
#include "access/htup.h"
#include "util/privileges.h"
#include "utils/relcache.h"

/*
 * If a table has more pages than this (32 MB), the applier does not even try to build a new index on
 * it, provided that the index can be left to the maintenance worker.
 */
#define RAFT_QUICK_PAGES	(32 * 1024 * 1024 / BLCKSZ)

/*
 * Switches to the table's owner, security-restricted and read-only, and applies the settings that
 * raft.indexes records for building the index, or defaults if it records none.  Saves the previous
 * state in *self.  Undo both with raft_become_self(self).
 */
extern void raft_index_become_owner(Relation table, Oid index, RaftSelf *self);

/* Returns the node tree in "column" (indexprs or indpred) of a row of pg_index; NULL if none. */
extern Node *raft_index_stored_tree(HeapTuple row, AttrNumber column);

/*
 * Returns an IndexInfo like BuildIndexInfo(), but with the expressions and the predicate as
 * pg_index stores them.  In the relcache's copies, calls with constant arguments have already been
 * evaluated, possibly under other settings.  The caller must have switched to the table's owner,
 * because this function may call users' functions.
 *
 * The owner needs no EXECUTE on a function in the expressions if that gives it no further power.
 */
extern struct IndexInfo *raft_index_info(Relation index);

/* Calls validate_index() with the active snapshot, and the expressions of raft_index_info(). */
extern void raft_index_validate(Relation index);

/*
 * Builds an index, whose file must be empty, from the rows that are visible now.  Does not change
 * its flags in pg_index.  Call this as the table's owner.  If rows violate the index's constraint,
 * raises PostgreSQL's error if "is_strict"; otherwise indexes them all, and reports a duplicate with
 * raft_index_check_duplicates().
 */
extern void raft_index_fill(Relation table, Oid index, bool is_strict);

/*
 * Calls check(arg) in a subtransaction, and returns true if that succeeds.  If it finds the index's
 * unique or exclusion constraint violated, returns false.  The error then becomes that of a REINDEX
 * in raft.maintenance, so raft_check() shows it until the index can be rebuilt.  Raises other errors.
 * A client's REINDEX gets all errors, and so needs no subtransaction.
 */
extern bool raft_index_check_duplicates(Oid index, void (*check) (void *arg), void *arg);

/* Returns an error's message and its detail, which names a duplicate's key, as one string. */
extern char *raft_index_error_text(const ErrorData *error);

/* Shows a build in pg_stat_progress_create_index; "command" is a PROGRESS_CREATEIDX_COMMAND_*. */
extern void raft_index_report_start(Oid table, Oid index, int command);

/*
 * Returns true if a worker may leave this index unbuilt, for the maintenance worker to build later.
 * That requires a permanent index.
 */
extern bool raft_index_can_wait(Relation index);

/* Returns true if the applier leaves all indexes of this table to the maintenance worker, if it can. */
extern bool raft_index_table_is_large(Relation table);

/*
 * Returns true if the relation "oid" is an index that raft_index_provide() might leave unbuilt in
 * a follower's applier.  The caller must have locked its table.
 */
extern bool raft_index_may_be_slow(Oid oid);

/*
 * Makes sure that an index which no query uses yet becomes valid on this node, now or later.
 * Either builds the index at once, or marks it as unbuilt, for the maintenance worker to build.
 *
 * The index is left unbuilt if the build fails; in the applier also if the table exceeds 32 MB or
 * the transaction's time for indexes runs out (raft_index_spend()); and in other workers if the
 * table has rows and the index may call users' functions.  But if raft_index_can_wait() is false,
 * the index is always built at once, and a failure raises its error.  The error is also raised at a
 * shutdown.
 *
 * The caller must have locked out writers of the table.  If the index's file is not empty, it is
 * replaced, and the caller must also lock out readers before it commits.
 */
extern void raft_index_provide(Relation table, Oid index);

/*
 * Fills the empty file of an index, if raft_index_provide() would build it now or "is_urgent" is true,
 * and returns whether it has.  Begins no subtransaction, so any failure raises an error, even a
 * duplicate.  The result is only in the file, and so survives the rollback of a subtransaction that
 * did not create that file.  Call raft_index_mark_built() afterwards.
 */
extern bool raft_index_fill_ahead(Relation table, Relation index, bool is_urgent);

/* Makes an index valid that has just been filled in this transaction. */
extern void raft_index_mark_built(Oid index);

/*
 * Builds an unbuilt index in the current transaction, however long that takes, makes it valid, and
 * returns true.  If the build fails, leaves the index unbuilt and returns false, except that the
 * error is raised at a shutdown.  The caller must have locked out writers of the table and, if the
 * index's file is not empty, must lock out readers before it commits.
 */
extern bool raft_index_provide_now(Relation table, Oid index);

/*
 * Rebuilds the indexes of a table that has been given a new file.  Two kinds go through
 * raft_index_provide(), and so may be left unbuilt: indexes that are unbuilt already, and valid
 * ones for which both raft_index_may_fail() and raft_index_can_wait() are true.  All other indexes
 * that are ready for inserts are built at once, and an error in such a build is raised.
 */
extern void raft_indexes_provide(Relation table);

/*
 * Adds "time" microseconds to what the applier's current transaction has spent on indexes; pass 0
 * just to test the total.  Returns true while the total is below the limit of half a second.  Once
 * it returns false, the caller should leave indexes unbuilt, for the maintenance worker to build.
 */
extern bool raft_index_spend(RaftTime time);

#endif							/* RAFT_INDEXES_BUILD_H */
