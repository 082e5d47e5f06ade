/*-------------------------------------------------------------------------
 *
 * relay_sockets.c
 *	  Copies bytes between a relayed client and the leader, without blocking.
 *
 * libpq has only made the connection to the leader.  From then on we use its socket or TLS state
 * directly, because libpq would parse the messages, and so could not pass them on unchanged.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/* Avoid needing GSSAPI's headers: struct Port has the same layout without ENABLE_GSS. */
#undef ENABLE_GSS

#include <unistd.h>

#include "libpq/libpq.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "session/relay.h"
#include "session/relay_sockets.h"
#include "util/pg_private.h"

/*
 * One of the two connections of a follower's backend that relays a session, to the client or to the
 * leader, with the bytes received on it but not yet forwarded.
 */
typedef struct Side
{
	PGconn	   *conn;			/* libpq connection to the leader, used only for its socket and TLS
								 * state; NULL for the connection to the client */
	bool		is_closed;		/* true = we do not read from this connection */
	uint32		events;			/* WL_SOCKET_* events awaited for it in relay.set */
	int			start;			/* data[start ..  end - 1] is still to be forwarded */
	int			end;
	char		data[RAFT_RELAY_BYTES];
} Side;

#define IS_EMPTY(side)		((side)->start == (side)->end)

/*
 * The state of a follower's backend while it relays a session: its connections to the client and to
 * the leader, and everything else in "relay".
 */
static Side client;
static Side leader;
static struct
{
	RaftRelayTarget target;
	bool		has_ended;		/* true if the leader has closed, but we have bytes left to forward */
	RaftTime	deadline;		/* when to give up, because the session has ended or "target" has
								 * ceased to be the leader; otherwise 0 */
	WaitEventSet *set;			/* waits for latch, postmaster death, and both sockets */

	/* For a replication connection: the client's bytes before and after raft_relay_filter_hook. */
	StringInfo	unfiltered;
	StringInfo	filtered;
}			relay;

void		(*raft_relay_filter_hook) (StringInfo in, StringInfo out) = NULL;

/*
 * Writes "size" bytes to a connection if "writes" is true, and otherwise reads up to that many,
 * without blocking.  "conn" is the connection to the leader, or NULL for the client's.  Returns the
 * number of bytes, which is 0 if the call would block, or -1 if the connection is closed or broken.
 */
static int
socket_io(PGconn *conn, char *data, int size, bool writes)
{
	ssize_t		n;

#ifdef USE_OPENSSL
	SSL		   *ssl = PQsslStruct(conn, "OpenSSL");

	if (ssl != NULL)
	{
		ERR_clear_error();
		if ((n = writes ? SSL_write(ssl, data, size) : SSL_read(ssl, data, size)) > 0)
			return n;
		n = SSL_get_error(ssl, n);
		return n == SSL_ERROR_WANT_READ || n == SSL_ERROR_WANT_WRITE ? 0 : -1;
	}
#endif
	if (conn == NULL)
		n = writes ? raft_client_write_nowait(data, size) : raft_client_read_nowait(data, size);
	else
		n = writes ? send(PQsocket(conn), data, size, 0) : recv(PQsocket(conn), data, size, 0);
	return n > 0 ? n : n < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : -1;
}

/*
 * On a replication connection, passes the bytes that were just read from the client through
 * raft_relay_filter_hook, which leaves its output in relay.filtered.
 */
static void
filter_client(void)
{
	if (relay.filtered == NULL)
		return;
	resetStringInfo(relay.filtered);
	appendBinaryStringInfo(relay.unfiltered, client.data, client.end);
	raft_relay_filter_hook(relay.unfiltered, relay.filtered);
	client.end = 0;
}

/*
 * Returns true if we have bytes from this side of the relay that are still to be forwarded.  On a replication
 * connection, first refills the client's buffer from relay.filtered if it is empty.
 */
static bool
has_bytes(Side *side)
{
	if (IS_EMPTY(side) && side == &client && relay.filtered != NULL)
	{
		client.start = 0;
		client.end = Min(RAFT_RELAY_BYTES, relay.filtered->len - relay.filtered->cursor);
		pq_copymsgbytes(relay.filtered, client.data, client.end);
	}
	return !IS_EMPTY(side);
}

/*
 * Reads what has arrived on the connection "side", from the client or from the leader, into its
 * buffer, which must be empty.  Sets side->is_closed if the connection has ended.  If that is the
 * client's, also shuts down our sending direction to the leader, so that the leader sees the end
 * too.
 */
