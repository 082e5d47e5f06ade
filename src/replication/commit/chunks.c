/*-------------------------------------------------------------------------
 *
 * chunks.c
 *	  Sends a transaction that exceeds the size of one entry in chunks, before it commits.
 *
 *	session						log						raft.chunks, on every node
 *	chunk 0, 1, 2 ..			chunk 0 .. n - 1		0 .. n - 1
 *	pending commit, last entry	"n chunks, m bytes"		-
 *
 * The chunks leave while the transaction is encoded, and other sessions commit between them.  Only
 * a few are in flight at a time, so that no session waits long.  And they wait for members that are
 * still applying something else, so that they fill no log.  So a transaction can have any size.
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
#include "util/injection_point.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

/* Chunks in flight are limited to this many bytes, and to this fraction of the log's usual size. */
#define WINDOW_BYTES	(2 * 1024 * 1024)
#define WINDOW_SHARE	4

/* Chunks that other members have not applied are limited to this fraction of that size. */
#define LEAD_SHARE		4

/* How much longer than a majority the other members may always take to apply them. */
#define PATIENCE_MS		10000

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
	uint32		lead;			/* number that other members may lack; at least the window */
	RaftIndex  *indexes;		/* of so many last chunks: a ring */
	bool		waits_for_all;	/* and not only for a majority of the members */
	RaftChunks	sent;
	StringInfoData data;		/* of the current entry */
	uint32		wait_event;
} Sender;

/* Of the current transaction, in its memory context. */
static struct
{
	RaftStream	stream;			/* without data until it is needed */
	Sender	   *sender;			/* NULL = there are no chunks */
}			outgoing;

/* Raises an error if the transaction cannot commit any more. */
static void
check_fence(RaftGroup *group)
{
	RaftCommitter committer = raft_fence_committer(group);

	raft_fence_obey(group, raft_order_judge(group, &committer));
}

/* The applier would retry for ever, and the client should learn why. */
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
						   applier.last_error),
				 errhint("Each node needs room for the write set in table \"%s.chunks\".",
						 RAFT_SCHEMA)));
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

/* The other members that will apply an entry without a repair. */
typedef struct Members
{
	int			n;
	int			behind;			/* so many have not yet */
	RaftTime	silent_at;		/* when the first of these stops counting, unless it answers */
} Members;

static Members
count_members(RaftGroup *group, RaftIndex index)
{
	RaftGroupStatus status;
	Members		members = {.silent_at = PG_UINT64_MAX};

	raft_group_get_status(group, &status);
	for (int i = 0; i < status.n_peers; i++)
	{
		const RaftPeerStatus *peer = &status.peers[i];
		RaftTime	silent_at = peer->contact + raft_election_timeout();

		if (peer->flags == 0 || (peer->flags & RAFT_MEMBER_WITNESS) != 0 ||
			peer->state == RAFT_SNAPSHOT || peer->health == RAFT_STUCK || silent_at <= raft_now())
			continue;
		members.n++;
		if (peer->applied >= index)
			continue;
		members.behind++;
		members.silent_at = Min(members.silent_at, silent_at);
	}
	return members;
}

/*
 * A member may need minutes for an earlier large transaction.  We wait for a majority; and for the
 * others, which would otherwise need a snapshot, as long again.
 */
static void
await_members(Sender *sender, RaftIndex index)
{
	RaftGroup  *group = sender->group;
	RaftTime	begin = raft_now();
	RaftTime	give_up = PG_UINT64_MAX;
	Members		members;

	ConditionVariablePrepareToSleep(&group->members_cv);
	while ((members = count_members(group, index)).behind > 0)
	{
		if (members.behind * 2 <= members.n && give_up == PG_UINT64_MAX)
			give_up = sender->waits_for_all ?
				raft_deadline_in(PATIENCE_MS) + (raft_now() - begin) : begin;
		if (raft_now() >= give_up)
		{
			sender->waits_for_all = false;
			break;
		}
		check_fence(group);
		(void) ConditionVariableTimedSleep(&group->members_cv,
										   raft_remaining_ms(Min(give_up, members.silent_at)),
										   sender->wait_event);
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
		raft_wait_latch(FULL_LOG_MS, sender->wait_event);
		CHECK_FOR_INTERRUPTS();
	}
}

