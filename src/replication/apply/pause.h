/*-------------------------------------------------------------------------
 *
 * pause.h
 *	  Pauses the applier after an entry, so that sessions can see the state at that index.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_PAUSE_H
#define RAFT_APPLY_PAUSE_H

#include "server/group/group.h"

extern const RaftGroupPart raft_pauses_part;

/* --- sessions --- */

/* Asks for a pause after the entry with this number.  Replaces this process's earlier request. */
extern void raft_pause_request(RaftGroup *group, uint64 number);

/*
 * Waits for the pause, which lasts until raft_pause_end() or a few seconds, and returns the entry's
 * index.  Raises an ERROR if the applier passes "term", that of the entry (0 = unknown).
 */
extern RaftIndex raft_pause_await(RaftGroup *group, RaftTerm term, RaftTime deadline);

/* Also withdraws a request.  Does nothing if there is none. */
extern void raft_pause_end(void);

/* --- applier --- */

/* Pauses for the sessions that asked.  Exactly the entries up to index must be committed. */
extern void raft_pause(RaftGroup *group, uint64 number, RaftIndex index);

/* The applier has jumped ahead, perhaps past the requested entries. */
extern void raft_pause_missed(RaftGroup *group);

#endif							/* RAFT_APPLY_PAUSE_H */
