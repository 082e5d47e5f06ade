/*-------------------------------------------------------------------------
 *
 * relay.h
 *	  A follower relays a client's session to the leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_RELAY_H
#define RAFT_RELAY_H

struct Port;

/*
 * Called for an authenticated client of a node that takes no writes.  Returns false if the session
 * is not one to relay, and true if this node has come to lead meanwhile.  Otherwise relays the
 * session and exits, or raises FATAL 57P03 if no leader takes it in time.
 */
extern bool raft_relay_session(struct Port *port, Oid database, Oid user);

/*
 * Called early and late in ClientAuthentication_hook, after a success.  They make the login of a
 * relay that of its client, and raise FATAL unless a member asks, for a role that is relayed.
 */
extern void raft_relay_accept(struct Port *port);
extern void raft_relay_accept_end(const struct Port *port);

#endif							/* RAFT_RELAY_H */
