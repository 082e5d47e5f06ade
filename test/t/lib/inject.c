/*-------------------------------------------------------------------------
 *
 * inject.c
 *	  Executes a statement, and lets its n-th allocation or lock fail.
 *
 * A request for a lock that the session does not hold, the only kind that can wait, begins by
 * allocating its list of owners.  So walking through the allocations also fails every lock.
 * PostgreSQL does not survive an error at that very allocation.  So we send ourselves an
 * invalidation message, which the locking function processes before it returns, and fail there.
 *
 * Preload this before raft_pg.  Its utility hook is then the innermost one, and leaves out what
 * PostgreSQL does for the DDL itself, but not what raft_pg does when PostgreSQL reports an object.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/objectaccess.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "storage/sinval.h"
#include "tcop/utility.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

PG_MODULE_MAGIC;
PG_FUNCTION_INFO_V1(execute_failing);

typedef void (*Watch) (void (*watcher) (MemoryContext context, Size size));

static object_access_hook_type raft_object_access = NULL;
static bool counting = false;
static int	left = 0;
static bool lock_fails = false;

static void
fail_lock(Datum arg, Oid relation)
{
	if (!lock_fails)
		return;
	lock_fails = false;
	ereport(ERROR, (errcode(ERRCODE_LOCK_NOT_AVAILABLE), errmsg("injected failure")));
}

static void
count(MemoryContext context, Size size)
{
	SharedInvalidationMessage message = {.rc = {SHAREDINVALRELCACHE_ID, MyDatabaseId, OID_MAX}};

	/* after an error there, PostgreSQL keeps an uninitialized pointer and crashes at the abort */
	if (context != NULL && strcmp(context->name, "PgStat Shared Ref") == 0)
		return;
	if (!counting || left == 0 || --left > 0)
		return;
	if (context != TopMemoryContext || size != 8 * sizeof(LOCALLOCKOWNER))
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("injected failure")));
	lock_fails = true;
	SendSharedInvalidMessages(&message, 1);
}

static void
innermost_utility(PlannedStmt *planned, const char *text, bool read_only,
				  ProcessUtilityContext context,
				  ParamListInfo params, QueryEnvironment *env, DestReceiver *dest,
				  QueryCompletion *qc)
{
	bool		before = counting;

	counting = false;
	standard_ProcessUtility(planned, text, read_only, context, params, env, dest, qc);
	counting = before;
}

static void
outermost_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id, void *arg)
{
	bool		before = counting;

	counting = true;
	raft_object_access(access, class_id, object_id, sub_id, arg);
	counting = before;
}

/* Arguments: statement, n.  Returns if the statement has fewer allocations. */
Datum
execute_failing(PG_FUNCTION_ARGS)
{
	char	   *statement = text_to_cstring(PG_GETARG_TEXT_PP(0));

	if (raft_object_access == NULL)
	{
		((Watch) load_external_function("raft_pg", "raft_watch_allocations", true, NULL)) (count);
		CacheRegisterRelcacheCallback(fail_lock, (Datum) 0);
		raft_object_access = object_access_hook;
		object_access_hook = outermost_access;
	}
	/* raft_pg forgets what it knows about tables, so filling its caches fails, too */
	CallSyscacheCallbacks(TYPEOID, 1);
	CallSyscacheCallbacks(SEQRELID, 1);
	SPI_connect();
	left = PG_GETARG_INT32(1);
	counting = true;
	PG_TRY();
	{
		(void) SPI_execute(statement, false, 0);
		fail_lock((Datum) 0, InvalidOid);	/* a lock on a transaction id processes no messages */
	}
	PG_FINALLY();
	{
		left = 0;
	}
	PG_END_TRY();
	SPI_finish();
	PG_RETURN_VOID();
}

void
_PG_init(void)
{
	ProcessUtility_hook = innermost_utility;
}
