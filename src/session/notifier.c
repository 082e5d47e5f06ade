/*-------------------------------------------------------------------------
 *
 * notifier.c
 *	  The notifier: a worker that announces a change of the leader.
 *
 * The notifier sends a notification on channel "raft_leader", and calls the SQL function that
 * raft_pg.on_leader_change names.  Neither can be done by the node worker, which must never wait,
 * nor by the applier, which may be waiting for a lock.  The launcher starts the notifier after each
 * change, and the notifier exits when it has announced the last one.  Changes that occur while it
 * is busy are announced together.
 *
 * Announcing that this node leads invites clients to use its tables, so the notifier first waits
 * until the node has applied what earlier leaders committed.  The end of a leadership is announced
 * at once.
 *
 * The SQL function must learn that this node has ceased to lead, even if the call that announced
 * the leadership was interrupted.  Shared memory records what the function was last told
 * (RaftNotified).  Before each call we reset that to "unknown", so that any later state leads to
 * another call.  The same happens after a crash of the server.
 *
 * The notifier runs as a superuser, but calls the function as its owner, like an apply function.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "commands/async.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "parser/parse_func.h"
#include "pgstat.h"
#include "server/group/group.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "session/read_only.h"
#include "storage/ipc.h"
#include "util/injection_point.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/json.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

/* This node's role, term and leader, as the notifier worker announces them. */
typedef struct NodeState
{
	uint32		changes;		/* raft_group_role_changes(), read before the other fields */
	bool		is_leader;
	bool		is_current;		/* this node leads, and has applied all earlier commits */
	RaftTerm	term;
	const char *node;			/* this node's name */
	const char *leader;			/* the leader's name; NULL = unknown */
} NodeState;

/* What this notifier process has done so far. */
typedef struct Progress
{
	uint32		notified;		/* raft_group_role_changes() at the last NOTIFY */
	bool		has_failed;		/* true once an error has been logged */
	int			pause_ms;		/* the last delay after an error; 0 = none */
} Progress;

/*
 * The delays, in milliseconds, before the notifier tries again after an error.  The delay starts at
 * FIRST_PAUSE_MS, and doubles with each error, up to LONGEST_PAUSE_MS.
 */
#define FIRST_PAUSE_MS		1000
#define LONGEST_PAUSE_MS	60000

/* --- the state --- */

/*
 * Fills *state with the node's role and leader, as the node worker has published them.
 *
 * Unlike raft_is_leader(), we do not ask whether the leadership has expired by the clock: that can
 * change without the notifier being started again.  The counter of role changes is read first.  If
 * the role changes while we read the other fields, the counter thus moves on, and the new state
 * will be announced, too.
 */
static void
read_state(RaftGroup *group, NodeState *state)
{
	RaftNodeId	leader;

	state->changes = raft_group_role_changes(group);
	pg_read_barrier();
	state->is_leader = raft_group_role(group) == RAFT_LEADER && raft_group_leader(group) != 0;
	state->is_current = state->is_leader && raft_group_has_caught_up(group);
	state->term = raft_group_term(group);
	state->node = group->node_name;
	leader = raft_group_leader(group);
	state->leader = leader == 0 ? NULL : raft_group_member_name(group, leader);
}

/* --- the notification --- */

/* Appends a key and a node's name (null if NULL) to a JSON object, followed by a comma. */
static void
add_name(StringInfo payload, const char *key, const char *name)
{
	appendStringInfo(payload, "\"%s\": ", key);
	if (name != NULL)
		escape_json(payload, name);
	else
		appendStringInfoString(payload, "null");
	appendStringInfoString(payload, ", ");
}

/*
 * Sends a notification on channel "raft_leader", in a transaction of its own.  The payload is a
 * JSON object with this node's name, the leader's name, is_leader and the term.
 */
static void
send_notification(const NodeState *state)
{
	StringInfoData payload;

	StartTransactionCommand();
	initStringInfo(&payload);
	appendStringInfoChar(&payload, '{');
	add_name(&payload, "node", state->node);
	add_name(&payload, "leader", state->leader);
	appendStringInfo(&payload, "\"is_leader\": %s, \"term\": %llu}",
					 state->is_leader ? "true" : "false", (unsigned long long) state->term);
	Async_Notify(RAFT_LEADER_CHANNEL, payload.data);
	CommitTransactionCommand();
}

/* --- raft_pg.on_leader_change --- */

/*
 * Returns the OID of the function that raft_pg.on_leader_change names, and stores its owner in
 * *owner.  Raises an error unless it is a plain function with the arguments (boolean, bigint).
 */
