/*-------------------------------------------------------------------------
 *
 * cluster.c
 *	  Builds the rows of pg_stat_raft_cluster: how every member describes itself now, and what the
 *	  leader knows about that member.
 *
 * We query raft.report() on each other member, and raft.own_report() on this node, which needs no
 * connection.  The first row of a report is about the reporting member itself.  The leader's
 * report has another row for each peer, so that we know something about members that we cannot
 * reach.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "membership/members.h"
#include "membership/remote.h"
#include "server/net/peer.h"
#include "utils/tuplestore.h"
#include "verify/verify.h"

/*
 * The queries by which pg_stat_raft_cluster gets the state of another member, and of this node.
 * SECONDS() turns an interval into text such as "1.5 s", which does not depend on either server's
 * IntervalStyle.
 */
#define SECONDS(column) \
	" pg_catalog.date_part('epoch', " column ")::pg_catalog.text OPERATOR(pg_catalog.||) ' s'"
#define REPORT \
	"SELECT node, version, role, term, leader, has_quorum, durable_index, commit_index," \
	" applied_index, state, reason, match_index," \
	" flush_lag_entries," SECONDS("flush_lag") ", replay_lag_entries," SECONDS("replay_lag") \
	"," SECONDS("takeover_time") ", pending_restart FROM " RAFT_SCHEMA
#define REPORT_OF_OTHER		REPORT ".report()"
#define REPORT_OF_SELF		REPORT ".own_report()"

/* The result columns of the queries REPORT_OF_OTHER and REPORT_OF_SELF. */
enum
{
	REPORT_NODE, REPORT_VERSION, REPORT_ROLE, REPORT_TERM, REPORT_LEADER, REPORT_HAS_QUORUM,
	REPORT_DURABLE, REPORT_COMMIT, REPORT_APPLIED, REPORT_STATE, REPORT_REASON,
	REPORT_MATCH, REPORT_FLUSH_ENTRIES, REPORT_FLUSH_LAG, REPORT_REPLAY_ENTRIES, REPORT_REPLAY_LAG,
	REPORT_TAKEOVER, REPORT_RESTART, REPORT_COLUMNS
};

/* The result columns of raft.cluster(), on which pg_stat_raft_cluster is built. */
enum
{
	ROW_NODE, ROW_NODE_ID, ROW_KIND, ROW_ROLE, ROW_REACHABLE, ROW_VERSION, ROW_TERM, ROW_LEADER,
	ROW_HAS_QUORUM, ROW_MATCH, ROW_COMMIT, ROW_APPLIED, ROW_FLUSH_ENTRIES, ROW_FLUSH_LAG,
	ROW_REPLAY_ENTRIES, ROW_REPLAY_LAG, ROW_STATE, ROW_REASON, ROW_TAKEOVER, ROW_HOST, ROW_RESTART,
	ROW_COLUMNS
};

/*
 * Sets answer->error if the answer does not have the rows and columns of raft.report(), or comes
 * from another node than the one that we meant to ask.
 */
static void
check_answer(RaftAnswer *answer)
{
	const char *node;

	if (answer->error != NULL)
		return;
	if (answer->n_rows < 1 || answer->n_columns != REPORT_COLUMNS)
	{
		answer->error = pstrdup("the answer of the server is not that of this version of raft_pg");
		return;
	}
	node = raft_answer_value(answer, 0, REPORT_NODE);
	if (node != NULL && strcmp(node, answer->name) != 0)
		answer->error = psprintf("the connection string leads to node \"%s\"", node);
}

/*
 * Returns the current leader's answer to raft.report(), or NULL if there is none.  Of the members
 * that claim to lead with a quorum, that is the one with the highest term.
 */
static const RaftAnswer *
find_leader(const RaftAnswer *answers, int n)
{
	const RaftAnswer *leader = NULL;
	uint64		highest = 0;

	for (int i = 0; i < n; i++)
	{
		const char *role = raft_answer_value(&answers[i], 0, REPORT_ROLE);
		const char *term = raft_answer_value(&answers[i], 0, REPORT_TERM);
		const char *has_quorum = raft_answer_value(&answers[i], 0, REPORT_HAS_QUORUM);

		if (answers[i].error != NULL || role == NULL || term == NULL || has_quorum == NULL ||
			strcmp(role, raft_role_name(RAFT_LEADER)) != 0 || has_quorum[0] != 't')
			continue;
		if (leader == NULL || strtou64(term, NULL, 10) > highest)
		{
			leader = &answers[i];
			highest = strtou64(term, NULL, 10);
		}
	}
	return leader;
}

/*
 * Fills in the columns of a member's row in pg_stat_raft_cluster that come from its own answer to
 * raft.report().  If the query has failed, sets the state to "unreachable" or "unknown", and the
 * reason to the error.
 */
static void
add_own_report(const char **row, const RaftAnswer *answer)
{
	static const int columns[][2] = {
		{ROW_ROLE, REPORT_ROLE}, {ROW_VERSION, REPORT_VERSION}, {ROW_TERM, REPORT_TERM},
		{ROW_LEADER, REPORT_LEADER}, {ROW_HAS_QUORUM, REPORT_HAS_QUORUM},
		{ROW_COMMIT, REPORT_COMMIT}, {ROW_APPLIED, REPORT_APPLIED},
		{ROW_REPLAY_ENTRIES, REPORT_REPLAY_ENTRIES}, {ROW_REPLAY_LAG, REPORT_REPLAY_LAG},
		{ROW_STATE, REPORT_STATE}, {ROW_REASON, REPORT_REASON}, {ROW_TAKEOVER, REPORT_TAKEOVER},
		{ROW_RESTART, REPORT_RESTART}
	};

	row[ROW_REACHABLE] = answer->reached ? "t" : "f";
	if (answer->error != NULL)
	{
		row[ROW_STATE] = answer->reached ? "unknown" : "unreachable";
		row[ROW_REASON] = answer->error;
		return;
	}
	for (int i = 0; i < (int) lengthof(columns); i++)
		row[columns[i][0]] = raft_answer_value(answer, 0, columns[i][1]);
}

