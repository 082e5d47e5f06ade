/*-------------------------------------------------------------------------
 *
 * relay.h
 *	  A follower relays a client's session to the leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_RELAY_H
#define RAFT_RELAY_H

#include "access/xact.h"
#include "utils/resowner.h"

struct Port;

/*
 * Relays the session of an authenticated client to the leader; called on a node that accepts no
 * writes.  If that succeeds, the process exits when the session ends, and the function never
 * returns.
 *
 * Returns false if this session is not to be relayed, and true if this node has itself become the
 * leader in the meantime.  Raises FATAL 57P03 if no leader accepts the session within raft_pg.relay_timeout, and
 * at once if this node is not running or the session has been relayed to it by another node.
 */
extern bool raft_relay_session(struct Port *port, Oid database, Oid user);

/*
 * Relays a logical replication connection to this same server, if it leads and has wal_level =
 * logical; see logical/slots/commands.c.  Then the function never returns.  If the server cannot
 * connect to itself, it logs the reason and returns: the client may only want a slot of this
 * server.
 */
extern void raft_relay_to_self(struct Port *port, Oid database, Oid user);

/*
 * Returns true if the settings ask for this client's session to be relayed when this node does not lead.  Returns
 * false for a session that another node has relayed to us.
 */
extern bool raft_relay_is_wanted(const struct Port *port, Oid user);

/* Returns true if another node, or another process of this one, relays this session to us. */
extern bool raft_relay_is_from_follower(void);

/*
 * The leader's side of a relayed login; called at the beginning and at the end of
 * ClientAuthentication_hook, after a successful authentication.  If the connection comes from a
 * relaying follower, they replace the role and the other details of the follower's login by those
 * of the follower's client; other logins are unchanged.  They raise FATAL unless the follower
 * proves to be a member, and the client's role is one that raft_role_is_relayed() accepts.
 */
extern void raft_relay_accept(struct Port *port);
extern void raft_relay_accept_end(const struct Port *port);

/* At the end of a relayed login, raises FATAL unless PostgreSQL has logged in the client's role. */
extern void raft_relay_xact_event(XactEvent event);

/* Moves the complete messages of a replication client from "in" to "out"; see logical/slots/commands.c. */
extern void (*raft_relay_filter_hook) (StringInfo in, StringInfo out);

/* --- relay_cancel.c --- */

/* These request and initialize the shared memory for the relays' cancel keys. */
extern void raft_relay_shmem_request(void);
extern void raft_relay_shmem_startup(void);

/* Makes cancel requests that match this BackendKeyData message signal the current process. */
extern void raft_relay_register_key(const StringInfoData *message);

/*
 * For emit_log_hook: if the message complains about a cancel request that is meant for a relayed
 * session, signals the relay, and suppresses the message.
 */
extern void raft_relay_deliver_cancel(ErrorData *edata);

/* --- relay_roles.c --- */

/*
 * The first function returns true if the settings say that the current connection, as this role, is to be relayed.
 * The second returns true if they say so for any role.
 */
extern bool raft_role_is_relayed(Oid role);
extern bool raft_relays_some_role(void);

/* Returns a digest of all roles of which "user" is a member, directly or not, as a string. */
extern char *raft_memberships_digest(Oid user);

/*
 * If some role is relayed, these two callbacks make a transaction that has changed roles wait
 * after its commit until the followers have applied it, for at most raft_pg.relay_timeout in each
 * group.  other_databases are the OIDs of the further databases whose groups replicate the changes.
 */
extern void raft_relay_roles_xact_event(XactEvent event);
extern void raft_relay_await_followers(const List *other_databases);

#endif							/* RAFT_RELAY_H */
