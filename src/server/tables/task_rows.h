/*-------------------------------------------------------------------------
 *
 * task_rows.h
 *	  The table raft.maintenance: the tasks that this node's maintenance worker has yet to do.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLES_TASK_ROWS_H
#define RAFT_TABLES_TASK_ROWS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/* What a task does with its object.  Tasks run in this order.  Log entries contain these numbers. */
typedef enum RaftTaskKind
{
	RAFT_TASK_FREEZE,			/* VACUUM (FREEZE) of a table */
	RAFT_TASK_VACUUM,
	RAFT_TASK_ANALYZE,
	RAFT_TASK_ANALYZE_ALL,		/* no object: analyze all nonempty tables of users */
	RAFT_TASK_ANALYZE_MISSING,	/* the same, but only those that have no statistics */
	RAFT_TASK_REINDEX,			/* rebuild an index */
	RAFT_TASK_REFRESH,			/* refresh the version of a collation; DEFAULT_COLLATION_OID stands
								 * for that of the database */
	RAFT_TASK_KINDS
} RaftTaskKind;

typedef struct RaftTask
{
	RaftTaskKind kind;
	Oid			object;
	bool		has_failed;		/* its row has an error, and nobody has asked for it again */
} RaftTask;

/*
 * Adds a row for a task, whether or not it has one already, and so never waits for the worker.
 * "error" says what is wrong with the object, or is NULL.
 */
extern void raft_task_add(RaftTaskKind kind, Oid object, const char *error);

/* Returns true if this process has called raft_task_add() since the last call of this function. */
extern bool raft_tasks_take_added(void);

/* Returns true if the task has a row with an error (if "has_error"), or one without. */
extern bool raft_task_exists(RaftTaskKind kind, Oid object, bool has_error);

/* Deletes all rows of a task.  Only the maintenance worker may call this. */
extern void raft_task_delete(const RaftTask *task);

/* Returns all tasks (RaftTask), each once, sorted by kind and object. */
extern List *raft_tasks_read(void);

/* Returns the name of a kind of task, as the table shows it. */
extern const char *raft_task_name(RaftTaskKind kind);

#endif							/* RAFT_TABLES_TASK_ROWS_H */
