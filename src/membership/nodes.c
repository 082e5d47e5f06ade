/*-------------------------------------------------------------------------
 *
 * nodes.c
 *	  Configuration changes on the leader, for raft_add_node(), raft_alter_node(),
 *	  raft_remove_node() and raft_set_members().
 *
 * We connect to a new address before it gets into the configuration.  If a new node replaces a
 * member, the new node joins as a learner before the old member is removed.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "membership/membership.h"
#include "membership/remote.h"
#include "server/net/peer.h"
#include "server/proposal/confchange.h"
#include "utils/builtins.h"

/* The query that asks a database which node of which group it is. */
#define IDENTITY_OF_OTHER	"SELECT node, group_id FROM " RAFT_SCHEMA ".report()"

char *
raft_checked_conninfo(const char *node, const char *conninfo)
{
	raft_check_conninfo(node, conninfo);
	return raft_conninfo_normalize(conninfo, false);
}

/* --- other servers --- */

/* Queries for several servers, which raft_ask_members() sends at the same time. */
typedef struct Asked
{
	int			n;				/* number of servers */
	RaftAnswer	of[RAFT_MAX_MEMBERS];	/* each server's query, and later its answer */
} Asked;

/* Appends a query for the server at "conninfo" to *asked; nothing is sent yet. */
static void
add_query(Asked *asked, const char *name, const char *conninfo, const char *query)
{
	RaftAnswer *answer = &asked->of[asked->n++];

	answer->name = name;
	answer->conninfo = conninfo;
	answer->query = query;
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
 * Returns the query that makes another server's database join the group: executed there, it calls
 * raft_start() with this node as join_to.  Raises an ERROR if this node has no connection string.
 */
static char *
join_query(RaftGroup *group, const char *node, const char *conninfo, const char *kind,
		   bool overwrite)
{
	const RaftGroupMember *self = raft_member_by_id(group, group->node_id);

	if (self != NULL && self->conninfo[0] != '\0')
		return psprintf("SELECT %s.join_group(%s, %s, %s, %s, %s)", RAFT_SCHEMA,
						quote_literal_cstr(node), quote_literal_cstr(self->conninfo),
						quote_literal_cstr(conninfo), quote_literal_cstr(kind),
						overwrite ? "true" : "false");
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("other servers do not know how to reach this node"),
			 errdetail("It was started without an address, as a group of one."),
			 errhint("Give it one: raft_alter_node('%s', conninfo => '...').", group->node_name)));
}

/* --- one configuration change --- */

/*
 * Makes one configuration change out of n requests, and waits until it is complete.  With
 * others_go, the voters that no request mentions leave the group.  If this node can no longer lead
 * afterwards, also waits until it has stepped down.
 */
static void
change_and_wait(RaftGroup *group, RaftMemberRequest *requests, int n, bool others_go,
				RaftTime deadline)
{
	RaftMemberRequests all = {.n = n,.of = requests,.others_go = others_go};

	raft_change_members(group, &all, deadline);
	raft_await_change(group, &all, deadline);
	raft_await_step_down(group, deadline);
}

void
raft_remove_node(RaftGroup *group, const char *name, RaftTime deadline)
{
	RaftMemberRequest request = {.kind = RAFT_MEMBER_REMOVE,.name = pstrdup(name)};

	change_and_wait(group, &request, 1, false, deadline);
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
	change_and_wait(group, &request, 1, false, deadline);
}

/* --- nodes that join --- */

/* Returns the milliseconds until the deadline, for raft_ask_members(); INT_MAX if there is none. */
static int
timeout_until(RaftTime deadline)
{
	long		left = raft_remaining_ms(deadline);

	return left < 0 ? INT_MAX : (int) left;
}

/*
 * Tells the new node's server to join the group, and then waits until the new member has the
 * requested kind.
 */
void
raft_add_node(RaftGroup *group, const char *name, const char *conninfo, uint8 kind, bool overwrite,
			  RaftTime deadline)
{
	RaftAnswer	answer = {.name = name,.conninfo = conninfo};

	answer.query = join_query(group, name, conninfo, raft_member_kind_name(kind), overwrite);
	raft_ask_members(&answer, 1, group->node_name, timeout_until(deadline));
	raft_check_answer(&answer, psprintf("the database at \"%s\"", conninfo));
	raft_alter_node(group, name, NULL, kind, deadline);
}

/* Returns the first of n members that has this name, or NULL. */
static const RaftGroupMember *
find_member(const RaftGroupMember *members, int n, const char *name)
{
	for (int i = 0; i < n; i++)
	{
		if (strcmp(members[i].name, name) == 0)
			return &members[i];
	}
	return NULL;
}

/*
 * Prepares for raft_set_members(): checks the changed connection strings of present members, and
 * then has all new servers join as learners, in parallel.
 */
static void
prepare_members(RaftGroup *group, const RaftGivenMembers *given, bool overwrite, RaftTime deadline)
{
	RaftGroupMember *members;
	int			n_members = raft_group_get_members(group, &members);
	Asked	   *joining = palloc0(sizeof(Asked));
	Asked	   *moving = palloc0(sizeof(Asked));

	for (int i = 0; i < given->n; i++)
	{
		const RaftGivenMember *member = &given->item[i];
		const RaftGroupMember *is = find_member(members, n_members, member->name);

		if (is == NULL && member->conninfo == NULL)
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("connection string of node \"%s\" must not be null", member->name),
					 errdetail("It is not a member yet.")));
		if (is == NULL)
			add_query(joining, member->name, member->conninfo,
					  join_query(group, member->name, member->conninfo, "learner", overwrite));
		else if (member->conninfo != NULL && strcmp(member->conninfo, is->conninfo) != 0)
			add_query(moving, member->name, member->conninfo, IDENTITY_OF_OTHER);
	}

	raft_ask_members(moving->of, moving->n, group->node_name, raft_connect_timeout_ms);
	for (int i = 0; i < moving->n; i++)
		check_identity(group, &moving->of[i]);
	raft_ask_members(joining->of, joining->n, group->node_name, timeout_until(deadline));
	for (int i = 0; i < joining->n; i++)
		raft_check_answer(&joining->of[i],
						  psprintf("the database at \"%s\"", joining->of[i].conninfo));
}

/*
 * Returns the RAFT_MEMBER_* flags that make the member with this name a voter.  If the member is a
 * witness (it votes, but stores no data), the flags keep it one.
 */
static uint8
voting_kind(RaftGroup *group, const char *name)
{
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);
	const RaftGroupMember *is = find_member(members, n, name);

	return RAFT_MEMBER_VOTER | (is == NULL ? 0 : is->flags & RAFT_MEMBER_WITNESS);
}

void
raft_set_members(RaftGroup *group, const RaftGivenMembers *given, bool overwrite, RaftTime deadline)
{
	RaftMemberRequest requests[RAFT_MAX_MEMBERS];

	prepare_members(group, given, overwrite, deadline);
	for (int i = 0; i < given->n; i++)
		requests[i] = (RaftMemberRequest) {
			.kind = RAFT_MEMBER_ALTER,.name = given->item[i].name,
			.conninfo = given->item[i].conninfo,.flags = voting_kind(group, given->item[i].name)
		};
	change_and_wait(group, requests, given->n, true, deadline);
}
