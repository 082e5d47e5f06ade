/*-------------------------------------------------------------------------
 *
 * login.h
 *	  The login of a client that may be looking for the leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_LOGIN_H
#define RAFT_SESSION_LOGIN_H

struct Port;

/*
 * Called from ClientAuthentication_hook, with its arguments.  Usually makes the new session
 * read-only or writable according to the node's role, and returns.  On a node that does not lead,
 * it may instead relay the session to the leader and never return.  There it also gives a failed
 * login the SQLSTATE 57P03, so that the client tries another host, and refuses ordinary users in
 * that way if the node has no data.  So does a leader whose roles or databases may be outdated.
 */
extern void raft_client_login(struct Port *port, int status);

/*
 * Returns true if the role is admitted even by a server that cannot serve clients: a superuser, a
 * role with REPLICATION (such as that of the other members), or a member of pg_monitor.
 */
extern bool raft_is_operator(Oid user);

/*
 * Changes the SQLSTATE of a login that pg_hba.conf rejects to 57P03, if this server may not have the group's
 * current roles.  With that code, libpq tries the client's next host.  Called from emit_log_hook for every
 * message.
 */
extern void raft_client_login_error(const ErrorData *edata);

#endif							/* RAFT_SESSION_LOGIN_H */