static Oid
find_function(Oid *owner)
{
	Oid			types[] = {BOOLOID, INT8OID};
	List	   *name = textToQualifiedNameList(cstring_to_text(raft_on_leader_change));
	Oid			function = LookupFuncName(name, lengthof(types), types, false);
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	Form_pg_proc form;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for function %u", function);
	form = (Form_pg_proc) GETSTRUCT(tuple);
	if (form->prokind != PROKIND_FUNCTION || form->proretset)
		ereport(ERROR,
				(errcode(ERRCODE_WRONG_OBJECT_TYPE),
				 errmsg("\"%s\" is not a plain function", raft_on_leader_change)));
	*owner = form->proowner;
	ReleaseSysCache(tuple);
	return function;
}

/*
 * Calls the SQL function that raft_pg.on_leader_change names, with the arguments (is_leader, term).
 * The function runs as its owner, in a transaction of its own.
 */
static void
call_function(const NodeState *state)
{
	Oid			function;
	Oid			owner;
	RaftSelf	self;
	FmgrInfo	info;

	LOCAL_FCINFO(fcinfo, 2);

	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	function = find_function(&owner);

	raft_become_user(owner, RAFT_RESTRICTED, &self);

	/*
	 * Do SET CONSTRAINTS ALL IMMEDIATE, so that the triggers which the function fires run while
	 * the current user is still the function's owner, not at the commit as a superuser.
	 */
	AfterTriggerSetState(makeNode(ConstraintsSetStmt));

	fmgr_info(function, &info);
	InitFunctionCallInfoData(*fcinfo, &info, 2, InvalidOid, NULL, NULL);
	fcinfo->args[0] = (NullableDatum) {BoolGetDatum(state->is_leader), false};
	fcinfo->args[1] = (NullableDatum) {Int64GetDatum((int64) state->term), false};
	(void) FunctionCallInvoke(fcinfo);

	raft_become_self(&self);
	PopActiveSnapshot();
	CommitTransactionCommand();
}

/*
 * Calls the SQL function that raft_pg.on_leader_change names, unless the setting is empty or the
 * function already knows that this node does not lead.  A leader always calls it, since another
 * node may have led in the meantime.  Records is_leader in shared memory after the call.  Raises an error instead
 * of calling if the node's role or leader has changed since *state was read.
 */
static void
notify_function(RaftGroup *group, const NodeState *state)
{
	RaftNotified message = state->is_leader ? RAFT_NOTIFIED_LEADER : RAFT_NOTIFIED_NO_LEADER;

	if (raft_on_leader_change == NULL || raft_on_leader_change[0] == '\0' ||
		(!state->is_leader && raft_group_notified(group) == message))
		return;

	/*
	 * Until the call has succeeded, record that we do not know what the function has been told. On
	 * a leader we use RAFT_NOTIFYING_LEADER for that, which also makes the launcher cancel the
	 * call if the node ceases to lead.
	 */
	raft_group_set_notified(group,
							state->is_leader ? RAFT_NOTIFYING_LEADER : RAFT_NOTIFIED_NOTHING);

	/*
	 * The launcher, which cancels the call when this node ceases to lead, may have looked just
	 * before we announced the call in shared memory.  So check for a change of the leader
	 * ourselves.
	 */
	pg_memory_barrier();
	if (raft_group_role_changes(group) != state->changes)
		ereport(ERROR,
				(errcode(ERRCODE_QUERY_CANCELED),
				 errmsg("canceling notification because the leader has changed again")));
	pgstat_report_activity(STATE_RUNNING, raft_on_leader_change);
	call_function(state);
	pgstat_report_activity(STATE_IDLE, NULL);
	raft_group_set_notified(group, message);
}

/* --- the process --- */

/*
 * Sleeps until the applier makes progress or our latch is set.  Returns at once if this node, as a
 * new leader, has already applied what earlier leaders committed.
 */
static void
await_applier(RaftGroup *group)
{
	ConditionVariablePrepareToSleep(&group->applied_cv);
	if (!raft_group_has_caught_up(group))
		raft_wait_latch(-1, raft_wait_event("RaftNotifierApplied"));
	ConditionVariableCancelSleep();
}

/*
 * Announces this node's role and leader (*state): sends a notification on channel "raft_leader",
 * calls raft_pg.on_leader_change if necessary, and records in shared memory that this change has
 * been announced.  A retry after an error does not repeat the notification.  On a new leader that
 * has yet to apply what earlier leaders committed, announces nothing, but sleeps once until the
 * applier makes progress.
 */
