/*-------------------------------------------------------------------------
 *
 * chunks.c
 *	  Sends a write set that is too large for one log entry as a series of chunks, before the
 *	  transaction commits.
 *
 * Each chunk is a log entry.  The chunks are sent while the write set is being encoded, and other
 * sessions can commit between them.  Only a few chunks are "in flight", that is appended but not
 * yet processed by this node's applier, at any time, so that no other commit has to wait long.
 *
 * The chunks have no effect until the transaction's final entry refers to them.  That entry is committed
 * only if this node has been the leader ever since the transaction began to write (order/order.h), so in
 * every log it comes after all of its chunks.  If the node worker has released the chunks to free space in
 * the log, it refuses further chunks and the final entry (worker/chunks.c).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/chunks.h"

#include "miscadmin.h"
#include "replication/builtins/xid_segment.h"
#include "replication/commit/fence.h"
#include "replication/commit/request.h"
#include "replication/order/order_shmem.h"
#include "replication/order/pressure.h"
#include "server/group/status.h"
#include "server/proposal/outcome.h"
#include "server/proposal/proposals.h"
#include "util/injection_point.h"
#include "util/threshold.h"

/*
 * Limits for a transaction's chunks that are in the log, but that this node's applier has not
 * processed yet: they may total at most WINDOW_BYTES, and at most 1/WINDOW_SHARE of
 * raft_usual_log_bytes(). The session waits before it would exceed that, but one chunk is always
 * allowed.
 */
#define WINDOW_BYTES	(2 * 1024 * 1024)
#define WINDOW_SHARE	4

/*
 * A chunk's size is limited to raft_usual_log_bytes() / CHUNK_SHARE, or to MIN_CHUNK_BYTES if that
 * is more. Room for such a chunk can always be freed in the log, even if a member lags.
 */
#define CHUNK_SHARE		16
#define MIN_CHUNK_BYTES	1024

/*
 * Milliseconds between tries to append a chunk while the log is full. The session must poll,
 * because nothing signals that there is room again.
 */
#define FULL_LOG_MS		100

/* The state of a transaction that sends its write set in chunks. */
typedef struct Sender
{
	RaftGroup  *group;
	Size		chunk_size;
	uint32		window;			/* maximum number of sent chunks that this node's applier has not
								 * processed yet */
	RaftIndex  *indexes;		/* log indexes of the latest chunks; chunk n is at [n % window] */
	RaftChunkHead next;			/* header for the next chunk to send */
	bool		is_released;	/* has the node worker refused a chunk, having given up the earlier
								 * chunks to free log space? Then no more are sent */
	StringInfoData data;		/* header and payload of the chunk being sent */
	uint32		wait_event;
} Sender;

/* The current transaction's outgoing write set.  The pointers point into TopTransactionContext. */
static struct
{
	RaftStream	stream;			/* encoded bytes not sent yet; allocated at first use */
	Sender	   *sender;			/* NULL until the write set has outgrown a single log entry */
	uint64		drained;		/* bytes already removed from the stream as chunks */
	bool		is_committing;	/* is it too late to discard the chunks and begin again? */
	bool		is_too_large;	/* has report_too_large() been called? */
}			outgoing;

/* Raises the ERROR for a write set that the log cannot hold. */
static void
report_too_large(uint64 size)
{
	outgoing.is_too_large = true;
	ereport(ERROR,
			(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
			 errmsg("transaction is too large for the Raft log"),
			 errdetail("Its write set has at least %llu bytes.  With what others commit meanwhile, it must fit into half of the leader's log, and into the logs of a majority.",
					   (unsigned long long) size),
			 errhint("Split the transaction, or increase \"raft_pg.max_log_size\" and check the free disk space on all nodes.")));
}

void
raft_chunks_check_size(uint64 size)
{
	if (raft_chunks_are_released() && size > (uint64) raft_max_log_size_mb * 1024 * 1024 / 2)
		report_too_large(size);
}

/* Raises an ERROR if the write fence would no longer let the transaction commit. */
static void
check_fence(RaftGroup *group)
{
	RaftCommitter committer = raft_fence_committer(group);

	raft_fence_check_verdict(group, raft_order_judge(group, &committer));
}

/*
 * Raises an ERROR if the local applier is failing because the disk is full.  The applier would keep
 * retrying to record our chunks, and we would keep waiting for it.
 */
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

/*
 * Waits until this node's applier has processed the chunk at log index "index". Raises an ERROR if
 * the transaction can no longer commit, or if a full disk or the full logs of a majority prevent
 * progress.
 */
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

/*
 * Queues the chunk in sender->data, waits until the node worker has appended or refused it, or has
 * exited, and returns that outcome. Raises an ERROR if the node worker is not running to begin
 * with.
 */
