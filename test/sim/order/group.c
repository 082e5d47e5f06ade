/*-------------------------------------------------------------------------
 *
 * group.c
 *	  Servers that agree on a log, in a few large steps.
 *
 * An election, an append with its answer, and the count of a quorum are each a single step here.
 * What can go wrong within them is tested with the real core.  What matters here is kept: entries
 * that are replaced, also those that return later; leaders that do not know that they were deposed;
 * a log that shares its WAL with the tables, and loses its end with theirs.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "../../../src/raft/core/internal.h"
#include "world.h"

const Entry *
server_entry(World *world, const Server *server, RaftIndex index)
{
	sim_check(world->sim, index >= server->first && index <= server->last,
			  "s%u needs entry %llu, which is not in its log", server->id, ULL(index));
	return &server->log[index];
}

/* Finds out what an MVCC snapshot of this moment contains, by raft.applied and the log alone. */
Applied
server_find_applied(World *world, const Server *server)
{
	const Database *database = &server->database;
	Applied		found = database->stored;

	for (RaftIndex index = found.index + 1; index <= server->last; index++)
	{
		const Entry *entry = server_entry(world, server, index);
		TransactionState state = entry->xid == 0 ? UNUSED : database_state(database, entry->xid);

		if (!raft_commit_order_recover(&found.index, &found.ahead, index, entry->is_grouped,
									   state == COMMITTED ||
									   (state == RECORDED && HOST_MUTANT(ORDER_XID_RECORDED))))
			break;
	}
	sim_check(world->sim,
			  found.index == database->applied.index && found.ahead == database->applied.ahead,
			  "s%u takes its tables for those after entry %llu (%llx), not %llu (%llx)", server->id,
			  ULL(found.index), ULL(found.ahead), ULL(database->applied.index),
			  ULL(database->applied.ahead));
	return found;
}

static RaftTerm
term_at(void *log, RaftIndex index)
{
	const Server *server = log;

	return index + 1 < server->first ? 0 : server->log[index].term; /* like the core */
}

/* The last entry that a crash cannot take away. */
static RaftIndex
durable(const Server *server)
{
	RaftIndex	index = server->last;

	while (index >= server->first && server->position[index] >= server->database.flushed)
		index--;
	return index;
}

void
server_append(Server *server, RaftIndex index, Entry entry)
{
	size_t		capacity = server->log_capacity;

	server->position = run_grow(server->position, &capacity, index, sizeof(size_t));
	server->log = run_grow(server->log, &server->log_capacity, index, sizeof(Entry));
	server->log[index] = entry;
	server->position[index] = server->database.written;
	server->last = index;
	database_write(&server->database,
				   (WalRecord) {.type = WAL_ENTRY, .index = index, .entry = entry});
}

/* Tells sessions and applier what is committed and durable here. */
void
server_publish(World *world, Server *server)
{
	RaftIndex	ready = raft_min(server->commit, durable(server));

	for (RaftIndex index = world->oracle.last + 1; index <= server->commit; index++)
		oracle_committed(world, server, index);
	while (ready > raft_max(server->order->ready, server->first - 1) &&
		   server->log[ready].is_grouped && !HOST_MUTANT(ORDER_GROUP_UNFINISHED))
		ready--;
	if (ready > server->order->ready)
		raft_commit_order_committed(server->order, ready, term_at, server);
}

static void
depose(World *world, Server *server, RaftTerm term)
{
	if (term > server->term && server->leads)
	{
		sim_trace(world->sim, "s%u is deposed by term %llu", server->id, ULL(term));
		server->leads = false;
		raft_fence_depose(server->order);
	}
	server->term = raft_max(server->term, term);
}

/* --- proposals --- */

/* Refuses what was taken in vain, and makes commit groups of the rest. */
static void
form_entries(Server *server, Entry *entries)
{
	uint32_t	n = 0;

	for (uint32_t i = 0; i < server->n_taken; i++)
	{
		uint32_t	session = server->taken_from[i];

		if (!server->leads)
			raft_pending_refused(server->order, session);
		if (!server->leads || !raft_pending_may_place(server->order, session, server->term))
			continue;
		entries[n] = (Entry) {.term = server->term, .transaction = server->taken[i],
							  .xid = raft_pending_xid(server->order, session, 0, server->term)};
		if (n > 0 && entries[n - 1].transaction->is_plain && entries[n].transaction->is_plain)
			entries[n - 1].is_grouped =
				raft_pending_join(server->order, session, server->taken_from[n - 1]);
		server->taken_from[n++] = session;
	}
	server->n_taken = n;
}

/* If the node worker fails before it writes the entries, its successor refuses them. */
static void
place(World *world, Server *server, bool is_written)
{
	Entry		entries[MAX_SESSIONS];

	form_entries(server, entries);
	for (uint32_t i = 0; i < server->n_taken; i++)
	{
		if (!is_written)
		{
			raft_pending_refused(server->order, server->taken_from[i]);
			continue;
		}
		server_append(server, server->last + 1, entries[i]);
		raft_pending_placed(server->order, server->taken_from[i], server->last);
		sim_trace(world->sim, "s%u places transaction %llu at %llu%s", server->id,
				  ULL(entries[i].transaction->number), ULL(server->last),
				  entries[i].is_grouped ? ", with the next" : "");
	}
	server->n_taken = 0;
}

