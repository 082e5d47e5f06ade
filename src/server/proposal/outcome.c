/*-------------------------------------------------------------------------
 *
 * outcome.c
 *	  Reports the outcome of a proposal to the client, and describes why the log has no room.
 *
 * The SQLSTATE tells the client what to do: connect to the leader (25006), try again
 * (57P03, 53400, 40001), or find out first what happened (08007).  All except 08007 say
 * definitely whether the command will be applied.
 *
 * These errors refer to a single command.  If the statement has already put another one
 * into the log, session/statement_errors.c turns any error into 08007.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "server/group/health.h"
#include "server/group/status.h"
#include "server/log/log.h"
#include "server/net/inbox.h"
#include "server/net/peer.h"
#include "server/proposal/outcome.h"
#include "util/secrets.h"
#include "utils/timestamp.h"

bool
raft_outcome_handed_over(RaftOutcome outcome)
{
	switch (outcome)
	{
		case RAFT_OUTCOME_PLACED:
		case RAFT_OUTCOME_APPLIED:
		case RAFT_OUTCOME_FAILED:
		case RAFT_OUTCOME_UNKNOWN:
			return true;
		default:
			return false;
	}
}

/*
 * Raises the error for a proposal on a node that is not the leader.  "leader" is 0 if no leader is
 * known.  The hint shows only the leader's host, port and database.  The rest of its connection
 * string says how the members log in there, which an application must not imitate.
 */
static void
report_not_leader(RaftGroup *group, RaftNodeId leader)
{
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);
	const RaftGroupMember *found = raft_group_find_member(members, n, leader);

	ereport(ERROR,
			(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
			 errmsg("this node is not the leader of its Raft group"),
			 found != NULL ? errdetail("The leader is node \"%s\".", found->name) :
			 errdetail("No leader is known here."),
			 found != NULL && found->conninfo[0] != '\0' ?
			 errhint("Connect to \"%s connect_timeout=3\".", raft_conninfo_normalize(found->conninfo, true)) :
			 errhint("Connect to the leader.")));
}

static void
report_stopped(RaftGroup *group)
{
	(void) raft_group_check_failed(group);
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("Raft was stopped in this database"),
			 errdetail("The command was not appended.")));
}

/*
 * Returns a sentence for each member to which this node has no stream, with the last error.  These
 * are the likely reason why no leader is known.
 */
static char *
describe_unreachable(RaftGroup *group)
{
	RaftGroupLinks *links = palloc(sizeof(RaftGroupLinks));
	StringInfoData text;

	raft_group_get_links(group, links);
	initStringInfo(&text);
	for (int i = 0; i < links->n; i++)
	{
		const RaftLinkStats *link = &links->of[i];
		char	   *name = raft_group_member_name(group, link->id);

		if (link->link == RAFT_LINK_STREAMING || name == NULL)
			continue;
		appendStringInfo(&text, "  Node \"%s\": %s.", name,
						 link->last_error[0] ? link->last_error : "not connected yet");
	}
	return text.data;
}

static bool
is_forming(RaftGroup *group)
{
	RaftGroupMember *members;
	int			n_members = raft_group_get_members(group, &members);

	for (int i = 0; i < n_members; i++)
	{
		if ((members[i].flags & RAFT_MEMBER_VOTES) != 0 && members[i].log_id == 0)
			return true;
	}
	return false;
}

char *
raft_describe_awaited(RaftGroup *group)
{
	RaftGroupLinks *links;
	StringInfoData text;

	if (!is_forming(group))
		return NULL;
	links = palloc(sizeof(RaftGroupLinks));
	raft_group_get_links(group, links);
	initStringInfo(&text);
	for (int i = 0; i < links->n; i++)
	{
		const RaftLinkStats *link = &links->of[i];
		char	   *name = raft_group_member_name(group, link->id);
		bool		reached = link->link == RAFT_LINK_STREAMING;

		if ((reached && raft_inbox_connected(group->inboxes, link->id)) || name == NULL)
			continue;
		appendStringInfo(&text, "%snode \"%s\" ", text.len > 0 ? "; " : "", name);
		if (reached)
			appendStringInfoString(&text, "has not reached this node yet");
		else
			appendStringInfo(&text, "%s this node: %s",
							 link->refused_since != 0 ? "refuses" : "is not reached by",
							 link->last_error[0] != '\0' ? link->last_error : "not connected yet");
	}
	return text.len > 0 ? text.data : NULL;
}

