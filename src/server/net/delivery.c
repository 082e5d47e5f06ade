/*-------------------------------------------------------------------------
 *
 * delivery.c
 *	  Checks the frames that a stream has received, and puts them into the group's inbox.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "port/pg_bswap.h"
#include "raft/wire/bytes.h"
#include "server/net/peer.h"
#include "server/net/stream.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"

/*
 * A received frame is refused if its term exceeds this node's by more than this.  At one election
 * per second, such a lead would take 136 years.
 */
#define MAX_TERM_LEAD		UINT64CONST(0xFFFFFFFF)

void
raft_stream_violation(RaftStream *stream, const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_PROTOCOL_VIOLATION),
			 errmsg("invalid message on the stream of Raft node \"%s\"",
					stream->caller.name),
			 errdetail_internal("%s", detail)));
}

/*
 * Raises an error if a frame's term is impossibly far ahead of this node's; terms grow by only one
 * with each election.  Accepting such a term could not be undone, since a node never returns to a
 * lower one.
 */
static void
check_term(RaftStream *stream, RaftTerm term)
{
	RaftTerm	own = raft_group_term(stream->group);

	if (term > own && term - own > MAX_TERM_LEAD)
		raft_stream_violation(stream,
							  psprintf("The frame is of term " UINT64_FORMAT ", while this node is in term " UINT64_FORMAT ".",
									   term, own));
}

/*
 * Decodes a received frame, and raises an error if it is malformed or does not match the stream's
 * version, group, sender or recipient.  Also notes in stream->marks the term and log index that
 * the frame confirms.
 *
 * Checking here costs less than receiving did, tells us which sender is at fault, and keeps
 * garbage away from the group's only node worker. (The node worker decodes the frame again,
 * because it does not trust shared memory.)
 */
static void
check_frame(RaftStream *stream, const uint8 *frame, uint32 size)
{
	uint8		group[RAFT_GROUP_ID_BYTES];
	RaftMessage message;
	RaftDecodeResult result;

	if (raft_frame_length(frame) != size)
		raft_stream_violation(stream,
							  psprintf("The frame's length field says %u, the message has %u bytes.",
									   raft_frame_length(frame), size));

	result = raft_frame_decode(frame, size, group, &message,
							   stream->entries, RAFT_MAX_MESSAGE_ENTRIES);
	if (result != RAFT_DECODE_OK)
		raft_stream_violation(stream,
							  psprintf("The frame does not decode: %s.",
									   raft_decode_message(result)));

	if (raft_frame_version(frame) != stream->version)
		raft_stream_violation(stream,
							  psprintf("The frame has protocol version %u, the stream version %u.",
									   raft_frame_version(frame), stream->version));
	if (memcmp(group, stream->group_id, RAFT_GROUP_ID_BYTES) != 0)
		raft_stream_violation(stream, "The frame belongs to another group.");
	if (message.from != stream->caller.intro.id || message.to != stream->self ||
		message.boot != stream->caller.intro.boot)
		raft_stream_violation(stream,
							  psprintf("The frame is from node %u (boot count " UINT64_FORMAT ") to node %u,"
									   " the stream from node %u (boot count " UINT64_FORMAT ") to node %u.",
									   message.from, message.boot, message.to, stream->caller.intro.id,
									   stream->caller.intro.boot, stream->self));
	check_term(stream, message.term);
	raft_high_water_take(&stream->marks, stream->group, &message);
}

/*
 * Moves the undelivered bytes to the beginning of the stream's buffer, and enlarges the buffer if
 * it cannot hold a message of this many bytes.
 */
static void
make_room(RaftStream *stream, uint32 bytes)
{
	if (stream->start > 0)
	{
		memmove(stream->buffer, stream->buffer + stream->start, stream->end - stream->start);
		stream->end -= stream->start;
		stream->start = 0;
	}
	if (bytes > stream->size)
	{
		stream->buffer = repalloc(stream->buffer, bytes);
		stream->size = bytes;
	}
}

/*
 * Returns the total length of the protocol message at stream->start.  Raises an error for an
 * invalid type or length, so that we never allocate memory for such a message.
 */
