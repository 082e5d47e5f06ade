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
 * Records in raft.failures that the command at this index has failed, and deletes the oldest rows
 * if there are more than MAX_FAILURES.  "number" counts the failed commands of the log, including
 * this one.  sqlstate is encoded as in ErrorData.  Call this in a transaction.
 */
extern void raft_failure_store(RaftIndex index, uint64 number, RaftTerm term,
							   int sqlstate, const char *message);

/*
 * Resets this process's record of how far it has deleted old rows of raft.failures, so that the
 * next deletion searches from the beginning.  Call this when a Raft snapshot may have replaced the
 * table.
 */
extern void raft_failures_reset(void);

/* Returns the error message as a text datum, cut at a character boundary to at most 4096 bytes. */
extern text *raft_clipped_message(const char *message);

#endif							/* RAFT_FAILURES_H */
