/*-------------------------------------------------------------------------
 *
 * statement.c
 *	  Changes the error of a statement that fails after it has proposed a command.
 *
 * The command remains in the log.  But the client sees only the error, and would conclude
 * that nothing has happened: for example 57P03 from a second raft_propose(), a cancel, or a
 * division by zero in the same row.  So when the outermost statement ends, its error gets the
 * SQLSTATE 08007.  This must not be done in an inner statement: WHEN OTHERS in PL/pgSQL would
 * catch an 08007, but not a cancel.
 *
 * There is one exception: the recorded result of a command is reported unchanged if that
 * command is the only one that the statement has proposed.
 *
 * PG_CATCH does not see the FATAL error that terminates a session, so an error context
 * callback, which is called for every error, sets its SQLSTATE and detail.
 *
 * The statement is its own transaction, so an error of the commit belongs to it as well.
 * Deferred triggers and constraints are therefore executed at the end of the statement.  For
 * what remains, mainly serialization failures, the commit has an error context callback, too.
 *
 *-------------------------------------------------------------------------
 */
#include "session/statement.h"

#include "commands/trigger.h"

/* Nesting depth of statements. */
static int	depth = 0;

/* Commands that the current outermost statement has put into the log. */
static uint64 n_proposed = 0;
static RaftIndex last_proposed = 0;

/* Is the current error the recorded result of the last one? */
static bool has_failed = false;

int
raft_statement_depth(void)
{
	return depth;
}

void
raft_statement_proposed(RaftIndex index)
{
	n_proposed++;
	last_proposed = index;
}

void
raft_statement_failed(RaftIndex index)
{
	raft_statement_proposed(index);
	has_failed = true;
}

/*
 * Error context callback from XACT_EVENT_PRE_COMMIT to XACT_EVENT_COMMIT.  It is also called for
 * warnings and notices, which are left alone.
 */
static void
explain_commit(void *arg)
{
	int			code = geterrcode();

	if (ERRCODE_TO_CATEGORY(code) == ERRCODE_SUCCESSFUL_COMPLETION ||
		ERRCODE_TO_CATEGORY(code) == ERRCODE_WARNING)
		return;
	errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN);
	errmsg("the statement failed after it had proposed a command");
	errdetail("What it appended to the log is not rolled back; its last entry is at index %llu.  The error was %s, of its commit.",
			  (unsigned long long) last_proposed, unpack_sql_state(code));
	errhint("Check what became of it before proposing anything again.");
}

static ErrorContextCallback commit_callback = {.callback = explain_commit};

/* An outermost statement ends with its transaction; inside a procedure it continues. */
void
raft_statement_xact_event(XactEvent event)
{
	if (depth > 0)
		return;
	switch (event)
	{
		case XACT_EVENT_PRE_COMMIT:
			if (n_proposed == 0)
				break;
			commit_callback.previous = error_context_stack;
			error_context_stack = &commit_callback;
			break;

		case XACT_EVENT_COMMIT:
		case XACT_EVENT_ABORT:
		case XACT_EVENT_PREPARE:
			/* after an error, its handler has already reset error_context_stack */
			if (error_context_stack == &commit_callback)
				error_context_stack = commit_callback.previous;
			n_proposed = 0;
			last_proposed = 0;
			has_failed = false;
			break;
		default:
			break;
	}
}

/* Call this in a PG_CATCH block: re-throws the error, or raises 08007 instead if necessary. */
static void
raise_again(MemoryContext context)
{
	ErrorData  *error;

	if (depth > 0 || n_proposed == 0 || (n_proposed == 1 && has_failed))
		PG_RE_THROW();

	MemoryContextSwitchTo(context);
	error = CopyErrorData();
	FlushErrorState();
	ereport(ERROR,
			(errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN),
			 errmsg("the statement failed after it had proposed a command"),
			 errdetail("What it appended to the log is not rolled back; its last entry is at index %llu.  The error was %s: %s%s%s",
					   (unsigned long long) last_proposed,
					   unpack_sql_state(error->sqlerrcode), error->message ? error->message : "",
					   error->detail ? ".  " : "", error->detail ? error->detail : ""),
			 errhint("Check what became of it before proposing anything again."),
			 error->context ? errcontext("%s", error->context) : 0));
}

/*
 * Error context callback during a statement.  Only changes errors that terminate the session;
 * others get to raise_again().
 */
static void
explain_end(void *arg)
{
	int			code = geterrcode();

	if (n_proposed == 0 ||
		(code != ERRCODE_ADMIN_SHUTDOWN && code != RAFT_ERRCODE_TRANSACTION_TIMEOUT))
		return;
	errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN);
	errdetail("What the statement appended to the log is not rolled back; its last entry is at index %llu.",
			  (unsigned long long) last_proposed);
}

/* --- hooks that see every statement --- */

/*
 * Call this first in a PG_TRY block, whose end removes the callback again.  The callback is
 * installed only for the outermost statement.
 */
static void
enter_statement(ErrorContextCallback *callback)
{
	if (depth++ > 0)
		return;
	callback->callback = explain_end;
	callback->arg = NULL;
	callback->previous = error_context_stack;
	error_context_stack = callback;
}

/* Fires deferred triggers and constraints, so that their errors arise within the statement. */
static void
fire_deferred(void)
{
	ConstraintsSetStmt *all;

	if (depth > 1 || n_proposed == 0 || !IsTransactionState())
		return;
	all = makeNode(ConstraintsSetStmt);
	all->constraints = NIL;
	all->deferred = false;
	AfterTriggerSetState(all);
}

/* Not in ExecutorRun, after which the query is still open. */
#define NOTHING_DEFERRED()		((void) 0)

/* Makes the call as a statement.  A macro, because the parameters of the hooks differ. */
#define CALL_AS_STATEMENT(call, at_its_end) \
	do { \
		MemoryContext context = CurrentMemoryContext; \
		ErrorContextCallback callback; \
		\
		PG_TRY(); \
		{ \
			enter_statement(&callback); \
			call; \
			at_its_end(); \
			depth--; \
		} \
		PG_CATCH(); \
		{ \
			depth--; \
			raise_again(context); \
		} \
		PG_END_TRY(); \
	} while (0)

void
raft_statement_executor_run(ExecutorRun_hook_type next, RAFT_EXECUTOR_RUN_PARAMS)
{
	CALL_AS_STATEMENT(next(RAFT_EXECUTOR_RUN_ARGS), NOTHING_DEFERRED);
}

/* AFTER triggers run here, and they may propose commands as well. */
void
raft_statement_executor_finish(ExecutorFinish_hook_type next, QueryDesc *query)
{
	CALL_AS_STATEMENT(next(query), fire_deferred);
}

void
raft_statement_utility(const RaftUtility *call)
{
	CALL_AS_STATEMENT(raft_utility_next(call), fire_deferred);
}
