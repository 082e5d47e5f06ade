/*-------------------------------------------------------------------------
 *
 * write_permission.c
 *	  Enforces that only raft_pg writes the rows of its own tables.
 *
 * These tables decide what a node has applied, which databases exist, and how all servers are
 * configured.  Privileges do not protect them, since pg_write_all_data has those for every table.
 *
 * There is no hook that every write passes.  A subscription's worker calls neither
 * ExecutorCheckPerms_hook nor the triggers for statements, and C code may call heap_insert() directly.
 * But heapam.c counts each written row for the cumulative statistics, and every writer must commit.
 * So we count the rows that raft_pg itself writes, and fail the commit if PostgreSQL has counted more.
 *
 * The hook and the triggers refuse a write earlier where they can, so that a doomed transaction does
 * not hold row locks for which our workers would wait.  The triggers also see TRUNCATE, and work if
 * the library is not preloaded.
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/write_permission.h"

#include "commands/trigger.h"
#include "miscadmin.h"
#include "server/tables/table.h"
#include "storage/proc.h"
#include "util/pg_private.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"

RAFT_SQL_FUNCTION(raft_refuse_change);

/* The writes to one table that we have permitted in one subtransaction. */
typedef struct Permission
{
	Oid			table;
	TransactionId xid;			/* if this subtransaction aborts, PostgreSQL forgets its rows too */
	int64		rows;
	bool		is_unlimited;
} Permission;

/* The Permissions of one transaction, oldest first, in TopTransactionContext. */
static List *permissions = NIL;

/*
 * The transaction to which that list belongs.  We cannot reset the list in a transaction callback,
 * because we have none if the library is not preloaded.
 */
static LocalTransactionId permissions_lxid = InvalidLocalTransactionId;

/* Returns the Permissions of the current transaction. */
static List *
current_permissions(void)
{
	return permissions_lxid == raft_my_lxid() ? permissions : NIL;
}

/* Returns the Permission for a table in the current subtransaction, creating it if necessary. */
static Permission *
get_permission(Oid table)
{
	TransactionId xid = GetCurrentTransactionId();
	List	   *list = current_permissions();
	Permission *permission;
	MemoryContext oldcontext;

	for (int i = list_length(list) - 1; i >= 0 && (permission = list_nth(list, i))->xid == xid; i--)
	{
		if (permission->table == table)
			return permission;
	}
	oldcontext = MemoryContextSwitchTo(TopTransactionContext);
	permission = palloc(sizeof(Permission));
	*permission = (Permission) {.table = table,.xid = xid};
	permissions = lappend(list, permission);
	permissions_lxid = raft_my_lxid();
	MemoryContextSwitchTo(oldcontext);
	return permission;
}

void
raft_permit_row_write(Oid table)
{
	get_permission(table)->rows++;
}

void
raft_permit_all_writes(Oid table)
{
	get_permission(table)->is_unlimited = true;
}

/* Raises ERROR 42501, saying that only raft_pg may modify the table with this OID. */
static void
refuse_change(Oid table)
{
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("table \"%s.%s\" can only be modified by raft_pg", RAFT_SCHEMA, get_rel_name(table)),
			 errdetail("What this node has acknowledged and applied depends on it.")));
}

/* --- at the commit --- */

/* Returns true if we have permitted all rows that the transaction has written in one of our tables. */
static bool
writes_are_permitted(Oid table)
{
	int64		rows = raft_write_counts(table).rows;
	Relation	relation;
	bool		is_new;

	foreach_ptr(const Permission, permission, current_permissions())
	{
		if (permission->table != table || !TransactionIdIsCurrentTransactionId(permission->xid))
			continue;
		if (permission->is_unlimited)
			return true;
		rows -= permission->rows;
	}
	if (rows <= 0)
		return true;

	/* The extension's script may fill a table that it has just created. */
	relation = RelationIdGetRelation(table);
	is_new = relation->rd_createSubid != InvalidSubTransactionId;
	RelationClose(relation);
	return is_new;
}

void
raft_write_permission_xact_event(XactEvent event)
{
	if ((event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE) ||
		!TransactionIdIsValid(GetTopTransactionIdIfAny()) || !OidIsValid(MyDatabaseId))
		return;
	foreach_oid(table, raft_written_relations())
	{
		if (raft_table_find(table) != NULL && !writes_are_permitted(table))
			refuse_change(table);
	}
}

/* --- before the write --- */

/* Returns true if the current user may delete rows of this table, given the privilege to do so. */
static bool
may_delete(const RaftTable *table)
{
	return table->deleter == RAFT_DELETE_ANYBODY ||
		(table->deleter == RAFT_DELETE_SUPERUSER && superuser());
}

/*
 * Checks that a query does not write one of our tables.  This refuses row locks as well, because FOR UPDATE and
 * FOR SHARE require the UPDATE privilege.
 */
bool
raft_permits_writing(const RaftPermissions *wanted, bool complain)
{
	const RaftTable *table = raft_table_find(wanted->relid);

	if (table == NULL ||
		(wanted->requiredPerms & (ACL_INSERT | ACL_UPDATE | (may_delete(table) ? 0 : ACL_DELETE))) == 0)
		return true;
	if (complain)
		refuse_change(wanted->relid);
	return false;
}

/*
 * Implements raft.refuse_change(), which each of our tables has as a trigger before each statement and
 * before each row.  Raises ERROR 42501, except for a DELETE that RaftTable.deleter allows.
 */
Datum
raft_refuse_change(PG_FUNCTION_ARGS)
{
	TriggerData *trigger = (TriggerData *) fcinfo->context;
	const RaftTable *table;
	Oid			oid;

	if (!CALLED_AS_TRIGGER(fcinfo))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("raft.refuse_change() was not called as a trigger")));
	oid = RelationGetRelid(trigger->tg_relation);
	table = raft_table_find(oid);
	if (table == NULL || !TRIGGER_FIRED_BY_DELETE(trigger->tg_event) || !may_delete(table))
		refuse_change(oid);
	if (TRIGGER_FIRED_FOR_ROW(trigger->tg_event))
		raft_permit_row_write(oid);
	return PointerGetDatum(trigger->tg_trigtuple);
}
