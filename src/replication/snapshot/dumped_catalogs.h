/*-------------------------------------------------------------------------
 *
 * dumped_catalogs.h
 *	  On the source: what the pg_dump of a snapshot worker finds in the catalogs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_DUMPED_CATALOGS_H
#define RAFT_SNAPSHOT_DUMPED_CATALOGS_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/* For hooks.c: changes a query that has just been analyzed, if it is of a snapshot. */
extern void raft_dumped_catalogs_substitute(Query *query, const char *text);

#endif							/* RAFT_SNAPSHOT_DUMPED_CATALOGS_H */
