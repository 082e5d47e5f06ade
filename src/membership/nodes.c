/*-------------------------------------------------------------------------
 *
 * nodes.c
 *	  Configuration changes on the leader, for raft_alter_node() and raft_remove_node(), and for
 *	  members that have moved.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "commands/dbcommands.h"
#include "membership/members.h"
#include "membership/membership.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "server/net/peer.h"
#include "server/proposal/confchange.h"
#include "utils/lsyscache.h"

/*
 * The query that asks a database which node of which group it is.  We treat a node that has failed as stopped,
 * because a clone of a member knows that member's name and group too.
 */
#define IDENTITY_OF_OTHER \
	"SELECT node, CASE WHEN state <> 'failed' THEN group_id END FROM " RAFT_SCHEMA ".report()"

char *
raft_checked_conninfo(const char *node, const char *conninfo)
{
	raft_check_conninfo(node, conninfo);
	return raft_conninfo_normalize(conninfo, false);
}

/* Returns true if an answer to IDENTITY_OF_OTHER comes from the node answer->name of this group. */
static bool
is_from_member(RaftGroup *group, const RaftAnswer *answer)
{
	const char *node = answer->error == NULL ? raft_answer_value(answer, 0, 0) : NULL;
	const char *group_id = answer->error == NULL ? raft_answer_value(answer, 0, 1) : NULL;

	return answer->is_member && node != NULL && group_id != NULL && strcmp(node, answer->name) == 0 &&
		strcmp(group_id, raft_group_id_text(group->group_id)) == 0;
}

/* Raises an ERROR unless is_from_member().  This verifies a member's new connection string. */
static void
check_identity(RaftGroup *group, const RaftAnswer *answer)
{
	const char *node;
	const char *group_id;
	const char *own_id = raft_group_id_text(group->group_id);

	raft_check_answer(answer, psprintf("the database at \"%s\"", answer->conninfo));
	node = raft_answer_value(answer, 0, 0);
	group_id = raft_answer_value(answer, 0, 1);
	if (!is_from_member(group, answer))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("connection string does not lead to node \"%s\"", answer->name),
				 node == NULL ?
				 errdetail("The database at \"%s\" has no Raft node.", answer->conninfo) :
				 group_id == NULL ?
				 errdetail("Node \"%s\" at \"%s\" is not running.", node, answer->conninfo) :
				 errdetail("The database at \"%s\" is node \"%s\" of %s group.", answer->conninfo,
						   node, answer->is_member && strcmp(group_id, own_id) == 0 ? "this" : "another")));
}

/*
 * Makes a configuration change, and waits until it is complete.  If this node can no longer lead
 * afterwards, also waits until it has stepped down.
 */
static void
change_and_wait(RaftGroup *group, RaftMemberRequest *request, RaftTime deadline)
{
	raft_change_members(group, request, 1, deadline);
	raft_await_change(group, request, deadline);
	raft_await_step_down(group, deadline);
}

void
raft_remove_node(RaftGroup *group, const char *name, RaftTime deadline)
{
	RaftMemberRequest request = {.kind = RAFT_MEMBER_REMOVE,.name = pstrdup(name)};

	change_and_wait(group, &request, deadline);
	ereport(LOG,
			(errmsg("Raft node \"%s\" was removed from the group of database \"%s\"", request.name,
					get_database_name(MyDatabaseId)),
			 errhidestmt(true)));
}

/*
 * Returns the connection string "given", completed from the current one of the member with this name.  We add each
 * option that is not part of the location, such as sslmode, unless "given" sets it.  We add the location only if
 * "given" has none at all.
 */
static char *
complete_conninfo(RaftGroup *group, const char *name, const char *given)
{
	RaftGroupMember *members;

	for (int i = raft_group_get_members(group, &members) - 1; i >= 0; i--)
	{
		const char *former = members[i].conninfo;

		if (strcmp(members[i].name, name) == 0)
			return raft_conninfo_combine(raft_conninfo_normalize(given, true)[0] ? given : former,
										 psprintf("%s %s", former, given));
	}
	return pstrdup(given);
}

/*
 * Changes a member's kind or connection string, after checking that a new string leads to that
 * member.
 */
void
raft_alter_node(RaftGroup *group, const char *name, const char *conninfo, uint8 kind,
				RaftTime deadline)
{
	RaftMemberRequest request = {.kind = RAFT_MEMBER_ALTER,.name = name,.flags = kind};

	if (conninfo != NULL)
	{
		RaftAnswer	answer = {.name = name,.query = IDENTITY_OF_OTHER,.check = RAFT_REFUSE_OTHER_GROUP};

		conninfo = complete_conninfo(group, name, raft_checked_conninfo(name, conninfo));
		answer.conninfo = request.conninfo = raft_checked_conninfo(name, conninfo);
		raft_ask_members(&answer, 1, group->node_name, raft_connect_timeout_ms);
		check_identity(group, &answer);
	}
	change_and_wait(group, &request, deadline);
}

/*
 * Returns true if the connection string leads to this member.  An open stream shows that even if the
 * member is too busy to answer a query.
 */
static bool
leads_to_member(RaftGroup *group, const RaftGroupMember *member, const char *conninfo)
{
	RaftAnswer	answer = {.name = member->name,.conninfo = conninfo,.query = IDENTITY_OF_OTHER};
	RaftGroupLinks *links = palloc(sizeof(RaftGroupLinks));

	raft_group_get_links(group, links);
	for (const RaftLinkStats *link = links->of; link < links->of + links->n; link++)
	{
		if (link->id == member->id && link->link == RAFT_LINK_STREAMING &&
			link->conninfo_hash == RAFT_CONNINFO_HASH(conninfo))
			return true;
	}
	raft_ask_members(&answer, 1, group->node_name, raft_connect_timeout_ms);
	return is_from_member(group, &answer);
}

/*
 * On the leader, stores in the configuration the address that raft_pg.members has for a member that has moved.
 *
 * Our streams have found such a member already (raft_node_locate_members()), but all other connections use the
 * configuration.  We keep an address that still works, so neither a mistake in the setting nor an outdated value
 * undoes raft_alter_node().
 */
void
raft_store_listed_addresses(void)
{
	RaftGroup  *group = raft_my_group();
	RaftGroupMember *members;

	if (group == NULL || raft_group_role(group) != RAFT_LEADER)
		return;
	for (int i = raft_group_get_members(group, &members) - 1; i >= 0; i--)
	{
		const char *name = members[i].name;
		const char *listed = raft_conninfo_as_listed(name, members[i].conninfo);
		RaftMemberRequest request = {.kind = RAFT_MEMBER_ALTER,.name = name,.conninfo = listed};

		if (listed == members[i].conninfo || !leads_to_member(group, &members[i], listed) ||
			leads_to_member(group, &members[i], members[i].conninfo))
			continue;
		raft_change_members(group, &request, 1, raft_deadline_in(raft_wait_timeout_ms));
		ereport(LOG,
				(errmsg("Raft node \"%s\" has moved to \"%s\"", name, raft_conninfo_host(listed))));
	}
}
