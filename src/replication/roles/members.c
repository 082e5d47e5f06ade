/*-------------------------------------------------------------------------
 *
 * members.c
 *	  The roles as which the members connect to each other.
 *
 * Established connections survive any change of a role.  So a change that locks the members out
 * would show only later, when the group can no longer commit the remedy.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/roles/members.h"

#include "access/htup_details.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "libpq-fe.h"
#include "miscadmin.h"
#include "nodes/value.h"
#include "server/group/group.h"
#include "utils/acl.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

/* From each other member: a stream, and a session for a snapshot or a question. */
#define CONNECTIONS_PER_MEMBER	2

/* Frees the options. */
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

/* We do not read service files. */
char *
raft_conninfo_role(const char *conninfo)
{
	char	   *role = take_option(PQconninfoParse(conninfo, NULL), "user");

	if (role != NULL || conninfo[0] == '\0' ||
		take_option(PQconninfoParse(conninfo, NULL), "service") != NULL)
		return role;
	return take_option(PQconndefaults(), "user");
}

static int
get_members(RaftGroupMember **members, RaftNodeId *self)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);

	*self = group == NULL ? 0 : group->node_id;
	return group == NULL ? 0 : raft_group_get_members(group, members);
}

List *
raft_member_roles(void)
{
	RaftGroupMember *members;
	RaftNodeId	self;
	int			n = get_members(&members, &self);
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
	RaftGroupMember *members = NULL;
	RaftNodeId	self;
	int			n = get_members(&members, &self);
	const RaftGroupMember *member = raft_group_find_member(members, n, self);

	return member == NULL ? NULL : raft_conninfo_role(member->conninfo);
}

static bool
is_too_low(int limit)
{
	RaftGroupMember *members;
	RaftNodeId	self;

	return limit >= 0 && limit < CONNECTIONS_PER_MEMBER * (get_members(&members, &self) - 1);
}

static int
database_limit(void)
{
	HeapTuple	row = SearchSysCacheCopy1(DATABASEOID, ObjectIdGetDatum(MyDatabaseId));

	if (!HeapTupleIsValid(row))
		elog(ERROR, "cache lookup failed for database %u", MyDatabaseId);
	return ((Form_pg_database) GETSTRUCT(row))->datconnlimit;
}

const char *
raft_member_role_problem(Oid role)
{
	HeapTuple	row = SearchSysCacheCopy1(AUTHOID, ObjectIdGetDatum(role));
	Form_pg_authid form;
	Datum		until;
	bool		isnull;

	if (!HeapTupleIsValid(row))
		return "It would no longer exist.";
	form = (Form_pg_authid) GETSTRUCT(row);
	until = SysCacheGetAttr(AUTHOID, row, Anum_pg_authid_rolvaliduntil, &isnull);
	if (!form->rolcanlogin)
		return "It would lack the LOGIN attribute.";
	if (!isnull && DatumGetTimestampTz(until) < GetCurrentTimestamp())
		return "Its password would have expired.";
	if (form->rolsuper)
		return NULL;
	if (!form->rolreplication)
		return "It would lack the REPLICATION attribute.";
	if (raft_database_aclcheck(MyDatabaseId, role, ACL_CONNECT) != ACLCHECK_OK)
		return "It would lack the CONNECT privilege on the database.";
	if (is_too_low(form->rolconnlimit) || is_too_low(database_limit()))
		return "The connection limit would be too low.";
	return NULL;
}
