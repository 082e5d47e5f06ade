/*-------------------------------------------------------------------------
 *
 * stream.c
 *	  CALL raft.stream(): the receiving end of a peer's stream.
 *
 * A peer's node worker connects like any client and calls this procedure, which takes over the
 * connection with a CopyBothResponse.  The first CopyData message is the peer's introduction
 * (raft/wire/greeting.h).  If the peer belongs to the group, we answer with a hello.  From then on
 * each message is one frame, which we put into the group's inbox for the node worker.
 *
 * There are two reasons why the introduction is not an argument of the call.  It contains the
 * numbers that identify a member, which would appear in pg_stat_activity and in the server's log.
 * And a later version can add to it, whereas a procedure with other arguments would not exist on an
 * older server.
 *
 * This procedure differs from a plain function with a loop:
 *	- It ends its transaction, as VACUUM does.  A transaction that is open for days
 *	  would prevent the removal of dead rows and block CREATE INDEX CONCURRENTLY.
 *	- It never blocks in a read, not even in the middle of a message, but waits for
 *	  the latch and the socket together.  Otherwise DROP DATABASE, for example,
 *	  would wait for this backend forever.
 *	- An ERROR ends the connection.  We cannot give back bytes of the client that
 *	  have been read ahead, so the session would take the rest of a frame for a
 *	  command.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/*
 * If the server was built with Kerberos, libpq-be.h includes its headers, which
 * may not be installed.  We do not use the members of struct Port that depend on
 * them, and its layout is the same without ENABLE_GSS.
 */
#undef ENABLE_GSS

#include "raft/wire/bytes.h"
#include "server/group/server_log.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "server/group/xid_counter.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/net/callers.h"
#include "server/net/outdated.h"
#include "server/net/peer.h"
#include "server/net/refusals.h"
#include "server/net/shutdown.h"
#include "server/net/stream.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "libpq/libpq.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "pgstat.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "util/forced_settings.h"
#include "util/pg_private.h"
#include "utils/builtins.h"
#include "utils/portal.h"
#include "utils/ps_status.h"
#include "utils/snapmgr.h"
#include "utils/uuid.h"

#define RECEIVE_BYTES		(64 * 1024)

RAFT_SQL_FUNCTION(raft_stream);

/* --- checks before the stream --- */

/* Raises the error for a role as which the members do not connect. */
static void
refuse_role(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("must be superuser or the members' role to open a Raft stream"),
			 errhint(RAFT_MEMBER_ROLE_HINT)));
}

/*
 * Raises an error unless the user is a superuser or has REPLICATION, and the client has sent the
 * CALL outside a transaction block, at top level, as a simple query of its own.
 */
static void
check_context(FunctionCallInfo fcinfo)
{
	CallContext *context = (CallContext *) fcinfo->context;

	if (!superuser() && !has_rolreplication(GetUserId()))
		refuse_role();

	if (context == NULL || !IsA(context, CallContext) || context->atomic ||
		SPI_inside_nonatomic_context())
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("raft.stream must be called at top level outside a transaction block")));
	PreventInTransactionBlock(true, "CALL raft.stream");

	/*
	 * A client that sends more before it has received the CopyBothResponse does not know this
	 * protocol.  If it uses the extended query protocol, a Sync is on its way, which we would take
	 * for a message of the stream.
	 */
	if (whereToSendOutput != DestRemote || MyProcPort == NULL || raft_client_bytes_buffered())
		ereport(ERROR,
				(errcode(ERRCODE_PROTOCOL_VIOLATION),
				 errmsg("raft.stream must be called by a client in a simple query of its own")));
}

/*
 * Returns the highest protocol version that both this node and node "caller", which supports
 * "lowest" to "highest", can use.  Raises an error if there is none.
 */
