/*-------------------------------------------------------------------------
 *
 * chunks.h
 *	  A transaction that is too large for one entry is sent in parts, before it commits.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_CHUNKS_H
#define RAFT_COMMIT_CHUNKS_H

#include "server/group/group.h"
#include "lib/stringinfo.h"

/*
 * Returns the entry itself.  If it is too large, sends it in parts, waits until they are applied here, and returns one that
 * refers to them.  Call this before the promise: an error is an ordinary one, and leaves no effects.  If the transaction commits, the parts
 * are gone.
 */
extern StringInfoData raft_chunks_send(RaftGroup *group, const StringInfoData *entry);

/* The transaction has ended.  If it was rolled back, the other nodes remove its parts, too. */
extern void raft_chunks_end(bool committed);

#endif							/* RAFT_COMMIT_CHUNKS_H */
