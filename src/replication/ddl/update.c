/*-------------------------------------------------------------------------
 *
 * update.c
 *	  ALTER EXTENSION raft_pg UPDATE.
 *
 * The update reaches other nodes as catalog rows, like any DDL.  Two things are special.
 *
 * First, an old library cannot work with the new version, so all members must have the new one.  That check
 * only protects availability: a member that goes back to an old library just after it has answered, or that
 * joins later, refuses the entry or the snapshot by raft_tables_check().
 *
 * Second, the script may lock tables, such as raft.applied and raft.requests, that are written when an
 * entry takes effect.  Our COMMIT waits for all earlier entries, so it must not hold these locks during
 * that wait.  Others then use the old definitions, which is harmless: a script may add columns and tables,
 * but cannot rewrite a table (check_own_table() in catalog/files.c).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/update.h"

#include "access/xact.h"
#include "catalog/pg_class.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/order/commit_locks.h"
#include "replication/order/twophase_hooks.h"
#include "replication/roles/fallback_settings.h"
#include "replication/snapshot/locks.h"
#include "server/group/group.h"
#include "server/group/status.h"
#include "server/net/ask.h"
#include "server/tables/format_0.h"
#include "server/tables/grants.h"
#include "server/tables/node.h"
#include "server/tables/protection.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/forced_settings.h"
#include "util/injection_point.h"
#include "util/pg_private.h"

/* The last transaction of this session that has updated the extension for its group. */
static FullTransactionId updating_xid;

/* Raises an ERROR unless each member, even a witness, answers that it has our library's version. */
static void
check_members(RaftGroup *group)
{
	RaftAnswer	answers[RAFT_MAX_MEMBERS];
	RaftGroupMember *members;
	int			n = 0;

	for (int i = raft_group_get_members(group, &members) - 1; i >= 0; i--)
	{
		if (members[i].id != group->node_id)
			answers[n++] = (RaftAnswer) {.name = members[i].name,.conninfo = members[i].conninfo,
			.query = "SELECT " RAFT_SCHEMA ".library_version()"};
	}
	raft_ask_members(answers, n, group->node_name, raft_connect_timeout_ms);
	for (const RaftAnswer *answer = answers; answer < answers + n; answer++)
	{
		if (answer->error != NULL || strcmp(raft_answer_text(answer, 0), raft_library_version) != 0)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("cannot update raft_pg until all members have library %s",
							raft_library_version),
					 answer->error != NULL ?
					 errdetail("Node \"%s\" cannot be asked: %s", answer->name, answer->error) :
					 errdetail("Node \"%s\" has library %s.", answer->name,
							   raft_answer_text(answer, 0)),
					 errhint("Start that server with the same library, or remove the member.")));
	}
}

/*
 * Locks either all these relations and returns InvalidOid, or none and returns one that is in use.
 * We never wait for one while we hold another: other processes lock them in various orders, and
 * the victim of a deadlock could be a client's COMMIT.
 */
static Oid
try_lock_all(const List *relations)
{
	for (int i = 0; i < list_length(relations); i++)
	{
		if (ConditionalLockRelationOid(list_nth_oid(relations, i), AccessExclusiveLock))
			continue;
		for (int j = 0; j < i; j++)
			UnlockRelationOid(list_nth_oid(relations, j), AccessExclusiveLock);
		return list_nth_oid(relations, i);
	}
	return InvalidOid;
}

/*
 * Checks that all members have loaded our version of the library.  Then locks our tables and views, so that the
 * script of ALTER EXTENSION UPDATE will not have to wait, and returns their OIDs.
 *
 * A reader, such as a monitoring session, may keep its lock for hours.  If we waited in the lock's queue,
 * logins and commits would wait behind us.  WaitForLockers() does not queue.  After such a wait the members
 * are asked again, because one may have gone back to an old library in the meantime.
 */
static List *
lock_for_script(RaftGroup *group)
{
	List	   *relations = raft_table_oids();

	foreach_tuple(tuple, raft_catalog_all(RelationRelationId, NULL))
	{
		Form_pg_class form = RAFT_FORM(pg_class, tuple);

		if (form->relkind == RELKIND_VIEW && raft_is_extension_member(RelationRelationId, form->oid))
			relations = lappend_oid(relations, form->oid);
	}
	for (;;)
	{
		LOCKTAG		tag;
		Oid			in_use;

		check_members(group);
		raft_in_doubt_hooks->require_none("update raft_pg", NULL);

		/* Other DDL could lock raft.indexes, for example, and then wait for our commit. */
		raft_ddl_exclude();
		in_use = try_lock_all(relations);
		if (!OidIsValid(in_use))
			return relations;
		raft_ddl_readmit();
		SET_LOCKTAG_RELATION(tag, MyDatabaseId, in_use);
		WaitForLockers(tag, AccessExclusiveLock, false);
		CHECK_FOR_INTERRUPTS();
	}
}

