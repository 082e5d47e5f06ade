/*-------------------------------------------------------------------------
 *
 * published.h
 *	  A few kilobytes of shared memory that one process writes and any process can
 *	  read, without either waiting for the other.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_PUBLISHED_H
#define RAFT_GROUP_PUBLISHED_H

#include "postgres.h"
#include "port/atomics.h"

typedef struct RaftPublished
{
	pg_atomic_uint64 begun;		/* last version that the writer has begun .. */
	pg_atomic_uint64 done;		/* .. and completed */
	Size		size;			/* of one copy */
	char	   *copies[2];		/* version v is in copies[v % 2] */
} RaftPublished;

/* Shared memory required for a block of this size. */
extern Size raft_published_shmem_size(Size size);

/* Initializes the block with version 0, all zeroes. */
extern void raft_published_init(RaftPublished *block, void *memory, Size size);

/* Publishes the next version, all zeroes if data is NULL.  Only one process at a time may. */
extern void raft_publish(RaftPublished *block, const void *data);

/* The number of the newest version. */
extern uint64 raft_published_version(RaftPublished *block);

/* Copies a consistent version, at least as new as the newest one at the time of the call. */
extern void raft_published_read(RaftPublished *block, void *data);

#endif							/* RAFT_GROUP_PUBLISHED_H */
