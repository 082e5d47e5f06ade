/*-------------------------------------------------------------------------
 *
 * unbuilt_indexes.h
 *	  Unbuilt indexes: valid for the group, but still invalid on this node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_UNBUILT_INDEXES_H
#define RAFT_INDEXES_UNBUILT_INDEXES_H

#include "raft_pg.h"

#include "access/htup.h"
#include "nodes/pg_list.h"
#include "utils/relcache.h"

/* The combinations of pg_index.indisready and indisvalid that raft_index_set_flags() can set. */
typedef enum RaftIndexFlags
{
	RAFT_FLAGS_OFF,				/* neither ready for inserts nor valid */
	RAFT_FLAGS_READY,			/* ready for inserts, but not valid for queries */

	/*
	 * Valid but not ready for inserts.  The applier sets this, while it writes a table's rows, on
	 * an index that the current log entry has created and that is still empty, if the index is the
	 * table's replica identity: PostgreSQL logs old keys for logical decoding only if that index
	 * is valid.  The state is never committed.
	 */
	RAFT_FLAGS_IDENTITY,
	RAFT_FLAGS_VALID			/* ready, and valid for transactions that begin later */
} RaftIndexFlags;

/* Identifies an unbuilt index and its table. */
typedef struct RaftUnbuilt
{
	Oid			index;
	Oid			table;
	bool		is_constraint;	/* true for a unique or exclusion index, for which writers of the
								 * table have to wait */
} RaftUnbuilt;

/* Returns a modifiable copy of an index's row of pg_index.  Raises an error if there is none. */
extern HeapTuple raft_index_tuple_copy(Oid index);

/*
 * Writes a modified row of pg_index, from raft_index_tuple_copy(), back to the catalog, invalidates
 * the relcache entry of the index's table, and advances the command counter.
 */
extern void raft_index_tuple_update(HeapTuple tuple);

/*
 * Sets an index's flags in pg_index, on this node only, and makes the change visible to the current
 * transaction.  Unlike index_set_state_flags(), it never clears indisclustered or indisreplident.
 */
extern void raft_index_set_flags(Oid index, RaftIndexFlags flags);

/*
 * Returns true if the index's key column "key", counted from 0, is an array or record whose
 * elements have no comparison function, such as json[].  PostgreSQL allows such an index, but it
 * fails as soon as two entries must be compared.  Always returns false for a hash index.
 */
extern bool raft_index_cannot_compare(Relation index, int key);

/*
 * Returns true if building or maintaining the index could fail on this node although it worked on
 * the leader: if it has expressions, a predicate, a user-defined operator family or subtype_diff
 * function, or a key that cannot be compared.
 */
extern bool raft_index_may_fail(Relation index);

/* Returns this database's unbuilt indexes as a list of RaftUnbuilt.  Cheap if there are none. */
extern List *raft_unbuilt_list(void);

/* Like raft_unbuilt_list(), but for one locked table, at a cost that does not depend on other tables. */
extern List *raft_unbuilt_of(Relation table);

/* Returns true if the index is unbuilt on this node. */
extern bool raft_is_unbuilt(Oid index);

/* Returns an unbuilt unique or exclusion index of the table, or InvalidOid if it has none. */
extern Oid	raft_unbuilt_constraint(Oid table);

/*
 * Marks an index as unbuilt: clears indisready and indisvalid on this node, and sets is_unbuilt in
 * raft.indexes, so that the maintenance worker will build it later.  The caller must have locked
 * out writers of the table, and queries that could be using the index.
 */
extern void raft_unbuilt_begin(Oid index);

/*
 * If an index's row of raft.indexes has is_unbuilt set, clears that flag and the last build's
 * error; or instead deletes the row, if it records no settings and raft_index_runs_users_code() is
 * false.  Otherwise does nothing.  Never changes pg_index.  Call this when the index has been
 * built, or is no longer valid for the group.
 */
extern void raft_unbuilt_end(Oid index);

/*
 * Returns true if this process has marked an index as unbuilt since the last call.  Sets
 * *has_constraint to whether such an index is unique or has an exclusion constraint.
 */
extern bool raft_unbuilt_take_added(bool *has_constraint);

/*
 * Clears indisready for those indexes of the table that are invalid for the whole group, so that
 * they cannot reject a row that the leader has accepted.  A worker calls this before it writes the
 * table.  Takes an ACCESS EXCLUSIVE lock on the table if there is such an index.
 */
extern void raft_invalid_switch_off(Relation table);

#endif							/* RAFT_INDEXES_UNBUILT_INDEXES_H */