uint32
raft_stream_message_length(RaftStream *stream, Size least, Size most)
{
	const uint8 *bytes = stream->buffer + stream->start;
	uint8		type = bytes[0];

	/* the message's length word, which counts itself but not the type byte */
	uint32		length;

	memcpy(&length, bytes + 1, sizeof(length));
	length = pg_ntoh32(length);

	if (type == 'd')
	{
		if ((length < 4 + least && length != 4 + 1 && length != 4 + RAFT_PROGRESS_BYTES) ||
			length > 4 + most)
			raft_stream_violation(stream,
								  psprintf("The message's length word is %u; %zu to %zu are allowed.",
										   length, 4 + least, 4 + most));
	}
	else if ((type != 'c' && type != 'X') || length != 4)
		raft_stream_violation(stream,
							  psprintf("The message has type 0x%02x and the length word %u.",
									   type, length));
	return 1 + length;
}

void
raft_stream_end_session(RaftStream *stream)
{
	whereToSendOutput = DestNone;
	if (stream->news)

		/*
		 * Frames are in the inbox for which the node worker has not been woken.  The last of them
		 * may say that the leader resigns, and should not wait.
		 */
		raft_group_wake_node(stream->group);
	raft_high_water_store(&stream->marks);
	proc_exit(0);
}

/*
 * Puts a RaftArrival into the inbox, which tells the node worker who has opened this stream.  This
 * precedes the first frame.  Returns false if the inbox does not accept it now.
 */
static bool
announce_arrival(RaftStream *stream)
{
	const RaftCaller *caller = &stream->caller;
	RaftArrival arrival = {.id = caller->intro.id,.log_id = caller->intro.log_id};

	strlcpy(arrival.name, caller->name, sizeof(arrival.name));
	strlcpy(arrival.conninfo, stream->admission.conninfo, sizeof(arrival.conninfo));
	stream->news = true;
	return raft_inbox_put(stream->inbox, RAFT_INBOX_ARRIVAL, &arrival, sizeof(arrival));
}

/*
 * Notes the log index that the sender has last reported as durable and committed, but no more than we ourselves
 * know to be committed: if we stored too high a number, we would later refuse the sender for having lost entries.
 * The sender does not repeat a report, so we call this again at each wake-up.
 */
static void
believe_progress(RaftStream *stream)
{
	stream->marks.acknowledged = Max(stream->marks.acknowledged,
									 Min(stream->progress, raft_group_ready(stream->group)));
}

RaftDelivery
raft_stream_deliver(RaftStream *stream)
{
	believe_progress(stream);
	if (!stream->announced && !announce_arrival(stream))
		return RAFT_DELIVERY_STUCK;
	stream->announced = true;

	while (stream->end - stream->start >= RAFT_MESSAGE_HEADER)
	{
		const uint8 *message = stream->buffer + stream->start;
		uint32		length =
			raft_stream_message_length(stream, RAFT_MIN_FRAME_HEADER, raft_max_frame_bytes());
		const uint8 *frame = message + RAFT_MESSAGE_HEADER;
		uint32		size = length - RAFT_MESSAGE_HEADER;

		if (stream->end - stream->start < length)
		{
			make_room(stream, length);
			return RAFT_DELIVERED_ALL;
		}

		if (message[0] == 'X')
			raft_stream_end_session(stream);
		if (message[0] == 'c')
		{
			stream->start += length;
			return RAFT_DELIVERY_DONE;
		}

		if (size == 1)
		{
			if (frame[0] != RAFT_KEEPALIVE)
				raft_stream_violation(stream, "The message is neither a frame nor a keepalive.");
			stream->has_keepalives = true;
			stream->start += length;
			continue;
		}

		if (size == RAFT_PROGRESS_BYTES)
		{
			stream->progress = get_u64(frame);
			believe_progress(stream);
			stream->start += length;
			continue;
		}

		if (!stream->checked)
			check_frame(stream, frame, size);
		stream->checked = true;
		if (!raft_inbox_put(stream->inbox, RAFT_INBOX_FRAME, frame, size))
			return RAFT_DELIVERY_STUCK;
		stream->checked = false;
		stream->news = true;
		stream->start += length;
	}

	make_room(stream, RAFT_MESSAGE_HEADER);
	return RAFT_DELIVERED_ALL;
}
