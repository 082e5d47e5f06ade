/*-------------------------------------------------------------------------
 *
 * transfer.c
 *	  raft_transfer_leadership(): makes another node the leader.
 *
 * The leader's node worker transfers the leadership as soon as the successor is up to date and the open
 * transactions of clients have ended; waiting for those is called draining.  The code here asks the node worker
 * for the transfer, and waits for the outcome.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "mb/pg_wchar.h"
#include "membership/membership.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "server/group/control.h"
#include "server/group/health.h"
#include "server/group/shared.h"
#include "server/instance/priority.h"
#include "server/net/proof.h"
#include "server/proposal/propose.h"
#include "session/preconditions.h"
#include "session/statement_errors.h"
#include "session/termination.h"
#include "storage/ipc.h"
#include "util/pg_private.h"
#include "utils/builtins.h"

/* --- who is to lead --- */

/* Returns true if the configuration lets a member other than this node lead. */
static bool
may_others_lead(RaftGroup *group)
{
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);

	for (int i = 0; i < n; i++)
	{
		if (members[i].id != group->node_id && raft_member_may_lead(members[i].flags))
			return true;
	}
	return false;
}

/*
 * Returns the id of the member with this name, or RAFT_ANY_SUCCESSOR if the name is NULL.  Raises
 * an ERROR if there is no such member, or if it cannot lead.
 */
static RaftNodeId
find_successor(RaftGroup *group, const char *name)
{
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);

	if (name == NULL && !may_others_lead(group))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the group has no other node that can lead")));
	if (name == NULL)
		return RAFT_ANY_SUCCESSOR;

	/*
	 * Search backwards, to find the newest member with this name.  A node that has joined again is
	 * listed twice until its former self has been removed.
	 */
	for (int i = n - 1; i >= 0; i--)
	{
		if (strcmp(members[i].name, name) != 0)
			continue;
		if (!raft_member_may_lead(members[i].flags))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("node \"%s\" cannot lead", name),
					 errdetail("It is a %s.", raft_member_kind_name(members[i].flags))));
		return members[i].id;
	}
	ereport(ERROR,
			(errcode(ERRCODE_UNDEFINED_OBJECT),
			 errmsg("the group has no node \"%s\"", name),
			 errhint("See raft.members.")));
}

/* --- the wait --- */

/*
 * The deadline of a call without a timeout.  After a migration, the successor may need any time to
 * get ready, and waiting costs the clients nothing.  So we only check after each
 * raft_pg.wait_timeout that there is still a successor to wait for.
 */
#define WHILE_CATCHING_UP	PG_UINT64_MAX

/*
 * Returns true if the successor answers and, in all groups, is ready to lead or only needs more time to catch up.
 */
static bool
is_catching_up(RaftGroup *group, RaftNodeId successor)
{
	RaftGroupStatus status;

	raft_group_get_status(group, &status);
	for (const RaftPeerStatus *peer = status.peers; peer < status.peers + status.n_peers; peer++)
		if ((successor == RAFT_ANY_SUCCESSOR || successor == peer->id) &&
			raft_peer_readiness(peer) != RAFT_PEER_UNABLE &&
			raft_others_readiness(group, raft_server_of(&status, peer->id), successor == peer->id,
								  NULL) != RAFT_PEER_UNABLE)
			return true;
	return false;
}

/* Identifies a requested transfer of leadership for the cleanup callback withdraw_request(). */
typedef struct Request
{
	RaftGroup  *group;
	uint32		successor;		/* node id, or RAFT_ANY_SUCCESSOR */
} Request;

/*
 * Withdraws the request for a transfer of leadership when an error or exit ends the session's
 * wait.  This is a callback for PG_ENSURE_ERROR_CLEANUP().
 */
static void
withdraw_request(int code, Datum arg)
{
	Request    *request = (Request *) DatumGetPointer(arg);

	raft_transfer_end(request->group, request->successor);
}

/*
 * Sleeps while our request for a transfer is pending and the node runs.  Returns true if the deadline passes
 * first.
 */
static bool
transfer_times_out(RaftGroup *group, RaftNodeId successor, RaftTime deadline)
{
	long		timeout = -1;

	while (raft_transfer_wanted(group) == successor &&
		   (group->state == RAFT_GROUP_STARTING || group->state == RAFT_GROUP_RUNNING) &&
		   (timeout = raft_remaining_ms(deadline)) != 0)
		ConditionVariableTimedSleep(&group->state_cv, timeout, raft_wait_event("RaftTransfer"));
	return timeout == 0;
}

/*
 * Waits until the node worker has tried the transfer of leadership that we have requested, with or
 * without success, and returns true.  Returns false if the node stops or the deadline passes first;
 * the caller must then withdraw the request.
 */
