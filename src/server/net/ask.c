/*-------------------------------------------------------------------------
 *
 * ask.c
 *	  Sends a query to each of the other members, in parallel.
 *
 *	 (resolving) ---> connecting ---> querying ---> done
 *		 |				  |				 |			 ^
 *		 '----------------+--------------+-----------'	error, or the deadline
 *
 * We open a connection to each member for the query, and close it afterwards.  It uses
 * the same connection string, and therefore the same credentials, as the stream.  So
 * the result is up to date and comes from the member itself, whatever the state of the
 * streams.  There is one deadline for all members together: however many of them are
 * dead, paused or behind a firewall, we wait for it only once for each address of a host.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <netdb.h>

#include "access/xact.h"
#include "miscadmin.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/instance/database_label.h"
#include "server/net/ask.h"
#include "server/net/link.h"
#include "server/net/proof.h"
#include "storage/fd.h"
#include "storage/latch.h"

typedef enum QuestionState
{
	ASK_RESOLVING,
	ASK_CONNECTING,
	ASK_QUERYING,
	ASK_DONE
} QuestionState;

typedef struct Question
{
	RaftAnswer *answer;
	QuestionState state;
	RaftAddresses addresses;
	int			address;		/* element of "addresses" that is being tried */
	int			lookup;			/* descriptor of a running host name lookup; -1 = none */
	List	   *logs;			/* raft_known_logs(); the server must prove that it knows one of
								 * them */
	PGconn	   *conn;
	PGresult   *result;
	bool		was_terminated; /* see receive_notice() */
	uint32		wants;			/* the WL_SOCKET_* events to wait for */
} Question;

typedef struct Asking
{
	const char *self_name;
	int64		database_id;	/* id of the current database in raft.databases; 0 if it has none,
								 * or if we ask the group of another database */
	WaitEventSet *set;
	int			n;
	Question	questions[RAFT_MAX_MEMBERS];
} Asking;

/* --- closing --- */

static void
close_connection(Question *question)
{
	PQclear(question->result);
	question->result = NULL;
	if (question->conn == NULL)
		return;
	PQfinish(question->conn);
	question->conn = NULL;
	ReleaseExternalFD();
}

static void
free_set(Asking *asking)
{
	if (asking->set != NULL)
		FreeWaitEventSet(asking->set);
	asking->set = NULL;
}

/*
 * Frees the WaitEventSet, and closes the connections and host name lookups that are still in use.
 */
static void
close_all(Asking *asking)
{
	free_set(asking);
	for (int i = 0; i < asking->n; i++)
	{
		close_connection(&asking->questions[i]);
		raft_lookup_close(&asking->questions[i].lookup);
	}
}

/*
 * Marks the query to one member as failed, and closes its connection.  Stores the error as one
 * line, without libpq's trailing newline.
 */
static void
fail_question(Question *question, const char *error)
{
	char	   *line = pstrdup(error);
	Size		length = strlen(line);

	while (length > 0 && line[length - 1] == '\n')
		line[--length] = '\0';

	for (char *c = line; *c != '\0'; c++)
	{
		if (*c == '\n' || *c == '\t')
			*c = ' ';
	}
	question->answer->error = line;
	question->answer->is_not_ready |= question->was_terminated ||
		raft_result_is_not_ready(question->result);

	question->state = ASK_DONE;
	close_connection(question);
	raft_lookup_close(&question->lookup);
}

/* --- connecting --- */

/*
 * libpq notice receiver: logs a notice or warning from a member's server.  libpq also passes us an
 * error that arrives between queries.  If the member has ended our session, we only note that in
 * the Question "arg", if any.
 */
static void
receive_notice(void *arg, const PGresult *result)
{
	if (!raft_result_is_not_ready(result))
		ereport(LOG_SERVER_ONLY,
				(errmsg("message from another Raft node: %s",
						pchomp(PQresultErrorMessage(result)))));
	else if (arg != NULL)
		((Question *) arg)->was_terminated = true;
}

