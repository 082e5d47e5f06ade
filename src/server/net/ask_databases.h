/*-------------------------------------------------------------------------
 *
 * ask_databases.h
 *	  Runs a function in other databases of this server.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_NET_ASK_DATABASES_H
#define RAFT_NET_ASK_DATABASES_H

#include "catalog/pg_database.h"
#include "nodes/pg_list.h"
#include "server/net/ask.h"

/*
 * A function that a call worker runs in a transaction.  It may store rows in *answer, which is
 * zeroed.  Only a task of raft_run_in_database() may write to the database.  That must then commit
 * by itself.
 */
typedef void (*RaftDatabaseTask) (RaftAnswer *answer, void *argument);

/*
 * Runs a task in one database as a superuser, and returns its error, or NULL.  The "size" bytes of
 * the argument are copied to the worker and back.  The worker has exited when this returns or is
 * canceled, so nothing changes after the client has got an error.
 */
extern ErrorData *raft_run_in_database(Form_pg_database database, RaftDatabaseTask task,
									   void *argument, Size size);

/*
 * Runs a task in each of the databases with these OIDs, in up to max_workers background workers at
 * a time.  Returns an array with an answer for each database, whose "name" is that of the database.
 * An answer has an error and a SQLSTATE if the task has failed, and only an error if it could not
 * start, or has not finished by the deadline (by raft_now(); 0 = none).
 *
 * The task runs as a superuser, so the caller must check raft_may_see_database() before it shows the
 * answer.  It must have checked that the database has a node, or its owner could have created a schema "raft" of its own.
 */
extern RaftAnswer *raft_ask_databases(const List *databases, RaftDatabaseTask task, const char *argument,
									  int max_workers, RaftTime deadline);

/*
 * These do the work of raft_ask_databases() for one database, for a process that must not wait.  It needs no
 * transaction.
 *
 * raft_call_worker_launch() starts the worker, or returns NULL if no worker slot is free.
 * answer->name must be set.  "encoding" is that of the answer; see raft_text_from_encoding().
 * Whenever our latch has been set, call raft_call_worker_finish(), until that returns true because
 * *answer is filled in or the deadline has passed.
 */
typedef struct RaftCallWorker RaftCallWorker;
extern RaftCallWorker *raft_call_worker_launch(Oid database, int encoding, RaftDatabaseTask task,
											   const char *argument, RaftAnswer *answer);
extern bool raft_call_worker_finish(RaftCallWorker *worker, RaftTime deadline);

/*
 * Returns the OIDs of this server's other databases that have a node, even a stopped one.  Those that are
 * being created or dropped do not count.
 */
extern List *raft_all_other_node_databases(void);

/* The same if the current database is the main one; else NIL. */
extern List *raft_other_node_databases(void);

/*
 * Returns true if a status function may show the session's role the names, keys and errors of a database.
 * For another database than the current one, the role needs CONNECT there, and must be the members'
 * role or have the privileges of the predefined role "privileged".
 */
extern bool raft_may_see_database(Oid database, Oid privileged);

/*
 * Returns a copy of a text in this encoding that is valid in the current database.  Only ASCII is kept of a
 * text in another encoding, since a conversion could fail.
 */
extern char *raft_text_from_encoding(const char *text, int encoding);

extern PGDLLEXPORT void raft_call_main(Datum arg);

#endif							/* RAFT_NET_ASK_DATABASES_H */
