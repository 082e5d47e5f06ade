/*-------------------------------------------------------------------------
 *
 * skips.h
 *	  The table raft.skips: commands that the group has decided not to execute.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SKIPS_H
#define RAFT_SKIPS_H

#include "raft_pg.h"

/*
 * Records that the command at index has no effects in this database, as required by the entry at
 * decided_at.  Call this in the transaction that makes it true.
 */
extern void raft_skips_add(RaftIndex index, RaftIndex decided_at, bool executed);
extern bool raft_skips_contain(RaftIndex index);

/* Returns the last entry whose decision to skip another one has had an effect here; 0 = none. */
extern RaftIndex raft_skips_last_decision(void);

/* Has the decision in this entry had an effect here? */
extern bool raft_skips_contain_decision(RaftIndex decided_at);

#endif							/* RAFT_SKIPS_H */
