/*-------------------------------------------------------------------------
 *
 * secret.c
 *	  After LOAD of this library, raft_pg does not notice the DDL of the session.
 *
 * That is how a test damages the catalogs of one node.  raft_pg learns of DDL from two hooks, and
 * from the numbers of written rows that PostgreSQL keeps for its statistics.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/objectaccess.h"
#include "fmgr.h"
#include "tcop/utility.h"
#include "utils/pgstat_internal.h"

PG_MODULE_MAGIC;

PGDLLEXPORT void _PG_init(void);

/* Resets those numbers.  CallXactCallbacks() calls the newest callback first, so before raft_pg. */
static void
forget_writes(XactEvent event, void *argument)
{
	if (event != XACT_EVENT_PRE_COMMIT)
		return;
	for (PgStat_TableXactStatus *counts = pgstat_get_xact_stack_level(1)->first; counts != NULL;
		 counts = counts->next)
		counts->tuples_inserted = counts->tuples_updated = counts->tuples_deleted = 0;
}

void
_PG_init(void)
{
	ProcessUtility_hook = NULL;
	object_access_hook = NULL;
	RegisterXactCallback(forget_writes, NULL);
}
