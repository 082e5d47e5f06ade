/*-------------------------------------------------------------------------
 *
 * identity.c
 *	  raft_reset_identity(): a superuser confirms that this clone of the log is the
 *	  node's newest state, and the only one.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/api.h"
#include "miscadmin.h"
#include "replication/writeset/replicated.h"
#include "server/catalog/node.h"
#include "server/catalog/resets.h"
#include "server/log/log.h"

RAFT_SQL_FUNCTION(raft_sql_reset_identity);

/* A running node has already been accepted, so there is nothing to confirm. */
static void
check_not_running(void)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	RaftGroupState state = group ? raft_group_get_state(group, NULL, NULL) : RAFT_GROUP_FREE;

	if (state != RAFT_GROUP_FREE && state != RAFT_GROUP_FAILED)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot reset the identity of a running node"),
				 errdetail("The group of this database is in state \"%s\".",
						   raft_group_state_name(state)),
				 errhint("This function is for a clone that raft_start() has refused.")));
}

Datum
raft_sql_reset_identity(PG_FUNCTION_ARGS)
{
	RaftLogSummary log;

	raft_require_preload();
	PreventCommandDuringRecovery("raft_reset_identity()");
	raft_prevent_if_read_only("raft_reset_identity()");
	if (!superuser())
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("must be superuser to reset the identity of a Raft node")));

	raft_node_row_lock();
	check_not_running();
	raft_log_summarize(&log);
	if (log.is_at_target)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("a node that was recovered to a target cannot continue in its group"),
				 errdetail("Its log may contain transactions that committed after the target."),
				 errhint("Use raft_recover().")));
	raft_resets_add(log.incarnation);
	raft_replicated_begin_all();	/* pg_upgrade leaves out the capture triggers */
	PG_RETURN_VOID();
}
