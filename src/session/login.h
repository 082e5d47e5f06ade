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
 * role, or raises FATAL 57P03 if the client should try another host.
 */
extern void raft_client_login(const struct Port *port, int status);

#endif							/* RAFT_SESSION_LOGIN_H */
