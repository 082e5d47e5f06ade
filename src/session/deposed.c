/*-------------------------------------------------------------------------
 *
 * deposed.c
 *	  Closes the sessions of a node that has lost its leadership.
 *
 * A server that restarts closes its connections, and clients depend on that: a pool reconnects, a
 * listener listens again, and the holder of an advisory lock learns that it has lost the lock.  So
 * when a leadership ends, for whatever reason, we terminate the sessions that took this node for
 * the leader: those that were told at their login that they can write, that have written or
 * listened, or that have an advisory lock.  Sessions with raft_pg.keep_session stay open.
 *
 * Each client's session has an entry in shared memory with the term in which it has seen this node
 * lead.  The launcher compares the entries with the present, and sends SIGTERM.  Another node may
 * lead before it gets to that, for example after a pause of the whole server, so each session also
 * makes the comparison itself before each statement.
 *
 * A session that is committing is closed only after it has sent ReadyForQuery.  SIGTERM would be
 * safe (see replication/commit/commit.c), but its error could follow a successful COMMIT in the
 * same response, and drivers then report only the error.
 *
 * For a drain (server/group/drain.c), a transaction lasts from its first statement to the next
 * ReadyForQuery outside a transaction block.  So its client has the result, and a procedure or a
 * query string with several transactions is not interrupted between them.
 *
 *-------------------------------------------------------------------------
 */
#include "session/deposed.h"

#include <signal.h>

#include "miscadmin.h"
#include "server/group/control.h"
#include "server/group/workers.h"
#include "session/statement.h"
#include "storage/ipc.h"
#include "storage/lock.h"
#include "storage/shmem.h"
#include "util/pg_private.h"
#include "utils/memutils.h"

/* For how many election timeouts the launcher waits for a protected result. */
#define RESULT_TIMEOUTS		10

typedef struct SessionState
{
	int			pid;			/* 0 = the entry is unused, or SIGTERM has been sent */
	Oid			database;
	RaftTerm	term;			/* in which this node led when last compared; 0 = it did not */
	bool		uses_leader;	/* the client takes this node for the leader */
	bool		is_kept;		/* raft_pg.keep_session */
	bool		is_protected;	/* a result is on its way; until ReadyForQuery */
	RaftTime	deadline;		/* of the launcher's wait for that result; 0 = it is not waiting */
} SessionState;

typedef struct Session
{
	slock_t		mutex;
	SessionState state;
} Session;

static Session *sessions = NULL;	/* one per backend */
static Session *me = NULL;

/* Has this session executed LISTEN, on another channel than raft_leader? */
static bool has_listened = false;

#define SET_STATE(session, field, value) \
	do { \
		SpinLockAcquire(&(session)->mutex); \
		(session)->state.field = (value); \
		SpinLockRelease(&(session)->mutex); \
	} while (0)

void
raft_clients_shmem_request(void)
{
	RequestAddinShmemSpace(mul_size(MaxBackends, sizeof(Session)));
}

void
raft_clients_shmem_startup(void)
{
	bool		found;

	sessions = ShmemInitStruct("raft_pg_clients", mul_size(MaxBackends, sizeof(Session)), &found);
	for (int i = 0; i < MaxBackends && !found; i++)
	{
		SpinLockInit(&sessions[i].mutex);
		sessions[i].state = (SessionState) {0};
	}
}

/* --- which sessions must end --- */

/* Returns a consistent copy of an entry. */
static SessionState
read_state(Session *session)
{
	SessionState state;

	SpinLockAcquire(&session->mutex);
	state = session->state;
	SpinLockRelease(&session->mutex);
	return state;
}

RaftTerm
raft_leading_term(Oid database)
{
	RaftGroup  *group = raft_group_find_unlocked(database);
	RaftLeadership leadership = {0};

	if (group != NULL)
		raft_group_get_leadership(group, &leadership);
	return leadership.is_leader ? raft_group_term(group) : 0;
}

/* Does the process hold or await an advisory lock?  *locks caches the copy of the lock table. */
static bool
has_advisory_lock(int pid, LockData **locks)
{
	if (*locks == NULL)
		*locks = GetLockStatusData();
	for (int i = 0; i < (*locks)->nelements; i++)
	{
		const LockInstanceData *lock = &(*locks)->locks[i];

		if (lock->pid == pid && lock->locktag.locktag_type == LOCKTAG_ADVISORY)
			return true;
	}
	return false;
}

/*
 * Returns true if the session depends on a leadership that is over.  Otherwise brings its entry up
 * to date.  "seen" is a copy of the entry; the session and the launcher may both be doing this.
 */
static bool
must_end(Session *session, const SessionState *seen, LockData **locks)
{
	RaftTerm	term = raft_leading_term(seen->database);

	if (term == seen->term)
		return false;
	if (seen->term != 0 && !seen->is_kept &&
		(seen->uses_leader || has_advisory_lock(seen->pid, locks)))
		return true;

	SpinLockAcquire(&session->mutex);
	if (session->state.pid == seen->pid && session->state.term == seen->term)
	{
		session->state.term = term;
		session->state.deadline = 0;
		if (seen->term != 0)
			session->state.uses_leader = false;
	}
	SpinLockRelease(&session->mutex);
	return false;
}

/* --- in the session --- */

/* Frees the entry when the process exits. */
static void
release_entry(int code, Datum arg)
{
	raft_drain_leave();
	SET_STATE(me, pid, 0);
	me = NULL;
}

