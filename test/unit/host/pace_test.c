/*-------------------------------------------------------------------------
 *
 * pace_test.c
 *	  Tests in virtual time how long a leader waits for clients that do not come back.
 *
 *-------------------------------------------------------------------------
 */
#include "host_test.h"

#include "fmgr.h"
#include "worker/node.h"

/* A batch is placed, becomes durable after so long, and is committed a little later. */
static void
commit_batch(RaftNode *node, RaftTime flush_us, uint32 n_sessions)
{
	raft_pace_placed(node, node->ready + 1);
	node->now += flush_us;
	(void) raft_pace_defers_batch(node);
	node->now += 1000;
	node->visible = node->commit = ++node->ready;
	raft_pace_released(node, n_sessions);
}

/*
 * raft_test_pace(usual_us, last_us, sessions): after many flushes of the usual duration and a last
 * one, so many sessions commit.  Returns the microseconds for which the next batch is deferred.
 */
PG_FUNCTION_INFO_V1(raft_test_pace);
extern PGDLLEXPORT Datum raft_test_pace(PG_FUNCTION_ARGS);

Datum
raft_test_pace(PG_FUNCTION_ARGS)
{
	RaftNode   *node = palloc0(sizeof(RaftNode));
	RaftTime	begin;

	node->group = host_test_take_group();
	node->role = RAFT_LEADER;
	node->now = 1;
	for (int i = 0; i < 1000; i++)
		commit_batch(node, (RaftTime) PG_GETARG_INT32(0), 1);
	commit_batch(node, (RaftTime) PG_GETARG_INT32(1), (uint32) PG_GETARG_INT32(2));
	begin = node->now;
	if (raft_pace_defers_batch(node))
		node->now = raft_pace_deadline(node);
	if (raft_pace_defers_batch(node))
		elog(ERROR, "the batch is still deferred at the deadline");
	host_test_return_group(node->group);
	PG_RETURN_INT64((int64) (node->now - begin));
}
