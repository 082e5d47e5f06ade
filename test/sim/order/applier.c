/*-------------------------------------------------------------------------
 *
 * applier.c
 *	  Executes what no session of this server makes visible: entries of other
 *	  servers, and orphans.
 *
 *-------------------------------------------------------------------------
 */
#include "../../../src/raft/core/internal.h"
#include "world.h"

/*
 * Returns true if a row that this entry needs is locked.  The session that has it must give way.  If it
 * cannot, nobody ever continues.
 */
bool
applier_must_wait(World *world, Server *server, Key key, RaftIndex index)
{
	uint64_t	transaction = server->database.rows[key].locked_by;

	if (transaction == 0 || is_kept(server, transaction))
		return false;
	sim_check(world->sim, database_state(&server->database, transaction) != PREPARED,
			  "s%u: entry %llu needs a row of a local prepared transaction", server->id, ULL(index));
	for (uint32_t i = 0; i < world->n_sessions; i++)
	{
		Session    *session = &server->sessions[i];
		RaftPendingState state = server->order->pending[i].state;

		if (session->xid != transaction)
			continue;
		sim_check(world->sim, !session->pending_group || session->step >= SESSION_ABORTS ||
				  (state != RAFT_PENDING_PLACED && state != RAFT_PENDING_AGREED),
				  "s%u: entry %llu needs a row of a transaction that comes later", server->id,
				  ULL(index));
		session->interrupted = true;
	}
	return true;
}

/* Makes one change of this entry, in the transaction "xid". */
void
applier_change(World *world, Server *server, uint64_t xid, Change change, RaftIndex index)
{
	sim_check(world->sim, server->database.rows[change.key].value == change.from,
			  "s%u does not find the row that entry %llu has changed", server->id, ULL(index));
	database_lock(&server->database, xid, 1u << change.key);
	database_change(&server->database, xid, change.key, change.to);
}

/* Does the applier know that a session has committed this entry, here or on another server? */
static bool
is_ahead(const Server *server, RaftIndex index)
{
	const Entry *entry = &server->log[index];

	/*
	 * raft_applied_index_check_aborted() finds the local prepared transaction that an orphan has
	 * committed
	 */
	if (entry->xid != 0 && entry->transaction->kind == RAFT_PENDING_LOCAL_PREPARED &&
		database_state(&server->database, entry->xid) == COMMITTED)
		return true;
	return applied_contains(server->recovered, index) ||
		applied_contains((Applied) {server->order->visible, server->order->ahead}, index);
}

/* NULL if the entry has no effects, or if the tables have them. */
static const Transaction *
still_to_do(World *world, Server *server, RaftIndex index)
{
	return is_ahead(server, index) && !HOST_MUTANT(ORDER_AHEAD_IGNORED) ?
		NULL : server_entry(world, server, index)->transaction;
}

static bool
is_blocked(World *world, Server *server, RaftIndex index)
{
	const Transaction *transaction = still_to_do(world, server, index);

	/*
	 * raft_applied_index_check_aborted() waits for the entry's xid; for COMMIT, its rows do that
	 * here
	 */
	if (transaction != NULL && transaction->kind != RAFT_PENDING_COMMIT &&
		database_state(&server->database, server->log[index].xid) == RUNNING)
		return true;
	for (uint32_t i = 0; transaction != NULL && i < transaction->n; i++)
		if (applier_must_wait(world, server, transaction->changes[i].key, index))
			return true;
	return false;
}

static void
execute(World *world, Server *server, RaftIndex index)
{
	const Transaction *transaction = still_to_do(world, server, index);
	Database   *database = &server->database;

	for (uint32_t i = 0; transaction != NULL && i < transaction->n; i++)
		applier_change(world, server, server->executing, transaction->changes[i], index);
	if (transaction != NULL && !HOST_MUTANT(ORDER_SEQUENCE_UNSENT))
		database_raise_sequence(database, transaction->id);
}

