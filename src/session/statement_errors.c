/*-------------------------------------------------------------------------
 *
 * statement_errors.c
 *	  Changes the error of a statement that fails after it has proposed a command.
 *
 * A command of raft_propose() stays in the log even if its statement fails afterwards, for example
 * with 57P03 from a second raft_propose(), a cancel, or a division by zero in the same row.  The
 * client would see only that error, and conclude that nothing has happened.  So when the error
 * leaves the outermost statement, we give it the SQLSTATE 08007 (transaction_resolution_unknown).
 * We must not do that in an inner statement, because WHEN OTHERS in PL/pgSQL would catch an 08007,
 * whereas it does not catch a cancel.
 *
 * There is one exception.  If the statement has proposed a single command, and the error is that
 * command's own result, raised by the apply function, then it is reported unchanged.
 *
 * PG_CATCH does not see the FATAL error that terminates a session.  For that case an error context
 * callback, which is called for every error, sets the SQLSTATE and the detail.
 *
 * Such a statement is a transaction of its own, so an error at the commit belongs to it as well.
 * We therefore fire deferred triggers and constraints at the end of the statement.  For the
 * remaining errors, mainly serialization failures, the commit has an error context callback too.
 *
 *-------------------------------------------------------------------------
 */
#include "session/statement_errors.h"

#include "commands/trigger.h"
#include "session/growth.h"

/* The nesting depth of the statements being executed: 0 = none, 1 = a top-level statement. */
static int	depth = 0;

/* How many commands the outermost statement has appended to the log, and the last one's index. */
static uint64 n_proposed = 0;
static RaftIndex last_proposed = 0;

/*
 * True if the apply function has failed for a command of the current statement.  If that is the
 * statement's only command, its error is passed to the client unchanged.
 */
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
 * Error context callback that turns an error during the commit into 08007.  It is installed from
 * XACT_EVENT_PRE_COMMIT until the transaction ends, if the statement has proposed a command.  It is
 * also called for warnings and notices, which it leaves alone.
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

/*
 * Transaction callback: installs explain_commit() before the commit of a statement that has
 * proposed commands, and resets our state when the transaction ends.  Does nothing for a commit
 * inside a procedure, because the outermost statement continues after that.
 */
void
raft_statement_xact_event(XactEvent event)
{
	if (depth > 0)
		return;
	if (event == XACT_EVENT_PRE_COMMIT && n_proposed > 0)
	{
		commit_callback.previous = error_context_stack;
		error_context_stack = &commit_callback;
	}
	else if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT || event == XACT_EVENT_PREPARE)
	{
		ErrorContextCallback **link = &error_context_stack;

		/*
		 * Remove the error context callback that was installed for the commit, unless the handling
		 * of an error has already reset error_context_stack.  It need not be the topmost: a
		 * replicated commit has pushed one of its own since.
		 */
		while (*link != NULL && *link != &commit_callback)
			link = &(*link)->previous;
		if (*link != NULL)
			*link = commit_callback.previous;
		n_proposed = 0;
		last_proposed = 0;
		has_failed = false;
	}
}

/*
 * Re-throws the current error; call this in a PG_CATCH block.  If the error is leaving an outermost
 * statement that has proposed commands, raises 08007 instead, with the original error as its
 * detail, unless the error is the apply function's result for the statement's only command.
 * "context" is the memory context into which the original error is copied.
 */
static void
raise_again(MemoryContext context)
{
	ErrorData  *error;

	if (depth == 0)
	{
		raft_growth_end(true);
		raft_growth_explain_cancel();
	}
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
 * Error context callback that changes the SQLSTATE to 08007 and adds a detail, if the session is
 * terminated by SIGTERM or transaction_timeout after the current statement has proposed a command.
 * Other errors are left to raise_again().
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
 * Increments the nesting depth of statements.  For an outermost statement, also begins to watch the
 * disk, and pushes *callback on error_context_stack, with explain_end() as its function.  Call this
 * first in a PG_TRY block, whose end removes the callback again.  "utility" is NULL for a query.
 */
static void
enter_statement(ErrorContextCallback *callback, const Node *utility)
{
	if (depth++ > 0)
		return;
	*callback = (ErrorContextCallback) {error_context_stack, explain_end, NULL};
	error_context_stack = callback;
	raft_growth_begin(utility);
}

/*
 * Decrements the nesting depth of statements.  If an outermost statement "is_complete" and has
 * proposed a command, first fires the deferred triggers and constraints, so that their errors are
 * raised within the statement rather than at the commit.
 */
static void
leave_statement(bool is_complete)
{
	/* an empty ConstraintsSetStmt means SET CONSTRAINTS ALL IMMEDIATE */
	if (depth == 1 && is_complete && n_proposed > 0 && IsTransactionState())
		AfterTriggerSetState(makeNode(ConstraintsSetStmt));
	if (depth == 1)
		raft_growth_end(false);
	depth--;
}

/*
 * Executes "call" between enter_statement() and leave_statement().  If it fails, raise_again()
 * rethrows the error, or replaces it with 08007 if the statement has proposed a command.  This is a
 * macro because the hooks have different parameters.
 */
#define CALL_AS_STATEMENT(call, utility, is_complete) \
	do { \
		MemoryContext context = CurrentMemoryContext; \
		ErrorContextCallback callback; \
		\
		PG_TRY(); \
		{ \
			enter_statement(&callback, utility); \
			call; \
			leave_statement(is_complete); \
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
	CALL_AS_STATEMENT(next(RAFT_EXECUTOR_RUN_ARGS), NULL, false);
}

/*
 * Calls the next ExecutorFinish hook.  AFTER triggers run there and may propose commands, so we
 * count the nesting depth and change later errors to 08007, as we do for ExecutorRun().
 */
void
raft_statement_executor_finish(ExecutorFinish_hook_type next, QueryDesc *query)
{
	CALL_AS_STATEMENT(next(query), NULL, true);
}

void
raft_statement_utility(const RaftUtility *call)
{
	CALL_AS_STATEMENT(raft_utility_next(call), call->planned->utilityStmt, true);
}
