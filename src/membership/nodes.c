/*-------------------------------------------------------------------------
 *
 * nodes.c
 *	  Configuration changes on the leader, for raft_alter_node() and raft_remove_node().
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "membership/membership.h"
#include "membership/remote.h"
#include "server/net/peer.h"
#include "server/proposal/confchange.h"

/* The query that asks a database which node of which group it is. */
#define IDENTITY_OF_OTHER	"SELECT node, group_id FROM " RAFT_SCHEMA ".report()"

char *
raft_checked_conninfo(const char *node, const char *conninfo)
{
	raft_check_conninfo(node, conninfo);
	return raft_conninfo_normalize(conninfo, false);
}

/*
 * Raises an ERROR unless a server's answer to the query IDENTITY_OF_OTHER says that it is the node
 * answer->name of this group.  This verifies a member's new connection string.
 */
static void
check_identity(RaftGroup *group, const RaftAnswer *answer)
{
	const char *node;
	const char *group_id;
	const char *own_id = raft_group_id_text(group->group_id);

	raft_check_answer(answer, psprintf("the database at \"%s\"", answer->conninfo));
	node = raft_answer_value(answer, 0, 0);
	group_id = raft_answer_value(answer, 0, 1);
	if (node == NULL || group_id == NULL || strcmp(node, answer->name) != 0 ||
		strcmp(group_id, own_id) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("connection string does not lead to node \"%s\"", answer->name),
				 node == NULL ?
				 errdetail("The database at \"%s\" has no Raft node.", answer->conninfo) :
				 group_id == NULL ?
				 errdetail("Node \"%s\" at \"%s\" is not running.", node, answer->conninfo) :
				 errdetail("The database at \"%s\" is node \"%s\" of %s group.", answer->conninfo,
						   node, strcmp(group_id, own_id) == 0 ? "this" : "another")));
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
		RaftAnswer	answer = {.name = name,.query = IDENTITY_OF_OTHER};

		answer.conninfo = request.conninfo = raft_checked_conninfo(name, conninfo);
		raft_ask_members(&answer, 1, group->node_name, raft_connect_timeout_ms);
		check_identity(group, &answer);
	}
	change_and_wait(group, &request, deadline);
}
