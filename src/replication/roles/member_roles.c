/*-------------------------------------------------------------------------
 *
 * member_roles.c
 *	  Finds and protects the roles as which the members of the group connect to each other.
 *
 * Established connections survive any change of a role.  So a change that locks the members out
 * would show only later, when the group can no longer commit the statement that would undo it.
 * Such a change of the role itself is therefore refused (ddl/role_statements.c).  But a script that
 * hardens the database may revoke CONNECT from PUBLIC, or revoke the use of pg_catalog and its
 * functions from anybody.  Such a statement succeeds, and we then grant the members' role what it
 * has lost, if the current user may do so.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/member_roles.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "access/xact.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "catalog/pg_init_privs.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "commands/dbcommands.h"
#include "libpq-fe.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "server/group/group.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

/*
 * Returns a copy of the value of one libpq connection option, or NULL if it is not set.  Frees
 * "options", which may be NULL, with PQconninfoFree().
 */
static char *
take_option(PQconninfoOption *options, const char *keyword)
{
	char	   *value = NULL;

	for (const PQconninfoOption *option = options; option && option->keyword; option++)
	{
		if (strcmp(option->keyword, keyword) == 0 && option->val != NULL)
			value = pstrdup(option->val);
	}
	PQconninfoFree(options);
	return value;
}

/*
 * Returns the user name in a connection string, or else libpq's default user name.  If the string
 * names a service but no user, returns NULL, because we do not read service files.  Also returns
 * NULL for an empty string.
 */
char *
raft_conninfo_role(const char *conninfo)
{
	char	   *role = take_option(PQconninfoParse(conninfo, NULL), "user");

	if (role != NULL || conninfo[0] == '\0' ||
		take_option(PQconninfoParse(conninfo, NULL), "service") != NULL)
		return role;
	return take_option(PQconndefaults(), "user");
}

List *
raft_member_roles(Oid database)
{
	RaftGroup  *group = raft_group_find(database);
	RaftGroupMember *members = NULL;
	int			n = group == NULL ? 0 : raft_group_get_members(group, &members);
	List	   *roles = NIL;

	for (int i = 0; i < n; i++)
	{
		char	   *role = raft_conninfo_role(members[i].conninfo);

		if (role != NULL)
			roles = list_append_unique(roles, makeString(role));
	}
	return roles;
}

const char *
raft_own_member_role(void)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);
	RaftGroupMember *members = NULL;
	int			n = group == NULL ? 0 : raft_group_get_members(group, &members);
	const RaftGroupMember *member = n == 0 ? NULL : raft_group_find_member(members, n, group->node_id);

	return member == NULL ? NULL : raft_conninfo_role(member->conninfo);
}

const char *
raft_member_role_problem(Oid role, Oid database, bool is_changed)
{
	HeapTuple	row = SearchSysCacheCopy1(AUTHOID, ObjectIdGetDatum(role));
	Form_pg_authid form;
	Datum		until;
	bool		isnull;

	if (!HeapTupleIsValid(row))
		return "It would no longer exist.";
	form = RAFT_FORM(pg_authid, row);
	until = SysCacheGetAttr(AUTHOID, row, Anum_pg_authid_rolvaliduntil, &isnull);
	if (!form->rolcanlogin)
		return "It would lack the LOGIN attribute.";
	if (!isnull && DatumGetTimestampTz(until) < GetCurrentTimestamp())
		return "Its password would have expired.";
	if (!isnull && is_changed && !TIMESTAMP_IS_NOEND(DatumGetTimestampTz(until)))
		return "Its password would expire one day.";
	if (form->rolsuper)
		return NULL;
	if (!form->rolreplication)
		return "It would lack the REPLICATION attribute.";
	if (raft_database_aclcheck(database, role, ACL_CONNECT) != ACLCHECK_OK)
		return "It would lack the CONNECT privilege on the database.";
	return NULL;
}

/* --- restoring the members' privileges after REVOKE --- */

/*
 * Returns the built-in functions (ObjectWithArgs) that this role cannot execute, although PUBLIC
 * can execute them after initdb.  The functions that initdb itself restricts are left out; we
 * recognize them by their rows in pg_init_privs.
 */
