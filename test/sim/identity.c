/*-------------------------------------------------------------------------
 *
 * identity.c
 *	  Disks that return in an older state, clones of disks, and new disks: whose
 *	  messages a node accepts, as in the server (src/server/log/identity.c,
 *	  src/server/net/peer_log.c).
 *
 * Every start of a node draws a number, and stores it durably after those of earlier starts.  A
 * node that hears from another one also stores durably: the numbers of the other's log and last
 * start, its commit index, as far as it was durable there, and its term.  These two never decrease,
 * whereas entries that are not committed may disappear.  A later start is accepted only if the
 * known start is in its history, and it has no less than that.  A copied disk is detected locally:
 * its first block contains the number of the file to which it was written, which is another one.
 *
 * We do not test what cannot be detected: only nodes that have heard from a later start can
 * recognize an earlier state of the same file.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "host_mutants.h"

/* An empty disk is a new file, and gets a new log. */
void
identity_format(Sim *sim, Disk *disk)
{
	disk->file = disk->written_to = ++sim->files;
	disk->log_id = rng_next(&sim->rng_identity);
}

/* Returns why the server must not start with this log as this node, or NULL. */
const char *
identity_check_disk(const Disk *disk)
{
	if (disk->written_to != disk->file && !HOST_MUTANT(COPY_UNMARKED))
		return "the log of another file: it is a clone";
	return NULL;
}

/* Starts a node.  The number of the start is durable before another node hears of it. */
void
identity_begin(Sim *sim, Node *node)
{
	Disk	   *disk = &node->disk;
	NodeStart  *start = run_alloc(sizeof(NodeStart));

	if (node->start != NULL)
		node->start->over = true;
	start->log_id = disk->log_id;
	start->incarnation = rng_next(&sim->rng_identity);
	start->former = disk->last_start;
	disk->last_start = start;
	disk->written_to = disk->file;
	node->start = start;
}

/*
 * Returns what the node has.  Use the core's durable index, because the disk may still
 * have entries that were replaced.
 */
NodePosition
identity_position(const Node *node)
{
	const RaftStatus *status = &node->status;

	return (NodePosition) {
		.last = node->disk.log.last, .term = node->disk.term,
		.committed = status->commit < status->durable ? status->commit : status->durable
	};
}

static bool
is_in_history(const NodeStart *start, uint64_t incarnation)
{
	for (; start != NULL; start = start->former)
		if (start->incarnation == incarnation)
			return true;
	return false;
}

/* Returns true if the node that is known and the one that now uses its name may be the same. */
static bool
may_be_same(const PeerMet *known, const NodeStart *start, const NodePosition *position)
{
	if (known->incarnation == 0)
		return true;			/* never met */
	if (start->log_id != known->log_id)
		return HOST_MUTANT(WIPED_REJOINS);
	if (HOST_MUTANT(STARTS_UNCHECKED))
		return true;
	return is_in_history(start, known->incarnation) &&
		position->last >= known->position.committed &&
		position->term >= known->position.term;
}

/*
 * Returns true if a message of this start is accepted.  An accepted start stays accepted,
 * even if its messages arrive late.  But a newer start of a node replaces one that is
 * still running.
 */
bool
identity_admits(Node *node, RaftNodeId peer, NodeStart *start, const NodePosition *position)
{
	PeerMet    *known = &node->disk.met[peer];
	uint32_t	self = UINT32_C(1) << node->id;

	if ((start->admitted & self) == 0 || (known->incarnation != start->incarnation && !start->over))
	{
		if (!may_be_same(known, start, position))
			return false;
		start->admitted |= self;
		known->log_id = start->log_id;
		known->incarnation = start->incarnation;
	}
	if (known->position.committed < position->committed)
		known->position.committed = position->committed;
	if (known->position.term < position->term)
		known->position.term = position->term;
	return true;
}

/*
 * Opens streams to and from all reachable nodes, so that they know this start before its
 * first message.
 */
void
identity_greet(Sim *sim, Node *node)
{
	NodePosition own = identity_position(node);

	for (RaftNodeId i = 1; i <= sim->n; i++)
	{
		Node	   *peer = &sim->nodes[i];
		NodePosition theirs;

		if (peer == node || !peer->up || peer->paused_until > sim->now)
			continue;
		theirs = identity_position(peer);
		if (sim->network.enabled[node->id][i])
			(void) identity_admits(peer, node->id, node->start, &own);
		if (sim->network.enabled[i][node->id])
			(void) identity_admits(node, i, peer->start, &theirs);
	}
}

