/*-------------------------------------------------------------------------
 *
 * queue.h
 *	  A queue of items in a byte ring in shared memory: for proposals, and for each peer's inbox.
 *
 * The caller admits one writer at a time ("the writers' lock"); the only reader needs no lock and
 * never waits.  The queue does not interpret the items.  It is open while there is a reader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_QUEUE_H
#define RAFT_QUEUE_H

#include "raft_pg.h"

typedef struct RaftQueue RaftQueue;

/* "largest" is the size of an item that fills the ring. */
extern Size raft_queue_memory(Size largest);
extern void raft_queue_init(RaftQueue *queue, Size largest);

/* Bytes that the reader has not freed yet, including headers and gaps. */
extern Size raft_queue_used(RaftQueue *queue);

/* --- writers; caller must hold the writers' lock, except for the wait --- */

extern bool raft_queue_is_open(RaftQueue *queue);

/*
 * Reserves MAXALIGNed space for an item.  Returns NULL if there is no room now; retry when *needed
 * bytes are free.  For an item of more than half the ring, even a failed call can publish a gap,
 * so the caller must wake the reader.
 */
extern void *raft_queue_reserve(RaftQueue *queue, Size size, Size *needed);

/* Makes the item that was reserved last visible to the reader. */
extern void raft_queue_publish(RaftQueue *queue);

/*
 * Waits until there may be room for an item of at most half the ring, or the queue is closed.
 * Returns false if the deadline passes.  Caller must not hold the lock.
 */
extern bool raft_queue_await_room(RaftQueue *queue, Size size, RaftTime deadline);

/* --- reader --- */

/* Discards all items and opens the queue.  Without the writers' lock, a late item may follow. */
extern void raft_queue_open(RaftQueue *queue);

/* Caller must hold the writers' lock. */
extern void raft_queue_close(RaftQueue *queue);

/* Wakes writers that wait for room.  Call this after closing the queue or freeing items. */
extern void raft_queue_wake_writers(RaftQueue *queue);

/* Is there an item that has not been passed? */
extern bool raft_queue_has_next(RaftQueue *queue);

/* The first item that has not been passed, in place; NULL if there is none. */
extern const void *raft_queue_next(RaftQueue *queue, Size *size);
extern void raft_queue_pass(RaftQueue *queue);

/* Frees all items that have been passed; false if there were none. */
extern bool raft_queue_free_passed(RaftQueue *queue);

/* How far the next item is from the beginning of the ring. */
extern Size raft_queue_offset(RaftQueue *queue);

/* Restarts an empty queue at the beginning of the ring.  Caller must hold the writers' lock. */
extern void raft_queue_rewind(RaftQueue *queue);

#endif							/* RAFT_QUEUE_H */
