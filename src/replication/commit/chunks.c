/*-------------------------------------------------------------------------
 *
 * chunks.c
 *	  Sends a transaction that exceeds the size of one entry in chunks, before it commits.
 *
 * The chunks leave while the transaction is encoded, and other sessions commit between them.  Only
 * a few are in flight at a time, so that no session waits long.
 *
 * Nothing depends on the chunks until the last entry.  That commits only if this node has led ever
 * since the transaction began to write (order/order.h), so it follows all of them in every log.
 * The node worker refuses it, and further chunks, if it has released the others (worker/chunks.c).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "replication/commit/chunks.h"
#include "replication/commit/fence.h"
#include "replication/commit/request.h"
#include "replication/order/shared.h"
#include "server/proposal/outcome.h"
#include "server/proposal/proposals.h"
#include "util/injection_point.h"

/* Chunks in flight are limited to this many bytes, and to this fraction of the log's usual size. */
#define WINDOW_BYTES	(2 * 1024 * 1024)
#define WINDOW_SHARE	4

/* No chunk exceeds this fraction of the log, which is always freed if a member lacks entries. */
#define CHUNK_SHARE		16
#define MIN_CHUNK_BYTES	1024

/* How soon to retry when the log is full: nothing signals that there is room again. */
#define FULL_LOG_MS		100

typedef struct Sender
{
	RaftGroup  *group;
	Size		chunk_size;
	uint32		window;			/* number of chunks in flight */
	RaftIndex  *indexes;		/* of so many last chunks: a ring */
	RaftChunkHead next;			/* of the next chunk */
	bool		is_released;	/* the node worker has refused a chunk, so we send no more */
	StringInfoData data;		/* of the current entry */
	uint32		wait_event;
} Sender;

/* Of the current transaction, in its memory context. */
static struct
{
	RaftStream	stream;			/* without data until it is needed */
	Sender	   *sender;			/* NULL = there are no chunks */
	uint64		drained;		/* bytes that have left the stream */
}			outgoing;

/* Raises an error if the transaction cannot commit any more. */
static void
check_fence(RaftGroup *group)
{
	RaftCommitter committer = raft_fence_committer(group);

	raft_fence_obey(group, raft_order_judge(group, &committer));
}

/* Raises an error if the applier cannot note our chunks for want of disk space: it would retry. */
static void
check_disk(RaftGroup *group)
{
	RaftApplierStatus applier;

	raft_group_get_applier(group, &applier);
	if (applier.last_error[0] != '\0' && applier.last_error_code == ERRCODE_DISK_FULL)
		ereport(ERROR,
				(errcode(ERRCODE_DISK_FULL),
				 errmsg("not enough disk space to replicate the transaction"),
				 errdetail("The transaction had no effect.  The applier fails with: %s",
						   applier.last_error)));
}

static void
await_applied(const Sender *sender, RaftIndex index)
{
	RaftGroup  *group = sender->group;

	ConditionVariablePrepareToSleep(&group->applied_cv);
	while (raft_group_visible(group) < index)
	{
		check_disk(group);
		check_fence(group);
		if (raft_order_is_stalled(group))
			raft_check_quorum_room(group);
		ConditionVariableSleep(&group->applied_cv, sender->wait_event);
	}
	ConditionVariableCancelSleep();
}

/* Hands the current entry to the node worker, and waits until it is placed or refused. */
static RaftProposalResult
propose(const Sender *sender)
{
	RaftSlots  *slots = sender->group->slots;
	RaftProposalResult result;

	if (!raft_proposals_put_patiently(sender->group, RAFT_ENTRY_CHUNK, sender->data.data,
									  sender->data.len, RAFT_WAIT_PLACED))
		raft_refuse_transaction("The node worker of this server is not running.");
	PG_TRY();
	{
		raft_group_wake_node(sender->group);
		while (!raft_slot_is_settled(slots))
		{
			raft_wait_latch(-1, sender->wait_event);
			CHECK_FOR_INTERRUPTS();
		}
	}
	PG_FINALLY();
	{
		raft_slot_leave(slots, &result);
	}
	PG_END_TRY();
	return result;
}

/* Returns the index of the current entry; 0 if it cannot follow the earlier chunks any more. */
static RaftIndex
place(const Sender *sender)
{
	RaftTime	deadline = raft_deadline_in(raft_propose_timeout_ms);

	for (;;)
	{
		RaftProposalResult result = propose(sender);

		if (result.outcome == RAFT_OUTCOME_PLACED)
			return result.index;
		check_fence(sender->group);
		if (result.outcome == RAFT_OUTCOME_SUPERSEDED)
			return 0;
		if (result.outcome != RAFT_OUTCOME_LOG_FULL)
			raft_refuse_transaction("The node worker of this server has exited.");
		if (raft_remaining_ms(deadline) == 0)
			raft_proposal_check(sender->group, &result);
		raft_wait_latch(FULL_LOG_MS, sender->wait_event);
		CHECK_FOR_INTERRUPTS();
	}
}

static RaftIndex
index_of(const Sender *sender, uint32 number)
{
	return sender->indexes[number % sender->window];
}