/* Returns true if all others can tell a disk with this history from the node's newest state. */
static bool
others_can_tell(Sim *sim, const Node *node, uint64_t log_id, const NodeStart *last)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
	{
		const PeerMet *known = &sim->nodes[i].disk.met[node->id];

		if (i == node->id)
			continue;
		if (known->incarnation == 0 ||
			(known->log_id == log_id && is_in_history(last, known->incarnation)))
			return false;
	}
	return !cluster_is_quorum(sim, UINT32_C(1) << node->id);
}

/* An empty disk may return as a new log if every node that knew the old log refuses it. */
bool
identity_may_be_new(Sim *sim, const Node *node)
{
	return others_can_tell(sim, node, 0, NULL);
}

/* ------------------------------------------------------- images of disks */

static void
copy_log(SimLog *log)
{
	if (log->capacity > 0)
		log->entries = run_copy(log->entries, log->capacity * sizeof(LogEntry));
}

/* Returns a copy of what is durable on a disk now. */
static Disk
copy_disk(const Disk *disk)
{
	Disk		copy = *disk;

	copy_log(&copy.log);
	image_copy(&copy.image, &disk->image);
	copy.pending = NULL;
	copy.n_pending = copy.capacity = 0;
	copy.syncing = false;
	return copy;
}

/* Takes a base backup of the running server, or a snapshot of its machine. */
void
identity_keep_image(Sim *sim, Node *node)
{
	if (node->disk.flipped || node->disk.wiped || node->out)
		return;
	if (node->image == NULL)
		node->image = run_alloc(sizeof(Disk));
	*node->image = copy_disk(&node->disk);
	node->image->file = ++sim->files;
	node->image_of = node->disk.file;
}

/* Remembers the present log.  What the node has acknowledged from it was true. */
void
identity_lose(Node *node)
{
	LostLog    *lost = run_alloc(sizeof(LostLog));

	lost->log = node->disk.log;
	lost->next = node->lost;
	node->lost = lost;
	node->older = true;
	node->losses++;
}

static bool
has_entry(const SimLog *log, RaftIndex index, const LogEntry *entry)
{
	return index <= log->last && index >= log->first &&
		simlog_at(log, index)->chain == entry->chain;
}

/* Returns true if the entry is on the disk, or was on one that is lost. */
bool
identity_has_or_had(const Node *node, RaftIndex index, const LogEntry *entry)
{
	bool		has = has_entry(&node->disk.log, index, entry);

	for (const LostLog *lost = node->lost; lost != NULL && !has; lost = lost->next)
		has = has_entry(&lost->log, index, entry);
	return has;
}

/*
 * The server dies, and starts with the image: as another file, or as an earlier state of
 * the same file.
 */
void
identity_restore_image(Sim *sim, Node *node, bool copied)
{
	if (node->image == NULL || node->disk.wiped || cluster_is_quorum(sim, UINT32_C(1) << node->id))
		return;
	if (!copied && !others_can_tell(sim, node, node->image->log_id, node->image->last_start))
		return;
	sim_trace(sim, "test: n%u returns with %s", node->id,
			  copied ? "a clone of an older disk" : "an older state of its disk");
	node_crash(sim, node);
	identity_lose(node);
	node->disk = copy_disk(node->image);
	node->disk.file = copied ? ++sim->files : node->image_of;
	node_start(sim, node);
}

/*
 * Starts a clone of the disk while the original still exists, and later the original
 * again: two live clones that run in turns.
 */
void
identity_swap_image(Sim *sim, Node *node)
{
	Disk		original;

	if (node->image == NULL || node->disk.wiped || cluster_is_quorum(sim, UINT32_C(1) << node->id))
		return;
	sim_trace(sim, "test: another clone of the disk of n%u runs now", node->id);
	node_crash(sim, node);
	identity_lose(node);
	original = node->disk;
	node->disk = *node->image;
	*node->image = original;
	node->image_of = original.file;
	node->out = false;
	node_start(sim, node);
}
