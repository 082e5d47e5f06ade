/*-------------------------------------------------------------------------
 *
 * waiting.h
 *	  What each session of this server is waiting for in Raft.  This is for the view pg_stat_raft_sessions, because
 *	  before version 17 pg_stat_activity shows all these waits as "Extension".
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WAITING_H
#define RAFT_WAITING_H

#include "raft_pg.h"
#include "datatype/timestamp.h"
#include "storage/latch.h"

typedef enum RaftWaitingFor
{
	RAFT_WAITING_NOT,
	RAFT_WAITING_LEADER,		/* until a leader is known */
	RAFT_WAITING_QUEUE,			/* for room in the proposal queue */

	/*
	 * For the outcome of a command that it has proposed; its slot (slots.h) shows how far the
	 * command has come.
	 */
	RAFT_WAITING_COMMAND,
	RAFT_WAITING_ENTRY,			/* until the entry at RaftWaiting.index is applied */

	/* For a read index: the log index that must be applied before the session reads. */
	RAFT_WAITING_READ,
	RAFT_WAITING_MEMBERS,		/* until a configuration change is complete */
	RAFT_WAITING_FENCE,			/* at the write fence, until this node accepts writes */

	/*
	 * Until an unbuilt unique index of a table that the session uses has been built on this node,
	 * or one that the session has created has been built on the followers.
	 */
	RAFT_WAITING_INDEX,
	RAFT_WAITING_REPLAY,		/* delayed before its commit, because followers lag */
	RAFT_WAITING_REMOTE_APPLY,	/* after its commit, until a majority has applied it */

	/*
	 * In COMMIT, until the transaction's entry is committed and the commit order lets it become
	 * visible.
	 */
	RAFT_WAITING_COMMIT
} RaftWaitingFor;

typedef struct RaftWaiting
{
	RaftWaitingFor what;
	int			pid;
	Oid			database;
	int			slot;			/* the backend's raft_my_backend_slot() */
	RaftIndex	index;
	TimestampTz since;
} RaftWaiting;

extern void raft_waiting_shmem_request(void);
extern void raft_waiting_shmem_startup(void);

/*
 * Publishes in shared memory what this session waits for, until raft_waiting_end() or the end of
 * the process.  "index" is the log index that it waits for, or 0.
 */
extern void raft_waiting_begin(RaftWaitingFor what, RaftIndex index);
extern void raft_waiting_end(void);

/*
 * Returns "timeout" (milliseconds, -1 = none), limited to *look_ms, so that the caller wakes now
 * and then to update its wait event in pg_stat_activity.  Initialize *look_ms to
 * RAFT_WAIT_EVENT_LOOK_MS.  Each call doubles it, up to RAFT_WAIT_EVENT_LOOK_MAX_MS; 0 means no
 * limit.
 */
extern long raft_waiting_look(long timeout, long *look_ms);

/*
 * Sleeps for at most timeout_ms, after raft_waiting_begin(), and exits if the postmaster has died.
 * raft_waiting_wake() and a signal end the sleep, while a mere SetLatch() may not.  It can also end for no
 * reason.
 */
extern void raft_waiting_sleep(long timeout_ms, uint32 wait_event);

/* Ends the current or next raft_waiting_sleep() of the backend that has this slot and this latch. */
extern void raft_waiting_wake(int slot, Latch *latch);

/*
 * Copies to *waiting what the backend with number "slot" (0 to MaxBackends - 1) waits for.
 * Returns false if it is not waiting.
 */
extern bool raft_waiting_get(int slot, RaftWaiting *waiting);

#endif							/* RAFT_WAITING_H */
