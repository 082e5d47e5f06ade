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
 * For ClientAuthentication_hook, with its arguments.  Sets the session up to follow the node's
 * role, relays it, or raises FATAL 57P03 if the client should try another host.
 */
extern void raft_client_login(struct Port *port, int status);

/* Returns true if the role exists and has the attribute LOGIN. */
extern bool raft_can_log_in(Oid user);

/* For emit_log_hook.  Turns a refusal by pg_hba.conf into 57P03 if this node lacks the roles. */
extern void raft_client_login_error(const ErrorData *edata);

#endif							/* RAFT_SESSION_LOGIN_H */
