/*-------------------------------------------------------------------------
 *
 * proof.h
 *	  The proof that both ends of a connection belong to the same Raft group.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_NET_PROOF_H
#define RAFT_NET_PROOF_H

#include "raft_pg.h"

#include "libpq-fe.h"
#include "nodes/pg_list.h"

/* SQLSTATE with which a server refuses the login of a node of another group. */
#define RAFT_ERRCODE_OTHER_GROUP	MAKE_SQLSTATE('5', '5', 'R', '0', '7')

struct RaftGroup;

/*
 * Returns a proof of membership: a hash, in hexadecimal, of "purpose" (the name of an operation)
 * and of a member's log id, the random number that identifies its Raft log.  Only members know log
 * ids, so the hash proves that a call comes from a member.  The log id itself is not sent, because
 * a connection may lead to a stranger.  Send the proof as RaftAnswer.secret, to keep it out of logs.
 */
extern char *raft_membership_proof(const char *purpose, uint64 log_id);

/* --- the server that connects --- */

/*
 * Returns the logs that this server knows in "group" and in its main group, for the next two
 * functions.  If "group" is NULL, that of the current database is meant, even if its node is stopped.
 * Returns NIL if this server belongs to no group yet.
 */
extern List *raft_known_logs(struct RaftGroup *group);

/* Returns the text to add to libpq's "options" in order to prove that we know these logs. */
extern char *raft_proof_option(const List *logs);

/* Returns true if the server at the other end has proved, in the login, that it knows one of these logs. */
extern bool raft_server_has_proved(const PGconn *conn, const List *logs);

/* --- the server that is logged in to --- */

/*
 * Returns true if the client has proved that it is a member of the group of this database, or of the
 * main group.  We then send our own proof, so this must be called between AuthenticationOk and
 * ReadyForQuery.  Returns false if the client offers no proof, or if we belong to no group that has
 * been formed.  Otherwise the client belongs to another group, and we raise FATAL 55R07.
 */
extern bool raft_accept_proof(Oid database);

#endif							/* RAFT_NET_PROOF_H */