static bool
await_transfer(RaftGroup *group, RaftNodeId successor, RaftTime deadline)
{
	Request		request = {.group = group,.successor = successor};

	PG_ENSURE_ERROR_CLEANUP(withdraw_request, PointerGetDatum(&request));
	if (deadline != WHILE_CATCHING_UP)
		(void) transfer_times_out(group, successor, deadline);
	else
		while (transfer_times_out(group, successor, raft_deadline_in(raft_wait_timeout_ms)) &&
			   is_catching_up(group, successor))
			continue;
	PG_END_ENSURE_ERROR_CLEANUP(withdraw_request, PointerGetDatum(&request));
	ConditionVariableCancelSleep();
	return raft_transfer_wanted(group) != successor;
}

/*
 * Asks the node worker to transfer the leadership, and waits until it has tried.  Raises an ERROR
 * if another transfer is in progress, if the node stops, or if the deadline passes before that try
 * and this node still leads.
 *
 * A successor that has been told to start an election cannot be called back.  So after the
 * deadline we wait up to two election timeouts longer for the drain to end, lest we report a
 * failure for a transfer that then happens.
 */
static void
transfer_leadership(RaftGroup *group, RaftNodeId successor, RaftTime deadline, const char *reason)
{
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));
	Oid			database = group->database;
	RaftGroup  *unready = group;
	bool		was_draining;
	long		timeout;

	/*
	 * CREATE INDEX CONCURRENTLY would wait for our MVCC snapshot, while the drain waits for that
	 * statement.  In a transaction block, later statements might use the index with that snapshot.
	 */
	if (!IsTransactionBlock() && raft_statement_depth() <= 1)
		raft_let_index_builds_pass();
	if (!raft_transfer_request(group, successor, reason))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("another session is transferring the leadership")));
	if (await_transfer(group, successor, deadline))
		return;
	was_draining = raft_drain_is_running(group);
	raft_group_get_status(group, status);
	if (status->destination != 0)
		(void) raft_others_readiness(group, status->destination, successor != RAFT_ANY_SUCCESSOR,
									 &unready);
	raft_transfer_end(group, successor);
	deadline = raft_deadline_in(2 * raft_election_timeout_ms);
	while (raft_drain_is_running(group) && (timeout = raft_remaining_ms(deadline)) != 0)
		ConditionVariableTimedSleep(&group->state_cv, timeout, raft_wait_event("RaftTransfer"));
	ConditionVariableCancelSleep();

	if (raft_group_check_failed(group) != RAFT_GROUP_RUNNING || group->database != database)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("Raft was stopped in this database")));
	if (raft_group_role(group) == RAFT_LEADER)
		ereport(ERROR,
				(errcode(ERRCODE_QUERY_CANCELED),
				 errmsg("could not transfer the leadership within the timeout"),
				 was_draining ? errdetail("Other sessions have open transactions.") :
				 unready != group || database != MyDatabaseId ?
				 errdetail("The successor is not ready in database \"%s\".", unready->database_name) :
				 errdetail_internal("%s", raft_describe_successors(group, status, successor))));
}

/* Returns true if this group should be led on the given server (0 = ours), but is not known to be led there. */
static bool
is_left_behind(RaftGroup *group, uint64 server)
{
	RaftGroupStatus status;

	raft_group_get_status(group, &status);
	return (server == 0 ? status.n_peers > 0 : raft_group_belongs_on(group, &status, server)) &&
		(status.leader == 0 || raft_server_of(&status, status.leader) != server);
}

/*
 * After the leadership of "group" was transferred, waits until this server's other groups have their leaders on
 * the same server.  The transfer itself has succeeded, so we only give a WARNING for a group that does not follow
 * within an election timeout.
 */
static void
await_others(RaftGroup *group)
{
	RaftTime	deadline = raft_now() + raft_election_timeout();
	RaftGroupStatus status;
	uint64		server;
	long		timeout;

	raft_group_get_status(group, &status);
	server = raft_server_of(&status, raft_group_leader(group));
	foreach_group(other)
	{
		if (other == group)
			continue;
		while (is_left_behind(other, server) && (timeout = raft_remaining_ms(deadline)) != 0)
			ConditionVariableTimedSleep(&other->state_cv, timeout, raft_wait_event("RaftTransfer"));
		ConditionVariableCancelSleep();
		if (is_left_behind(other, server))
			ereport(WARNING,
					(errmsg("the new leader's server does not lead database \"%s\"",
							other->database_name),
					 errhint("The groups will move to a server that can lead them all.")));
	}
}

/*
 * Raises an ERROR unless "leader" is the requested successor; for RAFT_ANY_SUCCESSOR, unless it is
 * another node than this one.
 */
static void
check_leader(RaftGroup *group, RaftNodeId successor, RaftNodeId leader)
{
	if (leader == successor || (successor == RAFT_ANY_SUCCESSOR && leader != group->node_id))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 successor == RAFT_ANY_SUCCESSOR ? errmsg("no other node took over the leadership") :
			 errmsg("node \"%s\" did not take over the leadership",
					raft_group_member_name(group, successor)),
			 errdetail("Node \"%s\" leads.", raft_group_member_name(group, leader))));
}

