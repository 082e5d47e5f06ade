/*-------------------------------------------------------------------------
 *
 * ask_databases.c
 *	  Gets rows from other databases of this server, for the functions that report on all of them.
 *
 * A process can read only one database, so we start a background worker, an "inspector", in each of the
 * others.  That costs a fraction of a connection, needs no password, and also works in a database that
 * admits no clients.  The inspector sends its rows or its error as one message through a shm_mq.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_database.h"
#include "libpq/pqformat.h"
#include "mb/pg_wchar.h"
#include "membership/ask_databases.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "server/group/workers.h"
#include "server/instance/database_label.h"
#include "server/instance/launcher.h"
#include "server/instance/node_label.h"
#include "storage/shm_mq.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "utils/acl.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* The dynamic shared memory between the session and one inspector. */
typedef struct Request
{
	RaftDatabaseTask task;		/* the function to run; its address is the same in both processes,
								 * since the postmaster has loaded our library */
	char		argument[256];
	PGAlignedBlock queue;		/* a shm_mq for the answer */
} Request;

/* What the session knows about one inspector. */
struct RaftInspector
{
	RaftAnswer *answer;
	int			encoding;		/* encoding of the inspector's database */
	dsm_segment *segment;
	shm_mq_handle *queue;
	BackgroundWorkerHandle *worker;
};