static List *
revoked_functions(Oid role)
{
	List	   *restricted = NIL;
	List	   *functions = NIL;

	foreach_tuple(tuple, raft_catalog_all(InitPrivsRelationId, NULL))
	{
		if (RAFT_FORM(pg_init_privs, tuple)->classoid == ProcedureRelationId)
			restricted = lappend_oid(restricted, RAFT_FORM(pg_init_privs, tuple)->objoid);
	}
	foreach_tuple(tuple, raft_catalog_all(ProcedureRelationId, NULL))
	{
		Form_pg_proc row = RAFT_FORM(pg_proc, tuple);
		ObjectWithArgs *name;

		if (row->pronamespace != PG_CATALOG_NAMESPACE || row->oid >= FirstNormalObjectId ||
			heap_attisnull(tuple, Anum_pg_proc_proacl, NULL) ||
			list_member_oid(restricted, row->oid) ||
			raft_function_aclcheck(row->oid, role, ACL_EXECUTE) == ACLCHECK_OK)
			continue;
		name = makeNode(ObjectWithArgs);
		name->objname = list_make2(makeString("pg_catalog"), makeString(NameStr(row->proname)));
		for (int i = 0; i < row->pronargs; i++)
			name->objargs = lappend(name->objargs, makeTypeNameFromOid(row->proargtypes.values[i], -1));
		functions = lappend(functions, name);
	}
	return functions;
}

/* Returns true if PUBLIC is among the roles from which a REVOKE statement takes privileges. */
static bool
revokes_from_public(const GrantStmt *statement)
{
	foreach_node(RoleSpec, grantee, statement->grantees)
	{
		if (grantee->roletype == ROLESPEC_PUBLIC)
			return true;
	}
	return false;
}

/*
 * Grants the named role, as which members connect, what it lacks on objects of this type: CONNECT on
 * the database, or the use of pg_catalog and
 * its functions.  Each grant is made as the current user, and skipped unless that user has the
 * grant option for CONNECT, or is a superuser for the others.  Does nothing if the named role is a
 * superuser, which needs no privileges, nor for a role without REPLICATION, as which the members
 * cannot connect anyway.
 */
static void
grant_again(const char *name, Oid database, ObjectType type)
{
	Oid			role = get_role_oid(name, true);

	if (!OidIsValid(role) || superuser_arg(role) || !has_rolreplication(role))
		return;
	if (type == OBJECT_DATABASE &&
		raft_database_aclcheck(database, role, ACL_CONNECT) != ACLCHECK_OK &&
		raft_database_aclcheck(database, GetUserId(),
							   ACL_GRANT_OPTION_FOR(ACL_CONNECT)) == ACLCHECK_OK)
		raft_grant(type, list_make1(makeString(get_database_name(database))), "connect", name);
	if ((type == OBJECT_FUNCTION || type == OBJECT_ROUTINE) && superuser())
		raft_grant(OBJECT_ROUTINE, revoked_functions(role), "execute", name);

	/*
	 * Grant USAGE on pg_catalog if PUBLIC lacks it, without checking the role's own privileges.
	 * The role may still have USAGE through pg_read_all_data, but it needs that membership only
	 * for Raft snapshots, so an administrator might revoke it later.
	 */
	if (type == OBJECT_SCHEMA && superuser() &&
		raft_schema_aclcheck(PG_CATALOG_NAMESPACE, ACL_ID_PUBLIC, ACL_USAGE) != ACLCHECK_OK)
		raft_grant(type, list_make1(makeString("pg_catalog")), "usage", name);
}

/* Returns the OIDs of the databases that a GRANT or REVOKE ON DATABASE names. */
static List *
named_databases(const GrantStmt *statement)
{
	List	   *databases = NIL;

	foreach_ptr(String, name, statement->objects)
		databases = lappend_oid(databases, get_database_oid(strVal(name), false));
	return databases;
}

void
raft_member_privileges_after_statement(const Node *node)
{
	const GrantStmt *statement = (const GrantStmt *) node;

	if (!IsA(statement, GrantStmt) || statement->is_grant ||
		(statement->objtype == OBJECT_DATABASE && !revokes_from_public(statement)))
		return;
	CommandCounterIncrement();
	foreach_oid(database, statement->objtype == OBJECT_DATABASE ?
				named_databases(statement) : list_make1_oid(MyDatabaseId))
	{
		foreach_ptr(String, name, raft_member_roles(database))
			grant_again(strVal(name), database, statement->objtype);
	}
}

void
raft_member_privileges_grant(const char *name)
{
	if (name == NULL)
		return;
	grant_again(name, MyDatabaseId, OBJECT_DATABASE);
	grant_again(name, MyDatabaseId, OBJECT_SCHEMA);
	grant_again(name, MyDatabaseId, OBJECT_ROUTINE);
}
