/*-------------------------------------------------------------------------
 *
 * refusals.c
 *	  Refuses on a follower what a hot standby refuses, if it could give a wrong result.
 *
 * A follower is not in recovery, so none of PostgreSQL's checks of RecoveryInProgress() applies.
 * We repeat some of them, with their SQLSTATEs.  The README lists all, and why the others need
 * no repetition.
 *
 *-------------------------------------------------------------------------
 */
#include "standby/standby.h"

#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "miscadmin.h"
#include "replication/commit/fence.h"
#include "session/read_only.h"
#include "session/termination.h"
#include "util/execution.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

RAFT_SQL_FUNCTION(raft_sql_require_leader);

/* Returns true if the transaction began as one on a standby, and is neither repair nor backup. */
static bool
began_on_standby(void)
{
	return raft_shows_read_only() && !raft_writes_are_local() && !raft_is_backup_tool();
}

/* Returns true if this node leads now. */
static bool
leads(void)
{
	return raft_preloaded && raft_leading_term(MyDatabaseId) != 0;
}

/* Raises an ERROR that says what the session cannot do, and why, unless this node leads now. */
static void
refuse(int sqlstate, const char *action, const char *detail)
{
	if (!leads())
		ereport(ERROR,
				(errcode(sqlstate),
				 errmsg("cannot %s on a node that is not the leader of its Raft group", action),
				 errdetail_internal("%s", detail),
				 errhint("Connect to the leader, for example with "
						 "target_session_attrs=read-write connect_timeout=3.")));
}

void
raft_standby_check_tables(const List *range_table)
{
	/*
	 * pg_dump skips unlogged tables only if pg_is_in_recovery() is true.  That function is still
	 * PostgreSQL's own in a database that waits for its adoption, or has been through pg_upgrade.
	 */
	if (!began_on_standby() || !OidIsValid(get_func_support(F_PG_IS_IN_RECOVERY)))
		return;
	foreach_node(RangeTblEntry, entry, range_table)
	{
		/*
		 * SERIALIZABLE does not cover catalogs and temporary tables anyway.  Our own tables stay
		 * readable, so that the status can be seen whatever default_transaction_isolation is.
		 */
		if (entry->rtekind != RTE_RELATION || entry->relkind == RELKIND_VIEW ||
			entry->relkind == RELKIND_FOREIGN_TABLE || IsCatalogRelationOid(entry->relid) ||
			get_rel_persistence(entry->relid) == RELPERSISTENCE_TEMP ||
			get_rel_namespace(entry->relid) == get_namespace_oid(RAFT_SCHEMA, true))
			continue;

		/* A write gets 25006 from its own check, at any isolation level. */
		if (entry->rellockmode == RowExclusiveLock)
			continue;
		if (entry->rellockmode == RowShareLock)
			refuse(ERRCODE_READ_ONLY_SQL_TRANSACTION, "lock rows",
				   "The locks would not hold up the leader's transactions.");
		if (get_rel_persistence(entry->relid) == RELPERSISTENCE_UNLOGGED)
			refuse(ERRCODE_FEATURE_NOT_SUPPORTED,
				   psprintf("access unlogged relation \"%s\"", get_rel_name(entry->relid)),
				   "Only the leader has its contents.");
		if (IsolationIsSerializable())
		{
			refuse(ERRCODE_FEATURE_NOT_SUPPORTED, "use serializable mode",
				   "Conflicts with the leader's transactions would go unnoticed.  "
				   "REPEATABLE READ works on any node.");
			raft_refuse_transaction("It is serializable, and began before this node led.");
		}
	}
}

void
raft_standby_check_statement(const Node *statement)
{
	if (IsA(statement, NotifyStmt) && began_on_standby())
		refuse(ERRCODE_READ_ONLY_SQL_TRANSACTION, "execute NOTIFY",
			   "The listeners are on the leader, and would not be notified.");

	/* A superuser may lock a table for maintenance, or to hold the applier back. */
	if (IsA(statement, LockStmt) && ((const LockStmt *) statement)->mode > RowExclusiveLock &&
		began_on_standby() && !superuser())
		refuse(ERRCODE_READ_ONLY_SQL_TRANSACTION, "execute LOCK TABLE in this mode",
			   "The lock would not hold up the leader's transactions.");
}

/*
 * raft.require_leader(result, function): the planner puts this around pg_notify() and
 * pg_current_xact_id().  The object access hook would also refuse a call that is never evaluated,
 * as in CASE WHEN NOT pg_is_in_recovery() THEN txid_current() END, which monitoring tools use.
 */
Datum
raft_sql_require_leader(PG_FUNCTION_ARGS)
{
	if (began_on_standby())
		refuse(ERRCODE_READ_ONLY_SQL_TRANSACTION,
			   psprintf("execute %s()", text_to_cstring(PG_GETARG_TEXT_PP(1))),
			   "The call would concern only this server, and not the group.");
	PG_RETURN_DATUM(PG_GETARG_DATUM(0));
}
