/*-------------------------------------------------------------------------
 *
 * member_findings.c
 *	  The findings of raft_check() about who belongs to the group.
 *
 * raft_recover() begins a new group while the members of the old one still have their data.  If a majority of
 * them is started again, there are two leaders.  So we look for both sides of that here, and neither side must
 * be advised to start a server.  The recovered node remembers the id of its former group, which tells these
 * cases from a stranger that merely has a member's address.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "membership/membership.h"
#include "membership/node_status.h"
#include "miscadmin.h"
#include "server/instance/node_label.h"
#include "server/net/link.h"
#include "server/net/refusals.h"
#include "status/findings.h"
#include "utils/timestamp.h"

/* Calls raft.node_status() on these servers, a List of RaftGroupMember, and returns an array of the answers. */
static RaftAnswer *
ask_node_status(const char *self, const List *servers)
{
	RaftAnswer *answers = palloc0(sizeof(RaftAnswer) * RAFT_MAX_MEMBERS);
	RaftGivenMembers asked = {0};

	foreach_ptr(const RaftGroupMember, server, servers)
		asked.item[asked.n++] = (RaftGivenMember) {.name = server->name,.conninfo = server->conninfo};
	raft_ask_node_status(self, &asked, answers);
	return answers;
}

/* Returns true if an answer to raft.node_status() has this group id in this column. */
static bool
names_group(const RaftAnswer *answer, int column, const uint8 *group_id)
{
	static const uint8 none[RAFT_GROUP_ID_BYTES];

	return memcmp(group_id, none, sizeof(none)) != 0 && raft_has_answered(answer, column, raft_group_id_text(group_id));
}

/* Returns a finding for each member that has left our group by raft_recover(). */
static List *
check_replaced(const RaftCluster *cluster)
{
	List	   *strangers = NIL;
	List	   *replaced = NIL;
	const char *self = cluster->servers[cluster->self].member.name;
	const char *group_id = cluster->main->nodes[cluster->self].column[REPORT_GROUP_ID];
	RaftAnswer *answers;
	RaftNodeRow row;

	for (int i = 0; i < cluster->n_servers; i++)
	{
		const RaftGroupMember *member = &cluster->servers[i].member;

		if (cluster->main->nodes[i].state == STATE_OTHER_GROUP)
			strangers = lappend(strangers, unconstify(RaftGroupMember *, member));
	}
	if (strangers == NIL || !raft_node_row_read(&row))
		return NIL;

	/*
	 * Our connection strings lead to the main database, so we compare that one's group, wherever
	 * we are.  But if its node has stopped, they may be those of the current database.
	 */
	answers = ask_node_status(self, strangers);
	for (const RaftAnswer *answer = answers; answer < answers + list_length(strangers); answer++)
	{
		if (raft_has_replaced(answer, raft_group_id_text(row.group_id)) ||
			(group_id != NULL && raft_has_replaced(answer, group_id)))
			replaced = raft_add_finding(replaced, "replaced group", NULL, self, answer->name,
										psprintf("Node \"%s\" has continued without this group, by raft_recover().",
												 answer->name));
	}
	return replaced;
}

/* If we have no leader, returns a finding for each member whose address leads to another group. */
static List *
check_other_groups(const RaftCluster *cluster)
{
	List	   *others = NIL;

	for (int i = 0; i < cluster->n_servers; i++)
	{
		if (cluster->main->nodes[i].state == STATE_OTHER_GROUP)
			others = raft_add_state_finding(others, cluster, cluster->main, i);
	}
	if (cluster->main->nodes[cluster->self].column[REPORT_GROUP_ID] == NULL)
		return others;
	if (cluster->main->leader >= 0)
		return NIL;

	/* These findings replace "no leader", whose remedy could revive a group that was replaced. */
	foreach_ptr(RaftFinding, other, others)
		other->detail = psprintf("No member that answers leads a majority, and %s.", other->detail);
	return others;
}

/*
 * Returns the findings which say that this node may no longer belong to the group that takes the writes.  A node
 * that has failed may be a restored backup, whose other members have been stopped on purpose.
 */
List *
raft_check_own_membership(const RaftCluster *cluster)
{
	RaftClusterState state = cluster->current->nodes[cluster->self].state;
	const RaftClusterNode *main_node = &cluster->main->nodes[cluster->self];
	List	   *replaced;

	/* A node fails when it learns that its group was replaced. */
	if (state == STATE_FAILED && (replaced = check_replaced(cluster)) != NIL)
		return replaced;
	if (state == STATE_FAILED || state == STATE_IN_RECOVERY || state == STATE_REMOVED)
		return raft_add_state_finding(NIL, cluster, cluster->current, cluster->self);

	/*
	 * Until its worker has read the log, a node may still show the members from before
	 * raft_recover().
	 */
	if (main_node->state == STATE_STARTING && (main_node->causes & RAFT_CAUSE_AWAITS_WORKER) != 0)
		return raft_add_state_finding(NIL, cluster, cluster->main, cluster->self);
	replaced = check_replaced(cluster);
	return replaced != NIL ? replaced : check_other_groups(cluster);
}

