/*-------------------------------------------------------------------------
 *
 * fetched.h
 *	  Sequences whose values have left a transaction that has not committed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_FETCHED_H
#define RAFT_COMMIT_FETCHED_H

#include "server/group/group.h"

extern const RaftGroupPart raft_fetched_part;

/* Adds these OIDs, which need not all be of sequences.  Uses no catalog, and raises no error. */
extern void raft_fetched_add(const List *relations);

/* Returns the OIDs whose positions the current transaction must send, if they are of sequences. */
extern List *raft_fetched_list(void);

/* The transaction has ended.  If its entry has committed, removes what it has sent. */
extern void raft_fetched_end(bool has_committed);

#endif							/* RAFT_COMMIT_FETCHED_H */
