/*-------------------------------------------------------------------------
 *
 * process.c
 *	  What all background workers have in common: signals, the connection, and a quiet exit.
 *
 * SIGTERM is routine here: raft_stop(), a drop, and a server shutdown send it.  The usual handler,
 * die(), raises a FATAL error.  Ours asks the main loop to exit, and cancels whatever may keep the
 * process from returning to the loop, such as a statement of the apply function or a wait for a
 * lock.  The error that the cancel causes is not reported.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <signal.h>

#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "server/group/workers.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/sinval.h"
#include "utils/guc.h"

#define STACK_MARGIN	(64 * 1024)

static int	quiet_exit_code = 0;

static void
handle_sigterm(SIGNAL_ARGS)
{
	int			save_errno = errno;

	ShutdownRequestPending = true;
	QueryCancelPending = true;
	InterruptPending = true;
	SetLatch(MyLatch);
	errno = save_errno;
}

void
raft_worker_end_if_asked(void)
{
	if (ShutdownRequestPending)
		proc_exit(quiet_exit_code);
}

void
raft_handle_interrupts(void)
{
	CHECK_FOR_INTERRUPTS();
	if (ConfigReloadPending)
	{
		ConfigReloadPending = false;
		ProcessConfigFile(PGC_SIGHUP);
	}
	if (catchupInterruptPending)
		ProcessCatchupInterrupt();
}

/*
 * An expression that a session has just had the stack for must not fail here, where other frames
 * lie below it.  PostgreSQL leaves 512 kB beyond max_stack_depth, which is at least 100 kB.
 */
static void
widen_stack(void)
{
	restore_stack_base(set_stack_base() - STACK_MARGIN);
}

void
raft_worker_run(Oid database, int exit_code, void (*body) (void *arg), void *arg)
{
	raft_is_worker = true;
	widen_stack();
	quiet_exit_code = exit_code;
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, handle_sigterm);
	BackgroundWorkerUnblockSignals();

	PG_TRY();
	{
		BackgroundWorkerInitializeConnectionByOid(database, InvalidOid, 0);
		/* the owner of the database can set another one for all sessions, on all nodes at once */
		SetConfigOption("role", "none", PGC_SUSET, PGC_S_OVERRIDE);
		body(arg);
	}
	PG_CATCH();
	{
		raft_worker_end_if_asked();
		PG_RE_THROW();
	}
	PG_END_TRY();
}

void
raft_group_worker_run(Oid database, RaftWorkerKind kind, void (*body) (void *group))
{
	RaftGroup  *group = raft_group_attach(database, kind);

	if (group == NULL)
		proc_exit(0);
	raft_worker_run(database, 0, body, group);
}
