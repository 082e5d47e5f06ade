/*-------------------------------------------------------------------------
 *
 * dial.c
 *	  Opens an outgoing stream to a peer, without blocking: looks up the host name, connects, calls
 *	  raft.stream(), and sends the message that introduces this node.  See link.c for the states.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <netdb.h>

#include "server/group/server_log.h"
#include "server/net/link.h"
#include "server/net/stream_error.h"

#include "storage/fd.h"
#include "storage/latch.h"
#include "utils/timestamp.h"

/*
 * For this many microseconds, the addresses found for a host name are used without a new lookup.
 */
#define ADDRESS_LIFE		(30 * USECS_PER_SEC)

/* --- addresses --- */

bool
raft_lookup_open(int *lookup, const char *host)
{
	if (!AcquireExternalFD())
		return false;
	*lookup = raft_lookup_begin(host);
	if (*lookup < 0)
		ReleaseExternalFD();
	return *lookup >= 0;
}

void
raft_lookup_close(int *lookup)
{
	if (*lookup < 0)
		return;
	raft_lookup_end(*lookup);
	*lookup = -1;
	ReleaseExternalFD();
}

/* --- connecting --- */

/*
 * libpq notice receiver: writes a notice or warning from the peer's server to our server log.
 * Repetitions are throttled.
 *
 * libpq also passes us an error that arrives between queries.  If the peer has ended our session,
 * we treat that as its refusal of the stream.
 */
static void
receive_notice(void *arg, const PGresult *result)
{
	RaftLink   *link = arg;
	char		message[256];

	if (raft_result_is_not_ready(result))
	{
		if (link->refusal.reason[0] == '\0')
			raft_stream_error_of_result(result, &link->refusal);
		return;
	}
	raft_copy_one_line(message, sizeof(message), PQresultErrorMessage(result));
	if (raft_log_throttle_due(&link->trouble, message))
		ereport(LOG, (errmsg("message from Raft node \"%s\": %s", link->name, message)));
}

void
raft_link_connect(RaftLink *link, RaftTime now)
{
	RaftAddresses *known = &link->addresses;
	const char *address = known->n > 0 ? known->address[link->address % known->n] : NULL;
	const char *error = raft_connect_start(&link->conn, raft_link_conninfo(link->conninfos[link->source]), address,
										   link->self->init.self_name, link->name, 0, "");

	if (error != NULL)
	{
		raft_link_failed(link, now, error);
		return;
	}

	memset(&link->refusal, 0, sizeof(link->refusal));
	PQsetNoticeReceiver(link->conn, receive_notice, link);

	/* Only verbose error messages contain the SQLSTATE of a refused connection. */
	(void) PQsetErrorVerbosity(link->conn, PQERRORS_VERBOSE);
	link->stats.link = RAFT_LINK_CONNECTING;
	link->deadline = now + (RaftTime) raft_connect_timeout_ms * 1000;
	link->wants = WL_SOCKET_WRITEABLE;
	link->socket_changed = true;
}

/*
 * Starts a lookup of the peer's host name, unless one from an earlier connection attempt is still
 * running, and makes the link wait for its result.
 */
static void
begin_resolving(RaftLink *link, RaftTime now)
{
	if (link->lookup < 0 && !raft_lookup_open(&link->lookup, link->host))
	{
		raft_link_failed(link, now, psprintf("could not look up host name \"%s\": %m", link->host));
		return;
	}
	link->stats.link = RAFT_LINK_RESOLVING;
	link->deadline = now + (RaftTime) raft_connect_timeout_ms * 1000;
	link->wants = WL_SOCKET_READABLE;
	link->socket_changed = true;
}

void
raft_link_dial(RaftLink *link, RaftTime now)
{
	char		host[sizeof(link->host)];

	Assert(link->conn == NULL);
	link->attempted = now;
	link->stats.next_attempt = 0;

	/*
	 * Find the host name again, since a service file may have changed; if so, forget its
	 * addresses.
	 */
	raft_conninfo_host_name(link->conninfos[link->source], host, sizeof(host));
	if (strcmp(link->host, host) != 0)
	{
		strlcpy(link->host, host, sizeof(link->host));
		link->addresses.n = 0;
		raft_lookup_close(&link->lookup);
	}

	if (host[0] == '\0' || (link->addresses.n > 0 && now < link->addresses_expire))
		raft_link_connect(link, now);
	else
		begin_resolving(link, now);
}