List *
raft_other_node_databases(void)
{
	List	   *databases = NIL;

	foreach_tuple(tuple, raft_roles_database() == MyDatabaseId ? raft_catalog_all(DatabaseRelationId, NULL) : NIL)
	{
		Oid			database = RAFT_FORM(pg_database, tuple)->oid;

		if (database != MyDatabaseId && raft_database_is_member(database) && !raft_database_awaits_drop(database) &&
			!raft_database_is_pending(raft_database_label(database).state))
			databases = lappend_oid(databases, database);
	}
	return databases;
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
		((has_rolreplication(role) || has_privs_of_role(role, privileged)) &&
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

/* --- the inspector --- */

/* Appends a string, which may be NULL, to a message. */
static void
send_string(StringInfo message, const char *string)
{
	pq_sendbyte(message, string != NULL);
	if (string != NULL)
		appendBinaryStringInfo(message, string, (int) strlen(string) + 1);
}

/* Runs the task in a transaction, and sends its answer.  "arg" points to the dsm_handle of the Request. */
static void
inspector_body(void *arg)
{
	dsm_segment *segment = dsm_attach(*(dsm_handle *) arg);
	RaftAnswer *answer = palloc0(sizeof(RaftAnswer));
	StringInfo	message = makeStringInfo();
	Request    *request;
	shm_mq_handle *queue;

	if (segment == NULL)
		return;					/* the session has given up */
	request = dsm_segment_address(segment);
	shm_mq_set_sender((shm_mq *) &request->queue, MyProc);
	queue = shm_mq_attach((shm_mq *) &request->queue, segment, NULL);
	SetConfigOption("search_path", "pg_catalog, pg_temp", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("jit", "off", PGC_SUSET, PGC_S_OVERRIDE);

	PG_TRY();
	{
		SetCurrentStatementStartTimestamp();
		StartTransactionCommand();
		PushActiveSnapshot(GetTransactionSnapshot());
		request->task(answer, request->argument);
	}
	PG_CATCH();
	{
		raft_worker_end_if_asked();
		MemoryContextSwitchTo(TopMemoryContext);
		*answer = (RaftAnswer) {.error = CopyErrorData()->message};
		FlushErrorState();
		AbortCurrentTransaction();
	}
	PG_END_TRY();

	send_string(message, answer->error);
	pq_sendint32(message, answer->n_rows);
	pq_sendint32(message, answer->n_columns);
	for (int i = 0; i < answer->n_rows * answer->n_columns; i++)
		send_string(message, answer->values[i]);
	if (IsTransactionState())
	{
		PopActiveSnapshot();
		CommitTransactionCommand();
	}
	(void) shm_mq_send(queue, message->len, message->data, false, true);
}

/* Entry point of an inspector.  "arg" is the OID of its database, and bgw_extra holds a dsm_handle. */
void
raft_inspector_main(Datum arg)
{
	dsm_handle	handle;

	memcpy(&handle, MyBgworkerEntry->bgw_extra, sizeof(handle));
	raft_worker_run(DatumGetObjectId(arg), 0, inspector_body, &handle);
}

/* --- the session --- */

/* on_dsm_detach() callback that ends an inspector whose answer we no longer wait for. */
static void
terminate_inspector(dsm_segment *segment, Datum worker)
{
	TerminateBackgroundWorker((BackgroundWorkerHandle *) DatumGetPointer(worker));
	pfree(DatumGetPointer(worker));
}

RaftInspector *
raft_inspector_launch(Oid database, int encoding, RaftDatabaseTask task, const char *argument, RaftAnswer *answer)
{
	RaftInspector *inspector = palloc(sizeof(RaftInspector));
	dsm_segment *segment = dsm_create(sizeof(Request), 0);
	Request    *request = dsm_segment_address(segment);
	shm_mq	   *queue = shm_mq_create(&request->queue, sizeof(request->queue));
	BackgroundWorkerHandle *worker;

	request->task = task;
	strlcpy(request->argument, argument, sizeof(request->argument));
	shm_mq_set_receiver(queue, MyProc);
	worker = raft_worker_launch("raft_pg inspector", "raft_inspector_main", answer->name,
								database, true, &(dsm_handle) {dsm_segment_handle(segment)},
								sizeof(dsm_handle));
	if (worker == NULL)
	{
		dsm_detach(segment);
		return NULL;
	}
	on_dsm_detach(segment, terminate_inspector, PointerGetDatum(worker));
	*inspector = (RaftInspector) {answer, encoding, segment, shm_mq_attach(queue, segment, worker), worker};
	return inspector;
}

/*
 * Reads a string that an inspector has written with send_string(), and makes it valid in our encoding.  A string
 * that equals the database's name is left unchanged, since such a name has no particular encoding.
 */
static char *
receive_string(StringInfo message, const RaftInspector *inspector)
{
	const char *string = pq_getmsgbyte(message) ? pq_getmsgrawstring(message) : NULL;

	if (string == NULL)
		return NULL;
	return strcmp(string, inspector->answer->name) == 0 ? pstrdup(string) :
		raft_text_from_encoding(string, inspector->encoding);
}

/* Stores an inspector's answer and returns true, or returns false if the answer has not arrived yet. */
static bool
receive_answer(RaftInspector *inspector)
{
	RaftAnswer *answer = inspector->answer;
	StringInfoData message = {0};
	Size		size;
	void	   *data;
	shm_mq_result result = shm_mq_receive(inspector->queue, &size, &data, true);

	if (result == SHM_MQ_WOULD_BLOCK)
		return false;
	if (result == SHM_MQ_DETACHED)
	{
		answer->error = "its background worker has ended unexpectedly";
		return true;
	}
	message.data = data;
	message.len = (int) size;
	answer->error = receive_string(&message, inspector);
	answer->n_rows = (int) pq_getmsgint(&message, 4);
	answer->n_columns = (int) pq_getmsgint(&message, 4);
	answer->values = palloc(sizeof(char *) * answer->n_rows * answer->n_columns);
	for (int i = 0; i < answer->n_rows * answer->n_columns; i++)
		answer->values[i] = receive_string(&message, inspector);

	/* The inspector exits by itself, and a request to terminate it would only wake the postmaster. */
	cancel_on_dsm_detach(inspector->segment, terminate_inspector, PointerGetDatum(inspector->worker));
	pfree(inspector->worker);
	return true;
}

bool
raft_inspector_finish(RaftInspector *inspector, RaftTime deadline)
{
	bool		is_late = raft_remaining_ms(deadline) == 0;

	if (!receive_answer(inspector))
	{
		if (!is_late)
			return false;
		inspector->answer->error = "it has not answered in time, perhaps because of a lock";
	}
	dsm_detach(inspector->segment);
	return true;
}

/* Waits until at least one of the running inspectors has answered or timed out, and returns the others. */
static List *
await_inspectors(List *running, RaftTime deadline)
{
	for (int n = list_length(running);;)
	{
		ListCell   *cell;

		foreach(cell, running)
		{
			if (raft_inspector_finish(lfirst(cell), deadline))
				running = foreach_delete_current(running, cell);
		}
		if (list_length(running) < n)
			return running;
		raft_wait_latch(raft_remaining_ms(deadline), raft_wait_event("RaftAskMembers"));
		CHECK_FOR_INTERRUPTS();
	}
}

/* Returns why an inspector could not start in a database at once, or NULL if it can. */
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
		RaftInspector *inspector = NULL;

		if (row == NULL)
			continue;			/* it has just been dropped, and has no rows */
		answers[i].name = NameStr(RAFT_FORM(pg_database, row)->datname);
		if ((answers[i].error = find_obstacle(list_nth_oid(databases, i))) != NULL)
			continue;
		while ((list_length(running) >= max_workers ||
				(inspector = raft_inspector_launch(list_nth_oid(databases, i), RAFT_FORM(pg_database, row)->encoding,
												   task, argument, &answers[i])) == NULL) &&
			   running != NIL)
			running = await_inspectors(running, deadline);
		if (inspector != NULL)
			running = lappend(running, inspector);
		else
			answers[i].error = "no background worker slot is free";
	}
	while (running != NIL)
		running = await_inspectors(running, deadline);
	return answers;
}