/* Moves the connection to the RaftAnswer, which outlives the Question. */
static void
keep_connection(Question *question)
{
	PQsetNoticeReceiver(question->conn, receive_notice, NULL);
	question->answer->connection = question->conn;
	question->conn = NULL;
}

/* Marks the query to one member as failed because PQconnectPoll() has failed. */
static void
failed_to_connect(Question *question)
{
	RaftStreamError error;

	raft_stream_error_of_connection(question->conn, &error);
	question->answer->is_not_ready = raft_stream_error_is_not_ready(&error);
	question->answer->is_of_other_group = strcmp(error.sqlstate, unpack_sql_state(RAFT_ERRCODE_OTHER_GROUP)) == 0;
	question->answer->lacks_database = strcmp(error.sqlstate, "3D000") == 0;
	question->answer->routine = pstrdup(error.routine);
	fail_question(question, error.reason);
}

/* Starts to connect to the member's current address, without waiting. */
static void
connect_member(Asking *asking, Question *question)
{
	RaftAddresses *known = &question->addresses;
	const char *address = known->n > 0 ? known->address[question->address] : NULL;
	const char *error = raft_connect_start(&question->conn, question->answer->conninfo, address,
										   asking->self_name, question->answer->name, asking->database_id,
										   raft_proof_option(question->logs));

	if (error != NULL)
	{
		fail_question(question, error);
		return;
	}

	PQsetNoticeReceiver(question->conn, receive_notice, question);

	/* Only verbose error messages contain the SQLSTATE of a refused connection. */
	(void) PQsetErrorVerbosity(question->conn, PQERRORS_VERBOSE);
	question->state = ASK_CONNECTING;
	question->wants = WL_SOCKET_WRITEABLE;
}

/*
 * If a node worker of this server has an open stream with this connection string, stores that
 * stream's address and returns true.  So we reach a member without the name service, which may be
 * slow or down, whenever Raft itself does.
 */
static bool
find_stream_address(const char *conninfo, RaftAddresses *found)
{
	RaftGroupLinks links;

	for (int g = 0; raft_shared != NULL && g < raft_shared->n_groups; g++)
	{
		raft_group_get_links(&raft_shared->groups[g], &links);
		for (const RaftLinkStats *of = links.of; of < links.of + links.n && found->n == 0; of++)
			if (of->link == RAFT_LINK_STREAMING && of->conninfo_hash == RAFT_CONNINFO_HASH(conninfo))
				strlcpy(found->address[found->n++], of->address, RAFT_MAX_ADDRESS_TEXT);
	}
	return found->n > 0;
}

/* Starts the lookup of the member's host name, or connects at once if none is needed. */
static void
begin_question(Asking *asking, Question *question)
{
	char		host[RAFT_MAX_CONNINFO + 1];

	if (question->answer->check != RAFT_ACCEPT_ANY_SERVER)
		question->logs = raft_known_logs(question->answer->group);
	raft_conninfo_host_name(question->answer->conninfo, host, sizeof(host));
	if (host[0] == '\0' || find_stream_address(question->answer->conninfo, &question->addresses))
	{
		connect_member(asking, question);
		return;
	}

	if (!raft_lookup_open(&question->lookup, host))
	{
		fail_question(question, psprintf("could not look up host name \"%s\": %m", host));
		return;
	}
	question->state = ASK_RESOLVING;
	question->wants = WL_SOCKET_READABLE;
}

/* Reads the result of the host name lookup, if it has arrived, and starts to connect. */
static void
advance_resolving(Asking *asking, Question *question)
{
	RaftAddresses *found = &question->addresses;

	if (!raft_lookup_answer(question->lookup, found))
		return;
	raft_lookup_close(&question->lookup);
	if (found->n > 0)
		connect_member(asking, question);
	else
		fail_question(question, psprintf("could not translate host name to address: %s",
										 found->error == EAI_SYSTEM ? strerror(found->system_error) :
										 gai_strerror(found->error)));
}

/* --- querying --- */

