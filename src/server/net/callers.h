/*-------------------------------------------------------------------------
 *
 * callers.h
 *	  Decides whether a role that has logged in here is one as which the members connect.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_NET_CALLERS_H
#define RAFT_NET_CALLERS_H

#include "raft_pg.h"

struct RaftGroup;

/* The hint of an error that refuses another role. */
#define RAFT_MEMBER_ROLE_HINT \
	"That role needs REPLICATION, and must be named in a member's connection string, or in " \
	"\"raft_pg.member_options\" of this server."

/* Returns true if libpq would log in as this role with the connection string of some member. */
extern bool raft_group_names_role(struct RaftGroup *group, const char *name);

/*
 * Returns true if the role may act as a member in the current database: it is a superuser, or has
 * REPLICATION and is one as which the members connect.  raft_require_member_role() raises ERROR
 * 42501 where that returns false.
 */
extern bool raft_is_member_role(Oid role);
extern void raft_require_member_role(Oid role);

/*
 * Returns true unless we can rule out that members connect to this database as this role.  That
 * must do for a login and a stream, which come before any proof, and for what is no secret.
 */
extern bool raft_may_be_member_role(Oid role, Oid database);

/*
 * raft_note_proof() records that this session has passed raft_accept_proof().  From then on,
 * raft_role_has_proved() returns true for the session's own role, if that has REPLICATION.
 */
extern void raft_note_proof(void);
extern bool raft_role_has_proved(Oid role);

#endif							/* RAFT_NET_CALLERS_H */
