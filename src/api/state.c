/*-------------------------------------------------------------------------
 *
 * state.c
 *	  raft_state(), raft_is_leader(), raft_leader() and the rows of raft.members.
 *
 * These only read what the workers have published in shared memory, and the row of raft.node.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/row.h"
#include "membership/members.h"
#include "miscadmin.h"
#include "server/proposal/confchange.h"

RAFT_SQL_FUNCTION(raft_sql_state);
RAFT_SQL_FUNCTION(raft_sql_is_leader);
RAFT_SQL_FUNCTION(raft_sql_leader);
RAFT_SQL_FUNCTION(raft_sql_members);

/* raft_state() returns one row about this database's node, even if it has none or is stopped. */
Datum
raft_sql_state(PG_FUNCTION_ARGS)
{
	RaftNodeState *node = raft_node_state(MyDatabaseId);
	Row			row = {0};

	add_text(&row, node->row.node);
	if (node->is_running)
	{
		add_text(&row, raft_role_name(node->status.role));
		add_number(&row, node->status.term);
		add_text(&row, raft_group_member_name(node->group, node->leadership.leader));
		add_number(&row, node->status.commit);
		add_number(&row, node->applier.visible);
		add_number(&row, node->status.last);
		add(&row, BoolGetDatum(node->leadership.has_quorum), false);
	}
	else
		add_nulls(&row, 7);
	add_text(&row, node->state);
	add_text(&row, raft_shown_reason(node->reason, node->causes));
	add_text(&row, node->is_running ? raft_describe_change(node->group) : NULL);
	RETURN_ROW(row);
}

/* raft_is_leader() returns true if this node leads and has recently heard from a majority. */
Datum
raft_sql_is_leader(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(raft_my_leadership().is_leader);
}

/* raft_leader() returns the leader's name, or null if this node knows of no current leader. */
Datum
raft_sql_leader(PG_FUNCTION_ARGS)
{
	RaftGroup  *group = raft_my_group();
	char	   *name = group == NULL ? NULL : raft_group_member_name(group, raft_my_leadership().leader);

	if (name == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(name));
}

/* --- raft.members --- */

/*
 * raft.member_list() returns the rows of the view raft.members, one for each member of the active
 * configuration.  During a joint configuration, the column "change" says how the member's kind is
 * changing.
 */
Datum
raft_sql_members(PG_FUNCTION_ARGS)
{
	RaftGroupMember *members;
	RaftNodeRow node;
	RaftLeadership leadership = raft_my_leadership();
	bool		is_joint = false;
	int			n;

	InitMaterializedSRF(fcinfo, 0);
	if (!raft_node_row_read(&node))
		return (Datum) 0;

	n = raft_last_known_members(&node, &members);

	for (int i = 0; i < n; i++)
		is_joint |= (members[i].flags & RAFT_MEMBER_OUTGOING) != 0;

	for (int i = 0; i < n; i++)
	{
		Row			row = {0};

		add_text(&row, members[i].name);
		add(&row, Int32GetDatum((int32) members[i].id), false);
		add_text(&row, raft_member_kind_name(members[i].flags));
		add_text(&row, members[i].conninfo);
		add(&row, BoolGetDatum(members[i].id == node.node_id), false);
		add(&row, BoolGetDatum(members[i].id == leadership.leader), false);
		add_text(&row, raft_member_change(members[i].flags, is_joint));
		put_row(fcinfo, &row);
	}
	return (Datum) 0;
}
