/*-------------------------------------------------------------------------
 *
 * callers.c
 *	  Decides whether a role that has logged in here is one as which the members connect.
 *
 * REPLICATION alone does not make a member, since backup tools and consumers of slots have it too.
 * Nor does the proof of membership (proof.c), since such a role can find the secret in a base
 * backup.  So we go by the role's name, which must be in a member's connection string or in
 * raft_pg.member_options.
 *
 * A connection string may leave the role to a service file, PGUSER or the operating system.  These
 * can differ between the servers, and we see only our own.  In such a group, another role with
 * REPLICATION counts too, once it has given the proof.
 *
 *-------------------------------------------------------------------------
 */
#include "server/net/callers.h"

#include "commands/extension.h"
#include "miscadmin.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/instance/database_label.h"
#include "server/net/peer.h"
#include "server/tables/applied.h"
#include "server/tables/node.h"
#include "utils/acl.h"

/* What the members' connection strings say about a role, from worst to best. */
typedef enum Verdict
{
	ROLE_IS_OTHER,				/* each of them names another role */
	ROLE_IS_UNKNOWN,			/* we do not have them all, or one names no role */
	ROLE_IS_ACCEPTED			/* one names it, or the group is still being formed */
} Verdict;

static bool has_proved = false;

void
raft_note_proof(void)
{
	has_proved = true;
}

bool
raft_role_has_proved(Oid role)
{
	return has_proved && role == GetSessionUserId() && has_rolreplication(role);
}

bool
raft_group_names_role(RaftGroup *group, const char *name)
{
	RaftGroupMember *members;
	bool		is_explicit;

	for (int i = raft_group_get_members(group, &members) - 1; i >= 0; i--)
	{
		if (raft_conninfo_has_user(members[i].conninfo, name, &is_explicit))
			return true;
	}
	return false;
}

/* Judges a role by the n members of the configuration that the node "self" has. */
static Verdict
judge_by_members(const RaftGroupMember *members, int n, RaftNodeId self, const char *name)
{
	/* A node that is starting has no members yet, and one that joins may have only earlier ones. */
	bool		is_listed = raft_group_find_member(members, n, self) != NULL;
	Verdict		verdict = is_listed ? ROLE_IS_OTHER : ROLE_IS_UNKNOWN;

	for (const RaftGroupMember *member = members; member < members + n; member++)
	{
		bool		is_explicit;

		/* A node that is alone need not have an address. */
		if (member->conninfo[0] == '\0')
			continue;
		if (raft_conninfo_has_user(member->conninfo, name, &is_explicit))
			return ROLE_IS_ACCEPTED;

		/* Until the logs are recorded, each initial member has its own strings, and no proof. */
		if (is_listed && n > 1 && (member->flags & RAFT_MEMBER_VOTES) != 0 && member->log_id == 0)
			return ROLE_IS_ACCEPTED;
		if (!is_explicit)
			verdict = ROLE_IS_UNKNOWN;
	}
	return verdict;
}

/* Judges a role by the active configuration of a group, which may be NULL. */
static Verdict
judge_by_group(RaftGroup *group, const char *name)
{
	RaftGroupMember *members;
	int			n;

	if (group == NULL)
		return ROLE_IS_OTHER;
	n = raft_group_get_members(group, &members);
	return judge_by_members(members, n, group->node_id, name);
}

/* Judges a role by the last configuration in the current database's tables. */
static Verdict
judge_by_tables(const char *name)
{
	RaftNodeRow row;
	RaftConfiguration applied;
	RaftGroupMember *members;
	int			n;

	if (!OidIsValid(get_extension_oid(RAFT_EXTENSION, true)) || !raft_node_row_read(&row))
		return ROLE_IS_OTHER;
	if (raft_configuration_read(&applied))
		n = raft_group_decode_members(applied.data, applied.size, &members);
	else
		n = raft_group_decode_members((const uint8 *) VARDATA(row.bootstrap),
									  VARSIZE(row.bootstrap) - VARHDRSZ, &members);
	return judge_by_members(members, n, row.node_id, name);
}

/* Judges a role by all that this server knows about the members of a database's group. */
static Verdict
judge_role(Oid role, Oid database)
{
	RaftGroup  *group = OidIsValid(database) ? raft_group_find(database) : NULL;
	RaftGroupMember *members;
	const char *name;
	bool		is_explicit;
	Verdict		own;
	Verdict		of_server;

	if (superuser_arg(role))
		return ROLE_IS_ACCEPTED;
	if (!has_rolreplication(role))
		return ROLE_IS_OTHER;

	/* Without the preload we have no settings.  Members must still get the error that says so. */
	if (raft_shared == NULL)
		return ROLE_IS_UNKNOWN;
	name = GetUserNameFromId(role, false);
	if (raft_conninfo_has_user(raft_member_options, name, &is_explicit))
		return ROLE_IS_ACCEPTED;

	/* A node that does not run has published nothing.  A login cannot read its tables yet. */
	if (IsNormalProcessingMode() && database == MyDatabaseId &&
		(group == NULL || raft_group_get_members(group, &members) == 0))
		own = judge_by_tables(name);
	else
		own = judge_by_group(group, name);

	/* The members of the main group also call in databases that have no node yet. */
	of_server = judge_by_group(raft_server_group(), name);
	return Max(own, of_server);
}

bool
raft_may_be_member_role(Oid role, Oid database)
{
	return judge_role(role, database) != ROLE_IS_OTHER;
}

bool
raft_is_member_role(Oid role)
{
	Verdict		verdict = judge_role(role, MyDatabaseId);

	return verdict == ROLE_IS_ACCEPTED ||
		(verdict == ROLE_IS_UNKNOWN && raft_role_has_proved(role));
}

void
raft_require_member_role(Oid role)
{
	if (!raft_is_member_role(role))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("role \"%s\" may not act as a member of this Raft group",
						GetUserNameFromId(role, false)),
				 errdetail("Only superusers and the members' role may."),
				 errhint(RAFT_MEMBER_ROLE_HINT)));
}
