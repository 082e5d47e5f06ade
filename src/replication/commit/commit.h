/*-------------------------------------------------------------------------
 *
 * commit.h
 *	  Ordinary transactions commit once a quorum has what they have changed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_H
#define RAFT_COMMIT_H

/*
 * Call this before anything else registers a callback for the end of transactions: PostgreSQL calls the oldest one
 * last, and after ours nothing should fail any more.
 */
extern void raft_commit_init(void);

#endif							/* RAFT_COMMIT_H */
