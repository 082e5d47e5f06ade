/*-------------------------------------------------------------------------
 *
 * invalid.h
 *	  An invalid index never rejects a row that the leader has accepted.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_INVALID_H
#define RAFT_INDEXES_INVALID_H

#include "raft_pg.h"

#include "access/htup.h"
#include "utils/relcache.h"

/* Is this relation an invalid index?  A partitioned one does not count. */
extern bool raft_index_is_invalid(Oid relation);

/* Does the name end as those of REINDEX CONCURRENTLY's copies, which only their node has? */
extern bool raft_is_name_of_copy(const char *name);

/* From now on no query uses the index, and it gets no rows.  The caller has locked out both. */
extern void raft_invalid_set(Oid index);

/* Defines such an index by the text of CREATE INDEX, but with this name.  Checks no privileges. */
extern Oid	raft_invalid_define(Oid table, const char *name, const char *text);
extern Oid	raft_invalid_define_parsed(Oid table, const char *name, const char *text, Node *parsed);

/* A worker is about to write the table.  Switches off what might reject a row. */
extern void raft_invalid_switch_off(Relation table);

/* An index's row of pg_index.  The update makes a changed copy visible, also to its table. */
extern HeapTuple raft_index_tuple_copy(Oid index);
extern void raft_index_tuple_update(HeapTuple tuple);

/* Returns the expressions or the predicate of an index as that column of pg_index has them. */
extern Node *raft_index_tree(Relation index, AttrNumber column);

#endif							/* RAFT_INDEXES_INVALID_H */
