/*-------------------------------------------------------------------------
 *
 * high_water.h
 *	  What the sender of a stream must never lose.  Private to src/server/net.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PROMISES_H
#define RAFT_PROMISES_H

#include "server/group/group.h"

typedef struct RaftPromises
{
	RaftIndex	acknowledged;	/* last committed entry that it has acknowledged */
	RaftTerm	term;
	RaftIndex	noted_acknowledged; /* the values in raft.peers */
	RaftTerm	noted_term;
	RaftTime	noted_at;
} RaftPromises;

/* Updates the promises from a message of the sender. */
extern void raft_promises_take(RaftPromises *promises, RaftGroup *group, const RaftMessage *message);

/* Writes changes to raft.peers.  Must be called outside a transaction. */
extern void raft_promises_note(RaftPromises *promises, RaftNodeId sender);

/*
 * Same, but only if the last time was a while ago.  Returns the milliseconds until the next call
 * is due, -1 if there is nothing to write.
 */
extern long raft_promises_note_when_due(RaftPromises *promises, RaftNodeId sender);

#endif							/* RAFT_PROMISES_H */
