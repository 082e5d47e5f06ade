/*-------------------------------------------------------------------------
 *
 * history.h
 *	  The recent elections, transfers and snapshots of this node: pg_stat_raft_history.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_HISTORY_H
#define RAFT_GROUP_HISTORY_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "server/group/group.h"
#include "server/tables/leaders.h"

typedef enum RaftHistoryKind
{
	RAFT_HISTORY_ELECTION,
	RAFT_HISTORY_NEW_LEADER,
	RAFT_HISTORY_STEP_DOWN,
	RAFT_HISTORY_TRANSFER,
	RAFT_HISTORY_TRANSFER_FAILED,
	RAFT_HISTORY_SNAPSHOT,
	RAFT_HISTORY_SNAPSHOT_INSTALLED,
	RAFT_HISTORY_SNAPSHOT_FAILED
} RaftHistoryKind;

/* A row of pg_stat_raft_history. */
typedef struct RaftHistoryItem
{
	TimestampTz time;
	RaftHistoryKind kind;
	RaftTerm	term;
	char		node[RAFT_MAX_NODE_NAME + 1];	/* name of the node that the event concerns; "" =
												 * none */
	char		reason[RAFT_REASON_SIZE];	/* why the event happened; "" = no reason given */
} RaftHistoryItem;

extern const RaftGroupPart raft_history_part;

/*
 * Adds a row to pg_stat_raft_history, with the current time and term.  If the history is full, the
 * oldest row is overwritten.  "node" and "reason" may be NULL, and a long reason is truncated.  Any
 * process may call this: it never waits, and never fails.
 */
extern void raft_history_add(RaftGroup *group, RaftHistoryKind kind, const char *node,
							 const char *reason);

/*
 * Returns the rows of pg_stat_raft_history as a list of palloc'd RaftHistoryItem, the oldest first.
 */
extern List *raft_history_read(RaftGroup *group);

extern const char *raft_history_kind_name(RaftHistoryKind kind);

#endif							/* RAFT_GROUP_HISTORY_H */
