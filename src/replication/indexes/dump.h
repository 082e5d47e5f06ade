/*-------------------------------------------------------------------------
 *
 * dump.h
 *	  pg_dump finds an unbuilt index, as on any other node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_DUMP_H
#define RAFT_INDEXES_DUMP_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/* Changes a query that is about to be planned, if it is that of pg_dump for indexes. */
extern void raft_indexes_show_to_dump(Query *query, const char *text);

#endif							/* RAFT_INDEXES_DUMP_H */