/* Adds the finding for a server that is listed but is no member, by its answer to raft.node_status(). */
static List *
add_non_member(List *findings, const RaftNodeRow *self, const RaftAnswer *answer)
{
	if (names_group(answer, NODE_STATUS_GROUP, self->former_group) && !raft_has_answered(answer, NODE_STATUS_STATE, "empty"))
		return raft_add_finding(findings, "former member", NULL, answer->name, NULL,
								raft_has_answered(answer, NODE_STATUS_STATE, "working") ?
								"It is still in the group from before raft_recover(), which has a leader of its own." :
								"It is still in the group from before raft_recover(), which could elect a leader of its own.");
	if (raft_has_answered(answer, NODE_STATUS_STATE, "empty") || raft_has_answered(answer, NODE_STATUS_STATE, "forming") ||
		raft_server_is_new(answer))
		return raft_add_finding(findings, "waiting", NULL, answer->name, NULL, "It is new, and has not joined yet.");
	return raft_add_finding(findings, "no member", NULL, answer->name, NULL,
							psprintf("It is in raft_pg.members, but not in the group%s.",
									 answer->error != NULL ? ", and does not answer" : ", and has data of its own"));
}

/* Returns true if one of the cluster's servers has this name. */
static bool
is_member(const RaftCluster *cluster, const char *name)
{
	for (int i = 0; i < cluster->n_servers; i++)
	{
		if (strcmp(cluster->servers[i].member.name, name) == 0)
			return true;
	}
	return false;
}

/* Returns the findings about the servers in raft_pg.members that are no members. */
static List *
check_listed(const RaftCluster *cluster, const RaftNodeRow *self)
{
	List	   *findings = NIL;
	List	   *missing = NIL;
	RaftGroup  *group = raft_my_group();
	RaftAnswer *answers;

	foreach_ptr(RaftGroupMember, listed, raft_listed_servers())
	{
		if (!is_member(cluster, listed->name))
			missing = lappend(missing, listed);
	}
	answers = ask_node_status(self->node, missing);
	for (int i = 0; i < list_length(missing); i++)
	{
		/* Skip a server that has joined while we were asking. */
		if (group == NULL || raft_member_by_name(group, answers[i].name) == NULL)
			findings = add_non_member(findings, self, &answers[i]);
	}
	return findings;
}

/* Returns true, and fills *refusal, if a member of a database's former group has lately called. */
static bool
find_former_member(Oid database, RaftStreamRefusal *refusal)
{
	return raft_refusals_get(database, 0, refusal) && refusal->is_former &&
		!TimestampDifferenceExceeds(refusal->last, GetCurrentTimestamp(),
									RAFT_LINK_MAX_REFUSED_BACKOFF_MS * 3 / 2);
}

/*
 * Adds a finding if a member of our former group has lately tried to open a stream, as it does
 * when it starts.  That finds those whose addresses we no longer know.  "asked" lists the servers
 * whose present state we know better.
 */
static List *
check_refused_streams(List *findings, const RaftCluster *cluster, const List *asked)
{
	RaftStreamRefusal refusal;

	/* A former member's main group stops its other nodes, perhaps before they have called us. */
	if (!find_former_member(MyDatabaseId, &refusal) &&
		!(raft_follows_main_database() && find_former_member(raft_roles_database(), &refusal)))
		return findings;
	if (is_member(cluster, refusal.name))
		return findings;		/* an empty server has taken its place since */
	foreach_ptr(const RaftGroupMember, server, asked)
	{
		if (strcmp(server->name, refusal.name) == 0)
			return findings;
	}
	return raft_add_finding(findings, "former member", NULL, pstrdup(refusal.name), NULL,
							psprintf("It is still in the group from before raft_recover(), and has tried to connect at %s.",
									 timestamptz_to_str(refusal.last)));
}

List *
raft_check_members(const RaftCluster *cluster)
{
	List	   *findings = NIL;
	List	   *asked = NIL;
	RaftNodeRow self;

	if (!raft_node_row_read(&self) || !raft_cluster_node_runs(&cluster->current->nodes[cluster->self]))
		return NIL;
	if (raft_roles_database() == MyDatabaseId && strcmp(self.node, raft_node_name) == 0)
	{
		asked = raft_listed_servers();
		findings = check_listed(cluster, &self);
		for (int i = 0; i < cluster->n_servers && raft_starts_from_settings(MyDatabaseId); i++)
		{
			const RaftGroupMember *member = &cluster->servers[i].member;
			const char *missing = raft_conninfo_missing_options(member->conninfo, raft_member_options);

			if (missing != NULL && member->conninfo[0] != '\0')
				findings = raft_add_finding(findings, "member options", NULL, member->name, "raft_pg.member_options",
											psprintf("The members connect to it without this setting's value of %s.",
													 missing));
		}
	}
	return check_refused_streams(findings, cluster, asked);
}
