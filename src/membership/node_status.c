/*-------------------------------------------------------------------------
 *
 * node_status.c
 *	  Both sides of raft.node_status(), by which a database says whether it belongs to a group.
 *
 * Before a server begins a group from its settings, it asks all of raft_pg.members, so that it does
 * not begin a second one.  The starter worker (provisioning/starter.c) does that on an empty server, and
 * raft_start() on one that has data.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "commands/dbcommands.h"
#include "membership/membership.h"
#include "membership/node_status.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "server/instance/node_label.h"
#include "server/net/outdated.h"
#include "server/tables/preexisting_data.h"
#include "utils/lsyscache.h"
#include "utils/timestamp.h"
#include "worker/initial_members.h"

/*
 * Like raft_members_now(), but on a node that has joined later, never returns the configuration from before the
 * group was formed.  That node's log may begin with that configuration, and another server's starter worker would
 * then take the node for an initial member.
 */
static int
known_members(const RaftNodeRow *row, RaftGroupMember **members)
{
	int			n = raft_members_now(row, members);

	return n > 0 && (*members)[0].log_id != 0 ? n :
		raft_group_decode_members((const uint8 *) VARDATA(row->bootstrap),
								  VARSIZE(row->bootstrap) - VARHDRSZ, members);
}

bool
raft_node_is_formed(const RaftNodeRow *row)
{
	RaftGroupMember *members;

	return row->log_id != 0 || (known_members(row, &members) > 0 && members[0].log_id != 0) ||
		strcmp(raft_initial_member_describe(row), "formed") == 0;
}

/*
 * Returns a word, such as "empty" or "working", that says whether this database belongs to a
 * group, for raft.node_status().  Fills in *row with the node's identity, and *log_id with the id that
 * the group has recorded for the log of "member"; of two members with that name, the newer one
 * counts.
 */
const char *
raft_node_status(const char *member, RaftNodeRow *row, uint64 *log_id)
{
	RaftLeadership leadership = raft_my_leadership();
	RaftGivenMembers listed;
	RaftGroupMember *members;

	if (raft_node_row_read(row))
	{
		const char *state = !raft_node_is_formed(row) ? "forming" : leadership.has_quorum ? "working" : "formed";

		for (int i = known_members(row, &members) - 1; i >= 0 && *log_id == 0; i--)
			*log_id = strcmp(members[i].name, member) == 0 ? members[i].log_id : 0;
		return state;
	}
	if (raft_find_data() != NULL)
		return raft_node_row_read(row) ? raft_node_status(member, row, log_id) : "data";
	if (raft_starts_from_settings(MyDatabaseId))
		raft_describe_listed(NULL, row, &listed);
	return "empty";
}

void
raft_ask_node_status(const char *node, const RaftGivenMembers *members, RaftAnswer *answers)
{
	for (int i = 0; i < members->n; i++)
	{
		answers[i].name = members->item[i].name;
		answers[i].conninfo = members->item[i].conninfo;
		answers[i].check = RAFT_ACCEPT_ANY_SERVER;
		answers[i].query = psprintf("SELECT * FROM " RAFT_SCHEMA ".node_status(%s)", raft_literal(node));
	}
	raft_ask_members(answers, members->n, node, raft_connect_timeout_ms);
}

bool
raft_has_answered(const RaftAnswer *answer, int column, const char *value)
{
	return answer->error == NULL && strcmp(raft_answer_text(answer, column), value) == 0;
}

bool
raft_has_replaced(const RaftAnswer *answer, const char *group_id)
{
	return answer->error == NULL &&
		(raft_has_answered(answer, NODE_STATUS_FORMER_GROUP, group_id) ||
		 raft_group_replaces(raft_answer_text(answer, NODE_STATUS_GROUP), group_id));
}

bool
raft_server_is_new(const RaftAnswer *answer)
{
	/* It has the SQLSTATE of a server that starts, so that all callers wait for it quietly. */
	return raft_answer_failed_in(answer, "check_members_role");
}

