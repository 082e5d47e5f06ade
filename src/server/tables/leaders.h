/*-------------------------------------------------------------------------
 *
 * leaders.h
 *	  The table raft.leaders: which node has led in which term, and why.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LEADERS_H
#define RAFT_LEADERS_H

#include "raft_pg.h"

#include "datatype/timestamp.h"

/* Size of a buffer for the reason of a change of leader, including the terminating zero. */
#define RAFT_REASON_SIZE	256

/* A row of raft.leaders.  The texts are NULL if they are not known. */
typedef struct RaftLeaderRow
{
	RaftTerm	term;
	char	   *node;
	TimestampTz elected_at;
	char	   *reason;
} RaftLeaderRow;

/*
 * Adds a row to raft.leaders, and deletes the oldest one if there are too many.  If the disk is
 * full, only logs that.  This begins a subtransaction, so only our workers may call it.
 */
extern void raft_leaders_add(RaftLeaderRow *row);

#endif							/* RAFT_LEADERS_H */
