/*-------------------------------------------------------------------------
 *
 * pause.h
 *	  The applier pauses after an entry, so that sessions can see the state
 *	  that the log up to there has led to.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PAUSE_H
#define RAFT_PAUSE_H

#include "server/group/group.h"

extern const RaftGroupPart raft_pauses_part;

/* --- sessions --- */

/*
 * Asks the applier to pause for this process after the entry with this number.  Replaces
 * an earlier request of the process.
 */
extern void raft_pause_request(RaftGroup *group, uint64 number);

/*
 * Waits for the pause, and returns the index of the entry.  Nothing is applied until raft_pause_end(), but
 * for a few seconds at most.  term: that of the entry; 0 = not known.  Raises an ERROR if the applier has come to
 * a later term without a pause.
 */
extern RaftIndex raft_pause_await(RaftGroup *group, RaftTerm term, RaftTime deadline);

/* Also withdraws a request.  Does nothing if there is none. */
extern void raft_pause_end(void);

/* --- applier --- */

/*
 * Pauses for the sessions that have requested it.  The caller must have committed
 * everything up to this entry, and nothing after it.
 */
extern void raft_pause(RaftGroup *group, uint64 number, RaftIndex index);

/* The applier goes on at a later position than the one it had reached: the entry may be before it. */
extern void raft_pause_missed(RaftGroup *group);

#endif							/* RAFT_PAUSE_H */
