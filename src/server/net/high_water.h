/*-------------------------------------------------------------------------
 *
 * high_water.h
 *	  What the sender of a stream must never lose.  Private to src/server/net.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_HIGH_WATER_H
#define RAFT_HIGH_WATER_H

#include "server/group/group.h"

typedef struct RaftHighWater
{
	RaftIndex	acknowledged;	/* last committed entry that it has acknowledged */
	RaftTerm	term;
	RaftIndex	noted_acknowledged; /* the values in raft.peers */
	RaftTerm	noted_term;
	RaftTime	noted_at;
} RaftHighWater;

/* Raises the high-water marks from a message of the sender. */
extern void raft_high_water_take(RaftHighWater *marks, RaftGroup *group,
								 const RaftMessage *message);

/* Writes changes to raft.peers.  Must be called outside a transaction. */
extern void raft_high_water_note(RaftHighWater *marks, RaftNodeId sender);

/*
 * Same, but only if the last time was a while ago.  Returns the milliseconds until the next call
 * is due, -1 if there is nothing to write.
 */
extern long raft_high_water_note_when_due(RaftHighWater *marks, RaftNodeId sender);

#endif							/* RAFT_HIGH_WATER_H */