static uint16
choose_version(const char *caller, int32 lowest, int32 highest)
{
	int32		version = Min(highest, RAFT_PROTOCOL_MAX);

	if (version < Max(lowest, RAFT_PROTOCOL_MIN))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("Raft node \"%s\" has no protocol version in common with this node",
						caller),
				 errdetail("It supports versions %d to %d, this node %d to %d.",
						   lowest, highest, RAFT_PROTOCOL_MIN, RAFT_PROTOCOL_MAX),
				 errhint("Update raft_pg on the server that has the older version.")));
	return (uint16) version;
}

/*
 * Returns this database's group, or raises an error unless it runs.  That is 57P03 if the node is
 * starting, or if the starter worker has yet to create it: a leader calls as soon as it has admitted a node.
 * Likewise during DROP DATABASE, of which the caller is about to learn.
 */
static RaftGroup *
running_group(void)
{
	RaftGroup  *group;
	char		error[512];
	RaftGroupState state;

	if (raft_my_group() == NULL && raft_database_awaits_drop(MyDatabaseId))
		ereport(ERROR, (errcode(ERRCODE_CANNOT_CONNECT_NOW), errmsg("this database is being dropped")));
	if (raft_my_group() == NULL && raft_starts_from_settings(MyDatabaseId) &&
		!raft_database_is_stopped(MyDatabaseId))
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW), errmsg("Raft is not running in this database yet")));
	group = raft_group_require();
	state = raft_group_get_state(group, error, NULL);
	if (state == RAFT_GROUP_STARTING)

		/*
		 * Tell our starting node worker that a peer is up: it may be waiting for that peer to
		 * provide its first Raft snapshot.
		 */
		raft_group_bring_news(group);
	if (state != RAFT_GROUP_RUNNING)
		ereport(ERROR,
				(errcode(state == RAFT_GROUP_STARTING ? ERRCODE_CANNOT_CONNECT_NOW :
						 ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("Raft group of this database is not accepting streams"),
				 state == RAFT_GROUP_STARTING && error[0] != '\0' ?
				 errdetail("It is starting: %s.", error) :
				 errdetail("The group is in state \"%s\".", raft_group_state_name(state))));
	return group;
}

/* --- the stream --- */

/*
 * Appends to the stream's buffer what has arrived on the socket, without waiting.  Returns false
 * if there is nothing.  Exits the process if the connection is closed or broken.
 */
static bool
receive_bytes(RaftStream *stream)
{
	ssize_t		n = raft_client_read_nowait(stream->buffer + stream->end,
											stream->size - stream->end);

	if (n > 0)
	{
		stream->end += n;
		stream->received_at = raft_now();
		return true;
	}
	if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
		return false;

	/* The peer is gone, so report this to the server's log only. */
	if (n < 0 && errno != 0)
		ereport(COMMERROR,
				(errcode_for_socket_access(),
				 errmsg("could not receive data from Raft node \"%s\": %m",
						stream->caller.name)));
	else
		ereport(COMMERROR,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("unexpected end of the stream of Raft node \"%s\"",
						stream->caller.name)));
	raft_stream_end_session(stream);
}

static void
wait_for_bytes(long timeout_ms)
{
	WaitEvent	event;

	ModifyWaitEvent(FeBeWaitSet, FeBeWaitSetSocketPos, WL_SOCKET_READABLE, NULL);
	if (WaitEventSetWait(FeBeWaitSet, timeout_ms, &event, 1, raft_wait_event("RaftStream")) == 1 &&
		(event.events & WL_POSTMASTER_DEATH))
		proc_exit(1);
}

/*
 * Ends the stream when the configuration ceases to name its role.  The sender may have fallen back
 * on that role to bring us this very configuration, and would go on using it for Raft snapshots.
 */