void
raft_client_begin(Oid database, bool is_writable)
{
	SessionState state = {.pid = MyProcPid,.database = database,
	.term = raft_leading_term(database),.uses_leader = is_writable,.is_kept = raft_keep_session};

	Assert(me == NULL && raft_my_backend_slot() < MaxBackends);
	me = &sessions[raft_my_backend_slot()];
	on_shmem_exit(release_entry, (Datum) 0);
	SpinLockAcquire(&me->mutex);
	me->state = state;
	SpinLockRelease(&me->mutex);

	/* after an error between authentication and ReadyForQuery, libpq tries no other host */
	raft_client_protect_result();
}

void
raft_client_set_kept(bool is_kept)
{
	if (me != NULL)
		SET_STATE(me, is_kept, is_kept);
}

void
raft_client_use_leader(bool listens)
{
	has_listened |= listens;
	if (me != NULL)
		SET_STATE(me, uses_leader, true);
}

/* Lets the launcher terminate this session again, and wakes it if it has been waiting for that. */
static void
end_protection(void)
{
	if (me == NULL)
		return;
	SET_STATE(me, is_protected, false);
	if (read_state(me).deadline != 0)
		raft_launcher_wake();
}

/*
 * Called when ReadyForQuery has been sent.  If a transaction block continues, watches for the next
 * one, because the ROLLBACK of a failed block does not reach raft_client_xact_event().
 */
static void
after_ready_for_query(void)
{
	end_protection();
	if (IsTransactionBlock())
		raft_at_ready_for_query(after_ready_for_query);
	else
		raft_drain_leave();
}

void
raft_client_protect_result(void)
{
	if (me == NULL)
		return;
	SET_STATE(me, is_protected, true);
	raft_at_ready_for_query(after_ready_for_query);
}

void
raft_client_resign(void)
{
	raft_client_protect_result();
	raft_drain_leave();
	if (me != NULL)
		SET_STATE(me, uses_leader, has_listened);
}

/*
 * Protects the result of a commit, except inside a procedure, which may continue for long.  Watches
 * for ReadyForQuery only from the end of a transaction on, since that slows down each message.
 */
void
raft_client_xact_event(XactEvent event)
{
	if (event == XACT_EVENT_PRE_COMMIT && raft_statement_depth() == 0 &&
		TransactionIdIsValid(GetTopTransactionIdIfAny()))
		raft_client_protect_result();
	else if (me != NULL && (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT ||
							event == XACT_EVENT_PREPARE))
		raft_at_ready_for_query(after_ready_for_query);
}

/* Waits for a drain, and ends the session if necessary, instead of executing another statement. */
void
raft_client_before_statement(void)
{
	LockData   *locks = NULL;
	SessionState seen;

	if (me == NULL || raft_statement_depth() > 0)
		return;
	if (!raft_keep_session)
		raft_drain_enter();
	seen = read_state(me);
	if (must_end(me, &seen, &locks))
		ereport(FATAL,
				(errcode(ERRCODE_ADMIN_SHUTDOWN),
				 errmsg("terminating connection because this node no longer leads its Raft group"),
				 errhint("Connect to the new leader, for example with target_session_attrs=read-write.")));
	if (seen.is_protected)
		end_protection();		/* several statements share one ReadyForQuery */
}

/* --- in the launcher --- */

bool
raft_client_may_fail(int pid)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		SessionState seen = read_state(&sessions[i]);

		if (seen.pid == pid)
			return !seen.is_protected;
	}
	return false;
}

/*
 * Terminates the session with this process id, unless its result is protected.  In that case,
 * returns the time at which we will do so all the same; otherwise 0.
 */
static RaftTime
terminate(Session *session, int pid)
{
	SessionState *state = &session->state;
	RaftTime	now = raft_now();
	RaftTime	deadline = now + RESULT_TIMEOUTS * raft_election_timeout();
	bool		is_due;

	SpinLockAcquire(&session->mutex);
	if (state->pid == pid && state->deadline == 0)
		state->deadline = deadline;
	deadline = state->deadline;
	is_due = state->pid == pid && (!state->is_protected || now >= deadline);
	if (is_due)
		state->pid = 0;
	SpinLockRelease(&session->mutex);

	if (is_due && kill(pid, SIGTERM) == 0)
		ereport(LOG,
				(errmsg("terminating process %d, whose node no longer leads its Raft group", pid)));
	return is_due ? 0 : deadline;
}

/*
 * Returns the time at which the leadership expires unless a majority answers; 0 = never.  The node
 * worker wakes the launcher when it steps down, but it may be hanging.
 */
static RaftTime
leadership_expiry(RaftGroup *group)
{
	RaftTime	contact = raft_group_contact(group);

	if (raft_group_role(group) != RAFT_LEADER || contact == PG_UINT64_MAX)
		return 0;
	return Max(contact + raft_election_timeout(), raft_deadline_in(raft_heartbeat_interval_ms));
}

RaftTime
raft_close_deposed_sessions(RaftGroup *group)
{
	MemoryContext context =
		AllocSetContextCreate(CurrentMemoryContext, "raft_pg sessions", ALLOCSET_SMALL_SIZES);
	MemoryContext old_context = MemoryContextSwitchTo(context);
	RaftTime	again = leadership_expiry(group);
	LockData   *locks = NULL;

	for (int i = 0; i < MaxBackends; i++)
	{
		SessionState seen = read_state(&sessions[i]);
		RaftTime	deadline;

		/* a session with a term may belong to a group that has already given up its slot */
		if (seen.pid == 0 || (seen.database != group->database && seen.term == 0) ||
			!must_end(&sessions[i], &seen, &locks))
			continue;
		deadline = terminate(&sessions[i], seen.pid);
		if (deadline != 0 && (again == 0 || deadline < again))
			again = deadline;
	}
	MemoryContextSwitchTo(old_context);
	MemoryContextDelete(context);
	return again;
}
