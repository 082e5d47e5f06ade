/*-------------------------------------------------------------------------
 *
 * ask_databases.c
 *	  Runs a function in other databases of this server, and returns its rows or its error.
 *
 * A process can work in only one database, so we start a background worker, a "call worker", in
 * each of the others.  That costs a fraction of a connection, needs no password, and also works in
 * a database that admits no clients.  The worker's notices and its error reach the caller as those
 * of a parallel worker do (libpq/pqmq.c).  Its rows follow as one message in the same queue.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_database.h"
#include "libpq/pqformat.h"
#include "libpq/pqmq.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "server/group/workers.h"
#include "server/instance/database_label.h"
#include "server/instance/launcher.h"
#include "server/instance/node_label.h"
#include "server/net/ask_databases.h"
#include "server/net/callers.h"
#include "storage/ipc.h"
#include "storage/shm_mq.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "util/secrets.h"
#include "utils/acl.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* The type of the message with a task's rows.  It is the worker's last one, as is an error. */
#define MESSAGE_ROWS	'D'

/* The dynamic shared memory between the caller and one worker. */
typedef struct Request
{
	RaftDatabaseTask task;		/* its address is the same in both processes, since the postmaster
								 * has loaded our library */
	bool		hides_secrets;	/* the caller's client is no superuser */
	PGAlignedBlock queue;		/* a shm_mq for the worker's messages */
	char		argument[FLEXIBLE_ARRAY_MEMBER];
} Request;

/* What the caller knows about one worker. */
struct RaftCallWorker
{
	RaftAnswer *answer;
	int			encoding;		/* encoding of the worker's database */
	ErrorData	error;			/* valid if answer->error is set */
	dsm_segment *segment;
	shm_mq_handle *queue;
	BackgroundWorkerHandle *handle;
};

List *
raft_all_other_node_databases(void)
{
	List	   *databases = NIL;

	foreach_tuple(tuple, raft_catalog_all(DatabaseRelationId, NULL))
	{
		Oid			database = RAFT_FORM(pg_database, tuple)->oid;

		if (database != MyDatabaseId && raft_database_is_member(database) && !raft_database_awaits_drop(database) &&
			!raft_database_is_pending(raft_database_label(database).state))
			databases = lappend_oid(databases, database);
	}
	return databases;
}

List *
raft_other_node_databases(void)
{
	return raft_roles_database() == MyDatabaseId ? raft_all_other_node_databases() : NIL;
}

bool
raft_may_see_database(Oid database, Oid privileged)
{
	Oid			role = GetOuterUserId();

	if (database == MyDatabaseId)
		return true;
	if (InSecurityRestrictedOperation())
		return false;			/* see raft_check_may_ask() */
	return superuser_arg(role) ||
		((has_privs_of_role(role, privileged) || raft_is_member_role(role)) &&
		 SearchSysCacheExists1(DATABASEOID, ObjectIdGetDatum(database)) &&
		 raft_database_aclcheck(database, role, ACL_CONNECT) == ACLCHECK_OK);
}

char *
raft_text_from_encoding(const char *text, int encoding)
{
	char	   *copy = pstrdup(text);

	for (char *c = copy; *c != '\0' && encoding != GetDatabaseEncoding(); c++)
		*c = IS_HIGHBIT_SET(*c) ? '?' : *c;
	return copy;
}

/* --- the worker --- */