static void
fill_buffer(Side *side)
{
	int			n = socket_io(side->conn, side->data, RAFT_RELAY_BYTES, false);

	Assert(IS_EMPTY(side));
	side->start = 0;
	side->end = Max(n, 0);
	side->is_closed = n < 0;
	if (side == &client)
		filter_client();
	if (side == &client && side->is_closed)
		(void) shutdown(PQsocket(leader.conn), SHUT_WR);
}

/*
 * Sends as many of the buffered bytes of "from" as "to" accepts without blocking.  Returns false,
 * and discards the bytes, if the connection "to" is broken.
 */
static bool
flush_buffer(Side *from, Side *to)
{
	int			n = 1;

	while (n > 0 && has_bytes(from))
	{
		n = socket_io(to->conn, from->data + from->start, from->end - from->start, true);
		from->start = n < 0 ? from->end : from->start + n;
	}
	return n >= 0;
}

bool
raft_relay_target_leads(const RaftRelayTarget *target)
{
	return raft_group_find(target->database) == target->group &&
		raft_group_leader(target->group) == target->member->id;
}

/*
 * Resets our latch, handles interrupts, and arranges for the latch to be set at the next change of
 * the group's state.  If the session has ended there, or the node to which we relay is no longer
 * the leader, sets relay.deadline, at which we close the session; otherwise clears that deadline.
 *
 * A former leader terminates its sessions itself, after sending their last results.  We give it
 * raft_pg.connect_timeout for that, but no longer, since it may be hanging or cut off.
 */
static void
handle_latch(void)
{
	ResetLatch(MyLatch);
	ConditionVariableCancelSleep();
	raft_handle_interrupts();
	ConditionVariablePrepareToSleep(&relay.target.group->state_cv);
	if (!relay.has_ended && raft_relay_target_leads(&relay.target))
		relay.deadline = 0;
	else if (relay.deadline == 0)
		relay.deadline = raft_deadline_in(raft_connect_timeout_ms);
}

/*
 * Makes relay.set wait for the socket events that we can handle now: reading from the client or the
 * leader if that connection is open and its buffer is empty, and writing to either if bytes are
 * buffered for it.  While we cannot read from the leader, we wait for the end of that connection.
 * The set has to be rebuilt, because ModifyWaitEvent() cannot remove a socket.
 */
