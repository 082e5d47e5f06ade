/*-------------------------------------------------------------------------
 *
 * refresh.c
 *	  Keeps the results of raft_cluster and raft_check(), and refreshes them while somebody asks.
 *
 * Both need a database and connections to the other servers, so they can take seconds.  The HTTP
 * worker therefore leaves them to a call worker (server/net/ask_databases.c), which runs a task of
 * documents.c in the main database.  At most one runs for each source, however many clients ask,
 * and none runs if nobody does.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xlog.h"
#include "http/internal.h"
#include "mb/pg_wchar.h"
#include "server/group/shared.h"
#include "server/net/ask_databases.h"

/* One run of a call worker. */
typedef struct Refresh
{
	MemoryContext context;		/* has this struct, and all that it points to */
	RaftTime	started;
	RaftTime	deadline;
	RaftCallWorker *worker;		/* NULL if none could be launched */
	RaftAnswer	answer;
} Refresh;

typedef struct Source
{
	const char *name;
	RaftDatabaseTask task;
	int			lifetime_ms;	/* how long a result counts as fresh after it has arrived */
	int			timeouts;		/* how many times raft_pg.connect_timeout the task may take */

	bool		is_wanted;
	bool		is_outdated;	/* a server's state has changed since the last refresh began, which
								 * may still be running */
	Refresh    *running;		/* may be NULL */
	Refresh    *finished;		/* NULL before the first has ended */
	RaftTime	expires;		/* when that one ceases to be fresh */
	RaftLogThrottle failures;
} Source;

static Source sources[] = {
	[SOURCE_CLUSTER] = {.name = "raft_cluster",.task = raft_http_describe_cluster,.lifetime_ms = 500,.timeouts = 3},
	[SOURCE_CHECK] = {.name = "raft_check()",.task = raft_http_describe_findings,.lifetime_ms = 10000,.timeouts = 30}
};

bool
raft_http_want(RaftHttpSource source)
{
	bool		is_fresh = raft_now() < sources[source].expires && !sources[source].is_outdated;

	sources[source].is_wanted |= !is_fresh && sources[source].running == NULL;
	return is_fresh;
}

const char *
raft_http_part(RaftHttpSource source, RaftDocumentPart part)
{
	const Refresh *finished = sources[source].finished;

	return finished != NULL ? raft_answer_value(&finished->answer, 0, part) : NULL;
}

double
raft_http_age(RaftHttpSource source)
{
	const Refresh *finished = sources[source].finished;

	return finished != NULL ? (raft_now() - finished->started) / 1e6 : -1;
}

/* Returns the main database or, on a server that has no node yet, the one that is to get the first. */
static Oid
choose_database(void)
{
	RaftGroup  *main_group = raft_shared->main_group;

	if (OidIsValid(raft_shared->roles_database))
		return raft_shared->roles_database;
	return main_group != NULL ? main_group->database : raft_shared->empty_database;
}

/*
 * Launches the call worker of a refresh, or sets its error.  dsm_create() fails if /dev/shm is
 * full, which must not interrupt the health checks.  We claim our own encoding for the answer, so
 * that its bytes are kept.
 */
static void
launch_worker(const Source *source, Refresh *refresh)
{
	Oid			database = choose_database();

	if (RecoveryInProgress() || !OidIsValid(database))
	{
		refresh->answer.error = "the server has no Raft node at present";
		return;
	}
	PG_TRY();
	{
		refresh->worker = raft_call_worker_launch(database, GetDatabaseEncoding(), source->task,
												  "", &refresh->answer);
		if (refresh->worker == NULL)
			refresh->answer.error = "no background worker slot is free";
	}
	PG_CATCH();
	{
		LWLockReleaseAll();
		MemoryContextSwitchTo(refresh->context);
		refresh->answer.error = CopyErrorData()->message;
		FlushErrorState();
	}
	PG_END_TRY();
}

/* Begins a refresh.  One that cannot be launched is over at once. */
static void
start_refresh(Source *source)
{
	MemoryContext context = raft_context_enter("raft_pg HTTP refresh");
	Refresh    *refresh = palloc0(sizeof(Refresh));

	refresh->context = context;
	refresh->started = raft_now();
	refresh->answer.name = source->name;
	launch_worker(source, refresh);
	refresh->deadline = refresh->worker == NULL ? refresh->started :
		raft_deadline_in((long) source->timeouts * Max(raft_connect_timeout_ms, MIN_PEER_TIMEOUT_MS));
	source->running = refresh;
	source->expires = 0;
	source->is_wanted = source->is_outdated = false;
	MemoryContextSwitchTo(TopMemoryContext);
}

RaftTime
raft_http_start_refreshes(void)
{
	RaftTime	first = 0;

	for (Source *source = sources; source < sources + lengthof(sources); source++)
	{
		if (source->is_wanted)
			start_refresh(source);
		if (source->running != NULL && (first == 0 || source->running->deadline < first))
			first = source->running->deadline;
	}
	return first;
}

/* Makes the running refresh of a source the finished one.  A failure replaces the last result, too. */
static void
take_result(Source *source)
{
	const RaftAnswer *answer = &source->running->answer;
	const char *old_states = raft_http_part(source - sources, PART_STATES);
	const char *new_states = raft_answer_value(answer, 0, PART_STATES);

	if (answer->error == NULL)
		(void) raft_log_throttle_end(&source->failures);
	else if (raft_log_throttle_due(&source->failures, answer->error))
		ereport(LOG, (errmsg("could not read %s for an HTTP client: %s", source->name, answer->error)));

	/* The status page must not show a dead server beside the findings from before its death. */
	if (old_states != NULL && new_states != NULL && strcmp(old_states, new_states) != 0)
		sources[SOURCE_CHECK].is_outdated = true;

	if (source->finished != NULL)
		MemoryContextDelete(source->finished->context);
	source->finished = source->running;
	source->running = NULL;
	source->expires = raft_deadline_in(answer->error == NULL ? source->lifetime_ms : sources[SOURCE_CLUSTER].lifetime_ms);
}

bool
raft_http_finish_refreshes(void)
{
	for (Source *source = sources; source < sources + lengthof(sources); source++)
	{
		Refresh    *refresh = source->running;
		bool		is_over;

		if (refresh == NULL)
			continue;
		MemoryContextSwitchTo(refresh->context);
		is_over = refresh->worker == NULL ||
			raft_call_worker_finish(refresh->worker, refresh->deadline);
		MemoryContextSwitchTo(TopMemoryContext);
		if (is_over)
			take_result(source);
	}
	return sources[SOURCE_CLUSTER].running == NULL;
}
