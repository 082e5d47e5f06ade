/*-------------------------------------------------------------------------
 *
 * commands.c
 *	  Proposes commands on behalf of raft_propose(), raft_propose_async() and
 *	  raft_resolve_request().
 *
 * server/proposal passes an entry to the node worker and waits for the outcome.  Here we build the
 * entry, and turn the outcome into a result or an error.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "command/propose/commands.h"
#include "miscadmin.h"
#include "raft/wire/request.h"
#include "server/log/log.h"
#include "server/proposal/propose.h"
#include "server/tables/requests.h"
#include "session/preconditions.h"
#include "session/stale_login.h"
#include "session/statement_errors.h"
#include "session/termination.h"
#include "util/disk_reserve.h"
#include "util/injection_point.h"

void
raft_check_command_size(Size size)
{
	if (size > raft_max_command_bytes())
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("command is too large"),
				 errdetail("It has %zu bytes; \"raft_pg.max_command_size\" allows %zu.",
						   size, raft_max_command_bytes())));
}

/*
 * Proposes an entry, waits until this node has applied it, and returns its index.  We also tell
 * session/statement_errors.c about the entry, so that a later error of the same statement is not
 * mistaken for a failure of the command.
 */
RaftIndex
raft_propose_applied(const char *function, RaftNewEntry entry, long timeout_ms)
{
	RaftGroup  *group = raft_require_proposer(function);
	RaftProposalResult result;

	raft_login_confirm_name(timeout_ms);
	raft_propose(group, entry.kind, entry.data, entry.size, RAFT_WAIT_APPLIED | RAFT_WAIT_FORWARDED,
				 timeout_ms, &result);
	if (result.outcome == RAFT_OUTCOME_FAILED && result.interrupted == NULL)
		raft_statement_failed(result.index);
	raft_proposal_check(group, &result);
	raft_statement_proposed(result.index);
	raft_injection_point("answered");
	return result.index;
}

RaftEntry
raft_read_entry(RaftGroup *group, RaftIndex index)
{
	RaftEntry	entry;

	if (!raft_log_get_entry(group->log, group->log_file, index, &entry))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("could not read entry %llu from the log of this node",
						(unsigned long long) index),
				 errdetail("Entries are dropped from the log after they have been applied.")));
	return entry;
}

RaftGroup *
raft_require_proposer(const char *function)
{
	raft_check_may_propose(function);
	return raft_group_require_data(function);
}

/*
 * Builds the log entry for a command.  A request id goes into a header before the command,
 * together with the time for which the nodes must remember the result.
 */
RaftNewEntry
raft_command_entry(struct varlena *command, const pg_uuid_t *request_id)
{
	Size		size = VARSIZE_ANY_EXHDR(command);
	char	   *data;

	/*
	 * Refuse the command if the disk is nearly full, as we would an INSERT.  The apply function
	 * may write tables, and if the applier got stuck at a command for which there is no room, no
	 * later DROP TABLE could free any.
	 */
	if (raft_leading_term(MyDatabaseId) != 0)
		raft_disk_require(RAFT_RESERVE_GROWTH);
	if (request_id == NULL)
		return (RaftNewEntry) {RAFT_ENTRY_COMMAND, VARDATA_ANY(command), size};
	raft_check_command_size(size + RAFT_REQUEST_HEAD);
	raft_request_check_age(request_id);
	data = palloc(size + RAFT_REQUEST_HEAD);
	raft_request_head((uint8 *) data, request_id->data, raft_request_choose_retention(request_id));
	memcpy(data + RAFT_REQUEST_HEAD, VARDATA_ANY(command), size);
	return (RaftNewEntry) {RAFT_ENTRY_REQUEST, data, size + RAFT_REQUEST_HEAD};
}

/* Proposes an entry if this node leads, and waits only until the entry is in the local log. */
RaftProposalResult
raft_propose_async(RaftNewEntry entry)
{
	RaftGroup  *group = raft_require_proposer("raft_propose_async()");
	RaftProposalResult result = {.outcome = RAFT_OUTCOME_NOT_LEADER};

	if (raft_group_role(group) == RAFT_LEADER)
	{
		raft_login_confirm_name(raft_wait_timeout_ms);
		raft_propose(group, entry.kind, entry.data, entry.size,
					 RAFT_WAIT_PLACED, raft_wait_timeout_ms, &result);
	}
	if (result.outcome != RAFT_OUTCOME_NOT_LEADER && result.outcome != RAFT_OUTCOME_NO_LEADER)
		raft_proposal_check(group, &result);
	if (result.outcome == RAFT_OUTCOME_PLACED)
		raft_statement_proposed(result.index);
	return result;
}

/* --- raft_resolve_request() --- */

/*
 * Raises an ERROR unless the entry that raft_resolve_request() has proposed was applied, with or
 * without a failure as its result.  If the wait has ended early, the error tells the client to ask
 * again, which is always safe.
 */
static void
check_answered(RaftGroup *group, const RaftProposalResult *result)
{
	if (result->interrupted != NULL || result->outcome == RAFT_OUTCOME_UNKNOWN ||
		result->outcome == RAFT_OUTCOME_PENDING)
		ereport(ERROR,
				(errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN),
				 errmsg("could not determine whether the transaction is committed"),
				 result->interrupted == NULL ? 0 :
				 errdetail("The wait ended with \"%s\".", result->interrupted),
				 errhint("Call this function again.")));
	if (result->outcome != RAFT_OUTCOME_FAILED)
		raft_proposal_check(group, result);
}

/*
 * Returns true if the command or transaction with this request id has committed.  If this node has
 * no stored result for the id, we propose an entry that aborts the request.  If the request's own
 * entry precedes ours in the log, ours takes over its result; otherwise ours fails with "aborted".
 */
bool
raft_resolve_request(const pg_uuid_t *request_id, long timeout_ms)
{
	RaftGroup  *group = raft_require_proposer("raft_resolve_request()");
	uint8		data[RAFT_REQUEST_HEAD];
	RaftProposalResult result;
	RaftRequest request;

	if (raft_request_peek(request_id, &request))
		return request.sqlstate == 0;
	raft_request_check_age(request_id);
	raft_request_head(data, request_id->data, raft_request_choose_retention(request_id));
	raft_propose(group, RAFT_ENTRY_ABORT, (char *) data, sizeof(data),
				 RAFT_WAIT_APPLIED | RAFT_WAIT_FORWARDED, timeout_ms, &result);
	check_answered(group, &result);
	return result.outcome == RAFT_OUTCOME_APPLIED;
}
