/*-------------------------------------------------------------------------
 *
 * session.c
 *	  A session that changes rows and commits them by quorum.
 *
 * Each step is one that others can observe: between any two of them other processes run, the
 * session can be interrupted, and the server can crash.
 *
 *-------------------------------------------------------------------------
 */
#include "../../../src/raft/core/internal.h"
#include "world.h"

/* --- before the commit --- */

static void
plan_write(Session *session, bool share, Key first, Key second)
{
	session->locks[0] = first;
	session->locks[1] = second;
	session->n_locks = share ? 2 : 1;
}

/* Begins a transaction with a snapshot. */
void
session_begin(World *world, Server *server, Session *session)
{
	Rng		   *rng = world->rng;

	*session = (Session) {.number = session->number, .step = SESSION_LOCKS};
	session->snapshot = server->database.clock;
	session->snapshot_next = server->database.next;
	session->since = server->order->lifted ? server->order->raises : RAFT_NOT_SINCE;
	session->slow = rng_percent(rng, 12);
	for (Key key = 0; key < KEYS; key++)
		session->seen.value[key] = server->database.rows[key].value;

	switch (rng_below(rng, 5))
	{
		case 0:
			session->serializable = session->repeatable = true;
			plan_write(session, false, rng_percent(rng, 50) ? DUTY_A : DUTY_B, 0);
			break;
		case 1:
		case 2:
			/* a new child locks its parent, so that nobody deletes it */
			if (rng_percent(rng, 50))
				plan_write(session, false, PARENT, 0);
			else
				plan_write(session, session->seen.value[CHILD] == 0,
						   session->seen.value[CHILD] == 0 ? PARENT : CHILD, CHILD);
			break;
		default:
			session->repeatable = rng_percent(rng, 30);
			plan_write(session, rng_percent(rng, 40), (Key) rng_between(rng, COUNTER_A, COUNTER_B),
					   COUNTER_C);
			break;
	}
	twophase_plan(world, server, session);
}

/* Answers the client, and begins to abort. */
void
session_abort(World *world, Session *session, Told told)
{
	if (session->transaction != NULL)
		oracle_told(world, session->transaction, told);
	session->step = SESSION_ABORTS;
}

/* Sometimes aborts a session whose entry is committed, and then returns true. */
bool
session_fails(World *world, Session *session)
{
	if (world->calm || !rng_percent(world->rng, world->fail_percent))
		return false;
	session_abort(world, session, TOLD_UNKNOWN);
	return true;
}

/* Gives the session an entry without changes, and returns that. */
Transaction *
session_new_transaction(World *world, const Server *server, Session *session)
{
	Transaction *transaction = run_alloc(sizeof(Transaction));

	world->all = run_grow(world->all, &world->all_capacity, world->transactions,
						  sizeof(Transaction *));
	world->all[world->transactions++] = session->transaction = transaction;
	transaction->number = world->transactions;
	transaction->origin = server->id;
	transaction->session = session->number;
	transaction->is_plain = rng_percent(world->rng, 90);
	return transaction;
}

/* Returns the xid that the session is to commit. */
static uint64_t
xid_to_commit(const Session *session)
{
	return session->kind == RAFT_PENDING_LOCAL_PREPARED ? session->local_prepared : session->xid;
}

/* The value that it gives to a row; its old value if it finds that there is nothing to do. */
static uint64_t
new_value(const Session *session, const Database *database, Key key)
{
	uint64_t	old = database->rows[key].value;

	switch (key)
	{
		case DUTY_A:
		case DUTY_B:
			/* goes off duty only if the other one is on duty */
			return old == 0 || session->seen.value[key == DUTY_A ? DUTY_B : DUTY_A] == 0;
		case PARENT:
			return session->n_locks == 2 ? old : old == 0 || database->rows[CHILD].value != 0;
		case CHILD:
			return old == 0 && session->n_locks == 2 && database->rows[PARENT].value != 0;
		default:
			return session->transaction->number;
	}
}

static void
change_rows(World *world, Server *server, Session *session)
{
	Database   *database = &server->database;
	Transaction *transaction = session_new_transaction(world, server, session);

	if (session->locks[0] <= COUNTER_C)
		transaction->id = database_next_id(database);
	for (uint32_t i = 0; i < session->n_locks; i++)
	{
		Key			key = session->locks[i];
		uint64_t	old = database->rows[key].value;
		uint64_t	new = new_value(session, database, key);

		if (new == old)
			continue;
		transaction->changes[transaction->n++] = (Change) {key, old, new};
		database_change(database, session->xid, key, new);
	}
	if (session->since != server->order->raises)
		session->since = RAFT_NOT_SINCE;
	/* one that has changed nothing may still need an entry, as for a request id */
	if (transaction->n == 0 && rng_percent(world->rng, 50))
		session_abort(world, session, TOLD_FAILED);
	else if (session->kind == RAFT_PENDING_PREPARE)
		session->step = SESSION_LOOKS_UP;
	else
		session->step = session->serializable ? SESSION_CHECKS : SESSION_SCANS;
}

