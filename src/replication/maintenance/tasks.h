/*-------------------------------------------------------------------------
 *
 * tasks.h
 *	  Repeats the leader's VACUUM, ANALYZE and REINDEX in the maintenance worker.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_MAINTENANCE_TASKS_H
#define RAFT_MAINTENANCE_TASKS_H

#include "raft_pg.h"

#include "catalog/pg_class.h"
#include "server/group/group.h"
#include "server/tables/task_rows.h"

/*
 * Returns true if other nodes repeat a VACUUM or an ANALYZE ("kind") of this relation.  They vacuum
 * all permanent tables and materialized views, including catalogs.  They analyze only those of
 * users, but also partitioned and foreign tables.
 */
extern bool raft_task_applies_to(RaftTaskKind kind, const FormData_pg_class *relation);

/*
 * Tries once to do the tasks of raft.maintenance that are due, and builds any unbuilt indexes before
 * each.  Returns the number of milliseconds after which to call this again, or -1 if it found no
 * task.  Errors of a task are caught.  Called by the maintenance worker, outside a transaction.
 */
extern long raft_tasks_run(RaftGroup *group);

#endif							/* RAFT_MAINTENANCE_TASKS_H */
