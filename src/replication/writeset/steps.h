/*-------------------------------------------------------------------------
 *
 * steps.h
 *	  Steps: the parts of the current transaction whose order matters.
 *
 * The write set is encoded at commit, since only its net effect counts.  But DDL must be replayed
 * between the writes before and after it.  So it is a step, and so is the write set before it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_STEPS_H
#define RAFT_WRITESET_STEPS_H

#include "replication/writeset/segments.h"
#include "replication/writeset/touched.h"
#include "nodes/pg_list.h"
#include "storage/lock.h"

/* Adds a segment.  A subtransaction that is rolled back takes its steps with it. */
extern void raft_step_add(RaftSegmentType type, const char *data, Size size);

/*
 * The same, after the rows so far, for a segment that names only tables which the caller has locked
 * and their indexes.  No other DDL can change its meaning, so it waits for none.
 */
extern void raft_step_add_independent(RaftSegmentType type, const char *data, Size size);

/* Puts a segment before those of the step at this position. */
extern void raft_step_prepend(int position, RaftSegmentType type, const char *data, Size size);

/* The modes of the lock of all DDL.  A transaction with other steps holds at least the first. */
#define RAFT_LOCK_SOME_DDL	RowExclusiveLock	/* names are locked, too: see ddl/conflicts.c */
#define RAFT_LOCK_ROLES		ShareUpdateExclusiveLock	/* also excludes itself */
#define RAFT_LOCK_ALL_DDL	ShareRowExclusiveLock

extern LOCKTAG raft_steps_lock_tag(void);
extern void raft_steps_lock(LOCKMODE mode);
extern void raft_steps_unlock(LOCKMODE mode);

/* Adds the write set since the last cut, if any.  From now on its rows count as preexisting. */
extern void raft_steps_cut(void);

/* For the start of each query: may make a cut, so that later ones are cheap. */
extern void raft_steps_before_query(void);

/* Does a cut contain that this command has written (is_new) or replaced this version? */
extern bool raft_steps_cover(RaftFile file, ItemPointer tid, bool is_new, CommandId command);

/* The position of the next step. */
extern int	raft_steps_count(void);

/* Retracts the step at this position, which the current statement has added after a cut. */
extern void raft_step_retract(int position);

extern bool raft_steps_exist(void);

/* Appends the segments of all steps.  Returns whether any of them changes definitions. */
extern bool raft_steps_encode(RaftStream *stream);

#endif							/* RAFT_WRITESET_STEPS_H */