/*
 * Takes back the locks that raft_update_weaken_locks() has given up.  All later commits wait for us now, so
 * a reader that has come in between must not keep us forever.  A reader that waits for our entry at a read
 * barrier fails in raft_check_not_blocking_applier().  If we give up waiting for any other reader, the
 * applier executes our entry, and apply/blockers.c ends that reader.
 */
void
raft_update_lock(const List *tables)
{
	Oid			in_use = try_lock_all(tables);

	while (OidIsValid(in_use))
	{
		Oid			awaited = in_use;

		raft_set_local("lock_timeout", psprintf("%d", raft_wait_timeout_ms));
		LockRelationOid(awaited, AccessExclusiveLock);
		in_use = try_lock_all(tables);
		UnlockRelationOid(awaited, AccessExclusiveLock);
	}
}

/*
 * Replaces each AccessExclusiveLock on our tables by a lock that still blocks VACUUM.  Writers of a
 * replicated table must keep waiting too, or their rows would follow ours in the log with the old columns.
 * A ShareLock, which CREATE INDEX takes, is not affected.
 */
List *
raft_update_weaken_locks(void)
{
	List	   *tables = NIL;

	if (!FullTransactionIdIsValid(updating_xid) ||
		!FullTransactionIdEquals(updating_xid, GetTopFullTransactionIdIfAny()))
		return NIL;
	raft_injection_point("update_encoded");
	foreach_oid(table, raft_table_oids())
	{
		LOCKTAG		tag;

		SET_LOCKTAG_RELATION(tag, MyDatabaseId, table);
		if (raft_lock_is_held(&tag, AccessExclusiveLock))
			LockRelationOid(table, raft_table_is_replicated(table) ? ExclusiveLock :
							ShareUpdateExclusiveLock);

		/* The script may have taken the lock many times. */
		while (raft_lock_is_held(&tag, AccessExclusiveLock) &&
			   LockRelease(&tag, AccessExclusiveLock, false))
			tables = list_append_unique_oid(tables, table);
	}

	/*
	 * A later commit would lock raft.requests and wait for us, while raft_update_lock() waits for
	 * it.
	 */
	raft_commit_locks_acquire(0, RAFT_COMMIT_LOCKS_ALL);
	return tables;
}

void
raft_update_utility(const RaftUtility *call)
{
	const AlterExtensionStmt *statement = (AlterExtensionStmt *) call->planned->utilityStmt;
	bool		is_update = IsA(statement, AlterExtensionStmt) &&
		strcmp(statement->extname, RAFT_EXTENSION) == 0;
	List	   *relations = NIL;

	/*
	 * ApplyExtensionUpdates() stores the new version before it runs a script.  So if this server
	 * was not restarted, we can say so before the script fails over a missing C function.
	 */
	if (creating_extension && CurrentExtensionObject == get_extension_oid(RAFT_EXTENSION, true))
		(void) raft_sql_version();

	if (is_update)
		raft_report_format_0(ERROR);

	/* PostgreSQL refuses the statement if it is not a superuser's, or is read-only. */
	if (is_update && superuser() && !XactReadOnly && raft_replicates_database() &&
		raft_sql_version() < raft_newest_sql_version)
	{
		PreventInTransactionBlock(call->context == PROCESS_UTILITY_TOPLEVEL,
								  "ALTER EXTENSION raft_pg UPDATE");
		relations = lock_for_script(raft_group_require());
		updating_xid = GetTopFullTransactionId();
	}
	raft_utility_next(call);

	/* Other nodes would refuse the entry if a table is not as the library expects, and so stop. */
	if (is_update)
		raft_tables_check();
	if (relations != NIL)
	{
		raft_builtins_replace(raft_xid_functions_are_replaced());	/* the script may add some */
		raft_remove_secret_statistics();
	}

	/* Keep only those of our locks that the script has also taken. */
	foreach_oid(relation, relations)
		UnlockRelationOid(relation, AccessExclusiveLock);
	if (is_update)
		raft_fallback_settings_after_update();
}
