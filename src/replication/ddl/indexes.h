/*-------------------------------------------------------------------------
 *
 * indexes.h
 *	  The step that says in which state an index is, and its replay.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_INDEXES_H
#define RAFT_DDL_INDEXES_H

#include "raft_pg.h"

/* Whether an invalid index gets new rows is a matter of each node: see indexes/invalid.h. */
typedef enum RaftIndexState
{
	RAFT_INDEX_ABSENT = 'a',
	RAFT_INDEX_DEAD = 'd',		/* not even TRUNCATE rebuilds it */
	RAFT_INDEX_INVALID = 'i',
	RAFT_INDEX_VALID = 'v',
	RAFT_INDEX_CLUSTERED = 'c'	/* only in a step: valid, and CLUSTER has marked it */
} RaftIndexState;

extern RaftIndexState raft_index_state(Oid index);

/* Has the current transaction set that state? */
extern bool raft_index_has_changed(Oid index);

/* Adds a step with its state.  The text is the statement that has just created it, or NULL. */
extern void raft_index_add_step(Oid index, const char *text);

/* Adds one without the definition, for an index that all nodes have.  Its table is locked. */
extern void raft_index_add_state(Oid table, const char *index, RaftIndexState state);

/* Replays a segment of type RAFT_SEGMENT_INDEX. */
extern void raft_index_replay(const char *data, Size size);

#endif							/* RAFT_DDL_INDEXES_H */
