/*-------------------------------------------------------------------------
 *
 * streaming.h
 *	  Sends the rows of a large transaction while it is still running.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_STREAMING_H
#define RAFT_COMMIT_STREAMING_H

#include "replication/writeset/touched.h"

/* This is raft_streaming_hook.  It may wait, and raise the errors of raft_chunks_stream(). */
extern void raft_streaming_consider(Relation table, RaftTouched *touched);

/*
 * Discards what has been streamed if it is void, and then ends the streaming.  Call it before the
 * write set is encoded, and when a subtransaction has aborted.  Raises no error.
 */
extern void raft_streaming_check(void);

/* The transaction has ended. */
extern void raft_streaming_forget(void);

#endif							/* RAFT_COMMIT_STREAMING_H */
