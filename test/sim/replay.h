/*-------------------------------------------------------------------------
 *
 * replay.h
 *	  Replays a recording of a core, made by a server or by the simulator.
 *
 *	  replay.c			files and records; runs a core and compares the digests
 *	  replay_checks.c	what the events of one node must obey, whatever the others do
 *	  recording.c		the simulator's own recordings
 *	  replay_test.c		tests that a replay detects errors
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_REPLAY_H
#define RAFT_TEST_SIM_REPLAY_H

#include "decode.h"
#include "sim.h"

/* What is known about an entry in the node's log. */
typedef struct ReplayEntry
{
	RaftTerm	term;
	RaftOp		op;				/* the write that contained it; 0 = it existed at the start */
	uint32_t	length;			/* size of its record; 0 = it existed at the start */
} ReplayEntry;

/* Term and vote that are not durable yet. */
typedef struct ReplayHardState
{
	RaftOp		op;
	RaftTerm	term;
	RaftNodeId	vote;
} ReplayHardState;

/* What a peer has said in the current term. */
typedef struct ReplayPeer
{
	RaftNodeId	id;
	bool		granted;		/* it has granted its vote */
	RaftIndex	match;			/* it has acknowledged entries up to here */
} ReplayPeer;

/* One start of one node. */
typedef struct Replay
{
	Sim		   *sim;
	RaftEventLogHeader header;
	Node		node;			/* status, before, written, synced, ready, visible */
	uint64_t	steps;
	/* the recording ends within a step, so there is nothing to compare with */
	bool		ended;
	uint32_t	max_inflight;	/* largest so far */

	/* the log according to the writes; entry i is at i - base - 1 */
	RaftIndex	base;
	RaftIndex	first;
	RaftIndex	last;
	RaftTerm	base_term;		/* of entry first - 1 */
	ReplayEntry *entries;
	size_t		capacity;

	/* term and vote on the disk; the ops of the entries say which entries are there */
	RaftTerm	durable_term;
	RaftNodeId	durable_vote;
	ReplayHardState *pending;
	size_t		n_pending;
	size_t		pending_capacity;

	/* follower: index up to which the log agrees with the leader of this term */
	RaftIndex	verified;
	RaftTerm	peers_term;		/* the term in which the peers said that */
	uint32_t	n_peers;
	ReplayPeer	peers[RAFT_MAX_MEMBERS];
} Replay;

/* A recording in memory, of one start of a node. */
typedef struct Recording
{
	uint8_t    *bytes;
	size_t		size;
	size_t		capacity;
	uint64_t	digest;
	size_t		open;			/* position of the current record; 0 = none */
	uint32_t	n_answers;		/* number of answers in it */
	uint32_t	losses;			/* number of disks that the node has lost before */
} Recording;

typedef struct Recordings
{
	size_t		n;
	size_t		of_node[SIM_MAX_NODES + 1]; /* the latest recording of each node */
	Recording	item[1000];
} Recordings;

/* ---------------------------------------------------------- recording.c */

/* For runs with sim->recordings. */
extern void recording_begin(Sim *sim, const RaftInit *init);
extern const RaftActions *recording_step(Sim *sim, Node *node, const RaftEvent *event);
extern void recording_answer(Sim *sim, RaftNodeId node, const RaftBatchAnswer *answer);
extern uint8_t *recording_frame(const RaftMessage *message, size_t *size);
extern void recordings_close(Recordings *recordings);
extern void recordings_free(Recordings *recordings);

/* ------------------------------------------------------------- replay.c */

/*
 * Replays a recording.  "past" is the previous start of the same node, or NULL if that is
 * not known.  Returns false if it failed, with the reason in sim->failure.
 */
extern bool replay_run(Replay *replay, const Replay *past, Sim *sim,
					   const uint8_t *bytes, size_t size);
extern void replay_free(Replay *replay);

/* Replays files, and prints a line for each.  Returns an exit status. */
extern int	replay_files(Sim *sim, const char **paths, int n_paths, bool trace);

/* ------------------------------------------------------ replay_checks.c */

/* Starts a new group, and forgets what the nodes of the previous one agreed on. */
extern void replay_group_reset(Sim *sim, bool several_nodes);

/* Called before a step: checks what the host promises with the event. */
extern void replay_check_event(Replay *replay, const RaftEvent *event);

/* Returns the end of a batch according to the known entries; 0 = not enough is known. */
extern RaftIndex replay_batch_end(const Replay *replay, RaftIndex first, RaftIndex last,
								  uint32_t max_bytes);

/* Called after a step. */
extern void replay_check_step(Replay *replay, const RaftEvent *event, const RaftActions *actions);

/* Called after the first step: checks what an earlier start of the node has promised. */
extern void replay_check_past(const Replay *replay, const Replay *past, const RaftBoot *boot);

#endif							/* RAFT_TEST_SIM_REPLAY_H */
