/*-------------------------------------------------------------------------
 *
 * index_checks.c
 *	  Checks one of this node's indexes against its table, for raft_verify().
 *
 * Each node computes its index entries itself, so equal rows do not prove that queries return the
 * same.  amcheck's bt_index_check() with "heapallindexed" does the work.  We call it directly in its
 * library, so the extension need not be created.
 *
 * amcheck holds AccessShareLock on table and index for as long as it takes.  DDL would wait for
 * that, and on a follower so would the applier.  So the check cancels itself when it is in the way,
 * and begins again.  PostgreSQL tells only autovacuum that somebody waits for its lock, so we look
 * for waiters from a timer.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "miscadmin.h"
#include "replication/indexes/build.h"
#include "storage/lmgr.h"
#include "util/cancel_timer.h"
#include "util/catch_errors.h"
#include "util/pg_private.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"
#include "verify/verify.h"

/* Milliseconds between two looks for processes that wait for our locks. */
#define WATCH_MS		50

/* How often the check of an index is begun, if it has to give way each time. */
#define MAX_ATTEMPTS	3

static Oid	checked[2];			/* the index that is being checked, and its table */
static const char *path = NULL; /* the search path that we have yet to set for the index's
								 * functions */
static int	amcheck_level;		/* the GUC nesting level that amcheck opens */

/* Returns true if the check is in the way of DDL.  The timer's signal handler calls this. */
static bool
is_in_the_way(void)
{
	return raft_relation_is_awaited(checked[0]) || raft_relation_is_awaited(checked[1]);
}

static RaftCancelTimer timer = {.must_cancel = is_in_the_way};

/*
 * Gives the functions of the index that is being checked the search path with which it was built.
 * Recent releases of amcheck restrict the path to pg_catalog when they begin, so we can do that only
 * when they first look up or inline a function.  At a deeper nesting level, the path may be that of
 * a function's SET clause, which must stay.
 */
void
raft_index_check_before_call(void)
{
	int			level;

	if (path == NULL)
		return;
	level = NewGUCNestLevel();	/* there is no other way to learn the current level */
	AtEOXact_GUC(true, level);
	if (level - 1 != amcheck_level)
		return;
	raft_set_temporarily("search_path", path);
	path = NULL;
}

/*
 * Runs amcheck on the index as its table's owner, and raises an error if it finds a fault.  Runs in
 * a subtransaction, whose locks it releases.
 */
static void
run_amcheck(void *unused)
{
	PGFunction	check = (PGFunction) load_external_function(RAFT_AMCHECK, "bt_index_check", true, NULL);
	Relation	table = table_open(checked[1], AccessShareLock);
	MemoryContext context = raft_context_enter("raft_pg amcheck");
	RaftSelf	self;

	raft_cancel_timer_start(&timer, WATCH_MS);
	raft_index_become_owner(table, checked[0], &self);
	amcheck_level = self.guc_level + 1;
	path = pstrdup(namespace_search_path);
	DirectFunctionCall2(check, ObjectIdGetDatum(checked[0]), BoolGetDatum(true));
	path = NULL;
	raft_context_leave(context);
	raft_become_self(&self);
	table_close(table, NoLock);
	LockReleaseCurrentOwner(NULL, 0);
}

bool
raft_index_check(Oid index, ErrorData **error)
{
	checked[0] = index;
	checked[1] = IndexGetRelation(index, true);
	for (int i = 0; i < MAX_ATTEMPTS; i++)
	{
		bool		gives_way;

		*error = raft_call_in_subtransaction(run_amcheck, NULL);
		gives_way = raft_cancel_timer_stop(&timer);
		path = NULL;
		if (*error == NULL || (*error)->sqlerrcode != ERRCODE_QUERY_CANCELED)
			break;
		if (!gives_way)
			ReThrowError(*error);
		(*error)->message = "it was in the way of DDL again and again";
	}
	AcceptInvalidationMessages();
	return SearchSysCacheExists1(INDEXRELID, ObjectIdGetDatum(index)) && get_index_isvalid(index);
}