/*
 * Reads the result of the host name lookup, if it has arrived, and starts to connect.  If the name
 * service is unavailable (EAI_AGAIN), uses the addresses of the previous lookup.
 */
static void
advance_resolving(RaftLink *link, RaftTime now)
{
	RaftAddresses found;

	if (!raft_lookup_answer(link->lookup, &found))
		return;
	raft_lookup_close(&link->lookup);

	if (found.n > 0)
	{
		link->addresses = found;
		link->addresses_expire = now + ADDRESS_LIFE;
	}
	else if (found.error != EAI_AGAIN)
		link->addresses.n = 0;

	if (link->addresses.n > 0)
		raft_link_connect(link, now);
	else
		raft_link_failed(link, now,
						 psprintf("could not translate host name \"%s\" to address: %s", link->host,
								  found.error == EAI_SYSTEM ? strerror(found.system_error) :
								  gai_strerror(found.error)));
}

/* Sends CALL raft.stream(), which turns the connection into a stream if the peer accepts it. */
static void
send_call(RaftLink *link, RaftTime now)
{
	const RaftPeersInit *self = &link->self->init;
	char	   *self_name = PQescapeLiteral(link->conn, self->self_name, strlen(self->self_name));
	char	   *peer_name = PQescapeLiteral(link->conn, link->name, strlen(link->name));
	char		group[2 * RAFT_GROUP_ID_BYTES + 1];
	bool		ok = self_name != NULL && peer_name != NULL;

	(void) PQsetErrorVerbosity(link->conn, PQERRORS_DEFAULT);
	for (int i = 0; i < RAFT_GROUP_ID_BYTES; i++)
		snprintf(group + 2 * i, 3, "%02x", self->group[i]);
	if (ok)
	{
		char	   *call =
			psprintf("CALL " RAFT_SCHEMA ".stream(%d, %d, '%s'::pg_catalog.uuid, %s, %s)",
					 RAFT_PROTOCOL_MIN, RAFT_PROTOCOL_MAX, group, self_name, peer_name);

		ok = PQsetnonblocking(link->conn, 1) == 0 && PQsendQuery(link->conn, call) == 1;
		pfree(call);
	}
	PQfreemem(self_name);
	PQfreemem(peer_name);

	if (!ok)
	{
		raft_link_failed(link, now, PQerrorMessage(link->conn));
		return;
	}
	link->stats.link = RAFT_LINK_CALLING;
	raft_link_pump(link, now);
}

static void
advance_connecting(RaftLink *link, RaftTime now)
{
	ConnStatusType status = PQstatus(link->conn);
	RaftStreamError failure;

	/* libpq may have replaced the socket, even by one with the same descriptor */
	link->socket_changed = true;

	switch (PQconnectPoll(link->conn))
	{
		case PGRES_POLLING_READING:
			link->wants = WL_SOCKET_READABLE;
			break;
		case PGRES_POLLING_WRITING:
			link->wants = WL_SOCKET_WRITEABLE;
			break;
		case PGRES_POLLING_OK:
			if (link->refusal.reason[0] != '\0')
				raft_link_end_attempt(link, now, &link->refusal, true);
			else
				send_call(link, now);
			break;
		default:

			/*
			 * A failure after the startup packet was sent means that the peer's server was
			 * reached, so report it as a refusal by that server.
			 */
			raft_stream_error_of_connection(link->conn, &failure);
			raft_link_end_attempt(link, now, &failure,
								  status == CONNECTION_AWAITING_RESPONSE || status == CONNECTION_AUTH_OK);
			break;
	}
}

/*
 * Reads the error with which the peer's server has refused CALL raft.stream().  Once the server is
 * ready for another query, closes the connection and schedules the next attempt to connect; until
 * then, leaves the link waiting for more input.  If we closed the connection as soon as the error
 * arrives, the server would log a lost connection each time.
 */
static void
take_refusal(RaftLink *link, RaftTime now)
{
	RaftStreamError refusal;

	while (!PQisBusy(link->conn))
	{
		PGresult   *result = PQgetResult(link->conn);

		if (result != NULL && link->refusal.reason[0] == '\0')
			raft_stream_error_of_result(result, &link->refusal);
		PQclear(result);
		if (result != NULL)
			continue;
		refusal = link->refusal;
		if (refusal.reason[0] != '\0')
			raft_link_end_attempt(link, now, &refusal, true);
		else
			raft_link_failed_at_server(link, now);
		return;
	}
	link->wants = WL_SOCKET_READABLE;
}