/* Runs the task in a transaction, and sends its rows or its error.  "arg" is the Request. */
static void
run_task(void *arg)
{
	Request    *request = arg;
	RaftAnswer *answer = palloc0(sizeof(RaftAnswer));
	StringInfo	message = makeStringInfo();

	SetConfigOption("search_path", "pg_catalog, pg_temp", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("jit", "off", PGC_SUSET, PGC_S_OVERRIDE);

	/* The caller reports our notices, warnings and errors, so we need not log them. */
	SetConfigOption("client_min_messages", "notice", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("log_min_messages", "log", PGC_SUSET, PGC_S_OVERRIDE);

	PG_TRY();
	{
		SetCurrentStatementStartTimestamp();
		StartTransactionCommand();
		PushActiveSnapshot(GetTransactionSnapshot());
		request->task(answer, request->argument);
	}
	PG_CATCH();
	{
		/* This is what PostgreSQL's handler does, but the postmaster would log its exit code 1. */
		raft_worker_end_if_asked();
		HOLD_INTERRUPTS();
		EmitErrorReport();
		proc_exit(0);
	}
	PG_END_TRY();

	pq_beginmessage_reuse(message, MESSAGE_ROWS);
	pq_sendint32(message, answer->n_rows);
	pq_sendint32(message, answer->n_columns);
	for (int i = 0; i < answer->n_rows * answer->n_columns; i++)
	{
		pq_sendbyte(message, answer->values[i] != NULL);
		if (answer->values[i] != NULL)
			pq_sendbytes(message, answer->values[i], (int) strlen(answer->values[i]) + 1);
	}
	if (IsTransactionState())
	{
		PopActiveSnapshot();
		CommitTransactionCommand();
	}
	pq_endmessage_reuse(message);
}

/* Entry point of the worker.  "arg" is the OID of its database; bgw_extra holds a dsm_handle. */
void
raft_call_main(Datum arg)
{
	dsm_handle	handle;
	dsm_segment *segment;
	Request    *request;

	memcpy(&handle, MyBgworkerEntry->bgw_extra, sizeof(handle));
	if ((segment = dsm_attach(handle)) == NULL)
		return;					/* the caller has given up */
	request = dsm_segment_address(segment);
	if (request->hides_secrets)
		raft_hide_secrets();
	shm_mq_set_sender((shm_mq *) &request->queue, MyProc);
	pq_redirect_to_shm_mq(segment, shm_mq_attach((shm_mq *) &request->queue, segment, NULL));
	raft_worker_run(DatumGetObjectId(arg), 0, run_task, request);
}

/* --- the caller --- */

/* on_dsm_detach() callback that ends a worker whose answer we no longer wait for. */
static void
terminate_worker(dsm_segment *segment, Datum handle)
{
	TerminateBackgroundWorker((BackgroundWorkerHandle *) DatumGetPointer(handle));
	pfree(DatumGetPointer(handle));
}

/* Is like terminate_worker(), but also waits until the worker has exited. */
static void
end_worker(dsm_segment *segment, Datum handle)
{
	HOLD_INTERRUPTS();
	TerminateBackgroundWorker((BackgroundWorkerHandle *) DatumGetPointer(handle));
	(void) WaitForBackgroundWorkerShutdown((BackgroundWorkerHandle *) DatumGetPointer(handle));
	RESUME_INTERRUPTS();
	pfree(DatumGetPointer(handle));
}

/* Starts a worker, or returns NULL if no slot is free.  "on_detach" must free its handle. */
static RaftCallWorker *
launch_worker(Oid database, int encoding, RaftDatabaseTask task, const void *argument, Size size,
			  on_dsm_detach_callback on_detach, RaftAnswer *answer)
{
	RaftCallWorker *worker = palloc(sizeof(RaftCallWorker));
	dsm_segment *segment = dsm_create(offsetof(Request, argument) + size, 0);
	dsm_handle	extra = dsm_segment_handle(segment);
	Request    *request = dsm_segment_address(segment);
	shm_mq	   *queue = shm_mq_create(&request->queue, sizeof(request->queue));

	request->task = task;
	request->hides_secrets = IsTransactionState() && !raft_shows_secrets();
	memcpy(request->argument, argument, size);
	shm_mq_set_receiver(queue, MyProc);
	*worker = (RaftCallWorker) {answer, encoding,.segment = segment};
	worker->handle = raft_worker_launch("raft_pg call", "raft_call_main", answer->name, database,
										true, &extra, sizeof(extra));
	if (worker->handle == NULL)
	{
		dsm_detach(segment);
		return NULL;
	}

	/* dsm_detach() runs callbacks in reverse order, so the worker cannot wait for the queue. */
	on_dsm_detach(segment, on_detach, PointerGetDatum(worker->handle));
	worker->queue = shm_mq_attach(queue, segment, worker->handle);
	return worker;
}

RaftCallWorker *
raft_call_worker_launch(Oid database, int encoding, RaftDatabaseTask task, const char *argument,
						RaftAnswer *answer)
{
	return launch_worker(database, encoding, task, argument, strlen(argument) + 1,
						 terminate_worker, answer);
}

/* Stores the rows of a MESSAGE_ROWS in the worker's answer, in a form that is valid here. */
static void
take_rows(RaftCallWorker *worker, StringInfo message)
{
	RaftAnswer *answer = worker->answer;

	answer->n_rows = (int) pq_getmsgint(message, 4);
	answer->n_columns = (int) pq_getmsgint(message, 4);
	answer->values = palloc0(sizeof(char *) * answer->n_rows * answer->n_columns);
	for (int i = 0; i < answer->n_rows * answer->n_columns; i++)
	{
		const char *value = pq_getmsgbyte(message) ? pq_getmsgrawstring(message) : NULL;

		/* The name of a database has no particular encoding. */
		if (value != NULL)
			answer->values[i] = strcmp(value, answer->name) == 0 ? pstrdup(value) :
				raft_text_from_encoding(value, worker->encoding);
	}
}

/* Stores the error with which a call has failed. */
static void
take_error(RaftCallWorker *worker, ErrorData error)
{
	worker->error = error;
	worker->error.elevel = ERROR;	/* a FATAL error ends only the worker */
	worker->answer->error = error.message;
	worker->answer->sqlstate = pstrdup(unpack_sql_state(error.sqlerrcode));
}

/*
 * Reads the messages that a worker has sent so far, and reports its notices and warnings.  Returns
 * true once we have its rows or an error.
 */
static bool
receive_messages(RaftCallWorker *worker)
{
	shm_mq_result result;
	Size		size;
	void	   *data;

	while ((result = shm_mq_receive(worker->queue, &size, &data, true)) == SHM_MQ_SUCCESS)
	{
		StringInfoData message = {.data = data,.len = (int) size};
		int			type = pq_getmsgbyte(&message);
		ErrorData	report;

		if (type == MESSAGE_ROWS)
		{
			take_rows(worker, &message);
			return true;
		}
		if (type != 'E' && type != 'N')
			continue;			/* neither ErrorResponse nor NoticeResponse */
		for (int i = 0; i < message.len && worker->encoding != GetDatabaseEncoding(); i++)
			message.data[i] = IS_HIGHBIT_SET(message.data[i]) ? '?' : message.data[i];
		pq_parse_errornotice(&message, &report);
		if (report.elevel >= ERROR)
		{
			take_error(worker, report);
			return true;
		}

		/* The name goes into the message itself, since psql would not show a context here. */
		report.message = psprintf("database \"%s\": %s", worker->answer->name, report.message);
		ThrowErrorData(&report);
	}
	if (result == SHM_MQ_DETACHED)
		take_error(worker, (ErrorData) {.sqlerrcode = ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
				   .message = "background worker has ended unexpectedly"});
	return result == SHM_MQ_DETACHED;
}

bool
raft_call_worker_finish(RaftCallWorker *worker, RaftTime deadline)
{
	bool		is_late = raft_remaining_ms(deadline) == 0;

	if (receive_messages(worker))
	{
		/* The worker exits by itself; a request to terminate it would only wake the postmaster. */
		cancel_on_dsm_detach(worker->segment, terminate_worker, PointerGetDatum(worker->handle));
		pfree(worker->handle);
	}
	else if (is_late)
		worker->answer->error = "it has not answered in time, perhaps because of a lock";
	else
		return false;
	dsm_detach(worker->segment);
	return true;
}

/* Waits until a worker may have sent a message, or until the deadline. */
static void
await_message(RaftTime deadline)
{
	raft_wait_latch(raft_remaining_ms(deadline), raft_wait_event("RaftAskMembers"));
	CHECK_FOR_INTERRUPTS();
}

ErrorData *
raft_run_in_database(Form_pg_database database, RaftDatabaseTask task, void *argument, Size size)
{
	RaftAnswer	answer = {.name = NameStr(database->datname)};
	RaftCallWorker *worker = launch_worker(database->oid, database->encoding, task, argument, size,
										   end_worker, &answer);

	if (worker == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("no background worker slot is free"),
				 errhint("You might need to increase \"max_worker_processes\".")));
	while (!receive_messages(worker))
		await_message(0);
	memcpy(argument, ((Request *) dsm_segment_address(worker->segment))->argument, size);
	dsm_detach(worker->segment);
	return answer.error != NULL ? &worker->error : NULL;
}

/* Waits until at least one of these workers has answered or timed out, and returns the others. */
static List *
await_workers(List *running, RaftTime deadline)
{
	for (int n = list_length(running);; await_message(deadline))
	{
		ListCell   *cell;

		foreach(cell, running)
		{
			if (raft_call_worker_finish(lfirst(cell), deadline))
				running = foreach_delete_current(running, cell);
		}
		if (list_length(running) < n)
			return running;
	}
}

/* Returns why a worker could not start in a database at once, or NULL if it can. */
static char *
find_obstacle(Oid database)
{
	LOCKTAG		tag;

	if (RecoveryInProgress())
		return "its server is in recovery";
	SET_LOCKTAG_OBJECT(tag, InvalidOid, DatabaseRelationId, database, 0);
	if (!raft_lock_within(&tag, RowExclusiveLock, 0))
		return "it is being copied, dropped or renamed";
	(void) LockRelease(&tag, RowExclusiveLock, false);
	return NULL;
}

RaftAnswer *
raft_ask_databases(const List *databases, RaftDatabaseTask task, const char *argument, int max_workers,
				   RaftTime deadline)
{
	RaftAnswer *answers = palloc0(sizeof(RaftAnswer) * list_length(databases));
	List	   *running = NIL;

	for (int i = 0; i < list_length(databases); i++)
	{
		HeapTuple	row = SearchSysCacheCopy1(DATABASEOID, ObjectIdGetDatum(list_nth_oid(databases, i)));
		RaftCallWorker *worker = NULL;
		Form_pg_database database;

		if (row == NULL)
			continue;			/* it has just been dropped, and has no rows */
		database = RAFT_FORM(pg_database, row);
		answers[i].name = NameStr(database->datname);
		if ((answers[i].error = find_obstacle(database->oid)) != NULL)
			continue;
		while ((list_length(running) >= max_workers ||
				(worker = raft_call_worker_launch(database->oid, database->encoding, task,
												  argument, &answers[i])) == NULL) &&
			   running != NIL)
			running = await_workers(running, deadline);
		if (worker != NULL)
			running = lappend(running, worker);
		else
			answers[i].error = "no background worker slot is free";
	}
	while (running != NIL)
		running = await_workers(running, deadline);
	return answers;
}
