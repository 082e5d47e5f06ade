/*-------------------------------------------------------------------------
 *
 * chunks.h
 *	  Sends a transaction that exceeds the size of one entry in chunks, before it commits.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_CHUNKS_H
#define RAFT_COMMIT_CHUNKS_H

#include "server/group/group.h"
#include "lib/stringinfo.h"

/*
 * Returns the entry itself if it fits.  Otherwise sends it in chunks, waits until they are applied
 * here, and returns an entry that refers to them; its commit removes the chunks.  Call this before
 * registering the pending commit: an error leaves no effects.
 */
extern StringInfoData raft_chunks_send(RaftGroup *group, const StringInfoData *entry);

/* The transaction has ended.  If it was rolled back, the other nodes remove its chunks, too. */
extern void raft_chunks_end(bool committed);

#endif							/* RAFT_COMMIT_CHUNKS_H */