/* Passes answer->query to libpq, with its parameter if it has one.  Returns false if that fails. */
static bool
submit_query(PGconn *conn, const RaftAnswer *answer)
{
	if (answer->secret == NULL)
		return PQsendQuery(conn, answer->query) == 1;
	return PQsendQueryParams(conn, answer->query, 1, NULL, &answer->secret, NULL, NULL, 0) == 1;
}

/*
 * Sends the query on a connection that has just been established, unless the server has failed to prove
 * its membership.  If there is no query, stores the connection in the RaftAnswer and marks this member
 * as done.
 */
static void
send_query(Question *question)
{
	(void) PQsetErrorVerbosity(question->conn, PQERRORS_DEFAULT);
	question->answer->reached = true;
	question->answer->is_member =
		question->logs == NIL || raft_server_has_proved(question->conn, question->logs);
	if (question->answer->check == RAFT_REQUIRE_MEMBER && !question->answer->is_member)
	{
		fail_question(question, "the server has not proved that it is a member of this Raft group");
		return;
	}
	if (question->answer->query == NULL)
	{
		keep_connection(question);
		question->state = ASK_DONE;
		return;
	}
	if (PQsetnonblocking(question->conn, 1) != 0 || !submit_query(question->conn, question->answer))
	{
		fail_question(question, PQerrorMessage(question->conn));
		return;
	}
	question->state = ASK_QUERYING;
	question->wants = WL_SOCKET_READABLE | WL_SOCKET_WRITEABLE;
}

/* Gives up the address that is being tried, and starts on the host's next one, if it has one. */
static bool
try_next_address(Asking *asking, Question *question)
{
	if (question->address + 1 >= question->addresses.n)
		return false;
	question->address++;
	close_connection(question);
	connect_member(asking, question);
	return true;
}

/*
 * Continues to connect with PQconnectPoll(), and sends the query once connected.  After a failure,
 * tries the host's next address, or marks the member as failed if there is none.
 */
static void
advance_connecting(Asking *asking, Question *question)
{
	switch (PQconnectPoll(question->conn))
	{
		case PGRES_POLLING_READING:
			question->wants = WL_SOCKET_READABLE;
			break;
		case PGRES_POLLING_WRITING:
			question->wants = WL_SOCKET_WRITEABLE;
			break;
		case PGRES_POLLING_OK:
			send_query(question);
			break;
		default:
			if (!try_next_address(asking, question))
				failed_to_connect(question);
			break;
	}
}

/* Copies the rows of a query result into *answer, in the current memory context. */
static void
keep_rows(RaftAnswer *answer, const PGresult *result)
{
	answer->n_rows = PQntuples(result);
	answer->n_columns = PQnfields(result);
	answer->values = palloc0(sizeof(char *) * Max(answer->n_rows * answer->n_columns, 1));
	for (int row = 0; row < answer->n_rows; row++)
	{
		for (int column = 0; column < answer->n_columns; column++)
		{
			if (!PQgetisnull(result, row, column))
				answer->values[row * answer->n_columns + column] =
					pstrdup(PQgetvalue(result, row, column));
		}
	}
}

static char *
error_field(const PGresult *result, int field)
{
	const char *value = PQresultErrorField(result, field);

	return value != NULL ? pstrdup(value) : NULL;
}

/* Stores the rows or the error of a finished query in the member's RaftAnswer. */
static void
take_result(Question *question)
{
	const char *primary = PQresultErrorField(question->result, PG_DIAG_MESSAGE_PRIMARY);

	if (PQresultStatus(question->result) != PGRES_TUPLES_OK)
	{
		question->answer->sqlstate = error_field(question->result, PG_DIAG_SQLSTATE);
		question->answer->detail = error_field(question->result, PG_DIAG_MESSAGE_DETAIL);
		question->answer->hint = error_field(question->result, PG_DIAG_MESSAGE_HINT);
		question->answer->routine = error_field(question->result, PG_DIAG_SOURCE_FUNCTION);
		fail_question(question, primary ? primary : PQerrorMessage(question->conn));
		return;
	}
	keep_rows(question->answer, question->result);
	question->state = ASK_DONE;
	if (question->answer->keep)
		keep_connection(question);
	close_connection(question);
}

