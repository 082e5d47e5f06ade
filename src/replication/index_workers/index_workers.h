/*-------------------------------------------------------------------------
 *
 * index_workers.h
 *	  Index workers, which insert the index entries of rows that an applier has stored.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEX_WORKERS_H
#define RAFT_INDEX_WORKERS_H

#include "replication/indexes/insert.h"

/* --- an applier's transaction --- */

/*
 * Allows index workers for the next transaction, until raft_index_workers_forbid().  After any
 * error, the caller must be able to repeat the transaction without them.
 */
extern void raft_index_workers_allow(void);

/*
 * Waits until the workers have indexed all rows that we have passed to them.  Raises an ERROR if one has
 * failed, and does so again at each call until raft_index_workers_stop().
 */
extern void raft_index_workers_wait(void);

/*
 * Waits like raft_index_workers_wait(), and passes no further rows to the workers.  Call this before the
 * commit, and before changing anything but rows, since workers see no uncommitted catalogs.
 */
extern void raft_index_workers_forbid(void);

/* Returns true if rows were passed to workers since raft_index_workers_allow(). */
extern bool raft_index_workers_are_used(void);

/*
 * Like raft_index_workers_forbid(), but terminates this process's workers instead of waiting for them.
 * Call this after an abort.
 */
extern void raft_index_workers_stop(void);

/* Returns the blocks of 512 bytes that the workers have read from a device since the last call. */
extern long raft_index_workers_take_reads(void);

/* --- its tables --- */

/* The indexes of an open table that index workers may fill. */
typedef struct RaftDelegation RaftDelegation;

/*
 * Takes over from the inserter those indexes of "table" that workers may fill; returns NULL if there
 * are none.  "settings" are for raft_index_settings_use(), or "", and must stay allocated.
 */
extern RaftDelegation *raft_delegation_begin(ResultRelInfo *table, RaftInserter *inserter,
											 const char *settings);

/*
 * Inserts the entries for a stored row version into the delegated indexes, either at once or, if that is
 * faster, through a worker.  "expects_garbage" is as in raft_inserter_update().  May wait, and fail, like
 * raft_index_workers_wait().
 */
extern void raft_delegation_insert(RaftDelegation *delegation, TupleTableSlot *row,
								   bool expects_garbage);

/*
 * Waits until this index has all its entries, and gives it back to the inserter, so that the applier can
 * search it.
 */
extern void raft_delegation_exclude(RaftDelegation *delegation, Oid index);

/* --- for other processes --- */

/* Returns the PIDs of the workers of the applier with this PID, as an integer list. */
extern List *raft_index_workers_pids(int applier);

/* --- hooks --- */

/* Call this before a query reads a table.  It raises an ERROR in an index worker. */
extern void raft_index_workers_before_read(void);

/* These request and initialize the shared memory, the latter with AddinShmemInitLock held. */
extern void raft_index_workers_shmem_request(void);
extern void raft_index_workers_shmem_startup(void);

/* Entry point of an index worker.  "arg" is the OID of the database. */
extern PGDLLEXPORT void raft_index_worker_main(Datum arg);

#endif							/* RAFT_INDEX_WORKERS_H */
