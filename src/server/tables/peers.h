/*-------------------------------------------------------------------------
 *
 * peers.h
 *	  The table raft.peers: what this node knows about the logs of the other members.
 *
 * server/net/peer_log.c compares it with what a peer says when it connects, and decides what
 * follows.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PEERS_H
#define RAFT_PEERS_H

#include "raft_pg.h"

#include "datatype/timestamp.h"
#include "storage/itemptr.h"

/* A row of raft.peers. */
typedef struct RaftPeerRow
{
	ItemPointerData tid;		/* the row's TID; invalid if it is not stored yet */
	RaftNodeId	node_id;

	/* the identifier of the peer's log */
	uint64		log_id;
	TimestampTz first_seen;		/* when this node first saw the peer with this log_id */
	uint64		incarnation;	/* identifies the peer's latest start that we have seen; each start
								 * of a node draws this at random */
	uint64		boot;			/* how often the peer's node had started, as of its latest start
								 * that we have seen */
	TimestampTz start_seen;
	RaftIndex	acknowledged;	/* the peer's log was durable and committed up to this index */
	RaftTerm	term;
	int			major_version;	/* the peer's major version of PostgreSQL, as last reported; 0 =
								 * not reported */
	RaftIndex	upgraded_at;	/* the peer's last applied entry before pg_upgrade changed its
								 * OIDs; 0 = it has the group's OIDs */
	uint64		architecture;	/* see util/architecture.h; 0 = not reported, or not stored */
} RaftPeerRow;

/*
 * Locks raft.peers until the end of the transaction.  Call this before reading a row in order to
 * change it.  All functions here need a transaction.
 *
 * With nowait, this function and raft_peer_row_store() return false instead of waiting for a lock
 * on the table or the row.  Otherwise, if lock_timeout ends the wait, the error says what is
 * locked.
 */
extern bool raft_peers_lock(bool nowait);

/*
 * Reads a peer's row of raft.peers as last committed.  If there is none, returns false, and zeroes
 * *row except for node_id.
 */
extern bool raft_peer_row_read(RaftNodeId node_id, RaftPeerRow *row);

/*
 * Updates the row of raft.peers at row->tid, or inserts a row if that TID is invalid, and returns
 * true.  Returns false if the row has changed since it was read.  If it is locked, returns false
 * with nowait, and otherwise waits for the lock.
 */
extern bool raft_peer_row_store(const RaftPeerRow *row, bool nowait);

#endif							/* RAFT_PEERS_H */