const char *
raft_bootstrap_obstacle(const RaftAnswer *answer, const RaftNodeRow *wanted)
{
	if (answer->error != NULL)
		return answer->is_not_ready ? "is not ready yet" :
			answer->reached ? "cannot be asked" : "cannot be reached";
	if (raft_has_answered(answer, NODE_STATUS_STATE, "formed"))
		return "is a member";
	if (raft_has_answered(answer, NODE_STATUS_STATE, "data"))
		return "has objects or has left, and was not started by raft_start()";
	if (!raft_has_answered(answer, NODE_STATUS_NODE, answer->name) ||
		!raft_has_answered(answer, NODE_STATUS_GROUP, raft_group_id_text(wanted->group_id)))
		return "has another \"raft_pg.node\" or other \"raft_pg.members\"";
	if (strcmp(answer->name, wanted->node) == 0 &&
		!raft_has_answered(answer, NODE_STATUS_STARTED, psprintf(INT64_FORMAT, PgStartTime)))
		return "is another server than this one";
	return NULL;
}

/*
 * Returns true if a member's answer shows that it belongs to a group.  We ignore a member that is still forming
 * the group of raft_pg.members: it cannot finish that without us, and will join our group instead.
 */
static bool
is_in_group(const RaftAnswer *answer, const RaftNodeRow *wanted)
{
	if (raft_has_answered(answer, NODE_STATUS_STATE, "forming"))
		return raft_bootstrap_obstacle(answer, wanted) != NULL;
	return raft_has_answered(answer, NODE_STATUS_STATE, "formed") ||
		raft_has_answered(answer, NODE_STATUS_STATE, "working");
}

/*
 * Returns true if a server that has failed to answer raft.node_status() has no node for this
 * database.  That is usual for a standby of ours, which cannot create the extension or the members'
 * role.
 */
static bool
has_no_node(const RaftAnswer *failed, const char *self)
{
	RaftAnswer	label = {.name = failed->name,.conninfo = failed->conninfo};

	if (!failed->reached)
		return raft_server_is_new(failed) || failed->lacks_database;
	label.check = RAFT_ACCEPT_ANY_SERVER;
	label.query = psprintf("SELECT FROM pg_catalog.pg_shseclabel l, pg_catalog.pg_database d"
						   " WHERE provider = 'raft_pg' AND objoid = d.oid AND datname = %s",
						   raft_literal(get_database_name(MyDatabaseId)));
	raft_ask_members(&label, 1, self, raft_connect_timeout_ms);
	return label.error == NULL && label.n_rows == 0;
}

/*
 * Checks that this database may begin a group alone.  This server need not answer, since the
 * members' role may not exist yet.
 */
void
raft_check_may_adopt(const RaftNodeRow *wanted, const RaftGivenMembers *members)
{
	RaftAnswer	answers[RAFT_MAX_MEMBERS] = {{0}};

	raft_ask_node_status(wanted->node, members, answers);
	for (const RaftAnswer *answer = answers; answer < answers + members->n; answer++)
	{
		bool		is_self = strcmp(answer->name, wanted->node) == 0;

		/* Leading the main group proves that the others have no group for a further database. */
		if (answer->error != NULL && !is_self && !raft_follows_main_database() &&
			!has_no_node(answer, wanted->node))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("could not ask node \"%s\" whether it belongs to a Raft group",
							answer->name),
					 errdetail_internal("%s", answer->error),
					 errhint("Start that server, or let it admit this one.  "
							 "If it has never been a member, you can instead leave it out of "
							 "\"raft_pg.members\" until after this call.")));
		if (answer->error != NULL)
			continue;
		if (is_self != raft_has_answered(answer, NODE_STATUS_STARTED, psprintf(INT64_FORMAT, PgStartTime)))
			ereport(ERROR,
					(errcode(ERRCODE_CONFIG_FILE_ERROR),
					 errmsg("this server is not node \"%s\" of \"raft_pg.members\"", wanted->node),
					 errhint("Correct \"raft_pg.node\" or the list, and reload.")));
		if (is_in_group(answer, wanted))
			ereport(ERROR,
					(errcode(RAFT_ERRCODE_PREEXISTING_DATA),
					 errmsg("cannot begin a Raft group, because node \"%s\" belongs to one", answer->name),
					 errhint("To join that group, empty this server.  To keep the data of this server instead, empty the others.")));
	}
}
