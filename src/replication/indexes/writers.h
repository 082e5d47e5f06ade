/*-------------------------------------------------------------------------
 *
 * writers.h
 *	  Statements that need an unbuilt index wait for it, or are refused.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEXES_WRITERS_H
#define RAFT_INDEXES_WRITERS_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"
#include "replication/indexes/unbuilt_indexes.h"

/*
 * Waits until the maintenance worker has built the unbuilt unique and exclusion indexes of the
 * table and its descendants.  Call this before a statement writes the table.  Raises an error if
 * such a build has failed, the node is not running, lock_timeout expires, or the wait is a
 * deadlock.
 *
 * Does not wait in a read-only transaction or in a worker.  The applier, when it executes a
 * command, instead builds all unbuilt indexes of these tables itself.
 */
extern void raft_indexes_await(Oid table);

/*
 * Calls raft_indexes_await() for the targets of INSERT ... ON CONFLICT in a query that is about to
 * be planned.  Waiting at execution would be too late, because the planner has to find a valid
 * arbiter index.
 */
extern void raft_indexes_await_query(const Query *query);

/*
 * Waits for each unbuilt index for which "filter" returns true, with the errors of
 * raft_indexes_await().  This is for a process that will write without the executor's hooks.
 */
typedef bool (*RaftIndexFilter) (const RaftUnbuilt *unbuilt);
extern void raft_indexes_await_matching(RaftIndexFilter filter);

/*
 * Called by the maintenance worker.  Waits for the end of all transactions that may be writing the table,
 * and so may not have seen the current flags of an index in pg_index.  This is WaitForLockers(), except
 * that we do not wait for transactions that have only locked the table, and now wait for the worker
 * themselves.
 */
extern void raft_indexes_await_writers(Relation table);

/*
 * Raises ERROR 40001 if the table, which the current transaction has written, has an unbuilt unique
 * or exclusion index.  This catches the writes that did not pass through raft_indexes_await().
 */
extern void raft_indexes_check_written(Oid table);

/*
 * Hooks, which hooks.c calls before and after each utility statement, and before each execution of
 * a function.  They make DDL wait for the unbuilt indexes that it needs, and raise ERROR 55000 in a
 * dump that would omit an unbuilt index.  They also let pg_dump wait for running builds at its
 * start, and update the search paths in raft.indexes when a schema is renamed.
 */
extern void raft_indexes_before_statement(Node *statement);
extern void raft_indexes_after_statement(Node *statement);
extern void raft_indexes_before_call(Oid function);

#endif							/* RAFT_INDEXES_WRITERS_H */
