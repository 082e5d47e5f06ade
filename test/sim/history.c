/*-------------------------------------------------------------------------
 *
 * history.c
 *	  What has happened in a run, recorded outside the nodes: the leader of each
 *	  term, all votes, the entry at each (index, term), the committed entries,
 *	  and what clients know about their commands.
 *
 * Nothing is ever removed from the history.  A second, different fact about the same thing breaks
 * an invariant, and is detected at once.
 *
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include "sim.h"

#define MAX_TERM	1000000

/* All pairs (index, term) that any log has contained, for Log Matching (§5.3). */
typedef struct Seen
{
	RaftIndex	index;			/* 0 = free */
	RaftTerm	term;
	uint64_t	digest;
	uint64_t	chain;
	uint64_t	run;			/* a slot of another run is free */
} Seen;

static Seen *seen;
static size_t seen_size;		/* a power of two */
static size_t seen_used;
static uint64_t seen_run;

void
history_reset(Sim *sim)
{
	memset(&sim->history, 0, sizeof(sim->history));
	seen_run++;
	seen_used = 0;
	if (seen == NULL)
	{
		seen_size = 1 << 14;
		seen = calloc(seen_size, sizeof(Seen));
		if (seen == NULL)
			abort();
	}
}

void
history_leader(Sim *sim, Node *node, RaftTerm term)
{
	History    *h = &sim->history;

	sim_check(sim, term < MAX_TERM, "terms grow without limit: %llu", (unsigned long long) term);
	h->leader_of = run_grow(h->leader_of, &h->n_terms, term, sizeof(RaftNodeId));
	if (h->leader_of[term] != 0 && h->leader_of[term] != node->id)
		sim_fail(sim, 1, "nodes %u and %u both lead term %llu", h->leader_of[term], node->id,
				 (unsigned long long) term);
	h->leader_of[term] = node->id;
}

/* A vote of which another node may know, or which is on the disk. */
void
history_vote(Sim *sim, Node *node, RaftTerm term, RaftNodeId vote)
{
	History    *h = &sim->history;
	RaftNodeId *cast;

	if (vote == 0)
		return;
	sim_check(sim, term < MAX_TERM, "terms grow without limit: %llu", (unsigned long long) term);
	h->cast[node->id] = run_grow(h->cast[node->id], &h->n_cast[node->id], term, sizeof(RaftNodeId));
	cast = &h->cast[node->id][term];
	if (*cast != 0 && *cast != vote)
		sim_fail(sim, 2, "node %u voted for %u and for %u in term %llu", node->id, *cast, vote,
				 (unsigned long long) term);
	*cast = vote;
}

static Seen *
seen_slot(RaftIndex index, RaftTerm term)
{
	size_t		i = (size_t) ((index * UINT64_C(0x9E3779B97F4A7C15)) ^
							  (term * UINT64_C(0xC2B2AE3D27D4EB4F))) >> 7;

	for (;; i++)
	{
		Seen	   *slot = &seen[i & (seen_size - 1)];

		if (slot->run != seen_run || (slot->index == index && slot->term == term))
			return slot;
	}
}

static void
seen_grow(void)
{
	Seen	   *old = seen;
	size_t		old_size = seen_size;

	seen_size *= 2;
	seen = calloc(seen_size, sizeof(Seen));
	if (seen == NULL)
		abort();
	for (size_t i = 0; i < old_size; i++)
		if (old[i].run == seen_run)
			*seen_slot(old[i].index, old[i].term) = old[i];
	free(old);
}

/* An entry was added to a log. */
void
history_append(Sim *sim, Node *node, RaftIndex index, const LogEntry *entry)
{
	Seen	   *slot = seen_slot(index, entry->term);

	if (slot->run == seen_run)
	{
		if (slot->digest != entry->digest || slot->chain != entry->chain)
			sim_fail(sim, 5, "node %u: entry %llu of term %llu differs from another node's %s",
					 node->id, (unsigned long long) index, (unsigned long long) entry->term,
					 slot->digest != entry->digest ? "by its payload" : "by what precedes it");
		return;
	}
	*slot = (Seen) {
		.index = index, .term = entry->term, .digest = entry->digest,
		.chain = entry->chain, .run = seen_run
	};
	if (++seen_used * 2 > seen_size)
		seen_grow();
}

