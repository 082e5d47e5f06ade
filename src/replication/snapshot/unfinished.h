/*-------------------------------------------------------------------------
 *
 * unfinished.h
 *	  What statements with CONCURRENTLY have left on the source, and pg_dump does not show.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_UNFINISHED_H
#define RAFT_SNAPSHOT_UNFINISHED_H

#include "raft_pg.h"

#include "access/htup.h"
#include "libpq-fe.h"

/* Reads the source's invalid indexes and pending partitions, while its DDL is suspended. */
extern PGresult *raft_unfinished_read(void);

/* Makes them the same here, after all other definitions.  Frees the rows. */
extern void raft_unfinished_create(PGresult *rows);

/* A copy of the partition's row in pg_inherits; NULL if it has none. */
extern HeapTuple raft_partition_row(Oid partition);

/* Marks a partition as pending detach, unless it is already.  The caller has locked it. */
extern void raft_mark_detach_pending(Oid partition);

#endif							/* RAFT_SNAPSHOT_UNFINISHED_H */