static RaftProposalResult
propose_chunk(const Sender *sender)
{
	RaftSlots  *slots = sender->group->slots;
	RaftProposalResult result;

	if (!raft_proposals_put_waiting(sender->group, RAFT_ENTRY_CHUNK, sender->data.data,
									sender->data.len, RAFT_WAIT_PLACED, 0))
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

/*
 * Appends the chunk in sender->data to the log, retrying for up to raft_pg.wait_timeout while
 * the log is full. Returns the chunk's log index, or 0 if the node worker has given up the
 * transaction's earlier chunks to free space. Raises an ERROR if the timeout expires, the node
 * worker has exited, or the write fence no longer lets the transaction commit.
 */
static RaftIndex
place_chunk(const Sender *sender)
{
	RaftTime	deadline = raft_deadline_in(raft_wait_timeout_ms);

	for (;;)
	{
		RaftProposalResult result = propose_chunk(sender);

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

/*
 * Returns the log index of the transaction's chunk with this number. Only the last sender->window
 * chunks are remembered, so the caller must not ask for an older one.
 */
static RaftIndex
index_of(const Sender *sender, uint32 number)
{
	return sender->indexes[number % sender->window];
}

/*
 * Appends the bytes to the log as the transaction's next chunk, after waiting for this node's
 * applier if that is sender->window chunks behind. If the node worker refuses the chunk because it
 * has given up the earlier ones to free log space, sets sender->is_released, and further calls do
 * nothing; during COMMIT, that is an ERROR. Also raises an ERROR if the transaction can no longer
 * commit, or if the log stays full.
 */
static void
send_chunk(Sender *sender, const char *bytes, Size size)
{
	uint32		n = sender->next.number;
	uint8		head[RAFT_CHUNK_HEAD];

	if (sender->is_released)
		return;

	/* Refuse the transaction if Raft was stopped and started again since its previous chunk. */
	if (sender->group != raft_group_require_data("COMMIT"))
		raft_refuse_transaction("The node worker of this server has exited.");
	check_fence(sender->group);
	raft_chunk_encode(head, sender->next);
	resetStringInfo(&sender->data);
	appendBinaryStringInfo(&sender->data, (const char *) head, RAFT_CHUNK_HEAD);
	appendBinaryStringInfo(&sender->data, bytes, (int) size);
	raft_order_at_fence(sender->group, MyProcPid);
	if (raft_crosses(WINDOW_BYTES, n >= sender->window))
		await_applied(sender, index_of(sender, n - sender->window));
	sender->indexes[n % sender->window] = place_chunk(sender);
	raft_order_at_fence(sender->group, 0);
	sender->is_released = index_of(sender, n) == 0;
	if (sender->is_released && outgoing.is_committing)
		report_too_large(raft_chunks_size());
	sender->next = (RaftChunkHead) {n == 0 ? index_of(sender, 0) : sender->next.first, n + 1};
	raft_injection_point("chunk_placed");
}

/*
 * Creates the state for sending the current transaction's chunks. Chooses their size, and how many
 * of them may be in the log before this node's applier has processed them.
 */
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
	sender->window = Max(1, Min(raft_threshold(WINDOW_BYTES), log_bytes / WINDOW_SHARE) /
						 sender->chunk_size);
	sender->indexes = palloc(sizeof(RaftIndex) * sender->window);
	sender->wait_event = raft_wait_event("RaftCommitChunks");
	initStringInfo(&sender->data);
	MemoryContextSwitchTo(context);
	return sender;
}

/*
 * The drain callback of raft_chunks_stream(). Sends as many full chunks of the encoded write set as
 * the stream holds, and leaves the remaining bytes in the stream. Sends nothing as long as the
 * whole write set still fits into a single entry.
 */
static void
drain_stream(RaftStream *stream)
{
	StringInfo	data = &stream->data;
	Size		size;
	Size		offset = 0;

	if (outgoing.sender == NULL &&
		!raft_exceeds(data->len + RAFT_XACT_REQUEST_BYTES, raft_max_command_bytes()))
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

		outgoing.stream.drain = drain_stream;
		initStringInfo(&outgoing.stream.data);
		MemoryContextSwitchTo(context);
	}
	return &outgoing.stream;
}

RaftStream *
raft_chunks_commit_stream(void)
{
	outgoing.is_committing = true;
	return raft_chunks_stream();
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

bool
raft_chunks_are_too_large(void)
{
	return outgoing.is_too_large;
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

	drain_stream(&outgoing.stream);
	if ((sender = outgoing.sender) == NULL)
		return;
	if (data->len > 0)
		send_chunk(sender, data->data, data->len);
	raft_order_at_fence(sender->group, MyProcPid);
	await_applied(sender, index_of(sender, sender->next.number - 1));
	raft_order_at_fence(sender->group, 0);
	raft_injection_point("chunks_sent");

	raft_chunk_encode(end, sender->next);
	resetStringInfo(data);
	raft_segment_append(data, RAFT_SEGMENT_CHUNKS, (const char *) end, RAFT_CHUNK_HEAD);
	raft_xid_segment_encode(sender->group, data, true); /* for those who do not read the chunks */
}

void
raft_chunks_forget(void)
{
	memset(&outgoing, 0, sizeof(outgoing));
	raft_pressure_forget();
}

/*
 * Throws away the encoded write set, and tells the node worker that the log may drop ("release")
 * the chunks that were sent.
 *
 * That request takes the form of an empty chunk with number 0, and we do not wait for an answer. If
 * the transaction's final entry was queued and commits without this session, the request comes
 * after that entry and finds nothing to release. If the request is lost, the node worker releases
 * the chunks later.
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
