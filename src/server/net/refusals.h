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

/* The latest refusal of a member's stream. */
typedef struct RaftStreamRefusal
{
	TimestampTz last;
	char		reason[256];
} RaftStreamRefusal;

extern void raft_refusals_shmem_request(void);
extern void raft_refusals_shmem_startup(void);

/*
 * Records that a stream into this database was refused.  sender: the member that opened it, 0 if
 * unknown.  Returns true if the refusal should be logged.
 */
extern bool raft_refusals_note(RaftNodeId sender, const char *reason);

/* Records that a stream of this member was accepted. */
extern void raft_refusals_end(RaftNodeId sender);

/* Returns false if the last stream of this member was not refused. */
extern bool raft_refusals_get(RaftNodeId sender, RaftStreamRefusal *refusal);

#endif							/* RAFT_REFUSALS_H */