/*
 * Sends the rest of the query and reads its results, as far as that is possible without blocking.
 * When the query is complete, stores its first result in the RaftAnswer, and ignores any others.
 */
static void
advance_querying(Question *question)
{
	int			unsent = PQflush(question->conn);

	if (unsent < 0 || PQconsumeInput(question->conn) == 0)
	{
		char	   *error = pstrdup(PQerrorMessage(question->conn));

		/* The server's last error may have arrived together with the end of the connection. */
		if (question->result == NULL && !PQisBusy(question->conn))
			question->result = PQgetResult(question->conn);
		fail_question(question, error);
		return;
	}
	question->wants = WL_SOCKET_READABLE | (unsent > 0 ? WL_SOCKET_WRITEABLE : 0);
	while (question->state == ASK_QUERYING && !PQisBusy(question->conn))
	{
		PGresult   *result = PQgetResult(question->conn);

		if (result != NULL && question->result != NULL)
			PQclear(result);
		else if (result != NULL)
			question->result = result;
		else if (question->result != NULL)
			take_result(question);
		else
			fail_question(question, "the server did not answer the query");
	}
}

static void
advance_question(Asking *asking, Question *question)
{
	switch (question->state)
	{
		case ASK_RESOLVING:
			advance_resolving(asking, question);
			break;
		case ASK_CONNECTING:
			advance_connecting(asking, question);
			break;
		case ASK_QUERYING:
			advance_querying(question);
			break;
		case ASK_DONE:
			break;
	}
}

/* Prepares to wait for the result of a query that raft_ask_ahead() has already sent. */
static void
continue_querying(Question *question)
{
	question->conn = question->answer->connection;
	question->answer->connection = NULL;
	question->state = ASK_QUERYING;
	question->wants = WL_SOCKET_READABLE | WL_SOCKET_WRITEABLE;
}

/* --- the wait --- */

/*
 * Waits up to timeout_ms for the sockets of the unfinished queries, and continues those whose
 * socket is ready.  Returns false, without waiting, if all queries were already finished.
 */
static bool
wait_once(Asking *asking, long timeout_ms, uint32 wait_event)
{
	WaitEvent	events[RAFT_MAX_MEMBERS + 2];
	int			open = 0;
	int			n;

	for (int i = 0; i < asking->n; i++)
		open += asking->questions[i].state != ASK_DONE;
	if (open == 0)
		return false;

	/* Build a new WaitEventSet for each wait, since libpq may replace a socket at any time. */
	asking->set = raft_create_wait_event_set(RAFT_MAX_MEMBERS + 2);
	AddWaitEventToSet(asking->set, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
	AddWaitEventToSet(asking->set, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
	for (int i = 0; i < asking->n; i++)
	{
		Question   *question = &asking->questions[i];

		if (question->state != ASK_DONE)
			AddWaitEventToSet(asking->set, question->wants,
							  question->conn ? PQsocket(question->conn) : question->lookup,
							  NULL, question);
	}
	n = WaitEventSetWait(asking->set, timeout_ms, events, lengthof(events), wait_event);
	free_set(asking);

	for (int i = 0; i < n; i++)
	{
		if (events[i].events & WL_LATCH_SET)
			ResetLatch(MyLatch);
		else
			advance_question(asking, events[i].user_data);
	}
	CHECK_FOR_INTERRUPTS();
	return true;
}

/*
 * Marks the unfinished queries as failed, except those whose caller extends the timeout.  As in
 * libpq, each address of a host has that time for a connection.
 */
static void
time_out(Asking *asking, long waited_ms)
{
	for (int i = 0; i < asking->n; i++)
	{
		const RaftAnswer *answer = asking->questions[i].answer;

		if (asking->questions[i].state == ASK_CONNECTING &&
			try_next_address(asking, &asking->questions[i]))
			continue;
		if (asking->questions[i].state != ASK_DONE &&
			!(answer->extends_timeout != NULL && answer->extends_timeout(answer->extends_timeout_arg)))
		{
			fail_question(&asking->questions[i], psprintf("no answer within %ld ms", waited_ms));
			asking->questions[i].answer->has_timed_out = true;
		}
	}
}

/* Starts all queries, and waits until each is done or has timed out. */
static void
ask_until(Asking *asking, int timeout_ms)
{
	RaftTime	start = raft_now();
	RaftTime	deadline = start + (RaftTime) timeout_ms * 1000;

	for (int i = 0; i < asking->n; i++)
	{
		Question   *question = &asking->questions[i];

		if (question->answer->error != NULL)
			question->state = ASK_DONE;
		else if (question->answer->connection != NULL)
			continue_querying(question);
		else
			begin_question(asking, question);
	}
	while (wait_once(asking, raft_remaining_ms(deadline), raft_wait_event("RaftAskMembers")))
	{
		if (raft_now() < deadline)
			continue;
		time_out(asking, (long) ((deadline - start) / 1000));
		deadline += (RaftTime) timeout_ms * 1000;
	}
}

const char *
raft_answer_text(const RaftAnswer *answer, int column)
{
	const char *value = raft_answer_value(answer, 0, column);

	if (value == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_PROTOCOL_VIOLATION),
				 errmsg("unexpected answer from the server of Raft node \"%s\"", answer->name),
				 errhint("It may run another version of raft_pg.")));
	return value;
}

