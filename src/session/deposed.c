/*-------------------------------------------------------------------------
 *
 * deposed.c
 *	  Ends the sessions of a node that has lost its leadership.
 *
 * A connection pool keeps its connections to the former leader, where it can no longer write, until
 * they are closed.  With raft_pg.deposed_session_timeout the launcher does so, and the pool
 * connects to the new leader.  Sessions that began later, and knew what they connected to, remain;
 * so do those of superusers and of other members.
 *
 *-------------------------------------------------------------------------
 */
#include "session/deposed.h"

#include <signal.h>

#include "access/xact.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "utils/backend_status.h"
#include "utils/memutils.h"

/* The start only tells processes with the same id apart: the wall clock cannot order them. */
typedef struct Session
{
	int			pid;
	TimestampTz start;
} Session;

/* What the launcher knows about the leadership of a group's node. */
typedef struct Deposition
{
	Oid			database;
	bool		leads;			/* at the last check */
	RaftTime	since;			/* end of the leadership; 0 = its sessions have been ended */
	List	   *sessions;		/* Session: those that existed then */
} Deposition;

static Deposition *depositions = NULL;	/* one per group slot */

static void
note_sessions(Deposition *deposition)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

	list_free_deep(deposition->sessions);
	deposition->sessions = NIL;
	for (int i = 1; i <= pgstat_fetch_stat_numbackends(); i++)
	{
		const PgBackendStatus *status = raft_backend_status(i);
		Session    *session;

		if (status->st_backendType != B_BACKEND || status->st_databaseid != deposition->database)
			continue;
		session = palloc(sizeof(Session));
		*session = (Session) {status->st_procpid, status->st_proc_start_timestamp};
		deposition->sessions = lappend(deposition->sessions, session);
	}
	pgstat_clear_backend_activity_snapshot();
	MemoryContextSwitchTo(context);
}

static bool
is_concerned(const PgBackendStatus *status, const Deposition *deposition)
{
	ListCell   *cell;

	foreach(cell, deposition->sessions)
	{
		const Session *session = lfirst(cell);

		if (session->pid == status->st_procpid && session->start == status->st_proc_start_timestamp)
			return !superuser_arg(status->st_userid) && !has_rolreplication(status->st_userid);
	}
	return false;
}

static void
end_sessions(const Deposition *deposition)
{
	MemoryContext context = CurrentMemoryContext;
	int			n_ended = 0;

	StartTransactionCommand();
	pgstat_clear_backend_activity_snapshot();
	for (int i = 1; i <= pgstat_fetch_stat_numbackends(); i++)
	{
		const PgBackendStatus *session = raft_backend_status(i);

		if (is_concerned(session, deposition) && kill(session->st_procpid, SIGTERM) == 0)
			n_ended++;
	}
	pgstat_clear_backend_activity_snapshot();
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);

	if (n_ended > 0)
		ereport(LOG,
				(errmsg("ending %d sessions of database %u, whose node no longer leads its Raft group",
						n_ended, deposition->database)));
}

RaftTime
raft_end_deposed_sessions(RaftGroup *group, int n)
{
	bool		leads = raft_group_role(group) == RAFT_LEADER;
	Deposition *deposition;
	RaftTime	deadline;

	if (depositions == NULL)
		depositions =
			MemoryContextAllocZero(TopMemoryContext, sizeof(Deposition) * raft_max_groups);
	deposition = &depositions[n];
	if (deposition->database != group->database)
		*deposition = (Deposition) {.database = group->database,.sessions = deposition->sessions};

	if (leads)
		deposition->since = 0;
	else if (deposition->leads)
	{
		deposition->since = raft_now();
		note_sessions(deposition);
	}
	deposition->leads = leads;
	if (deposition->since == 0 || raft_deposed_session_timeout_ms < 0)
		return 0;

	deadline = deposition->since + (RaftTime) raft_deposed_session_timeout_ms * 1000;
	if (raft_now() < deadline)
		return deadline;
	deposition->since = 0;
	end_sessions(deposition);
	return 0;
}
