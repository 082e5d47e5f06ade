/*-------------------------------------------------------------------------
 *
 * lifecycle.c
 *	  What becomes of prepared transactions when a node leaves, or is recovered, dropped or upgraded.
 *
 * Only a running group can decide a transaction.  So a process that has stopped a node must not wait for a
 * local prepared transaction, but roll it back.  And before raft.in_doubt is removed, we must either raise
 * an error or say what is lost.
 *
 * The functions here also work without a node, and without the extension.
 *
 *-------------------------------------------------------------------------
 */
#include "twophase/internal.h"

#include "catalog/namespace.h"
#include "server/tables/protection.h"
#include "server/tables/table.h"
#include "utils/lsyscache.h"

/* Returns the OID of raft.in_doubt, or InvalidOid. */
static Oid
table_oid(void)
{
	Oid			oid = get_relname_relid(raft_in_doubt_table.name,
										get_namespace_oid(RAFT_SCHEMA, true));

	return OidIsValid(oid) && raft_is_extension_member(RelationRelationId, oid) ? oid : InvalidOid;
}

static List *
stored_transactions(void)
{
	return OidIsValid(table_oid()) ? raft_in_doubt_list() : NIL;
}

static void
require_none(const char *action, const char *hint)
{
	List	   *rows = stored_transactions();

	if (rows != NIL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("cannot %s while the database has prepared transactions", action),
				 errdetail("It has %d, such as \"%s\".", list_length(rows),
						   ((RaftInDoubt *) linitial(rows))->gid),
				 errhint("%s", hint != NULL ?
						 hint : "Commit them or roll them back: see pg_prepared_xacts.")));
}

static bool
has_ddl(void)
{
	foreach_ptr(const RaftInDoubt, row, stored_transactions())
	{
		if ((row->flags & RAFT_IN_DOUBT_DDL) != 0)
			return true;
	}
	return false;
}

static bool
has_locks_in(Oid database)
{
	foreach_ptr(const RaftPreparedXact, prepared, raft_prepared_xacts())
	{
		if (prepared->database == database)
			return true;
	}
	return raft_fallback_locks_exist(database);
}

static void
release_local_prepared(void)
{
	if (stored_transactions() == NIL)
		return;
	raft_local_prepared_lock();
	foreach_ptr(const RaftInDoubt, row, stored_transactions())
		raft_local_prepared_release(row);
}

static void
discard_transactions(void)
{
	release_local_prepared();
	foreach_ptr(const RaftInDoubt, row, stored_transactions())
	{
		ereport(WARNING,
				(errmsg("discarding this node's copy of prepared transaction \"%s\"", row->gid)));
		(void) raft_in_doubt_delete(row->gid);
	}
	CommandCounterIncrement();
}

static void
roll_back_all(void)
{
	foreach_ptr(const RaftPreparedXact, prepared, raft_prepared_xacts())
	{
		if (prepared->database != MyDatabaseId)
			continue;
		ereport(WARNING,
				(errmsg("rolling back prepared transaction \"%s\", whose database the group has dropped",
						prepared->gid)));
		FinishPreparedTransaction(prepared->gid, false);
	}
}

void
raft_twophase_check_drop(Oid table)
{
	if (!OidIsValid(table) || table == table_oid())
		require_none("drop extension " RAFT_EXTENSION, NULL);
}

/*
 * pg_upgrade's own check finds only local prepared transactions.  But its pg_dump executes LOCK in each old
 * database, so we make our check at that statement.
 */
void
raft_twophase_check_upgrade(const Node *statement)
{
	if (IsBinaryUpgrade && IsA(statement, LockStmt) && has_ddl())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("cannot upgrade a database that has a prepared transaction with DDL"),
				 errhint("Start the old server again, and commit the transaction or roll it back.")));
}

const RaftInDoubtHooks raft_in_doubt_callbacks = {
	require_none, has_ddl, has_locks_in, release_local_prepared, discard_transactions, roll_back_all,
	raft_in_doubt_add_ids
};
