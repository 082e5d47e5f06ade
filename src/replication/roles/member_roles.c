/*-------------------------------------------------------------------------
 *
 * member_roles.c
 *	  Finds and protects the roles as which the members of the group connect to each other.
 *
 * Established connections survive any change of a role.  So a change that locks the members out
 * would show only later, when the group can no longer commit the statement that would undo it.
 * Such a change of the role itself is therefore refused.  But a script that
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
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/instance/node_label.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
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

bool
raft_role_may_copy(Oid role)
{
	return superuser_arg(role) || (has_rolreplication(role) && has_bypassrls_privilege(role) &&
								   has_privs_of_role(role, ROLE_PG_READ_ALL_DATA));
}

/*
 * Returns a sentence for errdetail() that says why the members could not connect to the database as the
 * given role, or NULL if it exists, has LOGIN, has not expired, and is a superuser or has REPLICATION and
 * CONNECT.  Pass is_changed if the role has just been altered; a finite VALID UNTIL in the future is then a
 * problem, too.  For ALLOW_CONNECTIONS, see find_closed_database() in server/net/login.c.
 */
static const char *
login_problem(Oid role, Oid database, bool is_changed)
{
	HeapTuple	row = SearchSysCacheCopy1(AUTHOID, ObjectIdGetDatum(role));
	HeapTuple	database_row = SearchSysCacheCopy1(DATABASEOID, ObjectIdGetDatum(database));
	Form_pg_authid form;
	Datum		until;
	bool		isnull;

	if (!HeapTupleIsValid(row))
		return "It would no longer exist.";
	form = RAFT_FORM(pg_authid, row);
	until = SysCacheGetAttr(AUTHOID, row, Anum_pg_authid_rolvaliduntil, &isnull);
	if (!form->rolcanlogin)
		return "It would not have the LOGIN attribute.";
	if (!isnull && DatumGetTimestampTz(until) < GetCurrentTimestamp())
		return "Its password would have expired.";
	if (!isnull && is_changed && !TIMESTAMP_IS_NOEND(DatumGetTimestampTz(until)))
		return "Its password would expire one day.";
	if (database_row == NULL)
		return NULL;			/* it was dropped concurrently */
	if (!RAFT_FORM(pg_database, database_row)->datallowconn &&
		(database_row = raft_catalog_object(DatabaseRelationId, database, NULL)) != NULL &&
		HeapTupleHasExternal(database_row))
		return "A database that allows no connections cannot have privileges for so many roles.";
	if (form->rolsuper)
		return NULL;
	if (!form->rolreplication)
		return "It would not have the REPLICATION attribute.";
	if (raft_database_aclcheck(database, role, ACL_CONNECT) != ACLCHECK_OK)
		return "It would not have the CONNECT privilege on the database.";
	return NULL;
}

/* --- refusing statements --- */

/* A role in the connection strings of the members of a database's group. */
typedef struct MemberRole
{
	const char *name;
	Oid			database;
	bool		existed;		/* did this server have the role before the statement? */
	bool		could_copy;		/* raft_role_may_copy() before the statement */
} MemberRole;

/*
 * Returns raft_member_roles() for a group.  Each statement about roles needs that for all groups, and
 * parsing connection strings is slow, so we keep the result until the configuration changes.
 */
static List *
cached_member_roles(RaftGroup *group)
{
	static struct
	{
		uint64		version;
		List	   *names;
	}			cache[RAFT_MAX_GROUPS];
	int			n = group - raft_shared->groups;
	uint64		version = raft_group_config_version(group);

	if (cache[n].version != version || cache[n].names == NIL)
	{
		List	   *names = raft_member_roles(group->database);
		MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

		list_free_deep(cache[n].names);
		cache[n].names = NIL;
		foreach_ptr(String, name, names)
			cache[n].names = lappend(cache[n].names, pstrdup(strVal(name)));
		cache[n].version = version;
		MemoryContextSwitchTo(context);
	}
	return cache[n].names;
}

/*
 * Returns a MemberRole for each role as which members can connect to this server at present, and for
 * missing ones, which the statement might create.
 */
List *
raft_protected_roles(void)
{
	List	   *roles = NIL;

	for (int n = 0; raft_shared != NULL && n < raft_shared->n_groups; n++)
	{
		RaftGroup  *group = &raft_shared->groups[n];
		Oid			database = group->database;

		if (group->state == RAFT_GROUP_FREE || group->state == RAFT_GROUP_STOPPING)
			continue;
		foreach_ptr(char, name, cached_member_roles(group))
		{
			Oid			role = get_role_oid(name, true);
			MemberRole *member = palloc(sizeof(MemberRole));

			*member = (MemberRole) {pstrdup(name), database, OidIsValid(role), raft_role_may_copy(role)};
			if (!member->existed || login_problem(role, database, false) == NULL)
				roles = lappend(roles, member);
		}
	}
	return roles;
}

/*
 * Reports that a statement has taken from the members' role what a Raft snapshot needs.  Nodes that
 * start from settings take snapshots without being asked: for each new database, and to replace a
 * server.  A group that was formed in SQL may do without, so it only gets a WARNING.
 */
