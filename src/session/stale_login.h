/*-------------------------------------------------------------------------
 *
 * stale_login.h
 *	  Makes sure that a leader does not admit a client because of outdated roles or databases.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_STALE_LOGIN_H
#define RAFT_SESSION_STALE_LOGIN_H

#include "raft_pg.h"

/* A deadline that has passed, for a check that must not wait. */
#define RAFT_NO_WAIT	((RaftTime) 1)

/* stale_login.c describes these functions. */
extern const char *raft_await_roles(Oid database, Oid user, RaftTime deadline);
extern const char *raft_await_databases(const char *name, RaftTime deadline);
extern const char *raft_await_database_name(const char *name, RaftTime deadline);
extern void raft_login_note_name(Oid database, RaftTerm term);
extern void raft_login_note_worker(void);
extern bool raft_roles_have_leader(void);
pg_noreturn extern void raft_report_outdated(int elevel, const char *reason);

extern bool raft_can_log_in(Oid user);
extern const char *raft_verifier_of(const char *role, const char *otherwise);
extern const char *raft_login_note_verifier(void);
extern void raft_login_note_unconfirmed(Oid user);
extern bool raft_login_confirm(Oid user);
extern void raft_login_confirm_name(long timeout_ms);
extern void raft_login_confirm_name_for_read(long timeout_ms);
extern void raft_login_confirm_for_write(void);

#endif							/* RAFT_SESSION_STALE_LOGIN_H */
