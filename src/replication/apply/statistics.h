/*-------------------------------------------------------------------------
 *
 * statistics.h
 *	  Gives this node the planner statistics that it needs as a leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_STATISTICS_H
#define RAFT_APPLY_STATISTICS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "server/group/group.h"

extern const RaftGroupPart raft_statistics_part;

/* Is this a relation of the user's whose rows are the same on all nodes?  And all of these. */
extern bool raft_statistics_concern(Oid relation);
extern List *raft_statistics_tables(void);

/* Which tables the worker analyzes besides those that the leader has named. */
typedef enum RaftSweep
{
	RAFT_SWEEP_NONE,
	RAFT_SWEEP_LACKING,			/* those that have rows, but no statistics */
	RAFT_SWEEP_ALL				/* those that have rows */
} RaftSweep;

/* Applier: notes the tables of a segment, or a sweep, for raft_statistics_request(). */
extern void raft_statistics_note(const char *data, Size size);
extern void raft_statistics_note_sweep(RaftSweep sweep);

/* Applier: passes what is noted to the worker.  Call it once that can see the rows. */
extern void raft_statistics_request(RaftGroup *group);

/* The maintenance worker: analyzes the tables that were passed to it. */
extern void raft_statistics_make(RaftGroup *group);

#endif							/* RAFT_APPLY_STATISTICS_H */