static void
update_wait_set(void)
{
#define EVENTS(side, other) \
	((IS_EMPTY(side) && !(side)->is_closed ? WL_SOCKET_READABLE : 0) | \
	 ((side)->conn != NULL && !IS_EMPTY(side) && !relay.has_ended && \
	  WaitEventSetCanReportClosed() ? WL_SOCKET_CLOSED : 0) | \
	 (IS_EMPTY(other) ? 0 : WL_SOCKET_WRITEABLE))

	if (client.events == EVENTS(&client, &leader) && leader.events == EVENTS(&leader, &client))
		return;
	if (relay.set != NULL)
		FreeWaitEventSet(relay.set);
	relay.set = raft_create_wait_event_set(4);
	AddWaitEventToSet(relay.set, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
	AddWaitEventToSet(relay.set, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
	if ((client.events = EVENTS(&client, &leader)) != 0)
		AddWaitEventToSet(relay.set, client.events, MyProcPort->sock, NULL, &client);
	if ((leader.events = EVENTS(&leader, &client)) != 0)
		AddWaitEventToSet(relay.set, leader.events, PQsocket(leader.conn), NULL, &leader);
}

/*
 * Sleeps until the client's or the leader's socket is ready or our latch is set, and reads the
 * bytes that have arrived.  Returns false if the relayed session is over: the leader has closed it,
 * or a deadline has passed.  That is relay.deadline if it is set, and otherwise "deadline" (0 =
 * none).  A slow client postpones relay.deadline for as long as it takes the leader's last bytes.
 */
static bool
await_sockets(RaftTime deadline)
{
	WaitEvent	events[4];
	long		timeout = raft_remaining_ms(relay.deadline != 0 ? relay.deadline : deadline);
	int			n;

	update_wait_set();
	n = WaitEventSetWait(relay.set, timeout, events, lengthof(events), raft_wait_event("RaftRelay"));
	for (int i = 0; i < n; i++)
	{
		if (relay.deadline != 0 && events[i].user_data == &client &&
			(events[i].events & WL_SOCKET_WRITEABLE))
			relay.deadline = raft_deadline_in(raft_connect_timeout_ms);
		relay.has_ended |= (events[i].events & WL_SOCKET_CLOSED) != 0;
		if (events[i].events & (WL_LATCH_SET | WL_SOCKET_CLOSED))
			handle_latch();
		else if (events[i].events & WL_SOCKET_READABLE)
			fill_buffer(events[i].user_data);
	}
	return n > 0 && !leader.is_closed;
}

/*
 * Passes a cancel request from the client on to the leader's postmaster.  Waits, for at most
 * raft_pg.connect_timeout, until the postmaster has closed the connection for that request, so that
 * the cancel cannot hit the client's next statement.  We do not use PQcancel(), which would wait
 * forever for a server that hangs.
 */
static void
forward_cancel(const StringInfoData *cancel)
{
#define AWAIT(event) \
	(WaitLatchOrSocket(NULL, (event) | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, fd, \
					   raft_connect_timeout_ms, raft_wait_event("RaftRelay")) != WL_TIMEOUT)

	SockAddr	peer = {.salen = sizeof(peer.addr)};
	struct sockaddr *address = (struct sockaddr *) &peer.addr;
	pgsocket	fd;

	QueryCancelPending = false;
	if (getpeername(PQsocket(leader.conn), address, &peer.salen) < 0 ||
		(fd = socket(address->sa_family, SOCK_STREAM, 0)) == PGINVALID_SOCKET)
		return;
	if (pg_set_noblock(fd) && (connect(fd, address, peer.salen) == 0 || errno == EINPROGRESS) &&
		AWAIT(WL_SOCKET_WRITEABLE) && send(fd, cancel->data, cancel->len, 0) > 0)
		(void) AWAIT(WL_SOCKET_READABLE);
	closesocket(fd);
}

/*
 * Copies bytes between the client and the leader until the session ends.  Each direction continues while the other
 * is blocked, as COPY and pipelines require.  Copying also continues after the client has stopped sending, because
 * it must still get the leader's last bytes.
 */
void
raft_relay_copy_bytes(const StringInfoData *cancel)
{
	int			n;

	/*
	 * Queries that the client sent together with its login are already in PostgreSQL's receive
	 * buffer, and perhaps in that of TLS.  The socket would not signal them, so collect them
	 * first.
	 */
	pq_startmsgread();
	for (client.start = client.end = 0; raft_client_bytes_buffered(); client.end++)
		client.data[client.end] = (char) pq_getbyte();
	pq_endmsgread();
	n = socket_io(NULL, client.data + client.end, RAFT_RELAY_BYTES - client.end, false);
	client.end += Max(n, 0);
	client.is_closed = false;
	if (am_walsender)
	{
		relay.unfiltered = makeStringInfo();
		relay.filtered = makeStringInfo();
		filter_client();
	}
	do
	{
		if (QueryCancelPending)
			forward_cancel(cancel);
		if (!flush_buffer(&client, &leader))
			client.is_closed = true;
		if (!flush_buffer(&leader, &client))
			return;
	} while (await_sockets(0));
	if (!leader.is_closed && !relay.has_ended)
		ereport(LOG,
				(errmsg("closing a relayed session because node \"%s\" no longer leads the Raft group",
						relay.target.member->name)));
}

void
raft_relay_begin(const RaftRelayTarget *target, PGconn *conn, const StringInfoData *request)
{
	relay.target = *target;
	relay.deadline = 0;
	leader = (Side) {.conn = conn};
	client = (Side) {.is_closed = true,.end = Min(request->len, RAFT_RELAY_BYTES)};
	memcpy(client.data, request->data, client.end);
	handle_latch();
}

char
raft_relay_receive(StringInfo message, RaftTime deadline)
{
	uint8		header[5] = {0};

	/*
	 * The header is a type byte and a 4-byte length that includes itself.  We shift all five bytes
	 * into "size", so the type byte drops out again.
	 */
	resetStringInfo(message);
	for (uint32 i = 0, size = 0; i < 5 || i <= size; i++)
	{
		while (IS_EMPTY(&leader))
		{
			if (!flush_buffer(&client, &leader) || !await_sockets(deadline))
				return 0;
		}
		if (i < 5)
			size = size << 8 | (header[i] = leader.data[leader.start++]);
		else
			appendStringInfoChar(message, leader.data[leader.start++]);
	}
	return header[0];
}
