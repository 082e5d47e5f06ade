/*-------------------------------------------------------------------------
 *
 * relay_sockets.h
 *	  Copies bytes between a relayed client and the leader, without blocking.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_RELAY_SOCKETS_H
#define RAFT_RELAY_SOCKETS_H

#include "libpq-fe.h"
#include "server/group/group.h"

/*
 * The size of the buffer for each of the two connections of a relayed session.  A whole TLS or
 * GSSAPI record fits, so no library is left with decrypted bytes for which the socket would not
 * become readable again.
 */
#define RAFT_RELAY_BYTES	65536

/* The leader to which a session is relayed. */
typedef struct RaftRelayTarget
{
	RaftGroup  *group;
	Oid			database;		/* the group's database; shows if another group has reused *group */
	const RaftGroupMember *member;
} RaftRelayTarget;

/* Returns true if the target's group still exists, and this node knows the target as its leader. */
extern bool raft_relay_target_leads(const RaftRelayTarget *target);

/*
 * Begins to use "conn", a new connection to "target".  "request" is the first message for it.
 * Nothing is read from the client yet.
 */
extern void raft_relay_begin(const RaftRelayTarget *target, PGconn *conn, const StringInfoData *request);

/*
 * Reads the next protocol message from the leader into "message", and returns its type byte.
 * Returns 0 if the connection ends or the deadline (0 = none) passes first.  While waiting, sends what is left of
 * the request.
 */
extern char raft_relay_receive(StringInfo message, RaftTime deadline);

/*
 * Copies bytes between the client and the leader until the session is over.  "cancel" is the
 * CancelRequest packet for the leader's backend.
 */
extern void raft_relay_copy_bytes(const StringInfoData *cancel);

#endif							/* RAFT_RELAY_SOCKETS_H */