/*
 * If the peer has accepted CALL raft.stream(), sends the stream's first message, in which this
 * node introduces itself, and returns true.  Returns false if the peer has not answered yet or has
 * refused, or if sending fails.
 */
static bool
send_introduction(RaftLink *link, RaftTime now)
{
	RaftIntroduction introduction = link->self->introduction;
	uint8		bytes[RAFT_MAX_INTRODUCTION];
	PGresult   *result;
	ExecStatusType status;
	size_t		size;

	if (PQisBusy(link->conn))
	{
		raft_link_pump(link, now);
		return false;
	}
	result = PQgetResult(link->conn);
	status = PQresultStatus(result);
	if (status != PGRES_COPY_BOTH)
	{
		strlcpy(link->refusal.reason, "raft.stream() did not open a stream",
				sizeof(link->refusal.reason));
		raft_stream_error_of_result(result, &link->refusal);
		PQclear(result);
		take_refusal(link, now);
		return false;
	}
	PQclear(result);

	introduction.recipient_log = link->log_id;
	size = raft_introduction_encode(bytes, sizeof(bytes), &introduction);
	Assert(size > 0);
	if (PQputCopyData(link->conn, (const char *) bytes, (int) size) != 1)
	{
		raft_link_failed_at_server(link, now);
		return false;
	}
	link->introduced = true;
	link->had_no_proof = link->log_id == 0;
	return true;
}

static void
begin_streaming(RaftLink *link, RaftTime now)
{
	link->stats.link = RAFT_LINK_STREAMING;
	raft_link_end_dialing(link);
	link->opened = true;
	link->is_down = false;
	link->was_tried = true;
	link->clone_since = 0;
	link->stats.connects++;
	strlcpy(link->stream_conninfo, link->conninfos[link->source], sizeof(link->stream_conninfo));
	link->stats.conninfo_hash = RAFT_CONNINFO_HASH(link->stream_conninfo);
	strlcpy(link->stats.address, PQhostaddr(link->conn), sizeof(link->stats.address));
	link->stats.last_connect = GetCurrentTimestamp();
	link->since = now;
	link->deadline = now;		/* the first keepalive is due at once */
	link->awaits_keepalive = false;
	link->wants = WL_SOCKET_READABLE;
	link->stats.refused_since = 0;

	/* If streams keep breaking soon after they open, do not log every new one. */
	if (!link->logged_open)
		ereport(LOG, (errmsg("stream to Raft node \"%s\" is open", link->name), raft_errevent(link->name)));
	link->logged_open = true;
}

/*
 * Continues opening a stream after CALL raft.stream() was sent: sends the message that introduces
 * this node once the call is accepted, and then reads the peer's reply (the "hello"), which names
 * the protocol version.  Handles a refusal at either point.
 */
static void
advance_calling(RaftLink *link, RaftTime now)
{
	char	   *data;
	int			size;

	if (PQconsumeInput(link->conn) == 0 && link->refusal.reason[0] == '\0')
	{
		raft_link_failed_at_server(link, now);
		return;
	}
	if (link->refusal.reason[0] != '\0')
	{
		take_refusal(link, now);
		return;
	}
	if (!link->introduced && !send_introduction(link, now))
		return;

	size = PQgetCopyData(link->conn, &data, 1);
	if (size == 0)
		raft_link_pump(link, now);
	else if (size < 0)
		take_refusal(link, now);
	else
	{
		link->stats.protocol = raft_hello_decode((const uint8 *) data, size);
		PQfreemem(data);
		if (link->stats.protocol >= RAFT_PROTOCOL_MIN && link->stats.protocol <= RAFT_PROTOCOL_MAX)
			begin_streaming(link, now);
		else
			raft_link_failed(link, now,
							 "the peer chose a protocol version that this node does not support");
	}
}

void
raft_link_advance_attempt(RaftLink *link, RaftTime now)
{
	if (link->stats.link == RAFT_LINK_RESOLVING)
		advance_resolving(link, now);
	else if (link->stats.link == RAFT_LINK_CONNECTING)
		advance_connecting(link, now);
	else
		advance_calling(link, now);
}