void
raft_check_quorum_room(RaftGroup *group)
{
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));

	raft_group_get_status(group, status);
	if (status->quorum_full)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("the Raft logs of the other members are full"),
				 errdetail("The statement has no effect.  %s",
						   raft_describe_successors(group, status, RAFT_ANY_SUCCESSOR)),
				 errhint("There is room again when enough members have applied their logs.  pg_stat_raft_cluster shows what keeps them from it.")));
}

/*
 * If this node is still starting and has recorded what it waits for, raises the error for a
 * timed-out command with that reason.  Otherwise returns.  For example, the initial members of a group all wait
 * for each other before they create their logs (worker/initial_members.c).
 */
static void
check_not_starting(RaftGroup *group)
{
	char		error[512];
	char		hint[512];

	if (raft_group_get_state(group, error, hint) == RAFT_GROUP_STARTING && error[0] != '\0')
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("no leader took the command in time"),
				 errdetail("The command was not appended.  This node is still starting: %s.", error),
				 hint[0] != '\0' ? errhint("%s", hint) : 0));
}

/*
 * Raises the error for a command that timed out before the node worker took it from the queue, with
 * the best available reason: for example, no leader is known, or the worker is stuck or busy.
 */
static void
report_not_taken(RaftGroup *group)
{
	RaftLeadership leadership;
	char	   *awaited = raft_describe_awaited(group);

	check_not_starting(group);
	raft_group_get_leadership(group, &leadership);
	if (!leadership.stale)
		raft_check_quorum_room(group);
	if (leadership.stale || (leadership.is_leader && awaited == NULL))
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("the node worker of this server did not take the command in time"),
				 errdetail("The command was not appended.  The process with PID %d %s.",
						   (int) raft_group_worker_pid(group, RAFT_WORKER_NODE),
						   leadership.stale ? "is not responding" : "leads the group, and is busy"),
				 errhint("See what that process waits for, and whether its disk is slow.")));
	if (awaited != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("no leader took the command in time"),
				 errdetail("The command was not appended.  The group is being formed: %s.",
						   awaited),
				 errhint("All members have to be running and reachable once; from then on a majority is enough.")));
	ereport(ERROR,
			(errcode(ERRCODE_CANNOT_CONNECT_NOW),
			 errmsg("no leader took the command in time"),
			 errdetail("The command was not appended.  No leader is known.%s",
					   describe_unreachable(group)),
			 errhint("A majority of the group's nodes has to be running and reachable.")));
}

char *
raft_describe_retention(RaftGroup *group, const RaftRetention *retention)
{
	char	   *name = retention->by == 0 ? NULL : raft_group_member_name(group, retention->by);

	if (name == NULL && retention->from == 0)
		return pstrdup("No member is missing entries now.");
	if (name == NULL)
		return psprintf("Some member does not have entries from index %llu on; the leader knows which.",
						(unsigned long long) retention->from);
	if (retention->from == 0)
		return psprintf("Node \"%s\" has confirmed nothing to this leader since %s; what it is missing is unknown.",
						name, timestamptz_to_str(retention->since));
	if (retention->by == group->node_id)
		return psprintf("Node \"%s\" itself has not applied the entries from index %llu on, and nothing since %s.",
						name, (unsigned long long) retention->from,
						timestamptz_to_str(retention->since));
	return psprintf("Node \"%s\" does not have the entries from index %llu on, and has confirmed nothing since %s.",
					name, (unsigned long long) retention->from,
					timestamptz_to_str(retention->since));
}

const char *
raft_log_trouble_text(RaftLogTrouble trouble)
{
	switch (trouble)
	{
		case RAFT_LOG_HAS_ROOM:
			return NULL;
		case RAFT_LOG_NO_BYTES:
			return "the Raft log has no room for the first entry of another leader";
		case RAFT_LOG_NO_TERMS:
			return "the Raft log contains entries of so many terms that there is no room for another";
	}
	return NULL;
}

/*
 * Returns raft_describe_retention() for the group's current status: a sentence that says for which member the log
 * must keep old entries.
 */
static char *
describe_retention(RaftGroup *group)
{
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));

	raft_group_get_status(group, status);
	return raft_describe_retention(group, &status->retention);
}

bool
raft_entry_is_committed(RaftGroup *group, RaftIndex index, RaftTerm term)
{
	RaftEntry	entry;

	if (index == 0 || raft_group_ready(group) < index)
		return false;
	pg_read_barrier();
	return raft_group_term(group) == term ||
		(raft_log_get_entry(group->log, group->log_file, index, &entry) && entry.term == term);
}

/*
 * Raises ERROR 08007 for a command that the node worker had taken, but whose wait ended before its
 * result was known.  The message says whether the command is known to be applied, known to be
 * committed, or neither.
 */