static void
check_role_is_current(RaftStream *stream)
{
	uint64		version = raft_group_config_version(stream->group);
	bool		was_named = stream->role_is_named;

	if (version == stream->role_checked_at)
		return;
	stream->role_checked_at = version;
	stream->role_is_named = raft_group_names_role(stream->group, MyProcPort->user_name);
	if (was_named && !stream->role_is_named && raft_group_is_running(stream->group))
		ereport(ERROR,
				(errcode(ERRCODE_ADMIN_SHUTDOWN),
				 errmsg("the members no longer connect as role \"%s\"", MyProcPort->user_name)));
}

static void
handle_interrupts(RaftStream *stream)
{
	/*
	 * This also processes catchup interrupts, so that cache invalidations do not pile up behind an
	 * idle stream.
	 */
	raft_handle_interrupts();
	raft_end_if_server_stops(stream->group);
	check_role_is_current(stream);
	raft_admit_again(stream->group, &stream->caller, &stream->admission);
	if (raft_inbox_closed(stream->inbox) || raft_inbox_lost(stream->inbox))
		raft_high_water_store(&stream->marks);
	if (raft_inbox_closed(stream->inbox))
		ereport(ERROR,
				(errcode(ERRCODE_ADMIN_SHUTDOWN),
				 errmsg("Raft node \"%s\" has stopped", stream->recipient)));
	if (raft_inbox_lost(stream->inbox))
		ereport(ERROR,
				(errcode(ERRCODE_ADMIN_SHUTDOWN),
				 errmsg("stream of Raft node \"%s\" was replaced by a newer one",
						stream->caller.name)));
}

/*
 * Sends a keepalive back to the stream's sender if anything has arrived from it at least half a
 * keepalive interval after our last answer, and the sender uses keepalives at all.  Frames count
 * too, because on a slow network a keepalive can wait behind them for long.  Never blocks, and
 * queues no second answer for a sender that does not read.
 */
static void
answer_keepalive(RaftStream *stream)
{
	uint8		answer[RAFT_ANSWER_BYTES] = {RAFT_KEEPALIVE};

	if (!stream->has_keepalives ||
		stream->received_at < stream->answered_at + RAFT_KEEPALIVE_INTERVAL / 2)
		return;
	stream->answered_at = stream->received_at;
	put_u32(answer + 1, raft_announced_xid(stream->group));
	if (!pq_is_send_pending())
		pq_putmessage_noblock('d', (const char *) answer, sizeof(answer));
	(void) pq_flush_if_writable();
}

/*
 * Raises an error if the stream's sender uses keepalives, but nothing has arrived for too long; a
 * proxy could keep a dead stream open forever.  Otherwise returns timeout_ms (-1 = none),
 * shortened if necessary so that the caller wakes up when that limit is reached.
 */
static long
check_silence(RaftStream *stream, long timeout_ms)
{
	long		left = raft_remaining_ms(stream->received_at + RAFT_KEEPALIVE_INTERVAL +
										 (RaftTime) RAFT_SILENCE_TIMEOUT_MS * 1000);

	if (!stream->has_keepalives)
		return timeout_ms;
	if (left == 0)
		ereport(ERROR,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("stream of Raft node \"%s\" has gone silent", stream->caller.name)));
	return timeout_ms < 0 ? left : Min(timeout_ms, left);
}

/* Receives frames and puts them into the inbox, until the peer ends the stream with CopyDone. */
static void
stream_loop(RaftStream *stream)
{
	for (;;)
	{
		RaftDelivery delivery;
		long		timeout_ms;

		ResetLatch(MyLatch);
		handle_interrupts(stream);
		raft_inbox_set_heard_at(stream->inbox, stream->received_at);
		timeout_ms = raft_high_water_store_when_due(&stream->marks);

		delivery = raft_stream_deliver(stream);
		if (delivery == RAFT_DELIVERY_STUCK)
		{
			raft_inbox_want_room(stream->inbox);
			stream->news = true;	/* wake the node worker, so that it makes room in the inbox */
			delivery = raft_stream_deliver(stream);
		}
		if (stream->news)
			raft_group_wake_node(stream->group);
		stream->news = false;

		if (delivery == RAFT_DELIVERY_DONE)
			return;
		answer_keepalive(stream);
		if (delivery == RAFT_DELIVERY_STUCK)
			(void) WaitLatch(MyLatch,
							 WL_LATCH_SET | WL_EXIT_ON_PM_DEATH | (timeout_ms < 0 ? 0 : WL_TIMEOUT),
							 timeout_ms, raft_wait_event("RaftStream"));
		else if (!receive_bytes(stream))
			wait_for_bytes(check_silence(stream, timeout_ms));
	}
}

