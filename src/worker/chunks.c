/*-------------------------------------------------------------------------
 *
 * chunks.c
 *	  The leader decides how long the logs keep the chunks of large transactions.
 *
 * A write set that is too large for one entry is sent in chunks, which are "open" until the leader
 * releases them.
 *
 * Every node keeps its log from the oldest open chunk on (replication/apply/chunks.c).  The leader
 * lists the transactions that may still commit with their chunks.  When the oldest one leaves the
 * list, it appends an entry of kind RAFT_ENTRY_RELEASE.  It refuses entries that refer to chunks
 * which are not listed, so whatever is in a log can be applied.
 *
 * A transaction leaves the list when it ends, or when its chunks would make the logs too long.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "replication/writeset/segments.h"
#include "worker/node.h"

/*
 * The leader stops keeping a transaction's chunks once the entries from its first chunk on fill
 * more than 1/OPEN_SHARE of the log's capacity.
 */
#define OPEN_SHARE		2

/*
 * If the entries from a transaction's first chunk on fill more than 1/COMMIT_SHARE of the log's
 * capacity when the transaction reaches its COMMIT, the transaction has to send all its chunks
 * again.
 */
#define COMMIT_SHARE	4

typedef struct OpenTransaction
{
	RaftIndex	first;			/* index of the transaction's first chunk; 0 = unused */
	uint64		position;		/* bytes that this leader had appended before the first chunk */
} OpenTransaction;

static OpenTransaction *transactions = NULL;	/* transactions whose chunks are kept, indexed by
												 * the session's proposal slot */
static uint64 appended = 0;		/* bytes that this process has appended as the leader */

/*
 * Returns true if the log has grown by more than 1/share of its capacity since the transaction's
 * first chunk.
 */
static bool
exceeds_share(RaftNode *node, const OpenTransaction *open, int share)
{
	return appended - open->position > raft_log_capacity(node->writer) / share;
}

void
raft_node_note_appended(RaftNode *node, RaftIndex index, const RaftEntry *entry)
{
	if (transactions == NULL)
		transactions = MemoryContextAlloc(TopMemoryContext, MaxBackends * sizeof(OpenTransaction));
	if (entry->kind == RAFT_ENTRY_NOOP) /* a new leadership: forget all transactions' chunks */
		memset(transactions, 0, MaxBackends * sizeof(OpenTransaction));
	else if (raft_chunk_is_first(entry))
		transactions[entry->origin.slot] = (OpenTransaction) {index, appended};
	node->oldest_chunk = raft_oldest_chunk_after(node->oldest_chunk, index, entry);
	appended += RAFT_RECORD_HEADER + entry->size;
}

/*
 * Returns the log index of the first chunk of the transaction to which a proposed chunk or write
 * set belongs; 0 if it refers to no earlier chunk.
 */
static RaftIndex
first_chunk_of(const RaftTaken *taken)
{
	RaftSegment segment;
	Size		offset = 0;

	if (taken->kind == RAFT_ENTRY_CHUNK)
		return raft_chunk_decode(taken->data).first;
	while (raft_segment_next((const char *) taken->data, taken->size, &offset, &segment))
	{
		if (segment.type != RAFT_SEGMENT_REQUEST)
			return segment.type == RAFT_SEGMENT_CHUNKS ? raft_segment_chunks(&segment).first : 0;
	}
	return 0;
}

bool
raft_node_admit_chunks(RaftNode *node, const RaftTaken *taken)
{
	RaftIndex	first = first_chunk_of(taken);
	OpenTransaction *open = &transactions[taken->origin.slot];
	bool		is_listed = first == open->first;

	if (taken->kind == RAFT_ENTRY_CHUNK && first != 0)
		return is_listed && (taken->size > RAFT_CHUNK_HEAD || !exceeds_share(node, open, COMMIT_SHARE));
	open->first = 0;			/* forget the session's chunks: their transaction commits now, or a
								 * new one has begun */
	return is_listed || first == 0;
}

void
raft_node_release_chunks(RaftNode *node)
{
	uint8		data[RAFT_RELEASE_BYTES];
	RaftTaken	taken = {.kind = RAFT_ENTRY_RELEASE,.data = data,.size = sizeof(data)};
	RaftEvent	event = {.type = RAFT_EVENT_PROPOSE};
	RaftIndex	oldest = 0;

	if (node->oldest_chunk == 0 || node->role != RAFT_LEADER || node->successor != 0)
		return;
	for (OpenTransaction *open = transactions; open < transactions + MaxBackends; open++)
	{
		if (open->first == 0 || exceeds_share(node, open, OPEN_SHARE) ||
			raft_node_quorum_stays_full(node))
			open->first = 0;
		else if (oldest == 0 || open->first < oldest)
			oldest = open->first;
	}
	if (oldest == node->oldest_chunk ||
		raft_node_proposal_room(node, taken.kind) < RAFT_RECORD_HEADER + taken.size)
		return;
	put_u64(data, oldest);
	raft_node_make_entry(node, &taken, &node->proposed[0]);
	event.u.propose.entries = node->proposed;
	event.u.propose.n_entries = 1;
	raft_node_step(node, &event);
}