/*
 * Returns the name of the session's role, for raft_history.  The role may have been dropped, or named in
 * a database with another encoding.  That must not make a transfer fail, so we then return "?".
 */
static const char *
session_role_name(void)
{
	const char *name = GetUserNameFromId(GetSessionUserId(), true);

	return name != NULL && pg_verifymbstr(name, strlen(name), true) ? name : "?";
}

/*
 * Transfers the leadership from this node, waits until the new leader is known, and returns its
 * id.  If the main group is led here too, it goes first, and takes the others along.  raft_history
 * will say that the role "requester" has called "function".
 */
static RaftNodeId
transfer_to(RaftGroup *group, const char *name, RaftTime deadline, const char *requester,
			const char *function)
{
	/* Keep the wording: HISTORY_QUERY in http/documents.c takes the role out of this text. */
	const char *reason = psprintf("role \"%s\" called %s", requester, function);
	RaftNodeId	successor = find_successor(group, name);
	RaftNodeId	first_successor = successor;
	RaftGroup  *first = raft_group_to_transfer(group, &first_successor);
	RaftNodeId	leader;

	if (successor != group->node_id)
		transfer_leadership(first, first_successor, deadline, reason);
	if (first != group && raft_group_role(first) != RAFT_LEADER)
		transfer_leadership(group, successor, deadline, reason);
	if (raft_group_role(group) != RAFT_LEADER)
		raft_client_resign();
	leader = raft_require_known_leader(group, raft_deadline_in(raft_wait_timeout_ms));
	check_leader(group, successor, leader);
	return leader;
}

void
raft_give_up_leadership(RaftGroup *group, const char *function)
{
	if (raft_group_role(group) != RAFT_LEADER || !may_others_lead(group))
		return;

	/* The transfer must neither wait for this session, nor terminate it. */
	raft_drain_leave();
	raft_client_protect_result();
	(void) transfer_to(group, NULL, WHILE_CATCHING_UP, session_role_name(), function);
}

/*
 * Transfers the leadership, or has the leader do so.  The role with which members connect to each
 * other may not have the privilege for raft_transfer_leadership().  So a follower forwards the call as
 * raft.transfer_for_member(), with a proof that it is a member.
 */
RaftTransferResult
raft_transfer_leadership(const char *name, long timeout_ms, const char *proof, const char *requester)
{
	RaftTime	deadline = timeout_ms < 0 ? WHILE_CATCHING_UP : raft_deadline_in(timeout_ms);
	RaftTransferResult result = {0};
	RaftGroup  *group;
	char	   *query;

	raft_require_preload();
	raft_check_may_propose("raft_transfer_leadership()");

	/*
	 * Before a leader transfers the leadership, it waits for open transactions to end.  It must
	 * not wait for this transaction, even if this node becomes the leader only during the call.
	 */
	raft_drain_leave();
	group = raft_group_require();
	if (proof != NULL)
		(void) raft_require_membership(group, "transfer", proof);
	if (requester == NULL)
		requester = session_role_name();
	query = psprintf("SELECT %s.transfer_for_member(%s, %s, $1, %s)", RAFT_SCHEMA,
					 name == NULL ? "NULL" : quote_literal_cstr(name),
					 timeout_ms < 0 ? "NULL" : psprintf("'%ld ms'", timeout_ms),
					 quote_literal_cstr(requester));
	if (timeout_ms < 0)
		(void) raft_require_known_leader(group, raft_deadline_in(raft_wait_timeout_ms));
	if (!raft_query_leader(query, raft_membership_proof("transfer", group->log_id), deadline,
						   &result.forwarded))
		result.leader = raft_group_member_name(group, transfer_to(group, name, deadline, requester,
																  "raft_transfer_leadership()"));
	result.term = raft_group_term(group);
	if (proof == NULL)			/* a follower would not pass warnings on, and waits itself */
		await_others(group);
	return result;
}

/*
 * Waits until this node has stopped leading, if a configuration change has removed it or made it a
 * learner.  The administrator may stop the server as soon as we return, which would abort the
 * clients' transactions that the leader is still draining.
 */
void
raft_await_step_down(RaftGroup *group, RaftTime deadline)
{
	const RaftGroupMember *self = raft_member_by_id(group, group->node_id);
	long		timeout;

	if (self != NULL && raft_member_may_lead(self->flags))
		return;
	raft_client_resign();
	while (raft_group_role(group) == RAFT_LEADER && (timeout = raft_remaining_ms(deadline)) != 0)
		ConditionVariableTimedSleep(&group->state_cv, timeout, raft_wait_event("RaftTransfer"));
	ConditionVariableCancelSleep();
}
