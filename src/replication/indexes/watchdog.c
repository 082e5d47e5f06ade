/*-------------------------------------------------------------------------
 *
 * watchdog.c
 *	  A time limit for the user-defined functions that a worker calls for an index.
 *
 * A function that returned promptly on the leader may sleep, loop or wait for a lock on this node.
 * The limit applies to each row that the applier indexes, to each call of a function in the
 * maintenance worker, and to some index builds as a whole (build.c).  Restarting the timeout for
 * each row costs no system call, because schedule_alarm() leaves the kernel's timer alone if an
 * earlier signal is still pending.
 *
 * We count the ticks of a periodic timeout instead of setting one deadline.  Thus a process that
 * was suspended for a while, or whose clock has jumped, does not cancel the function that happened
 * to be running.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/watchdog.h"

#include "access/transam.h"
#include "catalog/pg_amproc.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_range.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "util/assert.h"
#include "util/cancel_timer.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/syscache.h"

/*
 * The time limit given to raft_watchdog_start() is divided into this many ticks of a periodic
 * timer.  The query cancel is requested at the last of them.
 */
#define TICKS	10

bool		raft_watchdog_watches_calls = false;

static bool is_armed = false;	/* true from raft_watchdog_start() until raft_watchdog_disarm() */
static volatile sig_atomic_t ticks = 0; /* ticks of the timer since raft_watchdog_start() */

/* Counts a tick of the timer, and returns true at the last one. */
static bool
has_run_out(void)
{
	return ticks < TICKS && ++ticks == TICKS;
}

static RaftCancelTimer timer = {.must_cancel = has_run_out};

void
raft_watchdog_start(int limit_ms)
{
	raft_assert(!is_armed);
	ticks = 0;
	is_armed = true;
	if (limit_ms > 0)
		raft_cancel_timer_start(&timer, Max(limit_ms / TICKS, 1));
}

bool
raft_watchdog_disarm(void)
{
	if (!is_armed)
		return false;
	is_armed = false;
	if (ShutdownRequestPending)
		raft_cancel_request();	/* the function may have caught the cancel of SIGTERM */
	return raft_cancel_timer_stop(&timer);
}

void
raft_watchdog_stop(void)
{
	if (raft_watchdog_disarm())
		ereport(ERROR, (errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED), errmsg(RAFT_WATCHDOG_MESSAGE)));
}

/*
 * Called when a subtransaction aborts.  If the watchdog's timer is running, and its time has run
 * out or a shutdown is pending, requests a query cancel again, because an exception block in a
 * user's function may just have caught the previous one.  PL/pgSQL checks for interrupts before its
 * next statement, which is outside the protected part of that block.  So the cancel unwinds the
 * exception blocks one by one.
 */
void
raft_watchdog_subxact_abort(void)
{
	if (is_armed && (timer.has_canceled || ShutdownRequestPending))
		raft_cancel_request();
}

/* The OIDs of the users' support functions, in CacheMemoryContext; see is_support_function(). */
static List *support_functions = NIL;

/* Increases whenever these may have changed; 0 = the callbacks are not registered yet. */
static uint64 support_generation = 0;

/* Syscache callback for pg_amproc and pg_range. */
static void
invalidate_support_functions(Datum arg, RaftSysCacheId cache, uint32 hash)
{
	support_generation++;
}

/* Appends the user-defined functions in one column of a catalog to a list of OIDs. */
static List *
add_functions(List *functions, Oid catalog, AttrNumber column)
{
	ScanKeyData key;

	ScanKeyInit(&key, column, BTGreaterEqualStrategyNumber, F_OIDGE, ObjectIdGetDatum(FirstNormalObjectId));
	foreach_tuple(row, raft_catalog_scan(catalog, InvalidOid, &key, 1, NULL))
		functions = lappend_oid(functions, DatumGetObjectId(raft_catalog_value(catalog, row, column)));
	return functions;
}

/*
 * Returns true if the function belongs to an operator family, or is used by a range type, as its
 * subtype_diff function is.
 *
 * The applier asks this in each transaction.  We do not read the function's rows of pg_depend, because the
 * indexes of thousands of tenants or partitions can call one function.
 */
static bool
is_support_function(Oid function)
{
	static uint64 cached_generation = 0;

	if (support_generation == 0)
	{
		CacheRegisterSyscacheCallback(AMPROCNUM, invalidate_support_functions, (Datum) 0);
		CacheRegisterSyscacheCallback(RANGETYPE, invalidate_support_functions, (Datum) 0);
		support_generation = 1;
	}
	if (cached_generation != support_generation)
	{
		uint64		generation = support_generation;
		List	   *functions = add_functions(NIL, AccessMethodProcedureRelationId, Anum_pg_amproc_amproc);
		List	   *old = support_functions;
		MemoryContext context;

		functions = add_functions(functions, RangeRelationId, Anum_pg_range_rngcanonical);
		functions = add_functions(functions, RangeRelationId, Anum_pg_range_rngsubdiff);
		context = MemoryContextSwitchTo(CacheMemoryContext);
		support_functions = list_copy(functions);
		MemoryContextSwitchTo(context);
		list_free(old);
		cached_generation = generation;
	}
	return list_member_oid(support_functions, function);
}

/*
 * Returns true if raft_watchdog_fmgr_event() is to be called around each call of this function.
 *
 * In the maintenance worker that is so for all user-defined functions that are not written in C, because
 * index builds and ANALYZE offer no other hook per row for a time limit.  In the applier it is so only for
 * those among them that support an operator family or a range type, because the hook would also prevent the
 * planner from inlining the SQL functions that commands call.  In other processes it is never so.
 */
bool
raft_watchdog_needs_fmgr_hook(Oid function)
{
	Oid			language;

	if ((!raft_watchdog_watches_calls && !raft_is_applier()) || function < FirstNormalObjectId)
		return false;
	language = GetSysCacheOid1(PROCOID, Anum_pg_proc_prolang, ObjectIdGetDatum(function));
	return language != ClanguageId && language != INTERNALlanguageId &&
		(raft_watchdog_watches_calls || is_support_function(function));
}

/*
 * Handles fmgr_hook in raft_pg's workers.  If raft_watchdog_watches_calls is set, starts the timer
 * for raft_pg.index_function_timeout before the outermost call of a hooked function, and stops it
 * afterwards.  If the time has run out, raises an error that says so, which at FHET_ABORT replaces
 * the query cancel that has caused the abort.
 *
 * While the timer is running, also allows interrupts during the call, so that the cancel takes
 * effect.  An access method calls support functions with a page locked, and LWLockAcquire() holds
 * off interrupts.  Allowing them is safe, since the function could just as well raise an error of
 * its own.
 */
void
raft_watchdog_fmgr_event(FmgrHookEventType event)
{
	static int	depth = 0;
	static uint32 holdoffs = 0;

	if (!raft_is_worker() || (event == FHET_START ? depth++ : --depth) > 0)
		return;
	if (event == FHET_START)
	{
		if (raft_watchdog_watches_calls)
			raft_watchdog_start(raft_index_function_timeout_ms);
		holdoffs = is_armed ? raft_interrupts_allow() : 0;
		return;
	}
	if (event == FHET_END)
		raft_interrupts_hold(holdoffs);
	if (raft_watchdog_watches_calls)
		raft_watchdog_stop();
}
