/*-------------------------------------------------------------------------
 *
 * failures.h
 *	  The table raft.failures: commands whose result is an error.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_FAILURES_H
#define RAFT_FAILURES_H

#include "raft_pg.h"

/*
 * Stores a command whose result is an error, the number-th one in the log.
 * sqlstate is encoded as in ErrorData.  Call this in a transaction.
 */
extern void raft_failure_store(RaftIndex index, uint64 number, RaftTerm term,
							   int sqlstate, const char *message);

/* Call this when a snapshot may have replaced the table. */
extern void raft_failures_reset(void);

/* Returns as much of a message as the tables store, cut off after a complete character. */
extern text *raft_clipped_message(const char *message);

#endif							/* RAFT_FAILURES_H */
