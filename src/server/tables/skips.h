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
 * Adds a row to raft.skips, which says that the command at "index" has no effects in this database.
 * decided_at is the log entry by which the group decided to skip the command.  "executed" says that
 * the command was executed here, and a superuser has reverted its effects.  Call this in the
 * transaction that skips the command or confirms the reversal.
 */
extern void raft_skips_add(RaftIndex index, RaftIndex decided_at, bool executed);

/* Returns true if raft.skips has a row for the command at this index. */
extern bool raft_skips_contain(RaftIndex index);

/*
 * Returns the index of the newest log entry whose decision to skip a command is recorded in
 * raft.skips (column decided_at); 0 = none.
 */
extern RaftIndex raft_skips_last_entry(void);

/*
 * Returns true if raft.skips records that this node has skipped a command as the log entry at index
 * decided_at required.
 */
extern bool raft_skips_contain_decision(RaftIndex decided_at);

#endif							/* RAFT_SKIPS_H */