/* Appends the next chunk to the log, once not too many others are in flight. */
static void
send_chunk(Sender *sender, const char *bytes, Size size)
{
	uint32		n = sender->next.number;
	uint8		head[RAFT_CHUNK_HEAD];

	if (sender->is_released)
		return;

	/* the transaction may have been idle while Raft was stopped */
	if (sender->group != raft_group_require_data("COMMIT"))
		raft_refuse_transaction("The node worker of this server has exited.");
	check_fence(sender->group);
	raft_chunk_encode(head, sender->next);
	resetStringInfo(&sender->data);
	appendBinaryStringInfo(&sender->data, (const char *) head, RAFT_CHUNK_HEAD);
	appendBinaryStringInfo(&sender->data, bytes, (int) size);
	raft_order_at_fence(sender->group, MyProcPid);
	if (n >= sender->window)
		await_applied(sender, index_of(sender, n - sender->window));
	sender->indexes[n % sender->window] = place(sender);
	raft_order_at_fence(sender->group, 0);
	sender->is_released = index_of(sender, n) == 0;
	sender->next = (RaftChunkHead) {n == 0 ? index_of(sender, 0) : sender->next.first, n + 1};
	raft_injection_point("chunk_placed");
}

static Sender *
begin_sending(void)
{
	RaftGroup  *group = raft_group_require_data("COMMIT");
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);
	Sender	   *sender = palloc0(sizeof(Sender));
	uint64		log_bytes = raft_usual_log_bytes();

	sender->group = group;
	sender->chunk_size = Min(raft_max_command_bytes(),
							 Max(log_bytes / CHUNK_SHARE, MIN_CHUNK_BYTES));
	sender->chunk_size -= RAFT_CHUNK_HEAD;
	sender->window = Max(1, Min(WINDOW_BYTES, log_bytes / WINDOW_SHARE) / sender->chunk_size);
	sender->indexes = palloc(sizeof(RaftIndex) * sender->window);
	sender->wait_event = raft_wait_event("RaftCommitChunks");
	initStringInfo(&sender->data);
	MemoryContextSwitchTo(context);
	return sender;
}

/* Sends whole chunks, and keeps the rest. */
static void
drain(RaftStream *stream)
{
	StringInfo	data = &stream->data;
	Size		size;
	Size		offset = 0;

	if (outgoing.sender == NULL && data->len + RAFT_OWN_REQUEST_BYTES <= raft_max_command_bytes())
		return;
	if (outgoing.sender == NULL)
		outgoing.sender = begin_sending();
	for (size = outgoing.sender->chunk_size; offset + size <= (Size) data->len; offset += size)
		send_chunk(outgoing.sender, data->data + offset, size);
	if (offset == 0)
		return;
	outgoing.drained += offset;
	data->len -= (int) offset;
	memmove(data->data, data->data + offset, data->len);
}

RaftStream *
raft_chunks_stream(void)
{
	if (outgoing.stream.data.data == NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

		outgoing.stream.drain = drain;
		initStringInfo(&outgoing.stream.data);
		MemoryContextSwitchTo(context);
	}
	return &outgoing.stream;
}

uint64
raft_chunks_size(void)
{
	return outgoing.drained + outgoing.stream.data.len;
}

bool
raft_chunks_are_sent(void)
{
	return outgoing.sender != NULL;
}

bool
raft_chunks_are_released(void)
{
	return outgoing.sender != NULL && outgoing.sender->is_released;
}

void
raft_chunks_announce_commit(void)
{
	if (outgoing.sender != NULL && outgoing.sender->next.number > 0)
		send_chunk(outgoing.sender, "", 0);
}

void
raft_chunks_finish(void)
{
	StringInfo	data = &outgoing.stream.data;
	uint8		end[RAFT_CHUNK_HEAD];
	Sender	   *sender;

	drain(&outgoing.stream);
	if ((sender = outgoing.sender) == NULL)
		return;
	if (data->len > 0)
		send_chunk(sender, data->data, data->len);
	if (sender->is_released)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("transaction is too large for the Raft log"),
				 errdetail("The transaction had no effect.  Its write set has %llu bytes.  With what others commit meanwhile, it must fit into half of the leader's log, and into the logs of a majority.",
						   (unsigned long long) raft_chunks_size()),
				 errhint("Split the transaction, or increase \"raft_pg.max_log_size\" and check the free disk space on all nodes.")));
	raft_order_at_fence(sender->group, MyProcPid);
	await_applied(sender, index_of(sender, sender->next.number - 1));
	raft_order_at_fence(sender->group, 0);
	raft_injection_point("chunks_sent");

	raft_chunk_encode(end, sender->next);
	resetStringInfo(data);
	raft_segment_append(data, RAFT_SEGMENT_CHUNKS, (const char *) end, RAFT_CHUNK_HEAD);
}

void
raft_chunks_forget(void)
{
	memset(&outgoing, 0, sizeof(outgoing));
}

/*
 * Proposes an empty chunk 0, which discards the others.  If the last entry commits without us, this
 * one follows it and finds nothing.  If it is lost, the node worker releases the chunks later.
 */
void
raft_chunks_discard(void)
{
	RaftGroup  *group = outgoing.sender == NULL ? NULL : outgoing.sender->group;
	uint8		nothing[RAFT_CHUNK_HEAD] = {0};

	raft_chunks_forget();
	if (group == NULL || group != raft_group_find_unlocked(MyDatabaseId))
		return;
	raft_order_at_fence(group, 0);
	if (raft_proposals_put(group, RAFT_ENTRY_CHUNK, (const char *) nothing, RAFT_CHUNK_HEAD,
						   RAFT_WAIT_PLACED, RAFT_SERIAL_OF_NOBODY) == RAFT_PUT_QUEUED)
		raft_group_wake_node(group);
}
