/*-------------------------------------------------------------------------
 *
 * role_oids.c
 *	  Refuses a Raft snapshot whose columns of type oid would name other roles on this server.
 *
 * See roles/role_oids.c.  Most servers have the source's OIDs for all roles, and read no table for
 * this.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/role_oids.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "miscadmin.h"
#include "replication/order/apply_state.h"
#include "replication/roles/role_oids.h"
#include "replication/snapshot/source_connection.h"
#include "replication/writeset/oid_columns.h"
#include "replication/writeset/replicated_tables.h"
#include "server/instance/node_label.h"
#include "server/net/ask_databases.h"
#include "server/tables/table.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/rel.h"

/* A role as the source has it. */
typedef struct SourceRole
{
	Oid			oid;
	const char *key;
	bool		is_stored;		/* does a table have that OID? */
} SourceRole;

/* A RaftOidVisitor that sets is_stored for these roles in a hash table. */
static void
mark_roles(const List *oids, void *roles)
{
	foreach_oid(oid, oids)
	{
		SourceRole *role = hash_search(roles, &oid, HASH_FIND, NULL);

		if (role != NULL)
			role->is_stored = true;
	}
}

/* Does that for the values of type oid in all replicated tables. */
static void
search_tables(HTAB *roles)
{
	CommandCounterIncrement();
	foreach_tuple(row, raft_catalog_all(RelationRelationId, NULL))
	{
		Form_pg_class class = RAFT_FORM(pg_class, row);
		MemoryContext context;
		Relation	table;

		if (!RELKIND_HAS_TABLE_AM(class->relkind) || !raft_is_replicated(class->oid))
			continue;
		context = raft_context_enter("raft_pg table");
		table = table_open(class->oid, AccessShareLock);
		for (int i = 1; i <= RelationGetNumberOfAttributes(table); i++)
			raft_column_visit_oids(table, (AttrNumber) i, mark_roles, roles);
		table_close(table, AccessShareLock);	/* there may be more tables than locks */
		raft_context_leave(context);
	}
}

/* Returns those of these roles (SourceRole) that a table names, or else those that none does. */
static List *
select_roles(const List *roles, bool is_stored)
{
	HTAB	   *by_oid;
	List	   *selected = NIL;

	if (roles == NIL)
		return NIL;
	by_oid = raft_hash_create("raft_pg differing roles", 16, sizeof(Oid), sizeof(SourceRole),
							  CurrentMemoryContext);
	foreach_ptr(const SourceRole, role, roles)
		* (SourceRole *) hash_search(by_oid, &role->oid, HASH_ENTER, NULL) = *role;
	search_tables(by_oid);
	foreach_ptr(SourceRole, role, roles)
	{
		if (((SourceRole *) hash_search(by_oid, &role->oid, HASH_FIND, NULL))->is_stored ==
			is_stored)
			selected = lappend(selected, role);
	}
	hash_destroy(by_oid);
	return selected;
}

List *
raft_snapshot_differing_roles(bool keeps_known)
{
	PGresult   *rows = raft_remote_query(RAFT_ROLE_OIDS_SQL);
	List	   *roles = NIL;

	for (int i = 0; i < PQntuples(rows); i++)
	{
		SourceRole *role = palloc0(sizeof(SourceRole));

		role->oid = (Oid) raft_remote_number(rows, i, 0);
		role->key = raft_remote_value(rows, i, 1);
		if (raft_role_oid_may_differ(role->oid) && raft_role_oid_differs(role->key, role->oid))
			roles = lappend(roles, role);
	}
	PQclear(rows);
	return keeps_known ? select_roles(roles, false) : roles;
}

/* A RaftDatabaseTask that returns a row if a table has the role's OID that is given as text. */
static void
find_stored_role(RaftAnswer *answer, void *argument)
{
	SourceRole	role = {.oid = atooid(argument)};

	answer->n_rows = !raft_oid_names_other_object(role.oid) &&
		select_roles(list_make1(&role), true) != NIL;
}

/*
 * Returns true if another replicated database of this server has a role's OID, as version 1.0 has
 * allowed.  This database may be a copy of that one, and must not stop for the same values.
 */
static bool
is_stored_elsewhere(Oid role)
{
	const char *argument = psprintf("%u", role);

	foreach_oid(database, raft_replicated_databases())
	{
		RaftGroup  *group = raft_group_find(database);

		/* Two snapshot workers must not wait for each other's locks.  This also leaves out ours. */
		if ((group == NULL || raft_applying_worker(group) != RAFT_WORKER_SNAPSHOT) &&
			raft_ask_databases(list_make1_oid(database), find_stored_role, argument, 1, 0)->n_rows)
			return true;
	}
	return false;
}

void
raft_snapshot_check_role_oids(const List *roles)
{
	foreach_ptr(const SourceRole, role, raft_has_version_1_1() ? select_roles(roles, true) : NIL)
	{
		/* The Raft snapshot may have dropped the role that was in the way. */
		if (raft_role_oid_differs(role->key, role->oid) &&
			!raft_oid_names_other_object(role->oid) && !is_stored_elsewhere(role->oid))
			raft_role_oid_report(role->key, role->oid);
	}
}
