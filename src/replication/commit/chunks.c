/*-------------------------------------------------------------------------
 *
 * chunks.c
 *	  Sends a transaction that exceeds the size of one entry in chunks, before it commits.
 *
 *	session						log						raft.chunks, on every node
 *	chunk 0, 1, 2 ..			chunk 0 .. n - 1		0 .. n - 1
 *	pending commit, last entry	"n chunks, m bytes"		-
 *
 * Other sessions commit between the chunks.  Only a few chunks are in flight at a time, so that no
 * session waits long, and a transaction can be larger than the log.
 *
 * Nothing depends on the chunks until the last entry.  That commits only if this node has led ever
 * since the transaction began to write (order/order.h), so it follows all of them in every log.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "replication/commit/chunks.h"
#include "replication/commit/fence.h"
#include "replication/commit/request.h"
#include "replication/order/shared.h"
#include "replication/writeset/segments.h"
#include "server/catalog/chunks.h"
#include "server/proposal/outcome.h"
#include "server/proposal/proposals.h"
#include "storage/latch.h"
#include "util/injection_point.h"
#include "utils/snapmgr.h"

/* Chunks in flight are limited to this many bytes, and to this fraction of the log. */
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
	RaftIndex  *indexes;			/* of the chunks in the log */
	StringInfoData data;		/* of the current entry */
	uint32		wait_event;
} Sender;

/* The group that may have chunks of the current transaction; NULL = none. */
static RaftGroup *receiver = NULL;

/* Raises an error if the transaction cannot commit any more. */
static void
check_fence(RaftGroup *group)
{
	RaftCommitter committer = raft_fence_committer(group);

	raft_fence_obey(group, raft_order_judge(group, &committer));
}

static void
await_applied(const Sender *sender, RaftIndex index)
{
	RaftGroup  *group = sender->group;

	ConditionVariablePrepareToSleep(&group->applied_cv);
	while (raft_group_visible(group) < index)
	{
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
			(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_EXIT_ON_PM_DEATH, -1, sender->wait_event);
			ResetLatch(MyLatch);
			CHECK_FOR_INTERRUPTS();
		}
	}
	PG_FINALLY();
	{
		raft_slot_leave(slots, RAFT_OUTCOME_NO_LEADER, &result);
	}
	PG_END_TRY();
	return result;
}

/* Returns the index of the current entry. */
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
		if (result.outcome != RAFT_OUTCOME_LOG_FULL)
			raft_refuse_transaction("The node worker of this server has exited.");
		if (raft_remaining_ms(deadline) == 0)
			raft_proposal_check(sender->group, &result);
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, FULL_LOG_MS,
						 sender->wait_event);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}

/* Makes the current entry. */
static void
fill(Sender *sender, uint32 number, const char *bytes, Size size)
{
	uint8		head[RAFT_CHUNK_HEAD];

	put_u32(head, number);
	resetStringInfo(&sender->data);
	appendBinaryStringInfo(&sender->data, (const char *) head, RAFT_CHUNK_HEAD);
	appendBinaryStringInfo(&sender->data, bytes, (int) size);
}

static void
begin_sending(Sender *sender, RaftGroup *group, Size size)
{
	RaftGroupStatus status;

	raft_group_get_status(group, &status);
	sender->group = group;
	sender->chunk_size = Min(raft_max_command_bytes(),
							 Max(status.log_capacity / CHUNK_SHARE, MIN_CHUNK_BYTES));
	sender->chunk_size -= RAFT_CHUNK_HEAD;
	sender->window =
		Max(1, Min(WINDOW_BYTES, status.log_capacity / WINDOW_SHARE) / sender->chunk_size);
	sender->indexes = palloc(sizeof(RaftIndex) * (size / sender->chunk_size + 1));
	sender->wait_event = raft_wait_event_new("RaftCommitChunks");
	initStringInfo(&sender->data);
}

/* Returns the number of chunks. */
static uint32
send_all(Sender *sender, const StringInfoData *entry)
{
	Size		size = entry->len;
	uint32		n = 0;

	check_fence(sender->group);
	receiver = sender->group;
	raft_order_at_fence(receiver, MyProcPid);
	for (Size offset = 0; offset < size; offset += sender->chunk_size)
	{
		fill(sender, n, entry->data + offset, Min(sender->chunk_size, size - offset));
		if (n >= sender->window)
			await_applied(sender, sender->indexes[n - sender->window]);
		sender->indexes[n++] = place(sender);
		raft_injection_point("chunk_placed");
	}
	await_applied(sender, sender->indexes[n - 1]);
	raft_order_at_fence(receiver, 0);
	return n;
}

/* Builds the last entry. */
static StringInfoData
refer_to_chunks(const StringInfoData *entry, uint32 n)
{
	StringInfoData last;
	RaftChunks	chunks = {.n = n,.size = (uint32) entry->len,
	.crc = raft_host_crc32c(0, entry->data, entry->len)};
	uint8		bytes[RAFT_CHUNKS_BYTES];

	raft_chunks_encode(bytes, &chunks);
	initStringInfo(&last);
	raft_segment_append(&last, RAFT_SEGMENT_CHUNKS, (const char *) bytes, RAFT_CHUNKS_BYTES);
	return last;
}

/*
 * The process that executes the last entry removes the chunks: on this node, the session.  It does
 * so before it is next in the commit order, where it would keep others waiting.
 */
static void
remove_chunks(void)
{
	RaftOrigin	self = {.node = receiver->node_id,.slot = (uint32) raft_my_backend_slot()};

	PushActiveSnapshot(GetTransactionSnapshot());	/* for TOAST */
	raft_chunks_delete(&self, 0);
	PopActiveSnapshot();
}

StringInfoData
raft_chunks_send(RaftGroup *group, const StringInfoData *entry)
{
	Sender		sender;
	uint32		n;

	if ((Size) entry->len <= raft_max_command_bytes())
		return *entry;
	begin_sending(&sender, group, entry->len);
	n = send_all(&sender, entry);
	pfree(sender.data.data);
	pfree(sender.indexes);
	raft_injection_point("chunks_sent");
	remove_chunks();
	raft_own_request_check();	/* again, since that may have taken long */
	return refer_to_chunks(entry, n);
}

/*
 * Proposes an empty chunk, which removes the others.  If the last entry commits without us, this
 * one follows it and finds nothing.  If it is lost, the chunks remain until this session sends new
 * ones, or another node leads.
 */
void
raft_chunks_end(bool committed)
{
	RaftGroup  *group = receiver;
	uint8		nothing[RAFT_CHUNK_HEAD];

	receiver = NULL;
	if (group == NULL || committed)
		return;
	raft_order_at_fence(group, 0);
	put_u32(nothing, 0);
	if (raft_proposals_put(group, RAFT_ENTRY_CHUNK, (const char *) nothing, RAFT_CHUNK_HEAD,
						   RAFT_WAIT_PLACED, RAFT_SERIAL_OF_NOBODY) == RAFT_PUT_QUEUED)
		raft_group_wake_node(group);
}