void
raft_ask_ahead(RaftAnswer *answer)
{
	if (!submit_query(answer->connection, answer))
		answer->error = pstrdup(PQerrorMessage(answer->connection));
}

void
raft_hang_up(PGconn *connection)
{
	PQfinish(connection);
	ReleaseExternalFD();
}

void
raft_ask_members(RaftAnswer *answers, int n, const char *self_name, int timeout_ms)
{
	Asking	   *asking = palloc0(sizeof(Asking));

	Assert(n <= RAFT_MAX_MEMBERS);
	asking->self_name = self_name;
	asking->n = n;
	if (IsTransactionState() && OidIsValid(MyDatabaseId) &&
		(n == 0 || answers[0].group == NULL || answers[0].group->database == MyDatabaseId))
		asking->database_id = raft_database_label(MyDatabaseId).id;
	for (int i = 0; i < n; i++)
	{
		asking->questions[i].answer = &answers[i];
		asking->questions[i].lookup = -1;
	}

	PG_TRY();
	{
		ask_until(asking, timeout_ms);
	}
	PG_FINALLY();
	{
		close_all(asking);
	}
	PG_END_TRY();
	pfree(asking);
}

RaftAnswer *
raft_ask_others(RaftGroup *group, const char *query)
{
	RaftGroupMember *members;
	int			n_members = raft_group_get_members(group, &members);
	RaftAnswer *answers = palloc(n_members * sizeof(RaftAnswer));
	RaftAnswer *leader = NULL;
	RaftAnswer *found = NULL;
	int			n = 0;

	for (const RaftGroupMember *member = members; member < members + n_members; member++)
	{
		if (member->id == group->node_id || (member->flags & RAFT_MEMBER_WITNESS) != 0)
			continue;
		if (member->id == raft_group_leader(group))
			leader = &answers[n];
		answers[n++] = (RaftAnswer) {member->name, member->conninfo, query,.group = group};
	}
	if (n > 0)
		raft_ask_members(answers, n, group->node_name, raft_connect_timeout_ms);
	for (RaftAnswer *answer = answers; answer < answers + n; answer++)
	{
		if (answer->error == NULL && answer->n_rows > 0 && (found == NULL || answer == leader))
			found = answer;
	}
	return found;
}

RaftAnswer *
raft_ask_leader(RaftGroup *group, const char *query)
{
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);
	const RaftGroupMember *leader = raft_group_find_member(members, n, raft_group_leader(group));
	RaftAnswer *answer;

	if (leader == NULL || n == 1)
		return NULL;
	answer = palloc(sizeof(RaftAnswer));
	*answer = (RaftAnswer) {leader->name, leader->conninfo, query,.group = group};
	raft_ask_members(answer, 1, group->node_name, raft_connect_timeout_ms);
	return answer;
}