/*
 * Error cleanup callback that releases this stream's ring in the inbox.  If the process is
 * exiting, also stops further output to the client, which has already been told the reason.
 */
static void
release_inbox(int code, Datum arg)
{
	if (proc_exit_inprogress)
		whereToSendOutput = DestNone;
	raft_inbox_release((RaftInboxWriter *) DatumGetPointer(arg));
}

/* Commits the transaction, so that the stream holds neither locks nor an MVCC snapshot. */
static void
leave_transaction(void)
{
	ForgetPortalSnapshots();
	CommitTransactionCommand();
	MemoryContextSwitchTo(PortalContext);
	pgstat_report_stat(true);
}

static void
enter_transaction(void)
{
	StartTransactionCommand();
	MemoryContextSwitchTo(PortalContext);
}

/* --- opening and closing it --- */

static void
send_copy_both_response(void)
{
	StringInfoData message;

	pq_beginmessage(&message, 'W');
	pq_sendbyte(&message, 0);
	pq_sendint16(&message, 0);
	pq_endmessage(&message);
	pq_flush();
}

static void
send_hello(const RaftStream *stream)
{
	StringInfoData message;
	uint8		hello[RAFT_HELLO_BYTES];

	raft_hello_encode(hello, stream->version);
	pq_beginmessage(&message, 'd');
	pq_sendbytes(&message, (const char *) hello, sizeof(hello));
	pq_endmessage(&message);
	pq_flush();
}

/*
 * Receives the stream's first message, in which the sender introduces itself, and decodes it into
 * stream->caller.intro.  Raises an error if it is invalid, or does not arrive within
 * raft_pg.connect_timeout.
 */
static void
receive_introduction(RaftStream *stream)
{
	RaftTime	deadline = raft_deadline_in(raft_connect_timeout_ms);
	uint32		length = RAFT_MESSAGE_HEADER;
	uint8	   *bytes;

	while (stream->end < length)
	{
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		if (!receive_bytes(stream))
		{
			if (raft_remaining_ms(deadline) == 0)
				raft_stream_violation(stream,
									  "There was no introduction within raft_pg.connect_timeout.");
			wait_for_bytes(raft_remaining_ms(deadline));
		}
		else if (stream->end >= RAFT_MESSAGE_HEADER)
			length = raft_stream_message_length(stream, 1, RAFT_MAX_INTRODUCTION);
	}

	if (stream->buffer[0] == 'X')
		raft_stream_end_session(stream);
	bytes = palloc(length);		/* stream->caller.intro will point into this copy */
	memcpy(bytes, stream->buffer, length);
	if (stream->end > length || bytes[0] != 'd' ||
		raft_introduction_decode(bytes + RAFT_MESSAGE_HEADER, length - RAFT_MESSAGE_HEADER,
								 &stream->caller.intro) != RAFT_DECODE_OK)
		raft_stream_violation(stream,
							  "The first message is not an introduction, or more data follows it.");
	stream->end = 0;
}

/*
 * Switches the connection to CopyBoth mode, and receives the message in which the sender
 * introduces itself.  That happens outside a transaction, and an ERROR during that time ends the session, because
 * the client does not expect normal replies.  Returns in a new transaction.  From then until run_stream(), an
 * ERROR is reported normally: the client waits for our answer, and has sent nothing that could be lost.
 */
