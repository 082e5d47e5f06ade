/*-------------------------------------------------------------------------
 *
 * update.c
 *	  ALTER EXTENSION raft_pg UPDATE.
 *
 * The update reaches other nodes as catalog rows, like any DDL.  Two things are special.
 *
 * First, an old library cannot work with the new version, so all members must have the new one.
 * That check only protects availability: a member that goes back just after it has answered, or
 * that joins later, refuses the entry or the snapshot by raft_tables_check().
 *
 * Second, the script may lock tables, such as raft.applied and raft.requests, that are written when
 * an entry takes effect.  Our COMMIT waits for all earlier entries, so it must not hold these locks
 * meanwhile.  Others then use the old definitions, which is harmless: a script may add columns, but
 * cannot rewrite these tables (check_own_table() in catalog/files.c).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/update.h"

#include "access/xact.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "replication/snapshot/locks.h"
#include "server/group/group.h"
#include "server/net/ask.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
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
 * Locks the tables, but never waits for one while it holds another.  Other processes lock them in
 * various orders, and the victim of a deadlock could be a client's COMMIT.
 */
void
raft_update_lock(const List *tables)
{
	int			n = list_length(tables);

	for (int first = 0, held = 0; held < n; first = (first + held) % n)
	{
		LockRelationOid(list_nth_oid(tables, first), AccessExclusiveLock);
		held = 1;
		while (held < n &&
			   ConditionalLockRelationOid(list_nth_oid(tables, (first + held) % n),
										  AccessExclusiveLock))
			held++;
		for (int i = 0; held < n && i < held; i++)
			UnlockRelationOid(list_nth_oid(tables, (first + i) % n), AccessExclusiveLock);
	}
}

/*
 * Replaces each AccessExclusiveLock on our tables by a lock that still keeps VACUUM away.  Writers
 * of a replicated table must keep waiting too, or their rows would follow ours in the log with the
 * old columns.  A ShareLock, which CREATE INDEX takes, is not affected.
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
	return tables;
}

void
raft_update_utility(const RaftUtility *call)
{
	const AlterExtensionStmt *statement = (AlterExtensionStmt *) call->planned->utilityStmt;
	bool		is_update = IsA(statement, AlterExtensionStmt) &&
		strcmp(statement->extname, RAFT_EXTENSION) == 0;
	List	   *tables = NIL;

	/*
	 * ApplyExtensionUpdates() stores the new version before it runs a script.  So if this server
	 * was not restarted, we can say so before the script fails over a missing C function.
	 */
	if (creating_extension && CurrentExtensionObject == get_extension_oid(RAFT_EXTENSION, true))
		(void) raft_sql_version();

	/* PostgreSQL refuses the statement if it is not a superuser's, or is read-only. */
	if (is_update && superuser() && !XactReadOnly && raft_replicates_database() &&
		raft_sql_version() < raft_newest_sql_version)
	{
		PreventInTransactionBlock(call->context == PROCESS_UTILITY_TOPLEVEL,
								  "ALTER EXTENSION raft_pg UPDATE");
		check_members(raft_group_require());

		/* Other DDL could lock raft.indexes, for example, and then wait for our commit. */
		raft_ddl_exclude();
		tables = raft_table_oids();
		raft_update_lock(tables);
		updating_xid = GetTopFullTransactionId();
	}
	raft_utility_next(call);
	if (is_update)
		(void) raft_sql_version();

	/* Keep only the locks that the script has taken, too. */
	foreach_oid(table, tables)
		UnlockRelationOid(table, AccessExclusiveLock);
}
