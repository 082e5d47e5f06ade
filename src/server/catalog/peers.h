/*-------------------------------------------------------------------------
 *
 * peers.h
 *	  The table raft.peers: what this node knows about the others.
 *
 * It is used by server/net/peer_log.c, which decides what follows from it.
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
	ItemPointerData tid;		/* invalid = not stored yet */
	RaftNodeId	node_id;
	uint64		log_id;
	TimestampTz first_seen;		/* with this log */
	uint64		incarnation;	/* random number of the last start that we have seen */
	uint64		boot;			/* the number of that start */
	TimestampTz start_seen;
	RaftIndex	acknowledged;	/* its log was durable and committed up to here */
	RaftTerm	term;
	int			major_version;	/* of its PostgreSQL at that start; 0 = it has not said */
	RaftIndex	upgraded_at;	/* likewise: see replication/catalog/upgrade.h */
} RaftPeerRow;

/*
 * Call all of these in a transaction.  Before you read a row to change it, lock the table,
 * which remains locked until the end of the transaction.
 *
 * If nowait is true, the functions return false instead of waiting for a lock on the table
 * or the row.  Otherwise, if lock_timeout ends the wait, the error says what is locked.
 */
extern bool raft_peers_lock(bool nowait);

/* Returns false if there is no row for this node.  Sees what others have just committed. */
extern bool raft_peer_row_read(RaftNodeId node_id, RaftPeerRow *row);

/* Updates the row that was read, or inserts one.  Raises an ERROR if it has changed since. */
extern bool raft_peer_row_store(const RaftPeerRow *row, bool nowait);

#endif							/* RAFT_PEERS_H */
