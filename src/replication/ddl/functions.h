/*-------------------------------------------------------------------------
 *
 * functions.h
 *	  The settings of a function travel as the leader has stored them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_FUNCTIONS_H
#define RAFT_DDL_FUNCTIONS_H

#include "raft_pg.h"

#include "access/htup.h"
#include "util/utility.h"

/* Does the statement give a function a setting that PostgreSQL refuses while the role is fixed? */
extern bool raft_function_sets_role(Node *statement);

/* If it has changed the settings of a function among these (ObjectAddress), they become a step. */
extern void raft_functions_send(Node *statement, const List *objects);

/* Stores those in a segment's data.  Raises ERROR XX001 if that is corrupted. */
extern void raft_function_replay(const char *data, Size size);

/* For hooks.c. */
extern void raft_functions_utility(const RaftUtility *call);

/* Texts that are equal on all nodes, whatever their settings.  They are not meant to be parsed. */
extern char *raft_portable_type(Oid type);
extern char *raft_portable_arguments(HeapTuple function);

/* The rows of pg_proc (HeapTuple) with this name. */
extern List *raft_functions_named(const char *schema, const char *name);

#endif							/* RAFT_DDL_FUNCTIONS_H */