/* The node worker takes the commands from the queue, or places those that it has taken. */
void
server_take(World *world, Server *server)
{
	if (server->n_taken > 0)
	{
		place(world, server, true);
		return;
	}
	for (; server->n_queued > 0; server_remove_queued(server, 0))
	{
		server->taken_from[server->n_taken] = server->queue[0]->number;
		server->taken[server->n_taken++] = server->queued[0];
	}
}

void
server_remove_queued(Server *server, uint32_t i)
{
	server->n_queued--;
	memmove(server->queue + i, server->queue + i + 1,
			(server->n_queued - i) * sizeof(server->queue[0]));
	memmove(server->queued + i, server->queued + i + 1,
			(server->n_queued - i) * sizeof(server->queued[0]));
}

/* --- elections and replication --- */

static bool
is_newer(const Server *a, const Server *b)
{
	RaftTerm	term_a = a->log[a->last].term;
	RaftTerm	term_b = b->log[b->last].term;

	return term_a > term_b || (term_a == term_b && a->last > b->last);
}

/* Returns false if it does not win; "reachable" is a set of servers, one bit each. */
bool
server_campaign(World *world, Server *server, uint32_t reachable)
{
	RaftTerm	term = server->term;
	uint32_t	votes = 0;

	for (uint32_t i = 1; i <= world->n; i++)
		if (world->servers[i].up && (reachable & (1u << i)) != 0)
		{
			term = raft_max(term, world->servers[i].term);
			votes += !is_newer(&world->servers[i], server);
		}
	if (votes <= world->n / 2)
		return false;

	term++;
	for (uint32_t i = 1; i <= world->n; i++)
		if (world->servers[i].up && (reachable & (1u << i)) != 0)
			depose(world, &world->servers[i], term);
	server->leads = true;
	server_append(server, server->last + 1, (Entry) {.term = term});
	raft_fence_lead(server->order, term, server->last);
	sim_trace(world->sim, "s%u leads in term %llu, from entry %llu on", server->id, ULL(term),
			  ULL(server->last));
	return true;
}

/* Has the leader dropped entries without which this log cannot be continued? */
bool
server_needs_copy(const Server *server, const Server *leader)
{
	RaftIndex	base = leader->first - 1;

	return server->last < base ||
		(server->first <= base && server->log[base].term != leader->log[base].term);
}

/* Returns an entry of the leader's log as the peer stores it. */
static Entry
receive(const Server *peer, RaftIndex index, Entry entry)
{
	if (!HOST_MUTANT(ORDER_XID_SENT))
		entry.xid = 0;
	if (entry.transaction != NULL && entry.transaction->origin == peer->id &&
		!HOST_MUTANT(ORDER_XID_NOT_RESTORED))
		entry.xid = raft_pending_xid(peer->order, entry.transaction->session, index, entry.term);
	return entry;
}

/* The leader sends a peer the entries that it does not have, at most so many. */
void
server_send(World *world, Server *leader, Server *peer, uint32_t max)
{
	RaftIndex	index = raft_max(peer->first, leader->first);

	depose(world, leader, peer->term);
	if (!leader->leads)
		return;
	depose(world, peer, leader->term);
	if (server_needs_copy(peer, leader))
		return;
	while (index <= peer->last && index <= leader->last &&
		   peer->log[index].term == leader->log[index].term)
		index++;
	for (; max > 0 && index <= leader->last; max--, index++)
	{
		if (index <= peer->last)
		{
			sim_check(world->sim, index > peer->commit, "s%u truncates committed entries",
					  peer->id);
			database_write(&peer->database, (WalRecord) {.type = WAL_TRUNCATE, .index = index});
			peer->last = index - 1;
		}
		server_append(peer, index, receive(peer, index, leader->log[index]));
	}
	peer->commit = raft_max(peer->commit, raft_min(leader->commit, index - 1));
	server_publish(world, peer);
}

/* The leader counts who has its entries durably (§5.4.2). */
void
server_count(World *world, Server *leader)
{
	for (RaftIndex index = leader->last;
		 index > leader->commit && leader->log[index].term == leader->term; index--)
	{
		uint32_t	n = 0;

		for (uint32_t i = 1; i <= world->n; i++)
		{
			const Server *peer = &world->servers[i];

			n += peer->up && peer->term == leader->term && durable(peer) >= index &&
				(peer->first > index || peer->log[index].term == leader->term);
		}
		if (n > world->n / 2)
		{
			leader->commit = index;
			break;
		}
	}
	server_publish(world, leader);
}

/* --- snapshots --- */

