/*-------------------------------------------------------------------------
 *
 * proposals.h
 *	  Passes commands from backends to the node worker, using the group's queue and proposal slots.
 *
 * See slots.h for how their outcomes are returned, and propose.h for how a backend proposes a
 * command.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PROPOSALS_H
#define RAFT_PROPOSALS_H

#include "miscadmin.h"
#include "server/proposal/slots.h"

extern Size raft_proposals_shmem_size(void);
extern void raft_proposals_shmem_init(void *memory);

/* --- backends --- */

typedef enum RaftPut
{
	RAFT_PUT_QUEUED,			/* queued; the caller must call raft_slot_leave() later */
	RAFT_PUT_NO_ROOM,
	RAFT_PUT_CLOSED				/* the node worker is not running */
} RaftPut;

/*
 * Passed as "serial" to raft_proposals_put() for a command whose outcome no session waits for.
 * Such a command uses no slot, and cannot be withdrawn once it is queued.
 */
#define RAFT_SERIAL_OF_NOBODY	PG_UINT64_MAX

/*
 * Puts a command into the group's queue, without waiting for room and without waking the node
 * worker.  The result says whether it was queued.
 *
 * Normally "serial" is 0: the command then gets a new serial number, and this backend's slot
 * (slots.h) is set up to receive its outcome.  To queue a forwarded command a second time, pass
 * the serial from raft_slot_is_forwarded().  Pass RAFT_SERIAL_OF_NOBODY if no session will wait
 * for the outcome.  raft_proposals_put_to() also works for the group of another database.
 */
extern RaftPut raft_proposals_put_to(RaftGroup *group, Oid database, uint8 kind, const char *data,
									 Size size, RaftWaitMode mode, uint64 serial);
#define raft_proposals_put(group, ...) raft_proposals_put_to(group, MyDatabaseId, __VA_ARGS__)

/*
 * Queues a command like raft_proposals_put() with serial 0, but waits without a time limit if the
 * queue is full.  Returns false if the node worker is not running.  In the log, at least "padding"
 * entries of kind RAFT_ENTRY_PADDING will directly precede the command's.
 */
extern bool raft_proposals_put_waiting(RaftGroup *group, uint8 kind, const char *data, Size size,
									   RaftWaitMode mode, uint32 padding);

/*
 * Wakes the node worker, and waits until the proposal queue may have room for a command of this
 * size.  Returns false if the deadline (0 = none) passes first.
 */
extern bool raft_proposals_await_room(RaftGroup *group, Size size, RaftTime deadline);

/* --- node worker --- */

/* Call this when the worker starts: discards what is queued, and accepts commands from now on. */
extern void raft_proposals_open(RaftGroup *group);

/*
 * Closes the proposal queue, gives each backend that still waits for a command an outcome (STOPPED
 * or UNKNOWN), and wakes it.  Call this whenever the node worker exits.
 */
extern void raft_proposals_abandon(RaftGroup *group);

/* Returns true if the queue has a command that raft_proposals_take() has not seen yet. */
extern bool raft_proposals_queued(RaftGroup *group);

/* Returns the entry kind of the next queued command, or 0 if none, and sets *size to its size. */
extern uint8 raft_proposals_peek(RaftGroup *group, Size *size);

/* Returns the padding that the next queued command needs, or 0 if there is no command. */
extern uint32 raft_proposals_peek_padding(RaftGroup *group);

/* A command taken from the queue; data is valid until raft_proposals_done(). */
typedef struct RaftTaken
{
	/*
	 * Identifies the proposal: this node, the proposing backend's slot, and the command's serial
	 * number.
	 */
	RaftOrigin	origin;

	/*
	 * If the command is queued again after it was forwarded to a leader, that leader's term;
	 * otherwise 0.
	 */
	RaftTerm	forwarded;
	bool		may_forward;
	uint8		kind;
	uint32		padding;		/* see raft_proposals_put_waiting() */
	uint32		size;
	const uint8 *data;
} RaftTaken;

/*
 * Takes up to "max" commands from the queue into "taken", and returns their number.  Together they
 * have at most max_bytes, unless the first one alone is larger.  A configuration entry is taken
 * alone.  So is one that needs padding, and only if it was the next one.  Commands that their backends
 * have withdrawn are skipped.
 */
extern int	raft_proposals_take(RaftGroup *group, RaftTaken *taken, int max, Size max_bytes);

/* Frees the space of the commands taken so far. */
extern void raft_proposals_done(RaftGroup *group);

#endif							/* RAFT_PROPOSALS_H */