static void
report_cannot_copy(const char *name)
{
	ereport(raft_node_name[0] != '\0' ? ERROR : WARNING,
			(errcode(ERRCODE_OBJECT_IN_USE),
			 errmsg("the members of the Raft group could no longer copy a database as role \"%s\"", name),
			 errdetail("To create a database, or to add or repair a node, it needs BYPASSRLS and the privileges of pg_read_all_data."),
			 errhint("Let the role keep what it needs, or first give the members connection strings with another role.")));
}

/*
 * Raises an ERROR if a statement has taken from a role of raft_protected_roles() what members need.
 *
 * A new password must be all that the statement sets.  A script of pg_dumpall sets it along with all
 * attributes, and whoever restores that does not mean to give the members another group's password.
 */
void
raft_check_member_roles(const List *roles, const RaftRoleChanges *changes, Node *statement)
{
	List	   *unreported = list_copy(changes->passwords);

	foreach_ptr(const MemberRole, member, roles)
	{
		Oid			role = get_role_oid(member->name, true);
		const char *problem = login_problem(role, member->database, list_member_oid(changes->roles, role));

		/* Only replicated databases count.  We read the label last, because that is slow. */
		if ((problem == NULL && !list_member_oid(unreported, role) &&
			 (!member->could_copy || raft_role_may_copy(role))) ||
			!raft_database_is_replicated(member->database))
			continue;
		if (problem != NULL && (member->existed || OidIsValid(role)))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_IN_USE),
					 errmsg("the members of the Raft group could no longer connect as role \"%s\"",
							member->name),
					 errdetail_internal("%s", problem),
					 errhint("Let the role keep what it needs, or first give the members connection strings with another role.")));
		if (member->could_copy && !raft_role_may_copy(role))
			report_cannot_copy(member->name);
		if (list_member_oid(unreported, role) && IsA(statement, AlterRoleStmt) &&
			list_length(((AlterRoleStmt *) statement)->options) > 1)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_IN_USE),
					 errmsg("cannot set the password of role \"%s\" along with other attributes",
							member->name),
					 errdetail("The members of the Raft group connect as this role."),
					 errhint("If you are restoring a dump, ignore this error.  Otherwise set the password in a statement of its own.")));
		if (list_member_oid(unreported, role))
			ereport(WARNING,
					(errmsg("the members of the Raft group connect as role \"%s\"", member->name),
					 errdetail("Their next connections need the new password."),
					 errhint("Update the password file on each server.")));
		unreported = list_delete_oid(unreported, role);
	}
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
	ScanKeyData builtin;

	foreach_tuple(tuple, raft_catalog_all(InitPrivsRelationId, NULL))
	{
		if (RAFT_FORM(pg_init_privs, tuple)->classoid == ProcedureRelationId)
			restricted = lappend_oid(restricted, RAFT_FORM(pg_init_privs, tuple)->objoid);
	}
	ScanKeyInit(&builtin, Anum_pg_proc_oid, BTLessStrategyNumber, F_OIDLT, ObjectIdGetDatum(FirstNormalObjectId));
	foreach_tuple(tuple, raft_catalog_scan(ProcedureRelationId, ProcedureOidIndexId, &builtin, 1, NULL))
	{
		Form_pg_proc row = RAFT_FORM(pg_proc, tuple);
		ObjectWithArgs *name;

		if (row->pronamespace != PG_CATALOG_NAMESPACE ||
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
 * Grants the named role, as which members connect, what it does not have on objects of this type: CONNECT
 * on the database, or the use of pg_catalog and its functions.  Each grant is made as the current user, and
 * skipped unless that user has the grant option for CONNECT, or is a superuser for the others.  Does
 * nothing if the named role is a superuser, which needs no privileges, nor for a role without REPLICATION,
 * as which the members cannot connect anyway.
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
	 * Grant USAGE on pg_catalog if PUBLIC does not have it, without checking the role's own
	 * privileges. The role may still have USAGE through pg_read_all_data, but it needs that
	 * membership only for Raft snapshots, so an administrator might revoke it later.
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

	if (IsA(node, DropOwnedStmt))
	{
		CommandCounterIncrement();
		foreach_ptr(String, name, raft_member_roles(MyDatabaseId))
		{
			grant_again(strVal(name), MyDatabaseId, OBJECT_SCHEMA);
			grant_again(strVal(name), MyDatabaseId, OBJECT_ROUTINE);
		}
	}
	if (!IsA(statement, GrantStmt) || statement->is_grant ||
		(statement->objtype == OBJECT_DATABASE && !revokes_from_public(statement)))
		return;
	CommandCounterIncrement();
	foreach_oid(database, statement->objtype == OBJECT_DATABASE ?
				named_databases(statement) : list_make1_oid(MyDatabaseId))
	{
		/*
		 * For template1, use the main group's members, as which raft_check() connects to compare
		 * it.
		 */
		bool		is_template = raft_replicates_server() && database == raft_find_database("template1");

		foreach_ptr(String, name, raft_member_roles(is_template ? raft_roles_database() : database))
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
