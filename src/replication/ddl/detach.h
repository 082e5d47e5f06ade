/*-------------------------------------------------------------------------
 *
 * detach.h
 *	  The two steps of DETACH PARTITION CONCURRENTLY, and their replay.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_DETACH_H
#define RAFT_DDL_DETACH_H

#include "raft_pg.h"

#include "nodes/primnodes.h"

typedef enum RaftDetachState
{
	RAFT_DETACH_UNCHANGED = 0,
	RAFT_DETACH_PENDING = 'p',
	RAFT_DETACH_FINAL = 'f'
} RaftDetachState;

/* How far a statement has got.  Initialize with zeroes. */
typedef struct RaftDetach
{
	RaftDetachState state;
	Oid			parent;
	Oid			partition;
} RaftDetach;

/* Has the current transaction got further?  Then the caller adds a step. */
extern bool raft_detach_has_advanced(RaftDetach *detach, RangeVar *parent, RangeVar *partition);
extern void raft_detach_add_step(const RaftDetach *detach, const char *text);

/* Replays a segment of type RAFT_SEGMENT_DETACH. */
extern void raft_detach_replay(const char *data, Size size);

#endif							/* RAFT_DDL_DETACH_H */