static void
begin_stream(RaftStream *stream)
{
	static char title[RAFT_MAX_NODE_NAME + 32];

	/* show this instead of the CALL in ps, pg_stat_activity and the server log's STATEMENT */
	snprintf(title, sizeof(title), "Raft stream of %s", stream->caller.name);
	set_ps_display(title);
	pgstat_report_activity(STATE_RUNNING, title);
	debug_query_string = title;
	stream->size = RECEIVE_BYTES;
	stream->buffer = palloc(stream->size);

	leave_transaction();
	ExitOnAnyError = true;
	send_copy_both_response();
	receive_introduction(stream);
	ExitOnAnyError = false;
	enter_transaction();
	PushActiveSnapshot(GetTransactionSnapshot());
}

/*
 * Answers the sender's CopyDone with a CopyDone.  If more data was received after the sender's,
 * ends the session instead.
 */
static void
finish_stream(RaftStream *stream)
{
	if (stream->end > stream->start)
	{
		if (stream->buffer[stream->start] == 'X')
			raft_stream_end_session(stream);
		raft_stream_violation(stream, "More was sent behind the end of the stream.");
	}
	pq_putemptymessage('c');
}

static void
run_stream(RaftStream *stream)
{
	stream->entries = palloc(sizeof(RaftEntry) * RAFT_MAX_MESSAGE_ENTRIES);
	raft_crashloop_enter(MyDatabaseId);
	raft_server_log_attach(stream->group);

	PopActiveSnapshot();
	leave_transaction();

	/*
	 * The sender's row in raft.peers is committed now.  If the sender went through pg_upgrade and
	 * this node leads, request the maintenance worker, which may have to reconcile that member's
	 * OIDs with the group's.
	 */
	if (stream->caller.intro.upgraded_at != 0 && raft_group_role(stream->group) == RAFT_LEADER)
		raft_group_want_maintenance(stream->group);
	ExitOnAnyError = true;
	pgstat_report_activity(STATE_IDLE, NULL);
	send_hello(stream);
	stream->marks.sender = stream->caller.intro.id;
	stream_loop(stream);
	raft_high_water_store(&stream->marks);
	finish_stream(stream);
	raft_server_log_attach(NULL);
	ExitOnAnyError = false;
	pgstat_report_activity(STATE_RUNNING, NULL);
	enter_transaction();
}

/*
 * Returns a node name argument as a C string.  Raises an error if it is too long for a node name,
 * since we repeat the name in messages.
 */
static char *
read_name(const text *argument)
{
	if (VARSIZE_ANY_EXHDR(argument) > RAFT_MAX_NODE_NAME)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("name of a Raft node exceeds %d bytes", RAFT_MAX_NODE_NAME)));
	return text_to_cstring(argument);
}

/*
 * Checks the arguments of raft.stream(lowest_version int, highest_version int, group_id uuid,
 * sender text, recipient text), chooses the protocol version, and stores all this in *stream.
 */
static void
read_call(FunctionCallInfo fcinfo, RaftStream *stream)
{
	for (int i = 0; i < PG_NARGS(); i++)
	{
		if (PG_ARGISNULL(i))
			ereport(ERROR,
					(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
					 errmsg("arguments of raft.stream must not be null")));
	}
	stream->caller.name = read_name(PG_GETARG_TEXT_PP(3));
	stream->version = choose_version(stream->caller.name, PG_GETARG_INT32(0), PG_GETARG_INT32(1));
	memcpy(stream->group_id, PG_GETARG_UUID_P(2)->data, RAFT_GROUP_ID_BYTES);
	stream->recipient = read_name(PG_GETARG_TEXT_PP(4));
}

/*
 * Does the work of raft.stream(): checks the call and the node that has made it, gets a ring
 * buffer for that node's frames, and receives frames until the stream ends.
 */