/* Executes nothing if a row is locked, or if a local prepared transaction had to be rolled back first. */
static void
execute_group(World *world, Server *server, RaftIndex first)
{
	RaftIndex	last = first;

	while (server_entry(world, server, last)->is_grouped &&
		   !(HOST_MUTANT(ORDER_GROUP_SPLIT) && server->database.applied.ahead == 0))
		last++;
	sim_check(world->sim, last <= raft_commit_order_applier_end(server->order),
			  "s%u may execute only a part of the commit group at %llu", server->id, ULL(first));
	for (RaftIndex index = first; index <= last; index++)
		if (!local_prepared_before_entry(world, server, index))
			return;
	for (RaftIndex index = first; index <= last; index++)
		if (is_blocked(world, server, index))
			return;
	server->executing = database_begin(&server->database);
	server->executed = last;
	for (RaftIndex index = first; index <= last; index++)
		execute(world, server, index);
}

static void
commit(World *world, Server *server)
{
	Applied		applied = {server->executed, 0};

	database_store(&server->database, server->executing, applied, applied);
	oracle_check_rows(world, server, applied);
	local_prepared_after_commit(world, server);
	server->executing = 0;
	server->applying = applied.index;
}

/*
 * Snapshots that were taken during the last transaction of the applier can have the same next
 * number as later ones.
 */
static void
open_fence(Server *server)
{
	Database   *database = &server->database;
	uint64_t	own;

	if (!HOST_MUTANT(ORDER_FENCE_UNMARKED))
	{
		own = database_begin(database);
		database_record(database, own, (Applied) {0});
		database_show(database, own, false);
	}
	raft_fence_lift(server->order, database->next);
}

/* Aborts what the applier does, after an error or because the launcher suspects a local prepared transaction. */
static void
cancel(World *world, Server *server)
{
	sim_trace(world->sim, "s%u cancels its applier", server->id);
	if (server->executing != 0)
		database_abort(&server->database, server->executing);
	server->executing = 0;
	local_prepared_release_kept(server);
	server->local_prepared_xacts.is_restoring = false;
	server->local_prepared_xacts.must_release |= rng_percent(world->rng, 50);
}

void
applier_step(World *world, Server *server)
{
	RaftCommitOrder *order = server->order;
	const Entry *entry;

	sim_check(world->sim, raft_commit_order_next(order) != RAFT_NEXT_APPLIER ||
			  raft_commit_order_applier_end(order) > order->visible,
			  "s%u wakes its applier too early, and would not do so again", server->id);
	if (!world->calm && world->cancel_permille > 0 &&
		rng_below(world->rng, 1000) < world->cancel_permille)
		cancel(world, server);
	else if (server->installed != 0)
	{
		if (server->installed > order->ready)
			raft_commit_order_installed(order, server->installed);
		else if (server->installed <= raft_commit_order_applier_end(order))
			raft_commit_order_applied(order, server->installed);
		else
			return;
		server->installed = 0;
	}
	else if (server->applying != 0)
	{
		raft_commit_order_applied(order, server->applying);
		server->applying = 0;
	}
	else if (server->executing != 0)
		commit(world, server);
	else if (server->local_prepared_xacts.is_restoring || raft_fence_can_lift(order))
	{
		if (local_prepared_restore(world, server) && raft_fence_can_lift(order))
			open_fence(server);
	}
	else if (raft_commit_order_applier_end(order) > order->visible)
	{
		entry = server_entry(world, server, order->visible + 1);
		if (entry->transaction == NULL && HOST_MUTANT(ORDER_NOOP_UNSTORED))
			server->applying = order->visible + 1;
		else
			execute_group(world, server, order->visible + 1);
	}
}

/* Stores how far the sessions have come.  One of them may be committing meanwhile. */
void
applier_store(Server *server)
{
	Database   *database = &server->database;

	if (server->applying != 0 || server->executing != 0 ||
		server->order->visible <= database->stored.index)
		return;
	database_store(database, database_begin(database), (Applied) {0},
				   (Applied) {server->order->visible, server->order->ahead});
}
