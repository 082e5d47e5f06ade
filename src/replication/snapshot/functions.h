/*-------------------------------------------------------------------------
 *
 * functions.h
 *	  Lets definitions use the functions that PostgreSQL has once accepted in them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_FUNCTIONS_H
#define RAFT_SNAPSHOT_FUNCTIONS_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/* Asks the source, before all objects of a replicated database are created anew. */
extern void raft_functions_read(void);

/* Call after this statement of the definitions has been executed. */
extern void raft_functions_created(const CreateFunctionStmt *statement);

/* For hooks.c. */
extern bool raft_functions_needs_fmgr_hook(Oid function);

#endif							/* RAFT_SNAPSHOT_FUNCTIONS_H */