/* Locks the next row, or waits; changes all when it has them. */
static void
lock_rows(World *world, Server *server, Session *session)
{
	Row		   *row = &server->database.rows[session->locks[session->locked]];

	if (session->xid == 0)
	{
		if (!server->order->lifted)
		{
			session->step = SESSION_IDLE;	/* read-only */
			return;
		}
		session->xid = database_begin(&server->database);
	}
	if (row->locked_by != 0)
	{
		/* without lock_timeout, no session might be left to decide a prepared transaction */
		if (database_state(&server->database, row->locked_by) == PREPARED ||
			is_kept(server, row->locked_by))
			session->interrupted |= rng_percent(world->rng, 30);
		return;
	}
	row->locked_by = session->xid;
	if (session->repeatable && row->changed > session->snapshot)
		session_abort(world, session, TOLD_FAILED);
	else if (++session->locked == session->n_locks)
		change_rows(world, server, session);
}

/*
 * PostgreSQL detects conflicts between its SERIALIZABLE transactions, but not with what the applier
 * writes.  Whoever passes this check cannot fail any more: the others do.
 */
static bool
is_anomaly(const Server *server, const Session *session)
{
	for (Key key = DUTY_A; key <= DUTY_B; key++)
	{
		const Row  *row = &server->database.rows[key];

		if ((row->locked_by != session->xid && row->checked) ||
			row->serializable > session->snapshot)
			return true;
	}
	return false;
}

static void
check_serializable(World *world, Server *server, Session *session)
{
	if (!HOST_MUTANT(ORDER_CHECKS_LATE))
	{
		if (is_anomaly(server, session))
		{
			session_abort(world, session, TOLD_FAILED);
			return;
		}
		server->database.rows[session->locks[0]].checked = true;
	}
	session->step = SESSION_SCANS;
}

/* Has the transaction of an open pending commit aborted, without having said so yet? */
static bool
sees_orphan(const Server *server, const Session *session)
{
	int			other = RAFT_NEXT_NONE;

	while ((other = raft_pending_next_open(server->order, other)) != RAFT_NEXT_NONE)
		if (other != (int) session->number &&
			database_state(&server->database, server->order->pending[other].transaction) == ABORTED)
			return true;
	return false;
}

/* --- the commit --- */

static void
begin_pending_commit(World *world, Server *server, Session *session)
{
	RaftCommitter committer = {
		xid_to_commit(session), session->serializable ? session->snapshot_next : RAFT_ANY_SNAPSHOT,
		session->since, session->kind
	};
	RaftVerdict verdict = session->kind == RAFT_PENDING_COMMIT ?
		raft_pending_begin(server->order, session->number, &committer) :
		raft_twophase_order_begin(server->order, session->number, &committer);

	session->pending_group = verdict == RAFT_VERDICT_ACCEPTED;
	if (session->pending_group)
		session->step = SESSION_PROPOSES;
	else
		session_abort(world, session, TOLD_FAILED);
}

static void
propose(Server *server, Session *session)
{
	if (session->transaction->n == 0 && !HOST_MUTANT(ORDER_XID_UNLOGGED))
		database_write(&server->database,
					   (WalRecord) {.type = WAL_NOOP, .transaction = session->xid});
	server->queue[server->n_queued] = session;
	server->queued[server->n_queued++] = session->transaction;
	session->step = SESSION_WAITS;
}

/* Takes its command back, if the node worker has not taken it yet. */
static bool
withdraw_command(Server *server, Session *session)
{
	for (uint32_t i = 0; i < server->n_queued; i++)
		if (server->queue[i] == session)
		{
			server_remove_queued(server, i);
			raft_pending_refused(server->order, session->number);
			return true;
		}
	return false;
}

static void
withdraw(Server *server, Session *session, bool has_locks)
{
	if (session->pending_group && session->kind == RAFT_PENDING_COMMIT)
		raft_pending_withdraw(server->order, session->number, has_locks);
	else if (session->pending_group)
		raft_twophase_order_withdraw(server->order, session->number, has_locks);
	session->pending_group = false;
}

