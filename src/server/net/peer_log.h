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
#include "raft/wire/greeting.h"

/* A node that opens a stream: its name, and its introduction. */
typedef struct RaftCaller
{
	char	   *name;
	RaftIntroduction intro;
} RaftCaller;

/* What this node's newest configuration says about a caller. */
typedef struct RaftPeerNaming
{
	bool		forming;		/* it does not have the logs of all voters yet */
	uint64		log_id;			/* the log that it has for the caller; 0 = none */
} RaftPeerNaming;

/* Raises ERROR 55000 if the configuration has another log for the caller. */
extern void raft_check_named_log(const RaftCaller *caller, const RaftPeerNaming *naming);

/*
 * Compares a caller's introduction with what this node knows about the caller.  Raises ERROR 55000
 * if it has another log, is in an older state, or has less than it has acknowledged to this node.
 * Must be called in a transaction; works for any role that may open a stream.
 */
extern void raft_check_peer_log(const RaftCaller *caller, const RaftPeerNaming *naming);

/*
 * Same, and stores this start of the caller in raft.peers.  The caller of this function must
 * commit the transaction, which makes that durable, before it sends the hello.
 */
extern void raft_accept_peer_log(const RaftCaller *caller, const RaftPeerNaming *naming);

/*
 * Stores that the peer's log is durable and committed up to position, and that the peer is in
 * this term.  Uses a transaction of its own, which waits neither for locks nor for the disk.
 * Returns false if another transaction has locked the table or the row.
 */
extern bool raft_note_peer_progress(RaftNodeId peer, RaftIndex position, RaftTerm term);

#endif							/* RAFT_PEER_LOG_H */
