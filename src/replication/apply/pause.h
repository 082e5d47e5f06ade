/*-------------------------------------------------------------------------
 *
 * pause.h
 *	  Pauses the applier after a given entry, so that sessions of raft_verify() can take an MVCC
 *	  snapshot at exactly that log index.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_PAUSE_H
#define RAFT_APPLY_PAUSE_H

#include "server/group/group.h"

extern const RaftGroupPart raft_pauses_part;

/* --- sessions --- */

/*
 * Asks the applier to pause after the RAFT_ENTRY_VERIFY entry that carries this number.  Replaces
 * any earlier request of this process.  Raises an ERROR if MAX_PAUSES (8) other sessions have
 * requests.  The entry must be proposed after this call.
 */
extern void raft_pause_request(RaftGroup *group, uint64 number);

/*
 * Waits until the applier has paused for this session's request, and returns the entry's log index.
 * The pause lasts until raft_pause_end(), but for a few seconds at most.
 *
 * "term" is the term of the entry, or 0 if unknown. Raises an ERROR if "term" is known and the
 * applier reaches a later term without finding the entry, if the applied index has jumped ahead
 * (raft_pause_missed()), if Raft has stopped or failed, if the session has not called
 * raft_pause_request(), or if the deadline passes.
 */
extern RaftIndex raft_pause_await(RaftGroup *group, RaftTerm term, RaftTime deadline);

/*
 * Withdraws this session's request for a pause of the applier. If the applier is pausing, it
 * continues once no other session's request holds it. Does nothing if the session has no such
 * request.
 */
extern void raft_pause_end(void);

/* --- applier --- */

/*
 * Pauses the applier for the sessions that have passed this number to raft_pause_request(), until
 * they have all called raft_pause_end() or a few seconds have passed. Returns at once if there are
 * none. The caller must have applied the entries up to "index", and no later ones.
 */
extern void raft_pause(RaftGroup *group, uint64 number, RaftIndex index);

/*
 * Marks the pause requests that still wait for their entry as missed, so that raft_pause_await()
 * raises an ERROR. Called when the applied index has jumped ahead to "index", perhaps past those
 * entries. A request that was made after a Raft snapshot at that index had been installed goes on
 * waiting: the applier may notice the snapshot only after raft_repair() has returned.
 */
extern void raft_pause_missed(RaftGroup *group, RaftIndex index);

#endif							/* RAFT_APPLY_PAUSE_H */