static void
report_open(RaftGroup *group, const RaftProposalResult *result)
{
	unsigned long long index = result->index;
	unsigned long long term = result->term;
	bool		is_committed_now = raft_entry_is_committed(group, index, term) &&
		group->database == MyDatabaseId;
	bool		committed = is_committed_now || result->is_committed;
	bool		applied = result->outcome == RAFT_OUTCOME_APPLIED ||
		result->outcome == RAFT_OUTCOME_FAILED ||
		(is_committed_now && raft_group_visible(group) >= index);
	char	   *reason = result->interrupted ?
		psprintf("The wait for it ended with \"%s\".  ", result->interrupted) : "";
	RaftApplierStatus applier;

	if (applied)
		ereport(ERROR,
				(errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN),
				 errmsg("the command was applied, but its result is lost"),
				 errdetail("%sIt was applied at index %llu of term %llu.", reason, index, term),
				 errhint("Do not propose it again.")));
	if (committed)
	{
		raft_group_get_applier(group, &applier);
		ereport(ERROR,
				(errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN),
				 errmsg("the command is committed, but its result is not known yet"),
				 applier.last_error[0] == '\0' ?
				 errdetail("%sIt is committed at index %llu of term %llu and will be applied on every node.",
						   reason, index, term) :
				 errdetail("%sIt is committed at index %llu of term %llu; the applier of this node cannot continue: %s",
						   reason, index, term,
						   raft_shown_error(applier.last_error_code, applier.last_error)),
				 applier.last_error[0] == '\0' ?
				 errhint("Do not propose it again.  raft_wait(index, term) waits until it is applied.") :
				 errhint("It is applied once the cause is gone, which \"pg_stat_raft\".\"apply_error\" shows.  raft_wait(index, term) waits for that.")));
	}
	ereport(ERROR,
			(errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN),
			 errmsg("the outcome of the command is unknown"),
			 index == 0 ?
			 errdetail("%sIt was handed to the leader; it may or may not be applied later.",
					   reason) :
			 errdetail("%sIt is at index %llu of term %llu in the leader's log; it may or may not be applied later.",
					   reason, index, term),
			 index == 0 ? 0 :
			 errhint("Call raft_wait(index, term) to find out whether it was applied.")));
}

void
raft_proposal_check(RaftGroup *group, const RaftProposalResult *result)
{
	if (result->interrupted != NULL)
		report_open(group, result);

	switch (result->outcome)
	{
		case RAFT_OUTCOME_PLACED:
		case RAFT_OUTCOME_APPLIED:
			return;

		case RAFT_OUTCOME_NOT_LEADER:
			report_not_leader(group, result->leader);
			break;

		case RAFT_OUTCOME_STOPPED:
			report_stopped(group);
			break;

		case RAFT_OUTCOME_FAILED:
			ereport(ERROR,
					(errcode(result->sqlstate),
					 errmsg_internal("%s", result->message),
					 errdetail("The command was committed at index %llu; this error is its result on every node that has the same tables and functions.",
							   (unsigned long long) result->index),
					 result->sqlstate == RAFT_ERRCODE_NOT_REGISTERED ?
					 errhint(RAFT_HINT_NOT_REGISTERED) : 0));
			break;

		case RAFT_OUTCOME_NO_LEADER:
			report_not_taken(group);
			break;

		case RAFT_OUTCOME_SUPERSEDED:
			ereport(ERROR,
					(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
					 errmsg("the command was superseded by an entry of another leader"),
					 errdetail("The command at index %llu of term %llu will never be applied.",
							   (unsigned long long) result->index,
							   (unsigned long long) result->term),
					 errhint("The command can be proposed again.")));
			break;

		case RAFT_OUTCOME_LOG_FULL:
			if (result->leader != 0 && result->leader != group->node_id)
				ereport(ERROR,
						(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
						 errmsg("the Raft log of the leader, or of too many other members, is full"),
						 errdetail("The command was not appended."),
						 errhint("The leader is node \"%s\": see pg_stat_raft there, and pg_stat_raft_cluster.",
								 raft_group_member_name(group, result->leader))));
			raft_check_quorum_room(group);
			ereport(ERROR,
					(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
					 errmsg("the Raft log is full"),
					 errdetail("The command was not appended. %s", describe_retention(group)),
					 errhint("Remove what keeps the leader from applying entries; see pg_stat_raft. They are dropped once they are applied.")));
			break;

		case RAFT_OUTCOME_OUTDATED:
			/* not reached: propose_config() in confchange.c handles this outcome by retrying */
			elog(ERROR, "a configuration was refused");
			break;

		case RAFT_OUTCOME_PENDING:
		case RAFT_OUTCOME_UNKNOWN:
			report_open(group, result);
			break;
	}
}