/* Invariant 17, for a command that was just committed. */
static void
command_committed(Sim *sim, RaftIndex index, const LogEntry *entry)
{
	History    *h = &sim->history;
	Offer	   *offer;

	h->command_index = run_grow(h->command_index, &h->command_capacity, h->commands,
								sizeof(RaftIndex));
	h->command_index[h->commands++] = index;
	if (entry->commands != h->commands)
		sim_fail(sim, 12, "entry %llu counts as command %llu, %llu were committed",
				 (unsigned long long) index, (unsigned long long) entry->commands,
				 (unsigned long long) h->commands);
	if (entry->origin.serial == 0 || entry->origin.serial > h->n_offers)
		sim_fail(sim, 17, "entry %llu is a command that was never proposed",
				 (unsigned long long) index);
	offer = &h->offers[entry->origin.serial - 1];
	if (offer->node != entry->origin.node)
		sim_fail(sim, 17, "entry %llu names node %u as its origin, it was offered to %u",
				 (unsigned long long) index, entry->origin.node, offer->node);
	if (!offer->placed && !offer->unknown)
		sim_fail(sim, 17, "entry %llu is a command that was refused", (unsigned long long) index);
	if (offer->committed_at != 0)
		sim_fail(sim, 17, "the command at %llu was committed already at %llu",
				 (unsigned long long) index, (unsigned long long) offer->committed_at);
	if (!offer->unknown && (offer->index != index || offer->term != entry->term))
		sim_fail(sim, 17, "the command at %llu was placed at %llu in term %llu",
				 (unsigned long long) index, (unsigned long long) offer->index,
				 (unsigned long long) offer->term);
	offer->committed_at = index;
	offer->committed_time = sim->now;
}

/* A node considers an entry committed. */
void
history_commit(Sim *sim, Node *node, RaftIndex index, const LogEntry *entry)
{
	History    *h = &sim->history;
	Committed  *committed;

	if (index <= h->commit)
	{
		committed = &h->committed[index - 1];
		if (committed->entry.term != entry->term || committed->entry.chain != entry->chain)
			sim_fail(sim, 6, "node %u considers entry %llu of term %llu committed, but "
					 "it was committed with term %llu", node->id, (unsigned long long) index,
					 (unsigned long long) entry->term, (unsigned long long) committed->entry.term);
		return;
	}
	sim_check(sim, index == h->commit + 1, "commit jumps over entry %llu",
			  (unsigned long long) (h->commit + 1));
	h->committed = run_grow(h->committed, &h->committed_capacity, index - 1, sizeof(Committed));
	h->committed[index - 1] = (Committed) {.entry = *entry, .by_term = node->status.term};
	h->commit = index;
	if (entry->kind == RAFT_ENTRY_COMMAND)
		command_committed(sim, index, entry);
	if (entry->kind == RAFT_ENTRY_CONFIG)
		members_committed(sim, index, entry);
}

/* A node has applied an entry.  Its state machine must now equal that of the others. */
void
history_applied(Sim *sim, Node *node, RaftIndex index, uint64_t machine)
{
	Committed  *committed = &sim->history.committed[index - 1];

	if (committed->applied && committed->machine != machine)
		sim_fail(sim, 12, "node %u: its state machine differs from another's after entry %llu",
				 node->id, (unsigned long long) index);
	committed->applied = true;
	committed->machine = machine;
}

const Committed *
history_committed(Sim *sim, RaftIndex index)
{
	if (index == 0 || index > sim->history.commit)
		return NULL;
	return &sim->history.committed[index - 1];
}

Offer *
history_offer(Sim *sim, uint64_t serial)
{
	return &sim->history.offers[serial - 1];
}

/* A client proposes a command on a node.  Returns its serial number. */
uint64_t
history_new_offer(Sim *sim, RaftNodeId node)
{
	History    *h = &sim->history;

	h->offers = run_grow(h->offers, &h->offers_capacity, h->n_offers, sizeof(Offer));
	h->offers[h->n_offers] = (Offer) {.node = node};
	return ++h->n_offers;
}