static void
wait_for_order(World *world, Server *server, Session *session)
{
	/* after a snapshot, only another entry could decide it: then raft_pg.wait_timeout ends it */
	bool		interrupted = session->interrupted || (world->calm && session->has_outlasted) ||
		(!world->calm && rng_below(world->rng, 1000) < world->interrupt_permille);

	if (raft_twophase_order_is_overtaken(server->order, session->number))
	{
		withdraw(server, session, true);
		session_abort(world, session, TOLD_UNKNOWN);
	}
	else if (raft_twophase_order_is_applied(server->order, session->number))
		twophase_applied(world, server, session);
	else if (session->kind == RAFT_PENDING_COMMIT ?
			 raft_pending_try_commit(server->order, session->number) :
			 raft_twophase_order_try_commit(server->order, session->number))
	{
		sim_check(world->sim, session->transaction->committed != 0 &&
				  !applied_contains(server->database.applied, session->transaction->committed),
				  "s%u lets transaction %llu commit, which is not committed, or is in its snapshot",
				  server->id, ULL(session->transaction->number));
		session->result.index =
			raft_pending_result(server->order, session->number, &session->result.ahead);
		session->step = SESSION_RECORDS;
	}
	else if (server->order->pending[session->number].state == RAFT_PENDING_VOID)
		session_abort(world, session, TOLD_FAILED);
	else if (server->order->pending[session->number].state == RAFT_PENDING_COVERED)
		session_abort(world, session, TOLD_UNKNOWN);
	else if (interrupted && withdraw_command(server, session))
		session_abort(world, session, TOLD_FAILED);
	else if (interrupted)
	{
		withdraw(server, session, true);
		session_abort(world, session, HOST_MUTANT(ORDER_UNKNOWN_FAILED) ? TOLD_FAILED : TOLD_UNKNOWN);
	}
}

static void
finish(Server *server, const Session *session)
{
	if (session->kind == RAFT_PENDING_COMMIT)
		raft_pending_finish(server->order, session->number);
	else
		raft_twophase_order_finish(server->order, session->number);
}

/* PostgreSQL commits: this can still fail, with too little memory for instance. */
static void
record_commit(World *world, Server *server, Session *session)
{
	if (HOST_MUTANT(ORDER_CHECKS_LATE) && session->serializable && is_anomaly(server, session))
		session_abort(world, session, TOLD_FAILED);
	else if (session->kind == RAFT_PENDING_LOCAL_PREPARED)
		twophase_record(world, server, session);
	else if (!session_fails(world, session))
	{
		if (HOST_MUTANT(ORDER_PASSED_EARLY))
			finish(server, session);
		database_record_entry(&server->database, session->xid, session->transaction->committed,
							  session->result);
		session->step = SESSION_SHOWS;
	}
}

static void
show_commit(World *world, Server *server, Session *session)
{
	database_show(&server->database, xid_to_commit(session), session->serializable);

	/*
	 * the commit order learns of a local prepared transaction's commit later, or never if its
	 * session fails
	 */
	if (world->twophase_percent == 0)
		server->database.applied = session->result;
	else
		applied_add(&server->database.applied, session->transaction->committed);
	if (!HOST_MUTANT(ORDER_PASSED_EARLY))
		oracle_check_rows(world, server, server->database.applied);
	(void) server_find_applied(world, server);
	session->step = SESSION_FINISHES;
}

static void
finish_commit(World *world, Server *server, Session *session)
{
	/*
	 * the session's own transaction can still fail after the local prepared transaction has
	 * committed
	 */
	if (session->kind == RAFT_PENDING_LOCAL_PREPARED && session_fails(world, session))
		return;
	if (!HOST_MUTANT(ORDER_PASSED_EARLY))
		finish(server, session);
	oracle_told(world, session->transaction, TOLD_COMMITTED);
	*session = (Session) {.number = session->number};
}

void
session_step(World *world, Server *server, Session *session)
{
	switch (session->step)
	{
		case SESSION_IDLE:
			break;
		case SESSION_LOCKS:
			lock_rows(world, server, session);
			break;
		case SESSION_LOOKS_UP:
			twophase_look_up(world, server, session);
			break;
		case SESSION_CHECKS:
			check_serializable(world, server, session);
			break;
		case SESSION_SCANS:
			if (!HOST_MUTANT(ORDER_ORPHAN_UNSEEN) && sees_orphan(server, session))
				session_abort(world, session, TOLD_FAILED);
			else
				session->step = SESSION_GIVES;
			break;
		case SESSION_GIVES:
			begin_pending_commit(world, server, session);
			break;
		case SESSION_PROPOSES:
			propose(server, session);
			break;
		case SESSION_WAITS:
			wait_for_order(world, server, session);
			break;
		case SESSION_PREPARES:
			twophase_prepare(world, server, session);
			break;
		case SESSION_RECORDS:
			record_commit(world, server, session);
			break;
		case SESSION_FLUSHES:
			database_flush(&server->database, session->recorded);
			session->step = SESSION_SHOWS;
			break;
		case SESSION_SHOWS:
			show_commit(world, server, session);
			break;
		case SESSION_FINISHES:
			finish_commit(world, server, session);
			break;
		case SESSION_ABORTS:
			/* others can lock its rows before it says that it has aborted */
			if (session->xid != 0)
				database_abort(&server->database, session->xid);
			session->step = SESSION_WITHDRAWS;
			break;
		case SESSION_WITHDRAWS:
			withdraw(server, session, HOST_MUTANT(ORDER_WITHDRAWS_LATE));
			*session = (Session) {.number = session->number};
			break;
	}

	/* until its commit is pending, it ends at once when it is interrupted */
	if (session->interrupted && session->step >= SESSION_LOCKS && session->step < SESSION_PROPOSES)
		session_abort(world, session, TOLD_FAILED);
}
