/*-------------------------------------------------------------------------
 *
 * definitions.h
 *	  Executes the source's definitions on this node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_DEFINITIONS_H
#define RAFT_SNAPSHOT_DEFINITIONS_H

#include "raft_pg.h"

#include "libpq-fe.h"
#include "nodes/pg_list.h"
#include "util/utility.h"

/* Lists of SQL texts, in the order in which they are executed. */
typedef struct RaftDefinitions
{
	bool		is_whole;		/* they cover the whole database, and not single tables */
	List	   *releases;		/* before the old objects are dropped */
	List	   *schemas;
	PGresult   *extensions;		/* those that are created empty; NULL = none was read */
	List	   *before;			/* what must exist before the rows are copied */
	List	   *after;			/* what is better done afterwards, such as indexes */
	PGresult   *unfinished;		/* see unfinished.h; NULL = none was read */
	List	   *corrections;	/* see corrections.h */
	List	   *own_corrections;
} RaftDefinitions;

/* Adds the statements of a script of pg_dump.  Asks the source for what pg_dump leaves out. */
extern void raft_definitions_add(RaftDefinitions *definitions, const char *script);

/* Executes SQL texts in the current transaction.  No trigger or event trigger fires. */
extern void raft_definitions_execute(List *statements);

/* For hooks.c. */
extern void raft_definitions_utility(const RaftUtility *call);

#endif							/* RAFT_SNAPSHOT_DEFINITIONS_H */
