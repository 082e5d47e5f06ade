/*-------------------------------------------------------------------------
 *
 * peer_log.h
 *	  Detects members that have lost their log or a part of it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PEER_LOG_H
#define RAFT_PEER_LOG_H

#include "raft_pg.h"

#include "server/group/group.h"
#include "raft/wire/greeting.h"

/* A node that opens a stream to this node: its name, and the first message that it has sent. */
typedef struct RaftCaller
{
	char	   *name;
	RaftIntroduction intro;
} RaftCaller;

/* What this node's newest configuration says about the log of a node that opens a stream to it. */
typedef struct RaftPeerNaming
{
	/*
	 * True if the group is still being formed: the configuration does not have the log IDs of all
	 * voters.
	 */
	bool		forming;

	/* ID of the connecting node's log in the configuration; 0 = none */
	uint64		log_id;
} RaftPeerNaming;

/*
 * Raises ERROR 55000 if the configuration lists a log ID for the connecting node, and that node
 * has reported a different one.
 */
extern void raft_check_named_log(const RaftCaller *caller, const RaftPeerNaming *naming);

/*
 * Compares what a connecting node says about itself with the configuration and with its row in
 * raft.peers.  Raises ERROR 55000 if the node has another log, was restored to an older state, or
 * has less than it has acknowledged to this node.  While the group is being formed, a row about
 * another log is ignored.  Must be called in a transaction; works for any role that may open a
 * stream.
 *
 * Raises RAFT_ERRCODE_CLONE if the node has started again, although bytes have just arrived on the stream of its
 * previous start, at "heard_at" (0 = there is no such stream).
 */
extern void raft_check_peer_log(const RaftCaller *caller, const RaftPeerNaming *naming,
								RaftTime heard_at);

/*
 * Does the checks of raft_check_peer_log().  Then, unless raft.peers has them already, stores
 * there the connecting node's log ID and the random ID of its current start.  The caller must
 * commit the transaction, which makes the row durable, before it tells that node that the stream
 * is accepted.
 */
extern void raft_accept_peer_log(const RaftCaller *caller, const RaftPeerNaming *naming);

/* --- the term and log index that a stream's sender has confirmed, and must never lose --- */

typedef struct RaftHighWater
{
	RaftNodeId	sender;
	RaftIndex	acknowledged;	/* last committed entry that the sender has acknowledged */
	RaftTerm	term;

	/* the values of "acknowledged" and "term" that were last stored in raft.peers */
	RaftIndex	noted_acknowledged;
	RaftTerm	noted_term;
	RaftTime	noted_at;
} RaftHighWater;

/*
 * Updates *marks from a message of a stream's sender: raises marks->term to the message's term
 * and, if the message acknowledges entries in our current term, marks->acknowledged to the last
 * committed one of those.
 */
extern void raft_high_water_take(RaftHighWater *marks, RaftGroup *group,
								 const RaftMessage *message);

/*
 * Stores the term and the acknowledged index of *marks in the sender's row of raft.peers, if they
 * have risen since they were last stored.  After an error, or if the row is locked, leaves that to a
 * later call.  Starts its own transaction, so call this outside one.
 */
extern void raft_high_water_store(RaftHighWater *marks);

/*
 * Calls raft_high_water_store() unless it last tried to write less than 3 seconds ago.  Returns
 * the milliseconds until the next call is due, or -1 if there is nothing left to store.
 */
extern long raft_high_water_store_when_due(RaftHighWater *marks);

/* Stands for raft_log_get_entry(), since this folder knows nothing of how the log is stored. */
extern bool (*raft_get_entry_hook) (RaftGroup *group, RaftIndex index, RaftEntry *entry);

#endif							/* RAFT_PEER_LOG_H */