/*
 * Fills in the columns of a member's row in pg_stat_raft_cluster that come from the leader's
 * answer to raft.report(); "leader" is NULL if there is no leader.  "answer" is the member's own
 * answer.
 *
 * The leader's figures for the replay lag replace the member's own, because the member does not
 * know of the entries that it lacks.  But the leader cannot tell the age of entries that it has
 * dropped from its log, so where its value is null, the member's value stays.
 */
static void
add_leaders_report(const char **row, const RaftAnswer *answer, const RaftAnswer *leader)
{
	static const int columns[][2] = {
		{ROW_MATCH, REPORT_MATCH}, {ROW_FLUSH_ENTRIES, REPORT_FLUSH_ENTRIES},
		{ROW_FLUSH_LAG, REPORT_FLUSH_LAG}, {ROW_REPLAY_ENTRIES, REPORT_REPLAY_ENTRIES},
		{ROW_REPLAY_LAG, REPORT_REPLAY_LAG}
	};

	if (leader == NULL)
		return;
	if (leader == answer)
	{
		row[ROW_MATCH] = raft_answer_value(leader, 0, REPORT_DURABLE);
		row[ROW_FLUSH_ENTRIES] = "0";
		row[ROW_FLUSH_LAG] = "0";
		return;
	}
	for (int i = 1; i < leader->n_rows; i++)
	{
		const char *node = raft_answer_value(leader, i, REPORT_NODE);

		if (node == NULL || strcmp(node, answer->name) != 0)
			continue;
		for (int k = 0; k < (int) lengthof(columns); k++)
		{
			const char *value = raft_answer_value(leader, i, columns[k][1]);

			if (value != NULL)
				row[columns[k][0]] = value;
		}

		/*
		 * If the member's postmaster hangs, we cannot connect, but its node worker still reports
		 * its state to the leader.  Show that state then.
		 */
		if (answer->error != NULL && raft_answer_value(leader, i, REPORT_STATE) != NULL)
		{
			row[ROW_STATE] = raft_answer_value(leader, i, REPORT_STATE);
			row[ROW_REASON] = psprintf("it reports that it cannot serve clients, and its server does not answer: %s",
									   answer->error);
		}
		return;
	}
}

/*
 * Adds one member's row of pg_stat_raft_cluster to the result.  It is built from the answers to
 * raft.report() of that member and of the leader (NULL if there is none).
 */
static void
put_member(ReturnSetInfo *result, const RaftGroupMember *member, const RaftAnswer *answer,
		   const RaftAnswer *leader)
{
	const char *row[ROW_COLUMNS] = {NULL};
	AttInMetadata *in = TupleDescGetAttInMetadata(result->setDesc);

	if (result->setDesc->natts != ROW_COLUMNS)
		elog(ERROR, "a row of %d columns does not fit a view of %d", ROW_COLUMNS,
			 result->setDesc->natts);
	row[ROW_NODE] = member->name;
	row[ROW_NODE_ID] = psprintf("%u", member->id);
	row[ROW_KIND] = raft_member_kind_name(member->flags);
	row[ROW_HOST] = raft_conninfo_host(member->conninfo);
	add_own_report(row, answer);
	add_leaders_report(row, answer, leader);
	tuplestore_puttuple(result->setResult, BuildTupleFromCStrings(in, (char **) row));
}

/*
 * Queries raft.report() on all members, in parallel, and adds a row for each member to the result.
 */
void
raft_ask_reports(ReturnSetInfo *result)
{
	RaftNodeRow node;
	RaftGroupMember *members;
	RaftAnswer	answers[RAFT_MAX_MEMBERS] = {{0}};
	RaftAnswer *others = answers + 1;
	const RaftAnswer *leader;
	int			n_members;
	int			n_others = 0;
	int			position[RAFT_MAX_MEMBERS];

	if (!raft_node_row_read(&node))
		return;

	/*
	 * answers[0] is for this node, and the other members follow in order.  position[i] is the
	 * index in answers[] for members[i].
	 */
	n_members = raft_members_now(&node, &members);
	answers[0] = (RaftAnswer) {.name = node.node,.query = REPORT_OF_SELF};
	for (int i = 0; i < n_members; i++)
	{
		position[i] = 0;
		if (members[i].id == node.node_id || n_others == RAFT_MAX_MEMBERS - 1)
			continue;
		others[n_others].name = members[i].name;
		others[n_others].conninfo = members[i].conninfo;
		others[n_others].query = REPORT_OF_OTHER;
		others[n_others].check = RAFT_REFUSE_OTHER_GROUP;
		position[i] = ++n_others;
	}
	raft_ask_self(&answers[0]);
	raft_ask_members(others, n_others, node.node, raft_connect_timeout_ms);
	for (int i = 0; i <= n_others; i++)
		check_answer(&answers[i]);

	leader = find_leader(answers, n_others + 1);
	for (int i = 0; i < n_members; i++)
		put_member(result, &members[i], &answers[position[i]], leader);
}
