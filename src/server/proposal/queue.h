/*-------------------------------------------------------------------------
 *
 * queue.h
 *	  A byte queue in shared memory, from the backends to the node worker.
 *
 * Writers are serialized by a lock; the only reader needs no lock.  The queue does not interpret
 * the items.  It is open while there is a reader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_QUEUE_H
#define RAFT_QUEUE_H

#include "raft_pg.h"

typedef struct RaftQueue RaftQueue;

extern Size raft_queue_shmem_size(void);
extern void raft_queue_shmem_init(void *memory);

/* --- backends; caller must hold the writers' lock, except for the wait --- */

extern bool raft_queue_is_open(RaftQueue *queue);

/* Reserves MAXALIGNed space for an item of this size; returns NULL if there is no room now. */
extern void *raft_queue_reserve(RaftQueue *queue, Size size);

/* Makes the item that was reserved last visible to the reader. */
extern void raft_queue_publish(RaftQueue *queue);

/*
 * Waits until there may be room for an item of this size, or the queue is closed.  Returns false
 * if the deadline passes.  Caller must not hold the lock.
 */
extern bool raft_queue_await_room(RaftQueue *queue, Size size, RaftTime deadline);

/* --- node worker --- */

/* Discards all items and opens the queue; caller must hold the writers' lock. */
extern void raft_queue_open(RaftQueue *queue);

/* Caller must hold the writers' lock. */
extern void raft_queue_close(RaftQueue *queue);

/* Wakes writers that wait for room.  Call this after closing the queue. */
extern void raft_queue_wake_writers(RaftQueue *queue);

/* Is there an item that has not been passed? */
extern bool raft_queue_has_next(RaftQueue *queue);

/* The first item that has not been passed, in place; NULL if there is none. */
extern const void *raft_queue_next(RaftQueue *queue, Size *size);
extern void raft_queue_pass(RaftQueue *queue);

/* Frees all items that have been passed, and wakes writers that wait for room. */
extern void raft_queue_free_passed(RaftQueue *queue);

/* How far the next item is from the beginning of the ring. */
extern Size raft_queue_offset(RaftQueue *queue);

/* Restarts an empty queue at the beginning of the ring.  Caller must hold the writers' lock. */
extern void raft_queue_rewind(RaftQueue *queue);

#endif							/* RAFT_QUEUE_H */
