/*-------------------------------------------------------------------------
 *
 * locks.h
 *	  Which relations this process has locked, and room for more locks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LOCKS_H
#define RAFT_LOCKS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/* The relations of this database that we hold in ROW EXCLUSIVE mode: their OIDs, sorted. */
extern List *raft_row_exclusive_locks(void);

/* The number of entries that we have in the server's lock table. */
extern int	raft_count_own_locks(void);

/* Makes room for our locks, so that a transaction fits if it would without raft_pg. */
extern void raft_locks_shmem_request(void);

#endif							/* RAFT_LOCKS_H */
