/*-------------------------------------------------------------------------
 *
 * definitions.h
 *	  Gets the definitions of tables from the source, with pg_dump.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_DEFINITIONS_H
#define RAFT_SNAPSHOT_DEFINITIONS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/* Lists of scripts: what must exist before the rows are copied, and what is better done after. */
typedef struct RaftDefinitions
{
	List	   *before;
	List	   *after;
} RaftDefinitions;

/*
 * Adds definitions, read with this connection string and exported MVCC snapshot.  selection: the
 * pg_dump arguments that select objects; NIL = the whole database.
 */
extern void raft_definitions_read(const char *conninfo, const char *snapshot, List *selection,
								  RaftDefinitions *definitions);

/* Executes such scripts in the current transaction.  They may need objects of each other. */
extern void raft_definitions_execute(List *scripts);

#endif							/* RAFT_SNAPSHOT_DEFINITIONS_H */
