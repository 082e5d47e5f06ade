/*-------------------------------------------------------------------------
 *
 * group_roles.c
 *	  The table raft.roles: the roles of this server that belong to the group.
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/group_roles.h"

#include <limits.h>

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "server/tables/table.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

/*
 * Returns copies of up to "limit" rows of raft.roles whose name is equal to the given one, or
 * greater than it, as "strategy" says.  A NULL snapshot means the newest state.
 */
static List *
find_rows(StrategyNumber strategy, const char *name, int limit, Snapshot snapshot)
{
	Relation	relation = raft_table_open(&raft_roles_table, AccessShareLock);
	List	   *rows = NIL;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	row;

	ScanKeyInit(&key, 1, strategy, strategy == BTEqualStrategyNumber ? F_NAMEEQ : F_NAMEGT,
				DirectFunctionCall1(namein, CStringGetDatum(name)));

	/* PostgreSQL checks no conflicts for SnapshotSelf, so this cannot fail under SERIALIZABLE */
	scan = systable_beginscan(relation, raft_primary_key(relation), true,
							  snapshot != NULL ? snapshot : SnapshotSelf, 1, &key);
	while (list_length(rows) < limit && HeapTupleIsValid(row = systable_getnext(scan)))
		rows = lappend(rows, heap_copytuple(row));
	systable_endscan(scan);
	table_close(relation, AccessShareLock);
	return rows;
}

bool
raft_role_is_listed(const char *name, Snapshot snapshot)
{
	return find_rows(BTEqualStrategyNumber, name, 1, snapshot) != NIL;
}

bool
raft_listed_roles_exist(Snapshot snapshot)
{
	return find_rows(BTGreaterStrategyNumber, "", 1, snapshot) != NIL;
}

List *
raft_listed_roles(void)
{
	List	   *names = NIL;

	foreach_tuple(tuple, find_rows(BTGreaterStrategyNumber, "", INT_MAX, NULL))
		names = lappend(names, NameStr(*(Name) GETSTRUCT(tuple)));
	return names;
}

void
raft_role_list(const char *name)
{
	Datum		value = DirectFunctionCall1(namein, CStringGetDatum(name));
	bool		isnull = false;
	Relation	relation;

	if (name[0] == '\0' || IsReservedName(name) || raft_role_is_listed(name, NULL))
		return;
	relation = raft_table_open(&raft_roles_table, RowExclusiveLock);
	raft_table_insert(relation, &value, &isnull);
	table_close(relation, NoLock);
	CommandCounterIncrement();
}

void
raft_role_unlist(const char *name)
{
	List	   *rows = find_rows(BTEqualStrategyNumber, name, 1, NULL);
	Relation	relation;

	if (rows == NIL)
		return;
	relation = raft_table_open(&raft_roles_table, RowExclusiveLock);
	raft_table_delete(relation, &((HeapTuple) linitial(rows))->t_self);
	table_close(relation, NoLock);
	CommandCounterIncrement();
}
