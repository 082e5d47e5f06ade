/*-------------------------------------------------------------------------
 *
 * refusals.h
 *	  Streams that this server has refused, for the server's log and the views.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_REFUSALS_H
#define RAFT_REFUSALS_H

#include "raft_pg.h"
#include "datatype/timestamp.h"

/* When and why this server last refused a stream that a member tried to open. */
typedef struct RaftStreamRefusal
{
	TimestampTz last;
	char		reason[256];

	/* what the sender has claimed to be; empty if it has not come that far */
	char		name[RAFT_MAX_NODE_NAME + 1];
	bool		is_former;		/* a member of the group that raft_recover() has replaced */
} RaftStreamRefusal;

extern void raft_refusals_shmem_request(void);
extern void raft_refusals_shmem_startup(void);

/*
 * Records in shared memory that a stream into this database was refused.  "sender" is the member
 * that opened it, or 0 if unknown; "name", which may be NULL, is the one that it has given.
 * Returns true if the caller should write the refusal to the server log, and false if the same reason was
 * logged recently.
 */
extern bool raft_refusals_note(RaftNodeId sender, const char *name, bool is_former,
							   const char *reason);

/*
 * Forgets the recorded refusals of this member's streams, and of streams from unknown senders, in
 * the current database.  Call this when a stream of the member has been accepted.
 */
extern void raft_refusals_end(RaftNodeId sender);

/*
 * Copies to *refusal the latest refusal of a stream from this member into a database.  Returns
 * false if none is recorded, for example because a stream has been accepted since.
 */
extern bool raft_refusals_get(Oid database, RaftNodeId sender, RaftStreamRefusal *refusal);

#endif							/* RAFT_REFUSALS_H */
