/*-------------------------------------------------------------------------
 *
 * corrections.h
 *	  Makes the catalogs equal to the source's where no statement of pg_dump does.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_CORRECTIONS_H
#define RAFT_SNAPSHOT_CORRECTIONS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/* Reads what the source has, while DDL is suspended there. */
extern List *raft_corrections_read(void);

/* Likewise for PostgreSQL's own objects.  Apply these before any index is built. */
extern List *raft_corrections_read_own(void);

/* Stores either here, after the objects of a replicated database have been created anew. */
extern void raft_corrections_apply(const List *values);

#endif							/* RAFT_SNAPSHOT_CORRECTIONS_H */