static void
announce_state(RaftGroup *group, const NodeState *state, Progress *progress)
{
	if (state->is_leader && !state->is_current)
	{
		await_applier(group);
		return;					/* the caller reads the node's state again, and retries */
	}
	if (progress->notified != state->changes)
		send_notification(state);
	progress->notified = state->changes;
	notify_function(group, state);
	raft_group_set_role_changes_notified(group, state->changes);
}

/*
 * Recovers from an error in announce_state(), and aborts the transaction; call this in a PG_CATCH block.
 * Logs the error, unless this process has logged one before, or "is_outdated" says that the node's
 * role or leader has changed again since the attempt began.  "context" is a memory context that survives the
 * abort.
 */
static void
handle_error(RaftGroup *group, bool is_outdated, Progress *progress, MemoryContext context)
{
	raft_worker_end_if_asked();
	HOLD_INTERRUPTS();
	MemoryContextSwitchTo(context);
	if (!progress->has_failed && !is_outdated)
	{
		progress->has_failed = true;
		EmitErrorReport();
	}
	FlushErrorState();
	AbortOutOfAnyTransaction();
	MemoryContextSwitchTo(context);
	if (raft_group_notified(group) == RAFT_NOTIFYING_LEADER)
		raft_group_set_notified(group, RAFT_NOTIFIED_NOTHING);
	pgstat_report_activity(STATE_IDLE, NULL);
	RESUME_INTERRUPTS();
}

/*
 * Sleeps before the notifier retries after an error: FIRST_PAUSE_MS the first time, and then twice
 * as long each time, up to LONGEST_PAUSE_MS.  Returns early if our latch is set.
 */
static void
pause_after_error(Progress *progress)
{
	progress->pause_ms = progress->pause_ms == 0 ? FIRST_PAUSE_MS
		: Min(progress->pause_ms * 2, LONGEST_PAUSE_MS);
	raft_wait_latch(progress->pause_ms, raft_wait_event("RaftNotifierRetry"));
}

/*
 * Reads this node's current role and leader, and tries once to announce them.  Catches any error,
 * and then pauses before returning, unless the role or leader has changed again in the meantime.
 */
static void
try_announcement(RaftGroup *group, Progress *progress)
{
	MemoryContext context = CurrentMemoryContext;
	NodeState	state;
	volatile bool has_error = false;

	/*
	 * Forget a pending query cancel, which the launcher meant for the previous call of
	 * raft_pg.on_leader_change.  SIGTERM sets QueryCancelPending too, so check for a shutdown
	 * request afterwards.
	 */
	QueryCancelPending = false;
	raft_worker_end_if_asked();

	raft_injection_point("notifier_iteration");
	read_state(group, &state);
	PG_TRY();
	{
		/*
		 * Handle interrupts in each iteration.  We may be waiting for a stuck applier for hours,
		 * while other processes wait for us, for example in DROP DATABASE.
		 */
		raft_handle_interrupts();
		announce_state(group, &state, progress);
	}
	PG_CATCH();
	{
		handle_error(group, raft_group_role_changes(group) != state.changes, progress, context);
		has_error = true;
	}
	PG_END_TRY();
	MemoryContextSwitchTo(context);
	MemoryContextReset(context);
	if (has_error && raft_group_role_changes(group) == state.changes)
		pause_after_error(progress);
}

/*
 * The body of the notifier worker: announces changes of the node's role or leader until all have
 * been announced, and exits.  "arg" is the RaftGroup.
 */
static void
notifier_body(void *arg)
{
	RaftGroup  *group = arg;
	Progress	progress = {.notified = raft_group_role_changes_notified(group)};

	/* Let our hooks treat the function raft_pg.on_leader_change as if a session had called it. */
	raft_execution.process = RAFT_PROCESS_SESSION;

	/*
	 * If an earlier notifier was killed while it told raft_pg.on_leader_change that this node
	 * leads, we do not know whether that call took effect.  Record that, so that the function is
	 * called again.
	 */
	if (raft_group_notified(group) == RAFT_NOTIFYING_LEADER)
		raft_group_set_notified(group, RAFT_NOTIFIED_NOTHING);
	MemoryContextSwitchTo(AllocSetContextCreate(TopMemoryContext, "raft_pg notifier",
												ALLOCSET_DEFAULT_SIZES));

	while (raft_group_role_changes(group) != raft_group_role_changes_notified(group))
		try_announcement(group, &progress);
	proc_exit(0);
}

/* Entry point of the background worker.  The argument is the OID of the group's database. */
void
raft_notifier_main(Datum arg)
{
	raft_group_worker_run(DatumGetObjectId(arg), RAFT_WORKER_NOTIFIER, notifier_body);
}