static void
serve_stream(FunctionCallInfo fcinfo, RaftStream *stream)
{
	check_context(fcinfo);
	read_call(fcinfo, stream);
	raft_refuse_former_group(stream->group_id);

	/* Look before we accept the role: check_role_is_current() must notice any later change. */
	stream->role_is_named = raft_my_group() != NULL &&
		raft_group_names_role(raft_my_group(), MyProcPort->user_name);

	/* A former member must get the error above, even if raft_recover() has forgotten its role. */
	if (!raft_may_be_member_role(GetUserId(), MyDatabaseId))
		refuse_role();
	stream->group = running_group();
	raft_check_recipient(stream->group, stream->group_id, stream->recipient);
	stream->self = stream->group->node_id;
	begin_stream(stream);

	/* Limit lock waits in this transaction, in case the caller has not set lock_timeout. */
	raft_set_local("lock_timeout", psprintf("%d", raft_connect_timeout_ms));
	raft_admit(stream->group, &stream->caller, &stream->admission);
	raft_check_peer_log(&stream->caller, &stream->admission.naming,
						raft_inbox_heard_at(stream->group->inboxes, stream->caller.intro.id));
	stream->inbox = raft_inbox_claim(stream->group->inboxes, stream->caller.intro.id,
									 stream->caller.intro.log_id);
	raft_reconciler_wake();		/* a server that returns may not be a member of a new database's
								 * group yet */
	PG_ENSURE_ERROR_CLEANUP(release_inbox, PointerGetDatum(stream->inbox));
	{
		/*
		 * While raft_inbox_claim() waited, the group may have been replaced by another one, and
		 * the sender's previous stream may have updated raft.peers.  So check group and sender
		 * again.
		 */
		raft_check_recipient(running_group(), stream->group_id, stream->recipient);
		raft_admit_again(stream->group, &stream->caller, &stream->admission);
		raft_accept_peer_log(&stream->caller, &stream->admission.naming);
		raft_refusals_end(stream->caller.intro.id);
		run_stream(stream);
	}
	PG_END_ENSURE_ERROR_CLEANUP(release_inbox, PointerGetDatum(stream->inbox));
	raft_inbox_release(stream->inbox);
}

/*
 * Rethrows the current error, with which the stream is refused, after recording it for the status
 * views.  Keeps it out of the server log if the same reason was logged recently, since the other
 * node retries forever.  Likewise if that node has only called too early; it logs that itself.
 */
pg_noreturn static void
refuse_stream(const RaftStream *stream)
{
	ErrorData  *error = CopyErrorData();
	const char *sender = stream->caller.name;
	const char *reason = error->message;
	RaftNodeId	id = stream->admission.known ? stream->caller.intro.id : 0;
	bool		is_former = id == 0 && error->sqlerrcode == RAFT_ERRCODE_SET_BACK;

	FlushErrorState();
	if (error->detail != NULL)
		reason = psprintf("%s (%s)", error->message, error->detail);
	if (!raft_refusals_note(id, sender, is_former, reason) ||
		error->sqlerrcode == ERRCODE_CANNOT_CONNECT_NOW || stream->admission.is_early)
		error->output_to_server = false;
	error->hide_stmt = true;
	error->context = psprintf("stream of Raft node \"%s\" into database \"%s\"",
							  sender ? sender : "?", MyProcPort ? MyProcPort->database_name : "?");
	ReThrowError(error);
}

Datum
raft_stream(PG_FUNCTION_ARGS)
{
	MemoryContext old = CurrentMemoryContext;
	RaftStream *stream;

	raft_require_preload();

	/* The portal's memory context outlives the transaction. */
	MemoryContextSwitchTo(PortalContext);
	stream = palloc0(sizeof(RaftStream));
	PG_TRY();
	{
		serve_stream(fcinfo, stream);
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(PortalContext);
		refuse_stream(stream);
	}
	PG_END_TRY();

	MemoryContextSwitchTo(old);
	PG_RETURN_VOID();
}