/* The tables get this content, and the log continues after this entry. */
void
server_install(Server *server, const Rows *rows, uint64_t sequence, Applied position, Entry entry)
{
	RaftIndex	applied = position.index;
	Database   *database = &server->database;

	database->clock++;
	for (Key key = 0; key < KEYS; key++)
		database->rows[key] = (Row) {.value = rows->value[key], .changed = database->clock};
	database->sequence = sequence;
	database->applied = database->stored = server->recovered = position;
	server_append(server, applied, entry);
	database->written--;		/* the next record contains it */
	database_write(database,
				   (WalRecord) {.type = WAL_SNAPSHOT, .value = sequence, .rows = rows, .entry = entry,
		.index = applied, .applied = position, .stored = position});
	database_flush(database, database->written);
	server->first = applied + 1;
	server->commit = applied;
}

/*
 * Some sessions stay in COMMIT during a snapshot, as if they had locked nothing that it needs.  A
 * real server also ends those, but the commit order must not rely on that while an entry is
 * undecided.  And a session that has made its local prepared transaction has no locks left.
 */
static bool
outlasts_copy(const Server *server, const Session *session)
{
	if (session->kind == RAFT_PENDING_PREPARE && session->step == SESSION_FINISHES)
		return true;
	return session->step == SESSION_WAITS && session->xid % 4 != 0 &&
		server->order->pending[session->number].state == RAFT_PENDING_PLACED;
}

/*
 * Replaces the tables by those of another server, if the log cannot be continued.  Returns false if
 * sessions are still writing; they have been interrupted.  Node worker and applier tell the commit
 * order later, in any order.
 */
bool
server_copy(World *world, Server *server, const Server *source)
{
	Applied		position = server_find_applied(world, source);
	RaftIndex	applied = position.index;
	Rows	   *rows = run_alloc(sizeof(Rows));
	bool		writing = server->applying != 0 || server->executing != 0 ||
		server->local_prepared_xacts.is_restoring;

	if (source->installed != 0 || applied <= server->commit)
		return false;
	for (uint32_t i = 0; i < world->n_sessions; i++)
	{
		Session    *session = &server->sessions[i];

		session->interrupted = (session->xid != 0 || session->pending_group) &&
			!outlasts_copy(server, session);
		session->has_outlasted = session->xid != 0;
		writing |= session->interrupted;
	}
	if (writing || server->n_queued > 0 || server->n_taken > 0 || !local_prepared_release_all(world, server))
		return false;

	for (Key key = 0; key < KEYS; key++)
		rows->value[key] = source->database.rows[key].value;
	server_install(server, rows, source->database.sequence, position, source->log[applied]);
	server->installed = applied;
	sim_trace(world->sim, "s%u gets a snapshot of s%u up to %llu", server->id, source->id,
			  ULL(applied));
	oracle_check_rows(world, server, position);
	return true;
}

/* Entries are dropped when no crash can take back that raft.applied has them. */
void
server_drop_entries(Server *server)
{
	RaftIndex	upto = HOST_MUTANT(ORDER_DROPS_VISIBLE) ? server->order->visible :
		HOST_MUTANT(ORDER_DROPS_COMMITTED) ? server->database.durable_applied :
		server->database.durable_stored;

	server->first = raft_max(server->first, upto + 1);
}

/* --- crashes --- */

void
server_crash(World *world, Server *server, size_t kept)
{
	sim_trace(world->sim, "s%u crashes, and keeps %llu of %llu records, of which %llu were flushed",
			  server->id, ULL(kept), ULL(server->database.written), ULL(server->database.flushed));
	for (uint32_t i = 0; i < world->n_sessions; i++)
		server->sessions[i] = (Session) {.number = i};
	server->n_queued = 0;
	server->n_taken = 0;
	server->applying = 0;
	server->installed = 0;
	server->executing = 0;
	server->local_prepared_xacts = (LocalPreparedXacts) {.must_release = true};
	server->up = server->leads = false;
	database_replay(server, kept);
}

void
server_start(World *world, Server *server)
{
	RaftIndex	visible;

	sim_check(world->sim, server->database.stored.index + 1 >= server->first,
			  "s%u has dropped entries that raft.applied does not have", server->id);
	server->recovered = server_find_applied(world, server);
	visible = server->recovered.index;
	server->up = true;
	server->commit = visible;
	raft_commit_order_init(server->order, world->n_sessions, visible);
	sim_trace(world->sim, "s%u starts with entries up to %llu, of which %llu have taken effect",
			  server->id, ULL(server->last), ULL(visible));
	oracle_check_rows(world, server, server->database.applied);
}

/*
 * The node worker fails and starts again, while the sessions continue.  What is queued is refused.
 * What its predecessor had taken is in the log or not: only the log knows.
 */
void
server_restart_worker(World *world, Server *server)
{
	place(world, server, rng_percent(world->rng, 50));
	server->leads = false;
	raft_fence_depose(server->order);
	while (server->n_queued > 0)
		server_take(world, server);
}
