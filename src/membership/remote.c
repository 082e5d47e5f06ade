/*-------------------------------------------------------------------------
 *
 * remote.c
 *	  Helps a session to call functions on other servers, and to know who is calling.
 *
 * Only the leader can change the configuration, since it connects to new members and knows which
 * have caught up.  So another node forwards the whole SQL call to the leader, over a client
 * connection.  The role with which members connect to each other then needs the privilege for that
 * function, too, unless the function takes a proof of membership instead.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "executor/spi.h"
#include "membership/members.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "server/log/log.h"
#include "server/net/callers.h"
#include "server/net/proof.h"
#include "server/proposal/propose.h"
#include "server/proposal/read.h"
#include "utils/builtins.h"

int64
raft_take_random_lock(void)
{
	int64		number = (int64) raft_log_random();

	(void) DirectFunctionCall1(pg_advisory_xact_lock_int8, Int64GetDatum(number));
	return number;
}

/*
 * Raises an ERROR if another server could not be asked, or repeats that server's error as our own.
 * A missing schema or function there means that the extension is missing or has another version.
 */
void
raft_check_answer(const RaftAnswer *answer, const char *what)
{
	int			code = ERRCODE_SQLCLIENT_UNABLE_TO_ESTABLISH_SQLCONNECTION;

	if (answer->error == NULL)
		return;
	if (answer->sqlstate == NULL)
		ereport(ERROR,
				(errcode(code),
				 errmsg("could not ask %s", what),
				 errdetail_internal("%s", answer->error)));
	code = raft_sqlstate(answer->sqlstate);
	if (code == ERRCODE_INVALID_SCHEMA_NAME || code == ERRCODE_UNDEFINED_FUNCTION)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("%s does not have this version of raft_pg", what),
				 errhint("Run CREATE EXTENSION raft_pg there.")));
	ereport(ERROR,
			(errcode(code),
			 errmsg_internal("%s", answer->error),
			 answer->detail != NULL ? errdetail_internal("%s", answer->detail) : 0,
			 answer->hint != NULL ? errhint("%s", answer->hint) : 0,
			 errcontext("request to %s", what)));
}

char *
raft_literal(const char *string)
{
	return string != NULL ? quote_literal_cstr(string) : pstrdup("NULL");
}

void
raft_execute(const char *statements)
{
	SPI_connect();
	(void) SPI_execute(statements, false, 0);
	SPI_finish();
}

void
raft_ask_self(RaftAnswer *answer)
{
	raft_ask_self_about(answer, NULL);
}

void
raft_ask_self_about(RaftAnswer *answer, EphemeralNamedRelation relation)
{
	MemoryContext context = CurrentMemoryContext;

	SPI_connect();
	if (relation != NULL)
		(void) SPI_register_relation(relation);
	if (SPI_execute(answer->query, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute \"%s\"", answer->query);
	answer->reached = true;
	answer->n_rows = (int) SPI_processed;
	answer->n_columns = SPI_tuptable->tupdesc->natts;
	answer->values =
		MemoryContextAllocZero(context, sizeof(char *) * SPI_processed * answer->n_columns);
	for (int row = 0; row < answer->n_rows; row++)
	{
		for (int column = 0; column < answer->n_columns; column++)
		{
			char	   *value =
				SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, column + 1);

			if (value != NULL)
				answer->values[row * answer->n_columns + column] = MemoryContextStrdup(context, value);
		}
	}
	SPI_finish();
}

/*
 * Appends a row of nulls to an answer, and returns it.  We double the array as needed, so it is full whenever
 * n_rows is a power of two.
 */
const char **
raft_answer_add_row(RaftAnswer *answer, int n_columns)
{
	Size		row_size = n_columns * sizeof(char *);
	int			row = answer->n_rows++;

	Assert(row == 0 || answer->n_columns == n_columns);
	answer->n_columns = n_columns;
	if (row == 0)
		answer->values = palloc(row_size);
	else if ((row & (row - 1)) == 0)
		answer->values = repalloc(answer->values, 2 * row * row_size);
	return memset(raft_answer_row(answer, row), 0, row_size);
}

void
raft_answer_append(RaftAnswer *answer, const RaftAnswer *other)
{
	for (int i = 0; i < other->n_rows; i++)
		memcpy(raft_answer_add_row(answer, other->n_columns), raft_answer_row(other, i),
			   other->n_columns * sizeof(char *));
}

/*
 * Executes a query on the leader, and returns the first value of its result, or NULL.  Raises the
 * leader's error if the query fails.  With "keep", the connection stays open in *answer for the
 * next call.
 */
static const char *
ask_leader(RaftAnswer *answer, const char *query, bool keep, const char *self_name, int timeout_ms)
{
	answer->query = query;
	answer->keep = keep;
	if (answer->connection != NULL)
		raft_ask_ahead(answer);
	raft_ask_members(answer, 1, self_name, timeout_ms);

	/*
	 * If the role with which members connect does not have a privilege, tell the user to call the
	 * function on the leader: our caller has that privilege.
	 */
	if (answer->sqlstate != NULL && strcmp(answer->sqlstate, "42501") == 0 && answer->hint == NULL)
		raft_require_leader(raft_group_require(), raft_deadline_in(raft_connect_timeout_ms));
	raft_check_answer(answer, psprintf("node \"%s\", which leads the group", answer->name));
	return raft_answer_value(answer, 0, 0);
}

/* Executes a query on the leader and returns true.  Returns false if this node is the leader. */
bool
raft_query_leader(const char *query, const char *secret, RaftTime deadline, const char **result)
{
	RaftGroup  *group = raft_group_require();
	RaftNodeId	leader = raft_require_known_leader(group, deadline);
	long		left = raft_remaining_ms(deadline);
	const RaftGroupMember *member = raft_member_by_id(group, leader);
	RaftAnswer	answer = {0};

	if (leader == group->node_id || member == NULL)
	{
		raft_require_leader(group, deadline);
		return false;
	}
	answer.name = member->name;
	answer.conninfo = member->conninfo;

	/*
	 * Open the connection by a separate, first query, because connecting has a shorter timeout
	 * than the call itself.  That query also makes the leader's backend watch the connection, so
	 * that the forwarded call ends on the leader if our client cancels it.
	 */
	(void) ask_leader(&answer, "SELECT pg_catalog.set_config('client_connection_check_interval', '100', false)",
					  true, group->node_name, raft_connect_timeout_ms);
	answer.secret = secret;
	*result = ask_leader(&answer, query, false, group->node_name,
						 left < 0 ? INT_MAX : (int) Min(left + raft_connect_timeout_ms, INT_MAX));

	/*
	 * Wait until this node has applied the change, so that the session sees it afterwards.  This
	 * node may never receive a change that removes it, so a timeout is not an error.
	 */
	raft_read_try_barrier(group, raft_deadline_in(raft_connect_timeout_ms));
	return true;
}

/*
 * Returns the name of the member for whose log id raft_membership_proof() gives "proof", or raises
 * an ERROR.  Like a peer that connects to send Raft messages, the caller must also be a superuser
 * or the members' role.
 */
char *
raft_require_membership(RaftGroup *group, const char *purpose, const char *proof)
{
	bool		may_stream = raft_is_member_role(GetUserId());
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);

	for (int i = 0; i < n && may_stream; i++)
	{
		if (members[i].log_id != 0 &&
			strcmp(proof, raft_membership_proof(purpose, members[i].log_id)) == 0)
			return members[i].name;
	}
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("the caller is not a member of this Raft group")));
}