static RaftIndex
index_of(const Sender *sender, uint32 number)
{
	return sender->indexes[number % sender->lead];
}

static void
send_chunk(Sender *sender, const char *bytes, Size size)
{
	uint32		n = sender->sent.n;
	uint8		head[RAFT_CHUNK_HEAD];

	/* the transaction may have been idle while Raft was stopped */
	if (sender->group != raft_group_require_data("COMMIT"))
		raft_refuse_transaction("The node worker of this server has exited.");
	check_fence(sender->group);
	put_u32(head, n);
	resetStringInfo(&sender->data);
	appendBinaryStringInfo(&sender->data, (const char *) head, RAFT_CHUNK_HEAD);
	appendBinaryStringInfo(&sender->data, bytes, (int) size);
	raft_order_at_fence(sender->group, MyProcPid);
	if (n >= sender->window)
		await_applied(sender, index_of(sender, n - sender->window));
	if (n >= sender->lead)
		await_members(sender, index_of(sender, n - sender->lead));
	sender->indexes[n % sender->lead] = place(sender);
	raft_order_at_fence(sender->group, 0);
	sender->sent.n++;
	sender->sent.size += size;
	sender->sent.crc = raft_host_crc32c(sender->sent.crc, bytes, size);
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
	sender->lead = Max(sender->window, log_bytes / LEAD_SHARE / sender->chunk_size);
	sender->indexes = palloc(sizeof(RaftIndex) * sender->lead);
	sender->waits_for_all = true;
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
	return (outgoing.sender == NULL ? 0 : outgoing.sender->sent.size) + outgoing.stream.data.len;
}

bool
raft_chunks_are_sent(void)
{
	return outgoing.sender != NULL;
}

/*
 * The process that executes the last entry removes the chunks: on this node, the session.  It does
 * so before it is next in the commit order, where it would keep others waiting.
 */
static void
remove_chunks(RaftGroup *group)
{
	RaftOrigin	self = {.node = group->node_id,.slot = (uint32) raft_my_backend_slot()};

	PushActiveSnapshot(GetTransactionSnapshot());	/* for TOAST */
	raft_chunks_delete(&self);
	PopActiveSnapshot();
}

void
raft_chunks_finish(void)
{
	StringInfo	data = &outgoing.stream.data;
	uint8		summary[RAFT_CHUNKS_BYTES];
	Sender	   *sender;

	drain(&outgoing.stream);
	if ((sender = outgoing.sender) == NULL)
		return;
	if (data->len > 0)
		send_chunk(sender, data->data, data->len);
	raft_order_at_fence(sender->group, MyProcPid);
	await_applied(sender, index_of(sender, sender->sent.n - 1));
	raft_order_at_fence(sender->group, 0);
	raft_injection_point("chunks_sent");
	remove_chunks(sender->group);

	raft_chunks_encode(summary, &sender->sent);
	resetStringInfo(data);
	raft_segment_append(data, RAFT_SEGMENT_CHUNKS, (const char *) summary, RAFT_CHUNKS_BYTES);
}

void
raft_chunks_forget(void)
{
	memset(&outgoing, 0, sizeof(outgoing));
}

/*
 * Proposes an empty chunk, which removes the others.  If the last entry commits without us, this
 * one follows it and finds nothing.  If it is lost, the chunks remain until this session sends new
 * ones, or another node leads.
 */
void
raft_chunks_discard(void)
{
	RaftGroup  *group = outgoing.sender == NULL ? NULL : outgoing.sender->group;
	uint8		nothing[RAFT_CHUNK_HEAD];

	raft_chunks_forget();
	if (group == NULL || group != raft_group_find_unlocked(MyDatabaseId))
		return;
	raft_order_at_fence(group, 0);
	put_u32(nothing, 0);
	if (raft_proposals_put(group, RAFT_ENTRY_CHUNK, (const char *) nothing, RAFT_CHUNK_HEAD,
						   RAFT_WAIT_PLACED, RAFT_SERIAL_OF_NOBODY) == RAFT_PUT_QUEUED)
		raft_group_wake_node(group);
}
